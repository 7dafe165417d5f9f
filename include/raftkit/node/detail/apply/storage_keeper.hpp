#pragma once
// Calls the storage hooks of a durable state machine during the applier's steps, and keeps the
// results for storage_monitor, which reads them on the event loop between two steps.
//
//   healthy ─▶ low: the engine compacts, and the node admits only commands that free space
//      └─────▶ shortage: the reserve is deleted, and the node rejects commands ─▶ reserve restored
//                 └▶ a commit is postponed: the state is hidden until retry_commit() succeeds
//
// Invariant: while a commit is postponed, the state machine receives no call but retry_commit().

#include <utility>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/node/detail/machines/storage_hooks.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class storage_keeper {
public:
    /// The requests of the event loop, which can be combined. `compact` permits a compaction during
    /// the same step's `recheck`.
    enum request : u8 { recheck = 1, flush = 2, close = 4, compact = 8 };

    explicit storage_keeper(const storage_hooks& hooks) noexcept : hooks_(hooks) {}

    /// Retries a postponed commit if that is due, and returns the error of that attempt.
    error begin_step(u8 requests) noexcept {
        is_due_ = (requests & recheck) != 0;
        may_compact_ = (requests & compact) != 0;
        wants_flush_ |= (requests & flush) != 0;
        if ((requests & close) != 0 && !std::exchange(is_closing_, true)) release_reserve();
        if (!is_postponed || !(is_due_ || is_closing_)) return {};
        is_postponed = false;
        return call("retry_commit", hooks_.retry_commit);
    }
    /// Returns true if the node survives `why`, the failure of a commit or else of `apply`.
    bool tolerates(error why, bool is_commit) noexcept {
        if (why.code == errc::corrupt && hooks_.check_storage != nullptr) {
            corruption = why;
            return has_lost_state = true;
        }
        is_postponed =
            is_commit && is_shortage(why) && hooks_.retry_commit != nullptr && !is_closing_;
        if (is_postponed) set_shortage(why);
        return is_postponed;
    }
    /// Checks the storage, and starts a requested flush of the state up to `applied`. Returns an
    /// error if the node must stop.
    error end_step(index_t applied) noexcept {
        if (is_closing_ || hides_state() || (shortage && !is_due_)) return {};
        error why = hooks_.check_storage ? call("check_storage", hooks_.check_storage) : error{};
        corruption = why.code == errc::corrupt ? std::exchange(why, {}) : error{};
        if (why && !is_shortage(why)) return why;
        if (shortage && wanted_bytes_ > margin_bytes) wanted_bytes_ -= wanted_bytes_ / 256;
        const error measured = measure_space();
        set_shortage(why ? why : measured ? measured : grow_reserve());
        if (std::exchange(wants_flush_, false) && hooks_.request_flush != nullptr) {
            call("request_flush", hooks_.request_flush);
            flush_target = applied;
        }
        return {};
    }
    void on_restored() noexcept {
        corruption = {};
        has_lost_state = false;
        may_grow = true;
        flush_target = postponed_at = {};
        reserved_bytes_ = 0;  // The state machine may have used the reserve.
        measured_step_ = compactions_ = ~u64{0};
    }
    bool hides_state() const noexcept { return is_postponed || has_lost_state; }
    /// Returns true while the engine's compactions must be watched.
    bool is_reclaiming() const noexcept { return is_low || is_paused_ || is_compacting_; }

    error shortage, corruption;
    bool is_low = false;         ///< Further data would leave no space for a compaction.
    bool has_compacted = false;  ///< The engine has replaced files while is_reclaiming().
    bool may_grow = false;       ///< A check has found no compaction that new data must wait for.
    bool is_postponed = false;
    bool has_lost_state = false;  ///< Corruption has failed a batch, so no entry can be applied.
    index_t flush_target;         ///< The index that a requested flush has yet to reach, or 0.
    /// The last entry of the latest postponed commit, and the entries that were being applied.
    index_t postponed_at, postponed_first, postponed_last;

private:
    static constexpr u64 margin_bytes = 64U << 10, save_bytes = 1U << 20;

    template <class Result>
    Result call(const char* name, Result (*hook)(void*)) noexcept {
        return call_machine([&] { return hook(hooks_.machine); },
                            [name] { return call_at({}, name, advice::database); });
    }
    void set_shortage(error why) noexcept {
        if (why && !shortage) {
            release_reserve();
            wants_flush_ = true;
        }
        shortage = why;
    }
    // Updates `is_low`. Returns a shortage if not even a snapshot fits beside the reserve.
    error measure_space() noexcept {
        if (hooks_.poll_compaction == nullptr) return {};
        const u64 unflushed = call("unflushed_bytes", hooks_.unflushed_bytes);
        const u64 step = unflushed / (save_bytes / 4);
        if (std::exchange(measured_step_, step) == step && !is_due_) return {};
        // A compaction waits until the node has had time to drop the files that snapshots link.
        using enum compaction_mode;
        const auto mode = !is_low                             ? automatic
                          : may_compact_ && ++low_checks_ > 3 ? reclaim
                                                              : paused;
        const compaction_status engine = hooks_.poll_compaction(hooks_.machine, mode);
        if (is_reclaiming())
            has_compacted |= std::exchange(compactions_, engine.completed) != engine.completed;
        is_compacting_ = engine.is_running;
        const u64 usable = hooks_.free_bytes(hooks_.machine) + reserved_bytes_;
        is_low = usable < wanted_bytes_ + unflushed + engine.bytes_needed + 4 * save_bytes;
        is_paused_ = mode != automatic;
        may_grow |= !is_low || !engine.will_free_space;
        if (!is_low || has_compacted || is_compacting_) low_checks_ = 0;
        if (!is_compacting_ && usable < wanted_bytes_ + save_bytes) return {errc::no_space};
        return {};
    }
    // The wanted size follows the peak. During a shortage it decays towards the current need,
    // because a peak that no longer fits would otherwise block commands for good.
    error grow_reserve() noexcept {
        if (hooks_.resize_reserve == nullptr) return {};
        const u64 needed = call("unflushed_bytes", hooks_.unflushed_bytes);
        if (needed > wanted_bytes_) wanted_bytes_ = needed + needed / 4 + margin_bytes;
        if (reserved_bytes_ == wanted_bytes_) return {};
        const error why = hooks_.resize_reserve(hooks_.machine, wanted_bytes_);
        if (is_shortage(why)) return why;
        reserved_bytes_ = wanted_bytes_;  // The node can work without the file.
        return {};
    }
    void release_reserve() noexcept {
        if (hooks_.resize_reserve != nullptr) (void)hooks_.resize_reserve(hooks_.machine, 0);
        reserved_bytes_ = 0;
    }

    storage_hooks hooks_;
    u64 wanted_bytes_ = 0, reserved_bytes_ = 0;
    u64 measured_step_ = ~u64{0}, compactions_ = ~u64{0}, low_checks_ = 0;
    bool is_compacting_ = false, is_paused_ = false;
    bool is_due_ = false, may_compact_ = false, wants_flush_ = false, is_closing_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
