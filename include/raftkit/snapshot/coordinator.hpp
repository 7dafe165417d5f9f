#pragma once
// The coordinator decides when this node saves a snapshot (Raft §7), completes the requests that
// wait for one, and tracks the snapshots in the store.
//
//        request, due, wanted_by_peers         captured           may_publish
//   idle -----------------------------> capturing ------> saving -----------> publishing
//    ^                                      | error,         | error,             |
//    |                                      | nothing new    | cancelled          |
//    +--------------------------------------+----------------+-- saved() ---------+
//
// Invariants:
// - A client's request (a ticket) is either in `waiting_`, for the next capture, or in
//   `sharing_save_`, for the running save. Exactly one order::finish_ticket completes it.
// - A new snapshot has a higher index than every listed one, or it renews the newest one and has a
//   higher nonce. Otherwise the save is abandoned.
//
// The coordinator follows the calling convention in actions.hpp.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/snapshot.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/snapshot/actions.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/snapshot/install_rules.hpp>
#include <raftkit/snapshot/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

enum class save_phase : u8 { idle, capturing, saving, publishing };

namespace detail {
/// A save's purpose. Decisions use this instead of the cause, whose text a trigger can choose.
enum class save_purpose : u8 { routine, lagging_peer, log_space };
}  // namespace detail

/// The outcomes of saves and installs since the node started.
struct save_counts {
    u64 saved = 0, failed = 0, cancelled = 0, installed = 0;
    u32 failures = 0;  ///< The number of consecutive failed saves.
};

/// Coordinates the saves of one node. Only the event loop may call it.
class coordinator {
public:
    coordinator(const detail::install& install, const snapshot_options& options,
                const identity& who) noexcept
        : install_(&install), options_(options), who_(who) {}

    /// Records the snapshots that the store lists at startup.
    void listed(const std::vector<snapshot_manifest>& listing, instant now) {
        kept_.adopt(listing, now);
        for (const snapshot_manifest& each : listing)
            sequence_ = std::max(sequence_, each.meta.id.nonce >> 32);
    }
    void serving(bool on) noexcept { serving_ = on; }
    void applied(index_t upto) noexcept { applied_ = std::max(applied_, upto); }
    void reconfigure(const snapshot_options& options) noexcept { options_ = options; }

    // ---- Reasons to save ----

    /// Handles a client's request for a snapshot. An order::finish_ticket completes it.
    void request(snapshot_ticket& waiter, instant now, snapshot_actions& out) {
        const auto refuse = [&](errc why, const char* where) {
            out.add(order::finish_ticket{&waiter, error{why, 0, where}});
        };
        waiter.id = {};
        waiter.nothing_new = false;
        if (closing_) return out.add(order::finish_ticket{&waiter, closing_error()});
        if (!serving_)
            return refuse(errc::not_started, "snapshot_now: the node does not serve yet");
        // The install is about to replace the state that a save would capture.
        if (install_->is_irreversible())
            return refuse(errc::busy, detail::snapshot_errors.installing);
        if (phase_ != save_phase::idle && options_.snapshot_on_busy == on_busy::refuse)
            return refuse(errc::busy, detail::snapshot_errors.saving);
        waiting_.push_back(&waiter);
        serve_waiting(now, out);
    }

    /// Requests a snapshot at or above index `at_least` for lagging peers. All waiting peers share
    /// one save.
    void wanted_by_peers(index_t at_least, instant now, snapshot_actions& out) {
        // A peer repeats its request indefinitely, so it must respect the back-off after a failed
        // save. A client's request ignores the back-off.
        if (closing_ || newest() >= at_least || now < retry_at_)
            return void(out.next.resume_transfers = true);
        peers_waiting_ = true;
        serve_waiting(now, out);
    }

    /// Returns true if the last save failed for lack of disk space.
    bool lacks_space() const noexcept { return lacked_space_ && counts_.failures != 0; }
    /// Ends the back-off no later than `at`, if the last save failed for lack of disk space.
    void retry_for_space_by(instant at) noexcept {
        if (lacked_space_) retry_by(at);
    }
    /// Ends the back-off no later than `at`.
    void retry_by(instant at) noexcept { retry_at_ = std::min(retry_at_, at); }

    /// Whether the trigger policy may start a save now.
    bool asks_trigger(instant now) const noexcept {
        if (!serving_ || phase_ != save_phase::idle || save_blocked()) return false;
        if (closing_) return !final_save_begun_ && now < close_at_;  // The back-off is ignored.
        const u32 most = options_.snapshot_failures_max;
        return now >= retry_at_ && (most == 0 || counts_.failures < most);
    }

    /// Starts a save that the trigger policy has requested, provided that asks_trigger() is true
    /// and there is new state to save.
    void due(const char* cause, instant now, snapshot_actions& out) {
        if (!asks_trigger(now) || is_covered(applied_, wants_renewal_)) return;
        // A captured image may lag behind the applied index, for example after a barrier entry. The
        // trigger policy then keeps requesting a save, and without this check the node would
        // capture in a loop.
        if (applied_ == nothing_new_at_ && !closing_ && !wants_renewal_) return;
        final_save_begun_ = closing_;
        begin_save(cause, out);
    }

    /// Calls due() for a log that is short of space.
    void due_for_space(instant now, snapshot_actions& out) {
        if (phase_ != save_phase::idle) return;
        due("log full", now, out);
        purpose_ = detail::save_purpose::log_space;
    }

    /// Lets the next save repeat the newest snapshot's index. That snapshot links files which the
    /// state machine has replaced, and a full node may get no further entry.
    void request_renewal() noexcept {
        wants_renewal_ = !kept_.empty() || phase_ != save_phase::idle;
    }
    bool wants_renewal() const noexcept { return wants_renewal_; }
    /// Returns true while a renewal runs, or waits for an earlier save.
    bool is_renewing() const noexcept {
        return phase_ != save_phase::idle && (is_renewing_ || wants_renewal_);
    }
    /// Returns true once after a requested renewal, when the older snapshots can be removed.
    bool take_renewal() noexcept { return std::exchange(has_renewed_, false); }

    // ---- The steps of a save ----

    /// Handles the result of order::capture. `basis` holds the log position and the configuration
    /// at the image's index (from the core's basis_at()), or the error that explains why there is
    /// no image. Returns the manifest under which the caller must save the image, or nothing if the
    /// caller must drop the image.
    [[gnu::cold]] std::optional<snapshot_manifest> captured(result<snapshot_basis> basis,
                                                            i64 unix_ms, instant now,
                                                            snapshot_actions& out) {
        RAFTKIT_ASSERT(phase_ == save_phase::capturing);
        // Only the requests that are waiting now can share this capture. A later request may have
        // seen writes that the image lacks. With on_busy::queue, only the first request gets it.
        if (options_.snapshot_on_busy == on_busy::queue && !waiting_.empty()) {
            sharing_save_.clear();
            sharing_save_.push_back(waiting_.front());
            waiting_.erase(waiting_.begin());
        } else {
            sharing_save_.swap(waiting_);
        }
        peers_share_save_ = std::exchange(peers_waiting_, false);

        const auto drop = [&](error why) {
            end_save(why, now, out);
            return std::nullopt;
        };
        if (!basis) return drop(basis.why());
        if (cancelled_) return drop({errc::cancelled, 0, "coordinator.captured"});
        if (basis->at.index > applied_)
            return drop({errc::not_applied, 0, detail::snapshot_errors.image_not_applied,
                         basis->at.index.value});
        if (is_covered(basis->at.index, is_renewing_)) {
            nothing_new_at_ = applied_at_save_start_;
            answer_nothing_new(sharing_save_, out);
            return drop({});
        }

        saving_ = next_id(basis->at, now);
        phase_ = save_phase::saving;
        snapshot_manifest wanted;
        wanted.meta.id = saving_;
        wanted.meta.members = std::move(basis->members);
        wanted.chunk_bytes = options_.snapshot_chunk_bytes;
        wanted.created_at_unix_ms = unix_ms;
        return wanted;
    }

    /// Must be called before the job step that publishes the snapshot. Returns false if the save
    /// was cancelled, or if an install has stored a snapshot that is at least as new. The caller
    /// must then cancel the job and run it once more.
    bool may_publish() noexcept {
        RAFTKIT_ASSERT(phase_ == save_phase::saving || phase_ == save_phase::publishing);
        if (cancelled_ || is_covered(saving_.at.index, is_renewing_)) return false;
        phase_ = save_phase::publishing;
        return true;
    }

    /// Handles the result of the save job. `published` is null if and only if `status` is an error.
    /// `listing` is null if the store could not be listed afterwards.
    void saved(error status, const snapshot_manifest* published,
               const std::vector<snapshot_manifest>* listing, instant now, snapshot_actions& out) {
        RAFTKIT_ASSERT(phase_ == save_phase::saving || phase_ == save_phase::publishing);
        RAFTKIT_ASSERT(bool(status) == (published == nullptr));
        if (status) return end_save(status, now, out);

        if (listing != nullptr) kept_.adopt(*listing, now);
        kept_.insert(*published, now);
        ++counts_.saved;
        has_renewed_ |= is_renewing_;
        counts_.failures = 0;
        retry_at_ = {};
        backing_off_ = false;
        const u64 trailing = trailing_of(sharing_save_);
        for (snapshot_ticket* each : sharing_save_) each->id = published->meta.id;
        finish_all(sharing_save_, {}, out);
        // Compaction and retention rely only on a listing that was read after the publish.
        if (listing != nullptr) {
            out.next.compact.ask(trailing);
            out.next.retention = true;
        }
        end_save({}, now, out);
    }

    // ---- Installs and state replacements, during which no save may start ----

    /// Applies the policy's verdict on the conflict between a new install and a local save. Returns
    /// true if the install may proceed, or false if it must wait for the running save.
    bool install_began(clash_verdict verdict, snapshot_actions& out) {
        if (phase_ != save_phase::idle && verdict == clash_verdict::finish_save_first) return false;
        blocked_by_install_ = verdict == clash_verdict::cancel_save;
        if (blocked_by_install_) cancel_save(out);
        return true;
    }
    /// Adds a received snapshot to the list, and cancels a running save that is not newer.
    void install_stored(const snapshot_manifest& stored, instant now, snapshot_actions& out) {
        kept_.insert(stored, now);
        if (phase_ == save_phase::saving && saving_.at.index <= newest()) cancel_save(out);
    }
    /// Counts an install as soon as the state is replaced. A node status that shows the snapshot's
    /// index as applied therefore also includes the install in its count.
    void install_committed() noexcept { ++counts_.installed; }
    /// Allows saving again after an install has completed (`installed` is true) or was aborted.
    void install_ended(bool installed, instant now, snapshot_actions& out) {
        blocked_by_install_ = false;
        if (installed) {
            out.next.compact.ask();
            out.next.retention = true;
        }
        out.next.trigger = true;
        serve_waiting(now, out);
    }
    /// Tells the coordinator whether a state replacement is partly applied. A replacement loads a
    /// foreign snapshot through a series of log entries (replacement.hpp). No save starts
    /// meanwhile, because a restart must find all of those entries in the log.
    void replacing(bool on, instant now, snapshot_actions& out) {
        if (std::exchange(replacing_, on) == on || on) return;
        out.next.trigger = true;
        serve_waiting(now, out);
    }
    bool replacing() const noexcept { return replacing_; }

    // ---- The list of stored snapshots ----

    /// Records the store's new listing after a change other than a save or a removal.
    void relisted(const std::vector<snapshot_manifest>& listing, instant now,
                  snapshot_actions& out) {
        // The snapshot that made the last save unnecessary may have been quarantined.
        nothing_new_at_ = {};
        kept_.adopt(listing, now);
        out.next.compact.ask();
    }
    /// Marks a snapshot whose removal has been ordered.
    void leaves(snapshot_id id) noexcept { kept_.leaves(id); }
    /// Handles the result of a removal. If it failed, the next run of the retention policy retries
    /// it.
    void removed(snapshot_id id, error status, snapshot_actions& out) {
        if (!status || status.code == errc::not_found) {
            kept_.erase(id);
            return out.next.compact.ask();
        }
        if (kept_snapshots::entry* stays = kept_.find(id)) stays->leaving = false;
    }
    /// Orders the removal of the snapshots that `policy` does not keep and that are not `pinned`.
    /// If `only_held` is true, it considers only snapshots that an earlier call skipped because
    /// they were pinned.
    template <class Retention, class Pinned>
    void retain(const Retention& policy, instant now, Pinned&& pinned, snapshot_actions& out,
                bool only_held = false) {
        kept_.retain(
            policy, now, pinned, [&](snapshot_id id) { out.add(order::remove_snapshot{id}); },
            only_held);
    }

    // ---- Cancellation and timers ----

    /// Fails one request with `cancelled`. The save continues.
    void cancel(snapshot_ticket& waiter, snapshot_actions& out) {
        const auto same = [&](const snapshot_ticket* each) { return each == &waiter; };
        const std::size_t known = waiting_.erase_if(same) + sharing_save_.erase_if(same);
        if (known == 0) return;
        out.add(order::finish_ticket{&waiter, error{errc::cancelled, 0, "snapshot_now"}});
    }
    /// Fails the requests that wait for a capture, when no capture will be possible any more.
    void give_up(error why, snapshot_actions& out) { finish_all(waiting_, why, out); }

    /// Rejects further requests. Until `deadline`, a running save continues and due() may start one
    /// final save.
    void close(instant deadline, snapshot_actions& out) {
        closing_ = true;
        close_at_ = deadline;
        peers_waiting_ = false;
        // If a capture is in progress, the waiting requests still share it.
        if (phase_ != save_phase::capturing) finish_all(waiting_, closing_error(), out);
    }

    /// Fails cancelled and expired requests, ends the back-off after a failed save once it has
    /// elapsed, and cancels the running save at the deadline given to close().
    void advance(instant now, snapshot_actions& out) {
        finish_expired(waiting_, now, out);
        finish_expired(sharing_save_, now, out);
        if (backing_off_ && now >= retry_at_) {
            backing_off_ = false;
            out.next.trigger = true;
        }
        if (closing_ && now >= close_at_) {
            finish_all(waiting_, closing_error(), out);
            if (phase_ != save_phase::publishing) finish_all(sharing_save_, closing_error(), out);
            cancel_save(out);
        }
    }
    instant deadline() const noexcept {
        instant first = backing_off_ ? retry_at_ : never;
        if (closing_ && !quiet() && !cancelled_ && phase_ != save_phase::publishing)
            first = earliest(first, close_at_);
        for (const snapshot_ticket* each : waiting_) first = earliest(first, each->deadline);
        for (const snapshot_ticket* each : sharing_save_) first = earliest(first, each->deadline);
        return first;
    }

    // ---- Queries ----

    save_phase phase() const noexcept { return phase_; }
    /// The reason for the current or most recent save.
    const char* cause() const noexcept { return cause_; }
    /// The purpose of the running save.
    detail::save_purpose purpose() const noexcept { return purpose_; }
    /// The log position of the snapshot that is being written, or 0.
    log_id saving() const noexcept { return saving_.at; }
    /// Whether no save is running and no request is waiting.
    bool quiet() const noexcept { return phase_ == save_phase::idle && waiting_.empty(); }
    /// Whether a capture at the applied index has found nothing that a stored snapshot lacks.
    bool has_nothing_new() const noexcept { return applied_ && applied_ == nothing_new_at_; }
    const kept_snapshots& kept() const noexcept { return kept_; }
    const save_counts& counts() const noexcept { return counts_; }
    /// The index of the newest stored snapshot, or 0 if there is none.
    index_t newest() const noexcept { return index_of(kept_.newest()); }
    /// Fills in the snapshot fields of the compaction policy's input.
    void describe(log_shape& shape) const noexcept {
        shape.snapshot = newest();
        shape.previous_snapshot = index_of(kept_.previous());
        shape.oldest_kept = index_of(kept_.oldest());
        if (const auto* last = kept_.newest()) shape.snapshot_at = last->published_at;
    }
    /// Fills in the limits that the stored snapshots and the options put on compaction.
    void describe(log_bounds& bounds) const noexcept {
        bounds.newest = newest();
        bounds.oldest_kept = index_of(kept_.oldest());
        bounds.hold_bytes_max = options_.snapshot_hold_bytes_max;
        bounds.fallback = options_.snapshot_fallback;
    }

private:
    using tickets = detail::lean_vector<snapshot_ticket*>;

    static index_t index_of(const kept_snapshots::entry* kept) noexcept {
        return kept != nullptr ? kept->manifest.meta.id.at.index : index_t{};
    }
    bool is_covered(index_t index, bool renews) const noexcept {
        return renews ? index < newest() : index <= newest();
    }
    static error closing_error() noexcept {
        return {errc::stopped, 0, "snapshot_now: the node closes"};
    }
    bool save_blocked() const noexcept {
        return replacing_ || blocked_by_install_ || install_->is_irreversible();
    }

    // Starts a save for the waiting requests and peers, or answers them at once if the newest
    // snapshot already covers the applied index.
    void serve_waiting(instant now, snapshot_actions& out) {
        maybe(now < retry_at_);  // A client's request does not wait for the back-off.
        if (phase_ != save_phase::idle || save_blocked()) return;
        if (waiting_.empty() && !peers_waiting_) return;
        if (applied_ <= newest()) {
            answer_nothing_new(waiting_, out);
            if (std::exchange(peers_waiting_, false)) out.next.resume_transfers = true;
            return;
        }
        if (closing_ && now >= close_at_) return;
        begin_save(waiting_.empty() ? "peer" : "request", out);
        if (waiting_.empty()) purpose_ = detail::save_purpose::lagging_peer;
    }

    void begin_save(const char* cause, snapshot_actions& out) {
        RAFTKIT_ASSERT(phase_ == save_phase::idle);
        phase_ = save_phase::capturing;
        cause_ = cause;
        purpose_ = detail::save_purpose::routine;
        applied_at_save_start_ = applied_;
        is_renewing_ = std::exchange(wants_renewal_, false);
        cancelled_ = false;
        out.add(order::capture{});
    }

    // The nonce mixes in the node, its incarnation and the time, because two snapshots of the same
    // log position can differ in their bytes. That happens when two nodes save it, or when one node
    // saves it again after losing its disk or quarantining the first snapshot.
    snapshot_id next_id(log_id at, instant now) noexcept {
        u64 mixed = who_.self.value * 0x9e3779b97f4a7c15ULL ^ who_.incarnation;
        mixed = (mixed ^ static_cast<u64>(now.ns)) * 0xff51afd7ed558ccdULL;
        mixed = (mixed ^ (mixed >> 32)) * 0xd6e8feb86659fd93ULL;
        mixed ^= mixed >> 32;
        if (is_renewing_ && kept_.newest() != nullptr)
            sequence_ = std::max(sequence_, kept_.newest()->manifest.meta.id.nonce >> 32);
        ++sequence_;
        return {at, sequence_ << 32 | (mixed & 0xffff'ffff)};
    }

    void cancel_save(snapshot_actions& out) {
        if (phase_ != save_phase::capturing && phase_ != save_phase::saving) return;
        if (std::exchange(cancelled_, true)) return;
        out.add(order::cancel_save{});
    }

    // Returns to phase `idle`. After a successful save, the caller must already have completed the
    // requests in `sharing_save_`.
    void end_save(error status, instant now, snapshot_actions& out) {
        phase_ = save_phase::idle;
        saving_ = {};
        cancelled_ = false;
        wants_renewal_ |= is_renewing_ && status;
        RAFTKIT_ASSERT(status || sharing_save_.empty());
        if (status.code == errc::cancelled) {
            // A cancelled save is not a failure. Its requests return to the front of the queue.
            ++counts_.cancelled;
            final_save_begun_ = false;
            sharing_save_.append(waiting_.begin(), waiting_.end());
            waiting_.swap(sharing_save_);
            sharing_save_.clear();
            if (closing_) finish_all(waiting_, closing_error(), out);
        } else if (status) {
            back_off(status, now, out);
            finish_all(sharing_save_, status, out);
        }
        if (std::exchange(peers_share_save_, false)) out.next.resume_transfers = true;
        out.next.trigger = true;  // The trigger was not consulted during the save.
        serve_waiting(now, out);
    }

    void back_off(error why, instant now, snapshot_actions& out) {
        ++counts_.failed;
        ++counts_.failures;
        const duration longest = options_.snapshot_backoff_max;
        duration wait = options_.snapshot_backoff_min;
        for (u32 count = 1; count < counts_.failures && wait < longest; ++count) wait = wait * 2;
        retry_at_ = now + std::min(wait, longest);
        backing_off_ = true;
        lacked_space_ = why.code == errc::no_space;
        out.add(order::save_failed{why, cause_});
    }

    // Answers the requests in `list` with the newest snapshot, which already covers everything that
    // has been applied. The log may still be longer than the requests want, so it is compacted as
    // after a save.
    void answer_nothing_new(tickets& list, snapshot_actions& out) {
        const u64 trailing = trailing_of(list);
        for (snapshot_ticket* each : list) {
            each->nothing_new = true;
            if (const auto* last = kept_.newest()) each->id = last->manifest.meta.id;
        }
        finish_all(list, {}, out);
        out.next.compact_again.ask(trailing);
    }

    // Returns the largest number of log entries that any request wants to keep. `by_policy` is the
    // largest u64, so a request that defers to the compaction policy overrides the others.
    static u64 trailing_of(const tickets& list) noexcept {
        if (list.empty()) return snapshot_ticket::by_policy;
        u64 most = 0;
        for (const snapshot_ticket* each : list) most = std::max(most, each->trailing);
        return most;
    }

    static void finish_all(tickets& list, error status, snapshot_actions& out) {
        for (snapshot_ticket* each : list) out.add(order::finish_ticket{each, status});
        list.clear();
    }

    static void finish_expired(tickets& list, instant now, snapshot_actions& out) {
        list.erase_if([&](snapshot_ticket* each) {
            const bool cancelled = each->cancel_asked.load(std::memory_order_relaxed);
            if (!cancelled && each->deadline > now) return false;
            const errc why = cancelled ? errc::cancelled : errc::timed_out;
            out.add(order::finish_ticket{each, error{why, 0, "snapshot_now"}});
            return true;
        });
    }

    const detail::install* install_;
    snapshot_options options_;
    identity who_;
    kept_snapshots kept_;
    index_t applied_;
    index_t applied_at_save_start_;  // The applied index when the last save began.
    // The value of `applied_at_save_start_` for the last save whose image a stored snapshot already
    // covered.
    index_t nothing_new_at_;
    bool serving_ = false, closing_ = false;
    bool final_save_begun_ = false;  // A closing node starts only one save.
    instant close_at_ = never;

    save_phase phase_ = save_phase::idle;
    const char* cause_ = "";
    detail::save_purpose purpose_{};
    snapshot_id saving_;
    bool cancelled_ = false;
    bool wants_renewal_ = false, is_renewing_ = false, has_renewed_ = false;
    tickets waiting_, sharing_save_;
    bool peers_waiting_ = false;     // Peers wait for the next capture.
    bool peers_share_save_ = false;  // Peers wait for the running save.

    bool blocked_by_install_ = false;
    bool replacing_ = false;

    // The highest sequence number (the upper half of the nonce) in any listed or assigned snapshot
    // id.
    u64 sequence_ = 0;
    instant retry_at_{};
    bool backing_off_ = false, lacked_space_ = false;
    save_counts counts_;
};

RAFTKIT_NAMESPACE_END
