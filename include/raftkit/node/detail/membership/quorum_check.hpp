#pragma once
// Delays a change of the voters until a majority of the new voters has answered a fresh
// heartbeat round. Earlier replies do not show that a voter has just frozen. If that voter stays
// silent for an election timeout, the core rejects the change.
//
// Invariant: the round began after the first attempt for the change, in the current term.

#include <string_view>
#include <utility>

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class quorum_check {
public:
    /// Proposes `next`. While is_pending() is true afterwards, the caller must repeat the call, or
    /// else discard this object.
    result<log_id> propose(core::consensus& raft, const configuration& next) noexcept {
        if (std::exchange(term_, raft.term()) != raft.term()) round_ = no_round;
        const result<log_id> at = raft.change_members_after(next, round_);
        if (at || std::string_view(at.why().where) != core_errors.round_pending.where) {
            round_ = no_round;
        } else if (round_ == no_round) {
            round_ = raft.begin_round();
        }
        return at;
    }
    bool is_pending() const noexcept { return round_ != no_round; }

private:
    static constexpr u64 no_round = ~u64{0};  // No voter has answered this round.

    term_t term_;
    u64 round_ = no_round;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
