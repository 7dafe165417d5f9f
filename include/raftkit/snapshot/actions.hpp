#pragma once
// What the snapshot state machines want done. Coordinator, sender and receiver never act: they
// append to one snapshot_actions, and the node empties it once a turn. Orders are effects: jobs,
// the store, the machine, the core, clients. They are carried out first to last. Offers and bulk
// are free to leave at any time, and own the bytes that their messages point to. What one of the
// three wants of another, or of a policy, is a call on the same thread: it is noted in `next`, and
// made after the orders, when none of them is in the middle of a change.

#include <algorithm>
#include <optional>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/one_of.hpp>
#include <raftkit/core/effects.hpp>
#include <raftkit/port/manifest.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct outgoing_offer {  // control lane; the driver adds the log's first index when it leaves
    envelope mail;
    buffer meta, manifest;
};
struct outgoing_bulk {  // bulk lane
    bulk_envelope mail;
    buffer keep;
};

namespace order {

struct run_job {  // ask throttle.admit(job->use, job->bytes) if bytes != 0, then work_on.run(*job)
    work_job* job;
};
struct expedite_job {  // cancelled: if it waits for the throttle, it waits no longer
    work_job* job;
};
// To the apply context: capture() at the next batch boundary, then coordinator.captured().
struct capture {};
struct drop_image {};  // what was captured is not needed; it dies on the work executor
struct start_save {    // a save_job with the captured image
    snapshot_manifest manifest;
    const char* cause;
};
struct cancel_save {};  // nothing to do once its capture is ordered, until it is there
struct finish_ticket {  // id and nothing_new stand in the ticket already; a reader is opened first
    snapshot_ticket* ticket;
    error status;
};
struct save_failed {  // for the observer
    error why;
    const char* cause;
    u32 failures;
};
struct remove_snapshot {
    snapshot_id id;
};
struct settle_snapshot {
    snapshot_id id;
};
struct quarantine_snapshot {  // and tell of it, and save the state anew, which is sound
    snapshot_id id;
    std::optional<damage> found{};  // none: it was told already
};
struct forget_staged {};  // nobody went on with an install that ended early
struct start_restore {    // machine.restore(meta) in the apply context, then a restore_job
    snapshot_meta meta;
};
struct cancel_restore {};  // the job's writer dies on the work executor

// Inputs of the core, as data.
struct report_published {
    snapshot_meta meta;
};
struct report_received {  // its answer goes to receiver.received()
    snapshot_manifest manifest;
    bool published;  // by this install; else it was here before
};
struct report_filled {
    snapshot_id id;
};
struct report_accept_failed {
    snapshot_id id;
    install_status status;
    error why{};  // if there is more to say than the status does
};
struct report_ship_ended {
    node_id to;
    snapshot_id id;
    errc why;
};

}  // namespace order

using snapshot_order =
    detail::one_of<order::run_job, order::expedite_job, order::capture, order::drop_image,
                   order::start_save, order::cancel_save, order::finish_ticket, order::save_failed,
                   order::remove_snapshot, order::settle_snapshot, order::quarantine_snapshot,
                   order::forget_staged, order::start_restore, order::cancel_restore,
                   order::report_published, order::report_received, order::report_filled,
                   order::report_accept_failed, order::report_ship_ended>;

struct snapshot_actions {
    // Where the log is to begin: the policy's keep_from, clamped by bounds.hpp. What requests said
    // is heard beside it.
    struct compaction {
        bool policy = false;
        u64 trailing = snapshot_ticket::by_policy;

        void ask(u64 entries = snapshot_ticket::by_policy) noexcept {
            policy |= entries == snapshot_ticket::by_policy;
            trailing = std::min(trailing, entries);
        }
        bool asked() const noexcept { return policy || trailing != snapshot_ticket::by_policy; }
    };
    // In the order in which they are made.
    struct calls {
        bool install_ended = false, installed = false;  // coordinator.install_ended(installed)
        compaction compact;
        bool retention = false;    // coordinator.retain()
        compaction compact_again;  // for requests that found nothing new to save
        bool look_again = false;   // sender.look_again(): a save for its peers ended, well or not
        bool trigger = false;      // trigger.due(), if coordinator.asks_trigger(now)

        bool any() const noexcept {
            return install_ended || compact.asked() || retention || compact_again.asked() ||
                   look_again || trigger;
        }
    };

    detail::lean_vector<outgoing_offer> offers;
    detail::lean_vector<outgoing_bulk> bulk;
    detail::lean_vector<snapshot_order> orders;
    calls next;

    bool empty() const noexcept {
        return offers.empty() && bulk.empty() && orders.empty() && !next.any();
    }
    // Keeps every capacity.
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
