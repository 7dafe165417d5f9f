#pragma once
// wal_engine, the part that commits: what waits becomes frames. Orders that recovery depends on:
// every frame of a segment is durable before the next segment's header is written; a base record is
// durable before a segment is retired.

#include <raftkit/storage/wal/engine.hpp>

RAFTKIT_NAMESPACE_BEGIN

// False: the log has failed, and nothing is asked of the disk after that, so that there is one
// error to tell. Or it waits: the call did nothing that another one could not do again. `spoilt`:
// nobody knows what it did.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::check_io(const result<void>& done, bool spoilt) noexcept {
    RAFTKIT_ASSERT(!halted());
    if (done) return true;
    const error why = done.why();
    if (detail::lacks_descriptor(why) || (why.code == errc::no_space && !spoilt)) {
        RAFTKIT_MARK(wal_waits);
        waits_ = true;
        again_at_ = clock_.now() + repeat_every;
        spares_.note_failure(why);
        return false;
    }
    RAFTKIT_MARK(wal_failed);
    failed_ = why;
    if (why.os == ENOENT) failed_ = {errc::io, 0, detail::io_errors.log_deleted, why.detail};
    return false;
}

// What had to stop goes on first; what came since waits for it.
template <files Files, class Clock>
persisted wal_engine<Files, Clock>::commit_group() noexcept {
    if (waits_ && clock_.now() < again_at_) {
        load_ahead_of_queue();
        return watermark();
    }
    write_took_ = sync_took_ = compact_took_ = {};
    check_background();
    const bool resumed = std::exchange(waits_, false);
    if (resumed) {
        if (!failed_) compact_ahead_of_queue();
    } else {
        queue_.take(working_);
    }
    while (!waits_ && job_at_ < working_.jobs.size() && run(working_.jobs[job_at_])) {
        ++job_at_;
        job_begun_ = false;
    }
    if (!waits_) flush_draft();
    if (waits_) {
        load_ahead_of_queue();
        report_room();
        return watermark();
    }
    if (!failed_) durable_ = accepted_;
    job_at_ = 0;
    publish();
    queue_.finish(working_);
    // Nobody asks again for what was flushed during the wait.
    return resumed && waiting() ? commit_group() : watermark();
}

template <files Files, class Clock>
void wal_engine<Files, Clock>::publish() noexcept {
    report_room();
    queue_.publish({durable_, failed_, places_.bytes(), write_took_, sync_took_, compact_took_});
}

template <files Files, class Clock>
void wal_engine<Files, Clock>::report_room() noexcept {
    room_allocated_.store(writer_.room_allocated(), std::memory_order_relaxed);
}

template <files Files, class Clock>
bool wal_engine<Files, Clock>::ready_for(u64 bytes) const noexcept {
    constexpr u64 overhead = 1024;  // frame header, record header, the rest of a sector
    // First what waits: what has left it is seen in the room then.
    const u64 wanted = bytes + overhead + queue_.unwritten_bytes();
    Files files = files_;
    if (copies_on_write_) {  // nothing is prepared there: votes need what is free, too
        const auto free = files.free_bytes(options_->directory);
        return !free || *free >= wanted + options_->segment_bytes;
    }
    const u64 room = room_allocated_.load(std::memory_order_relaxed);
    const u32 ready = spares_held();
    // Without a spare the end of this segment is what votes and the base record of a compaction
    // need.
    const u64 kept = ready > 0 ? 0 : kept_bytes();
    if (wanted + kept <= room) return true;
    if (ready > 1 && wanted <= wal_disk::frame_room(options_->segment_bytes)) return true;
    if (spares_.was_refused()) return false;
    // Into blocks that nobody has yet, then: as much as a segment is left to the next spare, or to
    // a snapshot.
    const auto free = files.free_bytes(options_->directory);
    return !free || *free >= wanted + kept + options_->segment_bytes;
}

// Two segments belong to the log: the spare for votes, and the segment that holds the oldest entry,
// whose start may be dead. The log never takes the last segment's worth of free space, which is
// enough for a small state. A larger state must not count on it at the end of a save.
template <files Files, class Clock>
u64 wal_engine<Files, Clock>::snapshot_space(u64 wanted) noexcept {
    Files files = files_;
    const auto measured = files.free_bytes(options_->directory);
    constexpr u64 unlimited = u64{1} << 60;
    const u64 free = measured ? std::min(*measured, unlimited) : unlimited;
    const u64 segment = options_->segment_bytes;
    const u64 total = free + prepared_bytes() + spares_.filling_bytes();
    const u64 kept = (copies_on_write_ ? 1 : 2) * segment + queue_.unwritten_bytes();
    const u64 space = total - std::min(total, kept);
    spares_.keep_only_reserve(space < wanted + (options_->spare_segments - 1) * segment);
    return wanted <= segment ? std::max(space, std::min(free, segment)) : space;
}

template <files Files, class Clock>
bool wal_engine<Files, Clock>::run(const job& asked) noexcept {
    switch (asked.kind) {
        case wal_disk::job_kind::batch: return run_batch(asked);
        case wal_disk::job_kind::peers: return run_peers(asked);
        case wal_disk::job_kind::compact: return run_compaction(asked);
        case wal_disk::job_kind::load: return run_load(asked);
    }
    return true;
}

template <files Files, class Clock>
bool wal_engine<Files, Clock>::run_batch(const job& asked) noexcept {
    const std::span<const run_view> runs = working_.runs_of(asked);
    if (!job_begun_ && !begin_batch(asked, runs)) return !waits_;
    while (run_at_ < runs.size()) {
        if (run_left_.empty()) run_left_ = runs[run_at_];
        add_run(run_left_);
        if (run_left_.empty()) ++run_at_;
        if (halted()) return !waits_;
    }
    if (asked.resets) {
        flush_draft();
        if (!halted()) retire_segments();
        if (waits_) return false;
    }
    if (!failed_) accepted_ = asked.id;
    return true;
}

// All but its entries.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::begin_batch(const job& asked,
                                           std::span<const run_view> runs) noexcept {
    const bool begins_frame = asked.resets || (!runs.empty() && !draft_.continues(runs[0].first));
    if ((begins_frame && draft_.has_entries()) || !joins_draft(runs)) flush_draft();
    if (halted()) return false;
    RAFTKIT_ASSERT(runs.empty() || asked.resets || runs[0].first <= draft_.end.index.next());
    job_begun_ = true;
    run_at_ = 0;
    run_left_ = {};
    if (asked.has_hard) {
        // A new commit hint alone is not worth a write: it goes into the next segment's header.
        draft_.dirty = draft_.dirty || asked.hard.term != hard_.term ||
                       asked.hard.voted_for != hard_.voted_for;
        hard_ = asked.hard;
    }
    if (asked.has_fence) {
        fence_.reset();
        if (asked.fence.at_damage) fence_ = asked.fence;
        draft_.add_record(working_.fence_of(asked));
    }
    if (asked.resets) {
        draft_.add_record(working_.record_of(asked));
        draft_.resets = true;
        draft_.base = asked.base;
        draft_.end = asked.base;
        if (!asked.has_fence) add_own_fence();
    }
    return true;
}

// Batches share a frame as long as it fits into a usual segment. One that is larger than that goes
// into a segment of its own: a batch is atomic, so it stays in one frame up to the largest that
// there is.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::joins_draft(std::span<const run_view> runs) const noexcept {
    if (!draft_.dirty) return true;
    u64 bytes = 0;
    u32 records = 0;
    for (const run_view& each : runs) {
        bytes += each.bytes;
        records += each.count;
    }
    return draft_.has_room(bytes, records, static_cast<u32>(runs.size()), frame_bytes_shared());
}

// Records of the base and of the fence are in the same segment, so that segments before it may go.
template <files Files, class Clock>
void wal_engine<Files, Clock>::add_own_fence() noexcept {
    if (!fence_) return;
    wal_disk::store_fence_record(own_fence_.data(), *fence_);
    draft_.add_record(own_fence_);
}

// Ensures: `run` is what is not in the draft or written; none of it unless halted().
template <files Files, class Clock>
void wal_engine<Files, Clock>::add_run(run_view& run) noexcept {
    constexpr u64 most = wal_disk::frame_body_max;
    while (!halted() && !run.empty()) {
        if (!draft_.continues(run.first)) {
            flush_draft();
            continue;
        }
        if (draft_.has_room(run.bytes, run.count, 1, most)) {
            draft_.add_run(run);
            run = {};
            return;
        }
        if (draft_.dirty) {
            flush_draft();
            continue;
        }
        const run_view front = wal_disk::front_that_fits(run, most);
        draft_.add_run(front);
        run = front.last() == run.last() ? run_view{} : run.slice(front.end_index(), run.last());
        flush_draft();
    }
}

// Another file: what came before it is durable first, what comes after it waits for it.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::run_peers(const job& asked) noexcept {
    flush_draft();
    if (halted()) return !waits_;
    identity_.peers = working_.peers[asked.peers_at];
    if (asked.incarnation != 0) identity_.self.incarnation = asked.incarnation;
    // All of it is written again, beside the one that counts.
    if (check_io(identities_.write(identity_), false)) accepted_ = asked.id;
    return !waits_;
}

template <files Files, class Clock>
bool wal_engine<Files, Clock>::run_compaction(const job& asked) noexcept {
    if (!job_begun_ && !begin_compaction(asked)) return !waits_;
    const instant begun = clock_.now();
    flush_draft();
    if (!halted()) works_in_background(begun) ? queue_retired() : retire_segments();
    compact_took_ = compact_took_ + (clock_.now() - begun);
    return !waits_;
}

template <files Files, class Clock>
bool wal_engine<Files, Clock>::begin_compaction(const job& asked) noexcept {
    flush_draft();
    const bool done_before = asked.base.index <= base_.index;
    if (!halted() && done_before && retirer_.wanting()) retire_segments();  // it went first
    if (halted() || done_before) return false;
    RAFTKIT_ASSERT(asked.base.index <= last_.index);
    // With the last spare a full disk would have no room for votes: a later compaction does it.
    const bool sheds = asked.shedding != shed_begun_ && ready_for(options_->segment_bytes / 2);
    if (sheds || ends_full_segment(asked.base)) {
        const result<void> done = rotate(0);
        if (!check_io(done, writer_.spoilt())) return false;
        if (std::exchange(shed_begun_, asked.shedding) != asked.shedding)
            shed_below_ = writer_.segment().seq;
    }
    job_begun_ = true;
    draft_.add_record(working_.record_of(asked));
    draft_.bases = true;
    draft_.base = asked.base;
    add_own_fence();
    return true;
}

// The current segment never retires. Where it is full of what goes, and no other room is left, the
// reserve takes its place, and it becomes the reserve.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::ends_full_segment(log_id base) const noexcept {
    return base.index == last_.index && spares_.ready() > 0 && !copies_on_write_ &&
           !ready_for(options_->segment_bytes / 2);
}

template <files Files, class Clock>
bool wal_engine<Files, Clock>::run_load(const job& asked) noexcept {
    flush_draft();
    if (waits_) return false;
    loaded read = reader_.load(places_, base_.index, asked.load);
    if (detail::lacks_descriptor(read.status)) {  // writes don't wait for it
        again_at_ = clock_.now() + repeat_every;
        unread_.push_back(asked.load);
    } else {
        port_.post(std::move(read));
    }
    return true;
}

// What can't be written now stays as it is.
template <files Files, class Clock>
void wal_engine<Files, Clock>::flush_draft() noexcept {
    if (!failed_ && draft_.dirty) {
        const result<void> done = write_draft();
        if (!check_io(done, writer_.spoilt()) && waits_) return;
    }
    const log_id end = last_;
    draft_.clear();
    draft_.end = end;
}

template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::write_draft() noexcept {
    const u64 frame_bytes = wal_disk::frame_header_bytes + draft_.bytes;
    if (auto done = make_room(frame_bytes); !done) return done;
    wal_disk::frame_header header;
    header.records = static_cast<u16>(draft_.records);
    header.term = hard_.term;
    header.voted_for = hard_.voted_for;
    header.last = draft_.end;
    const u64 offset = writer_.end().offset;
    const instant begun = clock_.now();
    if (auto done = writer_.write(header, draft_.pieces, draft_.bytes); !done) return done;
    // A direct write is the part of the sync that a buffered one leaves for later.
    const bool waited = writer_.writes_directly() && options_->sync == wal_sync::data;
    const instant written = waited ? begun : clock_.now();
    write_took_ = write_took_ + (written - begun);
    instant ended = written;
    if (options_->sync == wal_sync::data) {
        if (auto done = writer_.sync(); !done) return done;
        ended = clock_.now();
        sync_took_ = sync_took_ + (ended - written);
    }
    note_written(offset, ended);
    return {};
}

template <files Files, class Clock>
void wal_engine<Files, Clock>::note_written(u64 offset, instant now) noexcept {
    if (draft_.resets) places_.reset(draft_.base.index);
    if (draft_.resets || draft_.bases) {
        base_ = draft_.base;
        base_segment_ = writer_.segment().seq;
    }
    if (draft_.has_entries())
        places_.frame(draft_.first, draft_.last, writer_.segment().seq, offset);
    if (draft_.bases) places_.forget_through(base_.index);
    last_ = draft_.end;
    marks_.on_frame_written(now);
    const u64 end = writer_.end().offset;
    pace_.wrote(end - offset, now);
    writer_.set_streaming(pace_.streaming(now) && options_->background_rotation &&
                          options_->spare_segments > 1 && !copies_on_write_);
    if (now >= renew_recycling_at_) keep_recycling(now);
    const wal_disk::segment_header& current = writer_.segment();
    const bool ends_soon =
        end + pace_.lead_bytes() + writer_.early_footer_bytes() - wal_disk::sector_bytes >=
        current.bytes;
    if (ends_soon && works_in_background(now) && !writer_.has_holes() && successor_.want(current))
        keep_recycling(now);
}

// Recycling starts with a rotation, and continues for as long as the log is written. A busy log
// needs only two filled spares. A streaming log allocates its segments itself, and needs only the
// reserve.
template <files Files, class Clock>
void wal_engine<Files, Clock>::keep_recycling(instant now) noexcept {
    const u32 when_busy = writer_.is_streaming() ? 1 : 2;
    spares_.keep_recycling(pace_.busy(now) ? when_busy : options_->spare_segments);
    renew_recycling_at_ = now + seconds(1);
}

// Not where room is short or can't be held: there a compaction's room must be free at once.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::works_in_background(instant now) const noexcept {
    return pace_.busy(now) && spares_held() > 1 && options_->background_rotation &&
           options_->sync == wal_sync::data && !copies_on_write_;
}

// Without a spare the next segment needs room of its own. Entries that find none there leave the
// end of this one to votes and compactions.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::begins_segment(u64 frame_bytes) noexcept {
    if (spares_.ready() > 0 || writer_.next_is_named()) return true;
    const u64 wanted = wal_disk::segment_header_bytes + frame_bytes + 2 * wal_disk::page_bytes;
    const auto free = files_.free_bytes(options_->directory);
    return !free || *free >= wanted + (draft_.has_entries() ? kept_bytes() : 0);
}

// Commits into a segment that was not zero-filled in advance are slower. Once the log has used up
// the part that it filled itself, it continues in a spare, unless that spare is the reserve.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::should_leave_sparse_segment(u64 frame_bytes) const noexcept {
    return writer_.needs_zeros(frame_bytes) &&
           writer_.end().offset >= wal_disk::zero_ahead_bytes / 2 && spares_.ready() > 1;
}

// Ensures: the frame fits into the current segment, on blocks that the file has.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::make_room(u64 frame_bytes) noexcept {
    if (writer_.fits(frame_bytes) && should_leave_sparse_segment(frame_bytes)) {
        const result<void> done = rotate(frame_bytes);
        // This rotation is optional, so the commit does not wait for a file descriptor.
        if (!done && (!detail::lacks_descriptor(done.why()) || writer_.next_is_named()))
            return done;
    }
    if (writer_.fits(frame_bytes)) {
        const auto secured = writer_.secure(frame_bytes);
        if (secured) return {};
        const bool elsewhere = secured.why().code == errc::no_space && spares_.ready() > 0;
        if (!elsewhere) return secured;
    }
    if (!begins_segment(frame_bytes))
        return error{errc::no_space, 0, detail::storage_errors.no_next_segment};
    do {  // again only if one was gone on with that had been begun for a smaller frame
        if (auto done = rotate(frame_bytes); !done) return done;
    } while (!writer_.fits(frame_bytes));
    return writer_.secure(frame_bytes);
}

template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::rotate(u64 frame_bytes) noexcept {
    RAFTKIT_MARK(wal_rotated);
    if (spares_.ready() == 0) RAFTKIT_MARK(wal_rotated_without_spare);
    if (const error why = writer_.check_not_deleted()) return why;
    if (!writer_.all_durable()) {
        if (auto done = writer_.sync(); !done) return done;
    }
    wal_disk::segment_header checkpoint;
    checkpoint.hard = hard_;
    checkpoint.hard.commit_hint = std::min(hard_.commit_hint, last_.index);
    checkpoint.base = base_;
    checkpoint.last = last_;
    if (options_->background_rotation) keep_recycling(clock_.now());
    // An allocated segment that is left early is not reused, because much of it was never written.
    if (!writer_.has_holes() || (writer_.is_allocated() && !writer_.fits(frame_bytes)))
        places_.note_filled(writer_.segment().seq);
    if (auto done = writer_.rotate(checkpoint, frame_bytes); !done) return done;
    const wal_disk::segment_header& now = writer_.segment();
    if (now.bytes > options_->segment_bytes) RAFTKIT_MARK(wal_frame_oversize);
    places_.add_segment(now.seq, {now.bytes, now.nonce, now.filled});
    return {};
}

// Requires: the newest base record is durable.
template <files Files, class Clock>
void wal_engine<Files, Clock>::queue_retired() noexcept {
    const u64 keep_from = std::min(places_.lowest_live(base_segment_), base_segment_);
    while (places_.lowest_segment() < keep_from) {
        RAFTKIT_MARK(wal_retired_segment);
        const u64 seq = places_.lowest_segment();
        const wal_disk::kept_segment gone = places_.drop_lowest_segment();
        retirer_.add(seq, spares_.kind_of_retired(gone.bytes, gone.filled));
    }
    if (places_.lowest_segment() >= shed_below_) shed_done_.store(shed_begun_);
}

template <files Files, class Clock>
void wal_engine<Files, Clock>::retire_segments() noexcept {
    if (failed_) return;
    queue_retired();
    check_io(retirer_.run(), true);
}

RAFTKIT_NAMESPACE_END
