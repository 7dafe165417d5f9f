#pragma once
// Lets the remote layer reach the event loop of a group_host without including groups.hpp.

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

class group_host;

namespace detail {

struct host_access {
    // Returns the std::shared_ptr<drive::shared_loop> of a group_host.
    static const auto& loop_of(const auto& host) noexcept { return host.loop_; }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
