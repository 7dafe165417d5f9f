#include "placement.hpp"

#include <algorithm>
#include <limits>
#include <tuple>

#include <raftkit/base/prng.hpp>
#include <raftkit/node/hosting/rules.hpp>

namespace raftctl {

namespace {

using raftkit::i64;

bool is_pending(const group_view& group, u64 id) {
    return std::ranges::count(group.pending_voters, id) != 0;
}
bool is_listed(const group_view& group, u64 id) { return group.find(id) || is_pending(group, id); }
// A pending voter has its own place in the group, so it must not take that of another voter.
bool is_plain_learner(const group_view& group, u64 id) {
    return group.find(id) && !group.find(id)->voter && !is_pending(group, id);
}

u64 leader_after(const replica_move& move, const group_view& group) {
    const std::vector<u64> voters = voters_after(move, group);
    return voters.empty() ? 0 : voters.front();
}

// The hosts spread leadership by themselves, but only within each group. The plan therefore chooses
// moves after which each host is the preferred leader of a similar number of groups.
struct planner {
    explicit planner(const deployment& all) : now(all) {
        for (const auto& [id, group] : now.groups) {
            ++leaders[leader_after({}, group)];
            for (const member_view& each : group.members) {
                if (is_plain_learner(group, each.id)) continue;
                ++replicas[each.id];
                // A group that was restored on an empty host lists that host without an address.
                std::string& address = addresses[each.id];
                if (address.empty() || (group.leads && !each.address.empty()))
                    address = each.address;
                if (address.empty() && now.own_addresses.contains(each.id))
                    address = now.own_addresses.at(each.id);
            }
        }
    }

    // A running host without an endpoint may have groups that no endpoint knows.
    bool sees_all_hosts() {
        for (const auto& [id, group] : now.groups) {
            for (const member_view& each : group.members) {
                const bool runs =
                    group.leads ? each.responsive : group.ready && each.id == group.leader;
                if (!runs || now.reached.contains(each.id)) continue;
                plan.obstacles[id] = "host " + std::to_string(each.id) +
                                     " is running, but no endpoint reaches it, so it may have "
                                     "further groups; pass the endpoints of all running hosts";
            }
        }
        return plan.obstacles.empty();
    }

    // Returns whether add-host would give any replica to an empty host.
    bool has_replicas_to_share() const {
        return now.stores_every_group ||
               std::ranges::any_of(replicas, [](const auto& each) { return each.second > 1; });
    }

    // Returns half the change in the sum of the squares of the hosts' leader counts.
    i64 leader_cost(const replica_move& move) {
        const group_view& group = now.groups.at(move.group);
        const u64 before = leader_after({}, group), after = leader_after(move, group);
        return before == after ? 0 : leaders[after] + 1 - leaders[before];
    }

    void add(const replica_move& move) {
        const group_view& group = now.groups.at(move.group);
        --leaders[leader_after({}, group)];
        ++leaders[leader_after(move, group)];
        --replicas[move.from];
        ++replicas[move.to];
        plan.moves.push_back(move);
    }

    u64 fullest_voter(const group_view& group) {
        u64 best = 0;
        for (const member_view& each : group.members) {
            if (each.voter && (best == 0 || replicas[each.id] > replicas[best])) best = each.id;
        }
        return best;
    }

    // Returns the best move of the voter `from`, which has no target if there is no free host.
    replica_move move_away(const group_view& group, u64 from) {
        replica_move best{group.group, from};
        i64 lowest = std::numeric_limits<i64>::max();
        for (const auto& [id, address] : addresses) {
            if (!now.reached.contains(id)) continue;
            if (is_plain_learner(group, id)) return {group.group, from, id, address};
            if (is_listed(group, id)) continue;
            const replica_move move{group.group, from, id, address};
            const i64 cost = replicas[id] + leader_cost(move);
            if (cost < lowest) std::tie(best, lowest) = std::tie(move, cost);
        }
        return best;
    }

    // Plans one move out of `candidates`, which lists groups by their voters. Returns false if the
    // target of `move` has its share.
    bool take_replica(std::map<u64, std::vector<u64>>& candidates, replica_move move) {
        i64 most = replicas[move.to] + 1;
        for (const auto& [id, groups] : candidates) {
            if (!groups.empty() && replicas[id] > most) most = replicas[move.from = id];
        }
        if (move.from == 0) return false;
        const std::vector<u64>& groups = candidates[move.from];
        constexpr i64 compared_max = 32;
        const auto end = groups.begin() + std::min<i64>(std::ssize(groups), compared_max);
        move.group = *std::ranges::min_element(groups.begin(), end, {}, [&](u64 id) {
            return std::pair(!now.groups.at(id).leads, leader_cost({id, move.from, move.to}));
        });
        for (const member_view& each : now.groups.at(move.group).members)
            std::erase(candidates[each.id], move.group);
        add(move);
        return true;
    }

    // Groups without a leader come last, so that they hold up no others.
    placement_plan finish() {
        std::ranges::stable_partition(
            plan.moves, [&](const replica_move& each) { return now.groups.at(each.group).leads; });
        return plan;
    }

    const deployment& now;
    std::map<u64, i64> replicas, leaders;
    std::map<u64, std::string> addresses;
    placement_plan plan;
};

}  // namespace

std::vector<u64> voters_after(const replica_move& move, const group_view& group) {
    raftkit::configuration next;
    const auto list = [&](u64 id) {
        next.members.push_back({{id}, raftkit::member_role::voter, {}, 0, ""});
    };
    for (const member_view& each : group.members) {
        if (each.voter && each.id != move.from && each.id != move.to) list(each.id);
    }
    if (move.to != 0) list(move.to);
    std::vector<u64> voters(next.members.size());
    for (const raftkit::member& each : next.members)
        voters.at(100 - raftkit::hosting::leader_priority(group.group, next, each.id)) =
            each.id.value;
    return voters;
}

placement_plan plan_addition(const deployment& now, u64 host, const std::string& address) {
    planner state(now);
    if (!state.sees_all_hosts()) return state.plan;
    // Each host takes the groups in another order. Otherwise new hosts would share most of their
    // groups, and could not take each other's replicas in a drain.
    std::multimap<u64, const group_view*> shuffled;
    for (const auto& [id, group] : now.groups) {
        if (is_listed(group, host) && !is_plain_learner(group, host)) {
            if (group.changing) state.add({id});
        } else if (now.stores_every_group) {
            state.add({id, 0, host, address});
        } else if (is_listed(group, host)) {
            state.add({id, state.fullest_voter(group), host, address});
        } else {
            shuffled.emplace(raftkit::prng(id ^ raftkit::prng(host).next()).next(), &group);
        }
    }
    std::map<u64, std::vector<u64>> candidates;
    for (const auto& [order, group] : shuffled) {
        for (const u64 voter : voters_after({}, *group)) candidates[voter].push_back(group->group);
    }
    while (state.take_replica(candidates, {0, 0, host, address})) continue;
    return state.finish();
}

placement_plan plan_drain(const deployment& now, u64 host, bool may_shrink) {
    planner state(now);
    if (!state.sees_all_hosts()) return state.plan;
    // An empty host may have just been drained, so it normally needs add-host to become a target.
    const bool needs_add_host = state.has_replicas_to_share();
    const auto is_empty = [&](u64 id) { return !state.addresses.contains(id); };
    if (!needs_add_host && !may_shrink && std::ranges::count_if(now.reached, is_empty) == 1)
        state.addresses.insert(now.own_addresses.begin(), now.own_addresses.end());
    const std::string remedy =
        needs_add_host ? "run add-host first" : "name a new host with raftctl --group N replace";
    for (const auto& [id, group] : now.groups) {
        // An uncommitted change can still be undone, and only a leader knows the current members.
        if (group.changing || !group.leads) {
            state.add({id});
        } else if (is_plain_learner(group, host)) {
            state.add({id, host});
        } else if (is_listed(group, host)) {
            const replica_move move = state.move_away(group, host);
            const std::size_t voters = voters_after(move, group).size();
            if (move.to != 0 || may_shrink || (now.stores_every_group && voters >= 3)) {
                state.add(move);
                continue;
            }
            state.plan.obstacles[id] = "no other running host can take the replica; " + remedy +
                                       ", or pass --shrink to reduce the number of voters to " +
                                       std::to_string(voters);
        }
    }
    return state.finish();
}

move_step next_step(const replica_move& move, const group_view& group, bool may_transfer) {
    using enum move_step::kind;
    if (!group.leads) return {wait, 0, "no endpoint is the leader; start a quorum of the members"};
    if (group.changing) return {wait, 0, "a change of the membership is not committed yet"};
    if (move.from != 0 ? !is_listed(group, move.from) : move.to == 0) return {done};
    if (move.to != 0) {
        if (!is_listed(group, move.to)) return {add, move.to};
        if (!is_plain_learner(group, move.to)) return {done};
        const member_view* target = group.find(move.to);
        if (target->wiped || (!target->responsive && target->address != move.address))
            return {remove, move.to};
        const std::string host = "host " + std::to_string(move.to);
        if (!target->responsive) {
            return {wait, 0,
                    host + " does not answer the leader at " + target->address +
                        "; check that address, and that the application opens wanted groups. If "
                        "the group was once recovered, the host may need rejoin-group"};
        }
        if (target->mode != "replicating")
            return {wait, 0, host + " is still copying the state; raise --timeout"};
        if (move.from == 0) return {promote, move.to};
    }
    if (may_transfer && group.leader == move.from) {
        // The leader reports fitness, but cannot know which voter is preferred after the move.
        bool has_successor = false;
        for (const u64 id : voters_after(move, group)) {
            const member_view* voter = group.find(id);
            if (id == move.to || !voter->responsive) continue;
            if (!voter->unfit) return {transfer, id};
            has_successor = true;
        }
        if (has_successor) return {transfer, 0};  // The leader chooses the least unfit voter.
    }
    return {move.to != 0 ? replace : remove, move.from};
}

}  // namespace raftctl
