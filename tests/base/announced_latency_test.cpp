#include <raftkit/base/detail/load/announced_latency.hpp>

#include <doctest/doctest.h>

namespace announced_latency_test {

using namespace raftkit;

struct leader {
    int announce_after(duration pause, i64 latency_ms) {
        now = now + pause;
        return latency.update(milliseconds(latency_ms), now);
    }

    detail::announced_latency latency;
    instant now{};
};

TEST_CASE_FIXTURE(leader, "a leader announces only long latencies, and only large changes") {
    CHECK(announce_after(seconds(1), 40) == 0);
    CHECK(announce_after(seconds(1), 90) == 90);
    CHECK(announce_after(seconds(1), 130) == 90);
    CHECK(announce_after(seconds(1), 60) == 90);
    CHECK(announce_after(seconds(1), 59) == 59);
    CHECK(announce_after(seconds(1), 20) == 0);
    CHECK(announce_after(seconds(1), 5000) == 255);
}

TEST_CASE_FIXTURE(leader, "the announced latency changes at most once per second") {
    CHECK(announce_after({}, 90) == 90);
    CHECK(announce_after(milliseconds(999), 10) == 90);
    CHECK(announce_after(milliseconds(1), 10) == 0);
}

}  // namespace announced_latency_test
