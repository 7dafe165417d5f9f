#pragma once
// When a save begins, and what comes of it: from its cause to the snapshot that is published, or to
// the reason why there is none. Included by coordinator.hpp alone.

#include <raftkit/snapshot/coordinator.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline coordinator::coordinator(const detail::install& install, const snapshot_options& options,
                                const identity& who) noexcept
    : install_(&install), options_(options), who_(who) {}

inline index_t coordinator::newest() const noexcept {
    const kept_snapshots::entry* last = kept_.newest();
    return last == nullptr ? index_t{} : last->manifest.meta.id.at.index;
}

inline void coordinator::listed(const std::vector<snapshot_manifest>& listing, instant now) {
    kept_.adopt(listing, now);
    for (const snapshot_manifest& each : listing)
        sequence_ = std::max(sequence_, each.meta.id.nonce >> 32);
}

// ---- causes ----

// Only a serving node saves by itself; after failures only when the back-off is over.
inline bool coordinator::asks_trigger(instant now) const noexcept {
    if (!serving_ || phase_ != save_phase::idle || held()) return false;
    if (closing_) return !last_begun_ && now < close_at_;  // whatever failed before
    const u32 most = options_.snapshot_failures_max;
    return now >= retry_at_ && (most == 0 || counts_.failures < most);
}

inline void coordinator::due(const char* cause, instant now, snapshot_actions& out) {
    if (!asks_trigger(now) || applied_ <= newest()) return;
    // A trigger stays due after a barrier that no image shows: it would capture without a pause.
    if (applied_ == nothing_new_at_ && !closing_) return;
    last_begun_ = closing_;
    begin(cause, out);
}

inline void coordinator::wanted_by_peers(index_t at_least, instant now, snapshot_actions& out) {
    // After a failure a peer waits like a trigger: it asks again and again, unlike a person.
    if (closing_ || newest() >= at_least || now < retry_at_)
        return void(out.next.look_again = true);
    peers_wait_ = true;
    pump(now, out);
}

inline bool coordinator::held() const noexcept {
    return replacing_ || install_holds_ || install_->past_return();
}

// Begins what waits, or answers it.
inline void coordinator::pump(instant now, snapshot_actions& out) {
    maybe(now < retry_at_);  // a request does not wait for the back-off
    if (phase_ != save_phase::idle || held()) return;
    if (waiting_.empty() && !peers_wait_) return;
    if (applied_ <= newest()) {
        answer_nothing_new(waiting_, out);
        if (std::exchange(peers_wait_, false)) out.next.look_again = true;
        return;
    }
    if (closing_ && now >= close_at_) return;
    begin(waiting_.empty() ? "peer" : "request", out);
}

inline void coordinator::begin(const char* cause, snapshot_actions& out) {
    RAFTKIT_ASSERT(phase_ == save_phase::idle);
    phase_ = save_phase::capturing;
    cause_ = cause;
    begun_at_ = applied_;
    cancelled_ = false;
    out.add(order::capture{});
}

// ---- the attempt ----

// The nonce names the maker and the moment: the same position saved by two nodes, by one before and
// after it lost its disk, or anew after damage that took the last one out of the listing, is not
// the same bytes.
inline snapshot_id coordinator::next_id(log_id at, instant now) noexcept {
    u64 mixed = who_.self.value * 0x9e3779b97f4a7c15ULL ^ who_.incarnation;
    mixed = (mixed ^ static_cast<u64>(now.ns)) * 0xff51afd7ed558ccdULL;
    mixed = (mixed ^ (mixed >> 32)) * 0xd6e8feb86659fd93ULL;
    mixed ^= mixed >> 32;
    ++sequence_;
    return {at, sequence_ << 32 | (mixed & 0xffff'ffff)};
}

inline void coordinator::captured(result<snapshot_basis> basis, i64 unix_ms, instant now,
                                  snapshot_actions& out) {
    RAFTKIT_ASSERT(phase_ == save_phase::capturing);
    // Who is present now shares this capture; who comes later saw writes that it may lack.
    if (options_.snapshot_on_busy == on_busy::queue && !waiting_.empty()) {
        sharing_.clear();
        sharing_.push_back(waiting_.front());
        waiting_.erase(waiting_.begin());
    } else {
        sharing_.swap(waiting_);
    }
    peers_share_ = std::exchange(peers_wait_, false);
    if (!basis) return end_attempt(basis.why(), now, out);

    const auto drop = [&](error why) {
        out.add(order::drop_image{});
        end_attempt(why, now, out);
    };
    if (cancelled_) return drop({errc::cancelled, 0, "coordinator.captured"});
    if (basis->at.index > applied_)
        return drop({errc::not_applied, 0, "image.at", basis->at.index.value});
    if (basis->at.index <= newest()) {  // an image of an earlier position: what is stored says more
        nothing_new_at_ = begun_at_;
        answer_nothing_new(sharing_, out);
        return drop({});
    }

    saving_ = next_id(basis->at, now);
    phase_ = save_phase::saving;
    snapshot_manifest wanted;
    wanted.meta.id = saving_;
    wanted.meta.members = std::move(basis->members);
    wanted.chunk_bytes = options_.snapshot_chunk_bytes;
    wanted.created_at_unix_ms = unix_ms;
    out.add(order::start_save{std::move(wanted), cause_});
}

inline bool coordinator::may_publish() noexcept {
    RAFTKIT_ASSERT(phase_ == save_phase::saving || phase_ == save_phase::publishing);
    if (cancelled_ || saving_.at.index <= newest()) return false;
    phase_ = save_phase::publishing;
    return true;
}

inline void coordinator::saved(error status, const snapshot_manifest* published,
                               const std::vector<snapshot_manifest>* listing, instant now,
                               snapshot_actions& out) {
    RAFTKIT_ASSERT(phase_ == save_phase::saving || phase_ == save_phase::publishing);
    RAFTKIT_ASSERT(bool(status) == (published == nullptr));
    if (status) return end_attempt(status, now, out);

    if (listing != nullptr) kept_.adopt(*listing, now);
    kept_.insert(*published, now);
    ++counts_.saved;
    counts_.failures = 0;
    retry_at_ = {};
    backing_off_ = false;
    out.add(order::report_published{published->meta});
    const u64 trailing = trailing_of(sharing_);
    for (snapshot_ticket* each : sharing_) each->id = published->meta.id;
    finish_all(sharing_, {}, out);
    // Compaction trusts a listing read after the publish, and nothing else; so does retention.
    if (listing != nullptr) {
        out.next.compact.ask(trailing);
        out.next.retention = true;
    }
    end_attempt({}, now, out);
}

// Back to idle. Requires: an attempt that did well has answered those who shared it.
inline void coordinator::end_attempt(error status, instant now, snapshot_actions& out) {
    phase_ = save_phase::idle;
    saving_ = {};
    cancelled_ = false;
    RAFTKIT_ASSERT(status || sharing_.empty());
    if (!status || status.code == errc::cancelled) {
        // A save that gave way is none of the requests' business: they are first in the queue
        // again.
        if (status) {
            ++counts_.cancelled;
            last_begun_ = false;
        }
        sharing_.append(waiting_.begin(), waiting_.end());
        waiting_.swap(sharing_);
        sharing_.clear();
        if (closing_ && status)
            finish_all(waiting_, {errc::stopped, 0, "snapshot_now: the node closes"}, out);
    } else {
        note_failure(status, now, out);
        finish_all(sharing_, status, out);
    }
    if (std::exchange(peers_share_, false)) out.next.look_again = true;
    out.next.trigger = true;  // what became due meanwhile was not asked
    pump(now, out);
}

inline void coordinator::note_failure(error why, instant now, snapshot_actions& out) {
    ++counts_.failed;
    ++counts_.failures;
    i64 wait = options_.snapshot_backoff_min.ns;
    for (u32 count = 1; count < counts_.failures && wait < options_.snapshot_backoff_max.ns;
         ++count)
        wait *= 2;
    retry_at_ = now + duration{std::min(wait, options_.snapshot_backoff_max.ns)};
    backing_off_ = true;
    out.add(order::save_failed{why, cause_, counts_.failures});
}

inline void coordinator::cancel_save(snapshot_actions& out) {
    if (phase_ != save_phase::capturing && phase_ != save_phase::saving) return;
    if (std::exchange(cancelled_, true)) return;
    out.add(order::cancel_save{});  // a capture may still wait for its turn
}

// ---- what saves wait for ----

inline bool coordinator::install_began(clash_verdict verdict, snapshot_actions& out) {
    if (phase_ != save_phase::idle && verdict == clash_verdict::finish_save_first) return false;
    install_holds_ = verdict == clash_verdict::cancel_save;
    if (install_holds_) cancel_save(out);
    return true;
}

inline void coordinator::install_stored(const snapshot_manifest& stored, instant now,
                                        snapshot_actions& out) {
    kept_.insert(stored, now);
    // Our own is no longer the newest: it must not come after this one.
    if (phase_ == save_phase::saving && saving_.at.index <= newest()) cancel_save(out);
}

inline void coordinator::install_ended(bool installed, instant now, snapshot_actions& out) {
    install_holds_ = false;
    if (installed) {
        out.next.compact.ask();
        out.next.retention = true;
    }
    out.next.trigger = true;
    pump(now, out);
}

inline void coordinator::replacing(bool on, instant now, snapshot_actions& out) {
    if (std::exchange(replacing_, on) == on || on) return;
    out.next.trigger = true;
    pump(now, out);
}

RAFTKIT_NAMESPACE_END
