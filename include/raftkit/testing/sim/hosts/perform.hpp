#pragma once
// Part of testing/sim/hosts.hpp, which includes it: how each action of a plan is carried out.

#include <raftkit/testing/sim/hosts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void host_cluster::under_faults() {
    for (const host_action& each : actions_) {
        run_until(each.at);
        if (!world_.ok()) return;
        if (world_.log.in_words()) say("nemesis: " + words(each, world_.plan));
        std::visit([&](const auto& what) { perform(*groups_[each.group], what); }, each.what);
        if (world_.plan.common.cuts_reject) world_.net.reject_at_cuts();
        replace_broken_hosts();
    }
    run_until(instant{} + faults_last(world_.plan.common));
}

inline sim_host* host_cluster::running_host(hosted_group& group, aim whom) {
    sim_host& found = host(group.id_of(whom));
    return found.up() ? &found : nullptr;
}

// Some group of one or two voters depends on almost every host. A fault may therefore cost a third
// of the groups their quorum, after which only their safety is checked.
inline bool host_cluster::may_lose_data(node_id host) {
    const auto depend = std::count_if(groups_.begin(), groups_.end(),
                                      [host](const auto& each) { return each->depends_on(host); });
    return world_.plan.common.exceeds_fault_model ||
           static_cast<std::size_t>(depend) * 3 <= groups_.size();
}

inline void host_cluster::wipe(sim_host& target, u64 repeats_members) {
    target.wipe();
    for (std::size_t index = 0; index < groups_.size(); ++index)
        groups_[index]->on_host_wiped(target.id(), (repeats_members >> index % 64 & 1) != 0);
    target.start();
}

// The links stay cut until the network heals, as they do in the cluster simulator.
inline void host_cluster::suspend(sim_host& target, duration how_long) {
    target.suspend(how_long);
    for (const auto& other : hosts_) {
        if (other->id() == target.id()) continue;
        world_.net.cut(other->id(), target.id());
        world_.net.cut(target.id(), other->id());
    }
}

inline void host_cluster::replace_broken_hosts() {
    for (const auto& each : hosts_) {
        if (each->is_broken()) wipe(*each, world_.plan.common.seed);
    }
}

inline void host_cluster::pause_clients(duration how_long) {
    clients_resume_at_ = std::max(clients_resume_at_, now() + how_long);
    for (const auto& each : groups_) each->pause_clients(true);
    world_.time.after(how_long, 0, [this] {
        if (now() < clients_resume_at_) return;
        for (const auto& each : groups_) each->pause_clients(false);
    });
}

inline void host_cluster::perform(hosted_group& group, const host_fault& what) {
    using kind = host_fault::kind;
    sim_host& target = host(group.id_of(what.whom));
    const node_id id = target.id();
    switch (what.what) {
        case kind::hang_disk:
            if (target.up()) target.hang_disk(what.how_long);
            return;
        case kind::drop_batches:
            for (const auto& other : hosts_) {
                if ((what.choice >> other->id().value * 2 & 3) != 0)
                    world_.links.drop_batches(id, other->id(), true);
            }
            return world_.time.after(what.how_long, 0, [this] { world_.links.drop_no_batches(); });
        case kind::disconnect:
            if (const node_id other{1 + what.choice % hosts_.size()}; other != id)
                world_.links.disconnect(id, other);
            return;
        case kind::close_group:
            return group.seat(id).close(what.choice % 2 == 0 ? duration{} : milliseconds(300),
                                        what.choice % 3 == 0 ? duration{} : what.how_long);
        case kind::move_replica: return group.move_replica(id, what.choice, what.how_long);
        case kind::wipe_host:
            if (may_lose_data(id)) wipe(target, what.choice % 2 == 0 ? ~u64{0} : what.choice);
            return;
        case kind::decay:
            if (target.up() && may_lose_data(id)) target.decay(what.choice);
            return;
        case kind::quiet: return pause_clients(what.how_long);
    }
}

inline void host_cluster::perform_on_disk(sim_host& target, const fault::disk& what) {
    if (!destroys(what.what)) {
        if (target.up()) target.disturb(what.what, what.down_for);
        return;
    }
    if (!may_lose_data(target.id())) return;
    if (what.what.what == disk_fault::wiped) return wipe(target, what.what.place);
    target.damage(what.what);
}

// The faults of a process or a disk strike the host. The group performs all others.
inline void host_cluster::perform(hosted_group& group, const fault_kind& what) {
    ++counted_.performed[what.index()];
    const auto death_by = [](bool power) { return power ? death::power : death::process; };
    const raftkit::detail::overloaded on_host{
        [&](sim_host& at, const fault::kill& kill) {
            ++counted_.crashes;
            at.kill(death_by(kill.power), kill.down_for);
        },
        [&](sim_host& at, const fault::kill_in_call& kill) {
            at.kill_at(kill.nth, kill.inside ? crash_moment::inside : crash_moment::before,
                       death_by(kill.power), kill.down_for);
        },
        [](sim_host& at, const fault::restart& restart) {
            restart.close_within ? at.stop(*restart.close_within) : at.kill(death::process, {});
        },
        [&](sim_host& at, const fault::pause& pause) {
            pause.asleep ? suspend(at, pause.how_long) : at.pause(pause.how_long);
        },
        [](sim_host& at, const fault::clock& clock) { at.set_clock(clock.ppm); },
        [](sim_host& at, const fault::slow_disk& slow) { at.slow_disk(slow.by, slow.how_long); }};
    const auto dispatch = [&]<class Fault>(const Fault& action) {
        if constexpr (std::is_invocable_v<decltype(on_host), sim_host&, const Fault&>) {
            if (sim_host* const target = running_host(group, action.whom)) on_host(*target, action);
        } else if constexpr (std::is_same_v<Fault, fault::disk>) {
            perform_on_disk(host(group.id_of(action.whom)), action);
        } else if constexpr (std::is_same_v<Fault, fault::blackout>) {
            for (const auto& each : hosts_) {
                const duration later = action.apart * static_cast<i64>(each->id().value - 1);
                if (each->up()) each->kill(death::power, action.down_for + later);
            }
        } else if constexpr (std::is_same_v<Fault, fault::interrupt> ||
                             std::is_same_v<Fault, fault::old_disk>) {
            world_.fail("the simulation of hosts cannot perform this action: " + words(action));
        } else if (std::is_same_v<Fault, fault::join> || group.runs()) {
            group.perform(action);
        }
    };
    std::visit(dispatch, what);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
