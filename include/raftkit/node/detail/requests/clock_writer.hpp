#pragma once
// Appends the clock entries that advance the replicated clock (port/detail/clock_entry.hpp).
//
// Invariant: the intervals in the log's clock entries never overlap in real time. Each is measured
// by one leader with its monotonic clock, and a later leader starts measuring only after its
// election. The replicated clock therefore never runs faster than real time. Event loop only.

#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// A command needs no new clock entry if the last one is younger than this.
inline constexpr duration clock_resolution = milliseconds(1);

/// Returns true if clock entries may be appended. The latest configuration decides, committed or
/// not, because a member without timers stops before it stores anything after that configuration.
inline bool timers_enabled(const node_state& state) noexcept {
    return state.machine_has_timers && (state.core->members().traits & core::trait_timers) != 0;
}

/// Appends a clock entry, unless the last one of this term is younger than `age_max`.
template <class Admission>
error append_clock_entry(node_state& state, Admission& admission, duration age_max) noexcept {
    // `state.now` may be older than the command that follows, whose lease would then be too short.
    const instant now = state.read_clock();
    appended_clock& last = state.last_clock;
    const bool continues = last.at.term == state.core->term();
    const duration elapsed = continues ? std::max(now - last.reading, duration{}) : duration{};
    if (continues && elapsed < age_max) return {};

    std::byte body[clock_entry::bytes];
    clock_entry{elapsed, now}.encode(body);
    // The timestamp keeps a point-in-time restore to an earlier time from including this entry.
    const i64 unix_ns = state.clocks.unix_ns != nullptr ? state.clocks.unix_ns() : 0;
    const result<log_id> at = state.core->propose(entry_kind::barrier, body, unix_ns);
    if (!at) return at.why();
    admission.add_to_batch(record_bytes(clock_entry::bytes + record_stamp_bytes));
    last = {*at, continues ? last.reading + elapsed : now};
    return {};
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
