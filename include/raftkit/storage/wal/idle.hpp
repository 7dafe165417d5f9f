#pragma once
// The work that wal_engine does between group commits. It writes the mark (an empty frame header
// that proves the last commit durable), runs background tasks, retries operations that lacked a
// file descriptor or disk space, and closes the log. storage/wal/README.md defines the terms.

#include <raftkit/storage/wal/engine.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <files Files, class Clock>
instant wal_engine<Files, Clock>::idle_step(instant now) noexcept {
    if (!is_open_ || failed_) return never;
    if (waits_ || !unread_.empty()) {
        if (marks_.is_idle(clock_.now())) sync_mark_while_blocked();
        return failed_ ? now : retry_blocked_io(now);
    }
    check_background();
    if (!failed_ && marks_.owes_mark() && writer_.writes_directly()) {
        const duration left = marks_.direct_write_at() - clock_.now();
        if (left > duration{}) return now + left;
    }
    // The mark, which records that the last commit is durable, is written here and not in
    // commit_group(), so that it does not delay acknowledgements.
    if (!failed_ && marks_.owes_mark() && !waiting()) {
        marks_.on_mark_written(now);
        check_io(writer_.write_mark(hard_, last_), true);
    } else if (!failed_ && marks_.sync_is_due(now)) {
        RAFTKIT_MARK(wal_idle_mark);
        if (check_io(writer_.sync_mark(hard_, last_), true)) {
            const result<void> done = switch_to_prepared_segment();
            check_io(done, writer_.spoilt());
        }
        if (!waits_) marks_.on_mark_synced();  // Otherwise the sync and the rotation are repeated.
    }
    if (failed_) {
        publish();
        return now;
    }
    if (waits_) return now + repeat_every;
    return marks_.sync_at();
}

// The commits before a blocked write are acknowledged, so they need their proof although the log
// may never become idle.
template <files Files, class Clock>
void wal_engine<Files, Clock>::sync_mark_while_blocked() noexcept {
    if (writer_.has_synced_mark()) return;
    const result<void> done = writer_.sync_mark(hard_, last_);
    if (done || detail::lacks_descriptor(done.why())) return;
    failed_ = done.why();
    publish();
}

// Switches to the next segment if that file was given its name in advance. Such a file has a
// placeholder header, which requires disk format 2. Completing the switch leaves an idle or closed
// log in disk format 1.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::switch_to_prepared_segment() noexcept {
    const result<bool> named = successor_.settle();
    if (!named) return named.why();
    if (!*named && !writer_.next_is_named()) return {};
    if (auto done = rotate(0); !done) return done;
    report_room();
    if (auto done = writer_.sync(); !done) return done;
    return writer_.sync_mark(hard_, last_);
}

// Performs one step of background work. Renaming segment files takes priority over zero-filling
// spare files, because a commit may have to wait for a rename, but never waits for a spare file.
template <files Files, class Clock>
instant wal_engine<Files, Clock>::prepare_step(instant now) noexcept {
    if (!is_open_ || queue_.has_background_failure()) return never;
    if (!successor_.wanting() && !retirer_.wanting()) return spares_.step(now);
    const result<void> done = successor_.wanting() ? successor_.step() : retirer_.run();
    if (done) return now;
    if (detail::lacks_descriptor(done.why())) return now + repeat_every;
    queue_.set_background_failure(done.why());
    return now;
}

// Fails the log if its current segment has been deleted, or if a rename or directory sync has
// failed in the background.
template <files Files, class Clock>
void wal_engine<Files, Clock>::check_background() noexcept {
    if (!failed_) failed_ = writer_.poll_for_deletion(clock_);
    if (!queue_.has_background_failure() || failed_) return;
    RAFTKIT_MARK(wal_failed);
    failed_ = queue_.background_failure();
}

// Retries the reads of log entries that failed because no file descriptor was available.
template <files Files, class Clock>
void wal_engine<Files, Clock>::retry_pending_loads() noexcept {
    unread_.erase_if([this](const load_request& asked) {
        loaded read = reader_.load(places_, base_.index, asked);
        if (detail::lacks_descriptor(read.status)) return false;
        port_.post(std::move(read));
        return true;
    });
}

// Searches the queued jobs for the newest compaction whose base entry is already written, and
// stores it in cut_. Returns false if a job resets the log or changes the fence (the voting
// restriction after a repair), because a compaction must not overtake such a job. Otherwise returns
// true, even if no compaction was found.
template <files Files, class Clock>
bool wal_engine<Files, Clock>::find_queued_compaction(const job_list& among,
                                                      std::size_t from) noexcept {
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
// The compaction must not overtake a job that resets the log or changes the fence (the voting
// restriction after a repair), because it stores the log base and the fence that are valid when it
// is written.
template <files Files, class Clock>
void wal_engine<Files, Clock>::compact_ahead_of_queue() noexcept {
    cut_.clear();
    cut_.base = {};
    const auto search = [this](const job_list& queued) {
        return find_queued_compaction(queued, 0);
    };
    if (!find_queued_compaction(working_, job_at_) || !queue_.inspect(search) || !cut_.base.index)
        return;
    cut_.end = last_;
    cut_.bases = true;
    cut_.add_record(cut_record_);
    std::swap(draft_, cut_);
    add_own_fence();
    const result<void> done = write_draft();
    std::swap(draft_, cut_);
    // The blocked frame may be an older compaction, which holds only its base and the fence. It
    // must not be written now, because recovery treats a base that moves backwards as corruption.
    if (draft_.bases && draft_.base.index < base_.index) draft_.clear();
    if (check_io(done, writer_.spoilt())) retire_segments();
}

// Reads written entries while a write waits for disk space or a file descriptor. A leader with a
// full disk may have the only copy of the entries that its successor needs.
template <files Files, class Clock>
void wal_engine<Files, Clock>::load_ahead_of_queue() noexcept {
    index_t intact_upto = draft_.resets ? index_t{} : last_.index;
    if (draft_.has_entries()) intact_upto = std::min(intact_upto, draft_.first.previous());
    const std::size_t pending = unread_.size();
    working_.take_loads(job_at_, intact_upto, unread_);
    queue_.take_loads(intact_upto, unread_);
    if (unread_.size() != pending) retry_pending_loads();
}

// Retries the writes and reads that had to wait for disk space or a file descriptor. Returns the
// time at which idle_step() should be called again.
template <files Files, class Clock>
instant wal_engine<Files, Clock>::retry_blocked_io(instant now) noexcept {
    // `now` may have a different epoch than clock_, so convert the deadline through a duration.
    const auto next = [&] { return now + std::max(again_at_ - clock_.now(), duration{}); };
    if (clock_.now() < again_at_) return next();
    retry_pending_loads();
    const bool waited = waits_;
    again_at_ = {};
    while (waits_ || waiting()) {
        commit_group();
        if (waits_) return next();
    }
    again_at_ = clock_.now() + repeat_every;  // for the loads that are still waiting
    if (!waited) return next();
    // Post the newest durable ticket to the node. The runner, which drives this engine, might
    // otherwise report it only after the next commit that the runner itself starts.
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
    if (failed_) return;
    if (waits_) return sync_mark_while_blocked();  // The waiting jobs were never acknowledged.
    // Write a new mark (the record that proves earlier commits durable) even if one exists. With
    // wal_sync::none_unsafe, the existing mark does not cover the commits that are only synced now.
    if (!check_io(writer_.sync(), true)) return;
    if (!check_io(writer_.sync_mark(hard_, last_), true)) return;
    // The pending rotation and the retirement of old segments come last, because they may fail for
    // lack of file descriptors.
    const result<void> entered = switch_to_prepared_segment();
    if (check_io(entered, writer_.spoilt())) check_io(retirer_.run(), true);
}

RAFTKIT_NAMESPACE_END
