// A leader sends newer snapshots to a follower that lacks space, and releases outdated ones.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

#include <raftkit/policy/compaction/combine.hpp>

namespace full_follower_tests {

using namespace node_tests;

struct endless_log : test_policies {
    compaction::min_of<compaction::trailing, compaction::none> compaction{};
};

// Three nodes that save no snapshot unless they must, and whose policy keeps the whole log.
template <class Cluster = cluster>
struct quiet_trio : Cluster {
    quiet_trio() : Cluster(3, [](node_options& options) { options.snapshot_free_min = 0; }) {
        this->prepare = [](auto& each) { each.policies().compaction = {}; };
        for (u64 id = 1; id <= 3; ++id) this->at(id).shelf = memory_snapshots(5500);
        this->start_all();
        led = this->elect();
        this->set_many(10);
        this->run(milliseconds(300));
        small = this->follower();
    }
    void save_and_compact() {
        asked<snapshot_ticket> ticket;
        ticket.trailing = 0;
        this->node(led).snapshot_now(ticket);
        REQUIRE(this->run_until([&] { return ticket.ok(); }));
        this->run(milliseconds(50));
    }
    u64 saves() { return this->status(led).snapshots_saved; }

    u64 led = 0, small = 0;
};

TEST_CASE_FIXTURE(quiet_trio<>, "a follower without space for entries is sent the state instead") {
    at(small).disk.full = true;
    const index_t stored = status(small).last;
    set_many(20);
    run(seconds(4));
    CHECK(saves() == 0);
    run(minutes(9));
    CHECK(status(led).first == index_t{1});  // The state has not shrunk.
    REQUIRE(run_until([&] { return values(small).size() == 20; }, minutes(2)));
    CHECK(saves() == 1);
    CHECK(status(small).snapshots_installed == 1);
    CHECK(status(led).first.value == stored.value + 2);  // Other followers keep their entries.
}

TEST_CASE_FIXTURE(quiet_trio<>, "a follower whose shortage ends soon catches up from the log") {
    at(small).disk.full = true;
    set_many(20);
    run(seconds(3));
    at(small).disk.full = false;
    run(seconds(30));
    CHECK(values(small).size() == 20);
    CHECK(saves() == 0);
}

TEST_CASE_FIXTURE(quiet_trio<basic_cluster<memory_host<endless_log>>>,
                  "a log that is kept for ever is not compacted for a full follower") {
    at(small).disk.full = true;
    set_many(20);
    run(minutes(11));
    CHECK(status(led).first == index_t{1});
}

TEST_CASE_FIXTURE(quiet_trio<>, "a follower that cannot install is offered rare, newer snapshots") {
    crash(small);
    set_many(120);
    save_and_compact();
    at(small).shelf = memory_snapshots(1000);
    REQUIRE(start(small).why().code == errc::ok);
    run(seconds(30));
    CHECK(saves() == 1);  // The state has not changed.
    for (u32 second = 0; second < 180; ++second) {
        REQUIRE(set(1, second).code == errc::ok);
        run(seconds(1));
    }
    CHECK(saves() >= 3);
    CHECK(saves() <= 6);
    const index_t applied = status(led).applied;
    CHECK(run_until([&] { return at(small).heard.last_failed.at.index == applied; }, minutes(2)));
}

TEST_CASE_FIXTURE(quiet_trio<>, "a follower retries its install as soon as space has been freed") {
    crash(small);
    set_many(120);
    save_and_compact();
    at(small).shelf = memory_snapshots(1000);
    at(small).disk.room = 1000;
    REQUIRE(start(small).why().code == errc::ok);
    const auto fails_again = [&](duration within) {
        const u64 before = at(small).heard.failed;
        return run_until([&] { return at(small).heard.failed != before; }, within);
    };
    run(minutes(1));
    REQUIRE(fails_again(minutes(1)));
    for (const bool retries : {true, false}) {  // The store stays too small, so only one is early.
        at(small).disk.room = 1000;
        CHECK_FALSE(fails_again(seconds(3)));
        at(small).disk.room = ~u64{0};
        CHECK(fails_again(seconds(3)) == retries);
    }
}

TEST_CASE_FIXTURE(quiet_trio<>,
                  "a full leader gives up a transfer that its log no longer reaches") {
    crash(small);
    set_many(120);
    save_and_compact();
    const index_t outdated = status(led).snapshot;
    at(led).heard.carry_bulk = [](const bulk_envelope&) {};
    REQUIRE(start(small).why().code == errc::ok);
    const auto received = [&] { return status(small).snapshot_work.id.at.index; };
    REQUIRE(run_until([&] { return received() == outdated; }));
    set_many(20);
    at(led).disk.room = 1000;  // Less than a snapshot.
    CHECK(run_until([&] { return received() > outdated; }, seconds(4)));
    const snapshot_failed& reported = at(led).heard.last_failed;
    CHECK(detail::is_caused_by(reported.why, detail::node_errors.transfer_outdated));
    CHECK((reported.peer.value == small && reported.at.index == outdated));

    at(led).disk.room = ~u64{0};
    at(led).heard.carry_bulk = nullptr;
    CHECK(run_until([&] { return status(small).applied == status(led).applied; }, minutes(1)));
}

TEST_CASE("a transfer that the log no longer reaches starts over only if the state has shrunk") {
    cluster empty(1), c(3);
    empty.start_all();
    auto small_state = empty.at(1).shelf.open(empty.save(empty.elect()));
    c.start_all();
    const u64 led = c.elect(), behind = c.follower();
    const auto save_and_compact = [&] {
        asked<snapshot_ticket> ticket;
        ticket.trailing = 0;
        c.node(led).snapshot_now(ticket);
        REQUIRE(c.run_until([&] { return ticket.ok(); }));
        return ticket.id.at.index;
    };
    c.crash(behind);
    c.set_many(120);
    const index_t outdated = save_and_compact();
    c.at(led).heard.carry_bulk = [](const bulk_envelope&) {};
    REQUIRE(c.start(behind).why().code == errc::ok);
    const auto received = [&] { return c.status(behind).snapshot_work.id.at.index; };
    REQUIRE(c.run_until([&] { return received() == outdated; }));
    c.set_many(20);
    save_and_compact();
    c.at(led).disk.entries_max = 15;  // The full log must drop the entries after the snapshot.
    (void)c.set(1, 1);
    REQUIRE(c.run_until([&] { return c.status(led).first > outdated.next(); }));
    c.at(led).disk.entries_max = 10'000;
    c.run(seconds(1));
    CHECK(received() == outdated);

    asked<operation> replaced;
    c.node(led).replace_state(*small_state, replaced);
    REQUIRE(c.run_until([&] { return replaced.ok(); }));
    CHECK(c.run_until([&] { return received() > outdated; }, seconds(2)));
}

}  // namespace full_follower_tests
