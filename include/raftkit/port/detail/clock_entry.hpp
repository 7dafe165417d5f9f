#pragma once
// The log entry that advances the replicated clock, which the timers of a state machine use.
//
// A clock entry is a `barrier` entry with a payload of two little-endian i64 values, `elapsed` and
// `reading`. Nodes without timers, such as witnesses, treat it as any other no-op entry.

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/instant.hpp>
#include <raftkit/core/record.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct clock_entry {
    static constexpr u32 bytes = 16;

    static constexpr bool matches(const entry_view& entry) noexcept {
        return entry.kind == entry_kind::barrier && !entry.body.empty();
    }
    void encode(std::byte (&into)[bytes]) const noexcept {
        store_le(into, elapsed.ns);
        store_le(into + 8, reading.ns);
    }
    /// Returns false if `body` is not a clock entry of this version.
    bool decode(byte_span body) noexcept {
        if (body.size() != bytes) return false;
        elapsed.ns = load_le<i64>(body.data());
        reading.ns = load_le<i64>(body.data() + 8);
        return elapsed.ns >= 0;
    }

    /// The time since the leader's previous clock entry. It is 0 in the first clock entry of a
    /// term, because the monotonic clocks of two processes cannot be compared.
    duration elapsed;
    /// The leader's monotonic clock. Only that leader uses it, to schedule the next clock entry.
    instant reading;
};

/// The timers of a state machine, as of the last entry that it has applied.
struct timer_state {
    instant now;          // The replicated clock.
    instant due = never;  // The result of next_due().
    log_id clock_at;      // The last clock entry that this process has applied.
    instant reading;      // The `reading` of the entry `clock_at`.
    bool fired = false;   // The entry `clock_at` caused a call of on_due().
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
