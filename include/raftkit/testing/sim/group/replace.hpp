#pragma once
// Part of testing/sim/group.hpp, which includes it: the simulated operator, who founds the
// cluster, adds nodes and replaces members as docs/guides/membership.md describes.
//
// The operator knows which disks were exchanged, and can read status() and members() of running
// nodes. Nothing here may read the checkers. Each task takes one step at a time, chosen from the
// leader's committed configuration, because requests and leaders get lost:
//
//   the id names another directory    remove the member, unless the autopilot will
//   the id is not a member            start the node if it is down, and add it as a learner
//   the node is a learner             promote it, unless the autopilot will

#include <raftkit/testing/sim/group.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Several nodes may claim to lead. The operator believes the highest term.
template <class Seat>
Seat* sim_group<Seat>::reported_leader() {
    Seat* best = nullptr;
    for (auto& each : seats_) {
        if (each->leads() && (best == nullptr || each->term() > best->term())) best = each.get();
    }
    return best;
}

// The instruction does not survive a restart, so it is repeated until there is a leader. It is
// never given to a node whose disk was exchanged.
template <class Seat>
void sim_group<Seat>::request_founding() {
    Seat& chosen = seat(world_.founders[world_.plan.seed % world_.founders.size()]);
    if (chosen.renewed() || reported_leader() != nullptr) return;
    if (chosen.up()) chosen.found_cluster();
    // A node with corrupt files cannot campaign, so the others keep asking for the instruction.
    for (const node_id id : world_.founders) {
        Seat& other = seat(id);
        if (chosen.weak() && other.up() && !other.renewed() &&
            other.node().status().awaits_founding)
            other.found_cluster();
    }
    world_.time.after(milliseconds(50), 0, [this] { request_founding(); });
}

template <class Seat>
typename sim_group<Seat>::operator_task* sim_group<Seat>::task_for(node_id who) {
    const auto found = std::find_if(tasks_.begin(), tasks_.end(),
                                    [who](const operator_task& each) { return each.who == who; });
    return found != tasks_.end() ? &*found : nullptr;
}

template <class Seat>
void sim_group<Seat>::begin_task(const operator_task& task) {
    if (operator_task* open = task_for(task.who)) {
        *open = task;
        return;
    }
    tasks_.push_back(task);
    world_.time.after({}, 0, [this, who = task.who] { attend(who); });
}

template <class Seat>
void sim_group<Seat>::attend(node_id who) {
    if (quiet_) return;
    const operator_task task = *task_for(who);
    if (!advance_task(task)) {
        world_.time.after(milliseconds(50), 0, [this, who] { attend(who); });
        return;
    }
    std::erase_if(tasks_, [who](const operator_task& each) { return each.who == who; });
    if (task.retires) add_spare(who);
}

// Starts to add the first node that is not a member, other than `except`.
template <class Seat>
void sim_group<Seat>::add_spare(node_id except) {
    Seat* leader = reported_leader();
    if (leader == nullptr) return;
    for (u64 id = 1; id <= all_.size(); ++id) {
        if (world_.founds({id})) continue;
        const bool taken = leader->node().members()->votes({id}) || task_for({id}) != nullptr;
        const bool usable = seat({id}).up() || world_.faults;
        if (node_id{id} != except && !taken && usable) return begin_task({.who = {id}});
    }
}

template <class Seat>
void sim_group<Seat>::perform(const fault::grow& /*what*/) {
    add_spare({});
}

// Returns true when the task is complete.
template <class Seat>
bool sim_group<Seat>::advance_task(const operator_task& task) {
    Seat* leader = reported_leader();
    if (leader == nullptr) return false;
    const configuration& now = *leader->node().members();
    const node_status status = leader->node().status();
    if (now.joint || now.index > status.commit || !status.serving_reads) return false;

    // The last voter cannot be removed. This happens if a sole founder is wiped before it starts.
    const bool has_other_voter = raftkit::detail::some_of(
        now.members, [&](const member& each) { return each.id != task.who && now.votes(each.id); });
    if (task.retires && !has_other_voter) return true;

    Seat& node = seat(task.who);
    const member* listed = now.find(task.who);
    const bool pending_voter = core::find_away(now, task.who) != nullptr;
    configuration next = now;
    if (listed == nullptr && !pending_voter) {
        if (node.lost() || (task.wipes_used_disk && node.has_joined())) {
            node.lose();
            renew(node, task.retires);
        }
        if (task.retires) return true;
        next.members.push_back({task.who, member_role::learner, {}, 0, {}});
    } else if (needs_removal(task, listed)) {
        if (autopilot_replaces(task, now)) return false;
        core::remove_member(next, task.who);
        task_for(task.who)->by_hand = true;
    } else if (pending_voter || (listed->incarnation == 0 && !now.votes(task.who))) {
        return false;  // The leader takes the next step.
    } else if (listed->role == member_role::learner) {
        core::set_role(next, task.who, member_role::voter);
    } else {
        if (task.replaces) mark_replaced(task);
        return true;
    }
    ask<membership_change>(&node_type::change_members, *leader,
                           [&next](membership_change& made) { made.next = next; });
    return false;
}

template <class Seat>
bool sim_group<Seat>::needs_removal(const operator_task& task, const member* listed) {
    const Seat& node = seat(task.who);
    if (task.retires || node.lost()) return true;
    if (listed == nullptr) return false;
    if (listed->incarnation == 0) return listed->role == member_role::voter && !node.has_joined();
    return !same_directory(listed->incarnation, node.incarnation());
}

// The conditions under which docs/guides/membership.md promises that a wiped voter heals.
template <class Seat>
bool sim_group<Seat>::autopilot_replaces(const operator_task& task, const configuration& now) {
    const Seat& node = seat(task.who);
    const bool to_vote = now.votes(task.who) || core::find_away(now, task.who) != nullptr;
    const bool asks = node.rule() == start_rule::returns && !node.lost() && !node.has_joined() &&
                      !node.corrupted();
    return world_.plan.heals && now.level > 1 && to_vote && asks && !task.retires;
}

template <class Seat>
void sim_group<Seat>::mark_replaced(const operator_task& task) {
    world_.exercised.add(coverage::feature::member_replaced);
    if (task.by_hand) {
        RAFTKIT_MARK(sim_replaced);
    } else if (core::asks_to_return(seat(task.who).incarnation())) {
        RAFTKIT_MARK(sim_healed);
    }
}

// Calls replace_member() with a learner and a random member.
template <class Seat>
void sim_group<Seat>::replace_member(prng& dice) {
    Seat* at = seat_of({0, true});
    if (!world_.faults || at == nullptr || at->node().members() == nullptr) return;
    const std::vector<member>& all = at->node().members()->members;
    for (const member& each : all) {
        if (each.role != member_role::learner || seat(each.id).lost()) continue;
        replacements_.push_back(request<asked_replacement>(*at));
        asked_replacement& mine = *replacements_.back();
        mine.gone = all[dice.below(all.size())].id;
        mine.fresh = each.id;
        mine.deadline = at->clock() + drawn(dice, milliseconds(50), seconds(2));
        at->node().replace_member(mine);
        return at->nudge();
    }
}

template <class Seat>
void sim_group<Seat>::ended(asked_replacement& mine, error why, byte_span /*reply*/) {
    if (!why && !seat(mine.at).disk().crashed()) RAFTKIT_MARK(sim_member_replaced);
}

template <class Seat>
void sim_group<Seat>::ended(asked<membership_change>& /*mine*/, error why, byte_span /*reply*/) {
    change_lacked_quorum_ = why.where == core::no_majority_answers;
}

// The leader rejects a change that would leave no quorum. An offline voter has to be removed first.
template <class Seat>
bool sim_group<Seat>::remove_offline_voter() {
    Seat* leader = reported_leader();
    if (leader == nullptr || tasks_.empty() || !change_lacked_quorum_) return false;
    for (const auto& each : seats_) {
        const bool votes = leader->node().members()->votes(each->id());
        if (each->up() || !votes || task_for(each->id()) != nullptr) continue;
        begin_task({.who = each->id(), .retires = true});
        return true;
    }
    return false;
}

// A founder that waits for a founder that is gone reports it. Removing that one releases it.
template <class Seat>
bool sim_group<Seat>::remove_awaited_founders() {
    for (auto& each : seats_) {
        const node_status status = each->up() ? each->node().status() : node_status();
        for (u32 at = 0; at < status.waits_for_count; ++at) {
            const node_id awaited = status.waits_for[at];
            if (seat(awaited).up() || task_for(awaited) != nullptr || !status.leader) continue;
            begin_task({.who = awaited, .retires = true});
            return true;
        }
    }
    return false;
}

// A founder with start_rule::trusted may lead and append entries before any peer has adopted its
// history id. After its removal, it cannot prove that it belongs to this cluster (rule H3). If it
// is added again, the leader reports it as foreign, and advises a new directory.
template <class Seat>
bool sim_group<Seat>::replace_unrecognized_founder() {
    Seat* leader = reported_leader();
    if (leader == nullptr || !world_.plan.trusted_start) return false;
    const member* listed = leader->node().members()->find(leader->node().status().foreign_peer);
    if (listed == nullptr || listed->role != member_role::learner || listed->incarnation != 0)
        return false;
    Seat& node = seat(listed->id);
    if (!node.up() || !node.is_founder()) return false;
    const node_status status = node.node().status();
    const index_t start = world_.plan.from_backup ? foreign_state::position.index : index_t{};
    if (status.commit > start || status.last <= index_t{1}) return false;
    if (status.history == leader->node().status().history) return false;
    node.lose();
    begin_task({.who = node.id(), .replaces = true});
    return true;
}

// The autopilot may remove a member just as its original disk is mounted again. The leader then
// reports that it rejects the directory, and the node has to start on an empty one.
template <class Seat>
bool sim_group<Seat>::replace_rejected_members() {
    if (replace_unrecognized_founder()) return true;
    Seat* leader = reported_leader();
    if (leader == nullptr || !leader->has_reported_a_peer()) return false;
    for (const auto& each : seats_) {
        const configuration& members = *leader->node().members();
        if (!each->up() || task_for(each->id()) != nullptr ||
            !core::names_other_directory(members, each->id(), each->incarnation()))
            continue;
        begin_task({.who = each->id(), .replaces = true, .wipes_used_disk = true});
        return true;
    }
    return false;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
