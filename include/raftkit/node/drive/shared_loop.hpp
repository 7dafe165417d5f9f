#pragma once
// drive::shared_loop runs many Raft groups on one thread, with one log and one port. It is the
// object behind open_host(), and a server with its own sockets can use it directly:
//
//   drive::shared_loop loop(options);
//   loop.open();
//   auto parts = loop.prepare(group_options(17).members({1, 2, 3}));
//   node<hosting::group_log, hosting::group_transport, machine, file_snapshots, hosting::policies>
//       orders(parts->options, std::move(parts->log), std::move(parts->transport), {},
//              parts->snapshots, parts->policies);
//   hosting::hosted_node hosted(orders);
//   loop.add(hosted);
//   loop.run_here();
//
// Each iteration has these steps:
//
//   wait -> handle ready sockets -> scheduler.poll(now) -> on_turn_end callback

#include <optional>
#include <string>
#include <vector>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/core/detail/rivals.hpp>
#include <raftkit/io/detail/apply_steps.hpp>
#include <raftkit/io/watcher.hpp>
#include <raftkit/node/detail/startup/first_start.hpp>
#include <raftkit/node/hosting/hosted_node.hpp>
#include <raftkit/node/hosting/options.hpp>
#include <raftkit/node/hosting/policies.hpp>
#include <raftkit/node/node.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/shared/group_log.hpp>
#include <raftkit/transport/shared/group_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
struct event_subscriber;
}

namespace hosting {

class shared_log;
class router;

/// The constructor arguments of one group's node, except for the state machine.
struct group_parts {
    node_options options;
    group_log log;
    group_transport transport;
    file_snapshots snapshots;
    hosting::policies policies;
};

}  // namespace hosting

namespace drive {

/// The event loop of a host. It must outlive the nodes of its groups, and they must have closed, or
/// the loop must have ended, before they are destroyed.
class shared_loop {
public:
    using hook = void (*)(void* context) noexcept;

    /// Creates a host with the write-ahead log and plain TCP.
    explicit shared_loop(const host_options& options);
    /// Creates a host with the log and the router from make_log() and make_router()
    /// (node/hosting/components.hpp). A null pointer selects the default.
    shared_loop(const host_options& options, detail::owned<hosting::shared_log> log,
                detail::owned<hosting::router> network);
    shared_loop(shared_loop&&) = delete;
    /// Stops the loop without a grace period, and waits for it. Must not run on the event loop.
    ~shared_loop();

    /// Recovers the log, deletes the snapshots of removed replicas, and starts to listen. Call it
    /// once, before any other function. Blocks, and fails as open_host() does.
    result<void> open();
    /// Runs the loop on a new thread until the host has stopped.
    result<void> start();
    /// Runs the loop on the calling thread until the host has stopped.
    void run_here() noexcept;

    /// Validates `group`, and returns the components of its node. Thread-safe. Fails as
    /// hosting::scheduler::prepare() does.
    result<hosting::group_parts> prepare(const group_options& group);
    /// Opens a node that was built from the result of prepare(), and has the loop run it. Call
    /// node::bootstrap_if_new() first, if at all.
    ///
    /// Thread-safe, and never waits for the loop. Fails as hosting::scheduler::add() does.
    result<void> add(hosting::hosted_node& node);
    /// Starts to close `node`, which has `timeout` to transfer leadership and save a last snapshot.
    /// The largest duration selects the limit in the node's options. Thread-safe and idempotent.
    void stop(hosting::hosted_node& node, duration timeout) noexcept;
    /// Waits until `node` has closed. Thread-safe. Returns at once in a callback.
    void join(const hosting::hosted_node& node) noexcept;
    /// Deletes the local replica of a closed group, including its snapshot files, and then calls
    /// the callback of `done` on an unspecified thread. Thread-safe. The callback receives the
    /// errors of group_host::remove(), except for the timeout.
    void remove(u64 group, operation& done);
    /// Adds a host, or changes its address. Thread-safe. Fails with `invalid_option`.
    result<void> add_peer(node_id id, std::string_view address);
    /// For the admin server: returns the identity of the host. Event loop only.
    raftkit::detail::deployment& deployment() const noexcept;

    /// Calls `source.ready` when its descriptor has one of `events`. Call watch(), change(),
    /// unwatch() and on_turn_end() on the event loop, or before it starts.
    result<void> watch(watcher& source, u32 events) noexcept;
    result<void> change(watcher& source, u32 events) noexcept;
    void unwatch(watcher& source) noexcept;
    /// Calls `callback(context)` at the end of each iteration, after the requests that completed in
    /// it. A node that the callback or a watcher uses is polled without delay.
    void on_turn_end(hook callback, void* context) noexcept;
    /// Calls the callback of `job` on the event loop, or with `stopped` if the loop has ended.
    /// Thread-safe.
    void run(operation& job) noexcept;

    /// Starts to close all groups in parallel, as stop(node, timeout) does, and then ends the loop.
    /// Thread-safe, and returns at once.
    void stop(duration timeout) noexcept;
    /// Waits for the thread that start() created. Thread-safe. Returns at once in a callback.
    void join() noexcept;
    /// Returns whether the caller is on the event loop.
    bool here() const noexcept;
    /// For internal use: returns the steps that the groups apply on other threads. Thread-safe.
    const detail::apply_steps& steps() const noexcept;
    /// Returns whether the host has stopped. Thread-safe.
    bool ended() const noexcept;
    /// Returns the error of the log or the poller that has stopped the host, if any. Thread-safe.
    error failure() const noexcept;

    /// Returns the open and the stored groups, ordered by id. Thread-safe.
    std::vector<hosting::group_info> groups() const;
    /// Returns the node of `group`, or null if that group is not open. Call it on the event loop.
    hosting::hosted_node* find(u64 group) const noexcept;
    /// Returns the data directory, independently of the working directory. Thread-safe.
    std::string directory() const;
    /// Returns this host's entry in host_options::addresses, or an empty string. Thread-safe.
    std::string own_address() const;
    /// Advances `group` to the next higher id of an open group, and returns that group's status, or
    /// nothing if there is no such group. Thread-safe.
    std::optional<node_status> next_status(u64& group) const;
    /// Returns the stored groups that an error has closed or kept from opening, until they are
    /// opened or removed. Thread-safe.
    std::vector<u64> failed_groups() const;
    /// Counts `group` as failed if it is stored but not open. prepare() and add() report their own
    /// failures, so call this if the state machine could not be created. Thread-safe.
    void report_open_failure(u64 group);
    /// For internal use: passes the events of the host and its groups to `added`. Thread-safe.
    void subscribe(detail::event_subscriber& added) noexcept;
    /// Replaces the content of `text` with the host's metrics in the Prometheus text format.
    /// Thread-safe.
    void metrics(std::string& text) const;
    /// Returns the "host:port" on which the host listens. Thread-safe after open().
    const std::string& listening_at() const noexcept;
    /// Returns the host's id, its name, and the default options of its groups. Thread-safe.
    const node_options& node_defaults() const noexcept;
    /// Returns the logger of the host and its groups. Use it on the event loop or before it starts,
    /// and not while another thread is opening a group.
    presets::log_lines& log_lines() noexcept;
    /// Makes the log name a server's own flags and commands, instead of the library's calls, when
    /// it explains how to add a replica. Thread-safe.
    void set_join_steps(const detail::join_steps& steps);
    /// Returns the router, which also carries the hosts' metadata. Use it on the event loop, or
    /// before it starts.
    hosting::router& network() noexcept;

private:
    class impl;
    detail::owned<impl> impl_;
};

}  // namespace drive

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/drive/impl/shared_loop.hpp>
#endif
