// Simulated hosts whose disks or log budgets are small in comparison with their batches.

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <raftkit/testing/sim/hosts.hpp>

namespace hosts_disk_test {

using namespace raftkit;
using namespace raftkit::testing;

constexpr u32 disk_bytes = 512U << 10, command_bytes = 8000;
constexpr node_id host_1{1};

hosts_plan with_small_segments(u32 hosts, u32 groups) {
    hosts_plan plan = calm_hosts(hosts, groups);
    plan.segment_bytes = 32U << 10;
    for (group_plan& group : plan.groups) group.features.value_bytes_max = command_bytes;
    return plan;
}

struct running_hosts : host_cluster {
    explicit running_hosts(const hosts_plan& plan)
        : host_cluster(plan, std::vector<host_action>()) {
        start();
        run_for(seconds(10));
    }
    hosted_group& first() { return *groups().front(); }
    // Proposes `batch` commands to the first group every 200 ms. Returns how many have succeeded.
    u64 write(int rounds, int batch) {
        const u64 before = first().state().clients.writes;
        for (; rounds != 0; --rounds) {
            for (int count = 0; count < batch; ++count) first().probe(command_bytes);
            run_for(milliseconds(200));
        }
        REQUIRE(failure() == "");
        return first().state().clients.writes - before;
    }
};

TEST_CASE("a leader accepts a part of each batch that is larger than its disk") {
    hosts_plan plan = with_small_segments(1, 1);
    plan.disk_bytes = disk_bytes;
    running_hosts hosts(plan);
    for (int round = 0; round < 10; ++round) CHECK(hosts.write(2, 80) >= 5);
}

TEST_CASE("a follower accepts an AppendEntries that is larger than its disk in parts") {
    hosts_plan plan = with_small_segments(2, 1);
    running_hosts hosts(plan);
    const node_id follower{3 - hosts.first().reported_leader()->id().value};
    hosts.host(follower).disk().set_capacity(disk_bytes / 2);
    hosts.run_for(seconds(1));
    const u64 at_once = hosts.write(1, 40);
    CHECK(at_once + hosts.write(50, 0) == 40);
}

TEST_CASE("a command that is too large for the disk is rejected, and later commands succeed") {
    hosts_plan plan = with_small_segments(1, 1);
    plan.disk_bytes = disk_bytes;
    const auto command = register_command(register_op::add, 0, 1, disk_bytes / 3);
    struct : proposal {
        error why;
    } large;
    running_hosts hosts(plan);
    large.command = byte_span(command);
    large.finish = [](operation& done, error why, byte_span) noexcept {
        static_cast<decltype(large)&>(done).why = why;
    };
    hosts.first().seat(host_1).node().propose(static_cast<proposal&>(large));

    CHECK(hosts.write(10, 1) == 10);
    REQUIRE(large.why.code == errc::busy);
    CHECK(std::string(large.why.where) == "group: too large for the disk");
}

TEST_CASE("a group compacts after each command while a closed group holds the whole budget") {
    hosts_plan plan = with_small_segments(1, 2);
    plan.log.live_bytes_max = command_bytes;
    running_hosts hosts(plan);
    hosted_group& closed = *hosts.groups().back();
    closed.probe(4 * command_bytes);
    closed.seat(host_1).close({}, minutes(10));
    hosts.run_for(seconds(1));
    REQUIRE(hosts.host(host_1).running().log.counters().live_bytes > 4 * command_bytes);

    for (u32 round = 0; round < 20; ++round) {
        hosts.first().probe(command_bytes);
        hosts.run_for(milliseconds(110));
    }
    CHECK(hosts.first().state().clients.writes >= 14);
}

TEST_CASE("an idle group follows a request to compact that it has deferred") {
    hosts_plan plan = with_small_segments(1, 1);
    plan.log.live_bytes_max = command_bytes;
    // A group that is idle is otherwise polled about once per election timeout.
    plan.common.numbers.election_timeout_min = milliseconds(1700);
    plan.groups[0].features.numbers = plan.common.numbers;
    running_hosts hosts(plan);
    const auto live_bytes = [&] { return hosts.host(host_1).running().log.counters().live_bytes; };
    // The rounds differ in their offset from the node's other timers.
    for (int round = 0; round < 5; ++round) {
        REQUIRE(hosts.write(2, 1) == 2);
        REQUIRE(live_bytes() > command_bytes);
        hosts.run_for(milliseconds(650));
        CHECK(live_bytes() < command_bytes);
        hosts.run_for(milliseconds(2150));
    }
}

TEST_CASE("a leader completes a replace_state that is larger than the log's budget") {
    hosts_plan plan = with_small_segments(1, 1);
    plan.log.live_bytes_max = command_bytes;
    plan.groups[0].features.image_weight = 200'000;
    plan.common.numbers.command_bytes_max = 2 * command_bytes;
    plan.groups[0].features.numbers = plan.common.numbers;
    running_hosts hosts(plan);
    hosts.first().perform(
        fault::replace_state{.whom = {0, true}, .state = 1, .patience = seconds(5)});
    hosts.run_for(seconds(2));
    REQUIRE(hosts.failure() == "");
    CHECK(hosts.first().seat(host_1).node().status().applied.value > 12);
}

}  // namespace hosts_disk_test
