#include <raftkit/base/detail/load/batch_overhead.hpp>

#include <doctest/doctest.h>

namespace batch_overhead_test {

using namespace raftkit;

struct disk {
    // Commits 12 batches, each of which is a tenth smaller than the one before.
    void commit_shrinking_batches(duration sync, duration per_unit) {
        for (int each = 0; each < 12; ++each, units -= units / 10) commit(sync, per_unit);
    }
    void commit(duration sync, duration per_unit) {
        overhead.add({units, sync + per_unit * static_cast<i64>(units)});
    }
    i64 allowance_ms() const { return overhead.allowance().ns / 1'000'000; }

    disk() {
        for (int each = 0; each < 30; ++each) commit({}, microseconds(80));
    }

    detail::batch_overhead overhead;
    u64 units = 1000;
};

TEST_CASE_FIXTURE(disk, "batches whose duration follows their size get no allowance") {
    commit_shrinking_batches({}, microseconds(80));
    CHECK(allowance_ms() == 0);
}

TEST_CASE_FIXTURE(disk, "batches that shrink without getting faster get an allowance") {
    commit_shrinking_batches(milliseconds(80), {});
    CHECK(allowance_ms() >= 80);
    CHECK(allowance_ms() <= 140);
    SUBCASE("it decays while they keep their size") {
        for (int each = 0; each < 200; ++each) commit(milliseconds(80), {});
        CHECK(allowance_ms() <= 10);
    }
    SUBCASE("a short round shows that it is too large") {
        overhead.limit_to(milliseconds(45));
        CHECK(allowance_ms() == 50);
        overhead.limit_to(seconds(1));
        CHECK(allowance_ms() == 50);
        overhead.limit_to(milliseconds(10));
        CHECK(allowance_ms() == 0);
    }
    SUBCASE("it ends when their duration follows their size again") {
        commit_shrinking_batches({}, microseconds(280));
        CHECK(allowance_ms() == 0);
    }
}

TEST_CASE("single slow commands get no allowance if their count is rounded either way") {
    detail::batch_overhead overhead;
    for (u64 each = 0; each < 100; ++each) overhead.add({each % 2, milliseconds(100)});
    CHECK(overhead.allowance() == duration{});
}

TEST_CASE_FIXTURE(disk, "the allowance for slow batches is bounded") {
    for (int each = 0; each < 30; ++each) commit(seconds(5), {});
    commit_shrinking_batches(seconds(5), {});
    CHECK(allowance_ms() >= 150);
    CHECK(allowance_ms() <= 200);
}

}  // namespace batch_overhead_test
