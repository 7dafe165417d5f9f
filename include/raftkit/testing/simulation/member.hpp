#pragma once
// One node of a simulation across all its restarts. The node is polled in virtual time, serves
// requests and crashes, and it must recover everything that it had acknowledged.

#include <algorithm>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include <raftkit/testing/check/detail/core_invariants.hpp>
#include <raftkit/testing/sim/swarm.hpp>
#include <raftkit/testing/simulation/retrying_client.hpp>
#include <raftkit/testing/simulation/watched_parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

template <class Node>
struct process {
    std::shared_ptr<void> machine;     // owns the state machine if the node holds only a proxy
    std::shared_ptr<operation> watch;  // null without use::watch; must outlive the node
    std::unique_ptr<Node> node;
};
template <class Node>
using process_maker = callback<process<Node>, member_state&, const node_options&>;

// The wall clock of the node that is being polled. It is thread-local because a node's clocks are
// plain functions without a context argument.
inline thread_local i64 wall_clock_ns = 0;

template <class Node>
class cluster_member {
public:
    cluster_member(shared& in, node_id id, process_maker<Node> make)
        : state_{&in, id, sim_disk(in.dice.next())},
          shared_(in),
          make_process_(make),
          alarm_(in.time, this, [](void* self) { static_cast<cluster_member*>(self)->poll(); }),
          wall_clock_offset_(seconds(1'700'000'000) + drawn(in.dice, {}, seconds(1))) {}
    ~cluster_member() { destroy_process(); }

    node_id id() const noexcept { return state_.id; }
    std::string name() const { return node_name(id()); }
    bool up() const noexcept { return process_.has_value(); }
    bool serves() const noexcept {
        return up() && status_.phase == node_phase::serving && !status_.closing;
    }
    bool leads() const noexcept { return serves() && status_.role == role_kind::leader; }
    const node_status& status() const noexcept { return status_; }  // as of the last poll
    /// Returns the node's newest configuration, or null if it has none yet. Requires: up().
    const configuration* members() const noexcept { return process_->node->members(); }
    std::string in_words() const;

    void start();
    void kill();
    void cut_power();
    // Schedules a power cut in the middle of the node's `nth` disk call from now. 0 cancels it.
    void cut_power_at_call(u64 nth) {
        if (up()) state_.disk.crash_at(nth, crash_moment::inside);
    }
    void shut_down();
    /// Kills the node and erases its disk. Returns the earliest time at which it can start again.
    instant wipe();
    /// Sets the wall clock `years` ahead of the true time. The offset persists across restarts.
    void set_wall_clock_error(i64 years);
    // Handles a crash, failure or shutdown of the node. Call it after every step of the scheduler.
    void check_after_step();
    void wake() { wake_at(shared_.time.now()); }

    void pass_on(const auto& mail) {
        if (up()) node().transport().pass_on(mail);
    }
    bool accepts_commands() const noexcept { return leads() && commands_.size() < commands_max; }
    void propose(std::string&& body) { submit(new_request(std::move(body))); }
    /// Enables idempotent requests in the cluster, if this node is the leader.
    void enable_idempotent_requests();
    /// Sends the next attempt of `client` to this node, if the node can accept one.
    void send_attempt(retrying_client& client, callback<std::string, prng&> workload, prng& dice);
    /// Starts a linearizable read, if the node can accept one.
    void read();
    /// Proposes the configuration `next`, unless an earlier membership change is still pending.
    void change_members(configuration&& next);
    // Saves a snapshot and compacts the log that it covers. Does nothing if the previous snapshot
    // is still in progress or completed less than three heartbeat intervals ago.
    void compact();

private:
    static constexpr std::size_t commands_max = 8, reads_max = 4;
    static constexpr u32 busy_polls_max = 10'000;

    struct command_request : any_member::write {
        cluster_member* of = nullptr;
        retrying_client* client = nullptr;  // null unless the request is idempotent
        std::string body;
        bool is_plain = false, finished = false;
    };
    struct read_request : any_member::read {
        cluster_member* of = nullptr;
        index_t must_see;
        bool finished = false;
    };
    struct change_request : membership_change {
        member_state* of = nullptr;  // null unless the request is pending
    };
    struct snapshot_request : snapshot_ticket {
        member_state* of = nullptr;
        instant next_allowed_at{};
    };

    Node& node() noexcept { return *process_->node; }
    node_options make_options();
    void check_recovery();
    void wake_at(instant when) {
        if (up() && when < next_poll_at_) alarm_.set(next_poll_at_ = when);
    }
    // Returns the time on the monotonic clock of the node's current process.
    instant monotonic_time() const noexcept { return shared_.time.now() + monotonic_origin_; }
    instant request_deadline() const noexcept {
        return monotonic_time() + shared_.options.node.election_timeout_max;
    }
    void poll();
    void draw_role();
    void record_fault(const char* what) {
        shared_.log.event(id(), lane_row::fault, "fault", name() + what);
    }
    void on_read(read_request& request, error why);
    command_request& new_request(std::string&& body);
    void submit(command_request& request, operation::kind what = operation::kind::propose);
    void on_reply(command_request& request, error why, byte_span reply);
    void destroy_process();

    member_state state_;
    shared& shared_;
    process_maker<Node> make_process_;
    scheduler::alarm alarm_;
    instant next_poll_at_ = never;
    duration wall_clock_offset_, monotonic_origin_;
    i64 wall_clock_error_years_ = 0;
    u64 wipes_ = 0;
    instant may_start_at_{};
    std::string drawn_role_;
    node_status status_;
    index_t acknowledged_;  // the highest committed index that the Storage reported as durable
    u32 busy_polls_ = 0;
    u64 destroyed_processes_ = 0;
    testing::detail::core_invariants invariants_;
    std::list<command_request> commands_;
    std::list<read_request> reads_;
    change_request change_;
    snapshot_request snapshot_;
    std::optional<process<Node>> process_;
};

template <class Node>
std::string cluster_member<Node>::in_words() const {
    if (!up()) return name() + " is down";
    return name() + ": " + name_of(status_.phase) + ", term " + words(status_.term) +
           (status_.leader ? ", leader " + words(status_.leader) : ", no leader") + ", log " +
           words(status_.first) + " to " + words(status_.last) + ", durable " +
           words(status_.stable) + ", committed " + words(status_.commit) + ", applied " +
           words(status_.applied) + (state_.trouble.empty() ? "" : "; it " + state_.trouble);
}

template <class Node>
node_options cluster_member<Node>::make_options() {
    node_options made = shared_.options.node;
    made.who.self = id();
    // Without an incarnation, the Storage would pick a random one.
    made.who.incarnation = id().value << 48 | wipes_ << 16;
    made.seed = shared_.dice.next() | 1;
    if (wipes_ != 0) {
        made.who.cluster = status_.cluster;
        made.bootstrap.reset();
        return made;
    }
    made.bootstrap.emplace();
    for (u64 each = 1; each <= shared_.options.nodes; ++each)
        made.bootstrap->members.push_back({{each}, member_role::voter, member_role::none, 0, ""});
    return made;
}

template <class Node>
void cluster_member<Node>::start() {
    if (up() || !shared_.log.ok() || shared_.time.now() < may_start_at_) return;
    shared_.log.running_node = id();
    monotonic_origin_ = drawn(shared_.dice, {}, minutes(30 * 24 * 60));
    const bool is_restart = state_.work != nullptr;
    if (is_restart) ++shared_.log.counts.restarts;
    shared_.log.event(name() + " starts");
    state_.trouble.clear();
    state_.work = std::make_shared<sim_workshop>();
    sim_workshop& work = *state_.work;
    work.time = &shared_.time;
    work.group = id().value;
    work.dice = prng(shared_.dice.next());
    // Make background jobs slow, so that commands are applied while a snapshot is being saved.
    work.job_max = shared_.options.node.heartbeat_interval / 5;
    work.commit_max = work.commit_min + shared_.options.node.heartbeat_interval / 20;
    work.who = this;
    work.durable = [](void*, const persisted&) {};
    work.posted = [](void* self, error) { static_cast<cluster_member*>(self)->wake(); };

    process_ = make_process_(state_, make_options());
    node().policies().connect_observer();
    node().use_clocks({.unix_ns = []() noexcept { return wall_clock_ns; }});
    if (const result<void> opened = node().open(); !opened) {
        const char* const advice = state_.must_start_empty ? wipe_advice : sync_advice;
        return shared_.log.fail(
            "Starting " + name() + " failed: " + to_string(opened.why()),
            is_restart ? advice : "Check the option or component that the error names.");
    }
    node().publish_status();
    status_ = node().status();
    draw_role();
    check_recovery();
    if (process_->watch) node().submit(*process_->watch);
    shared_.log.running_node = {};
    wake();
}

template <class Node>
void cluster_member<Node>::check_recovery() {
    const index_t recovered_last = std::max(status_.last, status_.snapshot);
    if (std::exchange(state_.must_start_empty, false) && (recovered_last || state_.applied))
        report_incomplete_wipe(state_);
    if (recovered_last < acknowledged_) {
        shared_.log.fail("Acknowledged writes were lost: " + name() + " had reported " +
                             shared_.past.entry_name(acknowledged_) +
                             " as durable, but after its restart its log ends at entry " +
                             words(recovered_last) + ".",
                         sync_advice);
    }
    const hard_state& vote = state_.promised;
    if (status_.term < vote.term ||
        (vote.term && status_.term == vote.term && status_.voted_for != vote.voted_for)) {
        shared_.log.fail("A vote was lost: " + name() + " voted for " + node_name(vote.voted_for) +
                             " in term " + words(vote.term) +
                             ", but did not recover that vote after a restart.",
                         sync_advice);
    }
}

template <class Node>
void cluster_member<Node>::kill() {
    if (!up()) return;
    record_fault(" is killed");
    destroy_process();
    state_.disk.process_crash();
}

template <class Node>
void cluster_member<Node>::cut_power() {
    record_fault(" loses power");
    // Every second power cut loses all unsynced data. The others lose a random part of it.
    const power_cut_odds all{.survive_per_million = 0, .names = power_cut_odds::names_fate::lost};
    destroy_process();
    state_.disk.power_cut(shared_.log.counts.power_cuts++ % 2 == 0 ? all : power_cut_odds{});
}

template <class Node>
void cluster_member<Node>::shut_down() {
    if (!up()) return;
    record_fault(" shuts down");
    node().close(request_deadline());
    status_.closing = true;
    wake();
}

template <class Node>
instant cluster_member<Node>::wipe() {
    kill();
    record_fault(" is wiped");
    state_.disk.wipe("");
    state_.synced_state = {};
    if (shared_.erase_custom_data) {
        (*shared_.erase_custom_data)(id());
        state_.must_start_empty = true;
    }
    state_.promised = {};
    acknowledged_ = {};
    ++wipes_;
    // A delayed message passes through the Transport of its sender's current process. Wait until
    // the old messages are gone, or they would appear to come from the new incarnation.
    const link_faults& faults = shared_.net.faults;
    return may_start_at_ = shared_.time.now() + (faults.linger_max + faults.delay_max) * 2;
}

template <class Node>
void cluster_member<Node>::set_wall_clock_error(i64 years) {
    if (std::exchange(wall_clock_error_years_, years) == years) return;
    ++shared_.log.counts.clock_jumps;
    const char* change = years == 0  ? " is corrected"
                         : years > 0 ? " jumps a year ahead"
                                     : " jumps a year behind";
    shared_.log.event(id(), lane_row::wall_clock, years != 0 ? "skewed" : "",
                      "the wall clock of " + name() + change);
}

// Destroys the node as a crash would: writes from destructors must not reach the disk.
template <class Node>
void cluster_member<Node>::destroy_process() {
    if (!state_.disk.crashed()) state_.disk.crash_at(1);
    process_.reset();
    ++destroyed_processes_;
    shared_.time.drop(id().value);
    alarm_.stop();
    next_poll_at_ = never;
    commands_.clear();
    reads_.clear();
    change_.of = nullptr;
    snapshot_.next_allowed_at = {};
    draw_role();
}

// Starts a new bar in the timeline if the node's role or term has changed.
template <class Node>
void cluster_member<Node>::draw_role() {
    const auto role = [&]() -> const char* {
        if (!up()) return "down";
        if (status_.role == role_kind::leader) return "leader";
        if (status_.role != role_kind::follower) return "candidate";
        if (status_.phase != node_phase::serving || members() == nullptr) return "starting";
        if (members()->find(id()) == nullptr) return "removed";
        return members()->votes(id()) ? "follower" : "learner";
    }();
    const std::string text = up() ? "T" + words(status_.term) + " " + role : role;
    if (std::exchange(drawn_role_, text) != text)
        shared_.log.draw(id(), lane_row::role, role, text);
}

template <class Node>
void cluster_member<Node>::check_after_step() {
    if (!up()) return;
    if (state_.disk.crashed()) return cut_power();
    if (status_.stop_cause && status_.stop_cause.code != errc::stopped) {
        return shared_.log.fail("An error stopped " + name() + ": " + to_string(status_.stop_cause),
                                "Find the state machine or component that returned this error. The "
                                "simulation injected no disk error.");
    }
    if (node().closed()) {
        process_.reset();  // after a clean shutdown, destructors may write to the disk
        destroy_process();
        return state_.disk.process_crash();
    }
    if (!node().inbox().may_sleep()) wake();
}

template <class Node>
void cluster_member<Node>::poll() {
    const instant now = shared_.time.now();
    next_poll_at_ = never;
    wall_clock_ns =
        (now + wall_clock_offset_ + minutes(365 * 24 * 60) * wall_clock_error_years_).ns;
    shared_.log.running_node = id();
    instant next = node().poll(monotonic_time());
    shared_.log.running_node = {};
    if (state_.disk.crashed()) return;
    if (const char* broken = invariants_.check(node().consensus(), destroyed_processes_)) {
        shared_.log.fail(
            "The consensus core of " + name() + " violates its invariant `" + broken + "`.",
            "If the node has custom components, run their conformance suites. Otherwise this is a "
            "bug in raftkit; please report it with the seed.");
    }
    if (next != never) next = next - monotonic_origin_;
    reads_.remove_if([](const read_request& each) { return each.finished; });
    commands_.remove_if([](const command_request& each) { return each.finished; });
    status_ = node().status();
    draw_role();
    if (shared_.has_timers && status_.role == role_kind::leader)
        shared_.clock.on_leader_polled({status_.last, status_.term}, now);
    acknowledged_ = std::max(acknowledged_, std::min(status_.stable, status_.commit));
    busy_polls_ = next <= now || !node().inbox().may_sleep() ? busy_polls_ + 1 : 0;
    if (busy_polls_ > busy_polls_max) {
        shared_.log.fail("Busy loop: " + name() + " keeps asking to be polled again immediately.",
                         "When there is no work to do, a policy's wake_at() and a Storage's tick() "
                         "must return a time in the future or `never`.");
    }
    wake_at(std::max(next, now + microseconds(50)));
}

template <class Node>
void cluster_member<Node>::enable_idempotent_requests() {
    if (accepts_commands() && !status_.keyed) submit(new_request({}), operation::kind::raise_level);
}

template <class Node>
void cluster_member<Node>::send_attempt(retrying_client& client,
                                        callback<std::string, prng&> workload, prng& dice) {
    if constexpr (requires { node().machine().latest_until(); }) {
        // Keep half of the request slots free for plain commands, which measure progress.
        if (!serves() || !status_.keyed || commands_.size() >= commands_max / 2) return;
        if (client.needs_request())
            client.start_request(workload(dice), node().machine().latest_until(), shared_.dice);
        command_request& request = new_request(std::string(client.command()));
        request.client = &client;
        request.key = client.next_attempt();
        submit(request, operation::kind::propose_keyed);
    }
}

template <class Node>
auto cluster_member<Node>::new_request(std::string&& body) -> command_request& {
    command_request& request = commands_.emplace_back();
    request.of = this;
    request.body = std::move(body);
    request.command = as_bytes(request.body);
    request.deadline = request_deadline();
    request.finish = [](operation& self, error why, byte_span reply) noexcept {
        auto& typed = static_cast<command_request&>(self);
        typed.of->on_reply(typed, why, reply);
    };
    return request;
}

template <class Node>
void cluster_member<Node>::submit(command_request& request, operation::kind what) {
    request.what = what;
    request.is_plain = what == operation::kind::propose;
    node().submit(request);
}

template <class Node>
void cluster_member<Node>::on_reply(command_request& request, error why, byte_span reply) {
    request.finished = true;
    if (state_.disk.crashed()) return;
    if (request.client != nullptr && !why)
        request.client->check_reply(request.key.number, as_text(reply), shared_.past, shared_.log);
    if (!request.is_plain) return;
    if (!why) ++shared_.log.counts.commands;
    if (why.code == errc::busy || why.code == errc::incompatible)
        state_.trouble = "rejected a command: " + to_string(why);
    if (why.code == errc::incompatible && shared_.past.typed_text != nullptr &&
        (why.detail == 0 || why.detail > status_.commands_next)) {
        shared_.log.fail(
            "The leader rejected the command " + shared_.past.command_text(request.body) + ": " +
                to_string(why),
            "The workload must generate only commands that the state machine declares.");
    }
    if (why.code != errc::too_large) return;
    shared_.log.fail(
        "The command " + shared_.past.command_text(request.body) + " of " +
            std::to_string(request.body.size()) + " bytes is too large for " + name() + ".",
        "Generate smaller commands, or raise node.command_bytes_max in simulation_options.");
}

template <class Node>
void cluster_member<Node>::read() {
    if (!serves() || reads_.size() >= reads_max) return;
    read_request& request = reads_.emplace_back();
    request.of = this;
    // A command that any node has applied may have been acknowledged, or seen by another read.
    request.must_see = shared_.past.last_recorded();
    request.deadline = request_deadline();
    request.finish = [](operation& self, error why, byte_span) noexcept {
        auto& typed = static_cast<read_request&>(self);
        typed.of->on_read(typed, why);
    };
    request.what = operation::kind::read_anywhere;
    node().submit(request);
}

// The history has already compared the state after each entry, so it is enough to check which
// entries the state machine has applied when the read may look at it.
template <class Node>
void cluster_member<Node>::on_read(read_request& request, error why) {
    request.finished = true;
    if (why || state_.disk.crashed()) return;
    ++shared_.log.counts.reads;
    if (status_.role != role_kind::leader) ++shared_.log.counts.follower_reads;
    if (state_.applied >= request.must_see) return;
    shared_.log.fail("A stale read: " + shared_.past.entry_name(request.must_see) +
                         " had been applied before a linearizable read began, but " + name() +
                         " served that read from its state at entry " + words(state_.applied) + ".",
                     "The Transport must not modify messages, or deliver them to the wrong node.");
}

template <class Node>
void cluster_member<Node>::change_members(configuration&& next) {
    if (change_.of != nullptr) return;
    change_.of = &state_;
    change_.next = std::move(next);
    change_.deadline = request_deadline();
    change_.finish = [](operation& self, error why, byte_span) noexcept {
        member_state& state = *std::exchange(static_cast<change_request&>(self).of, nullptr);
        if (why) state.trouble = "could not change the membership: " + to_string(why);
    };
    change_.what = operation::kind::change;
    node().submit(change_);
}

template <class Node>
void cluster_member<Node>::compact() {
    if constexpr (keeping_store<typename Node::store_type>) {
        if (!serves() || shared_.time.now() < snapshot_.next_allowed_at) return;
        snapshot_.of = &state_;
        snapshot_.next_allowed_at = never;
        snapshot_.trailing = 0;
        snapshot_.finish = [](operation& self, error, byte_span) noexcept {
            auto& typed = static_cast<snapshot_request&>(self);
            const shared& in = *typed.of->in;
            typed.next_allowed_at = in.time.now() + in.options.node.heartbeat_interval * 3;
        };
        snapshot_.what = operation::kind::snapshot;
        node().submit(snapshot_);
        wake();
    }
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
