// While a host is suspended, its monotonic clock stands still and the other nodes continue. These
// tests check that neither a leader's lease nor a follower's promise to honour that lease relies on
// the monotonic clock alone.

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// The values that the fake clocks return.
const instant* fake_now;
duration slept,
    reading_delay;  // `reading_delay` is the delay between the two clock calls of a reading.
u32 readings;

suspension::reading fake_sleep() noexcept {
    ++readings;
    return {slept, slept + reading_delay};
}
instant fake_clock() noexcept { return *fake_now; }

void with_leases(node_options& each) { each.lease_reads = true; }

// Returns true if a read completes within one poll, before any peer could have replied.
bool served_from_lease(test_node& leader, instant now) {
    static std::vector<std::unique_ptr<asked<operation>>> asked_for;
    asked<operation>& read = *asked_for.emplace_back(std::make_unique<asked<operation>>());
    leader.read(read);
    (void)leader.poll(now);
    return read.ok();
}

}  // namespace

TEST_CASE("a suspension is reported once, and an ambiguous reading counts as a suspension") {
    slept = seconds(100), reading_delay = {};
    suspension::watch watch;
    // The first call reports a suspension, because it has no earlier clock reading to compare with.
    CHECK(watch.slept(&fake_sleep));
    CHECK_FALSE(watch.slept(&fake_sleep));
    slept = slept + milliseconds(1);
    CHECK(watch.slept(&fake_sleep));
    CHECK_FALSE(watch.slept(&fake_sleep));
    reading_delay = microseconds(1);  // Some time always passes between two clock calls.
    for (int k = 0; k < 1000; ++k) CHECK_FALSE(watch.slept(&fake_sleep));
    reading_delay = seconds(2);
    CHECK(watch.slept(&fake_sleep));
    // This suspension is shorter than the 2 s of uncertainty in the previous clock reading.
    slept = slept + seconds(1);
    reading_delay = {};
    CHECK(watch.slept(&fake_sleep));
    CHECK_FALSE(watch.slept(&fake_sleep));
}

TEST_CASE(
    "a reading that was delayed between its two clock calls is retried, not taken for a "
    "suspension") {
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

TEST_CASE("a leader that was replaced while its host was suspended serves no read from its lease") {
    slept = reading_delay = {};
    cluster c(3, with_leases);
    c.prepare = [](test_node& each) { each.use_clocks({.slept = &fake_sleep}); };
    c.start_all();
    const u64 old = c.elect();
    REQUIRE(c.set(1, 1).code == errc::ok);
    c.run(milliseconds(300));
    asked<operation> first, leased, late;
    c.node(old).read(first);  // This read takes the first reading of the clocks.
    REQUIRE(c.run_until([&] { return first.ok(); }));
    c.node(old).read(leased);
    c.at(old).drive->poll(c.now);
    CHECK(leased.ok());  // The leader served the read from its lease.

    // The leader has lost its connections when its host resumes.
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
    CHECK(away->machine().state().values.at(1) == 1);  // The read would have been stale.
}

TEST_CASE("a node with a clock or a manual drive checks whether its host was suspended") {
    // The first check for a suspension has no earlier clock reading to compare with, so the first
    // read needs a round trip to a quorum.
    for (const bool has_clock : {true, false}) {
        cluster custom(2, with_leases);
        custom.opens_through_drive = false;
        fake_now = &custom.now;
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
