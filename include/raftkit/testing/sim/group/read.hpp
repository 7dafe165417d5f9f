#pragma once
// Part of testing/sim/group.hpp, which includes it: clients that read, and the check that their
// reads are linearizable (I-8 in testing/README.md). A read that may be stale by a time T must see
// every operation that had completed at least T before the read began.

#include <raftkit/testing/sim/group.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

template <class Seat>
void sim_group<Seat>::read(prng& dice) {
    Seat* at = somebody(dice);
    if (at == nullptr) return;
    Seat& any = seat(all_[dice.below(all_.size())]);
    const bool anywhere =
        world_.plan.reads_anywhere && dice.below(4) != 0 && any.up() && !any.speaks_1();
    if (anywhere) at = &any;
    auto mine = request<asked_read>(*at);
    mine->began = world_.clients.begin();
    mine->began_at = world_.time.now();
    if (anywhere) {
        mine->staleness_max = one_of(dice, {duration{}, duration{}, milliseconds(50), seconds(1)});
        mine->waits_for_leader = dice.below(2) == 0;
        at->node().read_anywhere(*mine);
    } else {
        at->node().read(*mine);
    }
    reads_.push_back(std::move(mine));
    at->nudge();
}

template <class Seat>
void sim_group<Seat>::record_completed_index() {
    const index_t now = world_.clients.begin();
    if (answered_.empty() || answered_.back().second < now)
        answered_.emplace_back(world_.time.now(), now);
}

template <class Seat>
index_t sim_group<Seat>::index_completed_by(instant then) const {
    const auto later = std::partition_point(answered_.begin(), answered_.end(),
                                            [then](const auto& each) { return each.first < then; });
    return later == answered_.begin() ? index_t{} : (later - 1)->second;
}

template <class Seat>
void sim_group<Seat>::ended(asked_read& mine, error why, byte_span) {
    Seat& at = seat(mine.at);
    if (why) RAFTKIT_MARK(sim_read_refused);
    if (why && std::string_view(why.where).ends_with("wire 1")) RAFTKIT_MARK(sim_read_needs_wire_2);
    if (why || at.disk().crashed()) return;
    if (!at.leads() && mine.what == operation::kind::read_anywhere)
        RAFTKIT_MARK(sim_read_at_follower);
    if (mine.staleness > mine.staleness_max)
        return world_.fail(mine.at, "I-8 a read is staler than its bound allows");
    index_t must_see = mine.began;
    if (mine.staleness.ns != 0) {
        RAFTKIT_MARK(sim_read_within_bound);
        // The node measured the staleness on its own clock, which may run up to 30 % slow. The true
        // staleness may therefore be greater.
        const duration real =
            world_.plan.clock_every.ns != 0 ? mine.staleness * 3 / 2 : mine.staleness;
        must_see = index_completed_by(mine.began_at - real);
    }
    world_.clients.read_ended(must_see, at.node().machine()->state().at.index);
    record_completed_index();
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
