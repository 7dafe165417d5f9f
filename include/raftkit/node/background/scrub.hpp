#pragma once
// Has the log read again what it does not write any more, as snapshots are read again: once a
// `snapshot_scrub_interval`, as a job on the work executor, a bounded part a step, each admitted by
// the throttle. For storages with `scrub()` (storage/wal/scrub.hpp); others are left alone.
//
//   advance() --interval, or a load that failed--> step, step, ... --> rest
//                                                    +-> stepped(): what is damaged

#include <optional>
#include <utility>

#include <raftkit/node/parts.hpp>
#include <raftkit/snapshot/scrubber.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
class log_scrubber {
public:
    explicit log_scrubber(Parts& parts) noexcept : parts_(parts), job_(parts.port()) {}
    log_scrubber(log_scrubber&&) = delete;  // the executor holds a pointer to the job

    // 0: never.
    void every(duration interval) noexcept {
        if (possible) schedule_.every(interval, parts_.now);
    }
    // Somebody ran into damage: what there is, is looked for now. Once an interval, for it asks
    // again until the log begins after it.
    void at_once() noexcept {
        const duration interval = parts_.options.snapshot_scrub_interval;
        if (!possible || interval.ns == 0 || parts_.now < at_once_again_) return;
        at_once_again_ = parts_.now + interval;
        schedule_.at_once();
    }
    template <class Node>
    void advance(Node&) noexcept {
        if (parts_.now < deadline()) return;
        if (!job_.reader) job_.reader.emplace(reader_of(parts_.storage));
        job_.running = true;
        parts_.policies.work_on.run(job_);
    }
    instant deadline() const noexcept {
        if (job_.running) return never;
        return job_.reader ? resume_at_ : schedule_.next_at();
    }

    template <class Node>
    bool stepped(const operation* job, Node& node) {
        if (job != &job_) return false;
        job_.running = false;
        resume_at_ = parts_.admitted(bulk_use::scrub, job_.bytes);
        // A failing disk is reported, and looked at again in the next cycle.
        if (job_.status) parts_.notify(snapshot_failed{bulk_use::scrub, {}, job_.status});
        if (job_.done) {
            job_.reader.reset();
            schedule_.cycle_ended(parts_.now);
        }
        if (const std::optional<damage> seen = std::exchange(job_.found, std::nullopt))
            node.log_damaged(*seen);
        return true;
    }

    // What runs is one step.
    void close(instant) noexcept {
        job_.cancel();
        schedule_.stop();
        if (!job_.running) job_.reader.reset();
    }
    bool idle() const noexcept { return !job_.running; }

private:
    using log = typename Parts::storage_type;
    static constexpr bool possible = requires(log& of) { of.scrub(); };
    struct no_reader {
        result<log_scrubbed> step() noexcept { return log_scrubbed{0, true}; }
    };
    static auto reader_of(log& of) {
        if constexpr (possible) {
            return of.scrub();
        } else {
            return no_reader{};
        }
    }

    struct scrub_step : work_job {
        explicit scrub_step(completion_port to) noexcept
            : work_job(&run_job_step<scrub_step>, to, bulk_use::scrub) {}
        void step() noexcept {
            result<log_scrubbed> seen = reader->step();
            status = seen.why();
            bytes = seen ? seen->bytes : 0;
            done = !seen || seen->ended || cancelled();
            if (seen) found = std::move(seen->found);
        }
        std::optional<decltype(reader_of(std::declval<log&>()))> reader;
        std::optional<damage> found;
    };

    Parts& parts_;
    scrub_schedule schedule_;
    scrub_step job_;
    instant resume_at_{};  // in the middle of a cycle
    instant at_once_again_{};
};

RAFTKIT_NAMESPACE_END
