// Opening, failing and closing a node: what the driver owes to disk, peers and callers.

#include <doctest/doctest.h>

#include <set>

#include <node/support/cluster.hpp>

using namespace node_tests;

TEST_CASE("the bootstrap list is durable before the first message, and is used once") {
    cluster c(3);
    c.at(1).disk.late = true;
    REQUIRE(c.start(1).why().code == errc::ok);
    c.poll();
    CHECK(c.status(1).phase == node_phase::recovering);
    CHECK(c.at(1).disk.persists == 1);
    CHECK(c.at(1).disk.resets == 1);
    CHECK(c.at(1).disk.base.at == log_id{});
    CHECK(c.at(1).disk.base.members.members.size() == 3);
    set_command early(1, 1);
    c.node(1).propose(early);
    c.poll();
    CHECK(early.how.code == errc::not_started);
    c.node(1).storage().release();
    c.poll();
    CHECK(c.status(1).phase == node_phase::serving);
    CHECK(c.node(1).members()->members.size() == 3);

    c.crash(1);
    c.at(1).disk.late = false;
    c.at(1).options.bootstrap = voters({1, 2});
    REQUIRE(c.start(1).why().code == errc::ok);
    c.poll();
    CHECK(c.node(1).members()->members.size() == 3);
    CHECK(c.at(1).disk.resets == 1);
}

TEST_CASE("who begins without a list remembers it before the first message, until it gets one") {
    cluster c(1, [](node_options& numbers) {
        numbers.who.cluster = 7;
        numbers.bootstrap.reset();
    });
    plain_disk& disk = c.at(1).disk;
    disk.late = true;
    REQUIRE(c.start(1).why().code == errc::ok);
    c.poll();
    CHECK(c.status(1).phase == node_phase::recovering);
    c.node(1).storage().release();
    c.poll();
    CHECK(c.status(1).phase == node_phase::serving);
    for (const bool listed : {false, true}) {
        CHECK(disk.peers.newcomer);
        c.crash(1);
        disk.late = false;
        if (listed) c.at(1).options.bootstrap = voters({1});
        REQUIRE(c.start(1).why().code == errc::ok);
    }
    CHECK(c.elect() == 1);
    CHECK_FALSE(disk.peers.newcomer);
}

TEST_CASE("a member that was added does not become a founder when a repair empties its log") {
    cluster repaired(3);
    plain_disk& disk = repaired.at(1).disk;
    disk.hard.term = {7};
    disk.fence = fence_mark{};
    disk.fence->at_damage = {7};
    SUBCASE("an added member") { disk.peers.newcomer = true; }
    SUBCASE("a founder gets its list back") { disk.peers.joined = true; }
    const bool added = disk.peers.newcomer;
    REQUIRE(repaired.start(1).why().code == errc::ok);
    repaired.poll();
    CHECK(disk.peers.newcomer == added);
    CHECK(repaired.status(1).waits_for_count == 0);
    CHECK(repaired.node(1).members()->members.size() == (added ? 0 : 3));
}

TEST_CASE("a first start names the members that it waits for") {
    cluster c(3);
    REQUIRE(c.start(1).why().code == errc::ok);
    REQUIRE(c.start(2).why().code == errc::ok);
    c.run(seconds(3));
    const node_status waiting = c.status(1);
    CHECK(waiting.leader == node_id{});
    CHECK_FALSE(waiting.joined);
    REQUIRE(waiting.waits_for_count == 1);
    CHECK(waiting.waits_for[0] == node_id{3});
    REQUIRE(c.start(3).why().code == errc::ok);
    CHECK(c.elect() != 0);
    CHECK(c.status(1).waits_for_count == 0);
}

TEST_CASE("damage is refused with its place, and nothing is changed") {
    cluster c(1);
    c.start_all();
    c.elect();
    for (u32 i = 0; i < 10; ++i) REQUIRE(c.set(i, i).code == errc::ok);
    c.crash(1);
    plain_disk& disk = c.at(1).disk;
    disk.hard.commit_hint = {8};
    disk.entries.erase(disk.entries.find(5), disk.entries.end());  // start plan row 2
    const u64 persists = disk.persists;
    const result<void> opened = c.start(1);
    CHECK(opened.why().code == errc::corrupt);
    REQUIRE(c.node(1).found() != nullptr);
    CHECK(c.node(1).found()->first == index_t{5});
    CHECK(c.node(1).found()->last == index_t{8});
    CHECK(disk.persists == persists);
    CHECK(c.at(1).heard.damaged == 1);
}

TEST_CASE("a node that is closed at any moment of its start is gone at once, and starts again") {
    cluster c(1, [](node_options& options) {
        options.events_per_poll = 1;  // a step a poll
        options.apply_bytes_max = 1;  // an entry a page
        options.snapshot_chunk_bytes = 4096;
    });
    c.start_all();
    c.elect();
    for (u32 key = 0; key < 2000; ++key) REQUIRE(c.set(key, key).code == errc::ok);
    asked<snapshot_ticket> ticket;
    c.node(1).snapshot_now(ticket);
    REQUIRE(c.run_until([&] { return ticket.ok(); }));
    for (u32 key = 0; key < 20; ++key) REQUIRE(c.set(key, 1).code == errc::ok);
    const u64 digest = c.node(1).machine().digest();
    std::set<node_phase> closed_in;
    for (u32 polls = 0;; ++polls) {
        CAPTURE(polls);
        c.crash(1);
        REQUIRE(c.start(1));
        asked<operation> waiting;
        c.node(1).when_serving(waiting);
        c.run(milliseconds(polls));
        if (c.status(1).phase == node_phase::serving) break;
        closed_in.insert(c.status(1).phase);
        // Until the snapshot is loaded, none of its entries counts as applied.
        const bool loaded = !c.values(1).empty();
        CHECK((loaded || c.status(1).applied == index_t{}));
        CHECK((c.status(1).phase < node_phase::replaying ||
               c.status(1).applied >= ticket.id.at.index));
        c.node(1).close(c.now);
        CHECK(c.run_until([&] { return c.node(1).closed(); }, milliseconds(20)));
        CHECK(waiting.ends == 1);
        CHECK((waiting.ok() || waiting.how.code == errc::stopped));
    }
    CHECK(closed_in.contains(node_phase::restoring));
    CHECK(closed_in.contains(node_phase::replaying));
    c.elect();
    CHECK(c.run_until([&] { return c.node(1).machine().digest() == digest; }));
}

TEST_CASE("bad options are refused by name") {
    cluster c(1);
    c.at(1).options.heartbeat_interval = seconds(1);
    const error why = c.start(1).why();
    CHECK(why.code == errc::invalid_option);
    CHECK(std::string(why.where).find("election_timeout_min") != std::string::npos);
}

TEST_CASE("a failed write of the log stops the node for good, and what waits is unknown") {
    cluster c(3);
    c.start_all();
    const u64 leader = c.elect();
    c.at(leader).disk.late = true;
    set_command waiting(1, 1), late(2, 2);
    asked<operation> read;
    c.node(leader).propose(waiting);
    c.poll();
    c.at(leader).disk.broken = {errc::io, 5, "plain_storage"};
    c.node(leader).propose(late);
    c.node(leader).read(read);
    CHECK(c.run_until([&] { return c.node(leader).closed(); }, seconds(1)));
    CHECK(waiting.how.code == errc::outcome_unknown);
    CHECK(waiting.how.detail == u64(errc::io));
    CHECK(late.how.code == errc::outcome_unknown);
    CHECK(read.done());
    CHECK(read.how.code != errc::ok);
    CHECK(c.at(leader).heard.was_stopped);
    CHECK(c.at(leader).heard.stop_cause.code == errc::io);
    CHECK(c.status(leader).stop_cause.os == 5);
    CHECK(c.status(leader).role == role_kind::follower);
    CHECK(c.at(leader).heard.roles.back().role == role_kind::follower);
    // The others go on; what comes to a stopped node is refused.
    CHECK(c.run_until([&] { return c.leader() != 0 && c.leader() != leader; }));
    set_command refused(3, 3);
    c.node(leader).propose(refused);
    c.poll();
    CHECK(refused.how.code == errc::stopped);
}

TEST_CASE("nothing is acknowledged before it is durable, at one node too") {
    cluster c(1);
    c.start_all();
    c.elect();
    c.at(1).disk.late = true;
    set_command wish(1, 1), next(2, 2);
    for (set_command* each : {&wish, &next}) {
        c.node(1).propose(*each);
        c.run(milliseconds(50));
    }
    CHECK((!wish.done() && c.values(1).count(1) == 0));
    c.node(1).storage().release_first();
    c.poll();
    CHECK(wish.ok());
    CHECK_FALSE(next.done());
    c.node(1).storage().release();
    c.poll();  // ends it
}

TEST_CASE("a closing leader hands over, saves on close, and ends what waits") {
    cluster c(3);
    c.start_all();
    const u64 leader = c.elect();
    c.run(milliseconds(300));
    REQUIRE(c.set(1, 1).code == errc::ok);
    asked<applied_wait> wait;
    wait.at = {10'000};
    c.node(leader).wait_applied(wait);
    c.poll();
    const instant began = c.now;
    c.node(leader).close(c.now + seconds(5));
    set_command refused(2, 2);
    c.node(leader).propose(refused);
    CHECK(c.run_until([&] { return c.node(leader).closed(); }, seconds(6)));
    CHECK(c.now - began < seconds(2));
    CHECK(refused.how.code == errc::stopped);
    CHECK(wait.how.code == errc::stopped);
    CHECK(c.status(leader).phase == node_phase::stopped);
    CHECK(c.at(leader).heard.was_stopped);
    CHECK_FALSE(c.at(leader).heard.stop_cause);
    // Others lead without waiting for an election timeout.
    CHECK(c.run_until([&] { return c.leader() != 0 && c.leader() != leader; }, milliseconds(500)));
}

TEST_CASE("a leader that closes without peers waits a second for an heir, not for an election") {
    cluster c(3, [](node_options& options) {
        options.election_timeout_min = seconds(4);
        options.election_timeout_max = seconds(6);
    });
    c.start_all();
    const u64 leader = c.elect();
    c.cut_off(leader);
    set_command open_outcome(1, 1);
    c.node(leader).propose(open_outcome);
    c.poll();
    const instant began = c.now;
    c.node(leader).close(c.now + seconds(5));
    CHECK(c.run_until([&] { return c.node(leader).closed(); }, seconds(10)));
    CHECK(c.now - began <= milliseconds(1100));
    CHECK(open_outcome.how.code == errc::outcome_unknown);
    CHECK(open_outcome.how.detail == u64(errc::stopped));
}

TEST_CASE("members that are killed in turn and one that is added serve, vote and lead as any") {
    cluster c(4, three_voters_and_joiner);
    c.start_all();
    u32 key = 0;
    const auto leads = [&](u64 id) {
        asked<leadership_transfer> wish;
        wish.to = {id};
        if (c.leader() == id) return true;
        c.node(c.leader()).transfer(wish);
        return c.run_until([&] { return c.leader() == id; });
    };
    for (const u64 killed : {1U, 2U, 3U}) {
        CAPTURE(killed);
        c.elect();
        c.crash(killed);
        REQUIRE(c.run_until([&] { return c.leader() != 0; }));
        for (u32 i = 0; i < 30; ++i) REQUIRE(c.set(++key, 1).code == errc::ok);
        REQUIRE(c.start(killed));
        REQUIRE(c.run_until([&] { return c.status(killed).applied == c.status(c.leader()).last; }));
        CHECK(leads(killed));
    }
    for (const member_role role : {member_role::learner, member_role::voter}) {
        asked<membership_change> add;
        add.next = voters({1, 2, 3, 4});
        add.next.members[3].role = role;
        REQUIRE(c.run_until([&] { return !c.node(c.leader()).members()->joint; }));
        add.next.index = c.node(c.leader()).members()->index;
        c.node(c.leader()).change_members(add);
        REQUIRE(c.run_until([&] { return add.done(); }));
        CHECK(add.ok());
        REQUIRE(c.set(++key, 1).code == errc::ok);
        REQUIRE(c.run_until([&] { return c.status(4).applied == c.status(c.leader()).last; }));
    }
    CHECK(leads(4));
    REQUIRE(c.set(++key, 1).code == errc::ok);
    c.run(milliseconds(200));
    for (u64 id = 1; id <= 4; ++id)
        CHECK(c.node(id).machine().digest() == c.node(4).machine().digest());
}

TEST_CASE("operations are finished once each, however the run goes") {
    cluster c(3);
    c.start_all();
    prng dice(42);
    std::vector<std::unique_ptr<set_command>> wishes;
    for (u32 step = 0; step < 6'000; ++step) {
        c.now = c.now + milliseconds(1);
        c.poll();
        if (dice.chance(200'000)) {
            wishes.push_back(std::make_unique<set_command>(step % 20, step));
            if (dice.chance(300'000)) wishes.back()->deadline = c.now + milliseconds(20);
            c.node(1 + dice.below(3)).propose(*wishes.back());
        }
        if (dice.chance(2'000)) c.cut_off(1 + dice.below(3));
        if (dice.chance(4'000)) {
            for (u64 id : {1U, 2U, 3U}) c.cut_off(id, false);
        }
    }
    for (u64 id : {1U, 2U, 3U}) c.cut_off(id, false);
    REQUIRE(c.elect() != 0);
    REQUIRE(c.set(99, 99).code == errc::ok);
    c.run(seconds(3));
    u64 done = 0, refused = 0, unknown = 0;
    for (const auto& each : wishes) {
        CHECK(each->ends == 1);
        const outcome how = outcome_of(each->how.code);
        done += how == outcome::done;
        refused += how == outcome::not_done;
        unknown += how == outcome::unknown;
    }
    CHECK(done > 100);
    CHECK(refused > 100);
    CHECK(done + refused + unknown == wishes.size());
    for (u64 id : {1U, 2U, 3U}) {
        CHECK(c.status(id).operations == 0);
        CHECK(c.node(id).machine().digest() == c.node(1).machine().digest());
    }
}

TEST_CASE(
    "a change at a deposed leader ends: certainly not done when another entry is applied there") {
    // known bug 87: who asked is told, and nothing of it is in force anywhere
    cluster c(3);
    c.start_all();
    const u64 old_leader = c.elect();
    c.run(milliseconds(200));
    c.cut_off(old_leader);
    asked<membership_change> lost;
    lost.next = voters({1, 2, 3});
    std::erase_if(lost.next.members,
                  [&](const member& each) { return each.id.value == old_leader; });
    lost.force = true;  // The quorum check would keep the change out of the log.
    c.node(old_leader).change_members(lost);
    REQUIRE(c.run_until([&] { return c.leader() != 0 && c.leader() != old_leader; }));
    CHECK_FALSE(lost.done());
    CHECK(c.set(2, 2).code == errc::ok);
    c.cut_off(old_leader, false);
    CHECK(c.run_until([&] { return lost.done(); }));
    CHECK(lost.ends == 1);
    CHECK(lost.how.code == errc::leader_changed);
    for (u64 id : {1U, 2U, 3U}) {
        CHECK_FALSE(c.node(id).members()->joint);
        CHECK(c.node(id).members()->votes({old_leader}));
    }
}
