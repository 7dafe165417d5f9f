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

// What the log's syncs take while no bulk bytes move: p99, as a line that one sync in a hundred
// crosses. Beside bulk bytes the same share may take `percent` longer: `rate` is what gives that.
// It falls by a tenth with every sync that takes longer still, and rises by a thousandth with every
// other, so that on any disk it ends where one in a hundred does.
struct log_pulse {
    i64 calm_ns = 0;
    u64 rate = std::numeric_limits<u64>::max();
    // Bulk bytes left, or will leave, from `from` to `to`, and before that until `until`.
    instant until{std::numeric_limits<i64>::min()}, from = until, to = until;
    instant rested = until;
    bool heard = false;  // a sync since then

    static constexpr duration felt = milliseconds(30);  // the disk still has work after a departure
    static constexpr duration works = seconds(2), rests = milliseconds(80);

    constexpr void departed(instant at) noexcept {
        if (calm_ns != 0 && at > to + works) rate = 0;  // who begins does so with the least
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
    constexpr void synced(duration took, instant now, u32 percent) noexcept {
        heard = true;
        if (!beside_bulk(now - took, now)) {
            if (calm_ns == 0) calm_ns = took.ns / 8;  // it rises faster than it falls
            calm_ns += took.ns > calm_ns ? calm_ns / 50 + 1 : -calm_ns / 4950;
        } else if (calm_ns != 0) {
            const bool late = took.ns - calm_ns > calm_ns / 100 * percent;
            rate = late ? rate - rate / 10 : rate + std::min(rate / 1000, ~rate);
        }
    }
};

// At once while the log is idle. While it is not, as fast as the log allows: of its syncs p99 may
// be `log_slowdown_percent` longer than without bulk bytes. Each request is asked for alone, so a
// save slows down with the chunk after the first proposal and is free again with the chunk after
// the last.
//
// Sends have priority, because a follower that gets its snapshot more slowly than the log grows
// never catches up. They only read the disk, so they may use `send_factor` times the current rate,
// and they do not wait behind a save. `busy_bytes_per_second` limits the sum of all work.
struct adaptive {
    u64 busy_bytes_per_second = 200u << 20;  // at most
    u64 least_bytes_per_second = 16u << 20;  // whatever the log takes: a save must end, too
    u32 log_slowdown_percent = 10;
    log_pulse log{};  // state, all that follows
    pace line{};
    pace total{};  ///< Paces all work, whereas `line` paces only the work that is not a send.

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
        return {};
    }
    constexpr u64 rate() const noexcept {
        return std::min(std::max(log.rate, least_bytes_per_second), busy_bytes_per_second);
    }
    constexpr instant admit(const bulk_request& asked, instant now) noexcept {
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
        log.synced(took, now, log_slowdown_percent);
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
