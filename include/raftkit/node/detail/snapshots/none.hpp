#pragma once
// Replaces snapshot_manager in a node whose store keeps no snapshots, so that the code for saving,
// sending and installing them is not compiled. Such a node never compacts its log, so no peer needs
// a snapshot from it. It rejects the offers of a leader that does keep snapshots.

#include <optional>
#include <variant>
#include <vector>

#include <raftkit/node/parts.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/snapshot/coordinator.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Replaces the shipper, the installer and the scheduler of a snapshot_manager.
struct null_snapshot_handler {
    void handle_chunk_request(node_id, const snapshot_want&) noexcept {}
    void handle_response(node_id, const snapshot_done&) noexcept {}
    void leadership_lost() noexcept {}
    bool restoring_at_startup() const noexcept { return false; }
    error startup_failure() const noexcept { return {}; }
    bool resumed_install_lacks_space() const noexcept { return false; }
    void postpone_resumed_install() noexcept {}
    std::optional<damage> startup_corruption() const noexcept { return {}; }
    void handle_chunk(node_id, const snapshot_piece&) noexcept {}
    void stable_reached(index_t) noexcept {}
    bool watches_stable() const noexcept { return false; }
    void disk_is_full() noexcept {}
    error machine_lost() const noexcept { return {}; }
    log_id restore_position() const noexcept { return {}; }
    void set_initial_applied(index_t) noexcept {}
    void log_corrupt_upto(index_t) noexcept {}
    void log_over_budget() noexcept {}
    void describe(node_status&) const noexcept {}
};

template <class Parts>
class null_snapshot_manager {
public:
    explicit null_snapshot_manager(Parts& parts) noexcept : parts_(parts) {}
    null_snapshot_manager(null_snapshot_manager&&) = delete;

    void execute_effect(snapshot_effect& what) noexcept {
        if (const auto* offered = std::get_if<accept_snapshot>(&what))
            parts_.core->accept_failed(offered->meta.id, install_status::busy);
    }

    void take_listing(const std::vector<snapshot_manifest>&) noexcept {}
    void restore_at_startup(const snapshot_meta&) noexcept {}
    void set_serving(bool) noexcept {}
    void close(instant) noexcept {}
    void cancel_all() noexcept {}
    void abandon_startup_restore() noexcept {}
    void reconfigure() noexcept {}
    void finish_cancelled_requests() noexcept {}
    void fail_waiting_requests(error) noexcept {}
    void request_snapshot(snapshot_ticket& waiter) noexcept {
        parts_.complete(waiter, {errc::no_snapshot});
    }
    void scrub_now() noexcept {}
    void peer_changed(node_id, bool) noexcept {}
    void job_stepped(const snapshot_step&) noexcept {}
    void applier_stepped(
        const typename applier<typename Parts::machine_type>::progress_t&) noexcept {}
    void log_archived() noexcept {}
    void advance() noexcept {}
    void release_quota() noexcept {}

    bool idle() const noexcept { return true; }
    instant deadline() const noexcept { return never; }
    const coordinator& saves() const noexcept { return idle_coordinator_; }
    bool capture_is_queued() const noexcept { return false; }
    bool will_release_files() const noexcept { return false; }
    bool saves_or_restores() const noexcept { return false; }
    bool installing() const noexcept { return false; }
    snapshot_activity activity() const noexcept { return {}; }

    null_snapshot_handler shipper, installer, scheduler;

private:
    Parts& parts_;
    const install no_install_;
    const coordinator idle_coordinator_{no_install_, {}, {}};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
