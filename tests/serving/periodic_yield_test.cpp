// Tests of periodic_yield, which interrupts a long computation so that other threads can run, at a
// bounded cost.
#include <serving/security/periodic_yield.hpp>

#include <doctest/doctest.h>

#include <poll.h>

#include <raftkit/io/thread.hpp>

namespace periodic_yield_test {

using raftkit::milliseconds;
using serving::periodic_yield;

TEST_CASE("a thread that blocks signals is interrupted only while periodic_yield is in scope") {
    int slept[2] = {};
    raftkit::thread worker;
    const auto body = [](void* with) noexcept {
        int* const outcome = static_cast<int*>(with);
        {
            const periodic_yield meanwhile;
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
    CHECK(periodic_yield::should_yield(milliseconds(1), {}));
    CHECK(periodic_yield::should_yield(milliseconds(80), milliseconds(40)));
    CHECK_FALSE(periodic_yield::should_yield(milliseconds(82), milliseconds(40)));
}

}  // namespace periodic_yield_test
