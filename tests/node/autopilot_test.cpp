// Tests autopilot: the leader promotes learners, replaces dead voters and adds wiped voters back.

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;
using core::care_step;
using wait_reason = member_care::wait;

namespace {

// The members of `first` are voters, and the other nodes wait to be added.
struct autopilot_cluster : cluster {
    explicit autopilot_cluster(member_care::options care, u64 count = 3,
                               const configuration& first = voters({1, 2, 3}))
        : cluster(count) {
        care.steady = seconds(2);
        care.return_after = seconds(5);
        for (u64 id = 1; id <= count; ++id) {
            node_options& each = at(id).options;
            each.bootstrap = first;
            each.care = care;
            each.first_start = start_rule::returns;
            if (!first.votes({id}))
                each.who.cluster = cluster_id_of("", *std::exchange(each.bootstrap, {}));
            at(id).heard.recorder_of_peer = [this](node_id peer) {
                simulated_node& other = at(peer.value);
                return other.up != nullptr && peer != elsewhere ? &other.heard : nullptr;
            };
        }
        start_all();
        elect();
        run(seconds(1));
        REQUIRE(set(1, 1).code == errc::ok);
    }
    void wipe_and_restart(u64 id) {
        crash(id);
        const u64 drawn = at(id).disk.drawn + 100;
        at(id).disk = {};
        at(id).disk.drawn = drawn;
        at(id).shelf = {};
        REQUIRE(start(id));
    }
    const configuration& members() { return *node(leader() != 0 ? leader() : elect()).members(); }
    error change(const std::function<void(configuration&)>& edit) {
        REQUIRE(run_until(
            [&] { return !members().joint && members().index <= status(leader()).commit; }));
        asked<membership_change> request;
        request.next = members();
        edit(request.next);
        node(leader()).change_members(request);
        REQUIRE(run_until([&] { return request.done(); }));
        return request.how;
    }
    void add_learner(u64 id, bool to_vote = false) {
        const auto edit = [&](configuration& next) {
            next.members.push_back({{id}, member_role::learner, {}, 0, {}});
            if (to_vote) next.away.push_back({{id}, member_role::voter, {}, 0, {}});
        };
        REQUIRE(change(edit).code == errc::ok);
    }
    error replace(u64 gone, u64 fresh, duration limit = seconds(10), const char* address = "") {
        asked<member_care::replacement> request;
        request.address = address;
        request.gone = {gone};
        request.fresh = {fresh};
        request.deadline = now + limit;
        node(elect()).replace_member(request);
        REQUIRE(run_until([&] { return request.done(); }));
        return request.how;
    }
    // Returns the autopilot steps that nodes 1 to `count` have reported, ordered by node id.
    std::vector<care_step> reported_steps(u64 count = 3) {
        std::vector<care_step> all;
        for (u64 id = 1; id <= count; ++id) {
            for (const core::member_cared& each : at(id).heard.autopilot_steps) {
                if (each.step != care_step::asks_to_return) all.push_back(each.step);
            }
        }
        return all;
    }
    u64 voter_count() {
        u64 count = 0;
        for (const member& each : members().members) count += each.role == member_role::voter;
        return count;
    }
    bool becomes_voter(u64 id) {
        return run_until(
            [&] {
                const member* place = leader() != 0 ? members().find({id}) : nullptr;
                return place != nullptr && place->role == member_role::voter && !members().joint &&
                       same_directory(place->incarnation, at(id).disk.who.incarnation);
            },
            seconds(60));
    }
    wait_reason current_wait_reason() { return status(elect()).care.waits_for; }

    // The id of a node that runs somewhere other than at its configured address.
    node_id elsewhere;
};

constexpr member_care::options readd_wiped_voters{.takes_back = true};
constexpr member_care::options replace_dead_voters{.replaces_after = seconds(10),
                                                   .stands_by = true};

}  // namespace

TEST_CASE("a wiped voter is removed, added and promoted, and the status reports each wait") {
    autopilot_cluster c(readd_wiped_voters);
    const u64 wiped = c.follower();
    c.wipe_and_restart(wiped);
    c.run(seconds(2));
    CHECK(c.current_wait_reason() == wait_reason::silence);
    CHECK(c.status(c.leader()).care.id == node_id{wiped});
    CHECK(c.status(wiped).care.waits_for == wait_reason::taken_back);
    CHECK(core::asks_to_return(c.at(wiped).disk.who.incarnation));
    CHECK(c.reported_steps().empty());
    REQUIRE(c.run_until([&] { return c.current_wait_reason() == wait_reason::catching_up; }));
    CHECK(c.status(c.leader()).voters_away == 1);
    CHECK(c.voter_count() == 2);
    CHECK(c.set(2, 2).code == errc::ok);
    REQUIRE(c.becomes_voter(wiped));
    CHECK(c.reported_steps() ==
          std::vector{care_step::removed, care_step::added, care_step::promoted});
    c.run(seconds(1));
    CHECK(c.members().away.empty());
    CHECK(c.current_wait_reason() == wait_reason::nothing);
    CHECK(c.values(wiped).size() == 2);
    // The wiped node counts towards the quorum again.
    c.crash(6 - wiped - c.leader());
    CHECK(c.set(3, 3).code == errc::ok);
}

TEST_CASE("a voter that starts without its disk and is then switched off stays a member") {
    autopilot_cluster nodes(readd_wiped_voters);
    const u64 unmounted = nodes.follower();
    nodes.crash(unmounted);
    plain_disk original = std::exchange(nodes.at(unmounted).disk, {});
    nodes.at(unmounted).disk.drawn = original.drawn + 100;
    REQUIRE(nodes.start(unmounted));
    REQUIRE(nodes.run_until([&] { return nodes.current_wait_reason() == wait_reason::silence; }));
    nodes.crash(unmounted);
    nodes.run(seconds(20));
    CHECK(nodes.reported_steps().empty());
    nodes.at(unmounted).disk = std::move(original);
    REQUIRE(nodes.start(unmounted));
    CHECK(nodes.becomes_voter(unmounted));
    CHECK(nodes.reported_steps().empty());
}

TEST_CASE("an outdated request to return does not delay the healing of another voter") {
    autopilot_cluster nodes(readd_wiped_voters, 5, voters({1, 2, 3, 4, 5}));
    const u64 switched_off = nodes.leader() == 1 ? 2 : 1;
    const u64 wiped = nodes.leader() == 5 ? 4 : 5;
    nodes.wipe_and_restart(switched_off);
    REQUIRE(nodes.run_until([&] { return nodes.current_wait_reason() == wait_reason::silence; }));
    nodes.crash(switched_off);
    nodes.wipe_and_restart(wiped);
    nodes.run(seconds(10));
    CHECK_FALSE(nodes.reported_steps().empty());
    CHECK(nodes.becomes_voter(wiped));
    CHECK(nodes.members().votes({switched_off}));
}

TEST_CASE("healing a wiped voter continues after the leader and that voter restart") {
    autopilot_cluster c(readd_wiped_voters);
    const u64 wiped = c.follower();
    c.wipe_and_restart(wiped);
    for (const std::size_t step : {0u, 1u, 2u}) {
        REQUIRE(c.run_until([&] { return c.reported_steps().size() >= step; }));
        c.run(milliseconds(500));
        for (const u64 id : {c.elect(), wiped}) {
            c.crash(id);
            REQUIRE(c.start(id));
        }
    }
    CHECK(c.becomes_voter(wiped));
}

TEST_CASE("a wiped node is added back even if it has already stored a term") {
    autopilot_cluster c(readd_wiped_voters);
    const u64 wiped = c.follower();
    c.wipe_and_restart(wiped);
    c.crash(wiped);
    c.at(wiped).disk.hard.term = {1};
    REQUIRE(c.start(wiped));
    CHECK(c.becomes_voter(wiped));
}

TEST_CASE("a wiped node is added back only if both the leader's options and its own allow it") {
    for (const bool asks : {true, false}) {
        autopilot_cluster c(asks ? member_care::options{} : readd_wiped_voters);
        const u64 wiped = c.follower();
        if (!asks) c.at(wiped).options.first_start = start_rule::all;
        c.wipe_and_restart(wiped);
        c.run(seconds(20));
        CHECK(c.reported_steps().empty());
        CHECK(c.current_wait_reason() == (asks ? wait_reason::option : wait_reason::nothing));
        CHECK(c.values(wiped).empty());
    }
}

TEST_CASE(
    "talos #3715: a second process with a member's id at another address does not get it removed") {
    autopilot_cluster c(readd_wiped_voters);
    const u64 wiped = c.follower();
    c.wipe_and_restart(wiped);
    c.run(seconds(1));
    REQUIRE(core::asks_to_return(c.at(wiped).disk.who.incarnation));
    c.elsewhere = {wiped};
    c.cut_off(wiped);
    const u64 lead = c.leader();
    c.crash(lead);
    REQUIRE(c.start(lead));
    c.elect();
    // The leader sees only incoming connections from the wiped node. They do not prove that this
    // process runs at the member's configured address.
    for (int second = 0; second < 30; ++second, c.run(seconds(1))) {
        c.at(c.leader())
            .heard.refusals.push_back({{wiped}, refusal_reason::other_incarnation, false});
    }
    CHECK(c.reported_steps().empty());
}

TEST_CASE(
    "a manually removed member is not added back, and autopilot does nothing if a majority is "
    "wiped") {
    autopilot_cluster c(readd_wiped_voters);
    const u64 wiped = c.follower();
    SUBCASE("removed") {
        c.wipe_and_restart(wiped);
        REQUIRE(c.run_until([&] { return !c.reported_steps().empty(); }));
        REQUIRE(c.change([](configuration& next) { next.away.clear(); }).code == errc::ok);
        c.run(seconds(30));
        CHECK(c.members().find({wiped}) == nullptr);
    }
    SUBCASE("two of three") {
        c.wipe_and_restart(6 - wiped - c.leader());
        c.wipe_and_restart(wiped);
        c.run(seconds(30));
        CHECK(c.reported_steps().empty());
        CHECK(c.leader() == 0);
    }
}

TEST_CASE("k3s #2329: a stuck learner does not block the promotion of another") {
    autopilot_cluster c(readd_wiped_voters, 6);
    c.crash(4);
    c.add_learner(4, true);
    c.add_learner(5, true);
    c.add_learner(6);
    CHECK(c.becomes_voter(5));
    c.run(seconds(10));
    CHECK(c.current_wait_reason() == wait_reason::catching_up);
    CHECK(c.status(c.leader()).care.id == node_id{4});
    CHECK(!c.members().votes({4}));
    REQUIRE(c.start(4));
    CHECK(c.becomes_voter(4));
    CHECK(!c.members().votes({6}));
}

TEST_CASE("consul #5922: a dead voter is not removed until a standby is available") {
    autopilot_cluster c(replace_dead_voters, 4);
    c.at(4).options.care.stands_by = false;
    c.crash(4);
    REQUIRE(c.start(4));
    c.add_learner(4);
    c.crash(c.follower());
    c.run(seconds(60));
    CHECK(c.reported_steps().empty());
    CHECK(c.voter_count() == 3);
    CHECK(c.current_wait_reason() == wait_reason::stand_by);
}

TEST_CASE(
    "vault #18004: a standby replaces a dead voter in one change, and not before replaces_after") {
    autopilot_cluster c(replace_dead_voters, 5);
    c.add_learner(4);
    c.add_learner(5);
    const u64 dead = c.follower();
    c.crash(dead);
    const instant died = c.now;
    REQUIRE(c.run_until([&] {
        CHECK(c.voter_count() == 3);
        return c.members().find({dead}) == nullptr;
    }));
    CHECK(c.now - died >= replace_dead_voters.replaces_after);
    c.run(seconds(30));
    CHECK(c.reported_steps(5) == std::vector{care_step::replaced});
    CHECK(c.members().votes({4}) != c.members().votes({5}));
    CHECK(c.voter_count() == 3);
}

TEST_CASE("a standby replaces a wiped voter that does not catch up") {
    autopilot_cluster c({.promotes = true, .takes_back = true, .stands_by = true}, 4);
    c.add_learner(4);
    const u64 wiped = c.follower();
    c.wipe_and_restart(wiped);
    REQUIRE(c.run_until([&] { return !c.reported_steps().empty(); }));
    c.crash(wiped);
    CHECK(c.becomes_voter(4));
    CHECK(c.members().away.empty());
    CHECK(c.voter_count() == 3);
}

TEST_CASE(
    "etcd #10114, #10738: replace_member() replaces a member that is down, and the leader itself") {
    autopilot_cluster c({}, 5);
    const u64 dead = c.follower();
    c.crash(dead);
    CHECK(c.replace(dead, 4).code == errc::ok);
    CHECK(c.members().find({dead}) == nullptr);
    CHECK(c.members().votes({4}));
    CHECK(c.replace(dead, 4).code == errc::ok);  // The replacement is already complete.
    const u64 lead = c.leader();
    CHECK(c.replace(lead, 5).code == errc::ok);
    REQUIRE(c.run_until([&] { return c.leader() != 0 && c.leader() != lead; }));
    CHECK(c.voter_count() == 3);
    CHECK(c.set(2, 2).code == errc::ok);
}

TEST_CASE("a replacement removes no member while the new node is down, and resumes when retried") {
    autopilot_cluster c({}, 4);
    const u64 gone = c.follower();
    c.crash(4);
    CHECK(c.replace(gone, 4, seconds(3)).code == errc::outcome_unknown);
    CHECK(c.members().votes({gone}));
    CHECK(c.members().find({4})->role == member_role::learner);
    REQUIRE(c.start(4));
    CHECK(c.replace(gone, 4).code == errc::ok);
    CHECK(to_string(c.replace(9, 8)).find("9") != std::string::npos);
    CHECK(c.replace(4, 4).code == errc::invalid_change);
    CHECK(c.replace(4, c.leader() != 4 ? c.leader() : 6 - gone - 1).code == errc::invalid_change);
}

TEST_CASE("leadership settles on a voter that a long-offline member accepts") {
    autopilot_cluster c(readd_wiped_voters, 5, voters({1, 2, 3, 4, 5}));
    c.crash(5);
    for (const u64 id : {1u, 2u}) {
        c.wipe_and_restart(id);
        REQUIRE(c.becomes_voter(id));
        // The in-process transport announces the changed incarnation only after a restart.
        c.crash(id);
        REQUIRE(c.start(id));
        c.run(seconds(5));
    }
    c.elect();
    c.run(seconds(1));
    // The order of the peers matters: as a newly elected leader, node 1 lists node 2 first, and
    // node 2 lists node 1 first.
    for (const u64 id : {3u, 1u}) {
        if (c.leader() == id) continue;
        asked<leadership_transfer> request;
        request.to = {id};
        c.node(c.leader()).transfer(request);
        REQUIRE(c.run_until([&] { return request.done() && c.leader() == id; }));
    }
    REQUIRE(c.set(2, 2).code == errc::ok);
    const term_t before = c.status(1).term;
    u64 transfers = 0;
    SUBCASE("an offline 0.2 member never accepts a replaced directory") {
        c.at(5).heard.enforces_known_directory = true;
        transfers = 2;
    }
    SUBCASE("a later version follows the replacement") {}
    REQUIRE(c.start(5));
    c.run(seconds(30));
    CHECK(c.values(5).size() == 2);
    CHECK(c.status(c.elect()).term.value <= before.value + transfers);
}

TEST_CASE(
    "a manually replaced leader transfers leadership when a long-offline 0.2 member rejects it") {
    autopilot_cluster c(readd_wiped_voters, 5, voters({1, 2, 3, 4, 5}));
    c.crash(5);
    c.crash(1);
    c.elect();
    REQUIRE(c.change([](configuration& next) { core::remove_member(next, {1}); }).code == errc::ok);
    c.run(seconds(3));
    c.at(1).options.who.cluster = cluster_id_of("", *std::exchange(c.at(1).options.bootstrap, {}));
    c.at(1).options.first_start = start_rule::all;
    REQUIRE(c.start(1));
    c.wipe_and_restart(1);
    c.add_learner(1, true);
    REQUIRE(c.becomes_voter(1));
    c.run(seconds(1));
    asked<leadership_transfer> request;
    request.to = {1};
    c.node(c.leader()).transfer(request);
    REQUIRE(c.run_until([&] { return request.done() && c.leader() == 1; }));
    REQUIRE(c.set(2, 2).code == errc::ok);
    c.at(5).heard.enforces_known_directory = true;
    REQUIRE(c.start(5));
    CHECK(c.run_until([&] { return c.values(5).size() == 2; }, seconds(30)));
}

TEST_CASE("a node that replaces a pending voter becomes a voter") {
    autopilot_cluster c(readd_wiped_voters, 4);
    const u64 wiped = c.follower();
    c.add_learner(4);
    c.wipe_and_restart(wiped);
    std::size_t steps = 0;
    SUBCASE("while the voter is not a member") { steps = 1; }
    SUBCASE("while the voter is a learner") { steps = 2; }
    REQUIRE(c.run_until([&] { return c.reported_steps().size() == steps; }));
    c.crash(wiped);
    c.run(milliseconds(500));
    CHECK(c.replace(wiped, 4).code == errc::ok);
    c.run(seconds(10));
    CHECK(c.members().votes({4}));
    CHECK(c.members().find({wiped}) == nullptr);
    CHECK(c.members().away.empty());
}

TEST_CASE("replacing an unknown id by an existing learner fails instead of counting as complete") {
    autopilot_cluster c({}, 5);
    c.add_learner(4);
    CHECK(c.replace(9, 4).code == errc::invalid_change);
    CHECK(c.replace(4, 5).code == errc::ok);
    CHECK(c.members().find({4}) == nullptr);
    CHECK(c.voter_count() == 3);
}

TEST_CASE("a replacement corrects the new node's address only if that node has never responded") {
    autopilot_cluster c({}, 5);
    const u64 gone = c.follower();
    c.crash(4);
    CHECK(c.replace(gone, 4, seconds(1), "wrong:1").code == errc::outcome_unknown);
    CHECK(c.replace(gone, 4, seconds(1), "right:1").code == errc::outcome_unknown);
    CHECK(c.members().find({4})->address == "right:1");
    REQUIRE(c.start(4));
    REQUIRE(c.run_until([&] { return c.members().find({4})->incarnation != 0; }));
    const error refused = c.replace(gone, 4, seconds(3), "other:1");
    CHECK(refused.code == errc::invalid_change);
    CHECK(to_string(refused).find("right:1") != std::string::npos);
    CHECK(c.replace(gone, 4, seconds(3), "right:1").code == errc::ok);
}

TEST_CASE("a healed data directory that is restored in place of its successor is healed again") {
    autopilot_cluster c(readd_wiped_voters);
    const u64 id = c.follower();
    c.wipe_and_restart(id);
    REQUIRE(c.becomes_voter(id));
    c.run(seconds(1));
    c.crash(id);
    plain_disk earlier = std::move(c.at(id).disk);
    c.wipe_and_restart(id);
    REQUIRE(c.becomes_voter(id));
    REQUIRE(c.set(2, 2).code == errc::ok);
    c.crash(id);
    c.at(id).disk = std::move(earlier);
    REQUIRE(c.start(id));
    REQUIRE(c.becomes_voter(id));
    CHECK(c.values(id).size() == 2);
}
