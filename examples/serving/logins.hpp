#pragma once
// Checks passwords on a background thread, because a hash takes tens of milliseconds. A failover
// can bring a thousand clients at once, so the server caches a cheap ("quick") hash of each
// password that was correct before. A login that matches the cache skips the slow hash of the users
// file.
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
        /// A cheap hash of the password, for comparison with the cache of correct passwords. Empty
        /// until it has been computed.
        std::string quick;
    };
    struct attempt : claim {
        /// The completion callback. It receives the authenticated user, or null if the login
        /// failed.
        std::function<void(const user* right)> then;
        /// Called with true when the attempt moves to the lowest-priority queue, because its
        /// address has sent many wrong passwords. Called with false when the attempt is accepted.
        std::function<void(bool)> stands_last;
    };

    bool open(const loop_calls& loop);
    void use(std::shared_ptr<const users> now);
    /// Returns the users, or null if the server requires no login.
    const users* known() const { return users_.get(); }
    /// Queues a login attempt. The queue holds only a weak pointer, so the caller cancels the
    /// attempt by releasing `one`. Requires that known() is not null.
    void ask(const std::shared_ptr<attempt>& one);

    /// The number of failed logins, including clients that disconnected while they waited for their
    /// password to be checked against the users file.
    raftkit::u64 refused = 0;

private:
    using queue = std::deque<std::weak_ptr<attempt>>;

    static constexpr raftkit::duration quick_run_max = raftkit::milliseconds(20);

    // Successful logins complete in groups of at most `group_max`, because each client then sends
    // its first requests. The pauses between groups leave time for the established clients.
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
    // The attempts that wait for a quick hash, for a slow hash, for a slow hash at the lowest
    // priority (only when `slow_` is empty), and for the completion of an accepted login.
    queue quick_, slow_, last_, admitted_;
    guessers guessers_;
    bool last_was_quick_ = false;
    raftkit::instant quick_since_{};  // when quick hashes began to delay the slow ones
    raftkit::timer next_group_;
    calling_watcher admits_;
    errand hashing_{"passwords"};
};

}  // namespace serving
