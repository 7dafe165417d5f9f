#pragma once
// Delays a save on a full disk until the deletes pause. A save after the first delete would write
// the whole old state, and the save that frees space would have to wait for it. Event loop only.

#include <algorithm>
#include <utility>

#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class save_delay {
public:
    /// Returns true if the save should wait. The log has grown by `growth` bytes since the last
    /// save, which took `save_time`. Further growth extends the delay, up to a limit.
    bool applies(u64 growth, duration save_time, instant now) noexcept {
        if (std::exchange(growth_, growth) != growth) {
            const duration pause = std::min(save_time / 16, seconds(1));
            limit_ = earliest(limit_, now + pause * 8);
            ends_at_ = earliest(limit_, now + pause);
        }
        return ends_at_ != never && now < ends_at_;
    }
    /// Returns true once when the delay has ended.
    bool take_end(instant now) noexcept {
        if (now < ends_at_) return false;
        ends_at_ = never;
        return true;
    }
    /// Lets the next delay have its full length.
    void reset_limit() noexcept { limit_ = never; }
    instant deadline() const noexcept { return ends_at_; }

private:
    u64 growth_ = 0;
    instant ends_at_ = never, limit_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
