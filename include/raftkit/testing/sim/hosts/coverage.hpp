#pragma once
// The events that a simulation of hosts must reach. A test of many seeds passes `host_marks` to
// never_reached(), and fails if an event never occurred.

#include <raftkit/storage/shared/options.hpp>
#include <raftkit/testing/sim/coverage.hpp>
#include <raftkit/transport/shared/router.hpp>

#define RAFTKIT_HOST_MARKS(X)    \
    X(hosts_leader_idle)         \
    X(hosts_leader_woke)         \
    X(hosts_heartbeat_accepted)  \
    X(hosts_heartbeat_rejected)  \
    X(hosts_peer_congested)      \
    X(hosts_receive_paused)      \
    X(hosts_frame_dropped)       \
    X(hosts_frame_rejected)      \
    X(hosts_frame_unroutable)    \
    X(hosts_crash_noticed)       \
    X(hosts_echo_written)        \
    X(hosts_sweep_read)          \
    X(hosts_record_copied)       \
    X(hosts_log_compacted)       \
    X(hosts_snapshot_requested)  \
    X(hosts_budget_rejected)     \
    X(hosts_memory_full)         \
    X(hosts_log_salvaged)        \
    X(hosts_entries_lost)        \
    X(hosts_damage_while_open)   \
    X(hosts_open_failed)         \
    X(hosts_log_failed)          \
    X(hosts_stopped)             \
    X(hosts_suspended)           \
    X(hosts_wiped)               \
    X(hosts_group_closed)        \
    X(hosts_group_removed)       \
    X(hosts_group_wanted)        \
    X(hosts_tombstone_enforced)  \
    X(hosts_replica_moved)       \
    X(hosts_removal_confirmed)   \
    X(hosts_deployment_rejected) \
    X(hosts_claim_refused)       \
    X(hosts_timer_fired)         \
    X(hosts_disk_rejected)       \
    X(hosts_snapshot_stalled)    \
    X(hosts_apply_stalled)       \
    X(hosts_witness_led)         \
    X(hosts_idle_leader_replaced)

RAFTKIT_NAMESPACE_BEGIN

namespace marks {
#define RAFTKIT_HOST_DECLARE(name) RAFTKIT_DECLARE_MARK(name);
RAFTKIT_HOST_MARKS(RAFTKIT_HOST_DECLARE)
#undef RAFTKIT_HOST_DECLARE
RAFTKIT_DECLARE_MARK(hosts_founder_resumed);  // This mark is too rare for `host_marks`.
}  // namespace marks

namespace testing {

#define RAFTKIT_HOST_LIST(name) &raftkit::detail::mark_of<raftkit::marks::name>,
inline const raftkit::detail::mark* const host_marks[] = {RAFTKIT_HOST_MARKS(RAFTKIT_HOST_LIST)};
#undef RAFTKIT_HOST_LIST

inline void mark_totals(const hosting::router_counters& network) noexcept {
    if (network.receive_pauses != 0) RAFTKIT_MARK(hosts_receive_paused);
    if (network.frames_dropped != 0) RAFTKIT_MARK(hosts_frame_dropped);
    if (network.frames_rejected != 0) RAFTKIT_MARK(hosts_frame_rejected);
    if (network.frames_unroutable != 0) RAFTKIT_MARK(hosts_frame_unroutable);
}

inline void mark_totals(const hosting::shared_log_counters& log) noexcept {
    if (log.echoes != 0) RAFTKIT_MARK(hosts_echo_written);
    if (log.sweep_reads != 0) RAFTKIT_MARK(hosts_sweep_read);
    if (log.copied_records != 0) RAFTKIT_MARK(hosts_record_copied);
    if (log.compactions != 0) RAFTKIT_MARK(hosts_log_compacted);
    if (log.snapshots_requested != 0) RAFTKIT_MARK(hosts_snapshot_requested);
    if (log.budget_rejections != 0) RAFTKIT_MARK(hosts_budget_rejected);
    if (log.disk_rejections != 0) RAFTKIT_MARK(hosts_disk_rejected);
    if (log.salvaged_records != 0) RAFTKIT_MARK(hosts_log_salvaged);
    if (log.lost_entries != 0) RAFTKIT_MARK(hosts_entries_lost);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
