#pragma once
// Bodies of testing/sim/cluster.hpp: the liveness phase and the report. Included by it.

#include <raftkit/testing/sim/cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline std::vector<observed_node> cluster::observed(std::vector<node_status>& into) {
    std::vector<observed_node> nodes;
    into.clear();
    into.reserve(seats_.size());
    for (auto& each : seats_) {
        if (!each->up() || each->node().members() == nullptr) continue;
        into.push_back(each->node().status());
        // The machine does not see barriers: what its core calls applied is what the checker has
        // confirmed.
        nodes.push_back({each->id(), &into.back(), each->node().members(), into.back().applied});
    }
    return nodes;
}

inline void cluster::heal() {
    world_.faults = false;
    world_.net.heal();
    if (world_.log.in_words()) world_.say({}, "heals");
    for (auto& each : seats_) {
        each->disk().crash_at(0);
        each->mend();
        each->pause({});
        // Who stood still does not know yet that it died in a call.
        if (each->up() && each->disk().crashed()) each->kill(death::process, sim_seat::for_good);
        const bool upgraded = each->up() && each->speaks_1() && world_.needs_newest_program();
        if (upgraded) each->kill(death::process, sim_seat::for_good);
        if (!each->up() && !each->lost() && world_.ok()) each->start();
        if (each->up()) {
            each->set_clock(0);
            each->work_fast();
            each->nudge();
        }
    }
    bury_some();
    // The bound is the nodes'; that much to do meanwhile is nobody's.
    rest_between_ = 4;
    const duration timeout = world_.plan.numbers.election_timeout_max;
    const bool strong = world_.plan.numbers.prevote && world_.plan.numbers.check_quorum;
    // Each emptied voter is silent for a time-out, and then it takes three changes.
    come_to_rest(timeout * (world_.plan.heals ? 12 : 6));
    // A raise that was on its way when the faults ended.
    world_.raise_divides = is_divided_by_raise();
    for (auto& each : seats_) {
        if (!world_.ok() || !each->up() || !each->speaks_1() || !world_.needs_newest_program())
            continue;
        each->kill(death::process, sim_seat::for_good);
        each->start();
        come_to_rest(timeout * 6);
    }
    // Whoever is no member may disturb for ever where nothing protects the leader; a host stops it.
    for (auto& each : seats_) {
        const bool member_of_it = world_.check.members_now().find(each->id()) != nullptr;
        if (!strong && world_.ok() && each->up() && !member_of_it) {
            each->kill(death::process, sim_seat::for_good);
        }
    }
    run_until(world_.time.now() + timeout * 2);
    liveness rest;
    std::vector<node_status> kept;
    rest.settle(observed(kept));
    if (world_.ok() && !replacing_.empty()) {
        return world_.fail(replacing_.front().who, "I-11 its replacement does not become a voter");
    }
    quiet_ = true;
    const bool all_there =
        !raftkit::detail::some_of(world_.check.members_now().members,
                                  [this](const member& each) { return !seat(each.id).up(); });
    const bool raises = world_.plan.raise_every.ns != 0 && all_there;
    const u64 steps = world_.time.steps();
    run_until(world_.time.now() + timeout * 3);
    if (!world_.ok()) return;
    if ((world_.time.steps() - steps) * 1000 / static_cast<u64>((timeout * 3).ns / 1'000'000) >
        rest_steps_max)
        return world_.fail({}, "I-11 somebody turns in a circle at rest");
    // The lead may just be on its way to a higher priority.
    if (world_.plan.priorities) come_to_rest(timeout);
    const std::string why = rest.unrest(observed(kept));
    if (!why.empty()) return world_.fail({}, "I-11 " + why);
    if (raises) {
        for (int tries = 0; tries < 4 && world_.check.members_now().level == 1; ++tries) {
            raise_level();
            run_until(world_.time.now() + timeout / 2);
        }
        if (world_.ok() && world_.check.members_now().level != core::level_newest)
            return world_.fail({}, "I-17 all are upgraded, and the level is not raised");
    }
    look_at_requests([this](const char* what, const auto& all) { check_answered(what, all); });
    for (auto& each : seats_) {
        // A log that was busy keeps some for a while, and removes hundreds one by one.
        for (std::size_t left = ~std::size_t{0}; world_.ok() && each->up();) {
            const std::size_t before = std::exchange(left, each->spares_too_many());
            if (left == 0 || left >= before) break;
            run_until(world_.time.now() + wal_disk::recycling_lasts + seconds(1));
        }
        if (world_.ok()) each->check_shelf();
    }
}

// For as long as the bound allows, or until there is nothing to wait for.
inline void cluster::come_to_rest(duration bound) {
    std::vector<node_status> kept;
    for (const instant end = world_.time.now() + bound; world_.ok() && world_.time.now() < end;) {
        run_until(world_.time.now() + milliseconds(250));
        if (replacing_.empty() && liveness().unrest(observed(kept)).empty()) return;
    }
}

// Neither those who can store an open raise nor those who can't are a majority: node/upgrading.md
// tells the operator to start the new program.
inline bool cluster::is_divided_by_raise() {
    return raftkit::detail::some_of(seats_, [this](const auto& holder) {
        const configuration* list = holder->up() ? holder->node().members() : nullptr;
        if (list == nullptr || list->level == 1) return false;
        u32 voters = 0, old = 0, newest = 0;
        for (const member& each : list->members) {
            if (!list->votes(each.id)) continue;
            ++voters;
            if (seat(each.id).up()) ++(seat(each.id).speaks_1() ? old : newest);
        }
        return std::max(old, newest) <= voters / 2;
    });
}

// A minority never comes back. Who has stored nothing yet may be waited for by the others.
inline void cluster::bury_some() {
    u32 left = world_.plan.dead_at_rest;
    for (auto& each : seats_) {
        if (each->weak() && left != 0) --left;
    }
    for (auto& each : seats_) {
        if (left == 0 || !world_.ok() || world_.check.committed() == index_t{}) return;
        if (!each->up() || each->renewed()) continue;
        --left;
        each->kill(death::power, sim_seat::for_good);
    }
}

template <class Look>
void cluster::look_at_requests(Look look) {
    look("a write", writes_);
    look("a request with a key", tries_);
    look("a replacement of a member", replacements_);
    look("a read", reads_);
    look("a replacement of the state", imports_);
    look("a change of the members", changes_);
    look("a raise of the level", raises_);
    look("a transfer", transfers_);
    look("a request for a snapshot", tickets_);
}

// Who closes his node has had every answer, whatever it is.
inline void cluster::closed(node_id who) {
    look_at_requests([&](const char* what, const auto& all) {
        for (const auto& each : all) {
            if (each->over || each->at != who || each->life != seat(who).life()) continue;
            return world_.fail(who, std::string("is closed before ") + what + " has ended");
        }
    });
}

// At rest nobody waits any more, unless the node that was asked has died since, or was removed and
// can't know it.
template <class Asked>
void cluster::check_answered(const char* what, const std::vector<std::unique_ptr<Asked>>& all) {
    for (const auto& each : all) {
        sim_seat& home = seat(each->at);
        if (each->over || !home.up() || home.life() != each->life) continue;
        const configuration* own = home.node().members();
        const bool removed = world_.check.members_now().find(each->at) == nullptr;
        const bool knows = own != nullptr && !own->joint && own->find(each->at) == nullptr &&
                           home.node().status().applied >= own->index &&
                           !world_.check.is_named_after(own->index, each->at);
        if (removed && !knows) continue;
        return world_.fail(each->at, std::string("I-11 ") + what + " is never answered");
    }
}

inline run_outcome cluster::report() {
    // I-8: what was said to be certainly not executed never was.
    for (const auto& each : writes_) {
        if (each->refused && world_.check.executed(each->bytes))
            world_.fail(each->at, "I-8 a refused write was executed");
    }
    for (const auto& each : imports_) {
        if (each->refused && world_.check.has_replaced(each->state.name()))
            world_.fail(each->at, "I-8 a refused state took the place of another");
    }
    check_keyed();
    counted_.ok = world_.ok();
    counted_.ended_at = world_.time.now();
    counted_.why = world_.what();
    counted_.fingerprint = world_.log.fingerprint();
    counted_.tail = world_.log.tail(tail_lines);
    counted_.writes = world_.clients.writes;
    counted_.reads = world_.clients.reads;
    counted_.committed = world_.check.committed().value;
    counted_.terms = world_.check.terms_led();
    for (const auto& each : seats_) {
        counted_.installs += each->installs();
        counted_.rotted += each->rotted();
        counted_.refused += each->lost();
    }
    return counted_;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
