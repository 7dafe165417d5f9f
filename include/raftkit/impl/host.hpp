#pragma once
// The host is the object behind the handle that open() returns. It owns a node and the event loop
// that drives it. Requests do not pass through this file, because the handle puts them directly
// into the node's mailbox (node/detail/handle/call_forms.hpp).

#include <memory>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/startup/first_start.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/open.hpp>
#include <raftkit/snapshot/store/file_published.hpp>
#include <raftkit/snapshot/store/metadata.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline wal_options wal_options_of(const open_options& options) {
    wal_options merged;
    if (options.storage != nullptr) merged = *options.storage;
    merged.directory = options.directory;
    return merged;
}
inline tcp_options tcp_options_of(const open_options& options) {
    tcp_options merged;
    if (options.transport != nullptr) merged = *options.transport;
    merged.listen = options.listen;
    merged.addresses = options.addresses;
    merged.message_bytes_max = options.node.message_bytes_max;
    merged.command_bytes_max = options.node.command_bytes_max;
    return merged;
}

// `Node` is a raftkit::node in header-only mode, and an owning_node in precompiled mode.
template <class Node, class Loop = drive::loop<Node>>
class host : public host_base {
public:
    // Moves from `options.node` and from the other arguments. `setup` holds the settings of the
    // transport's stream layer, such as TLS credentials, if that layer needs any.
    template <class Machine, class Policies, class... Setup>
    host(open_options& options, Machine& state, Policies& policies, Setup&... setup)
        : host_base{&table},
          stop_timeout_(options.node.close_timeout + options.node.election_timeout_min),
          node_(std::move(options.node), wal(wal_options_of(options)),
                typename Node::transport_type(tcp_options_of(options), std::move(setup)...),
                typename Node::machine_type(std::move(state)),
                typename Node::store_type(file_snapshots(options.directory + "/snap")),
                std::move(policies)) {
        inbox = &node_.inbox();
    }

    Node& node() noexcept { return node_; }

    // Opens the node and starts the thread of its event loop. If the node starts for the first
    // time, its progress in bootstrapping or joining a cluster is written to `log`, unless `log` is
    // null.
    result<void> start(const open_options& options, presets::log_lines* log) {
        if (!options.begin_with.empty()) {
            auto open_snapshot = [&] { return open_published(posix_files{}, options.begin_with); };
            // If the import fails, opening the node below fails with the same error.
            const result<bool> imported = node_.bootstrap_if_new(open_snapshot);
            begin_with_ignored = imported && !*imported;
        }
        if (result<void> opened = loop_.open(); !opened) {
            if (options.found != nullptr && node_.found() != nullptr)
                *options.found = *node_.found();
            return opened;
        }
        node_.publish_status();
        first_start_.to = log;
        if (first_start_.begin(node_.status(), options.directory))
            loop_.on_turn_end(&log_first_start, this);
        if (const initial_watch& watcher = options.watcher; watcher.attach != nullptr)
            watcher.attach(*this, watcher.callback.get());
        return loop_.start();
    }

private:
    static host& of(host_base& base) noexcept { return static_cast<host&>(base); }

    // Logs why a new node is still waiting to bootstrap or join a cluster. It runs after each
    // event-loop iteration, and unregisters itself when the wait is over.
    static void log_first_start(void* context) noexcept {
        host& self = *static_cast<host*>(context);
        if (!self.first_start_.look(self.node_.status())) self.loop_.on_turn_end(nullptr, nullptr);
    }
    static void stop(host_base& base) noexcept {
        of(base).loop_.stop(of(base).stop_timeout_);
        of(base).loop_.join();
    }
    static void destroy(host_base& base) noexcept {
        stop(base);
        delete &of(base);
    }
    static void reject_if_stopped(host_base& base) noexcept {
        if (of(base).loop_.ended()) of(base).loop_.refuse_late();
    }
    static node_status status(host_base& base) noexcept { return of(base).node_.status(); }
    static const configuration* members(host_base& base) noexcept {
        return of(base).node_.members();
    }
    static bool on_loop(host_base& base) noexcept { return of(base).loop_.here(); }
    static result<void> reconfigure(host_base& base, const node_options& next) noexcept {
        return of(base).node_.reconfigure(next);
    }
    static constexpr host_calls table{&stop,    &destroy, &reject_if_stopped, &status,
                                      &members, &on_loop, &reconfigure};

    duration stop_timeout_;
    first_start_log first_start_;
    Node node_;
    Loop loop_{node_};
};

// Opens a host whose node is compiled in the calling translation unit.
template <class Transport, class Machine, class Policies, class... Setup>
result<host_base*> open_typed(open_options& options, Machine& machine, Policies& policies,
                              Setup&... setup) {
    if constexpr (std::is_same_v<Policies, default_policies>) {
        logged_policies logged = add_log(options.node.who.self, options.log, policies);
        return open_typed<Transport>(options, machine, logged, setup...);
    } else {
        static_assert(diagnose_open<Policies>::checked);
        using adapted = adapted_machine<Machine>;
        using node_type = node<wal, Transport, adapted, open_store<adapted>, Policies>;
        if (const error why = options.watcher.check_type<Machine>()) return why;
        list_members(options);
        auto opened = make_owned<host<node_type>>(options, machine, policies, setup...);
        opened->machine = &opened->node().machine();
        opened->deduplicates = keyed_machine<adapted>;
        const result<void> started = opened->start(options, added_log(opened->node().policies()));
        if (!started) return started.why();
        return opened.release();
    }
}

#if RAFTKIT_BODIES
template <class Machine, class Policies>
result<host_base*> open_host(open_options& options, Machine& machine, Policies& policies) {
    return open_typed<tcp_transport>(options, machine, policies);
}
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
