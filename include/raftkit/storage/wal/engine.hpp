#pragma once
// The log on disk, without a thread: the raft context enqueues, and the runner decides where and
// when commit_group() turns everything that waits into one frame, one write, one sync, one
// watermark. Answers to loads and retired segments follow in the same order. The first failed write
// or sync is the last: it is reported for ever, and nothing is acknowledged behind it (known from
// fsyncgate: a second sync proves nothing). Only what no descriptor or no block was free for is
// tried again, at the place where it stopped: until then it waits, as for a slow disk.
//
//   raft context      lock     runner's context
//   enqueue ─▶ job_list ─swap─▶ job_list ─▶ frame_draft ─▶ segment_writer ─▶ catalog ─▶ persisted
//                                                                ▲
//   background: segment_retirer ─▶ segment_preparer ─▶ segment_successor

#include <atomic>
#include <mutex>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/port/mailbox.hpp>
#include <raftkit/storage/identity.hpp>
#include <raftkit/storage/wal/draft.hpp>
#include <raftkit/storage/wal/jobs.hpp>
#include <raftkit/storage/wal/load.hpp>
#include <raftkit/storage/wal/pace.hpp>
#include <raftkit/storage/wal/recover.hpp>
#include <raftkit/storage/wal/repair.hpp>
#include <raftkit/storage/wal/retire.hpp>
#include <raftkit/storage/wal/writer.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace marks {
RAFTKIT_DECLARE_MARK(wal_rotated);
RAFTKIT_DECLARE_MARK(wal_rotated_without_spare);
RAFTKIT_DECLARE_MARK(wal_frame_oversize);
RAFTKIT_DECLARE_MARK(wal_retired_segment);
RAFTKIT_DECLARE_MARK(wal_failed);
RAFTKIT_DECLARE_MARK(wal_waits);
RAFTKIT_DECLARE_MARK(wal_idle_mark);
}  // namespace marks

// `Clock` is copyable and has `instant now() const noexcept`: it measures, and decides only when
// work is done, never what is acknowledged.
template <files Files, class Clock>
class wal_engine {
public:
    wal_engine(Files files, const wal_options& options, Clock clock, u64 seed)
        : files_(files),
          options_(&options),
          clock_(clock),
          seed_(seed),
          identities_(files, options.directory, options.file_mode),
          spares_(files, options),
          successor_(files, options, spares_),
          retirer_(files, options, spares_),
          writer_(files, options, spares_, successor_, seed),
          reader_(files, options.directory),
          pace_(options.segment_bytes) {
        filling_.reserve();
        working_.reserve();
        draft_.reserve();
        draft_.clear();
    }
    wal_engine(wal_engine&&) = delete;

    // Raft context, once, before anything else: storage/wal/reopen.hpp.
    result<recovered_log> open(const identity& who, completion_port port,
                               const wal_mending& mending) noexcept;

    // ---- raft context -----------------------------------------------------------------------
    // Never waits for the disk. What a batch points to is copied, the bytes of its runs stay lent.
    void enqueue(const persist_batch& batch) noexcept {
        const std::lock_guard hold(guard_);
        const u64 before = filling_.entry_bytes;
        filling_.add(batch, batches_max_);
        waiting_bytes_.fetch_add(filling_.entry_bytes - before, std::memory_order_relaxed);
    }
    void batches_max(u32 count) noexcept {
        const std::lock_guard hold(guard_);
        batches_max_ = count;
    }
    // Names the file of what is amiss, and the place where the log holds its first entry or would.
    // After open(), before the first batch.
    void locate(damage& found) const;
    void enqueue(const load_request& asked) noexcept {
        const std::lock_guard hold(guard_);
        filling_.add(asked);
    }
    void enqueue_compaction(const log_base& upto) noexcept {
        const std::lock_guard hold(guard_);
        filling_.add_compaction(upto, shed_asked_);
    }
    void shed_superseded() noexcept { ++shed_asked_; }
    bool holds_superseded() const noexcept { return shed_done_.load() != shed_asked_; }
    // May entries of this size be accepted, behind all that was enqueued? False while the disk has
    // no room for segments and the rest is kept for votes and a compaction. Any context.
    bool ready_for(u64 bytes) const noexcept;
    u64 prepared_bytes() const noexcept {
        if (copies_on_write_) return 0;
        return room_allocated_.load(std::memory_order_relaxed) +
               spares_held() * options_->segment_bytes;
    }
    void release_spares(u32 kept) noexcept { spares_.release_spares(kept); }
    // Attempts that failed and were repeated: to prepare a segment, or to write what waits.
    u64 prepare_failures() const noexcept {
        return spares_.failed_attempts() + repeated_.load(std::memory_order_relaxed);
    }

    // ---- any context ------------------------------------------------------------------------
    bool waiting() const noexcept {
        const std::lock_guard hold(guard_);
        return !filling_.jobs.empty();
    }
    persisted watermark() const noexcept {
        const std::lock_guard hold(guard_);
        return published_;
    }

    // ---- the runner's context, one at a time ----------------------------------------------------
    // Everything that waits becomes durable, or the log fails for good.
    persisted commit_group() noexcept;
    // After an idle second the mark is synced, so that from then on no damage can look like a torn
    // tail. Returns when it wants to be called again: `now` if the log has just failed, so that the
    // watermark is worth a look.
    instant idle_step(instant now) noexcept;
    // May run beside the other two, in a context of its own.
    instant prepare_step(instant now) noexcept;
    bool wants_preparing() const noexcept {
        return is_open_ && (successor_.wanting() || retirer_.wanting() || spares_.wanting());
    }

    // Commits what waits and leaves a synced mark. The lock goes with the engine.
    void close() noexcept;

private:
    static constexpr duration idle_before_mark = seconds(1);
    // A direct write waits for the disk: between the frames of a busy log there is no mark.
    static constexpr duration direct_mark_after = milliseconds(2);
    static constexpr duration repeat_every = milliseconds(100);

    using job = wal_disk::job;
    using job_list = wal_disk::job_list;
    using wal_verdict = wal_disk::wal_verdict;

    // opening: reopen.hpp
    static recovered_log damaged_log(const identity& owner, wal_verdict&& verdict);
    result<recovered_log> open_new(const identity& who) noexcept;
    [[gnu::cold]] result<recovered_log> open_found(wal_verdict&& verdict,
                                                   node_identity&& stored) noexcept;
    result<void> settle(const wal_verdict& verdict, typename Files::handle& newest) noexcept;
    result<void> write_unproven(const wal_verdict& verdict,
                                typename Files::handle& newest) noexcept;
    result<void> write_header(const wal_verdict& verdict, typename Files::handle& newest) noexcept;
    result<void> write_seal(const wal_verdict& verdict) noexcept;
    [[gnu::cold]] result<void> drop_stale(const wal_verdict& verdict) noexcept;
    void report_room() noexcept;

    // committing: commit.hpp. True: done with, or failed for good; false: it goes on from there.
    bool run(const job& asked) noexcept;
    bool run_batch(const job& asked) noexcept;
    bool begin_batch(const job& asked, std::span<const run_view> runs) noexcept;
    bool run_peers(const job& asked) noexcept;
    bool run_compaction(const job& asked) noexcept;
    bool begin_compaction(const job& asked) noexcept;
    bool run_load(const job& asked) noexcept;
    void retry_pending_loads() noexcept;
    void compact_ahead_of_queue() noexcept;
    bool find_queued_compaction(const job_list& among, std::size_t from) noexcept;
    instant retry_blocked_io(instant now) noexcept;
    bool ends_full_segment(log_id base) const noexcept;
    bool joins_draft(std::span<const run_view> runs) const noexcept;
    void add_run(run_view& run) noexcept;
    void add_own_fence() noexcept;
    void flush_draft() noexcept;
    u64 kept_bytes() const noexcept {
        return std::min<u64>(256u << 10, options_->segment_bytes / 4);
    }
    bool begins_segment(u64 frame_bytes) noexcept;
    bool should_leave_sparse_segment(u64 frame_bytes) const noexcept;
    result<void> make_room(u64 frame_bytes) noexcept;
    result<void> rotate(u64 frame_bytes) noexcept;
    result<void> write_draft() noexcept;
    void note_written(u64 offset, instant now) noexcept;
    bool works_in_background(instant now) const noexcept;
    u32 spares_held() const noexcept {
        return spares_.ready() + (successor_.holds_spare() ? 1 : 0);
    }
    void queue_retired() noexcept;
    void retire_segments() noexcept;
    void check_background() noexcept;
    result<void> switch_to_prepared_segment() noexcept;
    bool check(const result<void>& done, bool spoilt) noexcept;
    bool halted() const noexcept { return failed_ || waits_; }
    void publish() noexcept;
    u64 frame_bytes_shared() const noexcept {
        return std::min<u64>(wal_disk::frame_body_max,
                             wal_disk::frame_room(options_->segment_bytes));
    }

    Files files_;
    const wal_options* options_;
    Clock clock_;
    u64 seed_;
    identity_store<Files> identities_;
    wal_disk::segment_preparer<Files> spares_;
    wal_disk::segment_successor<Files> successor_;
    wal_disk::segment_retirer<Files> retirer_;
    wal_disk::segment_writer<Files> writer_;
    wal_disk::log_reader<Files> reader_;
    completion_port port_;
    typename Files::handle lock_;
    bool is_open_ = false;
    bool copies_on_write_ = false;

    mutable std::mutex guard_;  // of the next four
    job_list filling_;
    u32 batches_max_ = ~0u;
    persisted published_;
    error background_failure_;
    std::atomic<bool> background_failed_{false};
    std::atomic<u64> room_allocated_{0};
    std::atomic<u64> waiting_bytes_{0};  // of entries that are enqueued and not written
    u32 shed_asked_ = 0;                 // the raft context's
    std::atomic<u32> shed_done_{0};

    // The runner's context.
    u32 shed_begun_ = 0;
    u64 shed_below_ = 0;  // the segment that was begun for that
    job_list working_;
    wal_disk::frame_draft draft_;
    wal_disk::catalog places_;
    node_identity identity_;
    hard_state hard_;
    log_id base_, last_;
    u64 base_segment_ = 0;  // has the record of base_, and stays; 0: that is from before open()
    std::optional<fence_mark> fence_;
    std::array<std::byte, record_bytes(wal_disk::fence_payload_bytes)> own_fence_{};
    wal_disk::write_pace pace_;
    ticket accepted_, durable_;
    error failed_;
    // Of working_: the job that is being done, and what of it is in the draft or written.
    std::size_t job_at_ = 0, run_at_ = 0;
    run_view run_left_;
    bool job_begun_ = false;
    wal_disk::frame_draft cut_;  // goes before what waits; its record is beside it
    std::vector<std::byte> cut_record_;
    bool waits_ = false;  // it could not go on for now
    instant again_at_;
    detail::lean_vector<load_request> unread_;  // no descriptor was free for their files
    std::atomic<u64> repeated_{0};
    duration write_took_, sync_took_, compact_took_;
    bool mark_due_ = false;  // frames were written since the last mark
    bool mark_unsynced_ = false;
    instant written_at_;  // of the mark, by the caller's time
    instant frame_at_;    // of the last frame, by the clock
};

RAFTKIT_NAMESPACE_END

#include <raftkit/storage/wal/commit.hpp>
#include <raftkit/storage/wal/idle.hpp>
#include <raftkit/storage/wal/reopen.hpp>
