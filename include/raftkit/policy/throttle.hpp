#pragma once
// How fast bulk bytes (saves, transfers, restores) may go. An unlimited save beside a busy log on
// one disk costs 21 to 75 times the p99.9 of a commit; 200 MB/s cost 1.4 to 3.3 times. A throttle
// never sleeps: it names the instant at which the bytes may go. Those instants never fall, except
// that a send may overtake other work.

#include <algorithm>
#include <limits>
#include <memory>
#include <mutex>
#include <utility>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/policy/detail/parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace throttle {

// At once, always. For stores on a device of their own.
struct none {
    instant next{std::numeric_limits<i64>::min()};  // state: the last answer

    constexpr instant admit(const bulk_request&, instant now) noexcept {
        if (next < now) next = now;
        return next;
    }
};

// The pace of both that follow: a line of departures. A request leaves at `departs` and moves it on
// by its own length. A caller that comes late (timers are coarse) may catch up `slack`, so that the
// rate is reached and not just not exceeded.
struct pace {
    instant departs{std::numeric_limits<i64>::min()};  // when the next bytes may leave
    instant next{std::numeric_limits<i64>::min()};     // the last answer

    static constexpr u64 rate_min = 4096;  // a chunk of the smallest size a second

    static constexpr duration time_for(u64 bytes, u64 rate) noexcept {
        return {static_cast<i64>(bytes * 1'000'000'000 / (rate < rate_min ? rate_min : rate))};
    }
    // What is owed from before is waited for, whether these bytes are counted or not.
    constexpr instant depart(instant now, duration slack, duration length) noexcept {
        if (departs < now - slack) departs = now - slack;
        if (next < departs) next = departs;
        if (next < now) next = now;
        departs = departs + length;
        return next;
    }
};

// Measures how much background work delays the log's syncs, and derives `rate` from that. The
// baseline `calm_ns` is the p99 of the syncs without background work. The rate falls with each sync
// that is late and rises with every other one, so it settles where a fixed share of syncs is late:
//
//   load    a sync is late above              the rate falls, rises by    share of late syncs
//   heavy   baseline + percent                10%, 0.1%                   1%
//   light   baseline + percent + a delay      25%, 1.6%                   5%
//
// The load is light while the log is idle for at least a quarter of the time. A short delay then
// holds up one commit, whereas under heavy load it also holds up those that are queued behind it.
struct log_pulse {
    i64 calm_ns = 0;
    u64 rate = std::numeric_limits<u64>::max();
    // Bulk bytes left, or will leave, from `from` to `to`, and before that until `until`.
    instant until{std::numeric_limits<i64>::min()}, from = until, to = until;
    instant rested = until;
    bool heard = false;  // a sync since then
    instant synced_at{};
    i64 spare_ns = 0;        // The moving average of the idle time per sync beyond a quarter.
    u32 warm_up_syncs = 16;  // The baseline rises in large steps for this many more syncs.

    static constexpr duration felt = milliseconds(30);  // the disk still has work after a departure
    static constexpr duration works = seconds(2), rests = milliseconds(80);

    constexpr bool has_light_load() const noexcept { return spare_ns > 0; }
    // New work has done no harm yet, and the baseline has just been measured without it.
    constexpr void reset_after_pause(instant now) noexcept {
        if (calm_ns == 0 || now <= to + works) return;
        rate = std::numeric_limits<u64>::max();
        rested = now;
    }
    constexpr void departed(instant at) noexcept {
        if (at > to + felt) {
            until = to;
            from = at;
        }
        to = std::max(to, at);
    }
    // How long bulk bytes that go on and on shall rest now, so that the log is heard without them.
    constexpr duration rest(instant now) noexcept {
        if (!heard || now < rested + works) return {};
        rested = now;
        heard = false;
        return rests;
    }
    constexpr bool beside_bulk(instant began, instant now) const noexcept {
        return began < until + felt || (from <= now && began < to + felt);
    }
    constexpr void synced(duration took, instant now, u32 percent,
                          duration light_load_delay = {}) noexcept {
        heard = true;
        const duration period =
            std::clamp(now - std::exchange(synced_at, now), duration{}, took + milliseconds(200));
        spare_ns += (period.ns / 4 * 3 - took.ns - spare_ns) / 16;
        if (!beside_bulk(now - took, now)) return update_baseline(took);
        if (calm_ns == 0) return;
        const i64 excess_ns = took.ns - calm_ns - calm_ns / 100 * percent;
        if (excess_ns - milliseconds(50).ns > light_load_delay.ns) {
            rate /= 2;  // The disk is far slower than the rate, and each further sync would stall.
        } else if (has_light_load() && light_load_delay > duration{}) {
            const bool late = excess_ns > light_load_delay.ns;
            rate = late ? rate - rate / 4 : rate + std::min(rate / 64, ~rate);
        } else {
            const bool late = excess_ns > 0;
            rate = late ? rate - rate / 10 : rate + std::min(rate / 1000, ~rate);
        }
    }

private:
    // The baseline starts low, because it falls slowly and the first sync may be an outlier.
    constexpr void update_baseline(duration took) noexcept {
        if (calm_ns == 0) calm_ns = took.ns / 8;
        const i64 rise = warm_up_syncs != 0 ? calm_ns / 4 : calm_ns / 50;
        if (warm_up_syncs != 0) --warm_up_syncs;
        calm_ns += took.ns > calm_ns ? rise + 1 : -calm_ns / 4950;
    }
};

// Sets no limit while the log is idle. Otherwise work starts at `busy_bytes_per_second`, and slows
// down only while it delays the log's syncs (see log_pulse).
//
// Sends have priority, because a follower that gets its snapshot more slowly than the log grows
// never catches up. They only read the disk, so they may use `send_factor` times the current rate,
// and they do not wait behind a save. `busy_bytes_per_second` limits the sum of all work
// whose request has `log_busy`.
struct adaptive {
    u64 busy_bytes_per_second = 512u << 20;  // at most
    u64 least_bytes_per_second = 16u << 20;  // whatever the log takes: a save must end, too
    u32 log_slowdown_percent = 10;
    log_pulse log{};  // This member and the next two are state.
    pace line{};
    pace total{};  ///< Paces all work, whereas `line` paces only the work that is not a send.
    /// The additional delay of a sync that counts as harmless while the log is lightly loaded.
    duration light_load_delay = milliseconds(5);

    static constexpr duration slack = milliseconds(10);
    static constexpr u64 send_factor = 8;

    result<void> validate() const noexcept {
        if (busy_bytes_per_second < pace::rate_min) {
            return detail::option_errors.busy_bytes_per_second.with(busy_bytes_per_second);
        }
        if (least_bytes_per_second < pace::rate_min) {
            return detail::option_errors.least_bytes_per_second.with(least_bytes_per_second);
        }
        if (log_slowdown_percent > 1000) {
            return detail::option_errors.log_slowdown_percent.with(log_slowdown_percent);
        }
        if (light_load_delay < duration{}) {
            return detail::option_errors.light_load_delay.with(light_load_delay);
        }
        return {};
    }
    constexpr u64 rate() const noexcept {
        return std::min(std::max(log.rate, least_bytes_per_second), busy_bytes_per_second);
    }
    constexpr instant admit(const bulk_request& asked, instant now) noexcept {
        log.reset_after_pause(now);
        const auto depart = [&](pace& queue, u64 bytes_per_second) {
            if (!asked.log_busy) return queue.depart(now, {}, {});
            return queue.depart(now, slack, pace::time_for(asked.bytes, bytes_per_second));
        };
        const bool capped = rate() > busy_bytes_per_second / send_factor;
        instant go = depart(total, capped ? busy_bytes_per_second : rate() * send_factor);
        if (asked.use != bulk_use::send) {
            const duration rest = asked.log_busy ? log.rest(now) : duration{};
            if (rest > duration{}) line.departs = std::max(line.departs, now + rest);
            go = std::max(go, depart(line, rate()));
        }
        log.departed(go);
        return go;
    }
    // A group of the log is on the disk, which took so long.
    constexpr void log_synced(duration took, instant now) noexcept {
        log.rate = rate();
        log.synced(took, now, log_slowdown_percent, tolerated_delay());
    }
    /// Returns true if a save may write in large steps although the log is busy. Large steps are
    /// faster, but a sync may have to wait for a whole step.
    constexpr bool allows_large_steps() const noexcept {
        constexpr u64 large_steps_rate_min = u64{128} << 20;
        return log.has_light_load() && tolerated_delay() > duration{} &&
               rate() >= large_steps_rate_min;
    }

private:
    // The default delay must not loosen a limit that the application has tightened.
    constexpr duration tolerated_delay() const noexcept {
        const adaptive defaults{};
        const bool is_strict = log_slowdown_percent < defaults.log_slowdown_percent &&
                               light_load_delay == defaults.light_load_delay;
        return is_strict ? duration{} : light_load_delay;
    }
};

// Never more than `bytes_per_second`, whatever the log does: for networks and disks that belong to
// others, too. A pause earns up to `burst`.
struct token_bucket {
    u64 bytes_per_second = 100u << 20;
    u32 burst = 1u << 20;
    pace line{};  // state

    result<void> validate() const noexcept {
        if (bytes_per_second < pace::rate_min) {
            return detail::option_errors.token_bucket_rate.with(bytes_per_second);
        }
        return {};
    }
    constexpr instant admit(const bulk_request& asked, instant now) noexcept {
        return line.depart(now, pace::time_for(burst, bytes_per_second),
                           pace::time_for(asked.bytes, bytes_per_second));
    }
};

// One throttle for all groups of a process, on whatever threads they run: copies share it, so a
// host makes one and gives a copy to every node.
template <throttle_policy Part>
class shared {
public:
    shared() : shared(Part{}) {}
    explicit shared(Part part) : common_(std::make_shared<common>(std::move(part))) {}
    shared(const shared&) = default;  // and no move: there is always something to ask
    shared& operator=(const shared&) = default;

    // Changes its numbers: for every group, from the next question on.
    template <class Change>
    void change(Change&& how) noexcept {
        const std::lock_guard hold(common_->lock);
        how(common_->part);
    }
    result<void> validate() const noexcept {
        const std::lock_guard hold(common_->lock);
        return detail::validate_all(common_->part);
    }
    instant admit(const bulk_request& asked, instant now) noexcept {
        const std::lock_guard hold(common_->lock);
        return common_->part.admit(asked, now);
    }
    void log_synced(duration took, instant now) noexcept
        requires log_watching_throttle<Part>
    {
        const std::lock_guard hold(common_->lock);
        common_->part.log_synced(took, now);
    }
    bool allows_large_steps() const noexcept {
        const std::lock_guard hold(common_->lock);
        return detail::allows_large_steps(common_->part);
    }

private:
    struct common {
        explicit common(Part numbers) : part(std::move(numbers)) {}
        std::mutex lock;
        Part part;
    };
    std::shared_ptr<common> common_;
};

}  // namespace throttle

RAFTKIT_NAMESPACE_END
