// Simulates a preferred host whose disk hangs again and again, and one that returns with a backlog.

#include <doctest/doctest.h>

#include <algorithm>

#include <raftkit/testing/sim/hosts.hpp>

namespace hosts_succession_test {

using namespace raftkit;
using namespace raftkit::testing;

constexpr duration timeout = core::options().election_timeout_min;

hosts_plan plan_of(u64 seed) {
    hosts_plan plan = calm_hosts(seed % 2 == 0 ? 3 : 5, 2, seed);
    for (group_plan& each : plan.groups) {
        each.has_apply_thread = true;
        each.features.numbers.apply_batch_entries_max = 4;
    }
    return plan;
}

struct busy_hosts : host_cluster {
    explicit busy_hosts(u64 seed) : host_cluster(plan_of(seed), std::vector<host_action>()) {
        start();
        await_preferred_leader();
    }
    hosted_group& first() { return *groups().front(); }
    node_id await_preferred_leader() {
        REQUIRE(run_until_all(minutes(40), [](hosted_group& each) {
            return each.is_idle() && each.reported_leader()->node().options().priority == 100;
        }));
        return first().reported_leader()->id();
    }
    // Writes to the first group for `length`, and returns the longest time without a quick success.
    duration longest_pause(duration length) {
        const instant began = now();
        duration longest{};
        while (now() < began + length && failure().empty()) {
            first().probe(0);
            run_for(milliseconds(50));
            longest = std::max(longest, now() - std::max(began, first().served_at()));
        }
        CHECK(failure() == "");
        return longest;
    }
};

TEST_CASE("each of five hangs of a preferred host's disk costs at most five election timeouts") {
    for (u64 seed = 1; seed <= 2; ++seed) {
        busy_hosts hosts(seed);
        for (int hang = 0; hang < 5; ++hang) {
            hosts.host(hosts.await_preferred_leader()).hang_disk(timeout * 10);
            CHECK(hosts.longest_pause(timeout * 11).ns <= (timeout * 5).ns);
        }
    }
}

TEST_CASE("a preferred host that returns with a backlog pauses no writes") {
    for (u64 seed = 1; seed <= 4; ++seed) {
        busy_hosts hosts(seed);
        sim_host& preferred = hosts.host(hosts.await_preferred_leader());
        preferred.kill(death::process, sim_host::for_good);
        hosts.longest_pause(timeout * 20);
        preferred.start();
        preferred.delay_apply(timeout / 3);
        CHECK(hosts.longest_pause(timeout * 30).ns < timeout.ns);
        preferred.delay_apply({});
        CHECK(hosts.await_preferred_leader() == preferred.id());
    }
}

}  // namespace hosts_succession_test
