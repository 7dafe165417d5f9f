#pragma once
// The host is the object behind the handle that open() returns. It owns a node and the event loop
// that drives it. Requests do not pass through this file, because the handle puts them directly
// into the node's mailbox (node/detail/handle/call_forms.hpp).

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/io/detail/create_thread.hpp>
#include <raftkit/io/detail/job_scope.hpp>
#include <raftkit/node/detail/startup/first_start.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/open.hpp>
#include <raftkit/snapshot/detail/backup.hpp>
#include <raftkit/snapshot/store/file_published.hpp>
#include <raftkit/snapshot/store/metadata.hpp>
#include <raftkit/storage/identity.hpp>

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
    if (merged.buffer_bytes_max == tcp_options{}.buffer_bytes_max)
        merged.buffer_bytes_max =
            std::max(merged.buffer_bytes_max, 2 * u64{merged.body_bytes_max()});
    return merged;
}

template <class Storage>
auto make_storage(Storage& chosen, const open_options& options) {
    if constexpr (std::is_same_v<Storage, default_component>) {
        return wal(wal_options_of(options));
    } else {
        return std::move(chosen);
    }
}
template <class Store>
auto make_store(Store& chosen, const open_options& options) {
    if constexpr (std::is_same_v<Store, default_component>) {
        return file_snapshots(options.directory + "/snap");
    } else if constexpr (store_wrapper<Store>) {
        return chosen.wrap(file_snapshots(options.directory + "/snap"));
    } else {
        return std::move(chosen);
    }
}

// Creates the data directory for the default snapshot store. Without a custom Storage, the
// write-ahead log creates that directory.
template <class Files>
error create_data_directory(Files files, const std::string& path) {
    if (path.empty()) return {errc::invalid_option, 0, option_errors.directory};
    if (const error why = files.make_directory(path).why()) return why;
    return identity_store<Files>(files, path, 0).make_name_durable().why();
}

// `Node` is a raftkit::node in header-only mode, and an owning_node in precompiled mode.
template <class Node, class Loop = drive::loop<Node>>
class host : public host_base {
public:
    // Moves from `options.node` and from the other arguments. `setup` holds the settings of the
    // transport's stream layer, such as TLS credentials, if that layer needs any.
    template <class Machine, class Policies, class Components, class... Setup>
    host(open_options& options, Machine& state, Policies& policies, Components& components,
         Setup&... setup)
        : host_base{&table},
          stop_timeout_(stop_timeout_of(options.node)),
          node_(std::move(options.node), detail::make_storage(components.storage, options),
                typename Node::transport_type(tcp_options_of(options), std::move(setup)...),
                typename Node::machine_type(std::move(state)),
                typename Node::store_type(detail::make_store(components.store, options)),
                std::move(policies)) {
        inbox = &node_.inbox();
    }

    Node& node() noexcept { return node_; }

    // Opens the node and starts the thread of its event loop. If the node starts for the first
    // time, its progress in bootstrapping or joining a cluster is written to `log`, unless `log` is
    // null. `ignores_deltas` means that an incremental state machine has the default store.
    result<void> start(const open_options& options, presets::log_lines* log, bool ignores_deltas) {
        if (!options.begin_with.empty()) {
            if constexpr (keeping_store<typename Node::store_type>) {
                backup_source<file_snapshots::reader> backup{
                    options.begin_with,
                    [](const std::string& path) { return open_published(posix_files{}, path); }};
                // If the import fails, opening the node below fails with the same error.
                const result<bool> imported = node_.bootstrap_if_new(backup);
                begin_with_ignored = imported && !*imported;
            } else {
                return error{errc::invalid_option, 0, option_errors.begin_with_needs_store};
            }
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
        if (ignores_deltas && log != nullptr) {
            log->line(
                "the state machine has capture_delta(), but this node saves only full snapshots. "
                "To save incremental snapshots, include <raftkit/open_custom.hpp> and pass "
                "options.with(raftkit::incremental_snapshots{}) to open()");
        }
        return loop_.start();
    }

private:
    static host& of(host_base& base) noexcept { return static_cast<host&>(base); }
    static duration stop_timeout_of(const node_options& options) noexcept {
        return options.close_timeout + options.election_timeout_min;
    }

    // Logs why a new node is still waiting to bootstrap or join a cluster. It runs after each
    // event-loop iteration, and unregisters itself when the wait is over.
    static void log_first_start(void* context) noexcept {
        host& self = *static_cast<host*>(context);
        if (!self.first_start_.look(self.node_.status())) self.loop_.on_turn_end(nullptr, nullptr);
    }
    static void stop(host_base& base) noexcept {
        of(base).loop_.stop(of(base).stop_timeout_.load());
        of(base).loop_.join();
    }
    static void destroy(host_base& base) noexcept {
        // This happens if a callback or a snapshot function calls exit() and the handle is static.
        if (on_loop(base) || job_scope::is_active()) {
            of(base).loop_.stop(of(base).stop_timeout_.load());
            return detail::destroy_in_background([&base] { destroy(base); });
        }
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
        const result<void> accepted = of(base).node_.reconfigure(next);
        if (accepted) of(base).stop_timeout_.store(stop_timeout_of(next));
        return accepted;
    }
    static constexpr host_calls table{&stop,    &destroy, &reject_if_stopped, &status,
                                      &members, &on_loop, &reconfigure};

    std::atomic<duration> stop_timeout_;
    first_start_log first_start_;
    Node node_;
    Loop loop_{node_};
};

template <class Transport, class Machine>
struct typed_host {
    using adapted = adapted_machine<Machine>;

    template <class Components, class... Setup>
    static result<host_base*> open(open_options& options, Machine& machine,
                                   default_policies& policies, Components& components,
                                   Setup&... setup) {
        logged_policies logged = add_log(options.node.who.self, options.log, policies);
        return open(options, machine, logged, components, setup...);
    }

    template <class Policies, class Storage, class Store, class... Setup>
        requires(!std::is_same_v<Policies, default_policies>)
    static result<host_base*> open(open_options& options, Machine& machine, Policies& policies,
                                   open_components<Storage, Store>& components, Setup&... setup) {
        static_assert(diagnose_open<Policies>::checked);
        static_assert(
            !store_wrapper<Store> || incremental_machine<adapted>,
            "raftkit: incremental_snapshots needs a state machine with capture_delta(); see "
            "docs/guides/snapshot-stores.md");
        if (const error why = options.watcher.check_type<Machine>()) return why;
        if (const error why = list_members(options)) return why;
        constexpr bool default_store = std::is_same_v<Store, default_component>;
        if constexpr (!std::is_same_v<Storage, default_component> &&
                      (default_store || store_wrapper<Store>)) {
            if (const error why = create_data_directory(posix_files{}, options.directory))
                return why;
        }
        using storage_type = decltype(detail::make_storage(components.storage, options));
        using store_type = decltype(detail::make_store(components.store, options));
        using node_type =
            node<storage_type, Transport, adapted, open_store<adapted, store_type>, Policies>;
        auto opened = make_owned<host<node_type>>(options, machine, policies, components, setup...);
        opened->machine = &opened->node().machine();
        opened->deduplicates = keyed_machine<adapted>;
        const result<void> started = opened->start(options, added_log(opened->node().policies()),
                                                   default_store && incremental_machine<adapted>);
        if (!started) return started.why();
        return opened.release();
    }
};

#if RAFTKIT_BODIES
template <class Machine, class Policies>
result<host_base*> open_single_node(open_options& options, Machine& machine, Policies& policies) {
    open_components<> defaults;
    return typed_host<tcp_transport, Machine>::open(options, machine, policies, defaults);
}
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
