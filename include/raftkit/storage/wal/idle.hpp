#pragma once
// The work that wal_engine does between group commits: writing the mark after the last frame,
// background tasks, retrying operations that lacked a file descriptor or disk space, and closing.
// README.md defines the terms.

#include <raftkit/storage/wal/engine.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <files Files, class Clock>
instant wal_engine<Files, Clock>::idle_step(instant now) noexcept {
    if (!is_open_ || failed_) return never;
    if (waits_ || !unread_.empty()) return repeat(now);
    check_background();
    if (!failed_ && mark_due_ && writer_.writes_directly()) {
        const duration left = frame_at_ + direct_mark_after - clock_.now();
        if (left > duration{}) return now + left;
    }
    // The mark is written here, not in commit_group(), so that it does not delay acknowledgements.
    if (!failed_ && mark_due_ && !waiting()) {
        mark_due_ = false;
        mark_unsynced_ = true;
        written_at_ = now;
        check(writer_.write_mark(hard_, last_), true);
    } else if (!failed_ && mark_unsynced_ && now >= written_at_ + idle_before_mark) {
        RAFTKIT_MARK(wal_idle_mark);
        if (check(writer_.sync(), true)) {
            const result<void> done = enter_successor();
            check(done, writer_.spoilt());
        }
        mark_unsynced_ = waits_;  // if the step must wait, repeat all of it later
    }
    if (failed_) {
        publish();
        return now;
    }
    if (waits_) return now + repeat_every;
    return mark_unsynced_ ? written_at_ + idle_before_mark : never;
}

// Completes a rotation whose next segment was named in advance. An idle or closed log then contains
// no placeholder, and is in disk format 1.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::enter_successor() noexcept {
    const result<bool> named = successor_.settle();
    if (!named) return named.why();
    if (!*named && !writer_.next_is_named()) return {};
    if (auto done = rotate(0); !done) return done;
    report_room();
    if (auto done = writer_.sync(); !done) return done;
    if (auto done = writer_.write_mark(hard_, last_); !done) return done;
    return writer_.sync();
}

// Renames take priority over filling spares, because a commit may have to wait for a rename, but
// never waits for a spare.
template <files Files, class Clock>
instant wal_engine<Files, Clock>::prepare_step(instant now) noexcept {
    if (!is_open_ || background_failed_.load()) return never;
    if (!successor_.wanting() && !retirer_.wanting()) return spares_.step(now);
    const result<void> done = successor_.wanting() ? successor_.step() : retirer_.run();
    if (done) return now;
    if (detail::lacks_descriptor(done.why())) return now + repeat_every;
    const std::lock_guard hold(guard_);
    background_failure_ = done.why();
    background_failed_ = true;
    return now;
}

// Fails the log if a rename or directory sync has failed in the background.
template <files Files, class Clock>
void wal_engine<Files, Clock>::check_background() noexcept {
    if (!background_failed_.load() || failed_) return;
    RAFTKIT_MARK(wal_failed);
    const std::lock_guard hold(guard_);
    failed_ = background_failure_;
}

// Retries the loads that lacked a file descriptor.
template <files Files, class Clock>
void wal_engine<Files, Clock>::read_again() noexcept {
    unread_.erase_if([this](const load_request& asked) {
        loaded read = reader_.load(places_, base_.index, asked);
        if (detail::lacks_descriptor(read.status)) return false;
        port_.post(std::move(read));
        return true;
    });
}

// Stores in cut_ the newest queued compaction whose base is already written. Returns false if a job
// resets the log or has a fence, because a compaction must not overtake such a job.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::find_cut(const job_list& among, std::size_t from) noexcept {
    for (std::size_t i = from; i < among.jobs.size(); ++i) {
        const job& each = among.jobs[i];
        if (each.resets || each.has_fence) return false;
        if (each.kind != wal_disk::job_kind::compact || each.base.index > last_.index) continue;
        if (each.base.index <= std::max(base_.index, cut_.base.index)) continue;
        const byte_span record = among.record_of(each);
        cut_record_.assign(record.begin(), record.end());
        cut_.base = each.base;
    }
    return true;
}

// Writes a queued compaction ahead of the jobs that are waiting for the disk space it would free.
// It must not overtake a fence or a reset, because a compaction's frame records the fence and the
// base that are valid when it is written.
template <files Files, class Clock>
void wal_engine<Files, Clock>::cut_first() noexcept {
    cut_.clear();
    cut_.base = {};
    {
        const std::lock_guard hold(guard_);
        if (!find_cut(working_, job_at_) || !find_cut(filling_, 0) || !cut_.base.index) return;
    }
    cut_.end = last_;
    cut_.bases = true;
    cut_.add_record(cut_record_);
    std::swap(draft_, cut_);
    add_own_fence();
    const result<void> done = write_draft();
    std::swap(draft_, cut_);
    if (check(done, writer_.spoilt())) retire_segments();
}

// Retries the writes and loads that had to wait. Returns the time of the next call.
template <files Files, class Clock>
instant wal_engine<Files, Clock>::repeat(instant now) noexcept {
    // `now` may have a different epoch than clock_, so convert the deadline through a duration.
    const auto next = [&] { return now + std::max(again_at_ - clock_.now(), duration{}); };
    if (clock_.now() < again_at_) return next();
    read_again();
    const bool waited = waits_;
    again_at_ = {};
    while (waits_ || waiting()) {
        commit_group();
        if (waits_) return next();
    }
    again_at_ = clock_.now() + repeat_every;  // for the loads that are still waiting
    if (!waited) return next();
    // Post the result, because the runner may check the watermark only after its own commits.
    port_.post(watermark());
    return now;
}

template <files Files, class Clock>
void wal_engine<Files, Clock>::close() noexcept {
    if (!is_open_) return;
    again_at_ = {};
    do {
        commit_group();
    } while (!waits_ && waiting());
    is_open_ = false;
    if (halted()) return;  // the jobs that still wait were never acknowledged
    // Write a mark even if there is one. With none_unsafe, the old one proves too little durable.
    if (!check(writer_.sync(), true)) return;
    if (!check(writer_.write_mark(hard_, last_), true) || !check(writer_.sync(), true)) return;
    // These steps come last, because they may fail for lack of file descriptors.
    const result<void> entered = enter_successor();
    if (check(entered, writer_.spoilt())) check(retirer_.run(), true);
}

RAFTKIT_NAMESPACE_END
