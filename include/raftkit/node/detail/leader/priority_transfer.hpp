#pragma once
// A leader hands over to a voter of a higher priority that has kept up for ten election timeouts.
// If the lead comes back, it waits twice as long before the next time. Raft context only.

#include <raftkit/node/parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class preferred_leader {
public:
    preferred_leader(Parts& parts, const core::peer_programs& others) noexcept
        : parts_(parts), others_(others) {}
    preferred_leader(preferred_leader&&) = delete;

    // Requires: the core has started.
    void advance() noexcept {
        if (parts_.options.priority < 100 && parts_.now >= look_at_) look();
    }

private:
    void look() noexcept;
    node_id best_other(const core::status& now) const noexcept;

    Parts& parts_;
    const core::peer_programs& others_;
    instant look_at_{}, since_{}, again_at_{};
    node_id wanted_;  // since `since_`
    index_t had_;     // committed at the last look
    duration pause_{};
};

template <class Parts>
void preferred_leader<Parts>::look() noexcept {
    look_at_ = parts_.now + parts_.options.heartbeat_interval;
    const core::status& now = parts_.core->status();
    const node_id best = now.serving_reads && !parts_.closing ? best_other(now) : node_id{};
    had_ = now.commit;
    if (std::exchange(wanted_, best) != best) since_ = parts_.now;
    const bool steady = parts_.now - since_ >= parts_.options.election_timeout_min * 10;
    if (!best || !steady || parts_.now < again_at_ || !parts_.core->transfer_to(best)) return;
    const bool rested = parts_.now - again_at_ >= pause_;
    pause_ = rested ? minutes(1) : std::min(pause_ * 2, minutes(24 * 60));
    again_at_ = parts_.now + pause_;
}

// Under load nobody has the whole log at any moment: what was committed a heartbeat ago will do.
template <class Parts>
node_id preferred_leader<Parts>::best_other(const core::status& now) const noexcept {
    node_id best;
    u32 highest = parts_.options.priority;
    for (u32 at = 0; at < now.peer_count; ++at) {
        const core::peer_status& each = now.peers[at];
        const core::about* program = others_.running_at(each.id);
        const bool fits = each.role == member_role::voter && each.active && each.match >= had_;
        if (!fits || program == nullptr || program->priority <= highest) continue;
        best = each.id;
        highest = program->priority;
    }
    return best;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
