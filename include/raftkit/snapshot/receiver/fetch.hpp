#pragma once
// The bytes of a snapshot come from its leader, or from peers that have it as well, and go into the
// store. Included by receiver.hpp alone.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/snapshot/receiver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
void receiver<Store>::create(instant now, snapshot_actions& out) {
    install_->enter(phase_t::creating);
    staged_ = space_ran_out_ = false;
    chunks_ = transfer_chunks(manifest_.sections, manifest_.chunk_bytes);
    next_ = written_ = bytes_stored_ = 0;
    retry_gap_ = usual_gap_ = retry_after_;
    copying_ = {};
    slots_.clear();
    held_.clear();
    if (chunks_.count() <= credit_) plan_.clear();  // all of it is on its way
    // The first pieces come unasked: they have their slots before the wants leave, and are asked
    // for if they don't.
    while (next_ < chunks_.count() && next_ < credit_ &&
           slots_.size() < options_.snapshot_window_chunks) {
        slots_.push_back({chunks_.at(next_++), from_, now, slot::asked, false});
    }
    job_->wants_leftover = uses_leftovers() && id() != distrusted_ && chunks_.count() > credit_;
    const snapshot_id left = std::exchange(left_, {});
    const bool expects_leftover = job_->wants_leftover && left.at.index && left != id();
    if (plan_.empty() && !expects_leftover) fill_window(now, out);
    // What a cancelled job has staged is there after its last step: retired() goes on.
    if (!expects_leftover || retiring_.empty()) run(job_t::command_t::create, out);
    const detail::lean_vector<early_piece> early = std::exchange(early_, {});
    for (const early_piece& each : early) piece(each.from, each.got, now, out);
}

// ---- pieces ----

template <class Store>
void receiver<Store>::fill_window(instant now, snapshot_actions& out) {
    while (next_ < chunks_.count() && slots_.size() < options_.snapshot_window_chunks) {
        const transfer_chunk one = chunks_.at(next_++);
        if (phase() == phase_t::fetching && job_->holds(one)) {
            ++written_;
            bytes_stored_ += one.bytes;
            ++counts_.reused;
            continue;
        }
        slots_.push_back({one, from_, now, slot::asked, false});
        want(slots_.back(), now, out);
    }
}

template <class Store>
void receiver<Store>::want(slot& one, instant now, snapshot_actions& out) {
    one.asked_at = now;
    one.source = source_of(one.place);
    outgoing_bulk made;
    made.mail = {one.source, incarnation_,
                 snapshot_want{term_, id(), one.place.section, one.place.offset, one.place.bytes}};
    out.bulk.push_back(std::move(made));
}

template <class Store>
void receiver<Store>::piece(node_id from, const snapshot_piece& got, instant now,
                            snapshot_actions& out) {
    const auto drop = [&] { ++counts_.dropped; };
    const bool may_be_early = phase() <= phase_t::asking || got.id != id();
    if (may_be_early && early_.size() < options_.snapshot_initial_credit)
        return keep_early(from, got);
    if (got.digests) return digests_came(from, got, now, out);
    if (!install_->transferring() || got.id != id()) return drop();
    if (got.status != errc::ok && from != from_) return drop_holder(from, now, out);
    if (got.status != errc::ok) {
        // The leader cannot give it: a new offer of the same or another snapshot is the way on.
        return fail(
            got.status == errc::corrupt ? install_status::corrupt : install_status::cancelled, out);
    }
    const std::optional<transfer_chunk> place = chunks_.find(got.section, got.offset);
    if (!place || got.bytes.size != place->bytes) return drop();
    const auto at = detail::first_where(
        slots_, [&](const slot& each) { return each.place.number == place->number; });
    if (at == slots_.end() || at->state != slot::asked) {
        usual_gap_ = std::min(usual_gap_ * 2, gap_max());  // perhaps it was asked for too soon
        return drop();
    }
    if (from != from_ && from != at->source) return drop();

    chunk made{place->section, place->offset, got.bytes.keep(), false, false};
    if (!made.bytes.valid()) return drop();
    made.end_of_section = place->offset + place->bytes == manifest_.sections[place->section].bytes;
    made.end = place->number + 1 == chunks_.count();
    at->state = slot::held;
    // How long a silence means a loss. What was asked for twice tells nothing: which one came?
    if (!at->again)
        usual_gap_ = std::max(retry_after_, (now - std::max(at->asked_at, moved_at_)) * 2);
    retry_gap_ = usual_gap_;
    held_.push_back(std::move(made));
    moved_at_ = now;
    ++counts_.pieces;
    counts_.bytes += place->bytes;
    write_held(out);
}

template <class Store>
void receiver<Store>::keep_early(node_id from, const snapshot_piece& got) {
    early_piece made{from, got, got.bytes.size <= piece_bytes_max_ ? got.bytes.keep() : buffer{}};
    if (got.status != errc::ok || !made.keep.valid()) return void(++counts_.dropped);
    made.got.bytes = bytes_view::of(made.keep);
    early_.push_back(std::move(made));
}

template <class Store>
void receiver<Store>::write_held(snapshot_actions& out) {
    if (phase() != phase_t::fetching || job_->running || held_.empty()) return;
    job_->batch.swap(held_);
    for (slot& each : slots_) {
        if (each.state == slot::held) each.state = slot::writing;
    }
    for (const chunk& each : job_->batch) job_->bytes += each.bytes.size();
    run(job_t::command_t::write, out);
}

// A batch is in the store: its slots are free for chunks that were never asked for.
template <class Store>
void receiver<Store>::written(instant now, snapshot_actions& out) {
    written_ += slots_.erase_if([this](const slot& each) {
        if (each.state != slot::writing) return false;
        bytes_stored_ += each.place.bytes;
        return true;
    });
    go_on(now, out);
}

// The writer is ready. What an earlier one staged need not come; what was asked for before that was
// known may come all the same, and is dropped.
template <class Store>
void receiver<Store>::began(instant now, snapshot_actions& out) {
    install_->enter(phase_t::fetching);
    const u64 found = slots_.erase_if([&](const slot& each) {
        if (each.state != slot::asked || !job_->holds(each.place)) return false;
        bytes_stored_ += each.place.bytes;
        return true;
    });
    written_ += found;
    counts_.reused += found;
    go_on(now, out);
}

template <class Store>
void receiver<Store>::go_on(instant now, snapshot_actions& out) {
    fill_window(now, out);
    if (written_ == chunks_.count()) {
        install_->enter(phase_t::publishing);
        return run(job_t::command_t::publish, out);
    }
    write_held(out);
}

// ---- losses ----

template <class Store>
void receiver<Store>::ask_again(instant now, snapshot_actions& out) {
    holders_.clear();
    for (slot& each : slots_) {
        if (each.state != slot::asked) continue;
        ++counts_.asked_again;
        each.again = true;
        want(each, now, out);
    }
    if (copying_.wanted != 0) want_digests(now, out);
}

// Only when nothing arrives any more, and ever later: on a slow link a piece that is asked for
// twice delays all others.
template <class Store>
instant receiver<Store>::retry_at() const noexcept {
    instant first = copying_.wanted != 0 ? copying_.asked_at : never;
    for (const slot& each : slots_) {
        if (each.state == slot::asked) first = earliest(first, each.asked_at);
    }
    return first == never ? never : std::max(first, moved_at_) + retry_gap_;
}

template <class Store>
node_id receiver<Store>::source_of(const transfer_chunk& one) const noexcept {
    return holders_.empty() ? from_ : holders_[one.number % holders_.size()];
}

// It is gone, has removed the snapshot, or is slow: its part is asked of the others.
template <class Store>
void receiver<Store>::drop_holder(node_id gone, instant now, snapshot_actions& out) {
    if (gone == from_) return;
    detail::drop_few(holders_, [gone](node_id each) { return each == gone; });
    for (slot& each : slots_) {
        if (each.state != slot::asked || each.source != gone) continue;
        each.again = true;
        want(each, now, out);
    }
}

template <class Store>
instant receiver<Store>::holder_late_at() const noexcept {
    instant first = never;
    for (const slot& each : slots_) {
        if (each.state == slot::asked && each.source != from_)
            first = earliest(first, each.asked_at + retry_after_);
    }
    return first;
}

template <class Store>
void receiver<Store>::drop_late_holders(instant now, snapshot_actions& out) {
    while (holder_late_at() <= now) {
        const auto late = detail::first_where(slots_, [&](const slot& each) {
            return each.state == slot::asked && each.source != from_ &&
                   each.asked_at + retry_after_ <= now;
        });
        drop_holder(late->source, now, out);
    }
}

template <class Store>
void receiver<Store>::peer_changed(node_id peer, bool reachable, instant now,
                                   snapshot_actions& out) {
    detail::drop_few(connected_, [peer](node_id each) { return each == peer; });
    if (reachable) connected_.push_back(peer);
    if (!install_->transferring()) return;
    if (!reachable) return drop_holder(peer, now, out);
    if (peer == from_) ask_again(now, out);
}

template <class Store>
void receiver<Store>::advance(instant now, snapshot_actions& out) {
    if (phase() != phase_t::asking) {  // nobody waits for these
        counts_.dropped += early_.size();
        early_.clear();
    }
    if (forget_at() <= now) {
        staged_ = space_ran_out_ = false;
        out.add(order::forget_staged{});
    }
    if (!install_->transferring()) return;
    if (moved_at_ + options_.snapshot_lease <= now) {
        if (!job_->running) {
            return fail(install_status::cancelled, out,
                        {errc::timed_out, 0, "receiver: the leader sends nothing"});
        }
        moved_at_ = now;  // the silence is ours: our disk, or our throttle
    }
    drop_late_holders(now, out);
    if (retry_at() > now) return;
    ask_again(now, out);
    retry_gap_ = std::min(retry_gap_ * 2, gap_max());
}

template <class Store>
instant receiver<Store>::deadline() const noexcept {
    if (!install_->transferring()) return forget_at();
    return earliest(moved_at_ + options_.snapshot_lease, earliest(retry_at(), holder_late_at()));
}

// ---- jobs ----

template <class Store>
void receiver<Store>::run(typename job_t::command_t command, snapshot_actions& out) {
    RAFTKIT_ASSERT(!job_->running);
    job_->command = command;
    job_->running = true;
    out.add(order::run_job{job_.get()});
}

template <class Store>
bool receiver<Store>::owns(const operation* job) const noexcept {
    if (job_ && job_.get() == job) return true;
    return detail::some_of(retiring_, [&](const auto& each) { return each.get() == job; });
}

template <class Store>
void receiver<Store>::stepped(const operation* job, instant now, snapshot_actions& out) {
    if (!job_ || job_.get() != job) return retired(job, out);
    job_->running = false;
    job_->bytes = 0;
    if (job_->status) {
        const bool damaged = job_->status.code == errc::corrupt;
        if (damaged) distrusted_ = id();
        return fail(damaged ? install_status::corrupt : install_status::cancelled, out,
                    job_->status);
    }
    obeyed(now, out);
}

template <class Store>
void receiver<Store>::obeyed(instant now, snapshot_actions& out) {
    moved_at_ = now;
    switch (phase()) {
        case phase_t::probing: {
            if (job_->differs) return fail(install_status::corrupt, out);
            if (job_->stored) return decide(false, out);
            const error why{errc::corrupt, 0, "receiver: a listed snapshot does not open"};
            out.add(order::quarantine_snapshot{id(), damage_in(id(), why, {})});
            return create(now, out);
        }
        case phase_t::creating:
            if (const snapshot_manifest* left = job_->reusing.leftover())
                detail::plan_leftover(plan_, manifest_, *left);
            if (job_->rechecked == 0) return reuse(now, out);
            job_->bytes = job_->rechecked;  // the throttle's business as much as what is written
            return run(job_t::command_t::recheck, out);
        case phase_t::comparing:
            if (job_->reusing.ended()) return reuse(now, out);
            job_->bytes = job_->copied;
            return run(job_t::command_t::reuse, out);
        case phase_t::fetching: return written(now, out);
        case phase_t::publishing:
            if (!job_->published) {
                job_->bytes = job_->rechecked;
                return run(job_t::command_t::publish, out);
            }
            manifest_ = *job_->published;
            return decide(true, out);
        default: RAFTKIT_ASSERT(false && "no job runs in this phase");
    }
}

// The last step of a cancelled job. What it published all the same nobody waits for, and its marker
// would outlive it.
template <class Store>
void receiver<Store>::retired(const operation* job, snapshot_actions& out) {
    const auto at =
        detail::first_where(retiring_, [&](const auto& each) { return each.get() == job; });
    RAFTKIT_ASSERT(at != retiring_.end());
    job_t& gone = **at;
    gone.running = false;
    gone.bytes = 0;
    if (!gone.done) {
        gone.running = true;
        return out.add(order::run_job{&gone});
    }
    if (gone.published) out.add(order::remove_snapshot{gone.published->meta.id});
    retiring_.erase(at);
    if (retiring_.empty() && phase() == phase_t::creating && !job_->running)
        run(job_t::command_t::create, out);
}

RAFTKIT_NAMESPACE_END
