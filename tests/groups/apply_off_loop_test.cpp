// The option `apply_off_loop` with real threads, on single nodes and on the pool of a host.

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <raftkit/exactly_once.hpp>

#include <groups/support/hosts.hpp>
#include <node/support/leases.hpp>
#include <support/admin_checks.hpp>
#include <support/off_loop_checks.hpp>

namespace apply_off_loop_tests {

using namespace group_tests;
using testing_support::barrier;

// A set of words that waits at `gate` before it adds the word "slow".
struct slow_words : words {
    std::string apply(std::string_view word) {
        if (word == "slow") gate->wait();
        return words::apply(word);
    }

    barrier* gate = nullptr;
};

void ignore_reply(const result<std::string>& /*reply*/) {}

// Returns the options of a single node with the directory and the address of the host `id`.
open_options single_node_options(const hosts& site, u64 id) {
    open_options options;
    options.node = site.common.node;
    options.addresses = site.common.addresses;
    options.storage = &site.disk;
    options.log = false;
    return options.self(id).data_in(site.directory(id));
}

// Runs each test case twice: with single nodes, and with the replicas of group 1.
struct deployment : hosts {
    explicit deployment(u64 count) : hosts(count) {
        common.node.apply_off_loop = true;
        common.node.snapshot_free_min = 0;
        common.spread_leaders = false;
        if (count == 1) use_long_election_timeouts();
        for (u64 id = 1; id <= count; ++id) ids.push_back(id);
        SUBCASE("open()") {}
        SUBCASE("in a host") { is_hosted = true; }
    }
    template <class Machine, class... Policy>
    replicated<Machine> open_member(u64 id, Machine machine, Policy... each) {
        if (!is_hosted)
            return must(open(single_node_options(*this, id).with(each...), std::move(machine)));
        stop(id);
        return must(
            start(id).open(group_options(1).members(ids).with(each...), std::move(machine)));
    }

    std::vector<u64> ids;
    bool is_hosted = false;
};

TEST_CASE("the event loop runs while the state machine is blocked, and callbacks do not") {
    deployment site(1);
    replicated<words> node = site.open_member(1, words{});
    testing_support::check_applies_off_loop(node);
    testing_support::check_administration(node, site.directory(9));
}

TEST_CASE("a policy struct can supply the apply thread") {
    struct own_thread : default_policies {
        thread_executor apply_on{};
    };
    deployment site(1);
    site.common.node.apply_off_loop = false;
    replicated<words> node = site.open_member(1, words{}, own_thread{});
    testing_support::check_applies_off_loop(node);
}

TEST_CASE("a callback on the apply thread can stop the node and destroy its handle") {
    deployment site(1);
    auto machine_lives = std::make_shared<int>();
    const std::weak_ptr<int> observed = machine_lives;
    struct owner : words {
        std::shared_ptr<int> token;
    };
    std::optional node(site.open_member(1, owner{{}, std::move(machine_lives)}));
    std::future<error> cause = testing_support::stop_of(*node);
    barrier call_returned;
    node->execute("word", hang_timeout, [&](const result<std::string>&) {
        call_returned.wait();
        node->stop();
        if (site.is_hosted) {
            CHECK(site[1].remove(1, hang_timeout).why().code == errc::invalid_option);
            site[1].stop();
        }
        node.reset();
    });
    call_returned.is_open = true;
    CHECK_FALSE(cause.get());
    CHECK(eventually([&] { return observed.expired(); }));
}

TEST_CASE("typed commands, timers, watches, reads and installs work on apply threads") {
    using lease_tests::leases;
    deployment site(3);
    replicas<exactly_once<leases>> group;
    const auto open_member = [&](u64 id) {
        group.put(id, site.open_member(id, exactly_once<leases>{}, compaction::to_snapshot{}));
    };
    for (const u64 id : site.ids) open_member(id);
    for (auto& each : group) REQUIRE(eventually([&] { return each.second.status().keyed; }));
    std::atomic<std::size_t> watched{0};
    const auto mirror = [&](const watch::event<leases>& event) {
        watched = event.state.table.expired.size();
    };
    const auto grant_leases = [&](u64 id) {
        for (int i = 0; i < 20; ++i) {
            const auto watching = group[id].watch([](const watch::event<leases>&) {});
            const std::string name = std::to_string(id) + "/" + std::to_string(i);
            CHECK(group[id].execute(lease_tests::grant{name, milliseconds(1)}, hang_timeout));
            const auto knows_lease = [&](const leases& state) {
                return state.table.deadlines.contains(name) ||
                       std::ranges::count(state.table.expired, name, &lease_tests::expiry::name) ==
                           1;
            };
            const result<bool> known = group[3 - id].read(knows_lease, hang_timeout);
            CHECK((known && *known));
            if (i % 8 == 0) group[id].snapshot(hang_timeout, [](const result<snapshot_id>&) {});
        }
    };

    group.erase(3);
    watch::subscription watching = group[1].watch(mirror);
    std::future<void> second_client = std::async(std::launch::async, grant_leases, u64{2});
    grant_leases(1);
    second_client.get();
    REQUIRE(eventually([&] { return watched == 40; }));
    for (auto& each : group)
        must(retry_on({errc::busy}, [&] { return each.second.snapshot(hang_timeout); }));

    watching.cancel();
    watched = 0;
    open_member(3);
    watching = group[3].watch(mirror);
    CHECK(eventually([&] { return watched == 40 && group[3].status().snapshots_installed > 0; }));
    group.on_leader([](auto& leader) { return leader.remove_member({3}, hang_timeout); });
}

TEST_CASE("groups apply in parallel, and a group is removed only after its step has returned") {
    barrier gate;
    hosts site(1);
    site.use_long_election_timeouts();
    site.common.node.apply_off_loop = true;
    site.common.apply_threads = 2;
    group_host& host = site.start(1);
    std::vector<replicated<slow_words>> blocked;
    for (u64 id = 1; id <= 3; ++id) {
        blocked.push_back(must(host.open(group_options(id).members({1}), slow_words{{}, &gate})));
        blocked.back().execute("slow", hang_timeout, &ignore_reply);
    }
    REQUIRE(gate.holds(3));
    std::future<void> stopped = std::async(std::launch::async, [&] { blocked[0].stop(); });
    CHECK(eventually([&] { return blocked[0].status().closing; }));

    site.create(4, {1}).add("not delayed");
    must(host.remove(4, hang_timeout));
    CHECK(host.remove(1, hang_timeout).why().code == errc::busy);
    gate.is_open = true;
    stopped.get();
    must(host.remove(1, hang_timeout));
}

// host_scenarios_test.cpp checks in virtual time that no term changes meanwhile.
TEST_CASE("a blocked apply does not stop the 59 other groups of its hosts") {
    barrier gate;
    hosts site(3);
    site.common.node = hosting::node_defaults();
    site.common.node.apply_off_loop = true;
    site.common.node.close_timeout = {};
    site.common.spread_leaders = false;
    site.disk.sync = wal_sync::none_unsafe;
    site.start_all();
    std::vector<replicas<slow_words>> groups(60);
    for (u64 index = 0; index < groups.size(); ++index) {
        const group_options options = group_options(index + 1).members({1, 2, 3});
        for (u64 id = 1; id <= 3; ++id)
            groups[index].put(id, site[id].open(options, slow_words{{}, &gate}));
    }
    groups[0].on_leader([&](auto& leader) -> result<void> {
        leader.execute("slow", hang_timeout, &ignore_reply);
        return gate.arrived > 0 ? error{} : error{errc::busy};
    });
    REQUIRE(gate.holds(3));

    for (auto& group : std::span(groups).subspan(1)) group.add("word");
    CHECK_FALSE(gate.has_expired);
    gate.is_open = true;
    for (u64 id = 1; id <= 3; ++id) site[id].stop();  // Stops the groups in parallel.
}

}  // namespace apply_off_loop_tests
