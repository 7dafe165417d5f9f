// Tests of the file store of a hosted group, which creates its directory on first use.

#include <doctest/doctest.h>

#include <snapshot/store_support.hpp>

namespace for_group_tests {

using namespace store_support;

constexpr identity replica{9, 17, {1}, 0x00ab'cdef'0123'0001};

struct host_disk : testing::sim_disk {
    explicit host_disk(u64 seed = 1) : sim_disk(seed) {
        auto access = files();
        REQUIRE(snapshot_disk::make_durable_directory(access, "snap"));
    }
    store open_group(const identity& who = replica) {
        store made = store::for_group("snap", files());
        REQUIRE(made.recover(who));
        return made;
    }
    std::vector<std::string> directories() { return *files().list("snap"); }
};

TEST_CASE("a group without snapshots has no directory, and opens with one call to the disk") {
    host_disk disk;
    const u64 calls = disk.calls();
    store group = disk.open_group();
    CHECK(disk.calls() == calls + 1);
    CHECK(indexes_of(group).empty());
    CHECK(group.free_bytes());
    CHECK(group.forget_staged());
    CHECK(group.remove(id_at(5)).why().code == errc::not_found);
    CHECK(disk.directories().empty());
}

TEST_CASE("a group's snapshots survive a repair, and are hidden from a new replica") {
    host_disk disk;
    store group = disk.open_group();
    REQUIRE(conform::save(group, captured_at(5), small, 64));
    CHECK(disk.directories() == std::vector<std::string>{"17-00abcdef0123"});
    CHECK(disk.files().list("snap/17-00abcdef0123")->size() == 1);  // There is no lock file.

    identity repaired = replica, replaced = replica;
    repaired.incarnation += 1;
    replaced.incarnation += 1U << 16U;
    store after_repair = disk.open_group(repaired), new_replica = disk.open_group(replaced);
    CHECK(indexes_of(after_repair) == std::vector<u64>{5});
    CHECK(indexes_of(new_replica).empty());
}

TEST_CASE("a group's first snapshot survives a power cut, even if a crash interrupted an attempt") {
    for (u64 crash_call = 1; crash_call <= 4; ++crash_call) {
        for (u64 seed = 0; seed < 8; ++seed) {
            CAPTURE(crash_call);
            host_disk disk(seed);
            store interrupted = disk.open_group();
            disk.crash_at(crash_call);
            CHECK_FALSE(conform::save(interrupted, captured_at(5), small, 64));
            disk.process_crash();

            store restarted = disk.open_group();
            REQUIRE(conform::save(restarted, captured_at(6), small, 64));
            disk.power_cut();
            store recovered = disk.open_group();
            CHECK(indexes_of(recovered) == std::vector<u64>{6});
        }
    }
}

}  // namespace for_group_tests
