#pragma once
// The default policies of a hosted group. They differ from default_policies in that the throttle,
// the snapshot threads, the quota and the observer belong to the host.

#include <atomic>

#include <raftkit/policy/defaults.hpp>
#include <raftkit/policy/snapshot_quota.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
struct policy_calls;
}

namespace hosting {

class monitor;

/// Paces the snapshot work of all groups by the latency of the host's log. Thread-safe.
class host_throttle {
public:
    struct state {
        throttle::shared<throttle::adaptive> pace;
        std::atomic<instant> synced_at{instant{-1'000'000'000}};
    };

    explicit host_throttle(state& shared) noexcept : shared_(&shared) {}

    instant admit(bulk_request request, instant now) noexcept {
        // A group that writes nothing itself must still yield the disk to the groups that do.
        request.log_busy |= now - shared_->synced_at.load() < milliseconds(50);
        return shared_->pace.admit(request, now);
    }
    /// Does nothing, because the host reports each sync once for all groups. The presence of this
    /// function makes a node save snapshots in small steps while the log is busy.
    void log_synced(duration, instant) noexcept {}
    bool allows_large_steps() const noexcept { return shared_->pace.allows_large_steps(); }

private:
    state* shared_;
};

/// Passes the events of one group to the metrics and the logger of its host. It omits the events
/// that the host reports once for all groups, such as those of the log and the connections.
class group_observer {
public:
    group_observer(monitor& host, u64 group) noexcept : host_(&host), group_(group) {}

    void on(const role_changed& event) noexcept;
    void on(const apply_batch& event) noexcept;
    void on(const snapshot_begun& event) noexcept;
    void on(const snapshot_progress& event) noexcept;
    void on(const snapshot_published& event) noexcept;
    void on(const snapshot_failed& event) noexcept;
    void on(const snapshot_shipped& event) noexcept;
    void on(const snapshot_restored& event) noexcept;
    void on(const snapshot_removed& event) noexcept;
    void on(const compacted& event) noexcept;
    void on(const rejected& event) noexcept;
    void on(const log_archived& event) noexcept;
    void on(const damage_found& event) noexcept;
    void on(const divergence_found& event) noexcept;
    void on(const core::member_cared& event) noexcept;
    void on(const core::transfer_begun& event) noexcept;
    void on(const node_load::overload_changed& event) noexcept;
    void on(const node_load::commands_failed& event) noexcept;
    void on(const node_components::limitation_found& event) noexcept;
    void on(const node_space::disk_forecast& event) noexcept;
    void on(const stopped& event) noexcept;
    /// Writes `text` to the host's log as a problem of this group. Thread-safe.
    void warn(const char* text) noexcept;

private:
    monitor* host_;
    u64 group_;
};

/// The policies that drive::shared_loop::prepare() returns. To replace one, derive from this struct
/// and declare the member again. A replacement of `observer` should pass its events on to the
/// original, or the group is missing from the host's log lines and counters.
struct policies {
    trigger::standard trigger{};
    compaction::standard compaction{};
    retention::newest retention{};
    host_throttle throttle;
    conflict::install_cancels_save conflict{};
    corruption::refuse corruption{};
    on_loop apply_on{};
    shared_executor work_on;
    snapshot_quota quota;
    group_observer observer;
};

#if defined(RAFTKIT_COMPILED)
// impl_groups.cpp compiles the function table of these policies, so that applications need not.
const detail::policy_calls& precompiled_calls_of(const policies*) noexcept;
#endif

}  // namespace hosting

RAFTKIT_NAMESPACE_END
