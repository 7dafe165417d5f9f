#pragma once
// The faults that a simulation injects while clients send commands. Every run begins with one fault
// of each kind, one at a time, so that every run covers them and the first failure points to its
// cause. Random faults follow, several at once and on a lossy network.

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <vector>

#include <raftkit/io/clock.hpp>
#include <raftkit/testing/simulation/membership_cycle.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

template <class Node>
class scenario {
public:
    scenario(shared& in, process_maker<Node> make, callback<std::string, prng&> workload)
        : shared_(in), make_process_(make), workload_(workload), workload_random_(in.dice.next()) {}

    void play();

private:
    using member = cluster_member<Node>;
    static constexpr bool has_snapshots = keeping_store<typename Node::store_type>;
    static constexpr u64 commands_per_step = 40;
    // Clients stop sending after this many commands within one call of run_until(), so that a run
    // that makes no progress uses little time and memory.
    static constexpr u64 commands_per_wait_max = 200;

    struct receiver {
        scenario* of;
        member* to;
    };

    void start_cluster();
    void send_commands();
    void send_idempotent_requests();

    void replay_log();
    void restart_from_snapshot();
    void install_snapshot();
    void cut_all_power();
    void jump_wall_clocks();
    void let_timers_fire();
    void kill_leader_with_pending_timer();
    bool start_timer();
    void wait_for_clock_entry();
    void report_skipped_checks();
    void change_membership();
    void finish_membership_cycle();
    void inject_random_faults();
    void inject_random_fault();

    member& isolate_until_compacted();
    void isolate(const std::vector<node_id>& some, cut_way way);
    void draw_partition(const std::vector<node_id>& some, const std::string& text);
    void heal();
    void recover_cluster();
    void commit_commands(u64 commands);

    duration election_timeout() const noexcept { return shared_.options.node.election_timeout_max; }
    // Returns how long to wait for progress. The time includes `snapshot_lease`, because an
    // interrupted snapshot transfer blocks log compaction for that long.
    duration progress_timeout() const noexcept {
        return election_timeout() * 30 + shared_.options.node.snapshot_lease * 2;
    }
    member& pick_any_member() { return members_[shared_.dice.below(members_.size())]; }
    member& pick_member(bool leads) {
        const u64 from = shared_.dice.below(members_.size());
        for (u64 i = 0; i < members_.size(); ++i) {
            member& each = members_[(from + i) % members_.size()];
            if (each.leads() == leads) return each;
        }
        return members_[from];
    }
    template <class Done>
    bool run_until(duration at_most, Done done);
    void run_for(duration time) {
        run_until(time, [] { return false; });
    }
    template <class Done>
    void wait_until(const std::string& what, const char* hint, Done done) {
        if (!run_until(progress_timeout(), done)) report_no_progress(what, hint);
    }
    void report_no_progress(const std::string& what, const char* hint);

    shared& shared_;
    process_maker<Node> make_process_;
    callback<std::string, prng&> workload_;
    prng workload_random_;
    u64 commands_limit_ = 0;
    bool clients_paused_ = false;
    std::array<retrying_client, 2> clients_{retrying_client("a"), retrying_client("b")};
    std::vector<node_id> ids_, isolated_;
    std::deque<member> members_;
    std::deque<receiver> receivers_;
    membership_cycle<Node> membership_{shared_, members_};
};

template <class Node>
void scenario<Node>::play() {
    if (shared_.options.nodes < 3 || shared_.options.nodes > 7) {
        return shared_.log.fail(
            "A cluster of " + std::to_string(shared_.options.nodes) + " nodes cannot be simulated.",
            "Set simulation_options::nodes to a number from 3 to 7.");
    }
    shared_.log.step("start the cluster");
    start_cluster();
    if (!shared_.log.ok()) return;
    send_commands();
    recover_cluster();
    replay_log();
    if (has_snapshots) {
        restart_from_snapshot();
        install_snapshot();
    } else {
        shared_.log.not_checked("snapshots, because the SnapshotStore does not keep any");
    }
    cut_all_power();
    if (shared_.jumps_wall_clocks) jump_wall_clocks();
    if (shared_.clock.started()) {
        let_timers_fire();
        kill_leader_with_pending_timer();
    } else if (shared_.has_timers) {
        shared_.log.not_checked(
            "timers with idle clients and across a failover, because the cluster had not enabled "
            "timers before those steps");
    }
    if (shared_.changes_membership) {
        change_membership();
        if (has_snapshots) restart_from_snapshot();  // It must contain the effects of the changes.
    }
    inject_random_faults();
    report_skipped_checks();
    if (shared_.past.varied()) return;
    shared_.log.fail(
        "The workload had no effect: all " + std::to_string(shared_.log.counts.commands) +
            " commands returned the same reply and left the same state. The last one was " +
            shared_.past.entry_name(shared_.past.last()) + ".",
        "The workload must generate commands that the state machine accepts. Their effect must be "
        "visible in the replies, the snapshot, digest() or use::view.");
}

template <class Node>
void scenario<Node>::report_skipped_checks() {
    journal& log = shared_.log;
    const std::string reason = ". This needs a Transport with send_note";
    if (log.counts.follower_reads == 0) log.not_checked("reads at followers" + reason);
    const node_status& leader = pick_member(true).status();
    if (shared_.past.typed_text != nullptr && leader.commands < leader.commands_next)
        log.not_checked("commands of a version above " + words(leader.commands) + reason);
    if (shared_.has_timers && !shared_.clock.started()) log.not_checked("timers" + reason);
    if (shared_.clock.started() && log.counts.timers_fired == 0)
        log.not_checked("on_due(), because no timer became due. Use deadlines of a few seconds");
}

template <class Node>
void scenario<Node>::start_cluster() {
    const auto deliver = [](void* at, parcel&& mail) {
        const receiver& here = *static_cast<receiver*>(at);
        member& from = here.of->members_[mail.peer().value - 1];
        mail.address(here.to->id(), from.status().incarnation);
        from.pass_on(mail);
        here.to->wake();
    };
    const auto deliver_extension = [](void* at, const core::note_envelope& mail) {
        const receiver& here = *static_cast<receiver*>(at);
        here.of->members_[mail.peer.value - 1].pass_on(
            core::note_envelope{here.to->id(), mail.incarnation, mail.body});
        here.to->wake();
    };
    for (u64 id = 1; id <= shared_.options.nodes; ++id) {
        ids_.push_back({id});
        receivers_.push_back({this, &members_.emplace_back(shared_, ids_.back(), make_process_)});
        shared_.net.attach(
            {id},
            {.who = &receivers_.back(), .deliver = deliver, .deliver_note = deliver_extension});
        members_.back().start();
    }
}

// Sends commands to every node that considers itself the leader. A partitioned leader therefore
// receives commands that must never be committed.
template <class Node>
void scenario<Node>::send_commands() {
    for (member& each : members_) {
        u64 burst = shared_.log.counts.commands < commands_limit_ ? shared_.dice.between(1, 4) : 0;
        for (; burst > 0 && each.accepts_commands(); --burst)
            each.propose(workload_(workload_random_));
    }
    if (shared_.sends_retries && shared_.log.counts.commands < commands_limit_)
        send_idempotent_requests();
    // Reads start after a random delay, so that some begin just after the leader has applied a
    // command.
    shared_.time.after(drawn(shared_.dice, {}, shared_.options.node.heartbeat_interval / 10), 0,
                       [this] {
                           if (!clients_paused_) pick_any_member().read();
                       });
    membership_.advance();
    const duration pause =
        drawn(shared_.dice, microseconds(1), shared_.options.node.heartbeat_interval);
    shared_.time.after(pause, 0, [this] { send_commands(); });
}

template <class Node>
void scenario<Node>::send_idempotent_requests() {
    // Wait until plain commands have shown that the workload has an effect. The session table
    // changes with every entry, so enabling it earlier would hide a workload that has none.
    if (!shared_.past.varied()) return;
    for (member& each : members_) each.enable_idempotent_requests();
    pick_any_member().send_attempt(clients_[shared_.dice.below(clients_.size())], workload_,
                                   workload_random_);
}

template <class Node>
void scenario<Node>::replay_log() {
    shared_.log.step("kill a follower and replay its log");
    pick_member(false).kill();
    commit_commands(commands_per_step);
    if (shared_.options.wait_for_clock && shared_.log.ok()) {
        // Wait a little longer, because time() lags the precise clock by up to one kernel tick.
        const duration rest{seconds(1).ns - unix_ns() % seconds(1).ns};
        sleep_until(monotonic_now() + rest + milliseconds(20));
    }
    recover_cluster();
}

template <class Node>
void scenario<Node>::restart_from_snapshot() {
    shared_.log.step("restart a follower from its snapshot");
    member& one = pick_member(false);
    const u64 before = one.status().snapshots_saved;
    wait_until(
        one.name() + " to save a snapshot",
        "Check the state machine's snapshot code, the SnapshotStore's writer and the throttle "
        "policy.",
        [&] {
            one.compact();
            return one.status().snapshots_saved > before;
        });
    commit_commands(5);
    one.cut_power();
    recover_cluster();
}

template <class Node>
void scenario<Node>::install_snapshot() {
    shared_.log.step("make a node install a snapshot");
    const member& one = isolate_until_compacted();
    const u64 before = one.status().snapshots_installed;
    heal();
    wait_until(
        one.name() + " to install a snapshot",
        "Check the Transport's send(const bulk_envelope&) and the state machine's restore(). "
        "The SnapshotStore must accept chunks in any order.",
        [&] { return one.status().snapshots_installed > before; });
    recover_cluster();
}

template <class Node>
void scenario<Node>::cut_all_power() {
    shared_.log.step("cut the power of all nodes");
    for (member& each : members_) each.cut_power();
    recover_cluster();
}

template <class Node>
void scenario<Node>::jump_wall_clocks() {
    shared_.log.step("make the leader's wall clock jump");
    for (const i64 years : {1, -1}) {
        pick_member(true).set_wall_clock_error(years);
        commit_commands(commands_per_step / 2);
    }
    recover_cluster();
}

// Pauses the clients, so that only the leader's own clock entries can advance the replicated clock.
// A wrong wall clock must not delay a timer.
template <class Node>
void scenario<Node>::let_timers_fire() {
    shared_.log.step("let timers fire while the clients are idle");
    shared_.clock.expects_punctuality = true;
    for (const i64 years : {0, 1, -1}) {
        if (!start_timer()) {
            shared_.log.not_checked(
                "timers with idle clients, because the workload set no timer in time");
            break;
        }
        if (shared_.jumps_wall_clocks) pick_member(true).set_wall_clock_error(years);
        const instant end = shared_.time.now() + election_timeout();
        while (shared_.log.ok() && shared_.clock.latest().due != never && shared_.time.now() < end)
            wait_for_clock_entry();
    }
    shared_.clock.expects_punctuality = false;
}

template <class Node>
void scenario<Node>::kill_leader_with_pending_timer() {
    shared_.log.step("kill the leader while a timer is pending");
    // Pause the clients for longer than the time that the clock may lose in a failover, or until
    // all timers have fired.
    if (start_timer()) {
        run_until(drawn(shared_.dice, election_timeout(), election_timeout() * 2),
                  [&] { return shared_.clock.latest().due == never; });
    }
    if (start_timer()) {
        pick_member(true).kill();
        shared_.clock.on_leader_killed(shared_.time.now());
        for (int entries = 0; entries < 3; ++entries) wait_for_clock_entry();
    } else {
        shared_.log.not_checked(
            "timers across a failover, because the workload set no timer in time");
    }
    clients_paused_ = false;
    recover_cluster();
}

// Sends commands until a timer is pending, and then pauses the clients. Returns false if the
// workload has set no timer.
template <class Node>
bool scenario<Node>::start_timer() {
    const instant& due = shared_.clock.latest().due;
    clients_paused_ = false;
    clients_paused_ = run_until(election_timeout() * 3, [&] { return due != never; });
    return clients_paused_;
}

template <class Node>
void scenario<Node>::wait_for_clock_entry() {
    const raftkit::detail::timer_state& timers = shared_.clock.latest();
    const instant before = timers.now;
    wait_until("the replicated clock to advance while a timer is pending",
               "next_due() must return the same deadline until the state changes.",
               [&] { return timers.due == never || timers.now > before; });
}

template <class Node>
void scenario<Node>::change_membership() {
    shared_.log.step("remove the leader and add it again");
    membership_.start(pick_member(true), false);
    recover_cluster();
    if (!shared_.may_wipe) {
        return shared_.log.not_checked(
            "adding a node with an empty disk, because a custom component may not "
            "support being wiped. Pass use::wipe");
    }
    shared_.log.step("remove a follower, wipe it and add it again");
    membership_.start(pick_member(false), true);
    recover_cluster();
}

template <class Node>
void scenario<Node>::finish_membership_cycle() {
    while (membership_.running() && shared_.log.ok()) {
        const u64 before = shared_.log.counts.membership_changes;
        wait_until("the membership change by which " + membership_.goal_text(),
                   "The Transport must reach a node that is added after members() omitted it.",
                   [&] { return shared_.log.counts.membership_changes > before; });
    }
}

template <class Node>
void scenario<Node>::inject_random_faults() {
    for (u32 left = shared_.options.faults; left > 0 && shared_.log.ok();) {
        const u32 injected = shared_.options.faults - left;
        shared_.log.step("random faults " + std::to_string(injected + 1) + " to " +
                         std::to_string(injected + std::min(left, 4U)));
        // Start a snapshot install in half of the rounds, so that the next fault interrupts it.
        if (has_snapshots && shared_.dice.below(2) == 0) {
            member& one = isolate_until_compacted();
            heal();
            run_until(election_timeout(), [&] { return one.status().installing; });
            if (shared_.dice.below(2) == 0) one.cut_power_at_call(shared_.dice.between(1, 40));
        }
        // Start a membership change in half of the rounds, so that the faults interrupt it.
        if (shared_.changes_membership && shared_.dice.below(2) == 0) {
            member& one = pick_member(shared_.dice.below(2) == 0);
            membership_.start(one, shared_.may_wipe && shared_.dice.below(2) == 0);
            run_for(drawn(shared_.dice, {}, shared_.options.node.heartbeat_interval * 2));
        }
        shared_.net.faults.loss = static_cast<u32>(shared_.dice.below(100'000));
        shared_.net.faults.repeat = shared_.net.faults.linger = 20'000;
        for (u32 together = 0; together < 4 && left > 0; ++together, --left) {
            inject_random_fault();
            run_for(
                drawn(shared_.dice, {},
                      shared_.dice.below(2) == 0 ? election_timeout() : election_timeout() / 20));
            for (member& each : members_) {
                if (shared_.dice.below(2) == 0) each.start();
            }
        }
        recover_cluster();
    }
}

template <class Node>
void scenario<Node>::inject_random_fault() {
    member& one = pick_member(shared_.dice.below(2) == 0);
    if (shared_.jumps_wall_clocks && shared_.dice.below(4) == 0) {
        member& skewed = pick_member(shared_.dice.below(2) == 0);
        skewed.set_wall_clock_error(shared_.dice.below(2) == 0 ? 1 : -1);
    }
    switch (shared_.dice.below(8)) {
        case 0: return one.kill();
        case 1: return one.shut_down();
        case 2: return one.cut_power();
        case 3: return one.cut_power_at_call(shared_.dice.between(1, 10));
        case 4: one.compact(); return one.cut_power_at_call(shared_.dice.between(1, 40));
        case 5: return isolate({one.id()}, static_cast<cut_way>(shared_.dice.below(3)));
        case 6: return isolate({one.id(), ids_[one.id().value % ids_.size()]}, cut_way::both);
        default:
            for (member& each : members_) each.cut_power();
    }
}

// Partitions a running node until the other nodes have compacted the entries that it needs.
template <class Node>
auto scenario<Node>::isolate_until_compacted() -> member& {
    member& one = pick_any_member();
    isolate({one.id()}, cut_way::both);
    commit_commands(commands_per_step);
    const index_t needed = one.status().last.next();
    wait_until(
        "the other nodes to save a snapshot and compact the entries that " + one.name() + " lacks",
        "Check the state machine's snapshot code and the SnapshotStore. Compaction can also be "
        "delayed by a log archive, or by snapshot_fallback with a retention policy that keeps old "
        "snapshots.",
        [&] {
            bool dropped = true;
            for (member& each : members_) {
                if (&each == &one || each.status().first > needed) continue;
                each.compact();
                dropped = false;
            }
            return dropped;
        });
    return one;
}

template <class Node>
void scenario<Node>::isolate(const std::vector<node_id>& some, cut_way way) {
    std::string who;
    for (const node_id each : some) who += (who.empty() ? "" : " and ") + node_name(each);
    const char* const direction = way == cut_way::both ? "off "
                                  : way == cut_way::in ? "messages to "
                                                       : "messages from ";
    const std::string text = std::string("a partition cuts ") + direction + who;
    shared_.log.event(text);
    draw_partition(some, text);
    ++shared_.log.counts.partitions;
    shared_.net.partition(ids_, some, way);
}

// A new partition replaces the previous one.
template <class Node>
void scenario<Node>::draw_partition(const std::vector<node_id>& some, const std::string& text) {
    for (const node_id each : std::exchange(isolated_, some))
        shared_.log.draw(each, lane_row::network, "", "the partition ends");
    for (const node_id each : some) shared_.log.draw(each, lane_row::network, "partitioned", text);
}

template <class Node>
void scenario<Node>::heal() {
    if (!isolated_.empty()) shared_.log.event("the partition ends");
    draw_partition({}, {});
    shared_.net.heal();
}

// Ends all faults and waits until every node has applied new commands. Applying a command makes the
// history compare the node's state with that of the other nodes.
template <class Node>
void scenario<Node>::recover_cluster() {
    heal();
    for (member& each : members_) each.cut_power_at_call(0);
    for (member& each : members_) {
        wait_until(each.name() + " to shut down",
                   "Look for a snapshot image or a component whose work never completes.",
                   [&] { return !each.up() || !each.status().closing; });
        each.set_wall_clock_error(0);
        each.start();
    }
    finish_membership_cycle();
    commit_commands(commands_per_step);
    const index_t last = shared_.past.last();
    for (const member& each : members_) {
        wait_until(each.name() + " to apply entry " + words(last),
                   "The Transport must reconnect to a peer that restarts, the Storage must answer "
                   "every load(), and snapshots must be readable.",
                   [&] { return each.serves() && each.status().applied >= last; });
    }
}

template <class Node>
void scenario<Node>::commit_commands(u64 commands) {
    const u64 goal = shared_.log.counts.commands + commands;
    wait_until(
        "a connected majority to commit " + std::to_string(commands) + " commands",
        "The Transport must deliver messages and the Storage must acknowledge every batch. Both "
        "must work without threads or sockets.",
        [&] { return shared_.log.counts.commands >= goal; });
}

template <class Node>
template <class Done>
bool scenario<Node>::run_until(duration at_most, Done done) {
    const instant end = shared_.time.now() + at_most;
    commands_limit_ = clients_paused_ ? 0 : shared_.log.counts.commands + commands_per_wait_max;
    while (shared_.log.ok() && shared_.time.now() < end) {
        if (done()) return true;
        shared_.time.step();
        for (member& each : members_) each.check_after_step();
    }
    return false;
}

template <class Node>
void scenario<Node>::report_no_progress(const std::string& what, const char* hint) {
    const i64 waited = progress_timeout().ns / seconds(1).ns;
    std::string text =
        "No progress: waited " + std::to_string(waited) + " simulated seconds for " + what + ".";
    for (const member& each : members_) text += "\n    " + each.in_words();
    shared_.log.fail(text, hint);
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
