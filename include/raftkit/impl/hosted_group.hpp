#pragma once
// The object behind the handle that group_host::open() returns, and the templates that build its
// node. Everything that does not depend on the node's type is defined in impl/group_host.hpp.

#include <atomic>
#include <memory>
#include <type_traits>
#include <utility>

#include <raftkit/node/detail/compiled/erased_ptr.hpp>
#include <raftkit/node/drive/shared_loop.hpp>
#include <raftkit/open.hpp>
#include <raftkit/snapshot/detail/backup.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Owns one node, and shares ownership of its host's loop, so that the handle can outlive the host.
class hosted_group : public host_base {
public:
    // Takes ownership of `node`, which must have been created with `new`.
    template <class Node>
    hosted_group(const std::shared_ptr<drive::shared_loop>& loop, Node* node)
        : hosted_group(loop, node->options(), erased_ptr(node), *node) {
        inbox = &node->inbox();
        machine = &node->machine();
        deduplicates = keyed_machine<typename Node::machine_type>;
        reconfigure_node_ = [](void* typed, const node_options& next) noexcept {
            return static_cast<Node*>(typed)->reconfigure(next);
        };
    }
    hosted_group(hosted_group&&) = delete;
    ~hosted_group();

    // Opens the node and hands it to the loop.
    result<void> start(const initial_watch& watcher);

private:
    template <class Node>
    hosted_group(const std::shared_ptr<drive::shared_loop>& loop, const node_options& options,
                 erased_ptr owner, Node& node)
        : host_base{&table()},
          loop_(loop),
          who_(options.who),
          hosted_(node),
          node_(std::move(owner)) {
        set_stop_timeout(options);
    }

    static const host_calls& table() noexcept;
    void set_stop_timeout(const node_options& options) noexcept;
    void stop() noexcept;
    void destroy() noexcept;
    result<void> reconfigure(node_options next) noexcept;

    std::shared_ptr<drive::shared_loop> loop_;
    const identity who_;
    std::atomic<duration> stop_timeout_;
    result<void> (*reconfigure_node_)(void*, const node_options&) noexcept = nullptr;
    // The node's destructor waits for its snapshot job, which may still be waking `hosted_`.
    hosting::hosted_node hosted_;
    erased_ptr node_;
};

// Calls loop.prepare(options), unless the caller is on the event loop.
result<hosting::group_parts> prepare_group(drive::shared_loop& loop, const group_options& options);
// Opens the snapshot that group_options::begin_with names.
result<file_snapshots::reader> open_initial_snapshot(const std::string& directory);

// Passes each event of a group to its host and to the application's observer.
template <class Observer>
struct observer_and_host {
    template <class Event>
        requires hears<hosting::group_observer, Event> || hears<Observer, Event>
    void on(const Event& event) noexcept {
        raftkit::tell(host, event);
        raftkit::tell(application, event);
    }

    hosting::group_observer host;
    Observer application;
};

// Moves out an argument of group_options::with() that is a policy.
template <class Chosen>
auto take_group_policy(Chosen& argument, const hosting::group_parts& parts) {
    if constexpr (policy_kinds<Chosen>() == policy_kind::observer) {
        if (presets::log_lines* const lines = detail::log_in(argument)) {
            if (!lines->id) lines->id = parts.options.who.self;
            lines->group = parts.options.who.group;
        }
        return observer_and_host<Chosen>{parts.policies.observer, std::move(argument)};
    } else {
        return detail::take_policy(argument);
    }
}

// Returns the snapshot store that the arguments of group_options::with() select.
template <class... Chosen>
auto take_group_store(file_snapshots& files, Chosen&... chosen) {
    static_assert(((component_kind_of<Chosen>() != component_kind::storage) && ...),
                  "raftkit: all groups of a host share one Storage, so pass it to open_host() from "
                  "<raftkit/groups_custom.hpp> instead of group_options::with()");
    auto store = detail::take_component<component_kind::store>(chosen...);
    if constexpr (std::is_same_v<decltype(store), default_component>) {
        return std::move(files);
    } else if constexpr (store_wrapper<decltype(store)>) {
        return store.wrap(std::move(files));
    } else {
        return store;
    }
}

template <class Machine, class... Chosen>
result<host_base*> open_group(const std::shared_ptr<drive::shared_loop>& loop,
                              const group_options& options, Machine& machine, Chosen&... chosen) {
    using adapted = adapted_machine<Machine>;
    static_assert(incremental_machine<adapted> || !(store_wrapper<Chosen> || ...),
                  "raftkit: incremental_snapshots needs a state machine with capture_delta(); see "
                  "docs/guides/snapshot-stores.md");
    if (const error why = options.watcher.check_type<Machine>()) return why;
    result<hosting::group_parts> parts = detail::prepare_group(*loop, options);
    if (!parts) return parts.why();

    auto policies =
        detail::override_policies(parts->policies, detail::take_group_policy(chosen, *parts)...);
    static_assert(diagnose_loop<decltype(policies)>::checked);
    using store =
        open_store<adapted, decltype(detail::take_group_store(parts->snapshots, chosen...))>;
    using node_type =
        node<hosting::group_log, hosting::group_transport, adapted, store, decltype(policies)>;
    auto* const created = new node_type(
        std::move(parts->options), std::move(parts->log), std::move(parts->transport),
        adapted(std::move(machine)), store(detail::take_group_store(parts->snapshots, chosen...)),
        std::move(policies));
    owned<hosted_group> group(new hosted_group(loop, created));

    // A replica that has joined after a removal has no bootstrap configuration, and imports
    // nothing.
    group->begin_with_ignored = !options.begin_with.empty();
    if (!options.begin_with.empty() && created->options().bootstrap) {
        if constexpr (keeping_store<store>) {
            const result<bool> imported = created->bootstrap_if_new(
                backup_source<file_snapshots::reader>{options.begin_with, &open_initial_snapshot});
            if (!imported) return imported.why();
            group->begin_with_ignored = !*imported;
        } else {
            return error{errc::invalid_option, 0, option_errors.begin_with_needs_store};
        }
    }
    if (const error why = group->start(options.watcher).why()) return why;
    return group.release();
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
