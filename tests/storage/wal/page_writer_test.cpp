// Tests of direct writes, which bypass the page cache. They write whole pages, and produce the same
// log as buffered writes.

#include <raftkit/storage/wal/page_writer.hpp>

#include <doctest/doctest.h>

#include <raftkit/base/prng.hpp>

#include "support/wal_damage.hpp"

using namespace wal_test;

namespace {

using write_mode = wal_options::write_mode;

// Writes frames of random sizes across several restarts and segments.
log_model write_random_frames(sim_disk& disk, const wal_options& options, u64 seed) {
    prng dice(seed);
    log_model written;
    for (int life = 0; life < 3; ++life) {
        process node(disk, options);
        REQUIRE(node.open());
        node.model = written;
        for (int frame = 0; frame < 25; ++frame) {
            const auto payload = static_cast<std::size_t>(dice.below(dice.below(2) ? 700 : 9000));
            const u64 next = node.model.last().index.value + 1;
            REQUIRE_FALSE(node.run(append(next, 1, 1, payload)).status);
            if (dice.below(3) == 0) node.settle();
        }
        written = node.model;
        disk.power_cut({0, 0});
    }
    return written;
}

void check_recovers(sim_disk& disk, const wal_options& options, const log_model& written) {
    process node(disk, options);
    const auto found = node.open();
    REQUIRE((found && !found->found));
    const auto seen = node.read_back(*found);
    CHECK((seen && seen->same(written)));
}

// Opens a log and writes until it has rotated into a spare (a segment file prepared in advance).
void rotate_into_spare(process& node) {
    REQUIRE(node.open());
    node.settle();
    for (const step& each : rotated) REQUIRE_FALSE(node.run(each).status);
}

}  // namespace

TEST_CASE("a log written with direct writes reads back intact, and the disk rejects no write") {
    for (u64 seed = 1; seed <= 10; ++seed) {
        CAPTURE(seed);
        sim_disk disk(seed);
        disk.direct_writes(4096);
        const u64 refused = RAFTKIT_MARK_HITS(wal_direct_refused);
        log_model written;
        EXPECT_MARK(wal_direct_write, written = write_random_frames(disk, busy_options(), seed));
        CHECK(RAFTKIT_MARK_HITS(wal_direct_refused) == refused);
        wal_options buffered = busy_options();
        buffered.writes = write_mode::buffered;
        check_recovers(disk, buffered, written);
    }
}

TEST_CASE("the log falls back to the page cache if the disk rejects direct writes") {
    sim_disk disk(1);
    disk.direct_writes(1u << 16);
    log_model written;
    EXPECT_MARK(wal_direct_refused, written = write_random_frames(disk, busy_options(), 1));
    check_recovers(disk, busy_options(), written);
}

TEST_CASE("the write mode depends on the file system unless the option overrides it") {
    struct row {
        write_mode mode;
        wal_sync sync;
        bool suits, direct;
    };
    for (const row each : {row{write_mode::automatic, wal_sync::data, true, true},
                           row{write_mode::automatic, wal_sync::data, false, false},
                           row{write_mode::automatic, wal_sync::none_unsafe, true, false},
                           row{write_mode::direct, wal_sync::data, false, true},
                           row{write_mode::buffered, wal_sync::data, true, false}}) {
        sim_disk disk(1);
        disk.direct_writes(each.suits ? 4096 : 0);
        wal_options options = small_options();
        options.writes = each.mode;
        options.sync = each.sync;
        const u64 before = RAFTKIT_MARK_HITS(wal_direct_write);
        process node(disk, options);
        rotate_into_spare(node);
        CHECK((RAFTKIT_MARK_HITS(wal_direct_write) > before) == each.direct);
    }
}

TEST_CASE("a frame that is larger than the buffer is written in parts") {
    sim_disk disk(1);
    disk.direct_writes(4096);
    wal_options options = small_options();
    options.segment_bytes = 3u << 20;
    log_model written;
    {
        process node(disk, options);
        REQUIRE(node.open());
        node.settle();
        for (const step& each : {append(1, 1, 1, 3'000'000), append(2, 1, 1, 200'000),
                                 append(3, 1, 3, 800'001), append(6, 1)}) {
            REQUIRE_FALSE(node.run(each).status);
        }
        written = node.model;
        disk.power_cut({0, 0});
    }
    CHECK(frames_of(disk, 2).size() == 3);
    process node(disk, options);
    const auto found = node.open();
    REQUIRE((found && !found->found));
    CHECK(found->last == written.last());
}

TEST_CASE("the duration of a direct write counts as sync time, which the adaptive runner uses") {
    // Each call to the disk takes 10 ms.
    struct disk_clock {
        const sim_disk* disk;
        instant now() const noexcept { return instant{} + milliseconds(10 * i64(disk->calls())); }
    };
    sim_disk disk(1);
    disk.direct_writes(4096);
    {
        process node(disk);
        rotate_into_spare(node);
    }
    const wal_options options = small_options();
    mailbox box;
    wal_engine<sim_files, disk_clock> engine(disk.files(), options, {&disk}, 1);
    REQUIRE(engine.open(who, {&box}, {}));
    const hard_state hard{{9}, {1}, {}};
    persist_batch batch;
    batch.id = {1};
    batch.hard = &hard;
    engine.enqueue(batch);
    CHECK(engine.commit_group().sync == milliseconds(20));
}

TEST_CASE("with direct writes, a mark is written after 2 ms of idleness") {
    sim_disk disk(1);
    disk.direct_writes(4096);
    process node(disk);
    rotate_into_spare(node);
    const auto marked = [&] {
        return frames_of(disk, 2).back().header.kind == wal_disk::frame_kind::mark;
    };
    CHECK_FALSE(marked());
    const instant due = node.wal().runner().idle(node.now);
    CHECK(due == node.now + milliseconds(2));
    node.now = due;
    (void)node.wal().runner().idle(node.now);
    CHECK(marked());
}
