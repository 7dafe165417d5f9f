#pragma once
// Where work is done in a simulation: the log's commits and the snapshot jobs are tasks of the
// scheduler, delayed as the seed says, with batches waiting and persists in flight meanwhile.
//
//   wal.flush() ─▶ commit task, later ─▶ told(persisted), later still ─▶ the node's mailbox
//   work_on.run(job) ─▶ one job after another, each later ─▶ the job's own completion
//
// Or flush() waits for the disk, as an inline runner does: the commit is done at once, and its node
// stands still for as long as it would have taken.

#include <deque>
#include <memory>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/storage/wal/runner.hpp>
#include <raftkit/testing/sim/coverage.hpp>
#include <raftkit/testing/sim/scheduler.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// What one life of a node shares with its runner and executors. The delays may change while it
// runs.
struct sim_workshop {
    scheduler* time = nullptr;
    u64 group = 0;
    prng dice{0};
    duration commit_min = microseconds(20), commit_max = milliseconds(1);
    duration job_max = milliseconds(1);
    // Committed, and the one who waits for it does not know yet. Then, later, it is posted.
    void* who = nullptr;
    void (*durable)(void* who, const persisted& done) = nullptr;
    void (*posted)(void* who, error failed) = nullptr;  // something waits in the mailbox
    bool blocking = false;
    void (*blocked)(void* who, duration how_long) = nullptr;
    // A disk that works slowly for a while, beside what is drawn.
    duration slower_by;
    instant slower_until;
    instant hangs_until;  // No disk operation that starts before this time completes before it.
    bool disk_hangs = false, apply_hangs = false;  // These faults have no planned end.
    duration apply_max{};                          // The longest step of an apply thread.
    duration apply_delay{};                        // It is added to each of those steps.

    /// Runs `task` after `delay`, or later if the member `hangs` is set by then. The task must keep
    /// this object alive.
    template <class Task>
    void run_unless(bool sim_workshop::*hangs, duration delay, Task task) {
        time->after(delay, group, [this, hangs, task = std::move(task)] {
            this->*hangs ? run_unless(hangs, milliseconds(250), task) : task();
        });
    }

    duration drawn(duration low, duration high) noexcept {
        return {
            static_cast<i64>(dice.between(static_cast<u64>(low.ns), static_cast<u64>(high.ns)))};
    }
    duration disk_takes(duration low, duration high) noexcept {
        const duration usual = drawn(low, high);
        if (time->now() < hangs_until) return hangs_until - time->now() + usual;
        return time->now() < slower_until ? usual + slower_by : usual;
    }
};

struct sim_clock {
    const scheduler* time = nullptr;
    instant now() const noexcept { return time->now(); }
};

class sim_runner {
public:
    using clock_type = sim_clock;

    explicit sim_runner(std::shared_ptr<sim_workshop> in) : state_(std::make_shared<state>()) {
        state_->in = std::move(in);
    }

    clock_type clock() const noexcept { return {state_->in->time}; }
    result<void> start(const wal_work& work) noexcept {
        state_->work = work;
        state_->running = true;
        return {};
    }
    persisted flush() noexcept {
        if (!state_->work.waiting()) return state_->told;
        if (state_->in->blocking) return commit_here(*state_);
        schedule(state_);
        return state_->told;
    }
    bool flush_waits() const noexcept { return state_->in->blocking && state_->work.waiting(); }
    instant tick(instant now) noexcept {
        // A commit that waits for space is retried at once, but needs prepare() to delete files.
        if (state_->running && state_->busy && std::exchange(state_->lacks_space, false))
            return state_->work.prepare(now);
        if (!state_->running || state_->busy) return never;
        const instant idle = state_->work.idle(now);
        const persisted seen = state_->work.watermark();
        // A blocked write has completed, or the log has failed between two commits.
        if (idle <= now && (seen.upto > state_->told.upto || seen.status)) {
            state_->in->durable(state_->in->who, seen);
            state_->told = seen;
        }
        return earliest(idle, state_->work.prepare(now));
    }
    void stop() noexcept { state_->running = false; }

private:
    struct state {
        std::shared_ptr<sim_workshop> in;
        wal_work work;
        bool running = false, busy = false, lacks_space = false;
        persisted told;  // what the node knows already
    };

    static persisted commit_here(state& mine) noexcept {
        RAFTKIT_MARK(sim_log_blocked);
        sim_workshop& in = *mine.in;
        const duration took = in.disk_takes(in.commit_min, in.commit_max);
        in.blocked(in.who, took);
        mine.told = mine.work.commit();
        mine.told.sync = took;
        in.durable(in.who, mine.told);
        return mine.told;
    }
    static void schedule(const std::shared_ptr<state>& shared) {
        if (shared->busy) return;
        shared->busy = true;
        sim_workshop& in = *shared->in;
        in.run_unless(&sim_workshop::disk_hangs, in.disk_takes(in.commit_min, in.commit_max),
                      [shared] { commit(shared); });
    }
    static void commit(const std::shared_ptr<state>& shared) {
        if (!shared->running) return;
        sim_workshop& in = *shared->in;
        const persisted done = shared->work.commit();
        in.durable(in.who, done);
        // The next group may begin before anybody has heard of this one.
        shared->busy = false;
        shared->lacks_space = done.upto == shared->told.upto && shared->work.waiting();
        in.time->after(in.drawn({}, microseconds(200)), in.group, [shared, done] {
            if (!shared->running) return;
            const bool newer = done.upto >= shared->told.upto;
            if (newer) shared->told = done;
            if (newer || done.status) shared->work.port.post(done);
            shared->in->posted(shared->in->who, done.status);
        });
    }

    std::shared_ptr<state> state_;
};
static_assert(wal_runner<sim_runner>);

// Snapshot work beside the raft context: one job at a time, in order, each after a delay.
class sim_executor {
public:
    sim_executor() noexcept = default;
    explicit sim_executor(std::shared_ptr<sim_workshop> in)
        : in_(std::move(in)), jobs_(std::make_shared<std::deque<operation*>>()) {}

    void run(operation& job) noexcept {
        jobs_->push_back(&job);
        if (jobs_->size() == 1) begin(in_, jobs_);
    }

private:
    using queue = std::shared_ptr<std::deque<operation*>>;
    static void begin(const std::shared_ptr<sim_workshop>& in, const queue& jobs) {
        in->run_unless(&sim_workshop::disk_hangs, in->disk_takes({}, in->job_max), [in, jobs] {
            operation& job = *jobs->front();
            job.finish(job, {}, {});
            jobs->pop_front();
            in->posted(in->who, {});
            if (!jobs->empty()) begin(in, jobs);
        });
    }

    std::shared_ptr<sim_workshop> in_;
    queue jobs_;
};

/// Substitutes for an apply thread. A default-constructed executor makes the node apply commands on
/// its event loop instead.
class sim_apply_thread : public raftkit::detail::type_erased_proxy {
public:
    sim_apply_thread() noexcept = default;
    explicit sim_apply_thread(std::shared_ptr<sim_workshop> in) noexcept : in_(std::move(in)) {}

    bool runs_in_poll() const noexcept { return in_ == nullptr; }
    void run(operation& job) noexcept {
        in_->run_unless(&sim_workshop::apply_hangs,
                        in_->drawn({}, in_->apply_max) + in_->apply_delay, [in = in_, &job] {
                            job.finish(job, {}, {});
                            in->posted(in->who, {});
                        });
    }

private:
    std::shared_ptr<sim_workshop> in_;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
