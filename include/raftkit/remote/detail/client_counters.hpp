#pragma once
// The totals of all command servers in this process, which the status server shows.

#include <atomic>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct client_counters {
    std::atomic<u64> servers{0}, connections{0}, waiting_queries{0};
    std::atomic<u64> rejected_connections{0}, rejected_calls{0};
};
[[gnu::visibility("default")]] inline client_counters clients_of_process;

}  // namespace detail
RAFTKIT_NAMESPACE_END
