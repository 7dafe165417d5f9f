#pragma once
// The scheduler runs the groups of one host. It is deterministic: it starts no thread, makes no
// system call, and reads only the clocks that it is given. drive::shared_loop adds a thread and a
// poller, and a simulation calls poll() directly. One call of poll() is one event-loop iteration:
//
//   log completions, jobs ─▶ receive ─▶ due timers ─▶ poll the ready groups ─▶ send ─▶ one commit
//
// Invariants: a group is polled at most once in an iteration, and in the order in which the groups
// became ready. The work of an iteration does not depend on the number of idle groups.

#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include <raftkit/node/group_resources.hpp>
#include <raftkit/node/hosting/hosted_node.hpp>
#include <raftkit/node/hosting/options.hpp>
#include <raftkit/node/hosting/rules.hpp>
#include <raftkit/node/hosting/timer_heap.hpp>
#include <raftkit/storage/shared/log.hpp>
#include <raftkit/transport/shared/router.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// The limits and clocks of a scheduler. Only simulations need other limits than the defaults.
struct scheduler_options {
    /// The clocks of the host, which are also given to its nodes.
    node_clocks clocks;
    /// An iteration stops polling groups after this time, if `clocks.monotonic` is set.
    duration poll_time_max = milliseconds(2);
    /// An iteration stops polling groups after this number of groups.
    u32 polls_max = 4096;
    core::shared_block_limits memory;
    /// How many snapshots the host sends to one peer at once.
    u32 sends_per_peer_max = 4;
    /// How long a group that has stopped waits for its last record to become durable before it
    /// counts as closed. The default is no limit.
    duration drain_time_max{never.ns};
    /// If false, the host exchanges no deployment ids, claims or lineages, like a host of 0.4.
    bool knows_rivals = true;
};

/// The numbers of a host's groups by their state. A leaderless group is open and knows no leader.
struct group_counts {
    u64 open = 0, leading = 0, leaderless = 0;
};

/// Unless a comment says otherwise, only the event loop may call a member function.
class scheduler {
public:
    /// `log` and `network` must not be open yet. They and the scheduler must outlive the nodes.
    scheduler(host_options options, shared_log& log, router& network,
              const scheduler_options& limits = {});
    scheduler(scheduler&&) = delete;
    /// Calls shut_down().
    ~scheduler() { shut_down(); }

    /// Validates the options, and opens the log and the router. Blocks. A host with snapshot files
    /// calls open_with_snapshots() instead.
    result<void> open();

    /// Validates `group`, and returns the options of its node. Thread-safe. Fails with
    /// `invalid_option`, with `not_found` if the options reopen a group that is not stored, and
    /// with `not_member` if they would found a group that was removed from this host.
    result<node_options> prepare(const group_options& group) const;
    /// Opens `node` on the calling thread, and has the next iteration start it. The node must have
    /// the options from prepare(), and the group's handles of the log and the router.
    ///
    /// Thread-safe, and never waits for the event loop. Fails as node::open() does, with `busy` if
    /// the group is open or is being removed, and with `stopped`. Destroy the node after a failure.
    result<void> add(hosted_node& node);
    /// Starts node::close() with a deadline `timeout` from now. Thread-safe and idempotent.
    static void close(hosted_node& node, duration timeout) noexcept;
    /// Starts to remove a closed group from the log, and completes `durable` when its tombstone is
    /// durable. Returns the identity of the replica, whose snapshots the caller then deletes.
    ///
    /// Fails, without using `durable`, with `busy` if the group is open, with `not_found` if it is
    /// not stored, and with `stopped`.
    result<identity> remove(u64 group, operation& durable) noexcept;
    /// Makes `address` the address of the host `id`, for connections and for later calls of
    /// prepare(). Thread-safe. Fails with `invalid_option` if the id or the address is invalid.
    result<void> add_peer(node_id id, std::string_view address);
    /// Calls the callback of `job` in the next iteration. Thread-safe. If the host has stopped, the
    /// callback receives `stopped`, possibly on the calling thread.
    void run(operation& job) noexcept;

    /// Runs one iteration, and returns the latest time at which to call it again. It must be called
    /// earlier if the link has input, or if inbox() is woken.
    instant poll(instant now) noexcept;
    /// Closes all groups in parallel. Thread-safe. Keep polling until stopped() returns true.
    void stop(duration timeout) noexcept;
    /// Stops at once, because the event loop cannot continue. `why` becomes the result of
    /// failure(). Only the event loop may call it, and later calls have no effect.
    void fail(error why) noexcept;
    /// Closes the router and the log. Blocks. The scheduler must have stopped, or the nodes that
    /// were still open must have been destroyed. Idempotent.
    void shut_down() noexcept;
    /// Returns whether all groups have closed, because of stop() or a failure. Thread-safe.
    bool stopped() const noexcept { return stopped_.load(); }
    /// Returns the error of the log or of the event loop that has stopped the host, if any.
    /// Thread-safe.
    error failure() const noexcept;

    /// Returns the open and the stored groups, ordered by id. Thread-safe.
    std::vector<group_info> groups() const;
    /// Returns the numbers of open groups. Thread-safe.
    group_counts counts() const noexcept;
    /// Returns the status of the first open group that knows no leader, if there is one.
    std::optional<node_status> first_leaderless() const;
    /// Advances `group` to the next higher id of an open group, and returns that group's status.
    /// Returns nothing if there is no such group. Thread-safe.
    std::optional<node_status> next_status(u64& group) const;
    /// Returns the node of `group`, or null if that group is not open.
    hosted_node* find(u64 group) const noexcept {
        const std::lock_guard hold(mutex_);
        const auto found = open_.find(group);
        return found != open_.end() ? found->second : nullptr;
    }
    /// Returns how many groups have closed so far.
    u64 closed_count() const noexcept { return closed_count_; }

    /// Returns the mailbox that other threads and the nodes wake when the scheduler has work.
    mailbox& inbox() noexcept { return inbox_; }
    /// Returns the objects that the groups share. Set their `apply_pool` before prepare().
    group_resources& resources() noexcept { return resources_; }
    /// Returns the host's options, which never change. Thread-safe.
    const host_options& options() const noexcept { return options_; }
    shared_log& log() noexcept { return log_; }

private:
    static void wake(void* node) noexcept;
    void enqueue(hosted_node& node) noexcept;
    void observe_network() noexcept;
    void take_input() noexcept;
    void take_requests() noexcept;
    void poll_ready_groups() noexcept;
    void poll_group(hosted_node& node, duration apply_slice) noexcept;
    void override_options(hosted_node& node, duration apply_slice) noexcept;
    void update_info(hosted_node& node, const group_info& next) noexcept;
    void count(const group_info& group, bool added) noexcept;
    void stop_polling(hosted_node& node) noexcept;
    void release_durable_groups() noexcept;
    bool finish_iteration() noexcept;
    error why_stopped() const noexcept;

    const host_options options_;
    const scheduler_options limits_;
    shared_log& log_;
    router& network_;
    mailbox inbox_;
    mutable group_resources resources_;
    std::atomic<bool> stopped_{false}, has_requests_{false}, has_loop_failed_{false};
    error loop_failure_;  // Written once, before `has_loop_failed_` is set.

    mutable std::mutex mutex_;  // Protects the members of this paragraph.
    std::map<u64, hosted_node*> open_;
    std::deque<hosted_node*> ready_;
    bool is_polling_ = false, is_stopping_ = false;
    std::optional<duration> stop_timeout_;
    address_book addresses_;
    address_book new_addresses_;  // The router has not received these yet.
    group_counts counts_;

    instant now_{};
    timer_heap timers_;
    std::vector<hosted_node*> draining_;  // Ordered by `drain_deadline_`.
    raftkit::detail::lean_vector<event> events_;
    std::map<u64, instant> unwanted_until_;  // The groups that were removed recently.
    u64 closed_count_ = 0;
    bool is_open_ = false, has_been_polled_ = false;
};

}  // namespace hosting

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/hosting/impl/scheduler.hpp>
#endif
