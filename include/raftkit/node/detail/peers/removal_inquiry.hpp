#pragma once
// Lets a hosted replica find out that it has been removed, even if its host was down at the time.
// A replica that hears from no leader asks the members that it knows. The inquiry is a ReadIndex
// request with a reserved number, which a host of version 0.3 answers without confirming anything.
//
// Invariant: no quorum needs a replica whose removal is confirmed, so its data may be deleted.
// Proof: a committed configuration omits the replica, and the replica stores no later one. If a
// leader has added it again, it is still a learner, because only a learner that stores the latest
// configuration is promoted.

#include <optional>

#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class removal_inquiry {
public:
    static constexpr u64 number = ~u64{0};

    explicit removal_inquiry(const node_state& state) noexcept : state_(state) {}

    /// Sends the inquiries that are due. `leader_heard_at` is the time of the last message from a
    /// leader. The election timer causes the polls, so the inquiry needs no deadline of its own.
    void advance(instant leader_heard_at, auto& peers) noexcept {
        const duration interval = state_.options.election_timeout_max;
        const bool has_heard = std::exchange(leader_heard_at_, leader_heard_at) != leader_heard_at;
        if (has_heard || state_.leads() || ask_at_ == never) {
            ask_at_ = state_.now + interval;
            is_asking_ = false;
            omitted_at_ = {};
        }
        if (state_.now < ask_at_ || is_confirmed()) return;
        ask_at_ = state_.now + interval;
        is_asking_ = true;
        for (const member& each : state_.core->members().members) {
            if (each.id != state_.self.self) peers.send(each.id, core::read_ask{number, false});
        }
    }

    /// Returns the reply to an inquiry of `sender`, if this node knows that `sender` is no member.
    std::optional<core::read_tell> reply_to(node_id sender) const noexcept {
        if (!state_.core || !state_.core->membership_is_current()) return std::nullopt;
        const configuration& latest = state_.core->members();
        // Until a removal is committed, an election can still need the vote of `sender`.
        if (latest.index > state_.core->commit()) return std::nullopt;
        if (latest.find(sender) != nullptr || core::find_away(latest, sender) != nullptr)
            return std::nullopt;
        return core::read_tell{number, state_.core->commit(), {}, errc::not_member};
    }

    /// Handles a reply from a node of this node's history.
    void on_reply(const core::read_tell& reply) noexcept {
        if (is_asking_ && reply.status == errc::not_member && omitted_at_ < reply.index)
            omitted_at_ = reply.index;
    }

    bool is_confirmed() const noexcept {
        return omitted_at_ && state_.core && state_.core->members().index <= omitted_at_;
    }

private:
    const node_state& state_;
    instant leader_heard_at_ = never, ask_at_ = never;
    index_t omitted_at_;  // A committed index whose configuration omits this node, or 0.
    bool is_asking_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
