#pragma once
// A deterministic one-thread cluster of real nodes: the real driver, the real log and the real
// snapshot store on simulated disks and a simulated network. Clients are at work while a plan of
// faults is carried out (safety phase), then the faults stop, a minority may stay dead, and
// everybody else must come to rest in bounded time (liveness phase).
//
//      cluster(draw_swarm(seed)).run()              ->  run_outcome, with words if asked;
//                                                       the same seed gives the same run
//      cluster(swarm, admit(swarm, actions), false).run()
//                                                   ->  the same with a plan of one's own
//
// Three sources of chance: the clients' dice, the plan (drawn before), and the dice of the world
// and of each life. The plan's actions are no tasks of the scheduler, whose ties are drawn. After
// every step of a node the safety checker has seen its status, its batches, its messages and its
// applied entries.

#include <algorithm>
#include <memory>
#include <optional>

#include <raftkit/testing/sim/cluster/foreign_state.hpp>
#include <raftkit/testing/sim/core_cluster.hpp>
#include <raftkit/testing/sim/detail/unrelated_cluster.hpp>
#include <raftkit/testing/sim/group.hpp>
#include <raftkit/testing/sim/nemesis.hpp>
#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class cluster : sim_group<sim_seat> {
public:
    explicit cluster(const swarm& plan, bool in_words = false)
        : cluster(plan, draw_faults(plan), in_words) {}
    cluster(const swarm& plan, fault_plan faults, bool in_words)
        : sim_group(plan, voters_upto(plan.voters), in_words), faults_(std::move(faults)) {
        world_.watcher = this;
        world_.piece_taken = [](void* self, node_id taker) {
            static_cast<cluster*>(self)->piece_taken(taker);
        };
        world_.closed = [](void* self, node_id who) { static_cast<cluster*>(self)->closed(who); };
        if (world_.plan.from_backup) world_.check.begins_from_backup(foreign_state::position);
        for (u64 id = 1; id <= plan.voters + plan.spares; ++id) {
            all_.push_back({id});
            seats_.push_back(
                std::make_unique<sim_seat>(world_, node_id{id}, draw_seat_plan(world_, {id})));
        }
        if (plan.links.is_limited()) limit_links();
    }

    std::size_t tail_lines = 150;

    run_outcome run() {
        for (auto& each : seats_) {
            if (world_.ok()) each->start();
        }
        if (world_.plan.founds_on_request) request_founding();
        clients();
        under_faults();
        if (runs()) heal();
        if (world_.second_founder) check_second_cluster_stops();
        return report();
    }

private:
    void limit_links();
    void run_until(instant until);
    // Returns false if `done` is still false after `bound`.
    bool run_until_true(duration bound, auto done) {
        for (const instant end = world_.time.now() + bound; runs() && world_.time.now() < end;) {
            run_until(world_.time.now() + probe_interval);
            if (done()) return true;
        }
        return false;
    }
    void run_optional_phases();
    void check_timers();
    void heal();
    void end_faults();
    bool converge();
    void finish_upgrade(duration bound);
    bool upgrade_reported_nodes();
    void note_features();
    bool come_to_rest(duration bound);
    run_outcome report();

    // --- the nemesis: sim/cluster/perform.hpp
    void under_faults();
    using sim_group::perform;
    void perform(const fault::kill& what);
    void perform(const fault::kill_in_call& what);
    void perform(const fault::blackout& what);
    void perform(const fault::restart& what);
    void perform(const fault::pause& what);
    void perform(const fault::clock& what);
    void perform(const fault::disk& what);
    void perform(const fault::slow_disk& what);
    void perform(const fault::interrupt& what) { interrupt_ = what; }
    void piece_taken(node_id taker);

    // --- lost nodes, and what a run may expect after them: sim/cluster/losses.hpp
    void perform(const fault::old_disk& what);
    void stop_nodes_permanently();
    bool can_detect_wipe(sim_seat& survivor);
    void check_loss_is_reported();
    bool first_cluster_contacts(node_id founder);
    void check_second_cluster_stops();

    // --- liveness while a minority is impaired: sim/detail/cluster_lasting_faults.hpp
    void run_with_lasting_faults();
    std::string impair(sim_seat& node, swarm::impairment how);
    void repeat_hang_of_leader();
    void return_with_backlog();
    void request_transfer(node_id to);
    bool is_only_successor(node_id follower);
    bool has_healthy_quorum();
    bool probe();
    void check_writes_continue(duration at_least, const std::string& situation);

    // --- wrong addresses and leftover directories: sim/detail/cluster_mistakes.hpp
    void meet_unrelated_cluster();
    void create_unrelated_cluster(node_id exposed);
    void misdirect_during_faults();
    void check_misdirected_nodes();
    bool admits_foreign_directory(node_id id);
    void correct_addresses();
    void start_unrelated_cluster(node_id exposed);
    std::vector<node_id> connect_unrelated_node(node_id id, prng& random);
    void request_role(node_id id, member_role wanted);
    void check_clusters_are_separate(const std::vector<node_id>& running);

    static constexpr duration probe_interval = milliseconds(250);
    static constexpr u64 messages_max = 2'000'000;
    static constexpr u64 rest_steps_max = 10'000;  // a second; a few hundred are usual

    fault_plan faults_;
    std::optional<fault::interrupt> interrupt_;  // of the next snapshot that is sent
    std::vector<node_id> impaired_, misdirected_;
    std::unique_ptr<detail::unrelated_cluster> unrelated_;
};

inline void cluster::limit_links() {
    const node_id only = world_.plan.limited_node;
    if (!only) return world_.net.limit(all_, world_.plan.links);
    for (const node_id other : all_) world_.net.limit({only, other}, world_.plan.links);
}

inline void cluster::run_until(instant until) {
    while (runs() && world_.time.step_if_due(until)) {
        note_change();
        if (!misdirected_.empty()) check_misdirected_nodes();
        if (unrelated_ && !unrelated_->state().ok())
            world_.fail({}, "I-23 in the unrelated cluster: " + unrelated_->state().what());
        if (world_.net.sent > messages_max)
            world_.fail({}, "the run exceeded its limit on messages");
    }
    if (runs()) world_.time.run_until(until);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/sim/cluster/losses.hpp>
#include <raftkit/testing/sim/cluster/perform.hpp>
#include <raftkit/testing/sim/cluster/phases.hpp>
#include <raftkit/testing/sim/detail/cluster_lasting_faults.hpp>
#include <raftkit/testing/sim/detail/cluster_mistakes.hpp>
