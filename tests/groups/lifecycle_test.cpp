// Creating, reopening, moving and removing groups, and the lifetimes of hosts and handles.

#include <atomic>
#include <future>
#include <thread>

#include <groups/support/hosts.hpp>

namespace lifecycle_tests {

using namespace group_tests;

struct counter {
    long apply(std::string_view) { return ++value; }
    std::string snapshot() const { return std::to_string(value); }
    void restore(std::string&& copy) { value = std::stol(copy); }
    long value = 0;
};

std::string text_of(replicated<words>& replica) {
    return must(replica.read_local([](const words& state) { return state.text; }, hang_timeout));
}

TEST_CASE("groups with different members and state machines share three hosts") {
    hosts site(3);
    site.start_all();
    replicas<> everywhere = site.create(1, {1, 2, 3}), pair = site.create(2, {3, 1});
    replicas<counter> alone = site.create<counter>(u64{1} << 60, {2});
    everywhere.add("all");
    pair.add("two");
    CHECK(must(alone[2].execute("", hang_timeout)) == 1);

    for (u64 host = 1; host <= 3; ++host) CHECK(everywhere.applies(host, "all"));
    REQUIRE(pair.applies(3, "two"));
    CHECK(text_of(pair[3]) == "\ntwo\n");
    CHECK(text_of(everywhere[3]) == "\nall\n");
    CHECK(pair[3].status().group == 2);
}

TEST_CASE("a restarted host lists its groups, and reopens them from their snapshots and the log") {
    hosts site(1);
    site.use_long_election_timeouts();
    site.common.node.close_timeout = {};
    site.start(1);
    u64 cluster = 0;
    for (u64 group = 1; group <= 3; ++group) {
        replicas<> created = site.create(group, {1});
        created.add("saved " + std::to_string(group));
        if (group != 2) must(created[1].snapshot(hang_timeout));
        created.add("logged");
        cluster = created.cluster();
    }
    site.stop(1);

    group_host& host = site.start(1);
    const std::vector<hosting::group_info> stored = host.groups();
    REQUIRE(stored.size() == 3);
    for (const hosting::group_info& each : stored) {
        CHECK(each.phase == node_phase::stopped);
        CHECK(each.cluster == cluster);
        CHECK(each.term == term_t{1});
        // An application may repeat members(), or omit it.
        group_options options(each.group);
        if (each.group == 3) options.members({1});
        replicas<> reopened;
        reopened.put(1, host.open<words>(options));
        REQUIRE(reopened.applies(1, "logged"));
        CHECK(text_of(reopened[1]) == "\nsaved " + std::to_string(each.group) + "\nlogged\n");
    }
}

TEST_CASE("groups() describes an open group once, with its phase, role and leader") {
    hosts site(1);
    site.use_long_election_timeouts();
    group_host& host = site.start(1);
    replicas<> closed = site.create(9, {1}), open = site.create(4, {1});
    closed.add("a");
    open.add("b");
    closed[1].stop();
    const std::vector<hosting::group_info> expected{
        {4, open.cluster(), node_phase::serving, role_kind::leader, {1}, {1}},
        {9, open.cluster(), node_phase::stopped, role_kind::follower, {1}, {}}};
    CHECK(host.groups() == expected);
}

TEST_CASE("a stopped group can be opened again while its old handle exists") {
    hosts site(1);
    group_host& host = site.start(1);
    replicas<> old = site.create(1, {1});
    old.add("kept");
    check_error(host.open<words>(group_options(1)).why(), errc::busy, "group 1 is open");
    old[1].stop();
    CHECK(old[1].execute("late", hang_timeout).why().code == errc::stopped);

    replicas<> reopened;
    reopened.put(1, host.open<words>(group_options(1)));
    old.clear();
    reopened.add("more");
    CHECK(text_of(reopened[1]) == "\nkept\nmore\n");
}

TEST_CASE("a replica moves to a host that the other members did not know") {
    hosts site(4);
    const std::string address = site.address(4);
    site.common.addresses.pop_back();
    site.start_all();
    replicas<> group = site.create(7, {1, 2, 3});
    group.add("before");
    REQUIRE(group.applies(3, "before"));
    must(group[3].snapshot(hang_timeout));

    host_options fourth = site.options(4);
    fourth.addresses.clear();
    fourth.listen = address;
    site.put(4, open_host(fourth));
    group.put(4, site[4].open<words>(group_options(7).join(group.cluster())));
    group.on_leader(
        [&](auto& leader) { return leader.replace_member({3}, {4}, address, hang_timeout); });
    group.erase(3);
    REQUIRE(site.snapshot_directories(3).size() == 1);
    must(site[3].remove(7, hang_timeout));
    CHECK(site.snapshot_directories(3).empty());
    CHECK(site[3].groups().empty());

    // Without host 1, the group needs the vote of the new replica.
    group.erase(1);
    group.add("after");
    CHECK(group.applies(4, "before"));
    CHECK(group.applies(4, "after"));
}

TEST_CASE("after a removal, only join() opens the group's id, even after a restart") {
    hosts site(1);
    site.start(1);
    replicas<> group = site.create(5, {1});
    group.add("gone");
    const node_status before = group[1].status();
    check_error(site[1].remove(5, hang_timeout).why(), errc::busy, "group 5 is open");
    group.clear();
    must(site[1].remove(5, hang_timeout));
    must(site[1].remove(5, hang_timeout));
    check_error(site[1].remove(6, hang_timeout).why(), errc::not_found, "does not store group 6");
    site.stop(1);

    group_host& host = site.start(1);
    check_error(host.open<words>(group_options(5).members({1})).why(), errc::not_member,
                "group 5 was removed");
    CHECK(host.open<words>(group_options(5)).why().code == errc::not_found);
    group.put(1, host.open<words>(group_options(5).join(before.cluster)));
    CHECK_FALSE(same_directory(group[1].status().incarnation, before.incarnation));
    CHECK(text_of(group[1]) == "\n");

    // The application may repeat members() for the replica that has joined. It founds nothing.
    group.clear();
    group.put(1, host.open<words>(group_options(5).members({1})));
    CHECK(eventually(
        [&] { return group[1].status().readiness == node_readiness::state::not_added; }));
    CHECK_FALSE(group[1].status().term);
}

TEST_CASE("a start deletes the snapshots that an interrupted removal left behind") {
    hosts site(1);
    site.start(1);
    for (const u64 group : {u64{1}, u64{2}}) {
        replicas<> created = site.create(group, {1});
        created.add("word");
        must(created[1].snapshot(hang_timeout));
    }
    const std::string snapshots = site.directory(1) + "/snap", copy = site.directory(1) + "-copy";
    std::filesystem::copy(snapshots, copy, std::filesystem::copy_options::recursive);
    must(site[1].remove(1, hang_timeout));
    const std::set<std::string> live = site.snapshot_directories(1);
    site.stop(1);
    std::filesystem::remove_all(snapshots);
    std::filesystem::rename(copy, snapshots);
    REQUIRE(site.snapshot_directories(1).size() == 2);

    site.start(1);
    CHECK(live.size() == 1);
    CHECK(site.snapshot_directories(1) == live);
}

TEST_CASE("handles outlive their host, and its directory is free at once") {
    hosts site(2);
    site.start_all();
    replicas<> group = site.create(1, {1, 2});
    group.add("word");
    site.stop(1);
    CHECK(group[1].status().phase == node_phase::stopped);
    CHECK(group[1].execute("late", hang_timeout).why().code == errc::stopped);

    replicated<words> old = std::move(group[1]);
    group.put(1, site.start(1).open<words>(group_options(1)));
    old.stop();
    CHECK(group.applies(1, "word"));
}

TEST_CASE("a stopped host rejects further calls") {
    hosts site(1);
    group_host& host = site.start(1);
    site.create(1, {1}).add("word");
    host.stop();
    host.stop();
    check_error(host.open<words>(group_options(1)).why(), errc::stopped, "the host has stopped");
    CHECK(host.remove(1, hang_timeout).why().code == errc::stopped);
    CHECK_FALSE(host.failure());
    CHECK(host.groups().size() == 1);
}

TEST_CASE("opening groups does not wait for the event loop, and removing one can time out") {
    hosts site(1);
    site.common.node.close_timeout = {};
    group_host& host = site.start(1);
    site.create(2, {1}).add("word");
    replicas<> blocker = site.create(1, {1});
    blocker.add("word");
    std::promise<void> entered, release;
    const auto block = [&](const words&) {
        entered.set_value();
        release.get_future().wait();
        return 0;
    };
    blocker[1].read_local(block, hang_timeout, [](result<int>) {});
    entered.get_future().wait();

    std::vector<replicas<>> groups;
    for (u64 group = 10; group < 310; ++group) groups.push_back(site.create(group, {1}));
    check_error(host.remove(2, milliseconds(1)).why(), errc::outcome_unknown, "continues");
    release.set_value();
    must(host.remove(2, hang_timeout));
    CHECK(eventually([&] { return site.metric(1, "host_leading_groups") == 301; }));
    CHECK(eventually([&] { return host.groups().size() == 301; }));
    host.stop();
}

TEST_CASE("a callback may destroy another group's handle, but may not open or remove a group") {
    hosts site(1);
    group_host& host = site.start(1);
    replicas<> caller = site.create(1, {1}), victim = site.create(2, {1});
    victim.add("word");
    const auto on_loop = [&](const words&) {
        victim.clear();
        return std::pair(host.open<words>(group_options(3).members({1})).why().code,
                         host.remove(2, hang_timeout).why().code);
    };
    CHECK(must(caller[1].read_local(on_loop, hang_timeout)) ==
          std::pair(errc::invalid_option, errc::invalid_option));
    must(retry_on({errc::busy}, [&] { return host.remove(2, hang_timeout); }));
}

TEST_CASE("threads open, use, close and remove groups while the host stops") {
    hosts site(1);
    group_host& host = site.start(1);
    std::atomic<u64> next{1}, removed{0};
    const auto churn = [&] {
        for (;;) {
            const u64 group = next++;
            error why;
            {
                auto opened = host.open<words>(group_options(group).members({1}));
                why = opened ? opened->execute("word", hang_timeout).why() : opened.why();
            }
            if (!why) why = host.remove(group, hang_timeout).why();
            if (why) return why;
            ++removed;
        }
    };
    std::future<error> threads[3];
    for (auto& each : threads) each = std::async(std::launch::async, churn);
    CHECK(eventually([&] { return removed >= 30; }));
    host.stop();
    for (auto& each : threads) {
        const error why = each.get();
        CHECK_MESSAGE((why.code == errc::stopped || why.code == errc::outcome_unknown),
                      to_string(why));
    }
}

TEST_CASE("a host whose directory is deleted stops all of its groups") {
    hosts site(1);
    site.use_long_election_timeouts();
    site.start_all();
    replicas<> busy = site.create(1, {1}), idle = site.create(2, {1});
    busy.add("one");
    idle.add("two");
    REQUIRE(eventually([&] {
        std::error_code in_use;  // The log may be creating a spare segment.
        std::filesystem::remove_all(site.directory(1), in_use);
        return !busy[1].execute("three", hang_timeout) && idle[1].status().stop_cause;
    }));
    CHECK_FALSE(idle[1].status().ready());
    check_error(idle[1].status().stop_cause, errc::io, "was deleted while");
}

TEST_CASE("add_peer() lets members() name a host that started later") {
    hosts site(2);
    host_options options = site.options(1);
    options.addresses.pop_back();
    group_host& host = site.put(1, open_host(options));
    site.start(2);
    check_error(host.open<words>(group_options(1).members({1, 2})).why(), errc::invalid_option,
                "host 2, whose address is not known");
    must(host.add_peer(2, site.address(2)));
    replicas<> group = site.create(1, {1, 2});
    group.add("word");
    CHECK(group.applies(2, "word"));
    CHECK(host.listening_at() == site.address(1));
}

}  // namespace lifecycle_tests
