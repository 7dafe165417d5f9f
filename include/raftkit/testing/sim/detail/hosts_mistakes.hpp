#pragma once
// Part of testing/sim/hosts.hpp, which includes it: contact with an unrelated cluster that has the
// same name, host ids, group ids and founders. That cluster is a second simulation with its own
// checkers. One of its hosts, the visitor, takes the place of the host with the same id.

#include <raftkit/testing/sim/hosts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline hosts_plan unrelated_plan_for(const hosts_plan& original) {
    hosts_plan made = calm_hosts(original.common.voters, static_cast<u32>(original.groups.size()),
                                 original.common.seed ^ u64{1} << 40);
    made.common.numbers = original.common.numbers;
    made.segment_bytes = 16U << 10;
    made.spread_leaders = original.spread_leaders;
    made.first_process = u64{1} << 32;
    for (std::size_t index = 0; index < made.groups.size(); ++index) {
        group_plan& group = made.groups[index];
        group.id = original.groups[index].id;
        group.founders = original.groups[index].founders;
        group.timer_delay = original.groups[index].timer_delay;
        group.features.numbers = made.common.numbers;
        group.features.lease_reads = original.common.lease_reads;
        group.features.write_every = milliseconds(500);
    }
    return made;
}

// Runs in the unrelated cluster. Adds the visitor to most groups, and some of them then remove it
// again. The other groups have no replica there, because an empty one belongs to no cluster.
inline void host_cluster::prepare_visitor(node_id visitor, prng& dice) {
    const auto settle = [this] {
        run_for(check_interval);
        const auto converged = [](hosted_group& each) { return each.has_converged(); };
        if (!run_until_all(election_timeout() * 12, converged))
            world_.fail("I-11 its groups do not converge");
    };
    start();
    for (const auto& each : groups_) {
        if (dice.below(3) != 0) each->add_if_absent(visitor);
    }
    settle();
    const auto place = static_cast<u32>(visitor.value - 1);
    for (const auto& each : groups_) {
        if (dice.below(2) == 0) each->perform(fault::change{.asked = {0, true}, .who = place});
    }
    settle();
    for (const auto& each : groups_) {
        each->stop_clients();
        if (dice.below(2) == 0) each->perform(fault::snapshot{{place, false}});
    }
    run_for(check_interval);
}

// Runs in the unrelated cluster, after the contact. A claim may have kept the visitor's replicas
// from serving. That may last only for a sole founder at the member's address (rule M8).
inline void host_cluster::check_visitor_recovers(node_id visitor, bool is_at_members_address) {
    const auto serves = [&](hosted_group& each) {
        if (is_at_members_address && each.founders() == std::vector{visitor.value}) return true;
        return !each.seat(visitor).up() || !each.seat(visitor).node().status().rival;
    };
    if (run_until_all({}, serves)) return;
    RAFTKIT_MARK(hosts_claim_refused);
    if (!run_until_all(raftkit::detail::refusal_time + seconds(1), serves))
        world_.fail("I-23 keeps refusing to serve after the contact has ended");
}

// Advances the unrelated cluster in step with this one, for as long as it exists.
inline void host_cluster::run_visitor(node_id visitor) {
    constexpr duration step = milliseconds(10);
    if (unrelated_ == nullptr) return;
    unrelated_->run_for(step);
    if (!unrelated_->world_.ok()) world_.fail("in the unrelated cluster, " + unrelated_->failure());
    for (std::size_t index = 0; index < groups_.size(); ++index) {
        world& group = groups_[index]->state();
        const member* const listed = group.check.members_now().find(visitor);
        if (listed != nullptr) groups_[index]->set_leftover({});
        const u64 foreign = unrelated_->groups_[index]->seat(visitor).incarnation();
        if (listed != nullptr && foreign != 0 && same_directory(listed->incarnation, foreign))
            group.fail(visitor, "I-23 became a member with the data of an unrelated cluster");
    }
    world_.time.after(step, 0, [this, visitor] { run_visitor(visitor); });
}

inline void host_cluster::set_address(node_id id, const std::string& address) {
    world_.changed_addresses[id.value] = address;
    for (const auto& each : groups_) each->state().check.on_address_configured(id, address);
    for (const auto& each : hosts_) {
        if (each->up() && !each->running().groups.add_peer(id, address))
            world_.fail("a host rejects the address " + address);
    }
}

// Repeats the crashes, pauses and network faults that the plan has between two times. Faults that
// destroy data are left out, because an empty replica may rightly take the visitor for a member.
inline void host_cluster::repeat_faults(instant from, instant until) {
    const auto is_one_of = [](const fault_kind& what, auto... kinds) {
        return (std::holds_alternative<decltype(kinds)>(what) || ...);
    };
    world_.faults = true;
    world_.net.faults = world_.plan.common.wire;
    for (const auto& each : groups_) each->state().faults = true;
    const duration shift = now() - from;
    for (const host_action& each : actions_) {
        const auto* what = std::get_if<fault_kind>(&each.what);
        if (each.at < from || each.at >= until || what == nullptr ||
            !is_one_of(*what, fault::kill{}, fault::kill_in_call{}, fault::blackout{},
                       fault::restart{}, fault::pause{}, fault::split{}, fault::isolate{},
                       fault::ring{}, fault::bridge{}, fault::cut{}, fault::slow{}, fault::join{},
                       fault::transfer{}))
            continue;
        run_until(each.at + shift);
        if (!world_.ok()) return;
        if (world_.log.in_words()) say("nemesis: " + words(each, world_.plan));
        perform(*groups_[each.group], *what);
    }
    run_until(until + shift);
}

inline void host_cluster::survive_unrelated_host() {
    if (world_.plan.contact == unrelated_contact::none) return;
    const bool is_leftover = world_.plan.contact == unrelated_contact::leftover_directory;
    prng dice(world_.plan.common.seed ^ 0xf0e1);
    const node_id id{1 + dice.below(hosts_.size())};
    const run_under_way this_run = running_now;
    unrelated_ =
        std::make_unique<host_cluster>(unrelated_plan_for(world_.plan), std::vector<host_action>());
    running_now = this_run;
    unrelated_->prepare_visitor(id, dice);
    for (const auto& each : unrelated_->hosts_) {
        if (each->up() && (is_leftover || each->id() != id))
            each->kill(death::process, sim_host::for_good);
    }
    if (is_leftover) unrelated_->host(id).start();

    const std::string mistake = name_of(world_.plan.contact);
    say("an unrelated host replaces host " + words(id) + ": " + mistake);
    if (host(id).up()) host(id).kill(death::process, sim_host::for_good);
    const duration length = faults_last(world_.plan.common);
    const instant arrival = instant{} + length / 4;
    if (world_.plan.contact_during_faults) repeat_faults({}, arrival);
    if (!is_leftover && !world_.plan.reuses_address) set_address(id, "unrelated:7000");
    // A leftover host and its peers have each other's addresses, which counts as a permission.
    world_.foreign_hosts = u64{1} << id.value;
    world_.barred_hosts = is_leftover ? 0 : world_.foreign_hosts;
    unrelated_->world_.foreign_hosts = ~u64{0};
    unrelated_->world_.barred_hosts = is_leftover ? 0 : ~world_.plan.older_hosts;
    world_.links.take_host(unrelated_->links(), id, is_leftover);
    for (const auto& each : groups_) {
        each->set_leftover(is_leftover ? id : node_id{});
        each->add_if_absent(id);
    }
    forget_transfers();
    run_visitor(id);
    if (world_.plan.contact_during_faults) {
        repeat_faults(arrival, arrival + length / 2);
    } else {
        check_progress(election_timeout() * 2, election_timeout() * 7, mistake,
                       [id](std::size_t /*group*/, node_id each) { return each != id; });
    }

    // This cluster's time stands still meanwhile.
    unrelated_->check_visitor_recovers(id, is_leftover || world_.plan.reuses_address);
    if (!unrelated_->world_.ok()) world_.fail("in the unrelated cluster, " + unrelated_->failure());
    unrelated_.reset();
    running_now = this_run;
    if (!world_.ok()) return;
    set_address(id, address_of_host(id));
    // The last frames of the visitor may still be on their way.
    world_.barred_hosts = 0;
    world_.time.after(seconds(1), 0, [this] { world_.foreign_hosts = 0; });
    end_faults();
    forget_transfers();
    converge();
    for (const auto& each : groups_) each->set_leftover({});
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
