#pragma once
// The output of the snapshot controllers: the coordinator, the sender, the receiver and the
// scrubber.
//
// Calling convention: a controller performs no I/O and calls no other controller. Each of its input
// functions appends to a snapshot_actions, which the node's snapshot manager executes later in the
// same event-loop iteration. No controller is therefore re-entered during a state change. The
// manager also calls advance() no later than deadline(), and stepped() after each step of a job for
// which owns() is true.
//
// An order is an effect on a job, the store, the state machine, the core or a client.
// snapshot_manager::execute_order() names the function that handles each one.

#include <algorithm>
#include <optional>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/one_of.hpp>
#include <raftkit/core/effects.hpp>
#include <raftkit/port/manifest.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// An offer for the control lane, with the buffers that own its bytes.
struct outgoing_offer {
    envelope mail;
    buffer meta, manifest;
};
/// A chunk or a chunk request for the bulk lane, with the buffer that owns its bytes.
struct outgoing_bulk {
    bulk_envelope mail;
    buffer keep;
};

namespace order {

// ---- Jobs and the state machine ----

/// Runs the next step of a job, once the throttle has admitted `job->bytes`.
struct run_job {
    work_job* job;
};
/// Ends a cancelled job's wait for the throttle.
struct expedite_job {
    work_job* job;
};
/// Captures the state machine between two batches. coordinator::captured() receives the result.
struct capture {};
/// Destroys the captured image on the work executor.
struct drop_image {};
/// Starts a save_job for the captured image.
struct start_save {
    snapshot_manifest manifest;
    const char* cause;
};
/// Cancels the save_job or the wait for the quota. A capture that is already queued still runs.
struct cancel_save {};
/// Cancels the restore_job, which destroys its writer on the work executor.
struct cancel_restore {};

// ---- The store ----

struct remove_snapshot {
    snapshot_id id;
};
/// Removes the `installing` marker from a snapshot.
struct settle_snapshot {
    snapshot_id id;
};
/// Sets a corrupt snapshot aside.
struct quarantine_snapshot {
    snapshot_id id;
    std::optional<damage> found{};  ///< Empty if the corruption has already been reported.
};
/// Deletes the staged data of an install that was not resumed.
struct forget_staged {};

// ---- The core ----

/// This node has published a snapshot of its own.
struct report_published {
    snapshot_meta meta;
};
/// The leader's snapshot is in the store. receiver::core_decided() receives the core's answer.
struct report_received {
    snapshot_manifest manifest;
    bool published;  ///< False if the store had the snapshot before this install.
};
/// The restore writer has received the whole snapshot.
struct report_filled {
    snapshot_id id;
};
/// An offer gets a response other than `installed`.
struct report_accept_failed {
    snapshot_id id;
    install_status status;
    error why{};  ///< The local cause, if there is one.
};
/// A transfer to a peer has failed.
struct report_ship_ended {
    node_id to;
    snapshot_id id;
    errc why;
};

// ---- Clients and the observer ----

/// Completes a snapshot request. The ticket already holds its result.
struct finish_ticket {
    snapshot_ticket* ticket;
    error status;
};
/// Reports a failed save to the observer.
struct save_failed {
    error why;
    const char* cause;
};

}  // namespace order

using snapshot_order =
    detail::one_of<order::run_job, order::expedite_job, order::capture, order::drop_image,
                   order::start_save, order::cancel_save, order::cancel_restore,
                   order::remove_snapshot, order::settle_snapshot, order::quarantine_snapshot,
                   order::forget_staged, order::report_published, order::report_received,
                   order::report_filled, order::report_accept_failed, order::report_ship_ended,
                   order::finish_ticket, order::save_failed>;

/// The work that the controllers have requested. The manager executes `orders` in sequence, then
/// makes the calls in `next`, and finally sends the messages.
struct snapshot_actions {
    /// A request to compact the log. If several are merged, the most aggressive one wins.
    struct compaction {
        bool policy = false;                        ///< Whether the compaction policy is consulted.
        u64 trailing = snapshot_ticket::by_policy;  ///< The entries that a client wants to keep.

        void ask(u64 entries = snapshot_ticket::by_policy) noexcept {
            policy |= entries == snapshot_ticket::by_policy;
            trailing = std::min(trailing, entries);
        }
        bool asked() const noexcept { return policy || trailing != snapshot_ticket::by_policy; }
    };
    /// Deferred calls to another controller or a policy, in the order in which they are made.
    struct calls {
        bool install_ended = false, installed = false;  ///< Calls coordinator::install_ended().
        compaction compact;
        bool retention = false;         ///< Runs the retention policy.
        compaction compact_again;       ///< Comes from requests that found nothing new to save.
        bool resume_transfers = false;  ///< Calls sender::resume_transfers().
        bool trigger = false;           ///< Runs the trigger policy.

        bool any() const noexcept {
            return install_ended || compact.asked() || retention || compact_again.asked() ||
                   resume_transfers || trigger;
        }
    };

    detail::lean_vector<outgoing_offer> offers;
    detail::lean_vector<outgoing_bulk> bulk;
    detail::lean_vector<snapshot_order> orders;
    calls next;

    bool empty() const noexcept {
        return offers.empty() && bulk.empty() && orders.empty() && !next.any();
    }
    /// Removes all actions but keeps the allocated memory.
    void clear() noexcept {
        offers.clear();
        bulk.clear();
        orders.clear();
        next = {};
    }
    template <class Order>
    void add(Order what) {
        orders.emplace_back(std::move(what));
    }
};

RAFTKIT_NAMESPACE_END
