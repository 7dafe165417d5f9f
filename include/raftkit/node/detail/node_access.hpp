#pragma once
// Gives the library's own code access to the implementation inside a raftkit::node.

#include <raftkit/fwd.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct node_access {
    template <class Node>
    static auto impl(Node& node) noexcept -> decltype((node.impl_)) {
        return node.impl_;
    }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
