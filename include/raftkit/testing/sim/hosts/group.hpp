#pragma once
// One Raft group of a simulation of hosts. It has the clients, the operator and the checkers of the
// cluster simulator (sim/group.hpp), and a possible replica on every host.

#include <map>
#include <memory>
#include <vector>

#include <raftkit/testing/sim/group.hpp>
#include <raftkit/testing/sim/hosts/replica.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class hosted_group : sim_group<sim_replica> {
public:
    hosted_group(hosts_world& in, const group_plan& plan,
                 const std::vector<std::unique_ptr<sim_host>>& hosts)
        : sim_group(plan.features, bootstrap_of(plan), in.shared), plan_(&plan) {
        world_.label = "g" + std::to_string(plan.id) + " ";
        world_.check.expect_deferred_repairs();
        world_.watcher = this;
        world_.closed = [](void* self, node_id who) {
            static_cast<hosted_group*>(self)->closed(who);
        };
        if (world_.plan.from_backup) world_.check.begins_from_backup(foreign_state::position);
        for (const auto& host : hosts) {
            all_.push_back(host->id());
            seats_.push_back(std::make_unique<sim_replica>(world_, plan, *host, cluster_));
        }
    }

    using sim_group::has_converged;
    using sim_group::id_of;
    using sim_group::perform;
    using sim_group::reported_leader;
    using sim_group::runs;
    using sim_group::seat;

    u64 id() const noexcept { return plan_->id; }
    const std::vector<u64>& founders() const noexcept { return plan_->founders; }
    world& state() noexcept { return world_; }
    std::size_t operator_tasks() const noexcept { return tasks_.size(); }
    /// Returns whether the fault model promises that the group makes progress.
    bool is_available() { return runs() && quorum_is_up(); }
    /// Returns whether the running voters on the hosts for which `counts` holds form a quorum.
    template <class Counts>
    bool has_quorum_on(Counts counts) {
        return runs() && has_intact_quorum([&](const sim_replica& each) {
                   return each.up() && each.has_joined() && counts(each.id());
               });
    }
    /// Returns whether the witness has compacted entries that all other replicas lack on the hosts
    /// for which `counts` holds. Those hosts cannot serve, because a witness has no state to send.
    template <class Counts>
    bool lacks_state_on(Counts counts) {
        return lacks_state(plan_->witness, counts);
    }
    /// Returns whether a member's host has yet to open its replica.
    bool awaits_replica() {
        return raftkit::detail::some_of(
            world_.check.members_now().members,
            [&](const member& each) { return !seat(each.id).up() && !seat(each.id).lost(); });
    }
    /// Returns whether a member is not open although its data is intact.
    bool has_closed_member() {
        return raftkit::detail::some_of(
            world_.check.members_now().members,
            [&](const member& each) { return !seat(each.id).up() && has_directory_of(each); });
    }
    /// Returns whether the group would lose its quorum of intact voters without `host`.
    bool depends_on(node_id host) { return !may_wipe_disk(host, false); }
    bool is_idle() {
        sim_replica* const leader = reported_leader();
        return leader != nullptr && leader->is_idle_leader();
    }

    void start_clients() {
        clients();
        const bool members_change = world_.plan.change_every.ns != 0 || plan_->move_every.ns != 0;
        if (members_change)
            client(u64{4} << 32, milliseconds(500), [this](prng&) { remove_former_members(); });
    }
    void pause_clients(bool pause) noexcept { clients_pause_ = pause; }
    /// Sends one write to the replica on `host`, which must be open.
    void write_at(node_id host) { write(seat(host), world_.dice); }
    /// Sends a write with `padding` extra bytes to the leader, if there is one.
    void probe(u32 padding);
    /// Returns when the newest probe that succeeded within half an election timeout was sent.
    instant served_at() const noexcept { return served_at_; }
    /// Advances served_at() if any write has succeeded since the last call, however slowly.
    void count_slow_writes() noexcept {
        if (std::exchange(writes_seen_, world_.clients.writes) != world_.clients.writes)
            served_at_ = world_.time.now();
    }
    /// Describes the leader and the result of the last probe that has completed.
    std::string why_not_served();

    /// Makes the operator add a voter on `host`, unless the group has a member there.
    void add_if_absent(node_id host) {
        if (world_.check.members_now().find(host) == nullptr && task_for(host) == nullptr)
            begin_task({.who = host});
    }
    /// Replaces the member on `from` by a new replica on a host that has none, as the manual says.
    void move_replica(node_id from, u64 choice, duration timeout);
    /// Reacts to the wipe of `host`. With `repeats_members`, the application opens the group there
    /// as it did at the first start.
    void on_host_wiped(node_id host, bool repeats_members);

    void end_faults() noexcept {
        world_.faults = clients_pause_ = false;
        rest_between_ = 4;
    }
    /// Acts on the problems that the replicas report. Returns true if there was one.
    bool attend_to_reports() {
        return remove_awaited_founders() || replace_rejected_members() || remove_offline_voter() ||
               resume_disputed_founder();
    }
    /// Names the host that runs on a leftover directory and was never added, or 0.
    void set_leftover(node_id host) noexcept { leftover_ = host; }
    /// Stops the clients and the operator for the rest of the run.
    void stop_clients() noexcept { quiet_ = true; }
    /// Returns why the group has not converged, or an empty string.
    std::string why_not_converged();
    bool has_pending_requests() {
        return raftkit::detail::some_of(seats_, [](const auto& each) {
            return each->up() && each->node().status().operations != 0;
        });
    }
    void check_requests_completed() {
        look_at_requests([this](const char* what, const auto& all) { check_answered(what, all); });
    }
    /// Runs the last checks, and adds the group's totals to `total`.
    void report(run_outcome& total);

private:
    static configuration bootstrap_of(const group_plan& plan) {
        configuration made;
        for (const u64 id : plan.founders)
            made.members.push_back({{id}, member_role::voter, {}, 0, address_of_host({id})});
        return made;
    }
    void remove_former_members();
    bool resume_disputed_founder();
    void on_probe_completed(asked_write& probe, error why, byte_span reply);

    const group_plan* plan_;
    u64 cluster_ = 0;
    node_id leftover_;
    std::map<const asked_write*, instant> probes_;  // When each pending probe was sent.
    instant served_at_;
    u64 writes_seen_ = 0;
    error probe_error_;
};

inline void hosted_group::probe(u32 padding) {
    sim_replica* const leader = reported_leader();
    if (leader == nullptr || !runs()) return;
    asked_write& made = *writes_.emplace_back(request<asked_write>(*leader));
    made.began = world_.clients.begin();
    made.bytes = register_command(register_op::add, 0, ++next_value_, padding);
    made.command = byte_span(made.bytes);
    made.finish = [](operation& done, error why, byte_span reply) noexcept {
        auto& completed = static_cast<asked_write&>(done);
        static_cast<hosted_group*>(completed.home)->on_probe_completed(completed, why, reply);
    };
    probes_[&made] = world_.time.now();
    leader->node().propose(static_cast<proposal&>(made));
    leader->nudge();
}

inline void hosted_group::on_probe_completed(asked_write& probe, error why, byte_span reply) {
    if (std::exchange(probe.over, true)) return world_.fail(probe.at, "a request completed twice");
    const instant sent_at = probes_.extract(&probe).mapped();
    if (!why && world_.time.now() - sent_at <= world_.plan.numbers.election_timeout_min / 2)
        served_at_ = std::max(served_at_, sent_at);
    probe_error_ = why;
    ended(probe, why, reply);
}

inline std::string hosted_group::why_not_served() {
    const sim_replica* const leader = reported_leader();
    if (leader == nullptr) return "there is no leader";
    return "node " + words(leader->id()) + " leads, and writes " +
           (probe_error_ ? std::string("fail with ") + name_of(probe_error_.code)
                         : "are slow or hang");
}

// Restarts a group's only founder once with `resume_superseded`, if the claim of a leftover
// directory has stopped it (rule M8). Such a claim would be correct if the founder had been wiped.
// A founder that has added the leftover, or another member that has answered, must keep serving.
inline bool hosted_group::resume_disputed_founder() {
    if (!leftover_ || founders().size() != 1) return false;
    sim_replica& founder = seat({founders().front()});
    if (!founder.up()) return false;
    const node_status now = founder.node().status();
    if (now.rival != leftover_ || now.rival_cluster != 0) return false;
    for (const member& each : founder.node().members()->members) {
        if (each.id != founder.id() && each.incarnation != 0) return false;
    }
    RAFTKIT_MARK(hosts_founder_resumed);
    leftover_ = {};
    founder.resume_superseded();
    return true;
}

inline void hosted_group::move_replica(node_id from, u64 choice, duration timeout) {
    sim_replica* const leader = reported_leader();
    if (leader == nullptr || leader->node().members()->find(from) == nullptr) return;
    for (std::size_t offset = 0; offset < all_.size(); ++offset) {
        sim_replica& target = seat(all_[(choice + offset) % all_.size()]);
        if (target.lost() || leader->node().members()->find(target.id()) != nullptr) continue;
        if (choice % 2 == 0) target.open();  // Otherwise the host opens it when the leader asks.
        replacements_.push_back(request<asked_replacement>(*leader));
        asked_replacement& asked_for = *replacements_.back();
        asked_for.gone = from;
        asked_for.fresh = target.id();
        asked_for.address = address_of_host(target.id());
        asked_for.deadline = leader->clock() + timeout;
        leader->node().replace_member(asked_for);
        return leader->nudge();
    }
}

inline void hosted_group::remove_former_members() {
    const configuration& now = world_.check.members_now();
    for (const auto& each : seats_) {
        const node_id who = each->id();
        const bool needed = now.find(who) != nullptr || core::find_away(now, who) != nullptr ||
                            task_for(who) != nullptr;
        if (!world_.faults || each->lost()) continue;
        if (plan_->deletes_removed ? !each->confirm_removal()
                                   : needed || !each->has_joined() || depends_on(who))
            continue;
        if (plan_->deletes_removed) RAFTKIT_MARK(hosts_removal_confirmed);
        if (world_.founds(who)) RAFTKIT_MARK(hosts_replica_moved);
        each->lose();
        renew(*each, false);
    }
}

inline void hosted_group::on_host_wiped(node_id host, bool repeats_members) {
    renew(seat(host), repeats_members && world_.founds(host));
    if (world_.check.members_now().find(host) != nullptr && !quiet_)
        begin_task({.who = host, .replaces = true});
}

inline std::string hosted_group::why_not_converged() {
    std::vector<node_status> kept;
    std::string why = liveness().unrest(observed(kept));
    if (!why.empty()) return why;
    if (awaits_replica()) return "a member's host does not open its replica";
    if (!tasks_.empty())
        return "the operator cannot make node " + words(tasks_.front().who) + " a voter";
    return has_converged() ? "" : "the autopilot does not add a pending voter";
}

inline void hosted_group::report(run_outcome& total) {
    check_rejected_requests();
    total.writes += world_.clients.writes;
    total.reads += world_.clients.reads;
    total.committed += world_.check.committed().value;
    total.terms += world_.check.terms_led();
    total.changes += counted_.changes;
    total.transfers += counted_.transfers;
    for (const auto& each : seats_) total.installs += each->installs();
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
