#pragma once
// Decides when the log writes and syncs a mark, the empty frame header which proves that the last
// frame was durable. Without that proof, recovery would mistake corruption of an acknowledged frame
// for a torn write, and discard the frame.
//
// Invariant: every frame leaves a mark owed, and every mark leaves a sync owed one second later.
// Neither is part of a commit, so that no acknowledgement waits for its own mark.

#include <raftkit/base/assert.hpp>
#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Frames are timed by the engine's clock and marks by the runner's, whose epoch may differ.
class sync_marks {
public:
    static constexpr duration sync_delay = seconds(1);
    /// A direct write blocks, so a busy log writes no marks between its frames.
    static constexpr duration direct_write_delay = milliseconds(2);

    void on_frame_written(instant engine_now) noexcept {
        owes_mark_ = true;
        frame_at_ = engine_now;
    }
    bool owes_mark() const noexcept { return owes_mark_; }
    /// Returns true if no frame has been written for a second, by the engine's clock.
    bool is_idle(instant engine_now) const noexcept { return engine_now >= frame_at_ + sync_delay; }
    /// Returns the earliest time, by the engine's clock, for writing the mark with a direct write.
    instant direct_write_at() const noexcept {
        RAFTKIT_ASSERT(owes_mark_);
        return frame_at_ + direct_write_delay;
    }
    void on_mark_written(instant runner_now) noexcept {
        RAFTKIT_ASSERT(owes_mark_);
        owes_mark_ = false;
        sync_at_ = runner_now + sync_delay;
    }

    /// Returns the time at which the mark must be synced, by the runner's clock, or `never`.
    instant sync_at() const noexcept { return sync_at_; }
    bool sync_is_due(instant runner_now) const noexcept {
        return sync_at_ != never && runner_now >= sync_at_;
    }
    void on_mark_synced() noexcept {
        RAFTKIT_ASSERT(sync_at_ != never);
        sync_at_ = never;
    }

private:
    bool owes_mark_ = false;
    instant frame_at_{};
    instant sync_at_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
