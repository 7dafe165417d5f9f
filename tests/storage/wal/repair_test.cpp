// A damaged log whose term and vote are known comes back behind a fence (core/README.md, R1, R4);
// one that lost them does not (R5). The rows are those of the recovery table.

#include <raftkit/testing/sim/disk_actions.hpp>

#include <doctest/doctest.h>

#include <raftkit/testing/crash_points.hpp>

#include "support/sanitizer.hpp"
#include "support/wal_damage.hpp"

using namespace wal_test;

namespace {

// Members are known from the first entry on; the vote of term 2 is behind all that is damaged here.
const std::vector<step> one_segment = {reset(0, 0),     append(1, 1, 2), append(3, 1, 2),
                                       append(5, 1, 2), vote(2, 9),      append(7, 2)};
const std::vector<step> two_segments = {reset(0, 0), append(1, 1, 4, 2000), append(5, 1, 4, 2000),
                                        append(9, 1), vote(2, 9)};

const std::vector<step> three_segments = {reset(0, 0), append(1, 1, 4, 2000), append(5, 1, 4, 2000),
                                          append(9, 1, 4, 2000), vote(2, 9)};

void spoil(sim_disk& disk, u64 segment, std::size_t frame) {
    REQUIRE(disk.flip_bits(wal_path(segment), frames_of(disk, segment)[frame].offset + 70));
}

// What was said before the damage, as the fence must remember it.
void check_fence(const recovered_log& found, log_id last, u64 term) {
    REQUIRE(found.fence);
    CHECK(found.fence->acked_known);
    CHECK(found.fence->acked == last);
    CHECK(found.fence->at_damage == term_t{term});
    CHECK(found.hard.term == term_t{term});
    CHECK(found.hard.voted_for == node_id{9});
}

const log_base snapshot_at(u64 index, u64 term) {
    return {{{index}, {term}}, members_of({1, 2, 3}, {index})};
}

}  // namespace

TEST_CASE("row 6: what stands before the damage stays, behind a fence that a restart keeps") {
    // rules R1, R4
    sim_disk disk(1);
    play(disk, one_segment);
    spoil(disk, 1, 2);
    check_damage(disk, damaged_part::log, wal_path(1));
    u64 incarnation = 0;
    {
        process node(disk);
        incarnation = node.open()->self.incarnation;
        EXPECT_MARK(wal_repaired_behind_the_front, {
            const auto found = node.repair(nullptr);
            REQUIRE(found);
            CHECK_FALSE(found->found);
            CHECK(found->last.index == index_t{2});
            CHECK(found->self.incarnation == incarnation + 1);
            check_fence(*found, {{7}, {2}}, 2);
        });
        REQUIRE_FALSE(node.run(append(3, 2, 2)).status);
    }
    disk.power_cut();
    process node(disk);
    const auto found = node.open();
    REQUIRE(found);
    CHECK_FALSE(found->found);
    CHECK(found->last.index == index_t{4});
    CHECK(found->self.incarnation == incarnation + 1);
    check_fence(*found, {{7}, {2}}, 2);
    CHECK(node.read_back(*found));
}

TEST_CASE("row 6: without the frame that replaced entries those are back, behind a fence") {
    // Raft allows it (testing/check/ghost_node.hpp); a snapshot of the newer ones
    // does not stand beside them
    const std::vector<step> truncated = {reset(0, 0), append(1, 1, 6), vote(2, 9), append(3, 2),
                                         append(4, 2)};
    const std::vector<step> begun_anew = {reset(0, 0), append(1, 1, 6), vote(2, 9), reset(8, 2),
                                          append(9, 2)};
    for (const bool anew : {false, true}) {
        CAPTURE(anew);
        const log_id newest = {{anew ? u64{9} : u64{4}}, {2}};
        const log_base snapshot = snapshot_at(anew ? 8 : 3, 2);
        for (const bool saved : {false, true}) {
            CAPTURE(saved);
            sim_disk disk(1);
            play(disk, anew ? begun_anew : truncated);
            spoil(disk, 1, 3);
            process node(disk);
            const auto found = node.repair(saved ? &snapshot : nullptr);
            REQUIRE(found);
            CHECK_FALSE(found->found);
            CHECK(found->last == (saved ? snapshot.at : log_id{{6}, {1}}));
            check_fence(*found, newest, 2);
        }
    }
}

TEST_CASE("row 6: a snapshot that the rest does not reach is where the log begins anew") {
    for (const u64 kept : {u64{2}, u64{3}}) {
        sim_disk disk(1);
        play(disk, one_segment);
        spoil(disk, 1, 2);
        process node(disk);
        const log_base snapshot = snapshot_at(kept, 1);
        (void)node.open();
        const auto found = node.repair(&snapshot);
        REQUIRE(found);
        CHECK(found->base.at.index == index_t{kept == 2 ? u64{0} : u64{3}});
        CHECK(found->last.index == index_t{kept});
        check_fence(*found, {{7}, {2}}, 2);
    }
}

TEST_CASE("row 3: damage behind a newer segment: anew at the snapshot, or at the very start") {
    for (const bool saved : {true, false}) {
        sim_disk disk(1);
        play(disk, two_segments);
        spoil(disk, 1, 1);
        const log_base snapshot = snapshot_at(6, 1);
        {
            process node(disk);
            (void)node.open();
            EXPECT_MARK(wal_repaired_anew, {
                const auto found = node.repair(saved ? &snapshot : nullptr);
                REQUIRE(found);
                CHECK_FALSE(found->found);
                CHECK(found->last.index == index_t{saved ? u64{6} : u64{0}});
                CHECK(found->last == found->base.at);
                CHECK(found->base.members.members.size() == 3);
                check_fence(*found, {{9}, {1}}, 2);
            });
            REQUIRE_FALSE(node.run(append(saved ? 7 : 1, 2)).status);
        }
        disk.power_cut();
        CHECK_FALSE(disk.exists(wal_path(1)));
        check_last(disk, saved ? 7 : 1);
    }
}

TEST_CASE("row 5: a log with a gap begins anew at the snapshot, and not without one") {
    sim_disk disk(1);
    play(disk, two_segments);
    REQUIRE(disk.flip_bits(wal_path(1), 40));
    process node(disk);
    (void)node.open();
    CHECK(node.repair(nullptr)->found);
    const log_base snapshot = snapshot_at(9, 1);
    const auto found = node.repair(&snapshot);
    REQUIRE(found);
    CHECK_FALSE(found->found);
    CHECK(found->last.index == index_t{9});
    check_fence(*found, {{9}, {1}}, 2);
}

TEST_CASE(
    "rows 1, 2 and 4: a log that may have lost its vote is beyond repair, and is left alone") {
    // rule R5
    const log_base snapshot = snapshot_at(9, 1);
    for (const int row : {1, 2, 4}) {
        CAPTURE(row);
        sim_disk disk(1);
        play(disk, two_segments);
        if (row == 1) REQUIRE(disk.files().remove("/data/node.identity"));
        if (row == 2) REQUIRE(disk.flip_bits(wal_path(2), 40));
        if (row == 4) REQUIRE(disk.files().remove(wal_path(2)));
        const auto before = disk.paths();
        process node(disk);
        const auto found = node.repair(&snapshot);
        REQUIRE(found);
        REQUIRE(found->found);
        CHECK(found->found->part == damaged_part::hard_state);
        CHECK(disk.paths() == before);
    }
}

TEST_CASE("row 4: a vote that went with the newest segment is not forgotten over other damage") {
    // rule R5: a bad frame in what is now the newest, or before it
    const log_base snapshot = snapshot_at(9, 1);
    for (const u64 bad : {u64{1}, u64{2}}) {
        CAPTURE(bad);
        sim_disk disk(1);
        play(disk, three_segments);
        spoil(disk, bad, bad == 1 ? 1 : 0);
        REQUIRE(disk.files().remove(wal_path(3)));
        const auto before = disk.paths();
        check_damage(disk, damaged_part::hard_state, wal_path(3));
        process node(disk);
        const auto found = node.repair(&snapshot);
        REQUIRE(found);
        CHECK(found->found);
        CHECK(disk.paths() == before);
    }
}

TEST_CASE("a vote that only the header of the newest segment tells is kept by a repair") {
    // rule R5: the process ended between a rotation and the first frame
    const std::vector<step> steps = {reset(0, 0), append(1, 1, 4, 2000), vote(2, 9),
                                     append(5, 2, 4, 2000), append(9, 2)};
    u64 without_frames = 0;
    for (u64 call = 1;; ++call) {
        sim_disk disk(1);
        disk.crash_at(call, testing::crash_moment::before);
        {
            process node(disk);
            if (!node.wal().open(who, {&node.box})) continue;
            for (const step& each : steps) (void)node.run(each);
        }
        if (!disk.crashed()) break;
        disk.process_crash();
        if (!disk.exists(wal_path(2)) || !frames_of(disk, 2).empty()) continue;
        ++without_frames;
        spoil(disk, 1, 1);
        process node(disk);
        (void)node.open();
        const auto found = node.repair(nullptr);
        REQUIRE(found);
        CHECK(found->hard.term == term_t{2});
        CHECK(found->hard.voted_for == node_id{9});
    }
    CHECK(without_frames > 0);
}

TEST_CASE("a log that must hold what the machine applied is not cut below it") {
    for (const u64 reaches : {u64{3}, u64{2}}) {
        sim_disk disk(1);
        play(disk, one_segment);
        spoil(disk, 1, 2);
        process node(disk);
        const auto found = node.repair(nullptr, reaches);
        REQUIRE(found);
        CHECK(found->found.has_value() == (reaches == 3));
    }
}

TEST_CASE("who was fenced before does not know any more how much it had acknowledged") {
    // The mark of the first fence may be among what the second damage took.
    sim_disk disk(1);
    play(disk, one_segment);
    spoil(disk, 1, 2);
    {
        process node(disk);
        (void)node.open();
        REQUIRE(node.repair(nullptr));
        REQUIRE_FALSE(node.run(append(3, 2)).status);
        REQUIRE_FALSE(node.run(append(4, 2)).status);
    }
    disk.process_crash();
    spoil(disk, 2, 0);
    process node(disk);
    REQUIRE(node.open()->found);
    const auto found = node.repair(nullptr);
    REQUIRE(found);
    REQUIRE(found->fence);
    CHECK_FALSE(found->fence->acked_known);
    CHECK(found->fence->at_damage == term_t{2});
    CHECK((found->self.incarnation & 0xffff) == 2);
}

TEST_CASE("a crash at any call of a repair leaves the damage, or the fence") {
    // rule R4
    struct nothing {};
    for (const bool anew : {false, true}) {
        const log_base snapshot = snapshot_at(6, 1);
        const auto repair = [&](sim_disk& disk) {
            process node(disk);
            (void)node.repair(anew ? &snapshot : nullptr);
            node.close();
            return nothing{};
        };
        const auto check = [&](sim_disk& disk, nothing&) -> std::string {
            process node(disk);
            auto found = node.open();
            if (!found) return std::string("open failed: ") + found.why().where;
            if (found->found) found = node.repair(anew ? &snapshot : nullptr);
            if (!found) return std::string("repair failed: ") + found.why().where;
            if (found->found) return std::string("beyond repair: ") + found->found->where;
            if (!found->fence) return "no fence";
            if (found->hard.voted_for != node_id{9}) return "the vote is lost";
            return found->last.index == index_t{anew ? u64{6} : u64{2}} ? "" : "another end";
        };
        testing::crash_plan plan;
        plan.calls_max = RAFTKIT_TEST_SANITIZED ? 12 : 2000;
        const testing::crash_report seen = testing::enumerate(
            plan,
            [&](sim_disk& disk) {
                play(disk, anew ? two_segments : one_segment);
                spoil(disk, 1, anew ? 1 : 2);
            },
            repair, check);
        CHECK(seen.why() == "");
        CHECK(seen.calls > 20);
    }
}

TEST_CASE("an unreadable 4 KiB sector is repaired as garbage is, unless it hides the vote") {
    const log_base snapshot = snapshot_at(2, 1);
    u64 repaired = 0;
    for (u64 sector = 0; sector < 8; ++sector) {
        CAPTURE(sector);
        const testing::disk_place place{wal_path(1 + sector / 4), sector % 4 * 4096};
        sim_disk disk(1), garbled(1);
        for (sim_disk* each : {&disk, &garbled}) play(*each, two_segments, true);
        REQUIRE(damage_4k_sector(disk, testing::disk_fault::broken_sector, place, place, 0));
        REQUIRE(damage_4k_sector(garbled, testing::disk_fault::garbage, place, place, 0));
        const reopened seen = reopen(disk);
        CHECK_FALSE(seen.changed);
        const result<recovered_log> expected = process(garbled).repair(&snapshot);
        REQUIRE(expected);
        if (!expected->fence) {  // The segment header, or the last frames and their mark.
            CHECK(seen.found.why().os == EIO);
            continue;
        }
        REQUIRE(seen.found);
        CHECK(seen.found->found);
        process node(disk);
        const result<recovered_log> found = node.repair(&snapshot);
        REQUIRE(found);
        REQUIRE(found->fence);
        CHECK(found->last == expected->last);
        CHECK(found->hard.voted_for == node_id{9});
        CHECK(node.read_back(*found));
        disk.power_cut({0, 0});
        check_last(disk, found->last.index.value);
        ++repaired;
    }
    CHECK(repaired >= 6);
}

TEST_CASE("an unreadable last frame without a mark is reported, and not taken for a torn write") {
    sim_disk disk(1);
    play(disk, one_segment);
    const u64 mark = frames_of(disk, 1).back().offset;
    zero_sector(disk, wal_path(1), mark);
    REQUIRE(disk.break_sector(wal_path(1), mark - 512));
    CHECK(process(disk).repair(nullptr).why().os == EIO);
}

namespace {

// Twenty entries in three segments, one to a frame. Entry 12 is replaced once, and a vote follows.
log_model play_long_log(sim_disk& disk) {
    process node(disk);
    REQUIRE(node.open());
    REQUIRE_FALSE(node.run(reset(0, 0)).status);
    for (u64 index = 1; index <= 20; ++index) {
        if (index == 12) REQUIRE_FALSE(node.run(append(index, 1, 1, 1100)).status);
        REQUIRE_FALSE(node.run(append(index, index < 12 ? 1 : 2, 1, 1100)).status);
    }
    REQUIRE_FALSE(node.run(vote(3, 9)).status);
    return node.model;
}

result<recovered_log> open_after(process& node, const log_base& snapshot) {
    (void)node.box.open();
    return node.wal().open_after(who, {&node.box}, snapshot);
}

}  // namespace

TEST_CASE("open_after() keeps every entry after a snapshot that covers the corruption") {
    for (const auto spoil_sector : {&sim_disk::garble_sector, &sim_disk::break_sector}) {
        for (u64 position = 0; position < 21; ++position) {
            for (const u64 covered : {3U, 7U, 10U, 12U, 20U}) {
                CAPTURE(position);
                CAPTURE(covered);
                sim_disk disk(1);
                log_model expected = play_long_log(disk);
                const u64 seq = 1 + position / 7;
                const frame_place hit = frames_of(disk, seq)[position % 7 + (seq == 1 ? 1 : 0)];
                REQUIRE((disk.*spoil_sector)(wal_path(seq), hit.offset + 600));
                const log_base snapshot = snapshot_at(covered, covered < 12 ? 1 : 2);
                process node(disk);
                const result<recovered_log> found = open_after(node, snapshot);
                REQUIRE(found);
                // The first version of entry 12 is not needed, because a later frame replaces it.
                const u64 lost = position == 11 ? 11 : hit.header.last.index.value;
                REQUIRE(found->found.has_value() == (lost > covered));
                if (found->found) continue;
                expected.compact(snapshot);
                CHECK(node.read_back(*found).value().same(expected));
                CHECK((found->self.incarnation & wal_disk::fences_max) == 0);
                node.close();
                check_last(disk, 20);
            }
        }
    }
}

TEST_CASE("open_after() handles a lost segment header or frame header that the snapshot covers") {
    for (const u64 offset : {0U, 4096U}) {
        sim_disk disk(1);
        play_long_log(disk);
        REQUIRE(disk.zero_sector(wal_path(2), offset));
        process node(disk);
        CHECK(open_after(node, snapshot_at(7, 1))->found);
        CHECK_FALSE(open_after(node, snapshot_at(15, 2))->found);
        node.close();
        check_last(disk, 20);
    }
}

TEST_CASE("open_after() changes nothing if the rest of the log is in doubt or does not fit") {
    sim_disk disk(1);
    play_long_log(disk);
    log_base snapshot = snapshot_at(15, 2);
    u64 segment = 1;
    SUBCASE("the snapshot has another term") { snapshot = snapshot_at(15, 1); }
    SUBCASE("the disk is full") { disk.set_capacity(disk.used_bytes() + 2048); }
    SUBCASE("the last frame is lost") {
        u64 seq = 1;
        while (disk.exists(wal_path(seq + 1))) ++seq;
        for (const frame_place& each : frames_of(disk, seq)) {
            if (each.header.kind == wal_disk::frame_kind::data && each.header.term == term_t{3})
                zero_sector(disk, wal_path(seq), each.offset);
        }
    }
    SUBCASE("the log was fenced before") {
        spoil(disk, 1, 1);
        process node(disk);
        REQUIRE(node.repair(&snapshot)->fence);
        for (u64 index = 16; index <= 18; ++index) REQUIRE(!node.run(append(index, 3)).status);
        node.close();
        snapshot = snapshot_at(18, 3);
        while (!disk.exists(wal_path(segment))) ++segment;
    }
    spoil(disk, segment, 1);
    const std::vector<std::string> before = disk.paths();
    process node(disk);
    CHECK(open_after(node, snapshot)->found);
    CHECK(disk.paths() == before);
}

TEST_CASE("open_after() does not take the copy of a mark for the end of the log") {
    sim_disk disk(1);
    process node(disk);
    REQUIRE(node.open());
    REQUIRE_FALSE(node.run(reset(0, 0)).status);
    REQUIRE_FALSE(node.run(append(1, 1, 1, 4000)).status);  // This frame ends in the second page.
    node.settle();
    REQUIRE_FALSE(node.run(append(2, 1)).status);
    disk.process_crash();
    const testing::disk_place second{wal_path(1), 8192};
    REQUIRE(damage_4k_sector(disk, testing::disk_fault::zeros, second, second, 0));
    process again(disk);
    CHECK(open_after(again, snapshot_at(1, 1))->found);
}

TEST_CASE("a crash at any call of open_after() loses no entry") {
    struct nothing {};
    const log_base snapshot = snapshot_at(10, 1);
    log_model expected;
    const testing::crash_report seen = testing::enumerate(
        testing::crash_plan{.tears_max = 2},
        [&](sim_disk& disk) {
            expected = play_long_log(disk);
            expected.compact(snapshot);
            spoil(disk, 1, 2);
        },
        [&](sim_disk& disk) {
            process node(disk);
            (void)open_after(node, snapshot);
            return nothing{};
        },
        [&](sim_disk& disk, nothing&) -> std::string {
            process node(disk);
            const result<recovered_log> found = open_after(node, snapshot);
            if (!found || found->found) return "the log does not open";
            const std::optional<log_model> read = node.read_back(*found);
            return read && read->same(expected) ? "" : "the log differs";
        });
    CHECK(seen.why() == "");
    CHECK(seen.calls > 20);
}

TEST_CASE("corruption that causes a gap is reported in its own segment") {
    using detail::storage_errors;
    sim_disk disk(1);
    play_long_log(disk);
    u64 segment = 2, offset = 0;
    std::string where = storage_errors.old_header_corrupt.where;
    SUBCASE("the header of an older segment") {}
    SUBCASE("a frame before the record of the base") {
        process node(disk);
        REQUIRE(node.open());
        REQUIRE_FALSE(node.run(append(21, 3)).status);
        REQUIRE_FALSE(node.run(compact(20, 2)).status);
        node.settle();
        node.close();
        REQUIRE_FALSE(disk.exists(wal_path(1)));
        while (!disk.exists(wal_path(segment)) || disk.exists(wal_path(segment + 1))) ++segment;
        offset = wal_disk::segment_header_bytes;
        where = storage_errors.durable_frame_corrupt.where;
    }
    REQUIRE(disk.garble_sector(wal_path(segment), offset));
    const damage found = process(disk).open().value().found.value();
    CHECK(found.file == wal_path(segment));
    CHECK(found.offset == offset);
    CHECK(found.where == where);
}
