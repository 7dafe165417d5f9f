// Nodes whose machine works late, as on a thread of its own: what waits in its queue meanwhile.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

using namespace node_tests;

TEST_CASE("a follower stops although its apply thread always has more entries and requests") {
    gated_cluster nodes(3);
    nodes.start_all();
    nodes.elect();
    const u64 slow = nodes.follower();
    nodes.at(slow).gate.closed = true;
    REQUIRE(nodes.set(0, 0).code == errc::ok);
    nodes.run(milliseconds(200));

    nodes.node(slow).close(nodes.now);
    std::deque<set_command> rejected;
    for (u32 step = 1; step < 10 && !nodes.node(slow).closed(); ++step) {
        const std::size_t applied = nodes.values(slow).size();
        nodes.node(slow).propose(rejected.emplace_back(step, step));
        REQUIRE(nodes.set(step, step).code == errc::ok);
        nodes.run(milliseconds(200));
        CHECK(nodes.values(slow).size() == applied);  // The event loop applies nothing.
        nodes.at(slow).gate.step();
    }
    CHECK(nodes.node(slow).closed());
    for (const set_command& each : rejected) CHECK(each.how.code == errc::stopped);
}

TEST_CASE("a loss of leadership is reported after the running step, and before the next one") {
    struct recording_listener : raftkit::detail::listener {
        std::vector<bool> reports;
    } heard;
    heard.what = operation::kind::listen;
    heard.finish = [](operation&, error, byte_span) noexcept {};
    heard.on_leadership = [](raftkit::detail::listener& self, bool gained, term_t) noexcept {
        static_cast<recording_listener&>(self).reports.push_back(gained);
    };
    set_command slow(1, 1);
    gated_cluster nodes(3);
    nodes.start_all();
    const u64 leader = nodes.elect();
    nodes.node(leader).inbox().submit(heard);
    REQUIRE(nodes.run_until([&] { return !heard.reports.empty(); }));
    nodes.at(leader).gate.closed = true;
    nodes.node(leader).propose(slow);

    REQUIRE(nodes.run_until([&] { return nodes.leader() != 0 && nodes.leader() != leader; }));
    nodes.run(milliseconds(200));
    CHECK(heard.reports == std::vector{true});
    nodes.at(leader).gate.step();
    nodes.poll();
    CHECK(heard.reports == std::vector{true, false});
}

TEST_CASE("an install waits for a busy machine, and a later leader's follows it") {
    gated_cluster c(3);
    c.start_all();
    const u64 first = c.elect();
    c.run(milliseconds(300));
    const u64 slow = first % 3 + 1, second = slow % 3 + 1;
    c.crash(slow);
    for (u32 k = 0; k < 60; ++k) REQUIRE(c.set(k, k).code == errc::ok);
    const snapshot_id older_one = c.save(first);
    for (u32 k = 0; k < 60; ++k) REQUIRE(c.set(k, k + 1).code == errc::ok);
    REQUIRE(c.run_until([&] { return c.status(second).applied == c.status(first).applied; }));
    const snapshot_id newer_one = c.save(second);
    REQUIRE(older(older_one, newer_one));
    c.run(milliseconds(50));

    REQUIRE(c.start(slow));
    c.at(slow).gate.closed = true;  // the machine is busy from here on
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.run(milliseconds(900));
    CHECK(c.status(slow).snapshots_kept == 1);  // stored, and on its way to the machine
    CHECK(c.status(slow).newest_snapshot.at.index == index_t{});
    c.cut_off(first);  // a new leader offers another one
    REQUIRE(c.run_until([&] { return c.status(second).role == role_kind::leader; }));
    c.run(seconds(2));
    CHECK(c.status(slow).applied < older_one.at.index);
    c.at(slow).gate.open();
    CHECK(c.run_until([&] { return c.status(slow).applied >= newer_one.at.index; }));
    REQUIRE(c.run_until([&] { return c.leader() == second; }));
    CHECK(c.set(7, 777).code == errc::ok);
    REQUIRE(c.run_until([&] { return c.status(slow).applied == c.status(second).applied; }));
    CHECK(c.node(slow).machine().digest() == c.node(second).machine().digest());
    CHECK(c.at(slow).heard.restored == 2);
}

TEST_CASE("a node keeps its own snapshot until its state machine has restored an installed one") {
    gated_cluster nodes(3);
    nodes.start_all();
    const u64 leader = nodes.elect();
    const u64 slow = leader % 3 + 1;
    REQUIRE(nodes.set(1, 1).code == errc::ok);
    nodes.run(milliseconds(300));
    nodes.node(slow).policies().retention.count = 1;
    const snapshot_id own = nodes.save(slow);
    nodes.at(slow).gate.closed = true;
    nodes.cut_off(slow);
    for (u32 key = 0; key < 60; ++key) REQUIRE(nodes.set(key, key).code == errc::ok);
    const snapshot_id installed = nodes.save(leader);
    nodes.run(milliseconds(50));

    nodes.cut_off(slow, false);
    REQUIRE(nodes.run_until([&] { return nodes.status(slow).installing; }));
    nodes.run(milliseconds(900));
    CHECK(nodes.status(slow).snapshots_kept == 2);
    CHECK(nodes.status(slow).newest_snapshot == own);
    nodes.at(slow).gate.open();
    CHECK(nodes.run_until([&] { return nodes.status(slow).newest_snapshot == installed; }));
    CHECK(nodes.run_until([&] { return nodes.status(slow).snapshots_kept == 1; }));
}

TEST_CASE("a node keeps its own snapshot until its state machine has reached a received one") {
    u32 overtaken = 0;
    for (u32 jobs_before_stall = 0; jobs_before_stall < 8; ++jobs_before_stall) {
        CAPTURE(jobs_before_stall);
        gated_cluster nodes(3);
        nodes.prepare = [](auto& node) { node.policies().retention.count = 1; };
        nodes.start_all();
        const u64 leader = nodes.elect();
        const u64 slow = leader % 3 + 1;
        REQUIRE(nodes.set(1, 1).code == errc::ok);
        nodes.run(milliseconds(300));
        const snapshot_id own = nodes.save(slow);
        nodes.at(slow).gate.closed = true;
        nodes.cut_off(slow);
        for (u32 key = 0; key < 60; ++key) REQUIRE(nodes.set(key, key).code == errc::ok);
        const snapshot_id sent = nodes.save(leader);
        nodes.run(milliseconds(50));

        nodes.at(slow).work.closed = true;
        nodes.cut_off(slow, false);
        REQUIRE(nodes.run_until([&] { return !nodes.at(slow).work.waiting.empty(); }));
        for (u32 job = 0; job < jobs_before_stall; ++job) {
            nodes.run(milliseconds(20));
            nodes.at(slow).work.step();
        }
        // The next leader still has the entries, so the log overtakes the transfer.
        nodes.cut_off(leader);
        REQUIRE(nodes.run_until([&] { return nodes.status(slow).commit > sent.at.index; }));
        nodes.at(slow).work.open();
        nodes.run(milliseconds(900));
        REQUIRE(nodes.set(2, 3).code == errc::ok);
        nodes.run(milliseconds(900));
        CHECK(nodes.status(slow).newest_snapshot == own);
        overtaken += nodes.status(slow).snapshots_kept == 2 && !nodes.status(slow).installing;
        nodes.at(slow).gate.open();
        CHECK(nodes.run_until([&] { return nodes.status(slow).applied > sent.at.index; }));
    }
    CHECK(overtaken > 0);
}

TEST_CASE(
    "while a machine is busy its node votes, acknowledges and answers what needs no machine") {
    gated_cluster c(3);
    c.start_all();
    const u64 leader = c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.at(leader).gate.closed = true;
    set_command wish(2, 2);
    asked<operation> read;
    read.deadline = c.now + milliseconds(300);
    c.node(leader).propose(wish);
    c.node(leader).read(read);
    c.run(seconds(3));
    CHECK(c.leader() == leader);
    CHECK(c.status(leader).commit > c.status(leader).applied);
    for (u64 id = 1; id <= 3; ++id) {
        if (id != leader) CHECK(c.values(id).at(2) == 2);
    }
    CHECK_FALSE(wish.done());
    c.at(leader).gate.open();
    c.run(milliseconds(10));
    CHECK(wish.ok());
    CHECK(read.ends == 1);
    CHECK(c.values(leader).at(2) == 2);
}

TEST_CASE("a snapshot has what was answered in a step of the machine that is not over yet") {
    struct answered_early : set_command {
        using set_command::set_command;
        gated_cluster* in = nullptr;
        asked<snapshot_ticket> ticket;
    };
    gated_cluster c(1);
    c.start_all();
    c.elect();
    const snapshot_id before = c.save(1);
    answered_early wish(2, 2);
    wish.in = &c;
    wish.finish = [](operation& self, error, byte_span) noexcept {
        auto& mine = static_cast<answered_early&>(self);
        mine.in->node(1).snapshot_now(mine.ticket);
        mine.in->poll();  // the node's thread goes on, and the machine's has to wait
    };
    c.at(1).gate.closed = true;
    c.node(1).propose(wish);
    REQUIRE(c.run_until([&] { return !c.at(1).gate.waiting.empty(); }));
    asked<snapshot_ticket> impatient;
    impatient.deadline = c.now + milliseconds(10);
    c.node(1).snapshot_now(impatient);
    c.run(milliseconds(50));
    c.at(1).gate.open();
    REQUIRE(c.run_until([&] { return wish.ticket.done(); }));
    CHECK(impatient.how.code == errc::timed_out);
    CHECK(wish.ticket.ok());
    CHECK_FALSE(wish.ticket.nothing_new);
    CHECK(wish.ticket.id.at.index > before.at.index);
}

TEST_CASE("a node does not say that it serves before what it knew as committed is applied again") {
    // known bug 99: alone, with nothing but its own log to tell it
    gated_cluster c(3);
    c.start_all();
    c.elect();
    const u64 id = c.follower();
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.run(milliseconds(200));
    REQUIRE(c.set(2, 2).code == errc::ok);  // its batch says how far the commit index was
    c.run(milliseconds(200));
    c.crash(id);
    c.cut_off(id);
    c.at(id).gate.closed = true;
    REQUIRE(c.start(id));
    asked<operation> ready, impatient;
    impatient.deadline = c.now + milliseconds(100);
    c.node(id).when_serving(ready);
    c.node(id).when_serving(impatient);
    c.run(milliseconds(200));
    CHECK(c.status(id).phase == node_phase::replaying);
    CHECK_FALSE(ready.done());
    c.at(id).gate.open();
    c.run(milliseconds(10));
    CHECK(c.status(id).phase == node_phase::serving);
    CHECK(ready.ok());
    CHECK(impatient.how.code == errc::timed_out);
    CHECK(c.values(id).at(1) == 1);
}

TEST_CASE("a replay is read ahead of a machine that is busy") {
    gated_cluster c(1);
    c.start_all();
    c.elect();
    std::vector<std::unique_ptr<set_command>> wishes;
    for (u32 key = 0; key < 400; ++key) {
        wishes.push_back(std::make_unique<set_command>(key, key, 10'000));
        c.node(1).propose(*wishes.back());
    }
    REQUIRE(c.run_until([&] { return wishes.back()->done(); }));
    c.crash(1);
    c.at(1).gate.closed = true;
    c.at(1).disk.loads = 0;
    REQUIRE(c.start(1));
    c.run(seconds(3));
    CHECK(c.status(1).applied == index_t{});
    CHECK(c.at(1).disk.loads >= 4);  // 4 MB, a megabyte each
    c.at(1).gate.open();
    CHECK(c.run_until([&] { return c.values(1).size() == 400; }));
}

TEST_CASE("a node drops the image of a save that was cancelled during its capture, and stops") {
    gated_cluster nodes(1);
    nodes.start_all();
    nodes.elect();
    REQUIRE(nodes.set(1, 1).code == errc::ok);
    nodes.at(1).gate.closed = true;
    asked<snapshot_ticket> request;
    nodes.node(1).snapshot_now(request);
    REQUIRE(nodes.run_until([&] { return !nodes.at(1).gate.waiting.empty(); }));
    nodes.node(1).close(nodes.now);
    nodes.poll();
    nodes.at(1).gate.open();
    CHECK(nodes.run_until([&] { return nodes.status(1).phase == node_phase::stopped; }));
    CHECK(nodes.status(1).snapshots_saved == 0);
    CHECK(request.how.code == errc::stopped);
}
