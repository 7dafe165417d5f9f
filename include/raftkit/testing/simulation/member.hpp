#pragma once
// One node of a simulation across all its restarts. The node is polled in virtual time, serves
// requests and crashes, and it must recover everything that it had acknowledged.

#include <algorithm>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include <raftkit/testing/sim/swarm.hpp>
#include <raftkit/testing/simulation/retrying_client.hpp>
#include <raftkit/testing/simulation/watched_parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

template <class Node>
struct process {
    std::shared_ptr<void> machine;  // owns the state machine if the node holds only a proxy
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
    std::string in_words() const;

    void start();
    void kill();
    void cut_power();
    // Schedules a power cut in the middle of the node's `nth` disk call from now. 0 cancels it.
    void cut_power_at_call(u64 nth) {
        if (up()) state_.disk.crash_at(nth, crash_moment::inside);
    }
    void shut_down();
    // Handles a crash, failure or shutdown of the node. Call it after every step of the scheduler.
    void check_after_step();
    void wake() { wake_at(shared_.time.now()); }

    void pass_on(const parcel& mail) {
        if (up()) node().transport().pass_on(mail);
    }
    bool accepts_commands() const noexcept { return leads() && commands_.size() < commands_max; }
    void propose(std::string&& body) { submit(new_request(std::move(body))); }
    /// Enables idempotent requests in the cluster, if this node is the leader.
    void enable_idempotent_requests();
    /// Sends the next attempt of `client` to this node, if the node can accept one.
    void send_attempt(retrying_client& client, callback<std::string, prng&> workload, prng& dice);
    // Saves a snapshot and compacts the log that it covers. Does nothing if the previous snapshot
    // is still in progress or completed less than three heartbeat intervals ago.
    void compact();

private:
    static constexpr std::size_t commands_max = 8;
    static constexpr u32 busy_polls_max = 10'000;

    struct command_request : any_member::write {
        cluster_member* of = nullptr;
        retrying_client* client = nullptr;  // null unless the request is idempotent
        std::string body;
        bool is_plain = false, finished = false;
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
    void poll();
    command_request& new_request(std::string&& body);
    void submit(command_request& request, operation::kind what = operation::kind::propose);
    void on_reply(command_request& request, error why, byte_span reply);
    void destroy_process();

    member_state state_;
    shared& shared_;
    process_maker<Node> make_process_;
    scheduler::alarm alarm_;
    instant next_poll_at_ = never;
    duration wall_clock_offset_;
    node_status status_;
    index_t acknowledged_;  // the highest committed index that the Storage reported as durable
    u32 busy_polls_ = 0;
    std::list<command_request> commands_;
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
    made.who.incarnation = id().value << 48;  // otherwise the Storage would pick a random one
    made.seed = shared_.dice.next() | 1;
    made.bootstrap.emplace();
    for (u64 each = 1; each <= shared_.options.nodes; ++each)
        made.bootstrap->members.push_back({{each}, member_role::voter, member_role::none, 0, ""});
    return made;
}

template <class Node>
void cluster_member<Node>::start() {
    if (up() || !shared_.log.ok()) return;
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
        return shared_.log.fail(
            "Starting " + name() + " failed: " + to_string(opened.why()),
            is_restart ? sync_advice : "Check the option or component that the error names.");
    }
    node().publish_status();
    status_ = node().status();
    check_recovery();
    wake();
}

template <class Node>
void cluster_member<Node>::check_recovery() {
    const index_t recovered_last = std::max(status_.last, status_.snapshot);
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
    shared_.log.event(name() + " is killed");
    destroy_process();
    state_.disk.process_crash();
}

template <class Node>
void cluster_member<Node>::cut_power() {
    shared_.log.event(name() + " loses power");
    // Every second power cut loses all unsynced data. The others lose a random part of it.
    const power_cut_odds all{.survive_per_million = 0, .names = power_cut_odds::names_fate::lost};
    destroy_process();
    state_.disk.power_cut(shared_.log.counts.power_cuts++ % 2 == 0 ? all : power_cut_odds{});
}

template <class Node>
void cluster_member<Node>::shut_down() {
    if (!up()) return;
    shared_.log.event(name() + " shuts down");
    node().close(shared_.time.now() + shared_.options.node.election_timeout_max);
    status_.closing = true;
    wake();
}

// Destroys the node as a crash would: writes from destructors must not reach the disk.
template <class Node>
void cluster_member<Node>::destroy_process() {
    if (!state_.disk.crashed()) state_.disk.crash_at(1);
    process_.reset();
    shared_.time.drop(id().value);
    alarm_.stop();
    next_poll_at_ = never;
    commands_.clear();
    snapshot_.next_allowed_at = {};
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
    wall_clock_ns = (now + wall_clock_offset_).ns;
    const instant next = node().poll(now);
    if (state_.disk.crashed()) return;
    commands_.remove_if([](const command_request& each) { return each.finished; });
    status_ = node().status();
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
    request.deadline = shared_.time.now() + shared_.options.node.election_timeout_max;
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
    if (why.code == errc::busy) state_.trouble = "rejected a command: " + to_string(why);
    if (why.code != errc::too_large) return;
    shared_.log.fail(
        "The command " + excerpt(request.body) + " of " + std::to_string(request.body.size()) +
            " bytes is too large for " + name() + ".",
        "Generate smaller commands, or raise node.command_bytes_max in simulation_options.");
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
