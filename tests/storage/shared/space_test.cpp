// A shared log with the default limits adapts to a small disk, which it shares with snapshots.

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>

#include <storage/shared/fixture.hpp>

namespace shared_log_space_test {

using namespace shared_log_fixture;

struct finite_host {
    static constexpr u64 segment_bytes = 32U << 10, disk_bytes = 16 * segment_bytes;
    static constexpr u32 entry_bytes = 2000;

    finite_host() {
        disk.set_capacity(disk_bytes);
        restart();
    }
    void restart() {
        groups.clear();
        wal_options files = small_segments();
        files.segment_bytes = segment_bytes;
        files.spare_segments = 2;
        REQUIRE(host.emplace(disk, shared_log_options{.read_bytes = read_bytes}, files).open());
        for (u64 id = 1; id <= 4; ++id) REQUIRE(groups.emplace_back(*host, id).open());
    }
    u64 free_bytes() { return *disk.files().free_bytes("/host"); }
    u64 last_of(const test_group& group) const {
        return host->log.find(group.id)->last.index.value;
    }
    // Lets time pass. A group compacts its log on request, if its snapshot would fit on the disk.
    void wait(int steps) {
        for (; steps != 0; --steps) {
            host->pass(milliseconds(100));
            // The simulated disk frees a deleted file only when its directory is synced.
            REQUIRE(disk.files().sync_directory("/host/log"));
            for (test_group& group : groups) {
                if (group.id != stalled && group.log.wants_compaction() &&
                    free_bytes() >= segment_bytes / 2)
                    group.log.compact(base_at(last_of(group), 1));
            }
        }
    }
    bool append(test_group& group) {
        const bool fits = group.log.ready_for(entry_bytes);
        if (fits) group.append(last_of(group) + 1, 1, 1, 7, entry_bytes);
        wait(1);
        return fits;
    }
    // Writes twice the size of the disk. Only the stalled group may reject an entry.
    void check_writes_continue(u64 free_min) {
        for (u64 count = 0; count < 2 * disk_bytes / entry_bytes; ++count) {
            test_group& group = groups[count % groups.size()];
            CAPTURE(count);
            REQUIRE((append(group) || group.id == stalled));
            REQUIRE(free_bytes() >= free_min);
        }
    }
    u64 largest_file_bytes() {
        u64 largest = 0;
        for (const std::string& path : disk.paths())
            largest = std::max<u64>(largest, disk.content(path).size());
        return largest;
    }
    // Writes ten segments of live entries, and then lets other files take all free space.
    void fill_disk() {
        disk.set_capacity(sim_disk::unlimited);
        for (u64 count = 0; count < 10 * segment_bytes / entry_bytes; ++count)
            REQUIRE(append(groups[count % groups.size()]));
        wait(10);
        disk.set_capacity(disk.used_bytes());
    }

    u32 read_bytes = 4096;
    sim_disk disk{1};
    std::optional<test_host> host;
    std::deque<test_group> groups;
    u64 stalled = 0;  // The id of a group that cannot compact its log.
};

TEST_CASE_FIXTURE(finite_host, "the log leaves a part of a small disk to snapshots") {
    check_writes_continue(disk_bytes / 4);
}

TEST_CASE_FIXTURE(finite_host,
                  "a group that cannot compact does not take the disk from the others") {
    stalled = 1;
    while (append(groups[0])) REQUIRE(last_of(groups[0]) * entry_bytes < disk_bytes / 2);
    check_writes_continue(segment_bytes / 2);
    const u64 last = last_of(groups[0]);
    CHECK(groups[0].marks(1, last) == std::vector<u8>(last, 7));
}

TEST_CASE_FIXTURE(finite_host,
                  "reclaim copies less than a segment at once, however large a read is") {
    read_bytes = shared_log_options{}.read_bytes;
    restart();
    stalled = 1;
    while (append(groups[0])) REQUIRE(last_of(groups[0]) * entry_bytes < disk_bytes / 5);
    check_writes_continue(segment_bytes);
    const auto counted = host->log.counters();
    CHECK(counted.copied_bytes < counted.reclaim_reads * segment_bytes / 3);
}

TEST_CASE_FIXTURE(finite_host, "a copy that is larger than a segment gets the space of a spare") {
    wait(10);
    stalled = 1;
    groups[0].append(1, 1, 25, 7, entry_bytes);
    wait(10);
    groups[1].append(1, 1, 12, 7, entry_bytes);
    wait(10);
    disk.set_capacity(disk.used_bytes() + segment_bytes * 3 / 2);
    groups[1].log.compact(base_at(12, 1));
    wait(30);
    CHECK(host->log.counters().copied_bytes > 25 * entry_bytes);
    CHECK(append(groups[1]));
}

TEST_CASE_FIXTURE(finite_host,
                  "small batches fit although one group holds two thirds of the capacity") {
    stalled = 1;
    for (u64 index = 1; index <= 96; index += 12) {
        groups[0].append(index, 1, 12, 7, entry_bytes);
        wait(2);
    }
    CHECK(groups[1].log.ready_for(6 * entry_bytes));
    CHECK_FALSE(groups[0].log.ready_for(entry_bytes));
}

TEST_CASE_FIXTURE(finite_host, "reclaim can copy the largest batch that the log accepts") {
    wait(10);
    u32 count = 0;
    while (groups[0].log.ready_despite_budget((count + 1) * entry_bytes)) ++count;
    CHECK(count * entry_bytes > disk_bytes / 6);
    CHECK_FALSE(groups[0].log.exceeds_capacity(count * entry_bytes));
    CHECK(groups[0].log.exceeds_capacity(disk_bytes / 4));
    stalled = 1;
    groups[0].append(1, 1, count, 7, entry_bytes);
    // The log may reject an entry while both the batch and its copy are on the disk.
    for (u64 written = 0; written < 2 * disk_bytes; written += entry_bytes) {
        for (int attempts = 1; !append(groups[1]); ++attempts) REQUIRE(attempts < 4);
    }
}

TEST_CASE_FIXTURE(finite_host, "a large batch waits until reclaim has freed its space") {
    wait(10);
    constexpr u64 large = 3 * segment_bytes;
    test_group& group = groups[0];
    for (u64 index = 1; group.log.ready_despite_budget(large); ++index) {
        group.append(index, 1, 1, 7, entry_bytes);
        group.log.compact(base_at(index, 1));
    }
    CHECK(group.log.ready_for(entry_bytes));
    wait(10);
    CHECK(group.log.ready_for(large));
}

TEST_CASE_FIXTURE(finite_host, "the log reserves space for the copy of a large batch") {
    wait(10);
    stalled = 1;
    groups[0].append(1, 1, 40, 7, entry_bytes);
    wait(10);
    test_group& group = groups[1];
    for (u64 index = 1; group.log.ready_for(entry_bytes); ++index) {
        group.append(index, 1, 1, 7, entry_bytes);
        group.log.compact(base_at(index, 1));
    }
    CHECK(host->log.counters().log_bytes + 40 * entry_bytes < disk_bytes / 2);
}

TEST_CASE_FIXTURE(finite_host, "entries that bypass the budget do not wait for a blocked reclaim") {
    wait(10);
    stalled = 1;
    groups[1].append(1, 1, 1, 7, entry_bytes);
    groups[0].append(1, 1, 70, 7, entry_bytes);
    wait(10);
    disk.set_capacity(disk.used_bytes() + segment_bytes * 2);
    groups[1].append(2, 1, 12, 7, entry_bytes);
    groups[1].log.compact(base_at(13, 1));
    wait(30);
    REQUIRE(host->log.counters().copied_bytes < segment_bytes);
    CHECK_FALSE(groups[1].log.ready_for(entry_bytes));
    CHECK(groups[1].log.ready_despite_budget(entry_bytes));
}

TEST_CASE_FIXTURE(finite_host, "a large commit of small records uses ordinary segments") {
    wait(10);
    for (test_group& group : groups) group.append(1, 1, 6, 7, entry_bytes);
    host->pass(milliseconds(100));
    for (test_group& group : groups) CHECK(group.is_acknowledged());
    CHECK(largest_file_bytes() == segment_bytes);
}

TEST_CASE_FIXTURE(finite_host, "a burst that outruns reclaim leaves space for snapshots") {
    wait(10);
    test_group& group = groups[0];
    for (u64 index = 1; group.log.ready_for(entry_bytes); ++index) {
        group.append(index, 1, 1, 7, entry_bytes);
        group.log.compact(base_at(index, 1));
    }
    CHECK(host->log.counters().log_bytes < disk_bytes * 2 / 3);
    CHECK_FALSE(group.log.ready_despite_budget(entry_bytes));
    wait(10);
    CHECK(group.log.ready_for(entry_bytes));
}

TEST_CASE_FIXTURE(finite_host, "large batches of many groups do not fill the disk") {
    for (u64 id = 5; id <= 20; ++id) REQUIRE(groups.emplace_back(*host, id).open());
    wait(10);
    for (test_group& group : groups) {
        if (group.log.ready_for(16 * entry_bytes)) group.append(1, 1, 16, 7, entry_bytes);
    }
    CHECK(host->log.counters().live_bytes > disk_bytes / 5);
    CHECK(host->log.counters().live_bytes < disk_bytes * 2 / 3);
    wait(20);
    CHECK(groups.back().log.ready_for(20 * entry_bytes));
}

TEST_CASE_FIXTURE(finite_host,
                  "a commit that is larger than a segment gets the space of the spares") {
    wait(10);
    groups[0].append(1, 1, 18, 7, entry_bytes);
    disk.set_capacity(disk.used_bytes());
    wait(20);
    CHECK(groups[0].is_acknowledged());
}

TEST_CASE_FIXTURE(finite_host, "the log gives up a spare when other files fill the disk") {
    fill_disk();
    wait(50);
    check_writes_continue(segment_bytes);
}

TEST_CASE_FIXTURE(finite_host,
                  "the log gives up its last spare only when it opens on a full disk") {
    fill_disk();
    groups.clear();
    wait(10);
    disk.set_capacity(disk.used_bytes());
    wait(10);
    disk.set_capacity(disk.used_bytes());
    const auto is_spare = [](const std::string& path) {
        return path.starts_with("host/log/spare-");
    };
    CHECK(std::ranges::count_if(disk.paths(), is_spare) == 1);
    restart();
    wait(1);
    CHECK(std::ranges::count_if(disk.paths(), is_spare) == 0);
    CHECK(free_bytes() >= segment_bytes);
    wait(50);
    check_writes_continue(segment_bytes);
}

TEST_CASE("a growing shared log writes the entries of large commits once") {
    constexpr u32 entry_bytes = 60'000;
    sim_disk disk(1);
    wal_options files = small_segments();
    files.segment_bytes = 512U << 10;
    files.spare_segments = wal_options().spare_segments;
    test_host host(disk, {}, files);
    REQUIRE(host.open());
    test_group group(host, 1);
    REQUIRE(group.open());
    for (u64 index = 1; index <= 60; ++index) {
        disk.keep_trace(index > 20);
        group.append(index, 1, 1, 7, entry_bytes);
        for (int step = 0; step < 4; ++step) host.pass(milliseconds(5));
        REQUIRE(group.is_acknowledged());
    }
    u64 written = 0;
    for (const auto& each : disk.trace())
        written += each.call == testing::disk_call::write ? each.bytes : 0;
    CHECK(written > 40 * entry_bytes);
    CHECK(written < 44 * entry_bytes);
}

}  // namespace shared_log_space_test
