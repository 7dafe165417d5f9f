#pragma once
// The time limit of stop(), for single nodes and for groups.

#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// Returns how long stop() lets a node transfer leadership and save its final snapshot.
inline duration stop_timeout_of(const node_options& options) noexcept {
    return options.close_timeout + options.election_timeout_min;
}

// Makes a host's scheduler give each group the stop_timeout_of() its own options. It is the largest
// duration, so any explicit timeout takes precedence.
inline constexpr duration configured_stop_timeout{never.ns};

}  // namespace detail
RAFTKIT_NAMESPACE_END
