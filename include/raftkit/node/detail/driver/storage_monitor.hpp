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
        if (std::exchange(keeper_.may_grow, false)) parts_.space.renew_state_growth();
        if (std::exchange(keeper_.has_compacted, false)) {
            parts_.space.on_state_compacted();
            compacted_at_ = parts_.now;
        }
        parts_.corruption.on_storage_checked(keeper_.corruption, keeper_.has_lost_state,
                                             corruption_policy);
        if (keeper_.shortage || keeper_.is_reclaiming() || keeper_.corruption ||
            keeper_.flush_target)
            check_at_ = earliest(check_at_, parts_.now + parts_.options.heartbeat_interval * 2);
    }

    /// Asks the state machine to check its storage again, if that is due.
    void advance(const auto& snapshots) {
        if (parts_.now < check_at_) return;
        check_at_ = never;
        parts_.queue.ask_storage(storage_keeper::recheck);
        parts_.queue.expire_reads(parts_.now);
        // While an old snapshot links replaced files, a compaction would write a third copy of the
        // state. The wait for that snapshot is limited, because a save or a transfer may hang.
        if (!snapshots.will_release_files() || parts_.now >= compacted_at_ + release_timeout)
            parts_.queue.ask_storage(storage_keeper::compact);
    }
    instant deadline() const noexcept { return check_at_; }

private:
    static constexpr duration release_timeout = minutes(1);

    Parts& parts_;
    storage_keeper keeper_;
    instant check_at_ = never, compacted_at_ = core::long_ago;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
