#pragma once
// Membership changes as an algebra: current -> joint -> next (Raft §6, joint consensus). Every
// change takes this one path, whether it adds a learner or replaces every voter.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/errors/core.hpp>
#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/core/configuration.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// Why change_members() refuses what it can be forced to do; `detail`: how many voters are missing.
// An array, so that `where` can be compared with it.
inline constexpr auto& no_majority_answers = detail::no_quorum_where;

inline void sort_by_id(configuration& of) noexcept {
    for (auto* list : {&of.members, &of.away}) {
        detail::sort_few(list->data(), list->size(),
                         [](const member& a, const member& b) { return a.id < b.id; });
    }
}

inline const member* find_away(const configuration& in, node_id id) noexcept {
    for (const member& each : in.away) {
        if (each.id == id) return &each;
    }
    return nullptr;
}

inline bool is_only_voter(const configuration& members, node_id who) noexcept {
    return !detail::some_of(members.members, [&](const member& each) {
        return members.votes(each.id) != (each.id == who);
    });
}

inline void remove_member(configuration& from, node_id id) noexcept {
    detail::drop_few(from.members, [id](const member& each) { return each.id == id; });
    detail::drop_few(from.away, [id](const member& each) { return each.id == id; });
}
inline void set_role(configuration& in, node_id id, member_role role) noexcept {
    for (member& each : in.members) each.role = each.id == id ? role : each.role;
}

// Who votes has arrived. Whom somebody removes, and says nothing new of, is not to come back.
inline void settle_away(const configuration& current, configuration& next) noexcept {
    detail::drop_few(next.away, [&](const member& each) {
        if (const member* stays = next.find(each.id)) return stays->role == member_role::voter;
        return current.find(each.id) != nullptr && detail::is_among(each, current.away);
    });
}

// The joint configuration between `current` and `next`. A member without a given incarnation or
// address keeps the one it has. Requires: current is not joint.
[[gnu::cold]] inline result<configuration> join(const configuration& current,
                                                configuration next) noexcept {
    RAFTKIT_ASSERT(!current.joint);
    const auto invalid = [](const char* why) { return error{errc::invalid_change, 0, why}; };
    next.joint = false;
    // A list that was made by hand says nothing of the level.
    next.level = std::max(next.level, current.level);
    next.commands = std::max(next.commands, current.commands);
    next.traits |= current.traits;
    if (next.members.size() + next.away.size() <= peers_max) {  // else it is refused
        sort_by_id(next);
        settle_away(current, next);
    }
    for (member& each : next.members) each.old_role = member_role::none;
    if (const error why = check_configuration(next)) return why;

    configuration joint;
    joint.joint = true;
    copy_level(next, joint);
    joint.away = next.away;
    bool changed = next.members.size() != current.members.size() || !same_level(next, current) ||
                   next.away != current.away;
    for (member each : next.members) {
        const member* now = current.find(each.id);
        if (now == nullptr && each.role == member_role::voter) {
            return invalid(detail::membership_errors.add_as_learner);
        }
        if (now != nullptr) {
            each.old_role = now->role;
            if (each.incarnation == 0) each.incarnation = now->incarnation;
            if (each.address.empty()) each.address = now->address;
        }
        changed |= now == nullptr || now->role != each.role || now->address != each.address ||
                   now->incarnation != each.incarnation;
        joint.members.push_back(std::move(each));
    }
    if (!changed) return invalid(detail::membership_errors.unchanged);
    for (const member& each : current.members) {
        if (next.find(each.id) != nullptr) continue;
        member leaving = each;
        leaving.old_role = each.role;
        leaving.role = member_role::none;
        joint.members.push_back(std::move(leaving));
    }
    sort_by_id(joint);
    if (const error why = check_configuration(joint)) return why;
    return joint;
}

// What a committed joint configuration turns into. Requires: joint.
inline configuration leave(const configuration& joint) noexcept {
    RAFTKIT_ASSERT(joint.joint);
    configuration next;
    copy_level(joint, next);
    next.away = joint.away;
    for (member each : joint.members) {
        if (each.role == member_role::none) continue;
        each.old_role = member_role::none;
        next.members.push_back(std::move(each));
    }
    return next;
}

}  // namespace core

RAFTKIT_NAMESPACE_END
