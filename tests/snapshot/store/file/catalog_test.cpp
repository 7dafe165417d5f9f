// Tests that the file store's catalog follows the disk, and bounds its quarantined copies.

#include <doctest/doctest.h>

#include <algorithm>

#include "snapshot/store_support.hpp"

using namespace raftkit;
using namespace store_support;

TEST_CASE("a deleted snapshot leaves the list, also if the whole store was deleted") {
    testing::sim_disk disk{1};
    auto files = disk.files();
    saved(disk, {10, 20});
    store catalog = opened(disk);
    REQUIRE(snapshot_disk::remove_tree(files, directory_of(20)));
    CHECK(indexes_of(catalog) == std::vector<u64>{10});
    REQUIRE(snapshot_disk::remove_tree(files, "snap"));
    CHECK(catalog.quarantine(id_at(10)).why().code == errc::not_found);
    CHECK(indexes_of(catalog).empty());
    CHECK(conform::save(catalog, captured_at(30), small, 64));
    CHECK(indexes_of(catalog) == std::vector<u64>{30});
}

TEST_CASE("the store keeps only the last rejected transfer, and every quarantined save") {
    testing::sim_disk disk{1};
    saved(disk, {10});
    store catalog = opened(disk);
    REQUIRE(catalog.quarantine(id_at(10)));
    for (const u64 index : {20U, 20U, 30U}) {
        auto writer = catalog.create(described_at(index));
        REQUIRE(writer);
        for (u32 section = 0; section < small.size(); ++section)
            REQUIRE(writer->write({section, 0, buffer::copy_of(small[section]), true, false}));
        REQUIRE(writer->publish());
        REQUIRE(catalog.quarantine(id_at(index)));
    }
    const auto is_kept = [&](u64 index) {
        return bool(disk.files().list(directory_of(index) + ".corrupt"));
    };
    CHECK((is_kept(10) && !is_kept(20) && is_kept(30)));
    const std::vector<std::string> names = disk.files().list("snap").value();
    CHECK(std::ranges::count_if(names,
                                [](const auto& name) { return name.starts_with("snap-"); }) == 2);
}

TEST_CASE("a snapshot that is quarantined or deleted supersedes nothing") {
    testing::sim_disk disk{1};
    saved(disk, {10, 20, 30, 40});
    store catalog = opened(disk);
    REQUIRE((catalog.quarantine(id_at(10)) && catalog.quarantine(id_at(40))));
    auto files = disk.files();
    REQUIRE(snapshot_disk::remove_tree(files, directory_of(30)));
    for (const u64 gone : {30U, 40U}) {
        CHECK(catalog.prune_quarantine(id_at(gone), 0).why().code == errc::no_space);
        CHECK(files.list(directory_of(10) + ".corrupt"));
    }
    CHECK(catalog.prune_quarantine(id_at(20), 0).why().code == errc::no_space);
    CHECK_FALSE(files.list(directory_of(10) + ".corrupt"));
    CHECK(files.list(directory_of(40) + ".corrupt"));
}
