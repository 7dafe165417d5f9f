// Tests of giving_way, which interrupts a long computation so that other threads can run, at a
// bounded cost.
#include <serving/giving_way.hpp>

#include <doctest/doctest.h>

#include <poll.h>

#include <raftkit/io/thread.hpp>

namespace giving_way_test {

using raftkit::milliseconds;
using serving::giving_way;

TEST_CASE("a thread that blocks signals is interrupted only while giving_way is in scope") {
    int slept[2] = {};
    raftkit::thread worker;
    const auto body = [](void* with) noexcept {
        int* const outcome = static_cast<int*>(with);
        {
            const giving_way meanwhile;
            outcome[0] = ::poll(nullptr, 0, 10'000);
        }
        outcome[1] = ::poll(nullptr, 0, 5);
    };
    REQUIRE(worker.start(body, slept));
    worker.join();
    CHECK(slept[0] == -1);
    CHECK(slept[1] == 0);
}

TEST_CASE("a yielding thread keeps at least a third of the time") {
    CHECK(giving_way::can_afford(milliseconds(1), {}));
    CHECK(giving_way::can_afford(milliseconds(80), milliseconds(40)));
    CHECK_FALSE(giving_way::can_afford(milliseconds(82), milliseconds(40)));
}

}  // namespace giving_way_test
