#pragma once
// Part of testing/sim/cluster.hpp, which includes it: an operator's mistake connects the cluster to
// a node of an unrelated cluster with the same ids (I-23 in testing/README.md). Each cluster keeps
// its own checkers, which fail if an entry, a vote or a request crosses over.

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void cluster::meet_unrelated_cluster() {
    const swarm::operator_mistake& mistake = world_.plan.mistake;
    const duration timeout = world_.plan.numbers.election_timeout_max;
    prng random(world_.plan.seed ^ 0x0717e4);
    const std::vector<member>& members = world_.check.members_now().members;
    const node_id id =
        mistake.adds_member ? node_id{all_.size() + 1} : members[random.below(members.size())].id;
    if (mistake.adds_member) {
        // The node that the operator meant to add never starts.
        seats_.push_back(std::make_unique<sim_seat>(world_, id, draw_seat_plan(world_, id)));
        seat(id).lose();
    }
    start_unrelated_cluster(id);
    if (!runs()) return;
    std::vector<node_id> running = connect_unrelated_node(id, random);

    const instant end = world_.time.now() + timeout * 2;
    instant restart_at = world_.time.now() + drawn(random, {}, timeout * 4);
    while (runs() && world_.time.now() < end) {
        if (mistake.adds_member) request_role(id, member_role::voter);
        run_until(world_.time.now() + probe_interval);
        check_clusters_are_separate(running);
        if (!runs() || world_.time.now() < restart_at) continue;
        restart_at = never;
        sim_seat& restarted = seat(running[random.below(running.size())]);
        restarted.kill(death::process, sim_seat::for_good);
        restarted.start();
        // The start may find corruption that was injected earlier, and then rightly fails.
        if (restarted.corrupted() && restarted.lost()) std::erase(running, restarted.id());
    }
    if (mistake.adds_member) {
        check_writes_continue({}, "a node of an unrelated cluster is being added");
        const bool reported = run_until_true(timeout * 3, [&] {
            request_role(id, member_role::voter);
            return raftkit::detail::some_of(seats_, [id](const auto& each) {
                return each->up() && each->node().status().foreign_peer == id;
            });
        });
        if (runs() && !reported) world_.fail(id, "I-23 no node reports this foreign member");
        const bool removed = run_until_true(timeout * 6, [&] {
            request_role(id, member_role::none);
            return world_.check.members_now().find(id) == nullptr;
        });
        // The restart above may have lost a voter that the quorum needed.
        if (runs() && !removed && has_healthy_quorum())
            world_.fail(id, "I-23 the operator cannot remove this member");
    }
    check_clusters_are_separate(running);
    correct_addresses();
    unrelated_->shut_down();
}

// Gives a wrong address to each node that holds a committed entry. A node without one may rightly
// take the cluster at its configured addresses for its own (rules H2 and M7 in node/README.md).
inline void cluster::misdirect_during_faults() {
    check_misdirected_nodes();
    const node_id id = unrelated_->exposed().id();
    if (!misdirected_.empty() || !unrelated_->is_established()) return;
    for (const auto& each : seats_) {
        if (each->id() == id || !each->up() || each->corrupted() || !each->has_joined()) continue;
        const node_status status = each->node().status();
        if (!status.leader || status.commit < status.first) continue;
        if (world_.log.in_words()) world_.say(each->id(), "has a wrong address for " + words(id));
        world_.exercised.add(coverage::feature::wrong_address);
        world_.net.misdirect(each->id(), id, unrelated_->state().net);
        misdirected_.push_back(each->id());
    }
}

// The operator corrects the addresses when a node with a wrong one loses its data.
inline void cluster::check_misdirected_nodes() {
    for (const node_id id : misdirected_) {
        if (!seat(id).has_joined() || seat(id).lost() || seat(id).corrupted())
            return correct_addresses();
        if (admits_foreign_directory(id))
            return world_.fail(id, "I-23 admits a data directory of an unrelated cluster");
    }
}

inline bool cluster::admits_foreign_directory(node_id id) {
    const sim_seat& foreign = unrelated_->exposed();
    const member* listed = seat(id).newest_members().find(foreign.id());
    return listed != nullptr && same_directory(listed->incarnation, foreign.incarnation());
}

inline void cluster::correct_addresses() {
    misdirected_.clear();
    world_.net.correct_addresses();
    unrelated_->state().net.correct_addresses();
}

inline void cluster::create_unrelated_cluster(node_id exposed) {
    trace_writer* const writer = std::exchange(trace_wanted, nullptr);  // A trace has one cluster.
    unrelated_ = std::make_unique<detail::unrelated_cluster>(world_, exposed);
    trace_wanted = writer;
}

inline void cluster::start_unrelated_cluster(node_id exposed) {
    create_unrelated_cluster(exposed);
    const bool established = run_until_true(world_.plan.numbers.election_timeout_max * 10,
                                            [this] { return unrelated_->is_established(); });
    if (runs() && !established) world_.fail({}, "I-11 the unrelated cluster does not converge");
    if (!world_.plan.mistake.leftover_directory) return;
    unrelated_->shut_down();
    unrelated_->exposed().start();
}

// Makes the address of node `id` lead to the unrelated cluster's node with that id. Returns the
// members that are running.
inline std::vector<node_id> cluster::connect_unrelated_node(node_id id, prng& random) {
    const swarm::operator_mistake& mistake = world_.plan.mistake;
    using coverage::feature;
    world_.exercised.add(mistake.leftover_directory ? feature::leftover_directory
                                                    : feature::wrong_address);
    if (world_.log.in_words()) world_.say(id, "is confused with a node of the unrelated cluster");
    const bool everywhere = mistake.adds_member || mistake.leftover_directory;
    std::vector<node_id> running;
    for (const member& each : world_.check.members_now().members) {
        if (!seat(each.id).up()) continue;
        running.push_back(each.id);
        if (each.id != id && (everywhere || random.below(2) == 0))
            world_.net.misdirect(each.id, id, unrelated_->state().net);
    }
    return running;
}

// Requests the next membership change towards giving node `id` the role `wanted`.
inline void cluster::request_role(node_id id, member_role wanted) {
    sim_seat* leader = reported_leader();
    if (leader == nullptr || leader->node().members()->joint) return;
    configuration next = *leader->node().members();
    if (wanted == member_role::none) {
        if (next.find(id) == nullptr) return;
        core::remove_member(next, id);
    } else if (next.find(id) == nullptr) {
        next.members.push_back({id, member_role::learner, {}, 0, {}});
    } else {
        core::set_role(next, id, wanted);
    }
    ask<membership_change>(&node_type::change_members, *leader,
                           [&next](membership_change& request) { request.next = next; });
}

inline void cluster::check_clusters_are_separate(const std::vector<node_id>& running) {
    if (!runs()) return;
    for (const node_id id : running) {
        if (!seat(id).up()) return world_.fail(id, "I-23 stops because of an unrelated cluster");
        if (admits_foreign_directory(id))
            return world_.fail(id, "I-23 admits a data directory of an unrelated cluster");
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
