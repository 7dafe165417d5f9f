#pragma once
// How a plan is drawn from a swarm. Every kind has dice of its own, so that a kind that is switched
// off, or added to the simulator, leaves what the others do.

#include <raftkit/testing/sim/nemesis/words.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// The other half belongs to the healed cluster.
inline duration faults_last(const swarm& in) noexcept {
    return in.run_for / 2 * i64{in.time_scale};
}

class fault_drawing {
public:
    explicit fault_drawing(const swarm& in) noexcept : in_(&in) {}

    // `number` is the kind's for ever: it names its dice.
    template <class Draw>
    void add(u64 number, duration mean, Draw draw) {
        if (mean.ns == 0) return;
        mean = mean * i64{in_->time_scale};
        u64 stream = in_->seed ^ number * 0x9e3779b97f4a7c15ULL;
        prng dice(prng::scramble(stream));
        const instant end = instant{} + faults_last(*in_);
        for (instant at = step({}, mean, dice); at < end; at = step(at, mean, dice)) {
            fault_kind what = draw(dice);
            actions_.push_back({at, std::move(what)});
        }
    }
    /// Adds brief crashes of founders, during their introductions or around the first election.
    void add_founding_restarts() {
        prng random(in_->seed ^ 0xf0d1);
        for (u32 left = in_->founding_restarts; left > 0; --left) {
            const duration within =
                one_of(random, {milliseconds(5), milliseconds(200), seconds(2)});
            const instant at = instant{} + drawn(random, {}, std::min(within, faults_last(*in_)));
            fault::kill crash;
            crash.whom = {static_cast<u32>(random.below(in_->voters)), true};
            crash.power = random.below(2) == 0;
            crash.down_for = drawn(random, milliseconds(1), milliseconds(100));
            actions_.push_back({at, crash});
        }
    }
    u32 place(prng& dice) const noexcept {
        return static_cast<u32>(dice.below(in_->voters + in_->spares));
    }
    // Leaders have more to lose.
    aim somebody(prng& dice) const noexcept {
        aim made;
        made.place = place(dice);
        made.leader = dice.below(2) == 0;
        return made;
    }
    duration down(prng& dice) const noexcept {
        return drawn(dice, milliseconds(1), in_->down_for * 2);
    }
    std::vector<fault_action> by_time() {
        std::stable_sort(actions_.begin(), actions_.end(),
                         [](const fault_action& a, const fault_action& b) { return a.at < b.at; });
        return std::move(actions_);
    }

private:
    static instant step(instant from, duration mean, prng& dice) noexcept {
        return from + duration{static_cast<i64>(1 + dice.below(static_cast<u64>(mean.ns) * 2))};
    }

    const swarm* in_;
    std::vector<fault_action> actions_;
};

// Leaves out what a correct system could not survive. For drawn plans and for written ones.
inline fault_plan admit(const swarm& in, std::vector<fault_action> wanted) {
    fault_plan made;
    fault_budget budget(in);
    for (fault_action& each : wanted) {
        const std::string why =
            std::visit([&](const auto& kind) { return objection(kind, in, budget); }, each.what);
        if (why.empty()) {
            made.actions.push_back(std::move(each));
        } else {
            made.dropped.push_back("dropped: " + words(each) + ": " + why);
        }
    }
    return made;
}

inline fault::kill draw_kill(const fault_drawing& from, prng& dice) {
    fault::kill made;
    made.whom = from.somebody(dice);
    made.power = dice.below(2) == 0;
    made.down_for = from.down(dice);
    return made;
}
// Somewhere inside of a write, a sync or a rename of the next calls.
inline fault::kill_in_call draw_kill_in_call(const fault_drawing& from, prng& dice) {
    fault::kill_in_call made;
    made.whom = from.somebody(dice);
    made.nth = static_cast<u32>(1 + dice.below(60));
    made.inside = dice.below(2) == 0;
    made.power = dice.below(2) == 0;
    made.down_for = from.down(dice);
    return made;
}
inline fault_kind draw_partition(const fault_drawing& from, prng& dice, cut_way way) {
    switch (dice.below(6)) {
        case 0: return fault::isolate{{from.place(dice), false}, way};
        case 1: return fault::split{dice.next(), way};
        case 2: return fault::ring{};
        case 3: return fault::bridge{{from.place(dice), false}};
        case 4: return fault::bridge{{from.place(dice), true}};
        default: return fault::isolate{{from.place(dice), true}, way};
    }
}
inline fault_kind draw_link(const fault_drawing& from, prng& dice, bool slow) {
    const aim one = from.somebody(dice), other{from.place(dice), false};
    const bool forth = dice.below(2) == 0;
    const duration by = drawn(dice, milliseconds(20), milliseconds(900));
    const aim source = forth ? one : other, target = forth ? other : one;
    if (slow) return fault::slow{source, target, by};
    return fault::cut{source, target};
}
inline fault::weather draw_weather(prng& dice) {
    swarm made;
    draw_wire(dice, made);
    return {made.wire};
}
inline fault::clock draw_clock(const fault_drawing& from, prng& dice, bool leases) {
    fault::clock made;
    made.whom = from.somebody(dice);
    // Now and then more than leases allow: the plan then says what it leaves out.
    const u64 span = leases && dice.below(8) != 0 ? 20'000 : 300'000;
    made.ppm = static_cast<i64>(dice.below(2 * span + 1)) - static_cast<i64>(span);
    return made;
}
inline fault::change draw_change(const fault_drawing& from, prng& dice) {
    fault::change made;
    made.asked = {from.place(dice), dice.below(4) != 0};
    made.who = from.place(dice);
    made.promote = dice.below(4) != 0;
    made.demote = dice.below(2) == 0;
    return made;
}

inline fault::disk draw_disk(const fault_drawing& from, prng& dice) {
    fault::disk made;
    made.whom = from.somebody(dice);
    made.what.what =
        one_of(dice, {disk_fault::flipped_bit, disk_fault::garbage, disk_fault::zeros,
                      disk_fault::lost_write, disk_fault::misdirected_write,
                      disk_fault::foreign_sector, disk_fault::broken_sector, disk_fault::wiped,
                      disk_fault::read_error, disk_fault::read_error, disk_fault::write_error,
                      disk_fault::write_error, disk_fault::sync_error, disk_fault::sync_error,
                      disk_fault::full, disk_fault::full, disk_fault::room, disk_fault::room});
    made.what.where =
        one_of(dice, {stored_file::segment, stored_file::segment, stored_file::spare,
                      stored_file::identity, stored_file::manifest, stored_file::section});
    made.what.place = dice.next() >> 32;  // short enough to be read
    made.down_for = from.down(dice);
    return made;
}

// One kind of damage in one kind of file, the same for all of a seed. Where everything is struck
// the log is first, before there is a snapshot, and who lost it may be down for good.
inline disk_action draw_rot(u64 seed) {
    prng dice(seed ^ 0x4075);
    disk_action made;
    made.what = static_cast<disk_fault>(dice.below(damage_kinds));
    made.where = static_cast<stored_file>(dice.below(stored_files));
    if (!can_change(made.what, made.where)) made.where = stored_file::manifest;
    return made;
}

// What a node that repairs may come back from.
inline fault::disk draw_damage(const fault_drawing& from, prng& dice) {
    fault::disk made;
    made.whom = from.somebody(dice);
    made.what.what = one_of(dice, {disk_fault::flipped_bit, disk_fault::garbage, disk_fault::zeros,
                                   disk_fault::lost_write, disk_fault::foreign_sector});
    made.what.where = one_of(dice, {stored_file::segment, stored_file::segment,
                                    stored_file::manifest, stored_file::section});
    made.what.place = dice.next() >> 32;
    made.down_for = from.down(dice);
    return made;
}

inline fault::interrupt draw_interrupt(const fault_drawing& from, prng& dice) {
    fault::interrupt made;
    made.pieces = static_cast<u32>(1 + dice.below(6));
    made.of = one_of(dice, {fault::interrupt::loss::taker, fault::interrupt::loss::taker,
                            fault::interrupt::loss::sender, fault::interrupt::loss::link});
    made.power = dice.below(2) == 0;
    made.down_for = from.down(dice);
    return made;
}

inline fault::slow_disk draw_slow_disk(const fault_drawing& from, prng& dice) {
    const aim whom = from.somebody(dice);
    const duration by = drawn(dice, milliseconds(1), milliseconds(400));
    return {whom, by, drawn(dice, milliseconds(100), seconds(3))};
}

inline fault::replace draw_wipe(const fault_drawing& from, prng& dice, bool in_turn) {
    fault::replace made;
    made.whom = from.somebody(dice);
    made.early = dice.below(3) != 0;
    made.retires = dice.below(4) == 0;
    made.in_turn = in_turn;
    return made;
}

inline std::vector<fault_action> wanted_faults(const swarm& in) {
    fault_drawing from(in);
    from.add(1, in.crash_every, [&](prng& dice) { return draw_kill(from, dice); });
    from.add(2, in.crash_every, [&](prng& dice) { return draw_kill_in_call(from, dice); });
    from.add(3, in.power_every, [&](prng& dice) {
        const duration down = drawn(dice, milliseconds(1), in.down_for);
        return fault::blackout{down, drawn(dice, {}, milliseconds(500))};
    });
    prng closes(in.seed ^ 0xc105e);
    from.add(4, in.restart_every, [&](prng& dice) {
        const aim whom = from.somebody(dice);
        fault::restart made{whom, draw_life(dice, in)};
        if (!in.as_before && closes.below(2) == 0)
            made.close_within = one_of(closes, {duration{}, milliseconds(50), seconds(1)});
        return made;
    });
    from.add(5, in.pause_every, [&](prng& dice) {
        const aim whom = from.somebody(dice);
        return fault::pause{whom, drawn(dice, milliseconds(100), seconds(5)), in.sleeps};
    });
    from.add(6, in.clock_every, [&](prng& dice) { return draw_clock(from, dice, in.lease_reads); });
    prng ways(in.seed ^ 0x1a7e);
    from.add(7, in.partition_every, [&](prng& dice) {
        const cut_way way = one_of(ways, {cut_way::both, cut_way::both, cut_way::in, cut_way::out});
        return draw_partition(from, dice, in.as_before ? cut_way::both : way);
    });
    from.add(8, in.cut_every, [&](prng& dice) { return draw_link(from, dice, false); });
    from.add(9, in.slow_every, [&](prng& dice) { return draw_link(from, dice, true); });
    from.add(10, in.heal_every, [](prng&) { return fault::join{}; });
    from.add(11, in.weather_every, [](prng& dice) { return draw_weather(dice); });
    from.add(12, in.transfer_every, [&](prng& dice) {
        const aim asked = from.somebody(dice);
        const u32 to = from.place(dice);
        return fault::transfer{asked, to, dice.below(3) == 0};
    });
    from.add(13, in.change_every, [&](prng& dice) { return draw_change(from, dice); });
    from.add(14, in.snapshot_at_every,
             [&](prng& dice) { return fault::snapshot{from.somebody(dice)}; });
    from.add(15, in.disk_fault_every, [&](prng& dice) { return draw_disk(from, dice); });
    from.add(16, in.slow_disk_every, [&](prng& dice) { return draw_slow_disk(from, dice); });
    from.add(17, in.replace_every, [&](prng& dice) { return draw_wipe(from, dice, false); });
    from.add(18, in.damage_every, [&](prng& dice) { return draw_damage(from, dice); });
    from.add(19, in.interrupt_every, [&](prng& dice) { return draw_interrupt(from, dice); });
    from.add(20, in.import_every, [&](prng& dice) {
        const aim whom{from.place(dice), dice.below(8) != 0};
        const u64 state = dice.next();
        return fault::replace_state{whom, state, drawn(dice, milliseconds(10), seconds(4))};
    });
    const disk_action rot = draw_rot(in.seed);
    from.add(21, in.as_before ? duration{} : in.rot_every, [&](prng& dice) {
        fault::disk made{from.somebody(dice), rot, from.down(dice)};
        made.what.place = dice.next() >> 32;
        return made;
    });
    from.add(22, in.wipe_in_turn_every, [&](prng& dice) { return draw_wipe(from, dice, true); });
    from.add(23, in.old_disk_every, [&](prng& dice) {
        const aim whom{from.place(dice), false};
        return fault::old_disk{whom, dice.below(2) == 0};
    });
    from.add(24, in.grow_every, [](prng&) { return fault::grow{}; });
    from.add(25, in.outage_every, [&](prng& dice) {
        const aim whom{from.place(dice), false};
        return fault::kill{whom, false, drawn(dice, faults_last(in) / 4, faults_last(in))};
    });
    from.add_founding_restarts();
    return from.by_time();
}
inline fault_plan draw_faults(const swarm& in) { return admit(in, wanted_faults(in)); }

}  // namespace testing

RAFTKIT_NAMESPACE_END
