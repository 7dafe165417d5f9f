#pragma once
// A leader that is not well gives the lead to a voter that is. It uses no thresholds of latency and
// asks nobody: it compares itself with the others.
//
//   what it sees                                             what it does
//   the others stored, an election timeout ago, what is      hands over to the follower that knows
//   still not stable here: its disk is slower, or hangs      most; steps down if that does not end
//   its log has had no room for a request for a second       hands over to the voter that led
//   longest
//                                                            ago, seldom: perhaps all disks are
//                                                            full
//
// Either way its own campaigns come late for a minute, so that it leads again only if nobody else
// can. Raft context only.

#include <utility>

#include <raftkit/node/parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class unwell_leader {
public:
    explicit unwell_leader(Parts& parts) noexcept : parts_(parts) {}
    unwell_leader(unwell_leader&&) = delete;

    // Requires: the core has started. `has_room(bytes) -> bool`: in the log.
    template <class HasRoom>
    void advance(HasRoom&& has_room) noexcept;
    // A request was refused, because the log has no room for that much.
    void refused(u64 bytes) noexcept;
    // Why the lead was given up, if it was by this; asked once, when the role has changed.
    error role_changed(const role_change& now);

private:
    // Between two attempts; longer after each, until it rests.
    struct patience {
        duration last{};
        instant until{};
        void begin(instant now, duration first, duration most) noexcept {
            last = last.ns == 0 ? first : std::min(last * 2, most);
            until = now + last;
        }
        void end() noexcept { *this = {}; }
    };

    void mind_disk(const core::status& now) noexcept;
    void mind_room(const core::status& now) noexcept;
    node_id led_longest_ago(const core::status& now) const noexcept;
    void hand_over(node_id to, error why) noexcept;

    Parts& parts_;
    error why_;  // of the hand-over that runs, or of the last one

    index_t others_have_, had_;  // committed and stable `since_`; 0: everything was stored here
    instant since_{};
    bool transfer_begun_ = false;  // somebody was asked to take over, for the disk
    patience slow_;

    u64 wanted_bytes_ = 0;  // the least that there was no room for; 0: nothing was refused
    instant look_at_{};     // whether there is room by now
    patience full_;
    detail::lean_vector<std::pair<node_id, term_t>>
        led_;          // the last term of each that this node saw
    index_t left_at_;  // last entry and term when the lead was given up for room
    term_t left_in_;
};

template <class Parts>
template <class HasRoom>
void unwell_leader<Parts>::advance(HasRoom&& has_room) noexcept {
    if (!parts_.core->leads() || parts_.closing) return;
    const core::status& now = parts_.core->status();
    if (!now.transfer_target && !transfer_begun_) why_ = {};  // nobody took over
    mind_disk(now);
    if (wanted_bytes_ == 0 || parts_.now < look_at_) return;
    look_at_ = parts_.now + parts_.options.heartbeat_interval;
    if (!has_room(wanted_bytes_)) return mind_room(now);
    wanted_bytes_ = 0;
    full_.end();
}

// A leader sends heartbeats and commits by the disks of others while its own hangs; but its machine
// gets only what is stored here, so its clients get no answer, and nobody campaigns.
template <class Parts>
void unwell_leader<Parts>::mind_disk(const core::status& now) noexcept {
    if (now.stable >= others_have_) {
        others_have_ = now.commit > now.stable ? now.commit : index_t{};
        had_ = now.stable;
        since_ = parts_.now;
        transfer_begun_ = false;
        return;
    }
    if (parts_.now < since_ + parts_.options.election_timeout_min || now.transfer_target) return;
    const error why{errc::timed_out, 0, "node: the others store faster than this node's log"};
    if (transfer_begun_) {
        why_ = why;
        return parts_.core->step_aside();
    }
    // A disk that is merely slow may be slow everywhere soon; one that hangs can't wait.
    if (had_ != now.stable && parts_.now < slow_.until) return;
    transfer_begun_ = true;
    if (parts_.now > slow_.until + slow_.last) slow_.end();  // it was well for as long as it waited
    slow_.begin(parts_.now, parts_.options.election_timeout_max * 10, minutes(10));
    hand_over({}, why);
}

template <class Parts>
void unwell_leader<Parts>::refused(u64 bytes) noexcept {
    if (wanted_bytes_ == 0) look_at_ = parts_.now + seconds(1);
    wanted_bytes_ = wanted_bytes_ == 0 ? bytes : std::min(wanted_bytes_, bytes);
}

// When all disks are full nothing is appended, so full voters are up to date, too. A lead that went
// round every second would use up, with its terms and votes, the room that each log keeps for them.
template <class Parts>
void unwell_leader<Parts>::mind_room(const core::status& now) noexcept {
    // More than each new leader's first entry was stored since: somebody had room.
    if (now.commit.value > left_at_.value + (now.term.value - left_in_.value)) full_.end();
    if (parts_.now < full_.until || now.transfer_target) return;
    const node_id next = led_longest_ago(now);
    if (!next) return;
    full_.begin(parts_.now, minutes(10), minutes(24 * 60));
    left_at_ = now.last;
    left_in_ = now.term;
    hand_over(next, {errc::no_space, 0, "node: no space for the log"});
}

// Of those with the whole log; 0: nobody has it.
template <class Parts>
node_id unwell_leader<Parts>::led_longest_ago(const core::status& now) const noexcept {
    node_id best;
    term_t best_led;
    for (u32 at = 0; at < now.peer_count; ++at) {
        const core::peer_status& each = now.peers[at];
        const bool fits = each.role == member_role::voter && each.reachable && each.active &&
                          each.match == now.last;
        if (!fits) continue;
        term_t led;
        for (const auto& [id, term] : led_) led = id == each.id ? term : led;
        if (best && led >= best_led) continue;
        best = each.id;
        best_led = led;
    }
    return best;
}

template <class Parts>
void unwell_leader<Parts>::hand_over(node_id to, error why) noexcept {
    if (parts_.core->hand_over(to)) why_ = why;
}

template <class Parts>
error unwell_leader<Parts>::role_changed(const role_change& now) {
    if (now.leader) {
        led_.erase_if([&](const auto& known) { return known.first == now.leader; });
        if (led_.size() == peers_max) led_.erase(led_.begin());  // who led longest ago
        led_.push_back({now.leader, now.term});
    }
    if (now.role == role_kind::leader) {
        others_have_ = {};
        transfer_begun_ = false;
        wanted_bytes_ = 0;
        why_ = {};
    }
    return std::exchange(why_, error{});
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
