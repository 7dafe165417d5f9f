#pragma once
// An open-loop load, and the figures that are computed from its attempts.

#include <algorithm>
#include <optional>
#include <vector>

#include <raftkit/base/error.hpp>
#include <raftkit/base/instant.hpp>

namespace goodput_tests {

using namespace raftkit;

struct command_mix {
    duration cost{};        // The average time that `apply` takes for a command.
    u32 padding = 0;        // The number of bytes that are added to each command.
    u32 costly_one_in = 1;  // One command in so many, at random, bears the whole cost.

    duration longest() const { return cost * costly_one_in; }
};

struct load_plan {
    command_mix commands{};
    double per_second = 0;
    duration timeout = seconds(1);
    u32 retries = 3;  // How often a failed command is sent again, at once.
    u64 group = 1;
    // If set, only this remote client sends. Local caller 1 is the member after caller 0.
    std::optional<u8> caller{};
};

struct attempt {
    instant began, ended = never;
    u32 weight = 1;  // The cost of the command, as a multiple of the average.
    errc code = errc::ok;
    u8 group = 1, caller = 0;
    u8 executed_by = 0;  // One bit for each member.

    bool has(outcome expected) const { return ended != never && outcome_of(code) == expected; }
};

// A summary of the attempts that ended in one period.
struct figures {
    double goodput = 0;  // The weight of the timely successes per second.
    duration median{}, p99{};
    u64 ended = 0, timely = 0, rejected = 0, unknown = 0;

    double share(u64 count) const {
        return static_cast<double>(count) / static_cast<double>(std::max<u64>(ended, 1));
    }
};

inline double in_seconds(duration time) { return static_cast<double>(time.ns) / 1e9; }
inline double in_milliseconds(duration time) { return static_cast<double>(time.ns) / 1e6; }

struct load {
    load_plan plan;
    std::vector<const attempt*> attempts{};
    u64 commands = 0, open = 0;

    bool is_timely(const attempt& one) const {
        return one.has(outcome::done) && one.ended - one.began <= plan.timeout;
    }
    figures between(instant from, instant to) const {
        figures sum;
        std::vector<duration> latencies;
        for (const attempt* each : attempts) {
            if (each->ended < from || each->ended > to || each->ended == never) continue;
            ++sum.ended;
            // A command that expires before it has been sent also fails with `busy`.
            sum.rejected += each->code == errc::busy && each->ended - each->began < plan.timeout;
            sum.unknown += each->has(outcome::unknown);
            if (!is_timely(*each)) continue;
            sum.goodput += each->weight / in_seconds(to - from);
            latencies.push_back(each->ended - each->began);
        }
        std::ranges::sort(latencies);
        sum.timely = latencies.size();
        if (latencies.empty()) return sum;
        sum.median = latencies[latencies.size() / 2];
        sum.p99 = latencies[latencies.size() * 99 / 100];
        return sum;
    }
    // Returns the longest time for which an attempt has stayed open after its timeout.
    duration lateness(instant now) const {
        duration longest{};
        for (const attempt* each : attempts)
            longest = std::max(longest, std::min(each->ended, now) - each->began - plan.timeout);
        return longest;
    }
    // Returns the earliest multiple of 100 ms after the first attempt such that, in every later
    // second, 99% of the attempts that began in that second succeeded in time.
    duration time_to_recover() const {
        constexpr duration step = milliseconds(100);
        const instant start = attempts.front()->began;
        duration recovered{};
        for (duration offset{}; start + offset <= attempts.back()->began; offset = offset + step) {
            u64 all = 0, failed = 0;
            for (const attempt* each : attempts) {
                const duration since = each->began - start - offset;
                if (since < duration{} || since >= seconds(1)) continue;
                ++all;
                failed += !is_timely(*each);
            }
            if (failed * 100 > all) recovered = offset + step;
        }
        return recovered;
    }
};

}  // namespace goodput_tests
