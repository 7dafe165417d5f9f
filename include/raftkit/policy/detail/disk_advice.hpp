#pragma once
// The text that the log and the status page show for node_status::disk_is_low.

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline constexpr const char* low_disk_advice =
    "Before the state has grown by another third, its snapshot will no longer fit, and writes will "
    "be rejected. Delete data, enlarge the disk, or raise the data directory's limit if it has "
    "one. "
    "raftctl disk shows what uses the space";

}  // namespace detail
RAFTKIT_NAMESPACE_END
