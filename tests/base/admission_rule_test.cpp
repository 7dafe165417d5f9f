#include <raftkit/base/detail/load/admission_rule.hpp>

#include <doctest/doctest.h>

namespace admission_rule_test {

using namespace raftkit;

struct rule_fixture {
    static detail::delay_prediction delay_of(i64 total_ms) {
        return {milliseconds(total_ms), milliseconds(1), {}};
    }
    bool submit(i64 delay_ms, duration timeout) {
        const bool is_admitted = rule.admits(delay_of(delay_ms), now, now + timeout);
        if (!is_admitted) rule.on_rejected(delay_of(delay_ms), now);
        return is_admitted;
    }
    // Offers ten commands per millisecond, and returns the percentage that the rule admits.
    i64 offer(i64 delay_ms, duration timeout, i64 time_ms) {
        i64 admitted = 0;
        for (i64 each = 0; each < time_ms * 10; ++each, now = now + microseconds(100))
            admitted += i64{submit(delay_ms, timeout)};
        return admitted * 10 / time_ms;
    }
    rule_fixture() { submit(0, seconds(1)); }

    detail::admission_rule rule;
    instant now = instant{} + seconds(100);
};

TEST_CASE_FIXTURE(rule_fixture, "a command may wait for three quarters of its timeout") {
    CHECK(submit(750, seconds(1)));
    CHECK_FALSE(submit(751, seconds(1)));
    CHECK(rule.admits(delay_of(1'000'000), now, never));
}

TEST_CASE_FIXTURE(rule_fixture, "a long queue alone does not lower the limit") {
    CHECK(offer(700, seconds(1), 3000) == 100);
    CHECK_FALSE(rule.is_overloaded(now));
}

TEST_CASE_FIXTURE(rule_fixture, "a lasting overload lowers the limit until the queue has drained") {
    CHECK(offer(800, seconds(1), 1100) == 0);
    CHECK(rule.is_overloaded(now));
    CHECK(offer(100, seconds(1), 100) == 100);
    CHECK(submit(700, seconds(10)));  // The queue is younger than this timeout.
    // A fifth of the capacity of one command per millisecond stays open.
    CHECK(offer(101, seconds(1), 1000) == 2);
    offer(1, seconds(1), 400);
    CHECK_FALSE(rule.is_overloaded(now));
    CHECK(offer(700, seconds(1), 100) == 100);
}

TEST_CASE_FIXTURE(rule_fixture, "one rejection after a pause is no lasting overload") {
    now = now + seconds(3);
    CHECK_FALSE(submit(160, milliseconds(100)));
    CHECK(offer(160, seconds(1), 100) == 100);
}

TEST_CASE_FIXTURE(rule_fixture, "a prediction is premature only while the queue is new") {
    CHECK(rule.is_premature(delay_of(800), now, now + seconds(1)));
    CHECK_FALSE(rule.is_premature(delay_of(700), now, now + seconds(1)));
    now = now + milliseconds(100);
    CHECK_FALSE(rule.is_premature(delay_of(800), now, now + seconds(1)));
}

}  // namespace admission_rule_test
