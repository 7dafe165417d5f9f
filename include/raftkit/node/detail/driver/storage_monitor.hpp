#pragma once
// Acts on what a durable state machine reports about its storage. During a shortage the node
// rejects commands and times the retries. Corruption goes to corrupt_state. Event loop only.

#include <utility>

#include <raftkit/node/detail/apply/storage_keeper.hpp>
#include <raftkit/node/parts.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Parts>
class storage_monitor {
public:
    storage_monitor(Parts& parts, const storage_hooks& hooks) noexcept
        : parts_(parts), keeper_(hooks) {
        parts.queue.use_storage(keeper_);
    }
    storage_monitor(storage_monitor&&) = delete;

    /// Takes the results of a step of the applier.
    void on_step(const auto& corruption_policy) {
        parts_.space.set_state_shortage(keeper_.shortage, keeper_.is_low);
        if (std::exchange(keeper_.has_compacted, false)) parts_.space.on_state_compacted();
        parts_.corruption.on_storage_checked(keeper_.corruption, keeper_.has_lost_state,
                                             corruption_policy);
        if (keeper_.shortage || keeper_.is_reclaiming() || keeper_.corruption ||
            keeper_.flush_target)
            check_at_ = earliest(check_at_, parts_.now + parts_.options.heartbeat_interval * 2);
    }

    /// Asks the state machine to check its storage again, if that is due. While the node
    /// `is_renewing_snapshot`, the old snapshot still holds the files that the last compaction
    /// replaced, so another compaction would need space for a third copy of the state.
    void advance(bool is_renewing_snapshot) {
        if (parts_.now < check_at_) return;
        check_at_ = never;
        parts_.queue.ask_storage(storage_keeper::recheck);
        if (!is_renewing_snapshot) parts_.queue.ask_storage(storage_keeper::compact);
        parts_.queue.expire_reads(parts_.now);
    }
    instant deadline() const noexcept { return check_at_; }

private:
    Parts& parts_;
    storage_keeper keeper_;
    instant check_at_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
