#pragma once
// Part of testing/sim/seat.hpp, which includes it: the callbacks through which the components of a
// simulated node report to the checkers. They are created again at each start.

#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline void sim_seat::make_workshop() {
    workshop_ = std::make_shared<sim_workshop>();
    workshop_->time = &in_->time;
    workshop_->group = group();
    workshop_->dice = prng(dice_.next());
    workshop_->blocking = in_->plan.blocking_log;
    workshop_->commit_max = in_->plan.disk_max;
    workshop_->job_max = in_->plan.disk_max;
    workshop_->apply_max = in_->plan.apply_max;
    workshop_->slower_by = slower_by_;
    workshop_->slower_until = slower_until_;
    if (!in_->faults) work_fast();
    workshop_->who = this;
    workshop_->durable = [](void* who, const persisted& done) {
        auto* self = static_cast<sim_seat*>(who);
        // If the process died during this write, only recovery shows whether it is durable.
        if (self->disk_.crashed()) return;
        self->in_->check.durable(self->id_, done.upto);
    };
    workshop_->posted = [](void* who, error failed) {
        auto* self = static_cast<sim_seat*>(who);
        if (failed) self->witness_->failed = true;
        self->nudge();
    };
    workshop_->blocked = [](void* who, duration how_long) {
        auto* self = static_cast<sim_seat*>(who);
        self->paused_until_ = std::max(self->paused_until_, self->in_->time.now() + how_long);
    };
}

inline switched_machine sim_seat::make_machine() {
    const swarm& plan = in_->plan;
    const timed_registers::timer_settings timer{
        plan.machine.timer_delay, this, [](void* who, const register_state& now) {
            auto* self = static_cast<sim_seat*>(who);
            self->in_->exercised.add(coverage::feature::timers);
            self->in_->check.digest(self->id_, now.at.index, register_hash::checksum_of(now));
        }};
    sim_machine registers(watch(), plan.defect == sabotage::misread_command, plan.image_weight);
    const bool is_witness = id_ == plan.machine.witness;
    in_->exercised.add(coverage::feature::witness, is_witness);
    return {{std::move(registers), timer, plan.machine.typed},
            frame_watch(),
            timer.delay.ns != 0 && !is_witness,
            is_witness};
}

inline void sim_seat::make_witness() {
    witness_ = std::make_shared<sim_witness>();
    witness_->in = in_;
    witness_->id = id_;
    witness_->disk = &disk_;
    witness_->seat = this;
    // Choose the node's software version with a separate random generator, so that this choice does
    // not affect any other random choice of the run.
    const bool old =
        in_->plan.old_members && !upgraded_ && prng(in_->plan.seed * 977 ^ group()).below(2) == 0;
    if (old && stored_level_2_) RAFTKIT_MARK(sim_old_program_refuses);
    // A sole founder with timers or typed commands raises the feature level at once, which version
    // 0.1 cannot do.
    const bool raises_alone = in_->plan.voters == 1 && id_ == node_id{1} &&
                              (in_->plan.machine.typed || in_->plan.machine.timer_delay.ns != 0);
    witness_->speaks_1 = old && !stored_level_2_ && !raises_alone;
    in_->exercised.add(coverage::feature::old_version, witness_->speaks_1);
    witness_->stored_level_2 = &stored_level_2_;
    witness_->look = [](void* self) { static_cast<sim_seat*>(self)->look(); };
    witness_->wake = [](void* self) { static_cast<sim_seat*>(self)->nudge(); };
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
