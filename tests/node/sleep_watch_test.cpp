// A machine sleeps, its clock stands still, and the others go on: no lease and no promise may count
// on that clock alone.

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// What the clocks of the machine show to a node that is given them.
const instant* shown;
duration slept, between;  // the thread waits between the two clocks of a reading
u32 readings;

suspension::reading fake_sleep() noexcept {
    ++readings;
    return {slept, slept + between};
}
instant fake_clock() noexcept { return *shown; }

void with_leases(node_options& each) { each.lease_reads = true; }

// In one turn: nobody else can have said anything.
bool served_from_lease(test_node& leader, instant now) {
    static std::vector<std::unique_ptr<asked<operation>>> asked_for;
    asked<operation>& read = *asked_for.emplace_back(std::make_unique<asked<operation>>());
    leader.read(read);
    (void)leader.poll(now);
    return read.ok();
}

}  // namespace

TEST_CASE("a sleep is noticed once, and what can't be told counts as one") {
    slept = seconds(100), between = {};
    suspension::watch watch;
    CHECK(watch.slept(&fake_sleep));  // nobody knows since when
    CHECK_FALSE(watch.slept(&fake_sleep));
    slept = slept + milliseconds(1);
    CHECK(watch.slept(&fake_sleep));
    CHECK_FALSE(watch.slept(&fake_sleep));
    between = microseconds(1);  // between two clocks there always is a moment
    for (int k = 0; k < 1000; ++k) CHECK_FALSE(watch.slept(&fake_sleep));
    between = seconds(2);
    CHECK(watch.slept(&fake_sleep));
    slept = slept + seconds(1);  // less than the thread waited at the last look
    between = {};
    CHECK(watch.slept(&fake_sleep));
    CHECK_FALSE(watch.slept(&fake_sleep));
}

TEST_CASE("a thread that had to wait between two clocks looks again, and takes it for no sleep") {
    static u32 waits;
    const suspension::clock hurried = []() noexcept -> suspension::reading {
        return {{}, waits != 0 && --waits != 0 ? seconds(1) : duration{}};
    };
    waits = 0;
    suspension::watch watch;
    CHECK(watch.slept(hurried));
    waits = 3;
    CHECK_FALSE(watch.slept(hurried));
    CHECK(waits == 0);
}

TEST_CASE("a leader that slept, and was replaced meanwhile, serves no read from its lease") {
    slept = between = {};
    cluster c(3, with_leases);
    c.prepare = [](test_node& each) { each.use_clocks({.slept = &fake_sleep}); };
    c.start_all();
    const u64 old = c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.run(milliseconds(300));
    asked<operation> first, leased, late;
    c.node(old).read(first);  // its round begins what the watch knows
    REQUIRE(c.run_until([&] { return first.ok(); }));
    c.node(old).read(leased);
    c.at(old).drive->poll(c.now);
    CHECK(leased.ok());  // nobody was asked

    // Its connections are gone when it wakes.
    c.cut_off(old);
    const instant asleep = c.now;
    auto away = std::move(c.at(old).up);
    REQUIRE(c.run_until([&] { return c.leader() != 0; }));
    const u64 next = c.leader();
    set_command newer(1, 2);
    c.node(next).propose(newer);
    REQUIRE(c.run_until([&] { return newer.ok(); }));
    slept = slept + (c.now - asleep);

    away->read(late);
    for (int turns = 0; turns < 100; ++turns) (void)away->poll(asleep + milliseconds(turns));
    CHECK_FALSE(late.done());
    CHECK(away->machine().state().values.at(1) == 1);  // what it would have told
}

TEST_CASE("a node that is given a clock, or a manual drive, looks at the machine's sleep") {
    // The first check of a clock has no earlier reading, so that read needs a round trip.
    for (const bool has_clock : {true, false}) {
        cluster custom(2, with_leases);
        custom.opens_through_drive = false;
        shown = &custom.now;
        if (has_clock)
            custom.prepare = [](test_node& each) { each.use_clocks({.monotonic = &fake_clock}); };
        custom.start_all();
        test_node& leader = custom.node(custom.elect());
        custom.run(milliseconds(200));
        CHECK(served_from_lease(leader, custom.now) == !has_clock);
        custom.run(milliseconds(200));
        CHECK(served_from_lease(leader, custom.now));
    }
    cluster c(3, with_leases);
    c.start_all();
    test_node& leader = c.node(c.elect());
    c.run(milliseconds(200));
    CHECK_FALSE(served_from_lease(leader, c.now));
    c.run(milliseconds(200));
    CHECK(served_from_lease(leader, c.now));
}
