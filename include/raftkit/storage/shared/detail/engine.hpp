#pragma once
// Connects the components of a shared log, and runs them once per event-loop iteration.
//
//   group_table ──records──▶ record_writer ──one commit per iteration─▶ inner_storage
//   reclaimer ───copies───▶               read_sweep, reclaimer ◀──one read at a time──┘
//
// `mutex` guards all state, because other threads open and list groups. Only the event loop changes
// the state of an adopted group, so the loop may read that state without the mutex.

#include <mutex>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/storage/shared/detail/budget.hpp>
#include <raftkit/storage/shared/detail/group_table.hpp>
#include <raftkit/storage/shared/detail/read.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

class engine {
public:
    engine(inner_storage backend, const hosting::shared_log_options& options)
        : log(options), inner(std::move(backend)) {}
    engine(engine&&) = delete;
    ~engine() { close(); }

    // These functions lock the mutex. storage/shared/log.hpp describes them.
    result<void> open(identity host, completion_port port) noexcept;
    void adopt(u64 group) noexcept;
    result<void> remove(u64 group, operation& done) noexcept;
    void on_event(event& arrived) noexcept;
    instant advance(instant now) noexcept;
    result<log_scrubbed> scrub_step() noexcept;
    void close() noexcept;

    // Must be called with the mutex held, after a group may have written a record.
    void on_group_write() noexcept {
        reclaim.on_group_write();
        announce_failure();
    }

    std::mutex mutex;
    log_state log;
    inner_storage inner;
    group_table groups{log};
    read_sweep sweep{log};
    space_meter space{log, inner};
    reclaimer reclaim{log, inner, space};
    live_budget budget{log, reclaim, space};
    opening_report report;
    bool is_open = false;

private:
    static constexpr duration read_retry_delay = milliseconds(100);
    enum class reader : u8 { none, sweep, reclaim };

    void commit(instant now);
    void write_echo(u64 durable);
    void send_batch();
    void start_read(instant now);
    void on_loaded(loaded& read);
    void on_persisted(const persisted& done);
    void announce_failure();

    completion_port port_;
    ring<std::pair<u64, operation*>> removals_;  // Each waits for a sequence number.
    instant echo_at_ = never;
    bool failure_announced_ = false;
    u64 scrub_found_through_ = 0;  // Corruption that the loop has not handled yet.

    reader reading_ = reader::none, last_reader_ = reader::none;
    load_request read_;
    bool read_failed_ = false;
    instant next_read_at_;
};

inline result<void> engine::open(identity host, completion_port port) noexcept {
    const std::lock_guard hold(mutex);
    RAFTKIT_ASSERT(port_.box == nullptr);
    port_ = port;
    const hosting::shared_log_options& options = log.options;
    if (options.live_bytes_max == 0 || options.reclaim_bytes_min == 0 || options.read_bytes == 0 ||
        options.read_bytes > record_payload_max || options.echo_delay < duration{})
        return error{errc::invalid_option, 0, detail::shared_log_errors.options};
    host.group = detail::host_directory_group;
    error why = inner.open(host, port, log.contents, report);
    if (!why) why = log.contents.finish_replay();
    if (why) {
        inner.close();
        log.contents.groups.clear();
        return why;
    }
    log.durable = log.last();
    log.counters.salvaged_records = report.salvaged_records;
    for (const auto& [id, group] : log.contents.groups) {
        log.counters.lost_entries +=
            group.last.index.value - group.meta.base.at.index.value - group.index.entries();
    }
    groups.host_incarnation = report.self.incarnation;
    // The wal joins batches as far as they fit into a segment, but gives a larger batch its own
    // file. Such a file cannot use a spare, and is freed only when all of its records are dead.
    if (report.segment_bytes != 0) log.writer.limit_batch_bytes(report.segment_bytes / 4);
    space.start(report.segment_bytes);
    reclaim.on_group_write();
    is_open = true;
    return {};
}

inline void engine::adopt(u64 group) noexcept {
    const std::lock_guard hold(mutex);
    const auto found = groups.open.find(group);
    if (!is_open || found == groups.open.end() || found->second.state != nullptr) return;
    const detail::owned<held_requests> held = groups.adopt(group, found->second);
    for (const load_request& each : held->loads) sweep.load(found->second, each);
    on_group_write();
}

inline result<void> engine::remove(u64 group, operation& done) noexcept {
    const std::lock_guard hold(mutex);
    if (!is_open) return error{errc::stopped, 0, detail::shared_log_errors.not_open};
    if (log.failure) return log.failure;
    if (groups.open.contains(group))
        return error{errc::busy, 0, detail::shared_log_errors.group_busy, group};
    group_state* const state = log.contents.find(group);
    if (state == nullptr)
        return error{errc::not_found, 0, detail::shared_log_errors.group_unknown, group};
    group_record tombstone;
    tombstone.kind = record_kind::remove;
    tombstone.group = group;
    log.write(tombstone, state);
    state->last_write = log.last();
    if (!log.failure) removals_.push_back({log.last(), &done});
    reclaim.on_entries_discarded();
    on_group_write();
    if (log.failure) return log.failure;
    return {};
}

inline void engine::on_event(event& arrived) noexcept {
    const std::lock_guard hold(mutex);
    if (!is_open) return;
    if (const auto* done = std::get_if<persisted>(&arrived)) on_persisted(*done);
    if (auto* read = std::get_if<loaded>(&arrived)) on_loaded(*read);
}

inline instant engine::advance(instant now) noexcept {
    std::unique_lock hold(mutex);
    if (!is_open) return never;
    const u64 durable_before = log.durable;
    instant due = never;
    if (!log.failure) {
        if (scrub_found_through_ != 0)
            reclaim.on_corruption(std::min(std::exchange(scrub_found_through_, 0), log.last()));
        space.update(now);
        commit(now);
        start_read(now);
        hold.unlock();  // A storage without a thread waits for the disk in flush().
        const persisted done = inner.flush(now, due);
        hold.lock();
        on_persisted(done);
        due = earliest(earliest(due, echo_at_), budget.update(groups.open, now));
        if (reading_ == reader::none)
            due = earliest(due, now < next_read_at_ ? next_read_at_ : sweep.deadline());
        if (log.durable != durable_before || log.writer.queued_bytes() != 0) due = now;
    }
    announce_failure();
    const u64 durable = log.durable;
    const error failure = log.failure;
    while (!removals_.empty() && (removals_.front().first <= durable || failure)) {
        const auto [sequence, done] = removals_.front();
        removals_.pop_front();
        hold.unlock();  // The callback may call the log again.
        done->finish(*done, sequence <= durable ? error{} : failure, {});
        hold.lock();
        due = now;
    }
    return failure ? never : due;
}

inline void engine::commit(instant now) {
    echo_queue& echoes = log.contents.echoes;
    const bool compacts = reclaim.drop_dead();
    if (!echoes.is_due(log.durable)) {
        echo_at_ = never;
    } else if (echo_at_ == never) {
        echo_at_ = now + log.options.echo_delay;
    }
    if (log.writer.queued_bytes() == 0 && !compacts && now < echo_at_) return;
    // The echo before a compaction repeats the new base, in case the wal's record of it is lost.
    if (compacts) write_echo(log.durable);
    while (!log.failure && echoes.is_due(log.durable)) write_echo(log.durable);
    echo_at_ = never;
    send_batch();
    if (!compacts || log.failure) return;
    reclaim.compact();
    echoes.require_through(log.last());  // The last frame is now the compaction's.
}

inline void engine::write_echo(u64 durable) {
    ++log.counters.echoes;
    log.write(log.contents.echoes.next(durable, log.contents.extents.base()), nullptr);
}

inline void engine::send_batch() {
    if (log.failure || log.writer.queued_bytes() == 0) return;
    ++log.counters.commits;
    while (!log.failure && log.writer.queued_bytes() != 0)
        on_persisted(inner.persist(log.writer.take_batch()));
}

// A read delays the commit that follows it, so only one read is in progress at any time. The sweep
// and reclaim take turns.
inline void engine::start_read(instant now) {
    if (std::exchange(read_failed_, false)) next_read_at_ = now + read_retry_delay;
    if (reading_ != reader::none || log.failure || now < next_read_at_) return;
    const u64 wanted = sweep.next_read(now);
    load_request next;
    if (wanted == 0 || last_reader_ == reader::sweep) next = reclaim.next_read(now);
    if (next.first) {
        reading_ = reader::reclaim;
        ++log.counters.reclaim_reads;
    } else if (wanted != 0) {
        next = {{}, {wanted}, {log.durable}, sweep.read_bytes()};
        reading_ = reader::sweep;
        ++log.counters.sweep_reads;
    } else {
        return;
    }
    last_reader_ = reading_;
    next.id = read_.id.next();
    read_ = next;
    inner.load(read_);
}

inline void engine::on_loaded(loaded& read) {
    if (read.id != read_.id || log.failure) return;
    const reader by = std::exchange(reading_, reader::none);
    if (!read.status && by == reader::sweep) sweep.on_read(std::move(read.entries));
    if (!read.status && by == reader::reclaim) reclaim.on_read(read.entries);
    if (!read.status || reclaim.on_failed_read(read_.first.value, read.status)) return;
    // Only a custom storage leaves corruption to this function.
    if (by == reader::sweep) {
        sweep.fail(read_.first.value, read.status);
    } else if (read.status.code == errc::corrupt && report.directory.empty()) {
        reclaim.skip_record();
    } else {
        read_failed_ = true;
    }
}

inline void engine::on_persisted(const persisted& done) {
    if (done.log_bytes != 0) log.counters.file_bytes = done.log_bytes;
    if (log.failure) return;
    if (done.upto.value > log.durable) {
        log.durable = done.upto.value;
        log.writer.release_through(log.durable);
        groups.acknowledge(done);
    }
    log.failure = done.status;
    announce_failure();
}

// A failed sync may have lost the write of any group, so it stops them all, even the idle ones.
inline void engine::announce_failure() {
    if (!log.failure || std::exchange(failure_announced_, true)) return;
    for (const auto& [id, group] : groups.open) {
        if (group.state != nullptr) group.port.post(groups.watermark(group));
    }
    sweep.fail(0, log.failure);
}

inline result<log_scrubbed> engine::scrub_step() noexcept {
    result<log_scrubbed> step = inner.scrub_step();
    if (step ? !step->found : !is_unreadable(step.why())) return step;
    // If the position is unknown, the whole log is rewritten.
    const index_t through = step && step->found->last ? step->found->last : index_max;
    {
        const std::lock_guard hold(mutex);
        scrub_found_through_ = std::max(scrub_found_through_, through.value);
    }
    port_.wake();
    return step;
}

inline void engine::close() noexcept {
    std::unique_lock hold(mutex);
    if (!std::exchange(is_open, false)) return;
    send_batch();
    if (!log.failure && log.contents.echoes.is_due(log.last())) {
        // The wal ends its frame before a load, so the last echo is in a separate frame although
        // nothing waits for the records to become durable. This load reads nothing.
        const u64 last = log.last();
        if (last > log.durable) inner.load({});
        while (!log.failure && log.contents.echoes.is_due(last)) write_echo(last);
        send_batch();
    }
    hold.unlock();
    inner.close();
    for (; !removals_.empty(); removals_.pop_front()) {
        const auto [sequence, done] = removals_.front();
        const error unknown{errc::outcome_unknown, 0, detail::shared_log_errors.not_open,
                            static_cast<u64>(errc::stopped)};
        done->finish(*done, sequence <= log.durable ? error{} : unknown, {});
    }
}

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
