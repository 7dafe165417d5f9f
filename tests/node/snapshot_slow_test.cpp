// Installs that take their time: a slow disk, a throttle, a leader that falls silent or reads rot.

#include <doctest/doctest.h>

#include <node/support/shelf_trio.hpp>

using namespace node_tests;

namespace {

void small_pieces(shelf_trio& c) {
    c.options.snapshot_chunk_bytes = 4096;
    c.options.snapshot_window_chunks = 2;
    c.options.snapshot_initial_credit = 2;
    c.options.snapshot_lease = seconds(5);
}

}  // namespace

TEST_CASE("a node that closes does not wait for the throttle of an install") {
    // Neither the one that receives it nor the one that ships it.
    for (const bool receives : {true, false}) {
        CAPTURE(receives);
        shelf_trio c;
        small_pieces(c);
        const u64 slow = c.far_behind();
        const u64 closing = receives ? slow : c.leader();
        c.at(closing).wait = minutes(60);
        c.start(slow);
        REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
        c.run(milliseconds(100));
        REQUIRE(c.status(slow).installing);
        c.at(closing).up->close(c.now + seconds(2));
        CHECK(c.run_until([&] { return c.at(closing).up->closed(); }, seconds(5)));
        if (receives) CHECK(c.count(slow, "staging-") == 1);  // the next start goes on with it
    }
}

TEST_CASE("what a closing node has fetched is not fetched again") {
    shelf_trio c;
    small_pieces(c);
    const u64 slow = c.far_behind();
    c.options.events_per_poll = 1;  // a step a poll
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.at(slow).heard.published == 1; }));
    REQUIRE(c.at(slow).heard.restored == 0);
    c.at(slow).up->close(c.now);
    REQUIRE(c.run_until([&] { return c.at(slow).up->closed(); }));
    CHECK(c.count(slow, "snap-") == 1);
    c.start(slow);
    CHECK(c.run_until([&] { return c.level(slow); }));
    CHECK(c.at(slow).heard.published == 0);
    CHECK(c.status(slow).newest_snapshot == c.shipped);
}

TEST_CASE("a node that closes begins no install anew, however often it is offered") {
    shelf_trio c;
    small_pieces(c);
    const u64 slow = c.far_behind();
    const u64 led = c.leader();
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.at(slow).work.closed = true;  // the last step of the old one takes long
    c.run(milliseconds(10));
    c.at(slow).up->close(c.now + seconds(1));
    c.run(seconds(3));
    REQUIRE_FALSE(c.at(slow).up->closed());
    CHECK_FALSE(c.status(slow).installing);
    CHECK(c.at(led).heard.answers.empty());  // `busy` ends nothing at the leader
    c.at(slow).work.open();
    CHECK(c.run_until([&] { return c.at(slow).up->closed(); }, milliseconds(20)));
}

TEST_CASE("a leader that closes offers no snapshot to who comes now: the next leader does") {
    for (const bool closes : {false, true}) {
        CAPTURE(closes);
        shelf_trio c;
        const u64 away = c.far_behind();
        const u64 led = c.leader();
        const u64 other = 6 - led - away;
        c.hub.cut({led}, {other}, true);  // it leads on: nobody hears that it hands over
        c.at(led).work.closed = true;     // what a transfer begins with waits here
        if (closes) c.at(led).up->close(c.now + seconds(10));
        c.run(milliseconds(1));
        const std::size_t before = c.at(led).work.waiting.size();  // Closing lists the store.
        c.start(away);
        c.run(milliseconds(10));
        REQUIRE(c.status(led).role == role_kind::leader);
        CHECK(c.at(led).work.waiting.size() - before == (closes ? 0 : 1));
        c.at(led).work.open();
    }
}

TEST_CASE("a node that goes in the middle of a save leaves nothing of it") {
    shelf_trio c;
    small_pieces(c);
    for (u64 id = 1; id <= 3; ++id) c.start(id);
    REQUIRE(c.run_until([&] { return c.leader() != 0; }));
    c.set_many(1500);
    const u64 led = c.leader();
    asked<snapshot_ticket> ticket;
    c.at(led).work.closed = true;
    c.at(led).up->snapshot_now(ticket);
    REQUIRE(c.run_until([&] { return !c.at(led).work.waiting.empty(); }));
    for (u32 step = 0; step < 3; ++step) {
        c.at(led).work.step();
        c.run(milliseconds(2));
    }
    CHECK(c.count(led, "staging-") == 1);
    c.at(led).up.reset();
    CHECK(c.count(led, "staging-") == 0);
    CHECK(c.count(led, "snap-") == 0);
    c.start(led);
    REQUIRE(c.run_until([&] { return c.level(led); }));
    (void)c.save(led);
    CHECK(c.count(led, "snap-") == 1);
}

TEST_CASE("a transfer that a new leader replaces leaves the throttle's queue at once") {
    shelf_trio c;
    small_pieces(c);
    const u64 slow = c.far_behind();
    const u64 first = c.leader(), second = 6 - slow - first;
    const snapshot_id other = c.save(second);
    REQUIRE(other != c.shipped);
    c.at(slow).wait = minutes(60);
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.run(milliseconds(100));
    c.cut_off(first);
    REQUIRE(c.run_until([&] { return c.status(second).role == role_kind::leader; }));
    c.run(seconds(1));
    CHECK(c.status(slow).installing);
    CHECK(c.count(slow, "staging-") == 1);  // the new one's; the old one is gone
    c.at(slow).wait = {};
}

TEST_CASE("an install that lasts longer than a lease keeps the leader's snapshot and its log") {
    // While the disk looks at what is there (creating), and while the machine is being filled.
    for (const bool restoring : {false, true}) {
        CAPTURE(restoring);
        shelf_trio c;
        small_pieces(c);
        const u64 slow = c.far_behind();
        const u64 led = c.leader();
        c.options.events_per_poll = 1;  // a step a poll
        c.options.progress_interval = seconds(3);
        c.at(slow).work.closed = !restoring;
        c.start(slow);
        REQUIRE(c.run_until([&] {
            return restoring ? c.at(slow).heard.published == 1 : c.status(slow).installing;
        }));
        c.at(slow).work.closed = true;
        // It takes its time, but a step comes within each lease.
        for (u32 k = restoring ? 1 : 0; k < 2; ++k) {
            c.run(seconds(4));
            c.at(slow).work.step();
        }
        c.run(seconds(2));
        CHECK(c.at(slow).heard.restored == 0);
        // Others come, and would push it out.
        for (u32 k = 0; k < 3; ++k) {
            c.write(40);
            (void)c.save(led);
            c.run(milliseconds(100));
        }
        CHECK(c.count(led, "snap-") == 3);  // the newest two, and this one
        CHECK(c.status(led).first <= c.shipped.at.index.next());
        c.at(slow).work.open();
        CHECK(c.run_until([&] { return c.level(slow); }));
        CHECK(c.at(slow).heard.restored == 1);
        CHECK(c.at(slow).heard.failed == 0);
        // also on the way, when it is longer than progress_interval.
        const auto& told = c.at(slow).heard.progress;
        CHECK(std::any_of(told.begin(), told.end(),
                          [](const auto& each) { return each.bytes < each.bytes_total; }));
        CHECK(c.status(slow).newest_snapshot == c.shipped);
    }
}

TEST_CASE("an install that hangs holds the leader's snapshot and log for a lease, not for ever") {
    // leases
    shelf_trio c;
    small_pieces(c);
    const u64 slow = c.far_behind();
    const u64 led = c.leader();
    c.options.events_per_poll = 1;
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.at(slow).work.closed = true;
    c.run(seconds(1));
    for (u32 k = 0; k < 3; ++k) {
        c.write(40);
        (void)c.save(led);
    }
    CHECK(c.count(led, "snap-") == 3);
    c.run(seconds(12));                 // another lease may have begun meanwhile, for a newer one
    CHECK(c.count(led, "snap-") == 2);  // no further save was needed for it
    CHECK(c.status(led).first > c.shipped.at.index.next());
    c.at(slow).work.open();
    CHECK(c.run_until([&] { return c.level(slow); }));
}

TEST_CASE("who got a snapshot and is gone then holds the log behind it for a lease, not for ever") {
    shelf_trio c;
    small_pieces(c);
    const u64 slow = c.far_behind();
    const u64 led = c.leader();
    c.write(40);  // what it would go on with
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.at(slow).heard.published == 1; }));
    c.hub.cut({led}, {slow}, true);  // it can still say so
    REQUIRE(c.run_until([&] { return !c.at(led).heard.answers.empty(); }));
    c.stop(slow);
    c.write(40);
    (void)c.save(led);
    c.write(40);
    const snapshot_id last = c.save(led);
    CHECK(c.status(led).first <= c.shipped.at.index.next());
    c.run(seconds(12));
    CHECK(c.count(led, "snap-") == 2);
    CHECK(c.status(led).first > c.shipped.at.index.next());
    CHECK(c.status(led).newest_snapshot == last);
}

TEST_CASE(
    "a leader that dies while a follower installs leaves it its log, its state and its vote") {
    shelf_trio c;
    small_pieces(c);
    for (u64 id = 1; id <= 3; ++id) c.start(id);
    REQUIRE(c.run_until([&] { return c.leader() != 0; }));
    c.write(50);
    c.run(milliseconds(300));
    const u64 led = c.leader(), slow = led % 3 + 1, other = 6 - slow - led;
    c.cut_off(slow);
    c.write(1500);
    (void)c.save(led);
    c.at(slow).wait = milliseconds(200);
    c.cut_off(slow, false);
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.run(milliseconds(500));
    REQUIRE(c.status(slow).installing);
    const index_t last = c.status(slow).last, applied = c.status(slow).applied;
    REQUIRE(applied > index_t{50});
    c.stop(led);
    c.run(milliseconds(50));
    CHECK(c.status(slow).last == last);
    CHECK(c.status(slow).applied == applied);
    CHECK(c.run_until([&] { return c.leader() == other; }));  // two of three: both votes count
    CHECK(c.at(slow).heard.restored == 0);
    c.at(slow).wait = {};
    CHECK(c.run_until([&] { return c.level(slow); }));
}

TEST_CASE("what an install has staged is forgotten when nobody goes on with it") {
    // with a time to live
    for (const bool restarts : {false, true}) {
        CAPTURE(restarts);
        shelf_trio c;
        small_pieces(c);
        c.options.snapshot_staging_ttl = seconds(20);
        const u64 slow = c.far_behind();
        c.at(slow).wait = milliseconds(200);
        c.start(slow);
        REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
        c.run(milliseconds(300));
        c.cut_off(slow);
        if (restarts) c.start(slow);
        c.run(seconds(19));
        CHECK_FALSE(c.status(slow).installing);
        CHECK(c.count(slow, "staging-") == 1);
        c.run(seconds(2));
        CHECK(c.count(slow, "staging-") == 0);
        c.at(slow).wait = {};
        c.cut_off(slow, false);
        CHECK(c.run_until([&] { return c.level(slow); }));
    }
}

TEST_CASE("what an install has staged gives way when the disk is full") {
    shelf_trio c;
    small_pieces(c);
    c.options.snapshot_staging_ttl = {};
    const u64 slow = c.far_behind();
    c.at(slow).disk.hard.commit_hint = {1};  // something to save
    c.at(slow).wait = milliseconds(200);
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.run(milliseconds(300));
    c.cut_off(slow);
    REQUIRE(c.run_until([&] { return !c.status(slow).installing; }, seconds(60)));
    c.run(seconds(1));
    REQUIRE(c.count(slow, "staging-") == 1);
    c.at(slow).wait = {};
    SUBCASE("for the log") { c.at(slow).disk.full = true; }
    SUBCASE("for a save") {
        node_options next = c.options;
        next.who.self = {slow};
        next.snapshot_free_min = ~u64{0} / 2;
        REQUIRE(c.at(slow).up->reconfigure(next));
        asked<snapshot_ticket> wish;
        c.at(slow).up->snapshot_now(wish);
        REQUIRE(c.run_until([&] { return wish.done(); }));
        REQUIRE(wish.how.code == errc::no_space);
    }
    c.run(seconds(2));
    CHECK(c.count(slow, "staging-") == 0);
    c.at(slow).disk.full = false;
    c.cut_off(slow, false);
    CHECK(c.run_until([&] { return c.level(slow); }));
}

TEST_CASE("an install that goes on in time is not forgotten, and 0 forgets none") {
    shelf_trio c;
    small_pieces(c);
    c.options.snapshot_staging_ttl = {};
    const u64 slow = c.far_behind();
    c.at(slow).wait = milliseconds(200);
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.run(milliseconds(300));
    c.cut_off(slow);
    c.run(seconds(60));
    CHECK_FALSE(c.status(slow).installing);
    CHECK(c.count(slow, "staging-") == 1);
    node_options next = c.options;
    next.who.self = {slow};
    next.snapshot_staging_ttl = seconds(65);
    REQUIRE(c.at(slow).up->reconfigure(next));
    c.at(slow).wait = seconds(4);  // a piece at a time: longer than the time to live
    c.cut_off(slow, false);
    REQUIRE(c.run_until([&] { return c.status(slow).installing; }));
    c.run(seconds(8));
    CHECK(c.status(slow).installing);
    CHECK(c.count(slow, "staging-") == 1);
    c.at(slow).wait = {};
    CHECK(c.run_until([&] { return c.level(slow); }));
    CHECK(c.at(slow).heard.restored == 1);
}

TEST_CASE("damage that a transfer runs into is told, and another snapshot takes its place") {
    shelf_trio c;
    small_pieces(c);
    const u64 slow = c.far_behind();
    const u64 led = c.leader();
    const std::string name = "snap-" + snapshot_disk::name_of(c.shipped);
    REQUIRE(c.at(led).shelf.flip_bits("snap/" + name + "/section-000.snap", 5000));
    c.start(slow);
    CHECK(c.run_until([&] { return c.level(slow); }));
    CHECK(c.at(led).heard.damaged == 1);
    CHECK(c.count(led, name + ".corrupt") == 1);
    CHECK(c.status(led).newest_snapshot != c.shipped);
}
