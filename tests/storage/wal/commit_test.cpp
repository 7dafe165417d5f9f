// Tests of the files that a batch leaves on disk and the space that it frees.

#include <doctest/doctest.h>

#include <support/wal_fixture.hpp>

using namespace wal_test;

TEST_CASE("a reset frees the segments of the old log immediately") {
    sim_disk disk(1);
    process node(disk);
    REQUIRE(node.open());
    node.settle();
    for (u64 index = 1; index <= 40; ++index) node.run(append(index, 1, 1, 2000));
    const auto segments = [&] {
        u32 found = 0;
        for (u64 seq = 1; seq <= 20; ++seq) found += bool(disk.files().open(wal_path(seq), {}));
        return found;
    };
    REQUIRE(segments() > 3);
    REQUIRE_FALSE(node.run(reset(100, 2)).status);
    CHECK(segments() == 1);
    node.settle();
    CHECK(node.load(41, 41).status.code == errc::compacted);
}
