#pragma once
// Hands what is committed to an archive (snapshot/archive.hpp) before the log gives it up, and a
// snapshot whenever the way from the last one there has become long. Only in a node whose policies
// have a member `archive`.
//
//   open -> rest --every, or piece_bytes--> load -> append -> load -> ... -> seal -> rest
//     ^                                         copying a snapshot takes turns with that
//     +-- an error, after a while
//
// Entries are read back from the log, so that a crash leaves no gap: the next life asks the archive
// where it ends. A node that closes hands over the rest first. What is not there yet stays in the
// log, up to `snapshot_hold_bytes_max`; beyond that the archive has a gap, and a snapshot after
// it. An archive holds the log of one data directory: another one may be the beginning of another
// history (`foreign`).

#include <memory>
#include <optional>
#include <utility>

#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/snapshot/coordinator.hpp>
#include <raftkit/snapshot/jobs/archive_work.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
concept archiving_parts = requires(typename Parts::policies_type& rules) { rules.archive; };

namespace detail {

struct archive_numbers {
    duration every;
    u64 piece_bytes;
};
using archive_work_owner = std::unique_ptr<archive_work, void (*)(archive_work*) noexcept>;

template <class Archive>
archive_numbers numbers_of(const Archive& archive) noexcept {
    if constexpr (is_proxy<Archive>) {
        return {archive.every(), archive.piece_bytes()};
    } else {
        return {archive.every, archive.piece_bytes};
    }
}
// Null: a stand-in's policies have no archive.
template <class Archive, class Store>
archive_work_owner make_archive_work(Archive& archive, Store& from, completion_port to) {
    if constexpr (is_proxy<Archive>) {
        return archive.template make_work<archive_work_owner>(from, to);
    } else {
        using into = bare<decltype((archive.store))>;
        static_assert(diagnose_snapshot_store<into>::checked);
        using job = archive_job<into, Store>;
        return {new job(archive.store, from, to),
                [](archive_work* made) noexcept { delete static_cast<job*>(made); }};
    }
}

}  // namespace detail

template <class Parts>
class no_archiver {
public:
    explicit no_archiver(Parts&) noexcept {}
    void open() noexcept {}
    template <class Node>
    void advance(Node&) noexcept {}
    instant deadline() const noexcept { return never; }
    template <class Node>
    bool stepped(const operation*, Node&) noexcept {
        return false;
    }
    bool owns(request_id) const noexcept { return false; }
    void loaded(raftkit::loaded&) noexcept {}
    void close(instant) noexcept {}
    bool idle() const noexcept { return true; }
};

template <class Parts>
class log_archiver {
public:
    explicit log_archiver(Parts& parts) noexcept : parts_(parts) {}
    log_archiver(log_archiver&&) = delete;

    // Once, when the node opens: before that nobody may ask the policies.
    void open() {
        job_ = detail::make_archive_work(parts_.policies.archive, parts_.snapshots, parts_.port());
        if (job_ == nullptr) return;
        stopped_ = false;
        parts_.archived = index_t{};
    }

    template <class Node>
    void advance(Node& node) noexcept {
        if (advance(node.saves())) node.flush_disk();
    }
    instant deadline() const noexcept;
    template <class Node>
    bool stepped(const operation* job, Node& node) {
        if (job == nullptr || job != job_.get()) return false;
        if (stepped()) node.log_archived();
        return true;
    }
    bool owns(request_id request) const noexcept { return (request.value & mine) != 0; }
    void loaded(raftkit::loaded& read) noexcept;
    // What is committed by now is handed over first, and a state if there is none to begin from, as
    // far as it can be until then: after a last save, which has the same thread. A call that is
    // under way is waited for. May be called again.
    void close(instant until) noexcept;
    // Requires: close() was called.
    bool idle() const noexcept { return stopped_ && !running(); }

private:
    using command = detail::archive_work::command_t;
    enum class step : u8 { open, rest, load, append, seal };
    static constexpr u64 mine = u64{1} << 63;  // the core counts its requests from 1
    static constexpr u32 load_bytes = 1u << 20;
    static constexpr duration retry_after_min = milliseconds(100);

    // True if the log was asked for entries.
    bool advance(const coordinator& saves) noexcept;
    // True if the log need not keep as much any more.
    bool stepped() noexcept;
    bool running() const noexcept { return job_ != nullptr && job_->running; }
    bool busy() const noexcept { return running() || loading_; }
    detail::archive_numbers numbers() const noexcept {
        return detail::numbers_of(parts_.policies.archive);
    }
    bool closing() const noexcept { return close_at_ != never; }
    void stop() noexcept;
    void begin_piece() noexcept;
    bool wants_copy(const kept_snapshots& kept) noexcept;
    void run(command what) noexcept;
    void failed(error why) noexcept;

    Parts& parts_;
    detail::archive_work_owner job_{nullptr, nullptr};  // null: there is no archive
    step next_ = step::open;
    instant resume_at_{}, rest_until_{};
    bool loading_ = false, stopped_ = true;
    instant close_at_ = never;  // not closing
    bool lets_save_ = false;    // closing: a save comes first
    index_t last_;              // closing: up to there
    request_id last_request_{mine};
    index_t from_, goal_;        // what is being archived
    index_t state_at_;           // the newest snapshot that is there
    u64 bytes_after_state_ = 0;  // of log
    bool needs_state_ = false;   // there is a gap
    bool copying_ = false, copied_last_ = false;
};

template <class Parts>
instant log_archiver<Parts>::deadline() const noexcept {
    if (stopped_ || !parts_.core) return never;
    if (busy() || lets_save_) return close_at_;
    if (!closing() && (next_ != step::rest || copying_ || job_->crowded)) return resume_at_;
    const bool waits = next_ == step::rest && parts_.core->status().applied < from_;
    if (closing()) return waits && from_ <= last_ ? close_at_ : earliest(close_at_, resume_at_);
    return waits ? never : std::max(rest_until_, resume_at_);
}

template <class Parts>
void log_archiver<Parts>::run(command what) noexcept {
    job_->command = what;
    job_->piece_bytes_max = numbers().piece_bytes;
    job_->running = true;
    parts_.policies.work_on.run(*job_);
}

template <class Parts>
void log_archiver<Parts>::begin_piece() noexcept {
    const core::status& now = parts_.core->status();
    if (from_ < now.first) {  // the log has given it up, or never had it
        needs_state_ |= state_at_ < now.first.previous();
        from_ = now.first;
    }
    if (now.applied < from_) return;
    const u64 entry_bytes =
        parts_.appended_entries != 0 ? parts_.appended_bytes / parts_.appended_entries : 0;
    const u64 waiting = (now.applied.value - from_.value + 1) * entry_bytes;
    const bool early = parts_.now < rest_until_ && !closing();
    if (early && waiting < numbers().piece_bytes) return;
    goal_ = now.applied;
    job_->anew = true;
    next_ = step::load;
}

// Not before a piece of log is there: those say whose archive it is.
template <class Parts>
bool log_archiver<Parts>::wants_copy(const kept_snapshots& kept) noexcept {
    const kept_snapshots::entry* newest = kept.newest();
    if (newest == nullptr || newest->leaving || !*parts_.archived) return false;
    const snapshot_meta& state = newest->manifest.meta;
    const bool wanted = needs_state_ || (bytes_after_state_ >= state.bytes && !closing());
    if (state.id.at.index <= state_at_ || !wanted) return false;
    // A log that was cut at the machine begins after this one: it would close no gap.
    if (detail::capabilities_of(parts_.machine).cuts_log &&
        state.id.at.index.next() < parts_.core->status().first)
        return false;
    job_->state = state.id;
    needs_state_ = false;
    bytes_after_state_ = 0;
    return true;
}

template <class Parts>
bool log_archiver<Parts>::advance(const coordinator& saves) noexcept {
    if (stopped_) return false;
    const kept_snapshots& kept = saves.kept();
    if (parts_.now >= close_at_) stop();
    lets_save_ = closing() && !saves.quiet();
    if (stopped_ || busy() || lets_save_ || parts_.now < resume_at_) return false;
    const bool all_there = closing() && from_ > last_;
    if (next_ == step::rest && !all_there) begin_piece();
    copying_ =
        copying_ || (next_ != step::open && !parts_.troubles.has_diverged && wants_copy(kept));
    if (closing() && !copying_ && next_ == step::rest && from_ > last_) {  // it may have risen
        stop();
        return false;
    }
    if (copying_ && (next_ == step::rest || !copied_last_)) {
        copied_last_ = true;
        run(command::copy);
        return false;
    }
    copied_last_ = false;
    switch (next_) {
        case step::open:
            job_->who = parts_.self;
            run(command::open);
            break;
        case step::load:
            loading_ = true;
            ++last_request_.value;
            parts_.storage.load({last_request_, from_, goal_, load_bytes});
            return true;
        case step::append: run(command::append); break;
        case step::seal: run(command::seal); break;
        case step::rest:
            if (job_->crowded && !closing()) run(command::merge);
            break;
    }
    return false;
}

template <class Parts>
void log_archiver<Parts>::close(instant until) noexcept {
    if (!closing()) {
        const bool serves = parts_.phase == node_phase::serving;
        if (parts_.core)
            last_ = serves ? parts_.core->status().commit : parts_.core->status().applied;
        if (next_ == step::open) resume_at_ = parts_.now;  // once more, if it failed before
    }
    if (!parts_.core) until = parts_.now;
    close_at_ = earliest(close_at_, until);
    if (parts_.now >= close_at_) stop();
}

// What was begun is dropped on the executor.
template <class Parts>
void log_archiver<Parts>::stop() noexcept {
    if (std::exchange(stopped_, true)) return;
    job_->cancel();
    if (!job_->running && job_->has_open_writer) run(job_->command);
}

template <class Parts>
void log_archiver<Parts>::loaded(raftkit::loaded& read) noexcept {
    loading_ = false;
    if (stopped_) return;
    if (read.status || read.entries.empty())
        return failed(read.status
                          ? read.status
                          : error{errc::not_found, 0, detail::snapshot_errors.archive_no_entries});
    job_->entries = std::move(read.entries);
    next_ = step::append;
    from_ = job_->entries.back().view().end_index();
}

// Nobody knows what became of the last call: the archive is asked again where it ends.
template <class Parts>
void log_archiver<Parts>::failed(error why) noexcept {
    next_ = step::open;
    copying_ = false;
    resume_at_ = parts_.now + std::max(numbers().every, retry_after_min);
    if (why.code != errc::cancelled) parts_.notify(log_archived{*parts_.archived, 0, why});
    if (closing()) stop();
}

template <class Parts>
bool log_archiver<Parts>::stepped() noexcept {
    job_->running = false;
    if (stopped_ && !job_->status && job_->has_open_writer) {  // it was on its way when we stopped
        run(job_->command);
        return false;
    }
    if (job_->status) {
        failed(job_->status);
        return false;
    }
    resume_at_ = parts_.admitted(bulk_use::save, job_->bytes);
    switch (job_->command) {
        case command::open:
            state_at_ = job_->state_at;
            bytes_after_state_ = job_->bytes_after_state;
            needs_state_ = job_->gap;
            from_ = job_->reached.next();
            next_ = step::rest;
            break;
        case command::append: {
            const bool full = job_->piece_bytes >= numbers().piece_bytes;
            next_ = full || from_ > goal_ ? step::seal : step::load;
            return false;
        }
        case command::seal:
            bytes_after_state_ += job_->piece_bytes;
            next_ = from_ <= goal_ ? step::load : step::rest;
            rest_until_ = parts_.now + numbers().every;
            parts_.notify(log_archived{job_->reached, job_->piece_bytes, {}});
            break;
        case command::copy:
            copying_ = !job_->done;
            if (job_->done) state_at_ = job_->state.at.index;
            return false;
        case command::merge: return false;
    }
    parts_.archived = job_->reached;
    return true;
}

RAFTKIT_NAMESPACE_END
