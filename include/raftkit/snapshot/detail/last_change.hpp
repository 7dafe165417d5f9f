#pragma once
// An image that defines at() may be older than its state machine. The tools that replay a log use
// this class so that they never label such an image with an index whose state it lacks.

#include <raftkit/port/detail/clock_entry.hpp>
#include <raftkit/snapshot/replacement.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class last_change {
public:
    /// Records entries that the state machine has applied.
    void record(const run_view& entries) noexcept {
        for (const entry_view each : entries) {
            if (each.kind == entry_kind::command || clock_entry::matches(each))
                index_ = each.at.index;
            if (each.kind != entry_kind::replacement) continue;
            // A state from replace_state() has the position of the first entry that carried it.
            const result<replacement_part> part = decode_replacement(each.body);
            if (part && part->step == replace_step::begin) replacement_ = each.at.index;
            if (part && part->step == replace_step::commit) index_ = replacement_;
        }
    }

    /// Captures an image, and fails with `not_applied` if the image lacks a recorded change.
    template <class Machine>
    result<image_of<Machine>> capture(Machine& machine) const {
        result<image_of<Machine>> image = machine.capture();
        if (!image) return image;
        if (const auto at = detail::position_of(*image); at && at->index < index_)
            return error{errc::not_applied, 0, snapshot_errors.image_lags, at->index.value};
        return image;
    }

private:
    index_t index_, replacement_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
