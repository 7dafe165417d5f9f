// Situations in which other Multi-Raft systems have failed, on three simulated hosts with default
// options. The safety checkers run throughout. With RAFTKIT_FULL_SCALE=1 the tests use 10,000 or
// 1,000 groups, and otherwise fewer.

#include <doctest/doctest.h>

#include <cstdlib>
#include <map>

#include <raftkit/testing/sim/hosts.hpp>

namespace host_scenarios_test {

using namespace raftkit;
using namespace raftkit::testing;

constexpr duration election_timeout_max = core::options().election_timeout_max;
constexpr node_id host_1{1}, host_2{2}, host_3{3};

u32 scaled(u32 groups) {
    return std::getenv("RAFTKIT_FULL_SCALE") != nullptr ? groups : std::max(groups / 50, 60U);
}

node_id leader_of(hosted_group& group) {
    const sim_replica* const leader = group.reported_leader();
    return leader != nullptr ? leader->id() : node_id{};
}
bool has_leader(hosted_group& group) { return static_cast<bool>(leader_of(group)); }
bool is_idle(hosted_group& group) { return group.is_idle(); }
u64 acknowledged_writes(hosted_group& group) { return group.state().clients.writes; }

// Starts the hosts, and waits until every group is idle under its preferred leader.
class settled_hosts : public host_cluster {
public:
    explicit settled_hosts(const hosts_plan& plan)
        : host_cluster(plan, std::vector<host_action>()) {
        start();
        await(seconds(60), [](hosted_group& group) {
            return group.is_idle() && group.reported_leader()->node().options().priority == 100;
        });
    }
    explicit settled_hosts(u32 groups) : settled_hosts(calm_hosts(3, groups)) {}

    template <class Condition>
    void await(duration timeout, Condition holds) {
        const bool held = run_until_all(timeout, holds);
        REQUIRE(failure() == "");
        REQUIRE(held);
    }
    void write_everywhere() {
        for (const auto& group : groups()) {
            if (has_leader(*group)) group->write_at(leader_of(*group));
        }
    }
    std::map<u64, term_t> terms() {
        std::map<u64, term_t> all;
        for (const auto& group : groups()) all[group->id()] = group->reported_leader()->term();
        return all;
    }
    u64 leaders_on(node_id id) { return host(id).running().groups.counts().leading; }
    void isolate(node_id id) { net().partition({host_1, host_2, host_3}, {id}); }
};

// scenario L148
TEST_CASE("idle groups elect new leaders although a dead host's last heartbeat batch is late") {
    for (const death how : {death::process, death::power}) {
        CAPTURE(how == death::power);
        settled_hosts hosts(scaled(10'000));
        const u64 groups = hosts.groups().size();
        CHECK(hosts.leaders_on(host_1) >= groups / 3);
        CHECK(hosts.leaders_on(host_1) <= (groups + 2) / 3);
        for (const node_id other : {host_2, host_3})
            hosts.links().delay_batches(host_1, other, milliseconds(300));
        hosts.run_for(milliseconds(200));

        hosts.host(host_1).kill(how, sim_host::for_good);

        hosts.await(election_timeout_max * 2, has_leader);
        hosts.await(seconds(60), [&](hosted_group&) {
            return std::max(hosts.leaders_on(host_2), hosts.leaders_on(host_3)) <= groups / 2 + 1;
        });
    }
}

// scenario L149
TEST_CASE("the up-to-date follower of an idle leader wins when the leader loses both followers") {
    settled_hosts hosts(1);
    hosted_group& group = *hosts.groups().front();
    const node_id old_leader = leader_of(group);
    const node_id outdated{old_leader.value % 3 + 1}, current{outdated.value % 3 + 1};
    hosts.net().cut(old_leader, outdated);
    hosts.net().cut(outdated, old_leader);
    group.write_at(old_leader);
    hosts.run_for(election_timeout_max * 3);
    REQUIRE(acknowledged_writes(group) == 1);
    REQUIRE(leader_of(group) == old_leader);

    hosts.isolate(old_leader);

    hosts.await(election_timeout_max * 2,
                [&](hosted_group&) { return leader_of(group) == current; });
    group.write_at(current);
    hosts.await(seconds(1), [](hosted_group& each) { return acknowledged_writes(each) == 2; });
}

// scenario L150
TEST_CASE("groups with writes move their leaders away from a host whose disk hangs") {
    settled_hosts hosts(scaled(1'000));
    REQUIRE(hosts.leaders_on(host_1) != 0);

    hosts.host(host_1).hang_disk(minutes(10));
    hosts.write_everywhere();

    const auto has_moved = [](hosted_group& group) {
        return has_leader(group) && leader_of(group) != host_1;
    };
    hosts.await(election_timeout_max * 3, has_moved);
    // The hung host has the highest priority in some groups, and must not get them back.
    hosts.run_for(election_timeout_max * 15);
    hosts.await({}, has_moved);
    std::map<u64, u64> before;
    for (const auto& group : hosts.groups()) before[group->id()] = acknowledged_writes(*group);
    hosts.write_everywhere();
    hosts.await(seconds(1), [&](hosted_group& group) {
        return acknowledged_writes(group) > before[group.id()];
    });
}

// scenario L151
TEST_CASE("no term changes when all groups wake and become idle together") {
    settled_hosts hosts(scaled(10'000));
    const std::map<u64, term_t> terms = hosts.terms();

    for (u64 round = 1; round <= 3; ++round) {
        hosts.write_everywhere();
        hosts.await(seconds(1),
                    [&](hosted_group& group) { return acknowledged_writes(group) == round; });
        CHECK(hosts.host(host_1).running().router.counters().idle_leaders == 0);
        hosts.await(election_timeout_max * 2, is_idle);
    }
    hosts.run_for(election_timeout_max * 2);

    hosts.await({}, is_idle);
    CHECK(hosts.terms() == terms);
}

// scenario L152
TEST_CASE("groups become idle although one of their hosts stays down") {
    settled_hosts hosts(scaled(1'000));

    hosts.host(host_3).kill(death::process, sim_host::for_good);
    hosts.await(election_timeout_max * 2, has_leader);
    hosts.write_everywhere();
    hosts.run_for(election_timeout_max * 15);  // The leaders move to their second choice.

    hosts.await({}, is_idle);
    const u64 polls = hosts.host(host_1).polls();
    hosts.run_for(seconds(10));
    hosts.await({}, is_idle);
    const u64 polls_per_group = (hosts.host(host_1).polls() - polls) / hosts.groups().size();
    CHECK(polls_per_group <= 12);
}

// scenario L153
TEST_CASE("all groups settle within three terms after all hosts have restarted") {
    settled_hosts hosts(scaled(10'000));
    hosts.write_everywhere();
    hosts.await(seconds(1), [](hosted_group& group) { return acknowledged_writes(group) == 1; });
    const std::map<u64, term_t> before = hosts.terms();

    for (const node_id id : {host_1, host_2, host_3}) hosts.host(id).kill(death::power, seconds(1));

    hosts.await(seconds(1) + election_timeout_max * 5, is_idle);
    u64 terms_max = 0;
    for (const auto& [id, term] : hosts.terms())
        terms_max = std::max(terms_max, term.value - before.at(id).value);
    CHECK(terms_max <= 3);
}

// scenario L156
TEST_CASE("a host that returns under load catches up in a few sweeps of its leaders' logs") {
    hosts_plan plan = calm_hosts(3, scaled(1'000));
    plan.log.read_bytes = 64U << 10;  // The log is then many reads long.
    for (group_plan& group : plan.groups) group.features.value_bytes_max = 1000;
    settled_hosts hosts(plan);
    const auto apply_load = [&] {
        hosts.write_everywhere();
        hosts.run_for(milliseconds(200));
    };
    hosts.host(host_3).kill(death::process, sim_host::for_good);
    for (int round = 0; round < 30; ++round) apply_load();
    std::map<u64, index_t> missed;
    for (const auto& group : hosts.groups()) missed[group->id()] = group->state().check.committed();
    const hosting::shared_log_counters before = hosts.host(host_1).running().log.counters();

    hosts.host(host_3).start();
    for (int round = 0; round < 10; ++round) apply_load();

    hosts.await({}, [&](hosted_group& group) {
        return group.seat(host_3).node().status().applied >= missed[group.id()];
    });
    const u64 reads = hosts.host(host_1).running().log.counters().sweep_reads - before.sweep_reads;
    const u64 reads_per_sweep = before.log_bytes / plan.log.read_bytes;
    CHECK(reads >= reads_per_sweep / 2);
    // With few groups, a sweep ends before the last of them has requested its first entries.
    CHECK(reads <= reads_per_sweep * (hosts.groups().size() >= 1'000 ? 3 : 10));
}

// scenario L157
TEST_CASE("a replica that was removed or wiped does not vote until it has been added again") {
    for (const bool wipes_host : {false, true}) {
        CAPTURE(wipes_host);
        settled_hosts hosts(12);
        hosts.write_everywhere();
        hosts.await(seconds(1),
                    [](hosted_group& group) { return acknowledged_writes(group) == 1; });
        const u64 old_incarnation = hosts.groups().front()->seat(host_3).incarnation();

        // Host 2 can win an election only with the vote of the new replica, which repeats
        // members().
        hosts.isolate(host_1);
        if (wipes_host) {
            hosts.wipe(hosts.host(host_3), ~u64{0});
        } else {
            for (const auto& group : hosts.groups())
                group->perform(fault::replace{{2, false}, true});
        }
        hosts.run_for(election_timeout_max * 5);

        hosts.await({}, [](hosted_group& group) {
            return !has_leader(group) && group.seat(host_3).up() &&
                   !group.seat(host_3).has_joined();
        });
        hosts.net().join_all();
        hosts.await(election_timeout_max * 10, [](hosted_group& group) {
            return group.has_converged() && group.state().check.members_now().votes(host_3);
        });
        CHECK_FALSE(
            same_directory(hosts.groups().front()->seat(host_3).incarnation(), old_incarnation));
    }
}

TEST_CASE("a follower beyond its log budget accepts the entries that a new leader has inherited") {
    hosts_plan plan = calm_hosts(2, 2);
    plan.log.live_bytes_max = 32U << 10;
    plan.groups[0].founders = {2};
    for (group_plan& group : plan.groups) group.features.value_bytes_max = 4000;
    settled_hosts hosts(plan);
    hosted_group &closed = *hosts.groups()[0], &group = *hosts.groups()[1];
    REQUIRE(leader_of(group) == host_1);
    // A closed group cannot compact, so it keeps host 2 above twice the budget.
    for (int count = 0; count < 50; ++count) closed.write_at(host_2);
    closed.seat(host_2).close({}, minutes(10));
    hosts.net().cut(host_2, host_1);
    for (int count = 0; count < 20; ++count) {
        group.write_at(host_1);
        hosts.run_for(milliseconds(10));
    }
    hosts.run_for(election_timeout_max * 2);
    REQUIRE(group.seat(host_2).node().status().last < group.seat(host_1).node().status().last);
    REQUIRE_FALSE(has_leader(group));

    hosts.net().join_all();

    hosts.await(election_timeout_max * 5, [&](hosted_group&) { return group.has_converged(); });
}

TEST_CASE("a leader with a full log does not keep entries for a follower whose install is stuck") {
    hosts_plan plan = calm_hosts(3, 1);
    plan.log.live_bytes_max = 32U << 10;
    plan.groups[0].features.value_bytes_max = 4000;
    settled_hosts hosts(plan);
    hosted_group& group = *hosts.groups()[0];
    REQUIRE(leader_of(group) == host_2);
    group.seat(host_1).stall_snapshots();

    for (int second = 0; second < 8; ++second) {
        const u64 before = acknowledged_writes(group);
        for (int count = 0; count < 20; ++count) {
            hosts.write_everywhere();
            hosts.run_for(milliseconds(50));
        }
        CHECK(acknowledged_writes(group) >= before + 15);
    }
    CHECK(leader_of(group) == host_2);

    group.seat(host_1).resume_jobs();
    hosts.await(seconds(10), [](hosted_group& each) { return each.has_converged(); });
}

TEST_CASE("an apply of 2.5 seconds on the pool changes no term and delays no other group") {
    hosts_plan plan = calm_hosts(3, 60);
    for (group_plan& group : plan.groups) group.has_apply_thread = true;
    settled_hosts hosts(plan);
    const std::map<u64, term_t> before = hosts.terms();
    hosted_group& slow = *hosts.groups().front();

    for (const node_id id : {host_1, host_2, host_3}) slow.seat(id).stall_apply();
    hosts.write_everywhere();
    hosts.await(milliseconds(200), [&](hosted_group& group) {
        return acknowledged_writes(group) == (&group == &slow ? 0 : 1);
    });
    hosts.run_for(milliseconds(2500));
    for (const node_id id : {host_1, host_2, host_3}) slow.seat(id).resume_jobs();

    hosts.await(seconds(1), [](hosted_group& group) { return group.has_converged(); });
    CHECK(hosts.terms() == before);
}

TEST_CASE("a group with timers accepts commands while another group holds the host's memory") {
    hosts_plan plan = calm_hosts(1, 2);
    plan.scheduler.memory = {.resident_bytes = 0, .bytes_max = 1};
    plan.groups[0].has_apply_thread = true;
    plan.groups[1].timer_delay = minutes(10);
    settled_hosts hosts(plan);
    hosted_group &stalled = *hosts.groups()[0], &timed = *hosts.groups()[1];
    stalled.seat(host_1).stall_apply();
    stalled.write_at(host_1);
    hosts.run_for(milliseconds(50));
    REQUIRE(hosts.host(host_1).running().resources->blocks.is_full());

    timed.write_at(host_1);

    hosts.await(seconds(1), [&](hosted_group&) { return acknowledged_writes(timed) == 1; });
}

}  // namespace host_scenarios_test
