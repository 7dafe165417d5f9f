#pragma once
// Checks passwords on a background thread, because a hash takes tens of milliseconds. A failover
// can bring a thousand clients at once, so the server caches a cheap ("quick") hash of each
// password that was correct before. A login that matches the cache skips the slow hash of the users
// file.
//
//   submit ─▶ quick hash ─┬─ matches the cache ─▶ accept, with all waiting attempts that are equal
//                         └─ otherwise ─▶ slow hash ─▶ accept and cache, or reject
//
// Successful logins complete in small groups. Addresses that guess passwords are served last.

#include <deque>
#include <map>
#include <memory>

#include <raftkit/io/timer.hpp>

#include <serving/background_worker.hpp>

#include "failed_logins.hpp"
#include "users.hpp"

namespace serving {

class password_checker {
public:
    /// The credentials to check. The hashing job has a copy, which outlives a disconnected client.
    struct login_request {
        login credentials;
        std::string host;
        /// A cheap hash of the password, for comparison with the cache of correct passwords. Empty
        /// until it has been computed.
        std::string quick_hash;
    };
    struct attempt : login_request {
        /// The completion callback. It receives the authenticated user, or null if the login
        /// failed.
        std::function<void(const user* right)> on_done;
        /// Called with true when the attempt moves to the lowest-priority queue, because its
        /// address has sent many wrong passwords. Called with false when the attempt is accepted.
        std::function<void(bool)> on_deprioritized;
    };

    bool open(const loop_handle& loop);
    void set_users(std::shared_ptr<const users> updated);
    /// Returns the users, or null if the server requires no login.
    const users* current_users() const { return users_.get(); }
    /// Queues a login attempt. The queue holds only a weak pointer, so the caller cancels the
    /// attempt by releasing `pending`. Requires that current_users() is not null.
    void submit(const std::shared_ptr<attempt>& pending);

    /// The number of failed logins, including clients that disconnected while they waited for their
    /// password to be checked against the users file.
    raftkit::u64 failures = 0;

private:
    using queue = std::deque<std::weak_ptr<attempt>>;

    static constexpr raftkit::duration quick_run_max = raftkit::milliseconds(20);

    // Successful logins complete in groups of at most `group_max`, because each client then sends
    // its first requests. The pauses between groups leave time for the established clients.
    static constexpr int group_max = 4;
    static constexpr raftkit::duration group_interval = raftkit::milliseconds(1);

    void start_next_hash();
    void queue_for_slow_hash(const std::shared_ptr<attempt>& pending);
    void complete_next_group();
    void start_hash(const std::shared_ptr<attempt>& pending, bool use_quick);
    void check_quick_hash(const std::weak_ptr<attempt>& weak, const std::string& computed);
    void check_slow_hash(const login_request& request, const std::weak_ptr<attempt>& weak,
                         const std::string& computed);
    void accept(const login_request& verified, const std::weak_ptr<attempt>& first);
    bool has_slow_attempts() const { return !slow_queue_.empty() || !low_priority_queue_.empty(); }
    bool matches_cached_hash(const attempt& pending) const;

    std::shared_ptr<const users> users_;
    std::string quick_setting_;
    std::map<std::string, std::string>
        cached_hashes_;  // user name -> quick hash of the correct password
    // The attempts that wait for a quick hash, for a slow hash, for a slow hash at the lowest
    // priority (only when `slow_queue_` is empty), and for the completion of an accepted login.
    queue quick_queue_, slow_queue_, low_priority_queue_, accepted_;
    failed_logins failed_logins_;
    bool last_was_quick_ = false;
    raftkit::instant quick_since_{};  // when quick hashes began to delay the slow ones
    raftkit::timer group_timer_;
    callback_watcher group_watcher_;
    background_worker hash_worker_{"passwords"};
};

}  // namespace serving
