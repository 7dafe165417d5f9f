#pragma once
// Checks passwords on a background thread, because a hash takes tens of milliseconds. A failover
// can bring a thousand clients at once, so a password that was correct before is recognized by a
// quick hash and takes priority.
//
//   ask ─▶ quick hash ─┬─ matches the cache ─▶ accept, with all waiting attempts that are equal
//                      └─ otherwise ─▶ slow hash ─▶ accept and cache, or reject
//
// Successful logins complete in small groups. Addresses that guess passwords are served last.

#include <deque>
#include <map>
#include <memory>

#include <raftkit/io/timer.hpp>

#include "errand.hpp"
#include "guessers.hpp"
#include "users.hpp"

namespace serving {

class logins {
public:
    /// The credentials to check. The hashing job has a copy, which outlives a disconnected client.
    struct claim {
        login given;
        std::string host;
        std::string quick;  ///< The quick hash of the password, once it has been computed.
    };
    struct attempt : claim {
        /// Receives the user, or null if the login failed.
        std::function<void(const user* right)> then;
        /// Called with true when the attempt is queued last as a likely guess, and with false when
        /// it is accepted.
        std::function<void(bool)> stands_last;
    };

    bool open(const loop_calls& loop);
    void use(std::shared_ptr<const users> now);
    /// Returns the users, or null if the server requires no login.
    const users* known() const { return users_.get(); }
    /// Queues an attempt. Releasing the pointer cancels it. Requires that known() is not null.
    void ask(const std::shared_ptr<attempt>& one);

    /// The number of failed logins, including clients that disconnected while they waited for the
    /// slow hash.
    raftkit::u64 refused = 0;

private:
    using queue = std::deque<std::weak_ptr<attempt>>;

    static constexpr raftkit::duration quick_run_max = raftkit::milliseconds(20);

    // Each login is followed by the client's first requests. The pauses between groups leave time
    // for the established clients.
    static constexpr int group_max = 4;
    static constexpr raftkit::duration between_groups = raftkit::milliseconds(1);

    void start_next_hash();
    void queue_for_slow_hash(const std::shared_ptr<attempt>& one);
    void admit_some();
    void hash(const std::shared_ptr<attempt>& one, bool quickly);
    void check_quick_hash(const std::weak_ptr<attempt>& waits, const std::string& made);
    void check_slow_hash(const claim& asked, const std::weak_ptr<attempt>& waits,
                         const std::string& made);
    void accept(const claim& right, const std::weak_ptr<attempt>& first);
    bool has_slow_attempts() const { return !slow_.empty() || !last_.empty(); }
    bool matches_cached_hash(const attempt& one) const;

    std::shared_ptr<const users> users_;
    std::string quick_setting_;
    std::map<std::string, std::string> right_;  // user name -> quick hash of the correct password
    queue quick_, slow_, last_, admitted_;      // `last_` is served only when `slow_` is empty
    guessers guessers_;
    bool last_was_quick_ = false;
    raftkit::instant quick_since_{};  // since when quick hashes have delayed slow ones
    raftkit::timer next_group_;
    calling_watcher admits_;
    errand hashing_{"passwords"};
};

}  // namespace serving
