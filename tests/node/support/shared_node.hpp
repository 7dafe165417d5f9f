#pragma once
// Makes all nodes with a plain_storage and a recording_transport share one compiled node, through
// the proxies of precompiled mode. A test then compiles only its state machine, store and policies.
// Builds without RAFTKIT_TESTS_SHARE_CODE run the same tests on nodes with direct calls.

#include <raftkit/node/detail/compiled/node.hpp>

#include <node/support/components.hpp>
#include <node/support/plain_storage.hpp>

#if defined(RAFTKIT_TESTS_SHARE_NODE)
RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Machine, class Store, class Policies>
using shared_test_node =
    precompiled_node<node_tests::plain_storage, node_tests::recording_transport, Machine, Store,
                     Policies>;

template <class Machine, class Store, class Policies>
    requires(keeping_store<Store> && !is_proxy<Store>)
class typed_node<node_tests::plain_storage, node_tests::recording_transport, Machine, Store,
                 Policies> : public shared_test_node<Machine, Store, Policies> {
    using base = shared_test_node<Machine, Store, Policies>;

public:
    using base::base;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
#endif
