#pragma once
// Reads again what is stored, before the day it is needed: what rots on a disk is found by who
// looks at it. One cycle an interval over all kept snapshots, newest first, a few
// chunks a step, each step behind the throttle (`bulk_use::scrub`).
//
//   advance() --interval--> scrub_job: a snapshot --> the next one --> ... --> rest
//                               | a chunk is damaged: the snapshot is set aside
//                               | gone meanwhile, or the disk failed: the next one

#include <optional>
#include <utility>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/snapshot/actions.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
class scrub_job : public work_job {
public:
    static constexpr u32 chunks_per_step = 4;

    scrub_job(Store& store, completion_port to) noexcept
        : work_job(&run_job_step<scrub_job>, to, bulk_use::scrub), store_(&store) {}

    void begin(snapshot_id which, u32 chunk_bytes) noexcept {
        id = which;
        chunk_bytes_ = chunk_bytes;
        place_ = {};
        bytes = 0;
        status = {};
        done = false;
        cancel_asked.store(false, std::memory_order_relaxed);
    }
    void step() noexcept {
        bytes = 0;
        status = cancelled() ? error{errc::cancelled, 0, "scrub_job"} : read();
        if (!status && !place_.ended) return;
        if constexpr (locating_store<Store>) {
            if (status.code == errc::corrupt) file = store_->file_of(id, place_.section);
        }
        reader_.reset();
        done = true;
    }

    snapshot_id id;
    std::string file;  // where damage was found, if the store can tell

private:
    error read() noexcept {
        if (!reader_) {
            result<typename Store::reader> opened = store_->open(id);
            if (!opened) return opened.why();
            reader_.emplace(std::move(*opened));
            if constexpr (doubting_reader<typename Store::reader>) {
                if (result<void> sound = reader_->read_from_disk(); !sound) return sound.why();
            }
        }
        for (u32 count = 0; count < chunks_per_step && !place_.ended; ++count) {
            const result<u32> read = read_on(*reader_, place_, chunk_bytes_);
            if (!read) return read.why();
            bytes += *read;
        }
        return {};
    }

    Store* store_;
    detail::lean_optional<typename Store::reader> reader_;
    read_place place_;
    u32 chunk_bytes_ = 0;
};

// When the next cycle begins.
class scrub_schedule {
public:
    // 0: never. The first cycle comes soon: what was there before this start is the oldest.
    void every(duration interval, instant now) noexcept {
        if (interval == interval_) return;
        interval_ = interval;
        next_at_ = interval.ns > 0 ? now + duration{interval.ns / 10} : never;
    }
    void cycle_ended(instant now) noexcept {
        next_at_ = interval_.ns > 0 ? now + interval_ : never;
    }
    void at_once() noexcept { next_at_ = instant{0}; }
    void stop() noexcept { *this = {}; }
    instant next_at() const noexcept { return next_at_; }

private:
    duration interval_;
    instant next_at_ = never;
};

template <class Store>
class scrubber {
public:
    scrubber(Store& store, completion_port to) noexcept : job_(store, to) {}
    scrubber(scrubber&&) = delete;  // the executor holds a pointer to the job

    void every(duration interval, instant now) noexcept { schedule_.every(interval, now); }
    /// Starts a cycle with the newest snapshot, as soon as the current job has ended.
    void restart() noexcept {
        last_.reset();
        schedule_.at_once();
    }
    void advance(instant now, const kept_snapshots& kept, u32 chunk_bytes, snapshot_actions& out) {
        if (running_ || now < schedule_.next_at()) return;
        const snapshot_id* next = nullptr;
        for (const auto& each : kept.entries()) {
            const snapshot_id& id = each.manifest.meta.id;
            if (next != nullptr || each.leaving) continue;
            if (!last_ || older(id, *last_)) next = &id;
        }
        if (next == nullptr) {
            last_.reset();
            schedule_.cycle_ended(now);
            return;
        }
        last_ = *next;
        running_ = true;
        job_.begin(*next, chunk_bytes);
        out.add(order::run_job{&job_});
    }
    instant deadline() const noexcept { return running_ ? never : schedule_.next_at(); }

    bool owns(const operation* job) const noexcept { return job == &job_; }
    // Whatever ends a job, the next snapshot has its turn.
    void stepped(snapshot_actions& out) {
        job_.running = false;
        if (!job_.done) return out.add(order::run_job{&job_});
        running_ = false;
        if (!detail::is_corrupt(job_.status)) return;
        out.add(order::quarantine_snapshot{job_.id, damage_in(job_.id, job_.status, job_.file)});
    }
    snapshot_id looked_at() const noexcept { return job_.id; }
    error ended_by() const noexcept { return running_ ? error{} : job_.status; }

    // Nothing begins any more, and what runs ends soon.
    void stop(snapshot_actions& out) {
        schedule_.stop();
        if (!running_) return;
        job_.cancel();
        out.add(order::expedite_job{&job_});
    }
    bool idle() const noexcept { return !running_; }

private:
    scrub_job<Store> job_;
    scrub_schedule schedule_;
    std::optional<snapshot_id> last_;  // of this cycle
    bool running_ = false;
};

RAFTKIT_NAMESPACE_END
