#pragma once
// The function table through which admin.hpp reaches the parts of a node whose types the handle
// does not know: its snapshot store, its driver and its policies.

#include <optional>
#include <type_traits>
#include <utility>

#include <raftkit/concepts/together.hpp>
#include <raftkit/node/detail/compiled/reader.hpp>
#include <raftkit/node/detail/handle/node_ref.hpp>
#include <raftkit/node/detail/handle/type_token.hpp>
#include <raftkit/snapshot/opened_snapshot.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A request for a snapshot whose reader may have any type.
struct snapshot_opening : operation {
    erased_ptr reader;  // Remains null if there is no snapshot.
    const reader_proxy::calls* reader_calls = nullptr;
};

// Call these functions on the event loop.
struct admin_calls {
    // Null if the store keeps no state.
    void (*open_snapshot)(node_ref&, snapshot_opening&) noexcept;
    // Null if the state machine cannot hold two states.
    void (*replace_state)(node_ref&, reader_proxy&, operation&) noexcept;
    // Returns the policy of the type `type`, or null.
    void* (*find_policy)(node_ref&, type_token type) noexcept;
};

// Carries out a snapshot_opening for a node with the store `Store`, and then deletes itself.
template <class Store>
struct typed_opening : opened_snapshot<Store> {
    static void start(node_ref& ref, snapshot_opening& request) noexcept {
        auto* const typed = new typed_opening;
        typed->finish = &complete;
        typed->deadline = request.deadline;
        typed->outer = &request;
        ref.submit(*typed, operation::kind::open_snapshot);
    }
    static void complete(operation& self, error why, byte_span) noexcept {
        auto* const typed = static_cast<typed_opening*>(&self);
        snapshot_opening& request = *typed->outer;
        if (typed->reader)
            request.reader = erased_ptr(new typename Store::reader(std::move(*typed->reader)));
        request.reader_calls = &reader_calls_of<typename Store::reader>;
        delete typed;
        request.finish(request, why, {});
    }

    snapshot_opening* outer = nullptr;
};

template <class Policy>
void* match_policy(Policy& policy, type_token type) noexcept {
    if constexpr (requires { requires Policy::wraps_application_observer; }) {
        return detail::match_policy(policy.application, type);
    } else if constexpr (std::is_const_v<Policy>) {
        return nullptr;
    } else {
        return is_same_type(type, &type_name<Policy>) ? __builtin_addressof(policy) : nullptr;
    }
}
// The executors, the quota and the archive are omitted, because other threads use them.
template <class Policies>
void* find_policy_in(void* policies, type_token type) noexcept {
    Policies& all = *static_cast<Policies*>(policies);
    void* const matches[] = {
        detail::match_policy(all.trigger, type),   detail::match_policy(all.compaction, type),
        detail::match_policy(all.retention, type), detail::match_policy(all.throttle, type),
        detail::match_policy(all.conflict, type),  detail::match_policy(all.corruption, type),
        detail::match_policy(all.observer, type)};
    for (void* const match : matches) {
        if (match != nullptr) return match;
    }
    return nullptr;
}

// `Node` is the type of node_ref::node, which is a raftkit::node or an owning_node.
template <class Node>
constexpr admin_calls make_admin_calls() noexcept {
    using store = typename Node::store_type;
    admin_calls calls{};
    if constexpr (keeping_store<store> && !metadata_store<store>)
        calls.open_snapshot = &typed_opening<store>::start;
    if constexpr (holds_two_states<typename Node::machine_type>) {
        calls.replace_state = [](node_ref& ref, reader_proxy& from, operation& request) noexcept {
            static_cast<Node*>(ref.node)->replace_state(from, request);
        };
    }
    calls.find_policy = [](node_ref& ref, type_token type) noexcept {
        Node& typed = *static_cast<Node*>(ref.node);
        if constexpr (requires { typename Node::policies_type; }) {
            return detail::find_policy_in<typename Node::policies_type>(&typed.policies(), type);
        } else {
            return typed.find_policy(type);
        }
    };
    return calls;
}
template <class Node>
inline constexpr admin_calls admin_calls_of = make_admin_calls<Node>();

}  // namespace detail

RAFTKIT_NAMESPACE_END
