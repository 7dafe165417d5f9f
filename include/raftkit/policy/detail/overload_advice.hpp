#pragma once
// The remedy for each bottleneck, as the log and the status page word it.

#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Returns a sentence without its full stop.
constexpr const char* overload_advice(node_load::bottleneck resource) noexcept {
    using enum node_load::bottleneck;
    switch (resource) {
        case apply: return "Send fewer commands, make apply faster, or shard the state";
        case disk: return "Send fewer or smaller commands, or give the log a faster disk";
        case network:
            return "Send fewer or smaller commands, or check the links and the followers' disks";
        case none: break;
    }
    return "Send fewer commands, or give them longer timeouts";
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
