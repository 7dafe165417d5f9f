#pragma once
// Spreads the messages of a bounded window over a round trip.
//
// A sender that emits a message whenever it has something to send can fill its window in a fraction
// of a long round trip. New work then waits for the first reply, up to a whole round trip. A sender
// that slows down as its window fills sends fewer, larger messages and never runs out of slots.

#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Returns the earliest time for the next message, given the send times of the `oldest` and the
/// `newest` unanswered message. `free_slots` must not be 0.
///
/// Under constant load, the unanswered messages span one round trip. The window then settles at
/// half of its slots, and a message is delayed by at most 2 × round-trip time / slots.
constexpr instant paced_send_time(instant oldest, instant newest, u64 free_slots) noexcept {
    return newest + (newest - oldest) / static_cast<i64>(free_slots);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
