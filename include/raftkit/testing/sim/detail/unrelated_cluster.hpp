#pragma once
// A second cluster in a simulated run, with the same name, founders and options as the first. It
// has its own network, clients and checkers, and suffers no faults. sim/detail/cluster_mistakes.hpp
// connects one of its nodes to the first cluster.

#include <memory>

#include <raftkit/testing/sim/group.hpp>
#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::detail {

class unrelated_cluster : sim_group<sim_seat> {
public:
    /// Starts the founders, and adds node `exposed` as a voter unless it is one of them.
    unrelated_cluster(const world& first, node_id exposed)
        : sim_group(plan_like(first.plan, exposed), voters_upto(first.plan.voters),
                    world::separate_network{first.owner}),
          exposed_(exposed) {
        world_.label = "unrelated ";
        world_.faults = false;
        for (u64 id = 1; id <= world_.plan.voters + world_.plan.spares; ++id) {
            all_.push_back({id});
            seats_.push_back(std::make_unique<sim_seat>(world_, node_id{id},
                                                        draw_seat_plan(world_, node_id{id})));
            if (world_.founds({id}) || id == exposed.value) seats_.back()->start();
        }
        if (!world_.founds(exposed)) begin_task({.who = exposed});
        clients();
    }

    world& state() noexcept { return world_; }
    sim_seat& exposed() { return seat(exposed_); }
    bool is_established() { return world_.clients.writes != 0 && has_converged(); }

    /// Stops the clients and every node. The data directories remain.
    void shut_down() {
        quiet_ = true;
        for (auto& each : seats_) {
            if (each->up()) each->kill(death::process, sim_seat::for_good);
        }
    }

private:
    static swarm plan_like(const swarm& first, node_id exposed) {
        swarm made;
        made.seed = ~first.seed;
        made.voters = first.voters;
        made.spares = std::max(first.voters, static_cast<u32>(exposed.value)) - first.voters;
        made.numbers = first.numbers;
        made.lease_reads = first.lease_reads;
        made.trusted_start = first.trusted_start;
        made.checks_directories = first.checks_directories;
        made.heals = first.heals;
        made.snapshot_every = first.snapshot_every != 0 ? 20 : 0;
        made.staging_ttl = first.staging_ttl;
        made.image_weight = first.image_weight;
        made.machine = first.machine;
        made.machine.witness = {};
        made.reads_anywhere = true;
        made.write_every = made.read_every = milliseconds(400);
        if (first.keyed_every.ns != 0) made.keyed_every = milliseconds(400);
        return made;
    }

    node_id exposed_;
};

}  // namespace testing::detail

RAFTKIT_NAMESPACE_END
