// Tests of how many bytes a log writes, and of the segments that it does not zero-fill.

#include <doctest/doctest.h>

#include "support/wal_damage.hpp"

using namespace wal_test;

namespace {

constexpr u64 stream_segment_bytes = 512U << 10;
constexpr u64 large_frame = 32U << 10, small_frame = 8U << 10;

struct streamed_log {
    explicit streamed_log(u64 alignment = 4096) {
        disk.direct_writes(alignment);
        REQUIRE(node.open());
        node.settle();
        disk.keep_trace(true);
    }
    static wal_options options() {
        wal_options made = small_options();
        made.segment_bytes = stream_segment_bytes;
        made.spare_segments = wal_options().spare_segments;
        return made;
    }
    // Commits one frame of exactly this size, and lets the background work keep up.
    void commit(u64 frame_bytes) {
        const u64 payload = frame_bytes - wal_disk::frame_header_bytes - record_header_bytes;
        node.ask(append(last() + 1, 1, 1, payload));
        REQUIRE(node.commit().upto.value == node.next_ticket);
        for (int step = 0; step < 4; ++step) {
            node.now = node.now + interval / 4;
            node.work_in_background(1);
        }
    }
    // Grows the log by `segments`, and returns the bytes written per byte of its frames.
    double grow(u64 segments, u64 frame_bytes) {
        const std::size_t from = disk.trace().size();
        const u64 bytes = segments * stream_segment_bytes;
        for (u64 frame = 0; frame < bytes / frame_bytes; ++frame) commit(frame_bytes);
        u64 written = 0;
        for (const auto& each : std::span(disk.trace()).subspan(from))
            written += each.call == disk_call::write ? each.bytes : 0;
        return static_cast<double>(written) / static_cast<double>(bytes);
    }
    void compact_all() { REQUIRE_FALSE(node.run(compact(last(), 1)).status); }
    u64 spares() { return node.wal().prepared_bytes() / stream_segment_bytes; }
    u64 last() const { return node.model.last().index.value; }
    wal_disk::segment_header newest() const {
        return *wal_disk::load_segment_header(disk.content(disk.paths().back()));
    }
    void check_recovery() {
        disk.power_cut({0, 0});
        process restarted(disk, options());
        const auto found = restarted.open();
        REQUIRE((found && !found->found));
        CHECK(found->last == node.model.last());
        CHECK(found->hard.term == node.model.hard.term);
    }

    sim_disk disk{1};
    process node{disk, options()};
    duration interval = milliseconds(20);
};

}  // namespace

TEST_CASE("a growing log writes large frames once") {
    for (const u64 alignment : {0U, 4096U}) {
        streamed_log log(alignment);
        log.grow(1, large_frame);
        EXPECT_MARK(wal_rotated_allocated, CHECK(log.grow(4, large_frame) < 1.05));
        log.check_recovery();
    }
}

TEST_CASE("a busy log reuses all segments that a compaction frees") {
    for (const u64 frame_bytes : {small_frame, large_frame}) {
        streamed_log log;
        log.interval = milliseconds(80);  // Small frames take 5 s to fill a segment.
        log.grow(14, frame_bytes);
        log.compact_all();
        const u64 created_or_shrunk = log.disk.count(disk_call::truncate);
        CHECK(log.grow(12, frame_bytes) < 1.1);  // A rotation writes five extra pages.
        CHECK(log.disk.count(disk_call::truncate) == created_or_shrunk);
        log.check_recovery();
    }
}

TEST_CASE("a slow log reuses all segments that a compaction frees") {
    streamed_log log;
    log.interval = milliseconds(400);  // An eighth of a segment takes 3.2 s.
    log.grow(14, small_frame);
    log.compact_all();
    CHECK(log.grow(10, small_frame) < 1.1);
    log.check_recovery();
}

TEST_CASE("the log keeps only the segments of its latest compaction") {
    streamed_log log;
    log.grow(14, small_frame);
    log.compact_all();
    log.grow(3, small_frame);
    REQUIRE(log.spares() >= 10);
    log.compact_all();
    log.grow(1, small_frame);
    CHECK(log.spares() <= 2 + 3);
}

TEST_CASE("release_spares() also releases the segments of a compaction that follows it") {
    streamed_log log;
    log.grow(14, small_frame);
    log.node.wal().release_spares(~u32{0});
    log.compact_all();
    log.grow(1, small_frame);
    CHECK(log.spares() <= 2);

    log.grow(14, small_frame);
    log.compact_all();
    log.grow(1, small_frame);
    CHECK(log.spares() >= 12);
}

TEST_CASE("a slow log releases its extra spares when the free space becomes scarce") {
    streamed_log log;
    log.interval = milliseconds(400);
    log.grow(14, small_frame);
    log.compact_all();
    log.grow(1, small_frame);
    REQUIRE(log.spares() >= 10);
    log.disk.set_capacity(log.disk.used_bytes() + 8 * stream_segment_bytes);
    for (int frame = 0; frame < 4; ++frame) log.commit(small_frame);
    CHECK(log.spares() <= 2);
}

TEST_CASE("extra spares take at most a quarter of the free space") {
    streamed_log log;
    log.grow(14, large_frame);
    log.disk.set_capacity(log.disk.used_bytes() + 33 * stream_segment_bytes);
    log.compact_all();
    log.grow(1, large_frame);
    CHECK(log.spares() <= 2 + 33 / 4);
}

TEST_CASE("small frames after a burst of large ones go into zero-filled blocks") {
    streamed_log log;
    log.grow(2, large_frame);
    REQUIRE_FALSE(log.newest().filled);
    log.node.settle();
    CHECK(log.grow(1, small_frame) > 1.5);
    CHECK(log.newest().filled);
    log.check_recovery();
}

TEST_CASE("a streaming log keeps its reserve for votes and a compaction when the disk fills up") {
    streamed_log log;
    log.grow(3, large_frame);
    log.disk.set_capacity(log.disk.used_bytes());
    const u64 before = log.last();
    while (log.node.wal().ready_for(large_frame)) log.commit(large_frame);
    CHECK(log.last() > before);
    for (u64 term = 2; term < 200; ++term) {
        const persisted done = log.node.run(vote(term, 1));
        REQUIRE(done.upto.value == log.node.next_ticket);
    }
    log.compact_all();
    CHECK_FALSE(log.disk.exists(wal_path(1)));
    log.check_recovery();
}

TEST_CASE("a streaming log uses a spare if it cannot allocate a segment") {
    streamed_log log;
    log.grow(2, large_frame);
    SUBCASE("the call is unsupported") { log.disk.fail(disk_call::truncate, 2, EOPNOTSUPP); }
    SUBCASE("free space is scarce") { log.disk.set_capacity(20 * stream_segment_bytes); }
    log.grow(1, large_frame);
    CHECK(log.newest().filled);
    log.check_recovery();
}

TEST_CASE("a rotation takes another file if its file is deleted just before the rename") {
    streamed_log log;
    const char* deleted = "/spare-";
    SUBCASE("an allocated file") {
        log.grow(2, large_frame);
        deleted = ".tmp";
    }
    SUBCASE("a spare") { log.interval = seconds(1); }
    log.disk.fail(disk_call::rename, 1, ENOENT, 2, deleted);
    log.grow(2, large_frame);
    log.check_recovery();
}

TEST_CASE("a log stops if no file keeps its name until the rotation") {
    streamed_log log;
    log.disk.fail(disk_call::rename, 1, ENOENT, 1000, "/spare-");
    log.node.ask(append(1, 1, 1, 2 * stream_segment_bytes));
    CHECK(log.node.commit().status.code == errc::io);
    CHECK(log.disk.count(disk_call::rename) < 50);
}

TEST_CASE("recovery distinguishes corruption from a torn write in an allocated segment") {
    streamed_log log;
    log.grow(2, large_frame);
    log.disk.power_cut({0, 0});
    REQUIRE_FALSE(log.newest().filled);
    const std::vector<frame_place> frames = frames_of(log.disk, 3);
    zero_sector(log.disk, wal_path(3), frames.back().offset + 512);
    SUBCASE("the last frame is torn") { check_last(log.disk, log.last() - 1); }
    SUBCASE("an earlier frame is corrupt") {
        zero_sector(log.disk, wal_path(3), frames.front().offset + 512);
        check_damage(log.disk, damaged_part::log, wal_path(3));
    }
}
