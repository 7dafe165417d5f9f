// Tests of whole nodes whose transport batches heartbeats and whose log has a budget. The fixture
// plays the host, so that each test controls exactly which batches arrive.

#include <doctest/doctest.h>

#include <set>

#include <raftkit/node/group_resources.hpp>

#include <node/support/cluster.hpp>
#include <node/support/store_with_outage.hpp>

namespace hosted_node_tests {

using namespace node_tests;
using kind = core::heartbeat_state::kind;

struct batching_transport : recording_transport {
    using recording_transport::recording_transport;

    bool reaches(node_id peer) const noexcept { return connected.contains(peer.value); }
    static bool allows_idle() noexcept { return true; }
    void report(const core::heartbeat_state& now) noexcept {
        state = now;
        ++polls;
    }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        if constexpr (requires { sink(core::peer_heard{}); }) {
            for (const auto& each : std::exchange(batches, {})) sink(each.second);
            for (const core::peer_congested& each : std::exchange(congestion, {})) sink(each);
        }
        recording_transport::drain(sink);
    }

    std::set<u64> connected;
    core::heartbeat_state state;
    std::map<u64, core::peer_heard> batches;
    std::vector<core::peer_congested> congestion;
    u32 polls = 0;
};
static_assert(need::transport_shared<batching_transport>);

struct budgeted_storage : plain_storage {
    using plain_storage::plain_storage;
    bool wants_compaction() const noexcept { return over_budget; }
    std::optional<damage> take_damage() noexcept { return std::exchange(corruption, {}); }

    bool over_budget = false;
    std::optional<damage> corruption;
};

struct group_host : memory_host<> {
    using transport_type = batching_transport;
    budgeted_storage make_log(const instant&) { return budgeted_storage(disk); }
    hosting::group_resources resources{{}, 1};
};

struct hosted_cluster : basic_cluster<group_host> {
    u64 size;
    std::set<std::pair<u64, u64>> cuts;
    instant next_batch{};

    explicit hosted_cluster(void (*adjust)(node_options&) = nullptr, u64 count = 3)
        : basic_cluster(count, adjust), size(count) {
        tick_length = milliseconds(5);
        for (u64 id = 1; id <= size; ++id) at(id).options.resources = &at(id).resources;
        after_tick = [this] { play_hosts(); };
        start_all();
    }

    batching_transport& link(u64 id) { return node(id).transport(); }
    // The connection stays open, but nothing passes.
    void cut(u64 one, u64 other) {
        for (const auto& [from, to] : {std::pair(one, other), std::pair(other, one)}) {
            hub.cut({from}, {to});
            cuts.insert({from, to});
        }
    }
    u64 wait_until_idle() {
        const auto idle = [&] {
            return leader() != 0 && link(leader()).state.role == kind::idle_leader;
        };
        REQUIRE(run_until(idle));
        return leader();
    }
    void check_polls_once_per_second(u32 duration_seconds) {
        run(seconds(2));
        std::vector<u32> before;
        for (u64 id = 1; id <= size; ++id) before.push_back(at(id).up ? link(id).polls : 0);
        run(seconds(duration_seconds));
        for (u64 id = 1; id <= size; ++id) {
            // run() itself polls every node twice.
            if (at(id).up) CHECK(link(id).polls - before[id - 1] <= duration_seconds * 10 / 9 + 2);
        }
    }

private:
    void play_hosts() {
        const bool due = now >= next_batch;
        if (due) next_batch = now + milliseconds(100);
        for (u64 from = 1; from <= size; ++from) {
            for (u64 to = 1; at(from).up && to <= size; ++to) {
                if (!at(to).up) link(from).connected.erase(to);
                if (!at(to).up || from == to) continue;
                link(from).connected.insert(to);
                if (due && !cuts.contains({from, to})) exchange_batch(from, to);
            }
        }
    }
    void exchange_batch(u64 from, u64 to) {
        const core::heartbeat_state item = link(from).state;
        if (item.role != kind::idle_leader) return;
        const bool accepted =
            link(to).state == core::heartbeat_state{kind::follower, {from}, item.term, item.commit};
        if (accepted) link(to).batches[from] = {{from}, item.term, now};
        link(from).batches[to] = {{to}, item.term, now, accepted};
        if (!accepted) hub.wake({from});
    }
};

TEST_CASE("the nodes of an idle group are polled once a second, stay ready and hold no block") {
    hosted_cluster group([](node_options& each) { each.digest_interval = seconds(1); });
    group.elect();
    group.run(milliseconds(100));
    group.set_many(20);
    const u64 leader = group.wait_until_idle();
    const term_t term = group.status(leader).term;
    group.run(seconds(3));
    const u64 sent = group.at(leader).heard.sent;
    group.check_polls_once_per_second(30);
    CHECK(group.at(leader).heard.sent == sent);
    CHECK(group.status(leader).spare_voters == 1);
    for (u64 id = 1; id <= 3; ++id) {
        CHECK(group.status(id).term == term);
        CHECK(group.status(id).readiness == node_readiness::state::ready);
        CHECK(group.status(id).digest_at >= index_t{21});
        CHECK(group.at(id).resources.blocks.bytes() == 0);
        CHECK(group.at(id).disk.loads == 0);
    }
}

TEST_CASE("a group that wakes and becomes idle repeatedly keeps its term") {
    hosted_cluster group([](node_options& each) { each.lease_reads = true; });
    const u64 leader = group.wait_until_idle();
    const term_t term = group.status(leader).term;
    for (u32 round = 0; round < 12; ++round) {
        group.run(milliseconds(170 * round));
        REQUIRE_FALSE(group.set(1, round));
        asked<any_member::read> read;
        if (round % 2 == 0) read.staleness_max = milliseconds(1);
        const u64 follower = group.follower();
        group.node(follower).read_anywhere(read);
        REQUIRE(group.run_until([&] { return read.done(); }, milliseconds(100)));
        CHECK(read.ok());
        CHECK(group.values(follower).at(1) == round);
        CHECK(group.wait_until_idle() == leader);
    }
    CHECK(group.status(leader).term == term);
}

TEST_CASE(
    "the up-to-date follower succeeds an idle leader that loses one follower after the other") {
    hosted_cluster group;
    const u64 leader = group.wait_until_idle();
    const u64 behind = group.follower(), current = 6 - leader - behind;
    group.cut(leader, behind);
    REQUIRE_FALSE(group.set(1, 42));
    group.run(seconds(5));
    CHECK(group.leader() == leader);
    group.cut(leader, current);
    REQUIRE(group.run_until([&] { return group.leader() == current; }, seconds(4)));
    group.run(seconds(1));
    CHECK(group.values(behind).at(1) == 42);
}

TEST_CASE("a group becomes idle while a host is down, and the host catches up when it returns") {
    hosted_cluster group;
    const u64 down = group.wait_until_idle();
    group.crash(down);
    const u64 leader = group.wait_until_idle();
    group.set_many(20);
    group.wait_until_idle();
    const u64 loads = group.at(leader).disk.loads;
    group.check_polls_once_per_second(10);
    CHECK(group.at(leader).disk.loads == loads);
    CHECK(group.at(leader).resources.blocks.bytes() == 0);
    CHECK(group.status(leader).spare_voters == 0);

    REQUIRE(group.start(down));
    REQUIRE(group.run_until([&] { return group.values(down).size() == 20; }));
    CHECK(group.wait_until_idle() == leader);
}

TEST_CASE("an idle leader transfers leadership to a voter with a higher priority") {
    hosted_cluster group([](node_options& each) { each.priority = 90; });
    group.wait_until_idle();
    const u64 preferred = group.follower();
    node_options options = group.at(preferred).options;
    options.priority = 100;
    options.resources = nullptr;
    REQUIRE(group.node(preferred).reconfigure(options));
    CHECK(group.run_until([&] { return group.leader() == preferred; }, seconds(13)));
    CHECK(group.node(preferred).options().resources == &group.at(preferred).resources);
}

TEST_CASE("an idle leader keeps a standby learner ready, and promotes it when a voter is gone") {
    hosted_cluster group(
        [](node_options& each) {
            each.bootstrap->members[3].role = member_role::learner;
            each.care.replaces_after = seconds(5);
            each.care.steady = seconds(3);
            each.care.stands_by = true;
        },
        4);
    const u64 leader = group.wait_until_idle();
    group.check_polls_once_per_second(10);
    CHECK(group.status(4).readiness == node_readiness::state::ready);
    REQUIRE(group.at(leader).heard.autopilot_steps.empty());

    group.crash(group.follower());
    CHECK(group.run_until([&] { return group.node(leader).members()->votes({4}); }, seconds(10)));
    CHECK(group.wait_until_idle() == leader);
}

TEST_CASE("an idle leader whose disk hangs transfers leadership after the next write") {
    hosted_cluster group;
    const u64 leader = group.wait_until_idle();
    group.at(leader).disk.late = true;
    set_command write(1, 1);
    group.node(leader).propose(write);
    CHECK(group.run_until([&] { return group.leader() != leader && group.leader() != 0; },
                          seconds(3)));
    group.crash(leader);
}

TEST_CASE("a node that has closed no longer lets its host answer for it") {
    hosted_cluster group;
    group.wait_until_idle();
    const u64 follower = group.follower();
    group.node(follower).close(group.now);
    REQUIRE(group.run_until([&] { return group.node(follower).closed(); }));
    CHECK(group.link(follower).state.role == kind::none);
}

TEST_CASE("a leader sends no entries over a congested connection") {
    hosted_cluster group;
    const u64 leader = group.elect(), slow = group.follower();
    group.run(milliseconds(100));
    group.link(leader).congestion.push_back({{slow}, true});
    group.set_many(5);
    group.run(seconds(3));
    CHECK(group.values(slow).empty());
    CHECK(group.status(slow).leader == node_id{leader});
    group.link(leader).congestion.push_back({{slow}, false});
    CHECK(group.run_until([&] { return group.values(slow).size() == 5; }, milliseconds(100)));
}

TEST_CASE("a log over its budget makes a group discard its entries, at most once a second") {
    hosted_cluster group;
    const u64 leader = group.elect();
    group.set_many(5);
    group.node(leader).storage().over_budget = true;
    group.run(milliseconds(50));
    CHECK(group.at(leader).disk.entries.empty());
    for (u32 key = 0; key < 10; ++key) REQUIRE_FALSE(group.set(key, 0));
    CHECK(group.at(leader).heard.published == 1);
    group.run(seconds(5));
    CHECK(group.at(leader).disk.entries.empty());
    CHECK(group.at(leader).heard.published == 2);

    group.node(leader).storage().over_budget = false;
    group.set_many(5);
    group.save(leader);
    CHECK(group.at(leader).disk.entries.size() == 5);
}

TEST_CASE("a save that a shared log requests waits neither for free space nor for a back-off") {
    hosted_cluster group([](node_options& options) {
        options.snapshot_free_min = ~u64{0};
        options.snapshot_backoff_min = minutes(1);
    });
    const u64 leader = group.elect();
    group.set_many(5);
    group.save(leader);  // Only an empty store has the required free space.
    group.set_many(5);
    asked<snapshot_ticket> ticket;
    group.node(leader).snapshot_now(ticket);
    REQUIRE(group.run_until([&] { return ticket.done(); }));
    REQUIRE(group.status(leader).snapshots_failed == 1);
    group.node(leader).storage().over_budget = true;
    group.run(milliseconds(50));
    CHECK(group.at(leader).disk.entries.empty());
}

TEST_CASE("an idle group shrinks its log soon after its snapshot store has recovered") {
    basic_cluster<host_with_outage<group_host>> group(1);
    group.start_all();
    group.elect();
    group.set_many(5);
    group.at(1).outage = errc::io;
    group.node(1).storage().over_budget = true;
    group.run(seconds(400));
    REQUIRE_FALSE(group.at(1).disk.entries.empty());
    group.at(1).outage = errc::ok;
    group.run(seconds(5));
    CHECK(group.at(1).disk.entries.empty());
}

TEST_CASE("a group replaces the entries that a shared log has lost by a snapshot") {
    hosted_cluster group;
    const u64 leader = group.elect();
    group.set_many(5);
    damage found;
    found.part = damaged_part::log;
    found.last = {3};
    group.node(leader).storage().corruption = found;
    group.run(milliseconds(50));
    CHECK(group.at(leader).heard.damaged == 1);
    CHECK(group.at(leader).heard.published == 1);
    CHECK(group.status(leader).first > found.last);
    CHECK(group.node(leader).status().phase == node_phase::serving);
}

TEST_CASE("a leader stops if a shared log has lost entries that are not committed") {
    hosted_cluster group;
    const u64 leader = group.elect();
    group.set_many(5);
    damage found;
    found.part = damaged_part::log;
    found.first = found.last = group.node(leader).status().commit.next();
    group.node(leader).storage().corruption = found;
    REQUIRE(group.run_until([&] { return group.node(leader).closed(); }, seconds(5)));
    CHECK(group.node(leader).status().stop_cause.code == errc::corrupt);
}

TEST_CASE("a snapshot transfer waits while other groups use the host's quota for that peer") {
    hosted_cluster group;
    const u64 leader = group.elect(), behind = group.follower();
    group.crash(behind);
    group.set_many(30);
    group.save(leader);

    hosting::send_quota& quota = group.at(leader).resources.sends;
    mailbox inbox;
    hosting::send_quota::claim other_group;
    REQUIRE(other_group.acquire(quota, {behind}, {&inbox}));
    REQUIRE(group.start(behind));
    group.run(group.at(leader).options.progress_interval + seconds(3));
    CHECK(group.at(behind).heard.restored == 0);
    const std::vector<snapshot_progress>& reports = group.at(leader).heard.progress;
    REQUIRE_FALSE(reports.empty());
    REQUIRE(reports.back().waits.code == errc::busy);
    CHECK(std::string(reports.back().waits.where) == "sender: the host's limit for one peer");
    other_group.release();
    CHECK(group.run_until([&] { return group.values(behind).size() == 30; }, seconds(1)));
    group.wait_until_idle();
    CHECK(other_group.acquire(quota, {behind}, {&inbox}));
}

TEST_CASE("a mailbox calls its wake callback once for each sleep") {
    mailbox inbox;
    int calls = 0;
    inbox.on_wake([](void* count) noexcept { ++*static_cast<int*>(count); }, &calls);
    inbox.wake();
    CHECK(calls == 0);
    CHECK_FALSE(inbox.may_sleep());
    CHECK(inbox.take_wake());
    REQUIRE(inbox.may_sleep());
    inbox.wake();
    inbox.nudge();
    CHECK(calls == 1);
    CHECK(inbox.wake_fd() < 0);
}

TEST_CASE("only the commands from a node's own apply step leave its event loop asleep") {
    mailbox inbox, other;
    bool is_awake = false;
    inbox.on_wake([](void* flag) noexcept { *static_cast<bool*>(flag) = true; }, &is_awake);
    const auto wakes = [&](operation::kind what) {
        is_awake = false;
        REQUIRE(inbox.may_sleep());
        operation request;
        request.what = what;
        inbox.submit(request);
        REQUIRE(inbox.take_submitted() == &request);
        return is_awake;
    };
    {
        const mailbox::step_scope step(inbox);
        CHECK_FALSE(wakes(operation::kind::propose));
        CHECK_FALSE(wakes(operation::kind::propose_once));
        CHECK(wakes(operation::kind::job));
    }
    CHECK(wakes(operation::kind::propose));
    const mailbox::step_scope step(other);
    CHECK(wakes(operation::kind::propose));
}

}  // namespace hosted_node_tests
