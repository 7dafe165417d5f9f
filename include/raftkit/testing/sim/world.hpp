#pragma once
// What the nodes of one simulated run share: time, network, dice, the checkers and the trace.

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <raftkit/testing/check/real_time.hpp>
#include <raftkit/testing/sim/features.hpp>
#include <raftkit/testing/sim/network.hpp>
#include <raftkit/testing/sim/swarm.hpp>
#include <raftkit/testing/sim/trace.hpp>
#include <raftkit/testing/trace/witness.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// The virtual time, the network and the trace of one run, which all of its Raft groups share.
struct environment {
    environment(const swarm& plan, bool in_words)
        : time(plan.seed * 4 + 1), net(time, plan.seed * 4 + 2), log(in_words) {
        net.faults = plan.wire;
        running_now = {plan.seed, &log};
    }
    ~environment() { running_now = {}; }
    environment(environment&&) = delete;

    scheduler time;
    network net;
    trace log;
};

struct world {
    world(const swarm& drawn_plan, configuration bootstrap, bool in_words)
        : world(drawn_plan, std::move(bootstrap),
                std::make_shared<environment>(drawn_plan, in_words)) {}
    /// Creates the world of one of the groups that run in `shared`.
    world(const swarm& drawn_plan, configuration bootstrap, std::shared_ptr<environment> shared,
          std::unique_ptr<network> separate = nullptr)
        : plan(drawn_plan),
          owner(std::move(shared)),
          own_network(std::move(separate)),
          time(owner->time),
          net(own_network ? *own_network : owner->net),
          log(owner->log),
          check(std::move(bootstrap)),
          dice(drawn_plan.seed * 4 + 3) {
        for (const member& each : check.members_now().members) founders.push_back(each.id);
        if (plan.as_before) {
            plan.reads_anywhere = plan.old_members = plan.crashes_show = plan.cuts_reject = false;
            plan.priorities = plan.heals = false;
            plan.raise_every = plan.keyed_every = {};
            plan.from_backup = plan.founds_on_request = plan.exceeds_fault_model = false;
        }
        // A cluster needs a founder that can serve its clients.
        if (plan.voters == 1 && plan.machine.witness) plan.machine.witness = {2};
        check.limit(plan.numbers);
    }
    struct separate_network {
        std::shared_ptr<environment> shared;
    };
    /// Creates the world of a second cluster, which shares only the time and the trace.
    world(const swarm& drawn_plan, configuration bootstrap, const separate_network& in)
        : world(drawn_plan, std::move(bootstrap), in.shared,
                std::make_unique<network>(in.shared->time, drawn_plan.seed)) {}
    world(world&&) = delete;

    bool ok() const noexcept {
        return failure.empty() && (second_founder || (check.ok() && clients.ok()));
    }
    std::string what() const {
        if (!failure.empty()) return failure;
        if (second_founder) return {};
        return check.ok() ? clients.violation() : check.violation();
    }
    void fail(node_id who, const std::string& why) {
        if (failure.empty() && !second_founder)
            failure = "node " + std::to_string(who.value) + ": " + why;
    }
    // From here on two clusters run, and the checkers, which know only one, no longer apply.
    void found_second_cluster(node_id founder) {
        if (!ok() || second_founder) return;
        second_founder = founder;
        check.stop_listening();
        if (log.in_words()) say(founder, "founds a second cluster");
    }
    void say(node_id who, const std::string& words) {
        log.say(time.now(), label + "n" + std::to_string(who.value) + " " + words);
    }
    /// Returns true if `who` is a voter of the bootstrap configuration.
    bool founds(node_id who) const noexcept {
        return std::find(founders.begin(), founders.end(), who) != founders.end();
    }

    swarm plan;
    std::shared_ptr<environment> owner;
    std::unique_ptr<network> own_network;  // Null if the group uses the network of `owner`.
    scheduler& time;
    network& net;
    trace& log;
    std::string label;  // The prefix of this group's lines in the trace.
    std::vector<node_id> founders;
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
    u64 largest_batch_bytes = 0;    // the most entry bytes that one write of a hosted group has had
    coverage::feature_set exercised;
    node_id second_founder;  // the first node to found a second cluster; 0: none has
    // For each node, one bit for each wiped founder that has answered its introduction.
    flat_map<node_id, u64> answered_by_wiped;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
