#include <raftkit/node/detail/apply/apply_pace.hpp>

#include <doctest/doctest.h>

namespace apply_pace_test {

using namespace raftkit;

struct paced_machine {
    explicit paced_machine(bool shares_work) : pace(shares_work) {}
    // Applies `batches` batches of a backlog, one in each step, and returns the size of the last.
    u64 apply(int batches, duration per_entry, duration per_batch = {}) {
        u64 entries = 0;
        for (; batches > 0; --batches) {
            pace.begin_step(now);
            entries = std::min(pace.batch_entries(), available);
            const duration took = per_batch + per_entry * static_cast<i64>(entries);
            now = now + took;
            pace.on_batch({entries, took}, milliseconds(5), may_grow);
            pace.end_step(now, false);
        }
        return entries;
    }
    duration cost() const { return pace.cost().time_for(1); }

    detail::apply_pace pace;
    u64 available = 512;  // The number of entries in each range.
    bool may_grow = true;
    instant now = instant{} + seconds(100);
};

TEST_CASE("the batches of a state machine that shares work take about 25 ms") {
    paced_machine machine(true);
    CHECK(machine.apply(10, milliseconds(2)) == 14);
    CHECK(machine.cost() > microseconds(1900));
    CHECK(machine.apply(10, microseconds(1)) == 512);
    machine.now = machine.now + seconds(1);
    CHECK(machine.apply(1, milliseconds(2)) == 1);
}

TEST_CASE("a fixed cost above the time for a batch does not keep batches small") {
    paced_machine machine(true);
    CHECK(machine.apply(6, microseconds(10), milliseconds(80)) == 512);
}

TEST_CASE("one costly command among cheap ones does not cause a much larger batch") {
    paced_machine machine(true);
    machine.apply(2, {}, milliseconds(200));
    CHECK(machine.pace.batch_entries() <= 8);
}

TEST_CASE("a fixed cost is charged to each entry only if a backlog comes in small batches") {
    paced_machine machine(true);
    machine.available = 1;
    machine.apply(20, {}, milliseconds(20));
    CHECK(machine.cost() < microseconds(100));
    machine.may_grow = false;
    machine.apply(3, {}, milliseconds(20));
    CHECK(machine.cost() == milliseconds(20));
}

TEST_CASE("a state machine that applies single commands gets costly ones in small batches") {
    paced_machine machine(false);
    CHECK(machine.apply(10, microseconds(1)) == 32);
    CHECK(machine.apply(3, milliseconds(1)) <= 2);
}

TEST_CASE("the limit on a batch of cheap commands does not shrink a follower's window") {
    paced_machine machine(false);
    machine.apply(10, microseconds(1));
    machine.apply(3, microseconds(2));  // The cost is now a sample of one entry.
    CHECK(machine.pace.window_entries() == 1024);
    machine.apply(3, milliseconds(2));
    CHECK(machine.pace.window_entries() < 100);
}

TEST_CASE("one slow step does not raise the cost of an entry, but three in a row do") {
    paced_machine machine(false);
    machine.apply(100, milliseconds(1));
    machine.apply(1, milliseconds(300));
    CHECK(machine.cost() == milliseconds(1));
    CHECK(machine.pace.window_entries() == 99);
    machine.apply(2, milliseconds(300));
    CHECK(machine.cost() == milliseconds(300));
}

}  // namespace apply_pace_test
