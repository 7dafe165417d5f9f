#pragma once
// The state of the machine becomes a snapshot: when the policy wants one, how it is captured and
// written, when only its changes are, and who hears how it ended. Included by snapshots.hpp alone.

#include <raftkit/node/detail/snapshots.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
void snapshot_manager<Parts>::request(snapshot_ticket& waiter) {
    coordinator_.request(waiter, parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::cancel_asked() {
    coordinator_.advance(parts_.now, actions_);
}

// ---- causes ----

template <class Parts>
void snapshot_manager<Parts>::ask_trigger() {
    if (cuts_at_machine()) return ask_trigger_for_mark();
    if (!serving_ || !coordinator_.asks_trigger(parts_.now)) return;
    const trigger_verdict verdict = parts_.policies.trigger.due(facts(), parts_.now);
    const kept_snapshots::entry* newest = coordinator_.kept().newest();
    const char* cause = save_anew_ ? "damage" : verdict.cause;
    // Until then every start reads the state from the log again, piece by piece.
    const bool in_log = newest == nullptr || newest->manifest.meta.id.at.index < replaced_;
    if (replaced_ && in_log && cause == nullptr) cause = "replaced";
    if (cause == nullptr && log_is_full() && save_gives_room(newest)) cause = "log full";
    if (cause == nullptr && state_is_only_in_machine()) cause = "archive";
    if (cause != nullptr) coordinator_.due(cause, parts_.now, actions_);
}

template <class Parts>
growth snapshot_manager<Parts>::facts() const noexcept {
    const core::status& now = parts_.core->status();
    const kept_snapshots::entry* newest =
        cuts_at_machine() ? nullptr : coordinator_.kept().newest();
    growth seen;
    if (newest != nullptr) {
        seen.snapshot = newest->manifest.meta.id.at;
        seen.snapshot_bytes = newest->manifest.meta.bytes;
        seen.snapshot_at = newest->published_at;
    } else {
        seen.snapshot_at = serving_since_;
    }
    if (cuts_at_machine()) marks_.describe(seen);
    seen.applied = {now.applied, parts_.core->term_at(now.applied)};
    seen.entries = now.applied.value - std::min(now.applied.value, seen.snapshot.index.value);
    seen.bytes = cost_.replay_bytes(seen.snapshot.index);
    seen.last = now.last;
    seen.slowest_match = slowest_match();
    seen.serving_since = serving_since_;
    seen.apply_cost = cost_.replay_time(seen.snapshot.index);
    if (newest != nullptr)
        seen.restore_cost = cost_.restore_time(seen.snapshot_bytes, newest->manifest.took);
    seen.leading = now.role == role_kind::leader;
    for (u32 i = 0; i < now.peer_count; ++i) {
        const core::peer_status& each = now.peers[i];
        seen.learner_healthy |= each.role == member_role::learner && each.active;
        seen.follower_healthy |= each.role == member_role::voter && each.active;
    }
    seen.closing = closing();
    return seen;
}

// Of the peers that can be reached; without any, all of the log.
template <class Parts>
index_t snapshot_manager<Parts>::slowest_match() const noexcept {
    const core::status& now = parts_.core->status();
    index_t least = now.last;
    for (u32 i = 0; i < now.peer_count; ++i) {
        if (now.peers[i].reachable) least = std::min(least, now.peers[i].match);
    }
    return least;
}

template <class Parts>
bool snapshot_manager<Parts>::log_takes(u64 bytes) const noexcept {
    if constexpr (requires { parts_.storage.ready_for(bytes); })
        return parts_.storage.ready_for(bytes);
    return true;
}

// Whether what was refused would be refused again.
template <class Parts>
bool snapshot_manager<Parts>::log_is_full() noexcept {
    if (refused_bytes_ != 0 && log_takes(refused_bytes_)) refused_bytes_ = 0;
    return refused_bytes_ != 0;
}

// A full log that takes small entries still must not have the state saved for each of them.
template <class Parts>
bool snapshot_manager<Parts>::save_gives_room(const kept_snapshots::entry* newest) const noexcept {
    if (newest == nullptr) return true;
    return cost_.replay_bytes(newest->manifest.meta.id.at.index) >= refused_bytes_ ||
           parts_.now - newest->published_at >= seconds(60);
}

// Told before what was captured: a capture that met a state on its way gives way to it, and waits.
template <class Parts>
void snapshot_manager<Parts>::note_replacement(progress_t& moved) {
    coordinator_.replacing(moved.replacing, parts_.now, actions_);
    let_go({}, std::move(moved.gone));
    if (replaced_ < moved.replaced) ask_trigger_ = true;
    replaced_ = moved.replaced;
}

// ---- the save ----

template <class Parts>
void snapshot_manager<Parts>::on(order::capture&) {
    if (save_slot_.take(parts_.now)) capture();  // else advance() hears when it is our turn
}

template <class Parts>
void snapshot_manager<Parts>::capture() {
    save_began_ = parts_.now;
    const image* from = since();
    parts_.queue.capture(from, made_from_.at.index);
}

template <class Parts>
void snapshot_manager<Parts>::captured(progress_t& moved) {
    cost_.captured();
    if (moved.captured_image) image_.emplace(std::move(*moved.captured_image));
    result<snapshot_basis> basis = image_ ? parts_.core->basis_at(moved.captured_at)
                                          : result<snapshot_basis>(moved.capture_failed);
    if (!basis && image_) drop_image();
    capture_took_ = moved.capture_took;
    coordinator_.captured(std::move(basis), unix_ms(), parts_.now, actions_);
    if (coordinator_.phase() != save_phase::saving) save_slot_.give();
}

template <class Parts>
void snapshot_manager<Parts>::on(order::start_save& what) {
    RAFTKIT_ASSERT(image_.has_value() && !save_);
    parts_.notify(snapshot_begun{what.manifest.meta.id.at, what.cause, capture_took_});
    save_cause_ = what.cause;
    progress_.begin({bulk_use::save, {}, what.manifest.meta.id});
    what.manifest.made_from = made_from_;
    stop_consolidating();
    what.manifest.schema = detail::schema_written_by(parts_.machine);
    snapshot_options numbers = parts_.options.for_snapshots();
    // A log that refuses what a client may write needs no room for it: only a snapshot gives it
    // some. The little that stays is for votes, where they take new blocks.
    if (numbers.snapshot_free_min != 0 && !log_takes(parts_.options.command_bytes_max))
        numbers.snapshot_free_min = std::min(numbers.snapshot_free_min, free_for_votes_bytes);
    save_.emplace(parts_.snapshots, std::move(*image_), std::move(what.manifest), numbers,
                  parts_.port());
    image_.reset();
    start(*save_);
}

template <class Parts>
void snapshot_manager<Parts>::cancel_save() {
    if (save_slot_.waits()) {
        save_slot_.give();
        const error why{errc::cancelled, 0, "snapshot_quota"};
        return coordinator_.captured(why, 0, parts_.now, actions_);
    }
    if (!save_) return;
    save_->cancel();
    paced_.expedite(&*save_);
}

template <class Parts>
void snapshot_manager<Parts>::drop_image() {
    let_go(std::exchange(image_, std::nullopt));
    state_saved(false);
}

template <class Parts>
void snapshot_manager<Parts>::save_stepped() {
    if (!save_->done) {
        if (save_->stage() == save_t::stage_t::publish) {
            save_->took(parts_.now - save_began_);
            if (!coordinator_.may_publish()) save_->cancel();
        }
        progress_.note(bulk_use::save, save_->saved_bytes());
        return run(*save_);
    }
    save_slot_.give();
    const error how = save_->status;
    const snapshot_manifest* made = !how && save_->published() ? &*save_->published() : nullptr;
    const std::vector<snapshot_manifest>* listing = save_->listing() ? &*save_->listing() : nullptr;
    if (made != nullptr) {
        save_anew_ = false;
        cost_.saved();
        const u64 bytes = made->meta.bytes, warn = parts_.options.snapshot_bytes_warn;
        const u64 before = std::exchange(snapshot_bytes_, bytes);
        const duration write = progress_.arrived(bulk_use::save, save_->saved_bytes());
        parts_.notify(snapshot_published{made->meta.id, snapshot_origin::captured, bytes,
                                         parts_.now - save_began_, write,
                                         warn != 0 && before <= warn && warn < bytes, save_cause_,
                                         unix_ms(), stored_bytes(*made)});
    } else if (how.code == errc::cancelled) {  // no failure to the coordinator: it goes on
        report_save_failed(how);
    }
    coordinator_.saved(how, made, listing, parts_.now, actions_);
    state_saved(made != nullptr);
    save_.reset();
    consolidate();
}

template <class Parts>
void snapshot_manager<Parts>::on(order::report_published& what) {
    parts_.core->snapshot_published(what.meta);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::finish_ticket& what) {
    snapshot_ticket& waiter = *what.ticket;
    const bool opens = waiter.what == operation::kind::open_snapshot && waiter.id.at.index;
    if (what.status || !opens) return parts_.end(waiter, what.status);
    // Before retention is asked: calls to the store keep their order.
    calls_.add({store_request::kind::open, waiter.id, {}, &waiter});
    if (work_job* next = calls_.start()) run(*next);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::save_failed& what) {
    save_cause_ = what.cause;
    report_save_failed(what.why);
}

template <class Parts>
void snapshot_manager<Parts>::report_save_failed(error why) {
    const std::optional<snapshot_move> gone = progress_.end(bulk_use::save);
    const log_id at = gone ? gone->id.at : log_id{};
    if (why.code == errc::no_space) disk_is_full();
    parts_.notify(snapshot_failed{bulk_use::save, at, why, save_cause_, {}});
}

// ---- only what has changed ----

// The state of which the next save tells what has changed since; null: it tells all.
template <class Parts>
auto snapshot_manager<Parts>::since() noexcept -> const image* {
    made_from_ = {};
    if constexpr (incremental) {
        const kept_snapshots::entry* newest = coordinator_.kept().newest();
        if (newest == nullptr || save_anew_) return nullptr;
        const snapshot_meta& of = newest->manifest.meta;
        const image* const state = states_.stored_at(of.id.at.index);
        if (state == nullptr || !takes_delta(newest->manifest, parts_.options.snapshot_chain_max))
            return nullptr;
        // Damage takes a chain as a whole. So there are two of them before one grows, if the policy
        // keeps two.
        const kept_snapshot second{of.id, of.bytes, 1, newest->published_at, of.origin};
        const bool alone = coordinator_.kept().previous() == nullptr;
        if (alone && parts_.options.snapshot_fallback &&
            parts_.policies.retention.keeps(second, parts_.now))
            return nullptr;
        made_from_ = of.id;
        return state;
    }
    return nullptr;
}

template <class Parts>
void snapshot_manager<Parts>::keep_state(progress_t& moved) {
    if constexpr (incremental) {
        if (!moved.state || parts_.options.snapshot_chain_max < 2) return;
        let_go(moved.committed ? states_.restored(std::move(moved.state), restoring_.of.id.at.index)
                               : states_.taken(std::move(moved.state), moved.captured_at));
    }
}

template <class Parts>
void snapshot_manager<Parts>::state_saved(bool well) {
    if constexpr (incremental) let_go(states_.save_ended(well));
}

// A chain that takes no more deltas becomes one whole snapshot. The next save may be faster: then
// that one is whole, and this one not needed.
template <class Parts>
void snapshot_manager<Parts>::consolidate() {
    if constexpr (merging_store<store>) {
        const kept_snapshots::entry* newest = coordinator_.kept().newest();
        if (merge_ || closing() || newest == nullptr) return;
        const snapshot_manifest& chain = newest->manifest;
        if (deltas_in(chain).deltas == 0 || takes_delta(chain, parts_.options.snapshot_chain_max))
            return;
        merge_.emplace(parts_.snapshots, chain_image<store>(parts_.snapshots, chain.meta.id),
                       in_place_of(chain), parts_.options.for_snapshots(), parts_.port());
        start(*merge_);
    }
}

// False: it was another job.
template <class Parts>
bool snapshot_manager<Parts>::consolidated(const operation* job) {
    if constexpr (merging_store<store>) {
        if (!merge_ || job != &*merge_) return false;
        merge_->running = false;
        if (!merge_->done) {
            run(*merge_);
            return true;
        }
        if (merge_->listing()) coordinator_.relisted(*merge_->listing(), parts_.now, actions_);
        merge_.reset();
        return true;
    }
    return false;
}

template <class Parts>
void snapshot_manager<Parts>::stop_consolidating() {
    if constexpr (merging_store<store>) {
        if (!merge_) return;
        merge_->cancel();
        paced_.expedite(&*merge_);
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
