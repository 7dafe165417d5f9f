#pragma once
// The object behind the handle that group_host::open() returns, and the templates that build its
// node. Everything that does not depend on the node's type is defined in impl/group_host.hpp.

#include <memory>
#include <type_traits>
#include <utility>

#include <raftkit/node/detail/compiled/erased_ptr.hpp>
#include <raftkit/node/detail/handle/admin_calls.hpp>
#include <raftkit/node/detail/startup/node_setup.hpp>
#include <raftkit/node/drive/shared_loop.hpp>
#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Owns one node, and shares ownership of its host's loop, so that the handle can outlive the host.
class hosted_group : public node_ref {
public:
    // Takes ownership of `created`, which must have been created with `new`.
    template <class Node>
    hosted_group(const std::shared_ptr<drive::shared_loop>& loop, Node* created)
        : hosted_group(loop, created->options(), erased_ptr(created), *created) {
        node = created;
        hosted_.handle = this;
        admin = &admin_calls_of<Node>;
        inbox = &created->inbox();
        machine = &created->machine();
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
                 erased_ptr owner, Node& typed)
        : node_ref{&table()},
          loop_(loop),
          who_(options.who),
          hosted_(typed),
          node_(std::move(owner)) {}

    static const node_calls& table() noexcept;
    void stop() noexcept;
    void destroy() noexcept;
    result<void> reconfigure(node_options next) noexcept;

    std::shared_ptr<drive::shared_loop> loop_;
    const identity who_;
    result<void> (*reconfigure_node_)(void*, const node_options&) noexcept = nullptr;
    // The node's destructor waits for its snapshot job, which may still be waking `hosted_`.
    hosting::hosted_node hosted_;
    erased_ptr node_;
};

// Calls loop.prepare(options), unless the caller is on the event loop.
result<hosting::group_parts> prepare_group(drive::shared_loop& loop, const group_options& options);

// Passes each event of a group to its host and to the application's observer.
template <class Observer>
struct observer_and_host {
    static constexpr bool wraps_application_observer = true;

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

// Moves out the policy `name` of a preset, unless the preset lacks it or only inherits it from
// default_policies. The group then keeps the one that it shares with its host.
#define RAFTKIT_DECLARED_POLICY(name)                                                          \
    [&]<class From>(From& from) {                                                              \
        if constexpr (                                                                         \
            !requires { from.name; } || requires { detail::inherited_policy(&From::name); }) { \
            return not_a_policy{};                                                             \
        } else {                                                                               \
            return detail::take_preset_policy<decltype(from.name)>(from.name, parts);          \
        }                                                                                      \
    }(preset)

template <class Policy>
void inherited_policy(Policy default_policies::*);

template <class Declared>
auto take_preset_policy(Declared& policy, const hosting::group_parts& parts) {
    static_assert(!std::is_reference_v<Declared>,
                  "raftkit: a group takes the policies out of its preset, so they cannot be "
                  "references; for a borrowed observer, use lent<Observer>");
    return detail::take_group_policy(policy, parts);
}

template <class Executor>
struct policies_applying_on : hosting::policies {
    Executor apply_on;
};
// Returns the host's policies, with the preset's `apply_on` if that has a thread.
template <class Preset>
auto take_apply_executor([[maybe_unused]] Preset& preset, const hosting::group_parts& parts) {
    using declared = decltype(preset.apply_on);
    if constexpr (runs_in_poll<declared>) {
        return parts.policies;
    } else {
        return policies_applying_on<declared>{parts.policies,
                                              std::forward<declared>(preset.apply_on)};
    }
}

// Returns the policies that the other arguments of group_options::with() override.
template <class Preset>
auto base_group_policies([[maybe_unused]] Preset& preset, const hosting::group_parts& parts) {
    if constexpr (std::is_same_v<Preset, default_component>) {
        return parts.policies;
    } else {
        static_assert(diagnose_policies<Preset>::checked);
        return detail::override_policies(
            detail::take_apply_executor(preset, parts),
            detail::take_preset_policy<decltype(preset.trigger)>(preset.trigger, parts),
            detail::take_preset_policy<decltype(preset.compaction)>(preset.compaction, parts),
            detail::take_preset_policy<decltype(preset.retention)>(preset.retention, parts),
            detail::take_preset_policy<decltype(preset.conflict)>(preset.conflict, parts),
            detail::take_preset_policy<decltype(preset.corruption)>(preset.corruption, parts),
            RAFTKIT_DECLARED_POLICY(throttle), RAFTKIT_DECLARED_POLICY(work_on),
            RAFTKIT_DECLARED_POLICY(observer), RAFTKIT_DECLARED_POLICY(quota),
            RAFTKIT_DECLARED_POLICY(archive));
    }
}
#undef RAFTKIT_DECLARED_POLICY

template <class Machine, class... Chosen>
result<node_ref*> open_group(const std::shared_ptr<drive::shared_loop>& loop, group_options options,
                             Machine& machine, Chosen&... chosen) {
    using adapted = adapted_machine<Machine>;
    auto preset = detail::take_argument<argument_kind::preset>(chosen...);
    auto chosen_store = detail::take_argument<argument_kind::store>(chosen...);
    constexpr const char* warning = store_warning<adapted, decltype(chosen_store)>();
    if (const error why = options.watcher.check_type<Machine>()) return why;
    if constexpr (has_argument<argument_kind::preset, Chosen...>) {
        if (!options.node) options.node = loop->node_defaults();
        set_preset_options<decltype(preset)>(*options.node);
    }
    result<hosting::group_parts> parts = detail::prepare_group(*loop, options);
    if (!parts) return parts.why();

    auto policies = detail::override_policies(detail::base_group_policies(preset, *parts),
                                              detail::take_group_policy(chosen, *parts)...);
    static_assert(diagnose_loop<decltype(policies)>::checked);
    hosting::group_observer host_log = parts->policies.observer;
    using node_type =
        node_for<hosting::group_parts, Machine, decltype(policies), decltype(chosen_store)>;
    auto* const created = new node_type(detail::make_node<node_type>(
        std::move(*parts), std::move(machine), std::move(policies), std::move(chosen_store)));
    owned<hosted_group> group(new hosted_group(loop, created));

    // A replica that has joined after a removal has no bootstrap configuration, and imports
    // nothing.
    import_outcome backup;
    if (created->options().bootstrap) backup = detail::import_backup(*created, options.begin_with);
    if (backup.failure) loop->report_open_failure(options.id);
    if (backup.failure) return backup.failure;
    group->begin_with_ignored = !options.begin_with.empty() && !backup.imported;
    if (const error why = group->start(options.watcher).why()) return why;
    if (warning != nullptr) host_log.warn(warning);
    return group.release();
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
