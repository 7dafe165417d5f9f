#pragma once
// One group's place on a simulated host, together with the application code that opens, closes and
// removes the replica there. Closing and removing take time, and continue after a crash.
//
//   absent ──open()──▶ open ◀──▶ closed ──lose()──▶ removing ──▶ lost ──renew()──▶ absent

#include <memory>
#include <optional>

#include <raftkit/node/hosting/detail/replica_steps.hpp>
#include <raftkit/testing/sim/hosts/host.hpp>
#include <raftkit/testing/sim/hosts/node.hpp>
#include <raftkit/testing/sim/observed/member.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class sim_replica;
using sim_host = basic_sim_host<sim_replica>;

class sim_replica : public observed_member<hosted_sim_node> {
public:
    /// `cluster` is the group's cluster id, which the first replica that opens sets.
    sim_replica(world& in, const group_plan& plan, sim_host& host, u64& cluster)
        : observed_member(in, host.id()), plan_(&plan), host_(&host), cluster_(&cluster) {
        directory_.founder = directory_.has_list = in.founds(id_);
        directory_.rule = in.plan.heals ? start_rule::returns : start_rule::all;
        wanted_ = directory_.founder || plan.opens_spares;
        host.add_replica(plan.id, *this);
    }
    sim_replica(sim_replica&&) = delete;

    sim_disk& disk() noexcept { return host_->disk(); }
    instant clock() const noexcept { return host_->clock(); }
    bool is_idle_leader() noexcept { return up() && node_->transport().is_idle_leader(); }
    bool imports_backup() const noexcept { return in_->plan.from_backup; }
    bool owns_file(const std::string& path) const {
        return witness_ && path.starts_with(witness_->snapshot_directory + "/");
    }
    /// Returns the size of the largest batch that any replica of the group has written.
    u64 largest_batch_bytes() const noexcept { return in_->largest_batch_bytes; }
    /// Call it after submitting a request to the node.
    void nudge() noexcept { handle_->reject_if_stopped(); }

    /// Opens the replica as soon as possible, and again after each start of the host.
    void open() {
        wanted_ = true;
        start();
    }
    /// Closes the replica, and opens it again `closed_for` later.
    void close(duration timeout, duration closed_for) {
        if (!up()) return;
        say("closes");
        closed_for_ = closed_for;
        host_->running().groups.close(*handle_, timeout);
    }
    /// Closes the replica, which must be open, and opens it once with `resume_superseded`.
    void resume_superseded() {
        resumes_ = true;
        close({}, {});
    }
    /// Cancels the wait after close().
    void reopen() {
        closed_for_ = {};
        start();
    }
    /// Closes the replica and removes it from the host. It stays down until renew().
    void lose();
    /// Allows a new replica after lose(). With `from_list`, the application repeats its call of
    /// members(). Otherwise it joins the group when a leader addresses the host.
    void renew(bool from_list, start_rule rule);

    /// Takes the next step of hosting::replica_set for a replica that reports its removal: closes
    /// it, and returns true once it has closed and still reports that.
    bool confirm_removal() {
        const auto next_step = [this] {
            return raftkit::detail::next_replica_step(
                {up(), up() ? node_->status().removed : closed_as_removed_});
        };
        if (next_step() == step::close) close({}, seconds(1));
        return !lost_ && next_step() == step::erase;
    }

    /// Blocks the replica's snapshot jobs until resume_jobs().
    void stall_snapshots() noexcept { snapshot_gate_.stall(); }
    /// Blocks the replica's apply thread, if the plan gives it one, until resume_jobs().
    void stall_apply() noexcept { apply_gate_.stall(); }
    void resume_jobs() noexcept {
        if (snapshot_gate_.resume()) RAFTKIT_MARK(hosts_snapshot_stalled);
        if (apply_gate_.resume()) RAFTKIT_MARK(hosts_apply_stalled);
    }

    // --- called by the host and the node
    void on_host_killed() {
        if (up()) destroy_node();
        removal_running_ = false;
    }
    void on_wanted(u64 cluster) {
        if (lost_ || wanted_) return;  // A removal or a reopening is already scheduled.
        if (raftkit::detail::next_replica_step({.is_open = up(), .is_wanted = true}) != step::open)
            return;
        RAFTKIT_MARK(hosts_group_wanted);
        own_cluster_ = cluster;
        open();
    }
    void on_disk_damaged() {
        if (life_ == 0) return;
        damaged_ = true;
        in_->check.damaged(id_);
    }
    void on_disk_wiped();
    instant poll(instant now) noexcept;

private:
    using step = raftkit::detail::replica_step;

    struct renewal {
        bool from_list = false;
        start_rule rule{};
    };
    struct removal : operation {
        sim_replica* home = nullptr;
        identity removed;
    };

    void say(const std::string& text) {
        if (in_->log.in_words()) in_->say(id_, text);
    }
    void start();
    result<node_options> prepare(const seat_plan& drawn);
    void make_node(const life_numbers& numbers);
    void destroy_node();
    void on_closed();
    void on_failure(error why, bool at_open);
    void start_removal();
    void finish_removal();

    const group_plan* plan_;
    sim_host* host_;
    u64* cluster_;
    u64 own_cluster_ = 0;  // The id that a leader has named, or that the replica has stored.
    bool closed_as_removed_ = false;
    bool wanted_ = false;   // The application keeps the replica open.
    bool retried_ = false;  // The replica was opened again after corruption had stopped it.
    bool retried_after_faults_ = false;
    bool resumes_ = false;
    bool must_remove_ = false, removal_running_ = false, has_tombstone_ = false;
    duration closed_for_;
    std::optional<renewal> renewal_;
    removal removal_;
    job_gate<sim_apply_thread> apply_gate_;
    job_gate<sim_executor> snapshot_gate_;
    std::unique_ptr<hosting::hosted_node> handle_;  // Outlives the node and a crashed scheduler.
};

inline instant hosted_sim_node::poll(instant now) noexcept { return replica->poll(now); }

inline result<node_options> sim_replica::prepare(const seat_plan& drawn) {
    group_options group(plan_->id);
    node_options& options = group.node.emplace(drawn.options);
    options.who.self = id_;
    options.seed = prng(in_->plan.seed ^ id_.value << 56 ^ life_ << 32).next() | 1;
    options.first_start = directory_.rule;
    options.resume_superseded = std::exchange(resumes_, false);
    apply_numbers(drawn.numbers, options);
    const hosting::scheduler& groups = host_->running().groups;
    if (directory_.has_list) {
        result<node_options> founding =
            groups.prepare(group_options(group).members(plan_->founders));
        if (!has_tombstone_) return founding;
        if (founding && founding->bootstrap) in_->fail(id_, "I-21 founds a removed group again");
        RAFTKIT_MARK(hosts_tombstone_enforced);
        directory_.has_list = false;
    }
    return groups.prepare(group.join(own_cluster_ != 0 ? own_cluster_ : *cluster_));
}

inline void sim_replica::make_node(const life_numbers& numbers) {
    witness_ = std::make_shared<sim_witness>();
    witness_->in = in_;
    witness_->id = id_;
    witness_->disk = &disk();
    witness_->seat = this;
    witness_->look = [](void* self) { static_cast<sim_replica*>(self)->look(); };
    const timed_registers::timer_settings timer{
        plan_->timer_delay, this, [](void* who, const register_state& now) {
            auto* self = static_cast<sim_replica*>(who);
            RAFTKIT_MARK(hosts_timer_fired);
            self->in_->check.digest(self->id_, now.at.index, register_hash::checksum_of(now));
        }};
    sim_host::process& host = host_->running();
    host.resources = options_.resources;
    apply_gate_.reset(host_->make_apply_thread());
    snapshot_gate_.reset(host_->make_executor());
    node_ = std::make_unique<hosted_sim_node>(
        options_, observed_group_log(witness_, host.log.log_of(plan_->id)),
        observed_group_transport(witness_, host.router.transport_of(plan_->id)),
        switched_machine({watch(), in_->plan.image_weight, timer}, frame_watch(),
                         timer.delay.ns != 0, id_ == plan_->witness),
        observed_snapshots(witness_, basic_file_snapshots<sim_files>::for_group(
                                         sim_host::snapshot_root, disk().files())),
        hosted_sim_policies{make_policies(in_->plan, numbers, {}),
                            host.quota,
                            {{}, plan_->has_apply_thread ? &apply_gate_ : nullptr},
                            {{}, &snapshot_gate_}});
    node_->replica = this;
    handle_ = std::make_unique<hosting::hosted_node>(*node_);
    handle_->on_closed([](void* self) noexcept { static_cast<sim_replica*>(self)->on_closed(); },
                       this);
}

inline void sim_replica::start() {
    if (up() || !host_->up() || disk().crashed() || !host_->run().ok()) return;
    if (must_remove_) return start_removal();
    if (!wanted_ || lost_) return;
    if (*cluster_ == 0 && (!directory_.has_list || has_tombstone_)) {
        wanted_ = false;  // The cluster id is unknown until a leader addresses this host.
        return;
    }
    const seat_plan drawn = draw_member_options(in_->plan, id_.value, !in_->founds(id_));
    const result<node_options> prepared = prepare(drawn);
    if (!prepared) return on_failure(prepared.why(), true);
    say("opens");
    ++life_;
    options_ = *prepared;
    role_ = {};
    settled_ = closed_as_removed_ = false;
    closed_for_ = {};
    make_node(drawn.numbers);
    if (host_->has_bad_spare()) on_disk_damaged();
    in_->check.started(id_);
    if (in_->plan.from_backup && options_.bootstrap) {
        foreign_state backup(in_->plan.seed, in_->plan.image_weight);
        (void)node_->bootstrap_from(backup);  // open() returns its error again.
    }
    if (const result<void> added = host_->running().groups.add(*handle_); !added) {
        destroy_node();
        return on_failure(added.why(), true);
    }
    opened_ = true;
    own_cluster_ = node_->status().cluster;
    if (*cluster_ == 0) *cluster_ = own_cluster_;
    // One snapshot is being removed, and each other host may be receiving an older one.
    const u64 found = in_->check.of(id_).snapshots.size();
    snapshots_max_ =
        std::max<u64>(drawn.numbers.retained, found) + in_->plan.voters + in_->plan.spares;
    check_state();
    host_->run().collect(*in_);
}

inline instant sim_replica::poll(instant now) noexcept {
    host_->count_poll();
    if (damaged_ && host_->running().log.is_durable(plan_->id))
        in_->check.repair_became_durable(id_);
    witness_->now = now;
    const instant next = node_->poll_unchecked(now);
    settled_ = next > now;
    check_state();
    for (const parcel& mail : witness_->leaving) check_sent(mail);
    for (const kept_note& note : witness_->notes_leaving) trace_sent(note.mail);
    witness_->leaving.clear();
    witness_->notes_leaving.clear();
    if (witness_->failed && plan_->has_apply_thread) {
        const node_status last = node_->status();
        in_->check.applies_in_background(id_, std::min(last.commit, last.stable));
    }
    if (witness_->failed) in_->check.failed(id_);
    if (leads() && id_ == plan_->witness) RAFTKIT_MARK(hosts_witness_led);
    host_->run().collect(*in_);
    return next;
}

inline void sim_replica::destroy_node() {
    in_->check.crashed(id_);
    opened_ = false;
    node_.reset();
    apply_gate_.reset({});
    snapshot_gate_.reset({});
}

// Runs inside the scheduler's poll().
inline void sim_replica::on_closed() {
    if (disk().crashed()) return;
    RAFTKIT_MARK(hosts_group_closed);
    say("has closed");
    const error why = node_->status().stop_cause;
    closed_as_removed_ = node_->status().removed;
    in_->closed(in_->watcher, id_);
    destroy_node();
    if (why && why.code != errc::stopped) return on_failure(why, false);
    host_->after(must_remove_ ? duration{} : closed_for_, [this] { start(); });
}

// The replica has failed to open, or has stopped by itself.
inline void sim_replica::on_failure(error why, bool at_open) {
    say("fails: " + to_string(why));
    const bool host_stops = why.code == errc::stopped || host_->running().log.failure();
    if (disk().crashed() || host_stops) return;
    const bool corrupt = damaged_ && (why.code == errc::corrupt || why.code == errc::io);
    if (why.code == errc::foreign && in_->second_founder) return;  // The group was recovered.
    // Once the faults have ended, only corruption can explain an error that keeps recurring.
    const bool is_transient = host_->excuses(why) && (host_->has_faults() || !corrupt ||
                                                      !std::exchange(retried_after_faults_, true));
    if (must_remove_ || is_transient || (corrupt && !at_open && !std::exchange(retried_, true)))
        return host_->after(milliseconds(100), [this] { start(); });
    if (!corrupt) in_->fail(id_, "fails: " + to_string(why));
    lost_ = true;
    host_->run().collect(*in_);
}

inline void sim_replica::lose() {
    if (must_remove_) return;
    must_remove_ = lost_ = true;
    renewal_.reset();
    ++wipes_;
    close({}, {});
    start();
}

inline void sim_replica::start_removal() {
    if (removal_running_) return;
    say("is being removed");
    directory_.founder = false;  // Until it closed, the replica could still join as a founder.
    removal_.home = this;
    removal_.finish = [](operation& done, error why, byte_span) noexcept {
        sim_replica& self = *static_cast<removal&>(done).home;
        // After an error the host restarts, and the removal is repeated.
        if (why || self.disk().crashed()) return;
        self.has_tombstone_ = true;
        self.host_->after(milliseconds(1), [&self] {
            (void)hosting::delete_snapshots(self.disk().files(), sim_host::snapshot_root,
                                            self.removal_.removed);
            RAFTKIT_MARK(hosts_group_removed);
            self.finish_removal();
        });
    };
    const result<identity> removed = host_->running().groups.remove(plan_->id, removal_);
    removal_running_ = static_cast<bool>(removed);
    if (removed) removal_.removed = *removed;
    if (removed) return;
    if (removed.why().code == errc::not_found) return finish_removal();
    on_failure(removed.why(), true);
}

inline void sim_replica::finish_removal() {
    must_remove_ = removal_running_ = false;
    if (witness_) witness_->snapshot_directory.clear();
    if (const std::optional<renewal> next = std::exchange(renewal_, {}))
        renew(next->from_list, next->rule);
}

inline void sim_replica::on_disk_wiped() {
    if (!std::exchange(lost_, true)) ++wipes_;
    directory_.founder = has_tombstone_ = false;
    finish_removal();
}

inline void sim_replica::renew(bool from_list, start_rule rule) {
    if (must_remove_) {
        renewal_ = {from_list, rule};
        return;
    }
    say("starts over without data");
    lost_ = damaged_ = retried_ = retried_after_faults_ = false;
    wanted_ = from_list;
    closed_as_removed_ = false;
    own_cluster_ = 0;
    directory_ = {.renewed = true, .has_list = from_list && in_->founds(id_), .rule = rule};
    if (witness_) witness_->incarnation = 0;
    in_->check.emptied(id_);
    start();
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
