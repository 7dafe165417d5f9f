#pragma once
// Part of testing/sim/cluster.hpp, which includes it: the check that writes continue while a
// minority of the nodes stays impaired (I-22 in testing/README.md). As in the liveness mode of
// TigerBeetle's simulator, the faults do not end until the healthy quorum has made progress.

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline bool cluster::has_healthy_quorum() {
    return quorum_is_up() && has_intact_quorum([this](const sim_seat& node) {
               return node.up() && node.has_joined() &&
                      !raftkit::detail::is_among(node.id(), impaired_);
           });
}

// Impairs `node` and returns a description of that, unless the quorum needs the node.
inline std::string cluster::impair(sim_seat& node, swarm::impairment how) {
    using enum swarm::impairment;
    if (how == none || !node.up() || raftkit::detail::is_among(node.id(), impaired_)) return {};
    impaired_.push_back(node.id());
    if (!has_healthy_quorum()) {
        impaired_.pop_back();
        return {};
    }
    // Without PreVote and CheckQuorum, Raft does not tolerate a node that sends but cannot receive.
    if (how == slow_inbound && !(world_.plan.numbers.prevote && world_.plan.numbers.check_quorum))
        how = hung_disk;
    for (const node_id other : all_) {
        if (how == slow_inbound && other != node.id())
            world_.net.limit(other, node.id(),
                             {.bytes_per_second = 600, .queue_bytes_max = 64U << 10});
    }
    node.impair(how);
    world_.exercised.add(coverage::feature::lasting_fault);
    if (node.leads()) RAFTKIT_MARK(sim_leader_impaired);
    constexpr std::array names{
        "", "a hung disk", "a slow disk", "a full disk", "a stuck apply", "a slow inbound link"};
    const std::string state = std::string("has ") + names[static_cast<std::size_t>(how)];
    if (world_.log.in_words()) world_.say(node.id(), state);
    return (impaired_.size() > 1 ? " and node " : "node ") + words(node.id()) + " " + state;
}

inline void cluster::run_with_lasting_faults() {
    const swarm::lasting_faults& plan = world_.plan.lasting;
    prng random(world_.plan.seed ^ 0x1a57ed);
    sim_seat& lagging = seat(all_[random.below(all_.size())]);
    if (plan.follower_lags && lagging.up() && !lagging.leads()) {
        lagging.kill(death::process, sim_seat::for_good);
        sim_seat* leader = reported_leader();
        for (int count = 0; leader != nullptr && count < 20; ++count) write(*leader, random);
        run_until(world_.time.now() + milliseconds(500));
        if (runs() && !lagging.up() && !lagging.lost()) lagging.start();
    }
    if (!runs()) return;
    std::string faults;
    for (const swarm::impairment how : plan.of_nodes) {
        const auto place = static_cast<u32>(random.below(all_.size()));
        faults += impair(seat(id_of({place, faults.empty() && random.below(4) != 0})), how);
    }
    if (faults.empty()) return;
    const instant began = world_.time.now();
    const u64 steps = world_.time.steps();
    check_writes_continue(plan.at_least, faults);
    const auto seconds_passed = static_cast<u64>((world_.time.now() - began).ns / seconds(1).ns);
    if (runs() && world_.time.steps() - steps > rest_steps_max * (seconds_passed + 1))
        world_.fail({}, "I-22 a node is in a busy loop while " + faults);
    impaired_.clear();
    if (runs()) end_faults();
}

inline void cluster::request_transfer(node_id to) {
    sim_seat* const leader = reported_leader();
    if (leader == nullptr || leader->id() == to) return;
    world_.late_transfers = 0;  // I-11 limits the transfers that follow each intervention.
    ask<leadership_transfer>(&sim_node::transfer, *leader, [to](auto& made) { made.to = to; });
    run_until(world_.time.now() + probe_interval);
}

// Leadership returns to the node whenever its disk works again, as it would with a high priority.
inline void cluster::repeat_hang_of_leader() {
    if (world_.plan.lasting.repeated_hangs == 0 || !converge()) return;
    sim_seat* const preferred = reported_leader();
    for (u32 hang = 0; hang < world_.plan.lasting.repeated_hangs; ++hang) {
        if (preferred == nullptr || !come_to_rest(world_.plan.numbers.election_timeout_max)) return;
        request_transfer(preferred->id());
        if (!runs()) return;
        const std::string fault = impair(*preferred, swarm::impairment::hung_disk);
        if (fault.empty()) return;
        if (hang != 0 && preferred->leads()) RAFTKIT_MARK(sim_leader_hangs_again);
        check_writes_continue({}, fault + " again");
        impaired_.clear();
        if (runs()) end_faults();
    }
}

// Returns true if the leader is sending a snapshot to every voter except `follower`.
inline bool cluster::is_only_successor(node_id follower) {
    sim_seat* const leader = reported_leader();
    if (leader == nullptr) return false;
    const node_status now = leader->node().status();
    return std::all_of(now.peers, now.peers + now.peer_count, [&](const core::peer_status& peer) {
        return peer.id == follower || peer.role != member_role::voter ||
               (peer.mode == core::peer_mode::snapshotting && peer.match < now.commit);
    });
}

// The follower stores the entries that it has missed at once, and `apply` never stands still for an
// election timeout. Leadership then moves several times, and must avoid that follower. A member of
// version 0.1 could not announce its backlog, and a witness could leave the leader no choice.
inline void cluster::return_with_backlog() {
    const swarm& plan = world_.plan;
    if (!plan.lasting.returns_with_backlog || !plan.machine.apply_thread || plan.old_members ||
        plan.machine.witness || !converge() || !come_to_rest(probe_interval))
        return;
    sim_seat& returning = seat(all_[plan.seed % all_.size()]);
    impaired_ = {returning.id()};
    if (!returning.up() || returning.leads() || !has_healthy_quorum()) return impaired_.clear();
    const std::string name = "node " + words(returning.id());
    const duration timeout = plan.numbers.election_timeout_min;
    returning.kill(death::process, sim_seat::for_good);
    check_writes_continue(timeout * 2, name + " is down");
    if (runs()) returning.start();
    if (returning.up()) returning.delay_apply(timeout * 3 / 4);
    check_writes_continue(timeout * 3, name + " has a backlog");
    RAFTKIT_MARK(sim_returned_with_backlog);
    for (u32 round = 1; round < all_.size() && runs() && has_healthy_quorum(); ++round) {
        // As the leader, the follower would be too slow for a probe, but not slow enough to resign.
        if (!is_only_successor(returning.id())) request_transfer({});
        if (returning.leads()) world_.fail(returning.id(), "I-22 took over with a backlog");
        check_writes_continue({}, name + " has a backlog");
    }
    impaired_.clear();
    if (runs()) end_faults();
}

// Sends a write to every node that claims to lead. Returns true if one of the writes is
// acknowledged within `probe_interval`.
inline bool cluster::probe() {
    prng random(next_value_);
    const std::size_t first = writes_.size();
    for (auto& each : seats_) {
        if (!each->leads()) continue;
        auto& sent = *writes_.emplace_back(request<asked_write>(*each));
        sent.began = world_.clients.begin();
        sent.bytes = make_command(random, 1000, true);
        sent.command = byte_span(sent.bytes);
        each->node().propose(static_cast<proposal&>(sent));
        each->nudge();
    }
    const std::size_t end = writes_.size();
    run_until(world_.time.now() + probe_interval);
    for (std::size_t each = first; each < end; ++each) {
        if (writes_[each]->succeeded) return true;
    }
    return false;
}

// Probes the cluster for `at_least`, and then until it serves writes, which means that four probes
// in a row succeed. Each impaired node may lead for five election timeouts, and each election may
// take three more.
inline void cluster::check_writes_continue(duration at_least, const std::string& situation) {
    const duration bound = world_.plan.numbers.election_timeout_max * 8 *
                           std::max<i64>(1, static_cast<i64>(impaired_.size()));
    const instant end = world_.time.now() + at_least;
    instant served_at = world_.time.now();
    // A witness has no state to send, so the quorum may first need a snapshot from a slow disk.
    const auto awaits_snapshot = [&, deadline = served_at + bound * 4] {
        const auto is_healthy = [&](node_id id) {
            return !raftkit::detail::is_among(id, impaired_);
        };
        return world_.time.now() < deadline && lacks_state(world_.plan.machine.witness, is_healthy);
    };
    // A membership change that is in progress may make the quorum depend on an impaired node.
    for (u32 successes = 0; runs() && has_healthy_quorum();) {
        successes = probe() ? successes + 1 : 0;
        if (successes >= 4) {
            served_at = world_.time.now();
            if (served_at >= end) return;
        } else if (runs() && awaits_snapshot()) {
            served_at = world_.time.now();
        } else if (runs() && successes == 0 && world_.time.now() - served_at > bound) {
            if (!upgrade_reported_nodes())
                return world_.fail({}, "I-22 writes stall while " + situation);
            served_at = world_.time.now();
        }
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
