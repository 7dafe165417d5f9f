#pragma once
// What the nodes of one simulated run share: time, network, dice, the checkers and the trace.

#include <string>

#include <raftkit/testing/check/real_time.hpp>
#include <raftkit/testing/sim/network.hpp>
#include <raftkit/testing/sim/swarm.hpp>
#include <raftkit/testing/sim/trace.hpp>
#include <raftkit/testing/trace/witness.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct world {
    world(const swarm& drawn_plan, configuration bootstrap, bool in_words)
        : plan(drawn_plan),
          time(drawn_plan.seed * 4 + 1),
          net(time, drawn_plan.seed * 4 + 2),
          log(in_words),
          check(std::move(bootstrap)),
          dice(drawn_plan.seed * 4 + 3) {
        if (plan.as_before) {
            plan.reads_anywhere = plan.old_members = plan.crashes_show = plan.cuts_reject = false;
            plan.priorities = plan.heals = false;
            plan.raise_every = plan.keyed_every = {};
        }
        net.faults = plan.wire;
        check.limit(plan.numbers);
        running_now = {plan.seed, &log};
    }
    ~world() { running_now = {}; }
    world(world&&) = delete;

    bool ok() const noexcept { return failure.empty() && check.ok() && clients.ok(); }
    std::string what() const {
        if (!failure.empty()) return failure;
        return check.ok() ? clients.violation() : check.violation();
    }
    // The first release may have been added to a cluster that had raised its level by itself.
    bool needs_newest_program() const noexcept {
        return plan.raise_every.ns != 0 || check.members_now().level > 1 || raise_divides;
    }
    void fail(node_id who, const std::string& why) {
        if (failure.empty()) failure = "node " + std::to_string(who.value) + ": " + why;
    }
    void say(node_id who, const std::string& words) {
        log.say(time.now(), "n" + std::to_string(who.value) + " " + words);
    }

    swarm plan;
    scheduler time;
    network net;
    trace log;
    witness check;
    real_time clients;
    prng dice;
    bool faults = true;  // false: the liveness phase
    // Told when a node has one more piece of a snapshot that it is sent.
    void* watcher = nullptr;
    void (*piece_taken)(void* watcher, node_id taker) = nullptr;
    void (*closed)(void* watcher, node_id who) = nullptr;  // as it was asked to
    std::string failure;
    index_t raised_at = index_max;  // somebody has called level 2 agreed with so much committed
    u32 late_transfers = 0;         // since the faults ended
    // A raise is open that neither old nor new programs have a majority to decide.
    bool raise_divides = false;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
