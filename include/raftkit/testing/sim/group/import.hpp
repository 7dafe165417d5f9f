#pragma once
// Bodies of testing/sim/group.hpp: somebody has the state of the whole cluster replaced. Included
// by it.

#include <raftkit/testing/sim/group.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

template <class Seat>
void sim_group<Seat>::perform(const fault::replace_state& what) {
    Seat* at = seat_of(what.whom);
    if (at == nullptr || at->node().closed()) return;
    auto mine = request<asked_import>(*at);
    mine->state = foreign_state(what.state, world_.plan.image_weight);
    at->node().replace_state(mine->state, *mine);
    at->nudge();
    world_.time.after(what.patience, 0, [this, asked = mine.get()] {
        Seat& then = seat(asked->at);
        if (asked->over || !then.up() || then.life() != asked->life) return;
        then.node().cancel(*asked);
        then.nudge();
    });
    imports_.push_back(std::move(mine));
}

template <class Seat>
void sim_group<Seat>::ended(asked_import& mine, error why, byte_span) {
    if (seat(mine.at).disk().crashed()) return;  // nobody hears a dead process
    const outcome how = outcome_of(why.code);
    mine.refused = how == outcome::not_done;
    if (how != outcome::done) return;
    RAFTKIT_MARK(sim_state_replaced);
    world_.exercised.add(coverage::feature::state_replaced);
    if (!world_.check.has_replaced(mine.state.name()))
        world_.fail(mine.at, "replace_state succeeded, but no node has the new state");
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
