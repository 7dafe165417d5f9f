// Tests of states that open() must not mistake for a new directory.

#include <doctest/doctest.h>

#include <support/wal_fixture.hpp>

using namespace wal_test;

TEST_CASE("a corrupt identity file is reported and not reinitialized, even if the log is empty") {
    sim_disk disk(1);
    {
        process node(disk);
        REQUIRE(node.open());
    }
    const std::string path = "/data/node.identity";
    const auto whole = disk.content(path);
    for (const std::size_t damaged : {std::size_t{0}, std::size_t{9}, whole.size() - 1}) {
        CAPTURE(damaged);
        auto file = disk.files().open(path, {true, false, false, false, 0600});
        REQUIRE(file);
        const std::byte wrong = whole[damaged] ^ std::byte{1};
        const byte_span piece(&wrong, 1);
        REQUIRE(disk.files().write_at(*file, damaged, std::span(&piece, 1)));
        const auto rotten = disk.content(path);
        process node(disk);
        const auto found = node.open();
        REQUIRE(found);
        REQUIRE(found->found);
        CHECK(found->found->part == damaged_part::hard_state);
        CHECK(found->found->file == path);
        CHECK(disk.content(path) == rotten);
    }
}
