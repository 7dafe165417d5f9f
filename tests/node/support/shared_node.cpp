// Compiles the node that shared_node.hpp uses.

#include <raftkit/node/detail/compiled/impl/node.hpp>

#include <node/support/shared_node.hpp>

template class raftkit::detail::basic_erased_node<node_tests::plain_storage,
                                                  node_tests::recording_transport>;
