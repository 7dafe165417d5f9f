// Tests of a log under heavy write load, which rotates and retires segments in the background. Also
// tests recovery when the newest segment was named in advance but never started (row 7 of the
// recovery table in storage/wal/README.md).

#include <raftkit/storage/wal/successor.hpp>

#include <doctest/doctest.h>

#include <thread>

#include "support/wal_damage.hpp"

using namespace wal_test;

namespace {

bool has_placeholder(const sim_disk& disk) {
    for (const std::string& path : disk.paths()) {
        const auto header = wal_disk::load_segment_header(disk.content(path));
        if (path.find("/wal-") != std::string::npos && header && header->is_placeholder())
            return true;
    }
    return false;
}

// A log whose spare segment files are already prepared. Its clock stands still, so its write rate
// always counts as high enough for background rotation.
struct busy_log {
    explicit busy_log(sim_disk& on, wal_options options = busy_options())
        : disk(on), node(on, std::move(options)) {
        REQUIRE(node.open());
        node.settle();
    }
    // Commits one log frame of three sectors. Does not write the mark record that follows the last
    // frame when the log is idle.
    persisted commit() {
        node.ask(append(node.model.last().index.value + 1, 1, 1, 1100));
        return node.commit();
    }
    void write() {
        REQUIRE_FALSE(commit().status);
        node.work_in_background(2);
    }
    void write_until_sealed() {
        while (!disk.exists(wal_path(2))) write();
        write();
        REQUIRE(has_placeholder(disk));
        REQUIRE(frames_of(disk, 1).back().offset == busy_options().segment_bytes - 512);
    }
    void write_until_rotated() {
        write_until_sealed();
        placeholder = disk.content(wal_path(2));
        placeholder.resize(512);
        EXPECT_MARK(wal_rotated_sealed_early, while (has_placeholder(disk)) write());
    }
    u64 last() const { return node.model.last().index.value; }

    sim_disk& disk;
    process node;
    std::vector<std::byte> placeholder;  // the first sector of segment 2 before the rotation
};

template <class Runner>
void run_with_threads() {
    sim_disk disk(1);
    disk.direct_writes(4096);
    mailbox box;
    wal_options options = busy_options();
    options.segment_bytes = 64u << 10;
    const u64 before = RAFTKIT_MARK_HITS(wal_rotated_sealed_early);
    u64 index = 0;
    {
        basic_wal<sim_files, Runner> log(options, disk.files());
        REQUIRE(log.open(who, {&box}));
        while (RAFTKIT_MARK_HITS(wal_rotated_sealed_early) < before + 10 && index < 100'000) {
            const run entry = make_run(++index, 1, 1, 1100, 1);
            const hard_state hard{{1}, {}, {}};
            persist_batch batch;
            batch.id = {index};
            batch.hard = &hard;
            batch.append = {&entry.view(), 1};
            log.persist(batch);
            if (index % 100 == 0) log.compact({{{index - 5}, {1}}, members_of({1, 2, 3})});
            for (persisted done; done.upto < batch.id; std::this_thread::yield()) {
                done = log.flush();
                REQUIRE_FALSE(done.status);
            }
            std::vector<event> posted;
            box.drain(posted);
        }
    }
    CHECK(index < 100'000);
    disk.power_cut({0, 0});
    check_last(disk, index);
}

}  // namespace

TEST_CASE("each commit of a busy log makes exactly one sync and no rename or directory sync") {
    for (const u64 alignment : {0U, 4096U}) {
        sim_disk disk(1);
        disk.direct_writes(alignment);
        busy_log log(disk);
        const u64 rotations = RAFTKIT_MARK_HITS(wal_rotated);
        for (int frame = 1; frame <= 100; ++frame) {
            const bool compacts = frame % 10 == 0;
            const u64 syncs = disk.count(disk_call::sync);
            const u64 names = disk.count(disk_call::rename) + disk.count(disk_call::sync_directory);
            if (compacts) log.node.ask(compact(log.last(), 1));
            REQUIRE_FALSE((compacts ? log.node.commit() : log.commit()).status);
            CHECK(disk.count(disk_call::sync) == syncs + 1);
            CHECK(disk.count(disk_call::rename) + disk.count(disk_call::sync_directory) == names);
            log.node.work_in_background(3);
        }
        CHECK(RAFTKIT_MARK_HITS(wal_rotated) > rotations + 5);
        CHECK_FALSE(disk.exists(wal_path(3)));
        disk.power_cut({0, 0});
        check_last(disk, log.last());
    }
}

TEST_CASE("a busy log reuses compacted segments instead of truncating or removing files") {
    sim_disk disk(1);
    busy_log log(disk);
    const auto cycles = [&](int count) {
        for (int frame = 1; frame <= 60 * count; ++frame) {
            log.write();
            if (frame % 60 == 0) REQUIRE_FALSE(log.node.run(compact(log.last(), 1)).status);
            log.node.now = log.node.now + milliseconds(1);
            log.node.work_in_background(3);
        }
    };
    cycles(4);
    const u64 before = disk.count(disk_call::truncate) + disk.count(disk_call::remove);
    cycles(4);
    CHECK(disk.count(disk_call::truncate) + disk.count(disk_call::remove) == before);
    const auto spares = [&] {
        const std::vector<std::string> paths = disk.paths();
        return std::count_if(paths.begin(), paths.end(), [](const std::string& path) {
            return path.find("/spare-") != std::string::npos;
        });
    };
    CHECK(spares() > busy_options().spare_segments);
    SUBCASE("it frees the extra spares when it is idle") { log.node.settle(); }
    SUBCASE("it frees the extra spares when the disk is nearly full") {
        disk.set_capacity(disk.used_bytes() + 4096);
        for (int frame = 0; frame < 14; ++frame) log.write();
        for (int step = 0; step < 20; ++step) {
            log.node.now = log.node.now + milliseconds(5);
            log.node.work_in_background(2);
        }
    }
    CHECK(spares() <= busy_options().spare_segments);
}

TEST_CASE("an idle or closed log has no placeholder, so it has disk format 1") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_sealed();
    SUBCASE("idle") { log.node.settle(); }
    SUBCASE("closed") { log.node.close(); }
    disk.power_cut({0, 0});
    CHECK_FALSE(has_placeholder(disk));
    check_last(disk, log.last());
}

TEST_CASE("no placeholder is created when background rotation is unneeded or unavailable") {
    sim_disk disk(1);
    wal_options options = busy_options();
    duration between;
    SUBCASE("slow") { between = milliseconds(1100); }
    SUBCASE("option") { options.background_rotation = false; }
    SUBCASE("last spare") { options.spare_segments = 1; }
    SUBCASE("no syncs") { options.sync = wal_sync::none_unsafe; }
    SUBCASE("copy on write") { disk.copy_on_write(true); }
    busy_log log(disk, options);
    while (!disk.exists(wal_path(3))) {
        log.write();
        log.node.now = log.node.now + between;
        REQUIRE_FALSE(has_placeholder(disk));
    }
}

TEST_CASE("the encoding of a placeholder is stable") {
    wal_disk::segment_header before;
    before.owner = who;
    before.seq = 4;
    before.nonce = 0x1234567;
    std::vector<std::byte> bytes(4096);
    wal_disk::store_segment_header(bytes, wal_disk::placeholder_after(before, 1u << 20));
    CHECK(load_le<u32>(bytes.data() + 12) == 2);
    CHECK(load_le<u64>(bytes.data() + 40) == 5);
    CHECK(load_le<u64>(bytes.data() + 48) == 8937017571582155439U);
    CHECK(load_le<u32>(bytes.data() + 8) == 814793565);
}

TEST_CASE("row 7: recovery removes a placeholder and the early seal of its predecessor") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_sealed();
    disk.power_cut({0, 0});
    EXPECT_MARK(wal_row_7_placeholder, check_last(disk, log.last()));
    disk.power_cut({0, 0});
    CHECK_FALSE(disk.exists(wal_path(2)));
    check_last(disk, log.last());
}

TEST_CASE("row 7: a first frame without its header was never acknowledged") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_rotated();
    disk.process_crash();
    write_at(disk, wal_path(2), 0, log.placeholder);
    SUBCASE("the frame is discarded") {
        EXPECT_MARK(wal_row_7_placeholder, check_last(disk, log.last() - 1));
    }
    SUBCASE("the frame is discarded if the header is garbage") {
        REQUIRE(disk.garble_sector(wal_path(2), 0));
        EXPECT_MARK(wal_row_7_placeholder, check_last(disk, log.last() - 1));
    }
    SUBCASE("the frame proves that the previous frame was durable") {
        const std::vector<frame_place> frames = frames_of(disk, 1);
        zero_sector(disk, wal_path(1), frames[frames.size() - 2].offset);
        EXPECT_MARK(wal_row_6_proven, check_damage(disk, damaged_part::log, wal_path(1)));
    }
}

TEST_CASE("row 2: a durable header that reads as a placeholder or as torn is corruption") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_rotated();
    SUBCASE("a second frame proves that the header was durable") {
        log.write();
        disk.process_crash();
        write_at(disk, wal_path(2), 0, log.placeholder);
    }
    SUBCASE("the header, its copy and all frames are zeroed") {
        log.write();
        disk.process_crash();
        write_at(disk, wal_path(2), 0, std::vector<std::byte>(16u << 10));
    }
    SUBCASE("a restart has sealed the previous segment") {
        disk.process_crash();
        check_last(disk, log.last());
        write_at(disk, wal_path(2), 0, log.placeholder);
        zero_sector(disk, wal_path(2), frames_of(disk, 2).back().offset);
    }
    EXPECT_MARK(wal_row_2_header, check_damage(disk, damaged_part::hard_state, wal_path(2)));
}

TEST_CASE("row 4: an early seal shows that the next segment is missing") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_rotated();
    disk.power_cut({0, 0});
    REQUIRE(disk.files().remove(wal_path(2)));
    EXPECT_MARK(wal_row_4_sealed, check_damage(disk, damaged_part::hard_state, wal_path(2)));
}

TEST_CASE("a corrupt log can be repaired while its next segment is a placeholder") {
    for (const bool keeps_front : {true, false}) {
        sim_disk disk(1);
        busy_log log(disk);
        for (const step& each : {peers(1), peers(2), membership(1, 1)})
            REQUIRE_FALSE(log.node.run(each).status);
        log.write_until_sealed();
        disk.power_cut({0, 0});
        zero_sector(disk, wal_path(1), frames_of(disk, 1)[2].offset);
        const log_base snapshot{{{keeps_front ? 1U : 5U}, {1}}, members_of({1, 2, 3})};
        process again(disk);
        const auto found = again.repair(&snapshot);
        REQUIRE((found && !found->found));
        CHECK(found->fence);
        CHECK(found->last.index == index_t{keeps_front ? 2U : 5U});
        CHECK_FALSE(has_placeholder(disk));
    }
}

TEST_CASE("the scrub reports no corruption in a segment whose successor is a placeholder") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_sealed();
    log_scrub<sim_files> scrub(disk.files(), "/data");
    for (auto step = scrub.step(); !step || !step->ended; step = scrub.step()) {
        REQUIRE(step);
        CHECK_FALSE(step->found);
    }
}

TEST_CASE("a failed background rename or directory sync fails the log") {
    sim_disk disk(1);
    busy_log log(disk);
    SUBCASE("the rename of the successor fails") { disk.fail(disk_call::rename, 1, EIO); }
    SUBCASE("the directory sync fails") { disk.fail(disk_call::sync_directory, 1, EIO); }
    SUBCASE("the rename of a retired segment fails") {
        log.write_until_rotated();
        disk.fail(disk_call::rename, 1, EIO, 1, "wal-");
        REQUIRE_FALSE(log.node.run(compact(log.last(), 1)).status);
    }
    u64 acknowledged = log.last();
    persisted done;
    for (int frame = 0; frame < 12 && !done.status; ++frame) {
        log.node.work_in_background(2);
        done = log.commit();
        if (!done.status) acknowledged = log.last();
    }
    CHECK(done.status.os == EIO);
    disk.power_cut({0, 0});
    check_last(disk, acknowledged);
}

TEST_CASE("the segment with the base record is kept even if retirement is delayed") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_rotated();
    while (!disk.exists(wal_path(3))) log.write();
    while (has_placeholder(disk)) {
        const step all = compact(log.last(), 1);
        REQUIRE_FALSE(log.node.run(all).status);
        // A vote can start a new segment without adding a live entry.
        for (u64 term = 2; has_placeholder(disk); ++term)
            REQUIRE_FALSE(log.node.run(vote(term, 1)).status);
        REQUIRE(disk.exists(wal_path(1)));
        REQUIRE_FALSE(log.node.run(all).status);
    }
    CHECK_FALSE(disk.exists(wal_path(1)));
    disk.power_cut({0, 0});
    check_last(disk, log.last());
}

TEST_CASE("without a descriptor for the next segment, the log writes its mark and rotates later") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_sealed();
    disk.fail(disk_call::open, 1, EMFILE, 1, "wal-");
    SUBCASE("closed") {
        log.node.close();
        disk.power_cut({0, 0});
        const std::vector<frame_place> frames = frames_of(disk, 1);
        CHECK(frames[frames.size() - 2].header.kind == wal_disk::frame_kind::mark);
    }
    SUBCASE("idle") {
        log.node.settle();
        CHECK_FALSE(has_placeholder(disk));
    }
}

TEST_CASE("a batch flushed after a wait is committed together with the waiting batches") {
    sim_disk disk(1);
    busy_log log(disk);
    log.write_until_sealed();
    disk.fail(disk_call::open, 1, EMFILE, 1, "wal-");
    while (log.commit().upto.value == log.node.next_ticket) {
    }
    log.node.now = log.node.now + milliseconds(100);
    const persisted done = log.commit();
    CHECK(done.upto.value == log.node.next_ticket);
}

TEST_CASE("if a placeholder cannot be prepared, a commit performs the rotation") {
    sim_disk disk(1);
    busy_log log(disk);
    while (!log.node.wal().runner().work().wants_preparing()) REQUIRE_FALSE(log.commit().status);
    SUBCASE("writing the placeholder fails") { disk.fail(disk_call::write, 1, EIO); }
    SUBCASE("no descriptor is free for the placeholder") { disk.fail(disk_call::open, 1, EMFILE); }
    SUBCASE("no descriptor is free for the directory") {
        disk.fail(disk_call::sync_directory, 1, EMFILE);
    }
    log.node.work_in_background(2);
    while (!disk.exists(wal_path(3))) log.write();
    disk.power_cut({0, 0});
    check_last(disk, log.last());
}

TEST_CASE("a busy log rotates in the background with every threaded runner") {
    run_with_threads<thread_runner>();
    run_with_threads<adaptive_runner>();
}

TEST_CASE("a busy log continues if its spares are deleted at any step of a rotation") {
    for (int steps = 0; steps < 30; ++steps) {
        CAPTURE(steps);
        sim_disk disk(1);
        busy_log log(disk);
        for (int step = 0; step < steps; ++step) {
            REQUIRE_FALSE(log.commit().status);
            log.node.work_in_background(1);
        }
        for (const std::string& path : disk.paths())
            if (path.find("/spare-") != std::string::npos) REQUIRE(disk.files().remove(path));
        log.node.work_in_background(1);
        while (!disk.exists(wal_path(5))) log.write();
        disk.power_cut({0, 0});
        check_last(disk, log.last());
    }
}

TEST_CASE("a log leaves its sparse first segment for a spare, but not for the reserve") {
    constexpr std::size_t payload_bytes = 100'000;
    for (const u32 spares : {1U, 2U}) {
        CAPTURE(spares);
        sim_disk disk(1);
        disk.direct_writes(4096);
        wal_options options = small_options();
        options.segment_bytes = 4U << 20;
        options.spare_segments = spares;
        process node(disk, options);
        REQUIRE(node.open());
        node.settle();
        for (u64 index = 1; index <= 20; ++index) {
            REQUIRE_FALSE(node.run(append(index, 1, 1, payload_bytes)).status);
            const bool outgrown =
                index * payload_bytes > wal_disk::zero_ahead_bytes + 2 * payload_bytes;
            if (index <= 5 || outgrown)
                CHECK(disk.exists(wal_path(2)) == (outgrown && spares == 2));
        }
        disk.power_cut({0, 0});
        process restarted(disk, options);
        const auto found = restarted.open();
        REQUIRE(found);
        CHECK(restarted.read_back(*found).value_or(log_model{}).entries == node.model.entries);
    }
}
