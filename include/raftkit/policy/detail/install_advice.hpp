#pragma once
// The advice for a member that cannot use the leader's snapshot, for the log and the status.

#include <raftkit/base/detail/fault_class.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

constexpr const char* install_advice(const error& why) noexcept {
    switch (fault_of(why)) {
        case fault_class::newer_format:
            return "it cannot read the leader's snapshot; upgrade it to the leader's version";
        case fault_class::shortage:
            return "it lacks disk space or file descriptors for the leader's snapshot; see its log";
        case fault_class::unreadable:
            return "its disk fails while it installs the leader's snapshot; check that disk";
        default: return "it cannot install the leader's snapshot; see its log and the leader's";
    }
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
