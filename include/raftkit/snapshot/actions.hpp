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
// An order is an effect on a job, the store, the state machine, the core or a client. An effect is
// an order if many of a controller's inputs can cause it. snapshot_manager::execute_order()
// dispatches each order to the function that handles it. The result of one particular call is not
// an order: the caller reads it from the return value or from the controller's phase.

#include <algorithm>
#include <optional>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/one_of.hpp>
#include <raftkit/core/effects.hpp>
#include <raftkit/port/manifest.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// A snapshot offer to send on the transport's control lane, with the buffers that own its bytes.
struct outgoing_offer {
    envelope mail;
    buffer meta, manifest;
};
/// A chunk or a chunk request to send on the transport's bulk lane. `keep` owns the message's
/// bytes.
struct outgoing_bulk {
    bulk_envelope mail;
    buffer keep;
};

namespace order {

// ---- Jobs and the state machine ----

/// Runs the next step of a job, once the bandwidth throttle has admitted `job->bytes`.
struct run_job {
    work_job* job;
};
/// Lets a cancelled job run its pending step without waiting for the bandwidth throttle.
struct expedite_job {
    work_job* job;
};
/// Captures an image of the state machine between two batches of commands. coordinator::captured()
/// receives the result.
struct capture {};
/// Cancels a save, whether its save_job is running or it is still waiting for the quota to admit
/// it. A capture that is already queued still runs.
struct cancel_save {};

// ---- The store ----

struct remove_snapshot {
    snapshot_id id;
};
/// Clears the `installing` flag, which a received snapshot carries until the durable log has
/// reached its index.
struct settle_snapshot {
    snapshot_id id;
};
/// Quarantines a corrupt snapshot, so that the store no longer lists it.
struct quarantine_snapshot {
    snapshot_id id;
    std::optional<damage> found{};  ///< Empty if the corruption has already been reported.
};
/// Deletes the partial snapshot that an interrupted install left in the store and that was not
/// resumed.
struct forget_staged {};

// ---- The core ----

/// Tells the core to answer the leader's snapshot offer with `status`, which is never `installed`.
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

/// Completes a client's snapshot request with `status`. The result fields of `ticket` are already
/// set.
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
    detail::one_of<order::run_job, order::expedite_job, order::capture, order::cancel_save,
                   order::remove_snapshot, order::settle_snapshot, order::quarantine_snapshot,
                   order::forget_staged, order::report_accept_failed, order::report_ship_ended,
                   order::finish_ticket, order::save_failed>;

/// The work that the controllers have requested. The manager executes `orders` in sequence, then
/// makes the calls in `next`, and finally sends the messages.
struct snapshot_actions {
    /// A request to compact the log. If several are merged, the one that keeps the fewest entries
    /// wins.
    struct compaction {
        bool policy = false;  ///< Whether the compaction policy is consulted.
        /// The number of log entries that a client wants to keep, or `by_policy` if no client
        /// specified one.
        u64 trailing = snapshot_ticket::by_policy;

        void ask(u64 entries = snapshot_ticket::by_policy) noexcept {
            policy |= entries == snapshot_ticket::by_policy;
            trailing = std::min(trailing, entries);
        }
        bool asked() const noexcept { return policy || trailing != snapshot_ticket::by_policy; }
    };
    /// Deferred calls to another controller or a policy.
    struct calls {
        bool install_ended = false, installed = false;  ///< Calls coordinator::install_ended().
        compaction compact;
        bool retention = false;  ///< Runs the retention policy.
        /// A second compaction, for snapshot requests that found nothing new to save.
        compaction compact_again;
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
