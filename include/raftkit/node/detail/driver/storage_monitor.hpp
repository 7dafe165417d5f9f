#pragma once
// Acts on what a durable state machine reports about its storage. During a shortage the node
// rejects commands and times the retries. After corruption it gives up leadership, and fetches the
// state from the leader if the corruption policy allows that. Event loop only.
//
// Invariant: the state is discarded only while another member leads, as in corrupt_state.hpp.

#include <utility>

#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/node/detail/apply/storage_keeper.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/node/startup/recovered.hpp>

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
        if (keeper_.corruption && !corruption_) report(keeper_.corruption, corruption_policy);
        if (!keeper_.corruption) corruption_.reset();
        parts_.troubles.has_corrupt_storage = bool(corruption_);
        const duration repair_timeout = parts_.options.election_timeout_max * (repairs_ ? 10 : 0);
        stop_at_ = keeper_.has_lost_state ? earliest(stop_at_, parts_.now + repair_timeout) : never;
        if (keeper_.shortage || keeper_.is_reclaiming() || corruption_ || keeper_.flush_target)
            check_at_ = earliest(check_at_, parts_.now + parts_.options.heartbeat_interval * 2);
    }

    /// Returns an error if the node can neither apply entries nor be repaired, and must stop.
    error advance() {
        if (parts_.now >= check_at_) {
            check_at_ = never;
            parts_.queue.ask_storage(storage_keeper::recheck);
            parts_.queue.expire_reads(parts_.now);
        }
        if (!corruption_ || parts_.core->status().needs_install) return {};
        if (parts_.leads() && parts_.now >= transfer_at_) transfer_leadership();
        if (repairs_ && !parts_.closing && parts_.core->discard_state()) {
            parts_.queue.mark_machine_lost();
        } else if (parts_.now >= stop_at_) {
            return about({errc::corrupt, 0, checkpoint_errors.state_corrupt}, corruption_->file);
        }
        return {};
    }
    instant deadline() const noexcept { return check_at_; }

private:
    [[gnu::cold]] void report(error why, const auto& corruption_policy) {
        const index_t at = parts_.core->applied();
        const std::string subject = subject_of(why);
        corruption_.reset(new damage{damaged_part::snapshot, at, at, 0,
                                     checkpoint_errors.state_corrupt.where,
                                     subject.empty() ? why.where : subject});
        repairs_ = parts_.keeps_snapshots && corruption_policy.wants_repair(*corruption_) &&
                   others_vote(parts_.core->members(), parts_.self.self);
        const auto verdict = repairs_ ? damage_verdict::repair : damage_verdict::refuse;
        parts_.notify(damage_found{*corruption_, verdict});
    }

    // Leadership must not circulate among members whose states are all corrupt.
    void transfer_leadership() noexcept {
        constexpr auto why = core::transfer_reason::corrupt_state;
        const successor next = parts_.succession.choose(why, [this](const successor& voter) {
            return voter.is_dependable || stop_at_ != never;
        });
        if (next.id && parts_.succession.transfer(why, next.id))
            transfer_at_ = parts_.now + parts_.options.election_timeout_min * 2;
    }

    Parts& parts_;
    storage_keeper keeper_;
    owned<damage> corruption_;
    bool repairs_ = false;
    instant check_at_ = never, stop_at_ = never, transfer_at_ = core::long_ago;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
