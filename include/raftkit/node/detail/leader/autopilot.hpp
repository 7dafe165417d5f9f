#pragma once
// What a leader does about members by itself (README.md). It decides from the list and from what
// it hears, so the next leader goes on. The first row that holds, one change a `care.steady`:
//
//   a change is open, or most voters are silent                          nothing
//   another directory asks to return at a silent voter's own address     remove it; it is `away`
//   who is away is no member, and the voters know that                   add it as a learner
//   a learner that is away, or stands by for one, keeps up               promote it
//   a voter is gone, and a learner that stands by keeps up               one change: in and out
//
// Raft context only.

#include <raftkit/node/parts.hpp>
#include <raftkit/node/status.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class steward {
public:
    steward(Parts& parts, const core::peer_programs& others) noexcept
        : parts_(parts), others_(others) {}
    steward(steward&&) = delete;

    // We dialled a member's address, and another directory answered there.
    void met_stranger(node_id id, u64 incarnation) noexcept {
        watched* known = watch_of(id);
        if (known == nullptr || !core::asks_to_return(incarnation)) return;
        known->returning = incarnation;
        known->met_at = parts_.now;
    }
    // A member knows this node by an earlier directory.
    void refused_by(node_id id) noexcept { unknown_to_ = id; }
    void describe(node_status& into) const noexcept;

    // The rest requires that the core has started.
    void advance() noexcept {
        if (parts_.now >= look_at_) look();
    }

private:
    using wait = member_care::wait;
    struct watched {
        node_id id;
        instant silent_since = never, keeps_up_since = never, rejects_us_since = never;
        u64 returning = 0;
        instant met_at{};
    };

    watched* watch_of(node_id id) noexcept {
        watched* found = first_where(watched_, [id](const watched& each) { return each.id == id; });
        return found != watched_.end() ? found : nullptr;
    }
    bool for_at_least(instant since, duration time) const noexcept {
        return since != never && parts_.now - since >= time;
    }
    bool waits(wait what, node_id id) noexcept {
        if (waits_.waits_for == wait::nothing) waits_ = {what, id};
        return false;
    }
    [[gnu::cold]] void look() noexcept;
    bool watch(const core::status& now) noexcept;
    node_id next_in_turn(const configuration& now) const noexcept;
    // Each is true if it is the one to act, now or when `steady` has passed.
    bool remove_emptied(const configuration& now) noexcept;
    bool add_away(const configuration& now) noexcept;
    bool promote(const configuration& now) noexcept;
    bool replace_gone(const configuration& now) noexcept;
    node_id standing_by(const configuration& now) noexcept;
    bool act(configuration next, core::member_cared what) noexcept;

    Parts& parts_;
    const core::peer_programs& others_;
    instant look_at_{}, acted_at_{};
    term_t term_;
    index_t had_;  // committed at the last look
    lean_vector<watched> watched_;
    node_id unknown_to_;
    member_care::status waits_;
};

template <class Parts>
void steward<Parts>::look() noexcept {
    look_at_ = parts_.now + parts_.options.heartbeat_interval;
    waits_ = {};
    watched_.reserve(parts_.core->members().members.size());  // not later, between two entries
    const node_id refuser = std::exchange(unknown_to_, {});
    if (!parts_.core->leads() || parts_.closing) return watched_.clear();
    const core::status& status = parts_.core->status();
    const configuration& now = parts_.core->members();
    if (std::exchange(term_, status.term) != status.term) {
        watched_.clear();
        acted_at_ = parts_.now;
    }
    const bool majority = watch(status);
    if (now.joint || now.index > status.commit || !status.serving_reads) return;
    if (!majority) return void(waits(wait::majority, {}));
    // A member of version 0.2 that missed our replacement rejects us until another leader informs
    // it. Later versions reject us once, and then follow.
    const bool cares =
        parts_.options.care.takes_back || core::asks_to_return(parts_.self.incarnation);
    watched* rejecter = watch_of(refuser);
    if (rejecter != nullptr)
        rejecter->rejects_us_since = earliest(rejecter->rejects_us_since, parts_.now);
    if (cares && rejecter != nullptr &&
        for_at_least(rejecter->rejects_us_since, parts_.options.election_timeout_max) &&
        for_at_least(acted_at_, parts_.options.care.steady)) {
        if (const node_id next = next_in_turn(now)) {
            acted_at_ = parts_.now;
            return void(parts_.core->transfer_to(next));
        }
    }
    (void)(remove_emptied(now) || add_away(now) || promote(now) || replace_gone(now));
}

// True if most voters answer. Under load nobody has the whole log: what was committed a heartbeat
// ago will do.
template <class Parts>
bool steward<Parts>::watch(const core::status& now) noexcept {
    watched_.erase_if(
        [this](const watched& each) { return parts_.core->members().find(each.id) == nullptr; });
    u32 voters = 1, answering = 1;
    for (u32 at = 0; at < now.peer_count; ++at) {
        const core::peer_status& peer = now.peers[at];
        if (peer.role == member_role::none) continue;
        watched* known = watch_of(peer.id);
        watched& one = known != nullptr ? *known : watched_.push_back({peer.id});
        const bool near = peer.match >= had_ || peer.lag <= parts_.options.promotion_lag_max;
        const bool keeps_up = peer.active && near && peer.match >= parts_.core->members().index;
        // Its first answer to a new list may be on its way.
        if (!peer.active || !near) one.keeps_up_since = never;
        if (keeps_up) one.keeps_up_since = earliest(one.keeps_up_since, parts_.now);
        one.silent_since = peer.active ? never : earliest(one.silent_since, parts_.now);
        if (peer.active) one.rejects_us_since = never;
        voters += peer.role == member_role::voter;
        answering += peer.role == member_role::voter && peer.active;
    }
    had_ = now.commit;
    return answering > voters / 2;
}

// Upwards by id, and round: two that are both refused would otherwise choose each other for ever.
template <class Parts>
node_id steward<Parts>::next_in_turn(const configuration& now) const noexcept {
    const auto distance = [this](node_id id) { return id.value - parts_.self.self.value; };
    node_id next;
    for (const watched& each : watched_) {
        const bool may_lead = now.find(each.id)->role == member_role::voter;
        if (!may_lead || each.keeps_up_since == never) continue;
        if (!next || distance(each.id) < distance(next)) next = each.id;
    }
    return next;
}

template <class Parts>
bool steward<Parts>::remove_emptied(const configuration& now) noexcept {
    const member_care::options& care = parts_.options.care;
    for (const watched& each : watched_) {
        const member& old = *now.find(each.id);
        const bool to_vote = old.role == member_role::voter || core::find_away(now, each.id);
        const bool asks = each.returning != 0 && !same_directory(each.returning, old.incarnation) &&
                          parts_.now - each.met_at < std::max(care.return_after, seconds(30));
        if (!to_vote || !asks) continue;
        if (!care.takes_back || now.level == 1)
            return waits(care.takes_back ? wait::level : wait::option, each.id);
        // The request must be recent: the node may have been stopped to get its own disk back.
        const bool still_asks = parts_.now - each.met_at < parts_.options.election_timeout_min;
        if (!for_at_least(each.silent_since, care.return_after) || !still_asks) {
            waits(wait::silence, each.id);
            continue;
        }
        configuration next = now;
        core::remove_member(next, each.id);
        next.away.push_back({each.id, member_role::voter, {}, each.returning, old.address});
        return act(std::move(next), {core::care_step::removed, each.id});
    }
    return false;
}

// Who has not heard of the removal would refuse the new directory.
template <class Parts>
bool steward<Parts>::add_away(const configuration& now) noexcept {
    const core::status& status = parts_.core->status();
    for (const member& each : now.away) {
        if (now.find(each.id) != nullptr) continue;
        waits(wait::removal, each.id);
        for (u32 at = 0; at < status.peer_count; ++at) {
            const core::peer_status& peer = status.peers[at];
            const bool behind =
                peer.role == member_role::voter && peer.active && peer.match < now.index;
            if (behind || peer.id == each.id) return false;  // or its old life is still told
        }
        configuration next = now;
        next.members.push_back({each.id, member_role::learner, {}, each.incarnation, each.address});
        return act(std::move(next), {core::care_step::added, each.id});
    }
    return false;
}

// A place that an operator has made is for that id alone.
template <class Parts>
bool steward<Parts>::promote(const configuration& now) noexcept {
    for (const member& each : now.away) {
        const watched* own = watch_of(each.id);
        const bool ready =
            own != nullptr && for_at_least(own->keeps_up_since, parts_.options.care.steady);
        const bool open_to_others =
            parts_.options.care.promotes && core::asks_to_return(each.incarnation);
        const node_id next_voter = ready ? each.id : open_to_others ? standing_by(now) : node_id{};
        if (!next_voter) {
            waits(wait::catching_up, each.id);
            continue;
        }
        configuration next = now;
        drop_few(next.away, [&](const member& row) { return row.id == each.id; });
        core::set_role(next, next_voter, member_role::voter);
        return act(std::move(next), {core::care_step::promoted, next_voter});
    }
    return false;
}

template <class Parts>
bool steward<Parts>::replace_gone(const configuration& now) noexcept {
    const duration after = parts_.options.care.replaces_after;
    for (const watched& each : watched_) {
        if (after.ns == 0 || !now.votes(each.id) || !for_at_least(each.silent_since, after))
            continue;
        const node_id fresh = standing_by(now);
        if (!fresh) return waits(wait::stand_by, each.id);
        configuration next = now;
        core::remove_member(next, each.id);
        core::set_role(next, fresh, member_role::voter);
        return act(std::move(next), {core::care_step::replaced, fresh, each.id});
    }
    return false;
}

template <class Parts>
node_id steward<Parts>::standing_by(const configuration& now) noexcept {
    for (const watched& each : watched_) {
        const core::about* program = others_.running_at(each.id);
        const bool spare = program != nullptr && program->wants_vote && !now.votes(each.id) &&
                           core::find_away(now, each.id) == nullptr;
        if (spare && for_at_least(each.keeps_up_since, parts_.options.care.steady)) return each.id;
    }
    return {};
}

// The core has the last word, as for an operator. What it refuses leaves the turn to the next row.
template <class Parts>
bool steward<Parts>::act(configuration next, core::member_cared what) noexcept {
    if (!for_at_least(acted_at_, parts_.options.care.steady)) return true;
    if (!parts_.core->change_members(std::move(next))) return false;
    acted_at_ = parts_.now;
    parts_.notify(what);
    return true;
}

template <class Parts>
void steward<Parts>::describe(node_status& into) const noexcept {
    if (!parts_.core) return;
    const configuration& now = parts_.core->members();
    into.voters_away = static_cast<u32>(now.away.size());
    if (parts_.core->leads()) into.care = waits_;
    if (now.members.empty() && core::asks_to_return(parts_.self.incarnation))
        into.care = {wait::taken_back, parts_.self.self};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
