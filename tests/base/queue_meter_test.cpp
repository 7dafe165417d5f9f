#include <raftkit/base/detail/load/queue_meter.hpp>

#include <doctest/doctest.h>

namespace queue_meter_test {

using namespace raftkit;

// A pipeline whose latency has been measured as 1 ms.
struct pipeline {
    pipeline() { commit_alone(milliseconds(1)); }
    void add(u64 units) { pass({}, 0, units); }
    void pass(duration time, u64 completed, u64 added) {
        now = now + time;
        backlog = backlog + added - completed;
        if (meter.has_news(completed, backlog)) meter.update(completed, backlog, now);
    }
    void commit_alone(duration time) {
        add(1);
        pass(time, 1, 0);
    }
    // Returns the predicted time for 1,000 units.
    i64 predicted_ms() const { return meter.predict(999, 1, now).total.ns / 1'000'000; }

    detail::queue_meter meter{1};
    instant now = instant{} + seconds(100);
    u64 backlog = 0;
};

TEST_CASE_FIXTURE(pipeline, "a backlog that leaves steadily shows the capacity for a second") {
    add(100);
    while (backlog != 0) pass(milliseconds(4), 1, 0);
    CHECK(predicted_ms() == 4000);
    pass(milliseconds(999), 0, 0);
    meter.on_rejected(now);
    pass(milliseconds(2), 0, 0);
    CHECK(predicted_ms() == 0);
}

TEST_CASE_FIXTURE(pipeline, "a group commit shows the capacity if its size explains its duration") {
    add(1);
    pass(milliseconds(1), 1, 40);
    pass(milliseconds(30), 0, 1200);
    CHECK(predicted_ms() == 735);  // The commit in progress already counts.
    pass(milliseconds(10), 40, 400);
    CHECK(predicted_ms() == 1000);
    SUBCASE("a much faster round replaces the estimate") {
        pass(milliseconds(16), 1600, 1);
        CHECK(predicted_ms() == 10);
    }
}

TEST_CASE_FIXTURE(pipeline, "rejections do not keep an estimate while nothing completes") {
    add(100);
    while (backlog != 0) pass(milliseconds(4), 1, 0);
    for (int each = 0; each < 30; ++each) {
        pass(milliseconds(100), 0, 1);
        meter.on_rejected(now);
        meter.update(0, backlog = 0, now);
    }
    CHECK(predicted_ms() == 0);
}

TEST_CASE_FIXTURE(pipeline, "the latency allows for batches that shrink without getting faster") {
    add(1000);
    for (int each = 0; each < 20; ++each) pass(milliseconds(80), backlog, backlog * 8 / 10);
    REQUIRE(meter.latency() > milliseconds(100));
    SUBCASE("a short round ends that") {
        pass(milliseconds(20), backlog, backlog);
        CHECK(meter.latency() <= milliseconds(20));
    }
    SUBCASE("the leader's latency replaces the allowance, within its limit") {
        meter.adopt_latency(milliseconds(90));
        CHECK(meter.latency() == milliseconds(90));
        meter.adopt_latency(seconds(100));
        CHECK(meter.latency() == milliseconds(200));
        meter.adopt_latency(seconds(-100));
        CHECK((meter.latency() > duration{} && meter.latency() <= milliseconds(80)));
    }
}

TEST_CASE_FIXTURE(pipeline, "a stall shows no capacity") {
    add(1);
    pass(milliseconds(1), 1, 2);
    pass(seconds(4), 1, 4000);
    pass(milliseconds(1), 1, 1);
    CHECK(predicted_ms() == 0);
}

TEST_CASE_FIXTURE(pipeline, "a long stall before a few slow steps does not predict many minutes") {
    SUBCASE("the round continues") { add(10); }
    SUBCASE("the round ends with the second step") { add(5); }
    add(20'000);
    pass(seconds(25), 4, 0);
    for (int each = 0; each < 3; ++each) {
        pass(seconds(2), 1, 0);
        CHECK(meter.predict(backlog, 1, now).total < seconds(200));
    }
}

TEST_CASE_FIXTURE(pipeline, "a long stall stops limiting the prediction after a shorter round") {
    add(4);
    pass(seconds(9), 1, 3);
    for (int each = 0; each < 6; ++each) pass(seconds(1), 1, 0);
    REQUIRE(meter.capacity(now).time > seconds(9));
    CHECK(meter.predict(1'000'000, 1, now).total == meter.capacity(now).time * 16);
}

TEST_CASE_FIXTURE(pipeline, "a long wait in every round lowers the capacity") {
    add(1000);
    for (int each = 1; each <= 1000; ++each) pass(microseconds(200), 1, each == 1000 ? 4000 : 0);
    REQUIRE(predicted_ms() == 200);
    for (int round = 0; round < 6; ++round) {
        pass(milliseconds(2900), 1, 0);
        pass(milliseconds(100), 3999, 4000);
    }
    CHECK(predicted_ms() >= 700);  // The true value is 750.
}

TEST_CASE_FIXTURE(pipeline, "one stall does not lower a measured capacity, but two in a row do") {
    add(100);
    for (int each = 1; each <= 100; ++each) pass(milliseconds(1), 1, each == 100 ? 1 : 0);
    pass(milliseconds(700), 1, 1);
    CHECK(predicted_ms() == 1000);
    pass(milliseconds(700), 1, 1);
    CHECK(predicted_ms() > 4000);
}

TEST_CASE_FIXTURE(pipeline, "work that was done during the previous round raises no estimate") {
    add(400);
    for (int each = 1; each <= 400; ++each) pass(milliseconds(1), 1, each == 400 ? 50 : 0);
    SUBCASE("that round looks like a stall") { pass(milliseconds(600), 50, 600); }
    SUBCASE("that round looks slow") {
        pass(milliseconds(50), 50, 200);
        pass(milliseconds(700), 200, 600);
    }
    pass(milliseconds(5), 500, 0);
    CHECK(predicted_ms() >= 950);
    pass(milliseconds(95), 100, 1);
    CHECK(predicted_ms() >= 700);  // The last round alone would give 166.
}

TEST_CASE_FIXTURE(pipeline, "a first estimate includes a part of a stall that precedes it") {
    add(50);
    pass(milliseconds(700), 50, 750);
    pass(milliseconds(150), 750, 1);
    CHECK(predicted_ms() == 800);
}

TEST_CASE_FIXTURE(pipeline, "the latency includes the wait before a round") {
    commit_alone(milliseconds(120));
    add(10);
    pass(milliseconds(15), 0, 10);
    pass(milliseconds(105), 10, 0);
    pass(milliseconds(15), 10, 0);
    CHECK(meter.latency() == milliseconds(120));
}

TEST_CASE_FIXTURE(pipeline, "a group commit may contain more than the rest of a small round") {
    add(2);
    pass(microseconds(500), 0, 999);
    pass(microseconds(500), 1, 0);
    pass(milliseconds(2000), 0, 0);
    CHECK(predicted_ms() >= 950);
}

TEST_CASE_FIXTURE(pipeline, "fast units replace an estimate from a few slow ones") {
    add(4);
    while (backlog != 0) pass(milliseconds(900), 1, 0);
    REQUIRE(meter.predict(1, 1, now).total == milliseconds(1800));
    for (int each = 0; each < 2; ++each) commit_alone(milliseconds(100));
    CHECK(meter.predict(1, 1, now).total == milliseconds(200));
}

TEST_CASE_FIXTURE(pipeline, "a first estimate is provisional until a stall would have drained") {
    add(1000);
    pass(milliseconds(2000), 0, 4000);
    CHECK(meter.is_provisional(now));
    pass({}, 1000, 0);
    CHECK(predicted_ms() == 2000);
    CHECK(meter.is_provisional(now));
    pass(milliseconds(300), 0, 0);
    CHECK_FALSE(meter.is_provisional(now));
}

TEST_CASE_FIXTURE(pipeline, "a small sample does not predict a much larger backlog") {
    add(1);
    pass(milliseconds(1), 1, 15);
    pass(milliseconds(25), 15, 1);
    CHECK(predicted_ms() == 32 * 25);
}

TEST_CASE_FIXTURE(pipeline, "a long round trip shows no capacity") {
    commit_alone(milliseconds(400));
    add(1);
    for (int each = 1; each < 400; ++each) pass(milliseconds(1), 0, 1);
    for (int each = 0; each < 2000; ++each) {
        pass(milliseconds(1), 1, 1);
        REQUIRE(predicted_ms() == 0);
    }
}

}  // namespace queue_meter_test
