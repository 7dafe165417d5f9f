// The shared log keeps its size bounded, and loses nothing while it moves live data.

#include <doctest/doctest.h>

#include <storage/shared/fixture.hpp>

namespace shared_log_reclaim_test {

using namespace shared_log_fixture;
using marks = std::vector<u8>;

struct reclaiming_host {
    void start(const shared_log_options& options = small_limits()) {
        REQUIRE(host.emplace(disk, options).open());
    }
    test_group& open(u64 id) {
        test_group& group = groups.emplace_back(*host, id);
        const result<recovered_log> found = group.open();
        REQUIRE(found);
        REQUIRE(!found->found);
        return group;
    }
    void cut_power_and_restart() {
        disk.crash_at(1);
        groups.clear();
        host.reset();
        disk.power_cut({.survive_per_million = 0});
        disk.set_capacity(sim_disk::unlimited);
        disk.clear_faults();
        start();
    }
    // Writes dead bytes until reclaim has queued its first read.
    void run_until_reclaim_reads(test_group& other) {
        for (u64 index = 1; host->log.counters().reclaim_reads == 0; ++index) {
            REQUIRE(index < 100);
            other.append(index, 1, 1, 0, 1000);
            other.log.compact(base_at(index, 1));
            host->work();
            host->turn();
        }
    }
    hosting::shared_log_counters counters() const { return host->log.counters(); }

    sim_disk disk{1};
    std::optional<test_host> host;
    std::deque<test_group> groups;
};

// scenario L154
TEST_CASE_FIXTURE(reclaiming_host, "the log keeps its bound although one group never compacts") {
    start();
    test_group &pinned = open(1), &other = open(2);
    marks expected;
    write_garbage(*host, other, 1);
    const u64 before = counters().log_bytes;
    write_garbage(*host, other, 1);
    const u64 written = (counters().log_bytes - before) * 8 * 60;
    for (u8 round = 1; round <= 60; ++round) {
        pinned.append(round, 1, 1, round, 200);
        expected.push_back(round);
        write_garbage(*host, other, 8);
        const u64 bound = std::max(small_limits().reclaim_bytes_min, 3 * counters().live_bytes);
        REQUIRE(counters().log_bytes <= bound);
        REQUIRE(counters().file_bytes <= bound * 3 / 2 + 3 * small_segments().segment_bytes);
    }
    CHECK(counters().copied_bytes < written / 2);
    cut_power_and_restart();
    CHECK(open(1).marks(1, 60) == expected);
}

TEST_CASE_FIXTURE(reclaiming_host, "reclaim drops a dead part of the log without reading it") {
    start();
    write_garbage(*host, open(1), 100);
    CHECK(counters().compactions > 0);
    CHECK(counters().log_bytes < 8000);
    CHECK(counters().reclaim_reads == 0);
}

TEST_CASE_FIXTURE(reclaiming_host, "reclaim ends even if its own records exceed the limits") {
    shared_log_options options = small_limits();
    options.reclaim_bytes_min = options.read_bytes = 1;
    start(options);
    test_group& group = open(1);
    for (u64 index = 1; index <= 10; ++index) group.append(index, 1, 1, 1);
    write_garbage(*host, open(2), 10);
    CHECK(counters().copied_records > 0);
    for (int seconds_idle = 0; seconds_idle < 3; ++seconds_idle) REQUIRE(host->pass(seconds(1)));
    CHECK(host->log.advance(host->thread.now) == never);
}

TEST_CASE_FIXTURE(reclaiming_host, "reclaim keeps the newest vote of a closed group") {
    start();
    test_group& voter = open(1);
    voter.append(1, 1, 1, 7);
    voter.vote(5, 3);
    voter.log.close();
    write_garbage(*host, open(2), 60);
    REQUIRE(!disk.exists("/host/log/wal-0000000000000001.log"));
    cut_power_and_restart();
    CHECK(open(1).hard == hard_state{{5}, {3}, {}});
}

TEST_CASE_FIXTURE(reclaiming_host,
                  "reclaim does not revive entries that are truncated as it reads") {
    start();
    test_group& group = open(1);
    group.append(1, 1, 4, 7);
    run_until_reclaim_reads(open(2));
    host->work();
    marks expected{8};
    SUBCASE("some of the entries") { expected = {7, 7, 8}; }
    SUBCASE("all of the entries") {}
    group.append(expected.size(), 2, 1, 8);
    host->settle();
    CHECK(group.marks(1, expected.size()) == expected);
    cut_power_and_restart();
    CHECK(host->log.find(1)->last == log_id{{expected.size()}, {2}});
    CHECK(open(1).marks(1, expected.size()) == expected);
}

TEST_CASE_FIXTURE(reclaiming_host, "a load finds entries that reclaim moves while it waits") {
    start();
    test_group& group = open(1);
    group.append(1, 1, 2, 7);
    run_until_reclaim_reads(open(2));
    const loaded answer = group.load(1, 2);
    CHECK(counters().copied_records > 0);
    REQUIRE(!answer.status);
    CHECK(answer.entries.at(0).view().count == 2);
    CHECK(counters().sweep_reads == 1);
}

TEST_CASE_FIXTURE(reclaiming_host, "a compaction does not overtake copies that wait for space") {
    start();
    open(1).append(1, 1, 4, 7, 500);
    run_until_reclaim_reads(open(2));
    host->work();
    host->turn();
    REQUIRE(counters().copied_records > 0);
    // The commit of the copies finds no space. Later, there is space for only one more write.
    disk.fail(testing::disk_call::write, 1, ENOSPC);
    host->step();
    disk.fail(testing::disk_call::write, 2, ENOSPC, 1000);
    host->pass(milliseconds(200));
    REQUIRE(!host->log.failure());
    cut_power_and_restart();
    CHECK(open(1).marks(1, 4) == marks{7, 7, 7, 7});
}

TEST_CASE_FIXTURE(reclaiming_host, "on a full disk, groups can vote and reclaim makes room") {
    disk.set_capacity(100U << 10);
    shared_log_options options = small_limits();
    options.reclaim_bytes_min = u64{1} << 30;
    start(options);
    open(1).append(1, 1, 1, 7);
    test_group& group = open(2);
    u64 last = 0;
    for (int round = 0; round < 4; ++round) {
        CAPTURE(round);
        const u64 before = last;
        while (group.log.ready_despite_budget(1000)) {
            REQUIRE(last < before + 100);
            group.append(++last, 1, 1, 0, 1000);
            host->pass(milliseconds(200));
        }
        CHECK(last > before + 10);
        CHECK(counters().disk_rejections == static_cast<u64>(round) + 1);
        group.vote(group.hard.term.value + 1, 3);
        group.log.compact(base_at(last, 1));
        for (int i = 0; i < 5; ++i) host->pass(milliseconds(200));
        REQUIRE(disk.files().sync_directory("/host/log"));  // Frees the deleted segments.
        CHECK(group.is_acknowledged());
    }
    cut_power_and_restart();
    CHECK(open(1).marks(1, 1) == marks{7});
}

// Two groups on a disk with space for eight segments. They ignore the budget, which would keep them
// from filling the disk.
struct small_disk : reclaiming_host {
    explicit small_disk(u64 reclaim_bytes_min = u64{1} << 30) {
        disk.set_capacity(8 * segment_bytes);
        shared_log_options options = small_limits();
        options.reclaim_bytes_min = reclaim_bytes_min;
        wal_options files = small_segments();
        files.segment_bytes = segment_bytes;
        REQUIRE(host.emplace(disk, options, files).open());
        older = &open(1);
        newer = &open(2);
    }
    u64 last_of(const test_group& group) const {
        return host->log.find(group.id)->last.index.value;
    }
    void append(test_group& group, u64 count) {
        for (; count != 0; --count) {
            group.append(last_of(group) + 1, 1, 1, 7, entry_bytes);
            host->pass(milliseconds(200));
        }
    }
    void compact(test_group& group) { group.log.compact(base_at(last_of(group), 1)); }
    void wait() {
        for (int i = 0; i < 10; ++i) host->pass(milliseconds(200));
        // The simulated disk frees a deleted file only when its directory is synced.
        REQUIRE(disk.files().sync_directory("/host/log"));
    }
    bool accepts_entries() const { return newer->log.ready_despite_budget(entry_bytes); }
    // Appends to `newer` until the disk is still full after a pause. Returns the number of entries.
    u64 fill_log() {
        const u64 before = last_of(*newer);
        for (; accepts_entries(); wait()) {
            while (accepts_entries()) append(*newer, 1);
        }
        return last_of(*newer) - before;
    }
    // Appends `count` entries, of which `newer` gets one in every `period` and `older` the others.
    void interleave(u64 count, u64 period) {
        for (u64 i = 1; i <= count; ++i) append(i % period == 0 ? *newer : *older, 1);
    }
    // Appends and discards entries of `newer` until reclaim has copied `count` entries and paused.
    void pause_reclaim_after(u64 count) {
        while (counters().copied_bytes < count * entry_bytes) {
            REQUIRE(last_of(*newer) < 200);
            append(*newer, 1);
            compact(*newer);
        }
        wait();
    }
    void leave_free(u64 bytes) { disk.set_capacity(disk.used_bytes() + bytes); }
    // Uses up the free space, and then most of the spare in one commit.
    void fill_suddenly() {
        leave_free(0);
        for (const std::string newest = segments_on(disk).back();
             segments_on(disk).back() == newest;) {
            REQUIRE(last_of(*newer) < 300);
            newer->append(last_of(*newer) + 1, 1, 9, 7, entry_bytes);
            host->settle();
        }
    }

    static constexpr u32 entry_bytes = 20'000, entries_per_segment = 12;
    static constexpr u64 segment_bytes = 256U << 10;
    test_group *older = nullptr, *newer = nullptr;
};

TEST_CASE_FIXTURE(small_disk, "reclaim leaves the reserve to votes if its copies would not fit") {
    append(*older, 2 * entries_per_segment);
    fill_log();
    leave_free(0);
    compact(*newer);
    wait();
    for (u64 term = 2; term < 20; ++term) {
        older->vote(term, 3);
        wait();
        REQUIRE(older->is_acknowledged());
    }
    CHECK(!accepts_entries());

    leave_free(2 * segment_bytes);
    wait();
    CHECK(fill_log() > 4 * entries_per_segment);
}

TEST_CASE("reclaim leaves the reserve to votes if the disk has filled up during its pause") {
    small_disk site(3 * small_disk::segment_bytes);
    site.disk.set_capacity(sim_disk::unlimited);
    site.interleave(24, 2);
    site.pause_reclaim_after(1);
    site.fill_suddenly();
    site.compact(*site.newer);
    site.wait();
    site.older->vote(2, 3);
    site.wait();
    CHECK(site.older->is_acknowledged());
}

TEST_CASE("after a pause, reclaim frees its segment on a full disk if the remaining copies fit") {
    small_disk site(3 * small_disk::segment_bytes);
    site.disk.set_capacity(sim_disk::unlimited);
    site.interleave(24, 2);
    site.pause_reclaim_after(5);
    const std::string oldest = segments_on(site.disk).front();
    site.fill_suddenly();
    site.compact(*site.newer);
    site.wait();
    CHECK(!site.disk.exists(oldest));
}

TEST_CASE_FIXTURE(small_disk, "on a full disk, reclaim frees segments that are half live") {
    while (accepts_entries()) append(last_of(*older) < last_of(*newer) ? *older : *newer, 1);
    compact(*newer);
    wait();
    CHECK(fill_log() > entries_per_segment);
    CHECK(older->marks(1, last_of(*older)) == marks(last_of(*older), 7));
}

TEST_CASE_FIXTURE(small_disk, "discarding entries frees a full disk before a write is rejected") {
    append(*older, 2 * entries_per_segment);
    append(*newer, entries_per_segment * 3 / 2 + 4);
    leave_free(0);
    const u64 before = counters().file_bytes;
    removal done;
    SUBCASE("by a compaction") { compact(*older); }
    SUBCASE("by a removal") {
        older->log.close();
        REQUIRE(host->log.remove(1, done));
    }
    wait();
    CHECK(counters().disk_rejections == 0);
    CHECK(counters().file_bytes < before);
}

TEST_CASE_FIXTURE(reclaiming_host,
                  "a group keeps its share of a budget that a closed or stuck group exceeds") {
    shared_log_options options = small_limits();
    options.live_bytes_max = 10'000;
    start(options);
    test_group &largest = open(1), &group = open(2);
    largest.append(1, 1, 30, 1, 1000);
    SUBCASE("closed") { largest.log.close(); }
    SUBCASE("open, but unable to compact") {}
    for (u64 last = 0, round = 1; round <= 3; ++round) {
        while (last < 100 && group.log.ready_for(1000)) group.append(++last, 1, 1, 1, 1000);
        CHECK(last == 5 * round);
        host->pass(seconds(1));
        CHECK(group.log.wants_compaction());
        group.log.compact(base_at(last, 1));
        host->pass(seconds(1));
    }
}

TEST_CASE_FIXTURE(reclaiming_host,
                  "the budget first requests snapshots, and then rejects entries") {
    shared_log_options options = small_limits();
    options.live_bytes_max = 30'000;
    start(options);
    test_group &large = open(1), &medium = open(2), &small = open(3);
    large.append(1, 1, 20, 1, 1000);
    medium.append(1, 1, 6, 1, 1000);
    small.append(1, 1, 1, 1);
    host->pass(seconds(1));
    CHECK(!large.log.wants_compaction());

    large.append(21, 1, 5, 1, 1000);
    host->pass(seconds(1));
    CHECK(large.log.wants_compaction());
    CHECK(large.box.take_wake());
    CHECK(!medium.log.wants_compaction());
    CHECK(large.log.ready_for(100));

    large.append(26, 1, 30, 1, 1000);
    CHECK(!large.log.ready_for(100));
    CHECK(medium.log.ready_for(100));
    CHECK(small.log.ready_for(100));

    large.log.compact(base_at(55, 1));
    host->pass(seconds(1));
    CHECK(!large.log.wants_compaction());
    CHECK(large.log.ready_for(100));
    CHECK(counters().snapshots_requested == 1);
    CHECK(counters().budget_rejections == 1);
}

TEST_CASE_FIXTURE(reclaiming_host, "all groups reject entries while reclaim is a budget behind") {
    shared_log_options options = small_limits();
    options.live_bytes_max = 10'000;
    start(options);
    test_group &idle = open(1), &busy = open(2);
    for (u64 index = 1; busy.log.ready_for(1000); ++index) {
        REQUIRE(index < 100);
        busy.append(index, 1, 1, 0, 1000);
        busy.log.compact(base_at(index, 1));
    }
    CHECK(counters().log_bytes > 4 * options.live_bytes_max);
    CHECK(!idle.log.ready_for(100));
    host->settle();
    CHECK(idle.log.ready_for(100));
}

}  // namespace shared_log_reclaim_test
