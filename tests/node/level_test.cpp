// Tests the feature level of a cluster whose nodes change their software version, and leader
// priorities.

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

void restart_with_version(cluster& c, u64 id, bool version_1_only) {
    if (c.at(id).up != nullptr) c.crash(id);
    c.at(id).heard.announces_version_1 = version_1_only;
    ++c.at(id).options.seed;
    REQUIRE(c.start(id));
}
error request_level_raise(cluster& c) {
    c.run(milliseconds(200));
    asked<operation> request;
    c.node(c.elect()).raise_level(request);
    REQUIRE(c.run_until([&] { return request.done(); }));
    return request.how;
}
error change_membership(cluster& c, void (*edit)(configuration&)) {
    asked<membership_change> request;
    REQUIRE(c.run_until([&] {
        const configuration& now = *c.node(c.elect()).members();
        return !now.joint && now.index <= c.status(c.leader()).commit;
    }));
    request.next = *c.node(c.leader()).members();
    edit(request.next);
    c.node(c.leader()).change_members(request);
    REQUIRE(c.run_until([&] { return request.done(); }));
    return request.how;
}
void add_learner_4(configuration& list) {
    list.members.push_back({{4}, member_role::learner, {}, 0, {}});
}

u64 wait_until_leader(cluster& c, u64 id) {
    c.run_until([&] { return c.leader() == id; }, seconds(15));
    return c.leader();
}

}  // namespace

TEST_CASE(
    "a cluster stays at feature level 1 until raise_level(), and then keeps level 2 on every "
    "node") {
    cluster c(3, [](node_options& each) { each.level_after = {}; });
    c.start_all();
    const u64 lead = c.elect();
    c.run(seconds(3));
    CHECK(c.status(lead).level == 1);
    CHECK(c.status(lead).level_next == 2);
    CHECK(c.status(lead).level_waits_for_count == 0);
    asked<operation> elsewhere;
    c.node(c.follower()).raise_level(elsewhere);
    CHECK(request_level_raise(c).code == errc::ok);
    CHECK(elsewhere.how.code == errc::not_leader);
    CHECK(elsewhere.how.detail == lead);
    const index_t last = c.status(lead).last;
    CHECK(request_level_raise(c).code == errc::ok);
    CHECK(c.status(lead).last == last);
    for (u64 id = 1; id <= 3; ++id) {
        CHECK(c.status(id).level == 2);
        CHECK(c.at(id).heard.levels.size() == 1);
    }
    // The feature level survives a manual configuration change, compaction and a restart.
    CHECK(change_membership(c, [](configuration& list) {
              add_learner_4(list);
              list.level = 1;
          }).code == errc::ok);
    for (u32 key = 0; key < 30; ++key) REQUIRE(c.set(key, 1).code == errc::ok);
    asked<snapshot_ticket> saved;
    c.node(lead).snapshot_now(saved);
    REQUIRE(c.run_until([&] { return saved.ok() && c.status(lead).first > last.next().next(); }));
    restart_with_version(c, lead, false);
    c.poll();
    CHECK(c.status(lead).level == 2);
    CHECK(c.node(lead).members()->level == 2);
}

TEST_CASE("change_members() ignores the feature level in the caller's configuration") {
    cluster c(3);
    c.start_all();
    CHECK(change_membership(c, [](configuration& list) { list.level = 2; }).code ==
          errc::invalid_change);
    CHECK(change_membership(c, [](configuration& list) {
              add_learner_4(list);
              list.level = 2;
              list.commands = 9;
          }).code == errc::ok);
    CHECK(c.node(c.leader()).members()->level == 1);
}

TEST_CASE(
    "ra #490, #662: raising the feature level waits until every member, even a learner, supports "
    "it or is removed") {
    cluster c(4, three_voters_and_joiner);
    c.at(4).heard.announces_version_1 = true;
    c.start_all();
    REQUIRE(change_membership(c, add_learner_4).code == errc::ok);
    const error old = request_level_raise(c);
    CHECK(old.code == errc::invalid_change);
    CHECK(to_string(old).find("node 4 runs a software version that does not support") !=
          std::string::npos);
    REQUIRE(c.status(c.leader()).level_waits_for_count == 1);
    CHECK(c.status(c.leader()).level_waits_for[0] == node_id{4});
    restart_with_version(c, 4, false);
    c.run(milliseconds(200));
    c.crash(4);
    const error away = request_level_raise(c);
    CHECK(away.code == errc::busy);
    CHECK(to_string(away).find("node 4 is not connected") != std::string::npos);
    REQUIRE(change_membership(c, [](configuration& list) { list.members.pop_back(); }).code ==
            errc::ok);
    CHECK(request_level_raise(c).code == errc::ok);
}

TEST_CASE(
    "nomad #11867: a node below the feature level receives only heartbeats until it is upgraded") {
    cluster c(4, three_voters_and_joiner);
    c.at(4).heard.announces_version_1 = true;
    c.start_all();
    REQUIRE(request_level_raise(c).code == errc::ok);
    REQUIRE(change_membership(c, add_learner_4).code == errc::ok);
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.run(seconds(3));
    CHECK(c.status(4).leader == node_id{c.leader()});
    CHECK(c.status(4).last == index_t{});
    CHECK(c.status(c.leader()).level_waits_for[0] == node_id{4});
    restart_with_version(c, 4, false);
    CHECK(c.run_until([&] { return c.values(4).size() == 1 && c.status(4).level == 2; }));
}

TEST_CASE(
    "logcabin #130: nodes that are downgraded before a raise reaches them elect a leader without "
    "it") {
    cluster c(5);
    c.start_all();
    const u64 lead = c.elect();
    c.run(milliseconds(200));
    c.cut_off(lead);
    asked<operation> request;
    c.node(lead).raise_level(request);
    c.poll();
    REQUIRE(c.node(lead).members()->level == 2);
    const u64 dead = c.follower();  // This is the first candidate for a leadership transfer.
    c.crash(dead);
    for (u64 id = 1; id <= 5; ++id) {
        if (id != lead && id != dead) restart_with_version(c, id, true);
    }
    c.cut_off(lead, false);
    REQUIRE(c.run_until([&] { return request.done(); }, seconds(4)));
    CHECK(request.how.code == errc::leader_changed);
    CHECK(c.elect() != lead);
    CHECK(c.set(1, 1).code == errc::ok);
    CHECK(c.node(lead).members()->level == 1);
    CHECK(c.at(lead).heard.levels.empty());
    // The old leader's entry that raised the feature level was overwritten. Its log files still
    // contain that entry, even after a restart, until compaction removes it.
    for (const bool restarts : {false, true}) {
        c.at(lead).disk.highest_level = 2;
        if (restarts) restart_with_version(c, lead, false);
        CHECK(c.run_until([&] { return c.status(lead).holds_overwritten_raise; }, seconds(1)));
        for (u32 left = 20; left > 0 && c.status(lead).holds_overwritten_raise; --left) {
            REQUIRE(c.set(2, left).code == errc::ok);
            c.run(seconds(1));
        }
        CHECK(!c.status(lead).holds_overwritten_raise);
    }
}

TEST_CASE("a raise that neither version has a quorum for is reported, and upgrading completes it") {
    cluster c(3);
    c.start_all();
    const u64 lead = c.elect();
    c.run(milliseconds(200));
    c.cut_off(lead);
    asked<operation> request;
    c.node(lead).raise_level(request);
    c.poll();
    const u64 dead = c.follower();
    const u64 old = 6 - lead - dead;
    c.crash(dead);
    restart_with_version(c, old, true);
    c.cut_off(lead, false);
    REQUIRE(c.run_until([&] { return c.status(lead).needs_upgrade == node_id{old}; }));
    c.run(seconds(5));
    CHECK(c.status(lead).commit < c.status(lead).last);
    REQUIRE(!c.at(lead).heard.rejections.empty());
    CHECK(
        to_string(c.at(lead).heard.rejections.back()).find("Start the new version on that node") !=
        std::string::npos);
    restart_with_version(c, old, false);
    CHECK(c.run_until([&] { return c.status(old).level == 2; }));
    CHECK_FALSE(c.status(c.elect()).needs_upgrade);
}

TEST_CASE(
    "the node with the highest priority is elected first, and leads again after it has caught up") {
    for (u64 seed = 1; seed <= 3; ++seed) {
        cluster c(3,
                  [](node_options& each) { each.priority = each.who.self.value == 2 ? 90 : 30; });
        for (u64 id = 1; id <= 3; ++id) c.at(id).options.seed = seed * 10 + id;
        c.start_all();
        CHECK(c.elect() == 2);
        c.crash(2);
        const instant lost = c.now;
        const u64 other = c.elect();
        CHECK(c.now - lost < c.at(1).options.election_timeout_max * 3);
        restart_with_version(c, 2, false);
        c.run(seconds(9));
        CHECK(c.leader() == other);
        CHECK(wait_until_leader(c, 2) == 2);
    }
}

TEST_CASE("NuRaft #30, #33, #569: priorities do not affect voting") {
    cluster c(3, [](node_options& each) { each.priority = each.who.self.value == 3 ? 0 : 100; });
    c.start_all();
    const u64 lead = c.elect(), other = 3 - lead;
    REQUIRE(lead != 3);
    c.cut_off(other);
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.crash(lead);
    c.cut_off(other, false);
    // Node 3 wins despite its priority of 0, because no other running node has the last entry.
    CHECK(c.elect() == 3);
    CHECK(wait_until_leader(c, other) == other);
}

TEST_CASE(
    "tikv/pd #10637: a leader that stepped down as unhealthy regains leadership only after a "
    "minute") {
    cluster c(3, [](node_options& each) { each.priority = each.who.self.value == 1 ? 100 : 20; });
    c.start_all();
    REQUIRE(c.elect() == 1);
    c.at(1).disk.late = true;
    set_command request(1, 1);
    c.node(1).propose(request);
    REQUIRE(c.run_until([&] { return c.leader() > 1; }));
    c.at(1).disk.late = false;
    c.node(1).storage().release();
    CHECK_FALSE(c.run_until([&] { return c.leader() == 1; }, seconds(60)));
    CHECK(wait_until_leader(c, 1) == 1);
}

TEST_CASE("a node announces its priority only while it is serving") {
    cluster c(1, [](node_options& each) { each.priority = 70; });
    c.start_all();
    CHECK(c.at(1).heard.program.priority == 0);
    c.elect();
    CHECK(c.at(1).heard.program.priority == 70);
    CHECK(request_level_raise(c).code == errc::ok);
    CHECK(c.at(1).heard.program.level_min == 2);
}

TEST_CASE("a member reports a peer that requires an unsupported command version") {
    cluster c(2);
    c.start_all();
    core::about newer = c.at(1).heard.program;
    newer.commands_max = newer.commands_min = 4;
    c.node(1).transport().inproc_transport::send_note({{2}, 0, newer});
    c.poll();
    REQUIRE(c.at(2).heard.rejections.size() == 1);
    CHECK(to_string(c.at(2).heard.rejections[0]).find("command version 4") != std::string::npos);
}
