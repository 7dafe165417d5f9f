#pragma once
// Remembers the last request of each client that was rejected for overload. The table would reject
// the `in_order` requests that follow it, but only after they had used the disks and the links.
// Sessions share a few slots. A forgotten rejection costs log entries, and never correctness.

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/port/request_key.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class rejected_requests {
public:
    /// Returns the error for the request `id`. `why` is the decision of the admission rule.
    error decide(const any_member::request_key& id, error why) {
        if (!id.in_order || id.settles || (!why && slots_.empty())) return why;
        if (slots_.empty()) slots_.resize(slot_count);
        const u32 session = crc32c(as_bytes(id.session));
        slot& last = slots_[session % slot_count];
        const bool is_known = last.session == session;
        if (!why && is_known && id.number == last.number + 1 && id.answered < id.number)
            why = {errc::busy, 0, request_errors.previous_pending};
        if (why) last = {session, id.number};
        if (!why && is_known) last = {};
        return why;
    }

private:
    static constexpr u32 slot_count = 256;

    struct slot {
        u32 session = 0;  // The checksum of its name.
        u64 number = 0;
    };

    lean_vector<slot> slots_;  // Empty until the first rejection.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
