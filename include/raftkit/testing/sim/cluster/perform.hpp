#pragma once
// Bodies of testing/sim/cluster.hpp: how each action of a plan is carried out. Nothing is drawn
// here. Included by it.

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void cluster::under_faults() {
    const instant end = instant{} + faults_last(world_.plan);
    const bool has_wrong_addresses = world_.plan.mistake.during_faults;
    if (has_wrong_addresses)
        create_unrelated_cluster({1 + prng(world_.plan.seed ^ 0x0717e4).below(all_.size())});
    for (const fault_action& each : faults_.actions) {
        if (each.at > end) break;
        run_until(each.at);
        if (!runs()) break;  // check_second_cluster_stops() needs the correct addresses.
        if (world_.log.in_words()) world_.say({}, "nemesis: " + words(each.what));
        ++counted_.performed[each.what.index()];
        std::visit([this](const auto& what) { perform(what); }, each.what);
        if (world_.plan.cuts_reject) world_.net.reject_at_cuts();
        if (has_wrong_addresses) misdirect_during_faults();
    }
    run_until(end);
    if (!has_wrong_addresses) return;
    correct_addresses();
    unrelated_->shut_down();
}

inline void cluster::perform(const fault::kill& what) {
    sim_seat* down = seat_of(what.whom);
    if (down == nullptr) return;
    ++counted_.crashes;
    down->kill(what.power ? death::power : death::process, what.down_for);
}
inline void cluster::perform(const fault::kill_in_call& what) {
    sim_seat* down = seat_of(what.whom);
    if (down == nullptr) return;
    ++counted_.crashes;
    down->kill_at(what.nth, what.inside ? crash_moment::inside : crash_moment::before,
                  what.power ? death::power : death::process, what.down_for);
}
inline void cluster::perform(const fault::blackout& what) {
    i64 nth = 0;
    for (auto& each : seats_) {
        if (!each->up()) continue;
        ++counted_.crashes;
        each->kill(death::power, what.down_for + what.apart * nth++);
    }
}
inline void cluster::perform(const fault::restart& what) {
    sim_seat& other = seat(id_of(what.whom));
    other.renumber(what.numbers);
    if (!other.up()) return;
    if (what.close_within) return other.close(*what.close_within);
    ++counted_.crashes;
    other.kill(death::process, sim_seat::for_good);
    other.start();
}
inline void cluster::perform(const fault::pause& what) {
    sim_seat* still = seat_of(what.whom);
    if (still == nullptr) return;
    if (!what.asleep) return still->pause(what.how_long);
    still->sleep(what.how_long);
    for (const node_id other : all_) {
        if (other == still->id()) continue;
        world_.net.cut(other, still->id());
        world_.net.cut(still->id(), other);
    }
}
inline void cluster::perform(const fault::clock& what) {
    if (sim_seat* wrong = seat_of(what.whom)) wrong->set_clock(what.ppm);
}

inline void cluster::perform(const fault::disk& what) {
    sim_seat& at = seat(id_of(what.whom));
    bool done = false;
    if (!destroys(what.what)) {
        done = !at.lost() && at.disturb(what.what, what.down_for);
    } else if (!at.lost() && may_wipe_disk(at.id(), false)) {
        done = at.damage(what.what);
    }
    using coverage::feature;
    world_.exercised.add(destroys(what.what) ? feature::corruption : feature::disk_error, done);
    const auto kind = static_cast<std::size_t>(what.what.what);
    if (done) ++counted_.disk_faults[kind][static_cast<std::size_t>(what.what.where)];
}
inline void cluster::perform(const fault::slow_disk& what) {
    if (sim_seat* at = seat_of(what.whom)) at->slow_disk(what.by, what.how_long);
}
// In the middle of a file operation of the one who takes it: what becomes of it comes later.
inline void cluster::piece_taken(node_id taker) {
    if (!interrupt_ || !world_.faults || --interrupt_->pieces != 0) return;
    const fault::interrupt what = *std::exchange(interrupt_, {});
    world_.time.after({}, 0, [this, taker, what] {
        if (!seat(taker).up()) return;
        const node_id sender = seat(taker).node().status().snapshot_work.source;
        if (!sender) return;  // that was the last one
        RAFTKIT_MARK(sim_install_interrupted);
        if (world_.log.in_words()) world_.say(taker, "is interrupted: " + words(fault_kind(what)));
        if (what.of == fault::interrupt::loss::link) {
            world_.net.cut(sender, taker);
            world_.net.cut(taker, sender);
            return;
        }
        const node_id lost = what.of == fault::interrupt::loss::taker ? taker : sender;
        perform(fault::kill{{static_cast<u32>(lost.value - 1), false}, what.power, what.down_for});
    });
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
