#pragma once
// The thread of byte_log::threaded. It owns a byte_log::adapter, and runs queued jobs on that
// adapter in order. Only the thread uses the adapter; the event loop uses the queue.

#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <variant>

#include <raftkit/concepts/storage.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/storage/byte_rows.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace byte_log::detail {

struct commit_job {
    header head{};
    transaction change{};
    std::vector<run> entries{};  // Owns the bytes that `change` borrows.
    u64 bytes = 0;
    ticket upto{};

    // Returns true if one transaction can also do the work of `next`, which follows this job.
    bool can_merge(const commit_job& next) const noexcept {
        constexpr u64 merged_bytes_max = u64{4} << 20;
        return !next.erases() && bytes + next.bytes <= merged_bytes_max;
    }
    void merge(commit_job next) {
        head = std::move(next.head);
        change.puts.insert(change.puts.end(), next.change.puts.begin(), next.change.puts.end());
        for (run& each : next.entries) entries.push_back(std::move(each));
        bytes += next.bytes;
        upto = next.upto;
    }
    bool erases() const noexcept { return change.erase_begin != change.erase_end; }
};
// One transaction for all rows would block the appends for a time that grows with the log. This job
// only moves the base and takes the first step. Further steps follow each append, and run while the
// queue is empty.
struct compaction_job {
    static constexpr u64 step_rows_max = 4096, step_bytes = u64{16} << 20;

    log_base upto{};
};
// Takes a further step of a compaction, and erases `extra_rows` beyond the usual limit.
struct step_job {
    u64 extra_rows = 0;
};
// Measures the free space. If there is a function, it runs first, and its caller is waiting.
struct call_job {
    void (*function)(void* context) = nullptr;
    void* context = nullptr;
};
using job = std::variant<commit_job, compaction_job, step_job, load_request, call_job>;

template <class Adapter>
class worker {
public:
    explicit worker(Adapter log) : log_(std::move(log)) {}
    worker(worker&&) = delete;
    ~worker() { stop(); }

    // Runs `use(adapter)` on the thread, which it starts if necessary, and waits for the result.
    template <class Use>
    std::invoke_result_t<Use, Adapter&> call(Use use) {
        if (!thread_.running()) {
            stopping_ = false;
            const auto body = [](void* self) noexcept { static_cast<worker*>(self)->run_jobs(); };
            if (const error why = thread_.start(body, this).why()) return why;
        }
        std::optional<std::invoke_result_t<Use, Adapter&>> outcome;
        auto keep_outcome = [&] { outcome.emplace(use(log_)); };
        const auto invoke = [](void* kept) { (*static_cast<decltype(keep_outcome)*>(kept))(); };
        std::unique_lock hold(guard_);
        jobs_.emplace_back(call_job{invoke, &keep_outcome});
        has_waiting_caller_ = true;
        changed_.notify_all();
        changed_.wait(hold, [this] { return !has_waiting_caller_; });
        return std::move(*outcome);
    }
    void enqueue(job next) {
        const std::lock_guard hold(guard_);
        jobs_.push_back(std::move(next));
        changed_.notify_all();
    }
    void submit(commit_job next) {
        submitted_bytes_ += next.bytes;
        const std::lock_guard hold(guard_);
        commit_job* const last = jobs_.empty() ? nullptr : std::get_if<commit_job>(&jobs_.back());
        if (last != nullptr && last->can_merge(next)) return last->merge(std::move(next));
        jobs_.emplace_back(std::move(next));
        changed_.notify_all();
    }
    // Finishes the queued jobs, and joins the thread.
    void stop() noexcept {
        {
            const std::lock_guard hold(guard_);
            stopping_ = true;
        }
        changed_.notify_all();
        thread_.join();
    }
    bool has_space_for(u64 bytes) const noexcept {
        const u64 limit = bytes_limit_.load();
        const bool fits = submitted_bytes_ <= limit && bytes <= limit - submitted_bytes_;
        if (!fits) short_at_ = monotonic_now();
        return fits;
    }

private:
    static constexpr duration load_time_max = milliseconds(50);
    static constexpr u64 load_bytes_min = 16U << 10;

    void run_jobs() noexcept {
        while (std::optional<job> next = take())
            std::visit([this](auto& each) { this->execute(each); }, *next);
    }
    // Waits for the next job. Returns nothing when the thread must exit.
    std::optional<job> take() {
        std::unique_lock hold(guard_);
        // While space is short, the measurements must keep up with a save on the same disk.
        const bool is_short =
            !Adapter::searches_free_bytes && measured_at_ < short_at_.load() + seconds(2);
        const duration pause = is_short ? milliseconds(10) : seconds(1);
        const bool is_due = monotonic_now() >= measured_at_ + seconds(1);
        if (!is_due && jobs_.empty() && can_take_step()) return step_job{};
        if (is_due || !changed_.wait_for(hold, std::chrono::nanoseconds(pause.ns),
                                         [this] { return stopping_ || !jobs_.empty(); }))
            return call_job{};
        if (jobs_.empty()) return std::nullopt;
        job next = std::move(jobs_.front());
        jobs_.pop_front();
        return next;
    }
    // Appends wait behind a load, so loads get smaller if the store reads slowly. A load may still
    // read twice as much as was appended since the last one, so that its reader gains on the log.
    void execute(load_request request) {
        const u64 appended = committed_bytes_ - std::exchange(loaded_at_bytes_, committed_bytes_);
        const u64 bytes = std::min<u64>(request.bytes_max, std::max(load_bytes_, 2 * appended));
        request.bytes_max = static_cast<u32>(bytes);
        const instant began = monotonic_now();
        log_.load(request);
        const duration took = monotonic_now() - began;
        if (took > load_time_max && appended != 0)
            load_bytes_ = std::max(bytes / 2, load_bytes_min);
        if (took < load_time_max / 2) load_bytes_ = std::max(load_bytes_, 2 * bytes);
    }
    void execute(const call_job& next) {
        if (next.function == nullptr) {
            // A node that lacks space commits nothing, and may need that of the obsolete rows.
            allows_steps_ |= measured_at_ < short_at_.load() + seconds(2);
            return measure_space();
        }
        allows_steps_ = false;
        next.function(next.context);
        measure_space();
        const std::lock_guard hold(guard_);
        has_waiting_caller_ = false;
        changed_.notify_all();
    }
    void execute(const commit_job& next) {
        const instant began = monotonic_now();
        if (commit_when_space_allows([&] { log_.commit_batch(next.head, next.change); }))
            log_.durable_.upto = next.upto;
        persisted done = log_.durable_;
        done.sync = monotonic_now() - began;
        const u64 steps_before = committed_bytes_ / compaction_job::step_bytes;
        committed_bytes_ += next.bytes;
        if (committed_bytes_ / compaction_job::step_bytes != steps_before)
            step_ends_.push_back(next.head.last.index.value + 1);
        if (next.erases() || committed_bytes_ > measure_after_bytes_) measure_space();
        log_.port_.post(done);
        // Erasing more rows than were appended completes the compaction under any load.
        if (can_take_step()) execute(step_job{next.change.puts.size()});
    }
    void execute(const compaction_job& next) {
        const instant began = monotonic_now();
        commit_when_space_allows([&] {
            commit_step(next.upto);
            // Erasing may need space that is missing. The new base alone lets other jobs continue.
            if (log_.durable_.status.code == errc::no_space) log_.commit_compaction(next.upto, 0);
        });
        report_step(began);
    }
    // The log is valid without this step, so a lack of space must not delay the queued jobs.
    void execute(const step_job& next) {
        const instant began = monotonic_now();
        const u64 limit_before = rows_that_fit_;
        allows_steps_ = commit_step({}, next.extra_rows) || rows_that_fit_ < limit_before;
        if (log_.durable_.status.code != errc::no_space) return report_step(began);
        log_.durable_.status = {};
    }
    bool can_take_step() const noexcept {
        return allows_steps_ && !log_.durable_.status && log_.obsolete_rows() != 0;
    }
    // A store may need space to erase rows, for example in a journal. After a step has lacked it,
    // the next one is half as large.
    bool commit_step(const log_base& upto, u64 extra_rows = 0) {
        const index_t base = std::max(upto.at.index, log_.head_.base.at.index);
        const u64 obsolete = base.value + 1 - log_.first_key_;
        const u64 rows = std::min({step_rows() + extra_rows, rows_that_fit_, obsolete});
        if (log_.commit_compaction(upto, rows)) {
            rows_that_fit_ = std::max(rows_that_fit_, 2 * rows);
            return true;
        }
        if (log_.durable_.status.code == errc::no_space)
            rows_that_fit_ = std::max<u64>(rows / 2, 1);
        return false;
    }
    u64 step_rows() {
        while (!step_ends_.empty() && step_ends_.front() <= log_.first_key_) step_ends_.pop_front();
        if (step_ends_.empty()) return compaction_job::step_rows_max;
        return std::min(step_ends_.front() - log_.first_key_, compaction_job::step_rows_max);
    }
    void report_step(instant began) {
        persisted done = log_.durable_;
        done.compact = monotonic_now() - began;
        if (!Adapter::searches_free_bytes || !can_take_step()) measure_space();
        log_.port_.post(done);
    }
    // The disk can fill up after the latest measurement. A failed commit has changed nothing, so it
    // is repeated. Meanwhile has_space_for() is false, which makes the node reject new entries.
    bool commit_when_space_allows(const auto& commit) {
        const error& status = log_.durable_.status;
        if (status) return false;
        commit();
        while (need::storage_ready_for<Adapter> && status.code == errc::no_space) {
            bytes_limit_ = 0;
            measure_after_bytes_ = 0;
            const bool has_erased = log_.obsolete_rows() != 0 && commit_step({});
            if (!has_erased && (status.code != errc::no_space || !pause_unless_stopping())) break;
            commit();
        }
        allows_steps_ = !status;
        return !status;
    }
    bool pause_unless_stopping() {
        std::unique_lock hold(guard_);
        return !changed_.wait_for(hold, std::chrono::milliseconds(100), [&] { return stopping_; });
    }
    // The event loop cannot call the store, so the thread measures the free space after each
    // commit. A search with ready_for() is expensive, and waits until an eighth of it is used.
    void measure_space() {
        const u64 free = log_.free_bytes();
        bytes_limit_ = committed_bytes_ + free;
        measure_after_bytes_ = committed_bytes_ + (Adapter::searches_free_bytes ? free / 8 : 0);
        measured_at_ = monotonic_now();
    }

    Adapter log_;
    u64 committed_bytes_ = 0, measure_after_bytes_ = 0;
    instant measured_at_ = monotonic_now();
    std::deque<u64> step_ends_;  // The keys that divide the log into parts of about step_bytes.
    u64 rows_that_fit_ = ~u64{0};
    u64 load_bytes_ = ~u64{0};
    u64 loaded_at_bytes_ = 0;    // The value of committed_bytes_ at the last load.
    bool allows_steps_ = false;  // Stays false for a tool that only reads the log.

    u64 submitted_bytes_ = 0;          // Event loop only.
    std::atomic<u64> bytes_limit_{0};  // The store is full when submitted_bytes_ reaches this.
    mutable std::atomic<instant> short_at_{instant{-never.ns}};  // The time of the last rejection.

    std::mutex guard_;  // Protects the queue and the two flags.
    std::condition_variable changed_;
    std::deque<job> jobs_;
    bool stopping_ = false, has_waiting_caller_ = false;
    thread thread_;
};

}  // namespace byte_log::detail
RAFTKIT_NAMESPACE_END
