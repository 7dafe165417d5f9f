// Corruption of the shared log hides no vote, and affects only the groups whose entries it hits.

#include <doctest/doctest.h>

#include <set>

#include <raftkit/testing/sim/disk_actions.hpp>

#include <storage/shared/model.hpp>

namespace shared_log_salvage_test {

using namespace shared_log_fixture;
namespace shared_disk = raftkit::detail::shared_disk;
using marks = std::vector<u8>;

struct frame_summary {
    std::string path;
    u64 begin = 0, end = 0;
    bool has_records = false;
    std::set<u64> groups;  // The groups that have live entries in the frame.
};

std::vector<frame_summary> frames_of(sim_disk& disk) {
    testing::sim_files files = disk.files();
    shared_disk::log_contents contents(1000);
    shared_disk::log_survey survey(files, "/host/log");
    REQUIRE(!survey.examine({5, raftkit::detail::host_directory_group, {2}, 0}));
    contents.extents.start_after(survey.base());
    REQUIRE(!survey.for_each_record(
        [&](u64 at, byte_span bytes) { return contents.replay(at, bytes); }));
    REQUIRE(!contents.finish_replay());

    std::vector<frame_summary> frames;
    const auto segments = shared_disk::list_segments(files, "/host/log");
    for (const wal_disk::segment_header& segment : *segments) {
        const std::string path =
            wal_disk::path_of("/host/log", {wal_disk::file_kind::segment, segment.seq});
        auto file = files.open(path, {});
        wal_disk::file_window window(files, *file, segment.bytes);
        wal_disk::chain_place at{wal_disk::segment_header_bytes, segment.last_frame, segment.chain};
        for (u64 before = segment.last.index.value;;) {
            const auto frame = wal_disk::read_frame(window, segment, at);
            if (frame->verdict != wal_disk::frame_verdict::valid) break;
            const u64 last = frame->header.last.index.value;
            frames.push_back({path, at.offset, at.after(frame->header).offset, last > before, {}});
            for (const auto& [id, group] : contents.groups) {
                for (auto* live = group.index.find_from({1}); live != nullptr;
                     live = group.index.find_from(live->last().next())) {
                    if (before < live->sequence && live->sequence <= last)
                        frames.back().groups.insert(id);
                }
            }
            at = at.after(frame->header);
            before = last;
        }
    }
    return frames;
}

void copy_files(const sim_disk& from, sim_disk& to) {
    for (const std::string& path : from.paths()) to.plant(path, from.content(path));
}

// Checks an open host against `made`. Returns the number of groups that have lost entries.
u64 check_salvaged(test_host& host, promises made, const std::set<u64>& may_lose) {
    u64 fenced = 0;
    for (auto& [id, allowed] : made) {
        CAPTURE(id);
        const auto stored = host.log.find(id);
        if (!stored || !stored->lost_entries) {
            REQUIRE(check_group(host, id, allowed) == "");
            continue;
        }
        ++fenced;
        REQUIRE(may_lose.contains(id));
        REQUIRE(stored->hard == allowed.back().hard);
        REQUIRE(stored->last == allowed.back().last_id());
        REQUIRE(test_group(host, id).open()->found);
    }
    return fenced;
}

// scenario L158
TEST_CASE("damage to any one sector costs only the groups with live entries in its frame") {
    sim_disk original(1);
    promises made;
    {
        test_host host(original);
        REQUIRE(host.open());
        workload work(host, made, 5, 4, true);
        REQUIRE(work.run_steps(170) == "");
        work.settle();
        REQUIRE(host.log.counters().compactions > 0);
    }
    const std::vector<frame_summary> frames = frames_of(original);
    REQUIRE(frames.front().path != frames.back().path);
    REQUIRE(frames.back().has_records);
    u64 salvaged = 0, fenced = 0, rejected = 0;
    for (const std::string& path : segments_on(original)) {
        for (u64 offset = 0; offset < original.content(path).size(); offset += 512) {
            std::set<u64> hit;  // Without its header, all frames of a segment are lost.
            for (const frame_summary& each : frames) {
                if (each.path == path && (offset < wal_disk::segment_header_bytes ||
                                          (each.begin <= offset && offset < each.end)))
                    hit.insert(each.groups.begin(), each.groups.end());
            }
            const bool at_end = path == frames.back().path && offset >= frames.back().begin &&
                                offset <= frames.back().end;
            for (const auto damage_sector : {&sim_disk::garble_sector, &sim_disk::break_sector}) {
                CAPTURE(path);
                CAPTURE(offset);
                sim_disk disk(offset);
                copy_files(original, disk);
                REQUIRE((disk.*damage_sector)(path, offset));
                test_host host(disk);
                if (const result<void> opened = host.open(); !opened) {
                    REQUIRE(opened.why().code == errc::corrupt);
                    REQUIRE((offset < wal_disk::segment_header_bytes || at_end));
                    ++rejected;
                    continue;
                }
                salvaged += host.log.found() != nullptr ? 1U : 0U;
                fenced += check_salvaged(host, made, hit);
            }
        }
    }
    CHECK(salvaged > 60);
    CHECK(fenced > 20);
    CHECK(rejected > 0);
}

// The smallest segments that reserve a page for the copy of a mark.
wal_options protected_segments() {
    wal_options options = small_segments();
    options.segment_bytes = 64U << 10;
    return options;
}

// Damages each 4 KiB sector of a stopped host's log in turn. The host must either fail to open, or
// keep `made` in every group that it does not report.
void check_each_4k_sector(const sim_disk& original, const promises& made) {
    using testing::disk_fault;
    std::set<u64> groups;
    for (const auto& [id, allowed] : made) groups.insert(id);
    u64 reported = 0;
    for (const std::string& path : segments_on(original)) {
        for (u64 offset = 0; offset < original.content(path).size(); offset += 4096) {
            for (const disk_fault fault :
                 {disk_fault::zeros, disk_fault::garbage, disk_fault::broken_sector}) {
                INFO(testing::name_of(fault), " ", path, " at ", offset);
                sim_disk disk(offset);
                copy_files(original, disk);
                (void)testing::damage_4k_sector(disk, fault, {path, offset}, {path, offset}, 0);
                test_host host(disk, small_limits(), protected_segments());
                const result<void> opened = host.open();
                reported += host.log.found() != nullptr ? 1U : 0U;
                if (opened) (void)check_salvaged(host, made, groups);
                if (!opened) REQUIRE(opened.why().code == errc::corrupt);
            }
        }
    }
    CHECK(reported >= 6);
}

TEST_CASE("one bad 4 KiB sector never silently drops a write of a host that was shut down") {
    bool is_full = false;
    SUBCASE("with free space") {}
    SUBCASE("on a full disk") { is_full = true; }
    for (u32 steps = 20; steps <= 160; steps += 20) {
        CAPTURE(steps);
        sim_disk original(1);
        promises made;
        {
            test_host host(original, small_limits(), protected_segments());
            REQUIRE(host.open());
            workload work(host, made, 5, 4, true);
            REQUIRE(work.run_steps(steps) == "");
            work.settle();
            if (is_full) {
                test_group blocked(host, 99);
                REQUIRE(blocked.open());
                original.set_capacity(original.used_bytes());
                blocked.append(1, 1, 1, 0, 70'000);
                host.settle();
                REQUIRE(!blocked.is_acknowledged());
            }
        }
        check_each_4k_sector(original, made);
    }
}

TEST_CASE("a host does not salvage up to a mark's copy if the page before the copy is lost") {
    // The frame before the copy has no record, so the intact records reach as far as the copy says.
    // The lost page could still have held a later frame with a vote.
    sim_disk disk(1);
    testing::sim_files files = disk.files();
    const wal_options options = small_segments("/log");
    const identity owner{5, raftkit::detail::host_directory_group, {2}, 0};
    disk_thread thread;
    wal_engine log(files, options, stepped_runner::clock_type{&thread}, 7);
    REQUIRE(log.open(owner, {}, {}));
    const log_base start = base_at(0, 0);
    log.enqueue({{1}, nullptr, nullptr, nullptr, &start, {}});
    REQUIRE(!log.commit_group().status);
    log.close();
    const testing::disk_place frames{"/log/wal-0000000000000001.log", 4096};
    REQUIRE(testing::damage_4k_sector(disk, testing::disk_fault::zeros, frames, frames, 0));
    const error why = shared_disk::log_survey(files, options.directory).examine(owner);
    CHECK(std::string(why.where) == raftkit::detail::shared_log_errors.end_in_doubt.where);
}

// Group 1 has the entries 1 to 5, each in its own frame and with the mark 100 + index. Its vote is
// in the frame of entry 3. Group 2 has an entry in each of the frames between them.
struct two_groups {
    two_groups() {
        start();
        REQUIRE(first.emplace(*host, 1).open());
        REQUIRE(second.emplace(*host, 2).open());
        first->bootstrap();
        for (u8 index = 1; index <= 5; ++index) {
            first->append(index, 1, 1, static_cast<u8>(100 + index));
            if (index == 3) first->vote(7, 3);
            host->settle();
            second->append(index, 1, 1, static_cast<u8>(200 + index));
            host->settle();
        }
    }
    void start() {
        shared_log_options options = small_limits();
        options.reclaim_bytes_min = 1U << 20;
        opened = host.emplace(disk, options).open().why();
    }
    void stop() {
        first.reset();
        second.reset();
        host.reset();
    }
    void corrupt(u8 mark) {
        const auto [path, offset] = place_of(disk, mark);
        REQUIRE(disk.flip_bits(path, offset));
    }
    void restart_with_corrupt(u8 mark) {
        stop();
        corrupt(mark);
        start();
        REQUIRE(!opened);
        first.emplace(*host, 1);
    }

    sim_disk disk{1};
    std::optional<test_host> host;
    std::optional<test_group> first, second;
    error opened;
};

TEST_CASE_FIXTURE(two_groups, "salvage recovers a vote from its echo, and keeps the corrupt log") {
    restart_with_corrupt(103);
    REQUIRE(host->log.found() != nullptr);
    CHECK(host->log.set_aside_in() == "/host/log.damaged-1");
    CHECK(disk.exists("/host/log.damaged-1/wal-0000000000000001.log"));
    for (const std::string& path : disk.paths()) CHECK(path.find("damaged-1/spare") == path.npos);
    CHECK(host->log.counters().lost_entries == 1);
    const result<recovered_log> found = first->open();
    REQUIRE(found->found);
    CHECK(found->found->first == index_t{3});
    CHECK(found->found->last == index_t{3});
    CHECK(found->hard == hard_state{{7}, {3}, {}});
    REQUIRE(!second.emplace(*host, 2).open()->found);
    CHECK(second->marks(1, 5) == marks{201, 202, 203, 204, 205});
}

TEST_CASE_FIXTURE(two_groups, "a salvaged log has echoes of its own, and can be salvaged again") {
    restart_with_corrupt(103);
    restart_with_corrupt(101);
    CHECK(host->log.set_aside_in() == "/host/log.damaged-2");
    CHECK(first->open()->hard == hard_state{{7}, {3}, {}});
}

TEST_CASE_FIXTURE(two_groups, "close() echoes a vote that was not durable yet in a later frame") {
    first->vote(9, 1);
    first->append(6, 9, 1, 106);
    restart_with_corrupt(106);
    CHECK(first->open()->hard == hard_state{{9}, {1}, {}});
}

TEST_CASE_FIXTURE(two_groups, "a restart echoes the records that a crash left without an echo") {
    disk.crash_at(1);
    stop();
    disk.process_crash();
    start();
    restart_with_corrupt(205);
    CHECK(host->log.find(2)->last == log_id{{5}, {1}});
}

TEST_CASE_FIXTURE(two_groups, "the host does not open if a vote may be lost") {
    const char* expected = raftkit::detail::shared_log_errors.end_in_doubt;
    SUBCASE("a record and its echo are both corrupt") {
        stop();
        corrupt(103);
        corrupt(203);
        expected = raftkit::detail::shared_log_errors.no_echo;
    }
    SUBCASE("the last durable frame has no echo") {
        disk.crash_at(1);
        stop();
        disk.process_crash();
        corrupt(205);
    }
    SUBCASE("the last frame is unreadable, and nothing proves that it was durable") {
        first->append(6, 9, 1, 106, 1000);
        host->turn();
        (void)host->thread.work.commit();
        disk.crash_at(1);
        stop();
        disk.process_crash();
        const auto [path, offset] = place_of(disk, 106);
        REQUIRE(disk.break_sector(path, offset + 600));
    }
    SUBCASE("the newest segment is missing") {
        write_garbage(*host, *second, 6);
        stop();
        REQUIRE(disk.wipe(segments_on(disk).back()));
    }
    SUBCASE("the oldest segment is missing") {
        write_garbage(*host, *second, 6);
        stop();
        REQUIRE(disk.wipe(segments_on(disk).front()));
        expected = raftkit::detail::shared_log_errors.no_echo;
    }
    const std::vector<std::string> before = disk.paths();
    start();
    CHECK(opened.code == errc::corrupt);
    CHECK(std::string(opened.where) == expected);
    CHECK(host->log.found() != nullptr);
    CHECK(disk.paths() == before);
}

TEST_CASE_FIXTURE(two_groups, "a short burst of read errors is not taken for corruption") {
    stop();
    for (u64 first_read = 1; first_read <= 8; ++first_read) {
        CAPTURE(first_read);
        disk.fail(raftkit::testing::disk_call::read, first_read, EIO, 1, "/wal-");
        // The read in between lets the salvage begin.
        disk.fail(raftkit::testing::disk_call::read, first_read + 2, EIO, 4, "/wal-");
        start();
        CHECK(opened.code != errc::corrupt);
        CHECK(host->log.found() == nullptr);
        stop();
        disk.clear_faults();
    }
}

TEST_CASE_FIXTURE(two_groups, "salvage on a small disk deletes only the intact old segments") {
    write_garbage(*host, *second, 150);
    stop();
    const std::vector<std::string> segments = segments_on(disk);
    REQUIRE(segments.size() > 2);
    bool is_small = false;
    SUBCASE("a large disk") {}
    SUBCASE("a small disk") { is_small = true; }
    if (is_small) disk.set_capacity(disk.used_bytes() * 2);
    restart_with_corrupt(103);
    CHECK(disk.exists("/host/log.damaged-1/wal-0000000000000001.log"));
    CHECK(disk.exists("/host/log.damaged-1/wal-0000000000000002.log") == !is_small);
    CHECK(first->open()->hard == hard_state{{7}, {3}, {}});
}

TEST_CASE_FIXTURE(two_groups, "salvage on a full disk fails, and succeeds once there is space") {
    stop();
    corrupt(103);
    disk.set_capacity(disk.used_bytes() + 6000);
    start();
    CHECK(opened.code == errc::no_space);
    CHECK(!disk.exists("/host/log.salvaging"));
    disk.set_capacity(sim_disk::unlimited);
    start();
    CHECK(!opened);
}

TEST_CASE_FIXTURE(two_groups, "repair() fences a group, and keeps what its snapshot connects to") {
    const u64 incarnation = host->log.find(1)->self.incarnation;
    restart_with_corrupt(103);
    CHECK(first->repair(nullptr, {3})->found);
    std::optional<log_base> snapshot;
    log_id base, last{{2}, {1}};
    SUBCASE("without a snapshot") {}
    SUBCASE("with a snapshot before the lost entry") { snapshot = base_at(1, 1); }
    SUBCASE("with a snapshot after the lost entry") {
        base = last = snapshot.emplace(base_at(4, 1)).at;
    }
    const result<recovered_log> repaired = first->repair(snapshot ? &*snapshot : nullptr);
    stop();
    start();
    const result<recovered_log> reopened = first.emplace(*host, 1).open();
    for (const recovered_log& found : {*repaired, *reopened}) {
        REQUIRE(!found.found);
        CHECK(found.base.at == base);
        CHECK(found.last == last);
        CHECK(found.hard == hard_state{{7}, {3}, {}});
        CHECK(found.self.incarnation == incarnation + 1);
        REQUIRE(found.fence);
        CHECK(found.fence->acked_known);
        CHECK(found.fence->acked == log_id{{5}, {1}});
        CHECK(found.fence->at_damage == term_t{7});
    }
}

TEST_CASE_FIXTURE(two_groups,
                  "open_after() needs a snapshot that covers the loss and has its term") {
    restart_with_corrupt(103);
    const auto open_after = [&](u64 index, u64 term) {
        return *first->log.open_after(identity_of(1), {&first->box}, base_at(index, term));
    };
    CHECK(open_after(2, 1).found);
    CHECK(open_after(4, 2).found);  // The log has entry 4 in term 1.
    const recovered_log rest = open_after(4, 1);
    CHECK(!rest.found);
    CHECK(!rest.fence);
    CHECK(rest.last == log_id{{5}, {1}});
}

TEST_CASE_FIXTURE(two_groups, "a running host moves its data out of a corrupt segment") {
    test_group third(*host, 3);
    REQUIRE(third.open());
    write_garbage(*host, third, 8);
    const auto [path, offset] = place_of(disk, 103);
    bool scrubs = true;
    SUBCASE("the scrub finds a wrong checksum") { corrupt(103); }
    SUBCASE("the scrub finds an unreadable sector") { REQUIRE(disk.break_sector(path, offset)); }
    SUBCASE("a load of another group finds a wrong checksum") {
        corrupt(103);
        CHECK(second->marks(4, 5) == marks{204, 205});
        scrubs = false;
    }
    for (result<log_scrubbed> step = log_scrubbed{}; scrubs && step && !step->ended;)
        step = host->log.scrub_step();
    host->settle();

    const std::optional<damage> lost = first->log.take_damage();
    REQUIRE(lost);
    CHECK(lost->first == index_t{3});
    CHECK(lost->last == index_t{3});
    CHECK(first->box.take_wake());
    CHECK(!first->log.take_damage());
    CHECK(!second->log.take_damage());
    CHECK(first->load(3, 3).status.code == errc::corrupt);
    CHECK(first->marks(4, 5) == marks{104, 105});
    CHECK(second->marks(1, 5) == marks{201, 202, 203, 204, 205});
    CHECK((!scrubs || !disk.exists(path)));

    // A snapshot that covers the lost entry heals the group.
    first->log.compact(base_at(3, 1));
    third.log.close();
    stop();
    start();
    REQUIRE(!opened);
    REQUIRE(!first.emplace(*host, 1).open()->found);
    CHECK(first->hard == hard_state{{7}, {3}, {}});
    CHECK(first->marks(4, 5) == marks{104, 105});
}

TEST_CASE("a replay rejects a falling term, a changed vote and a gap in a group's history") {
    const auto replay_after_vote = [](hard_state hard, index_t first) {
        shared_disk::log_contents contents(1000);
        shared_disk::group_record record;
        record.group = 1;
        record.hard = {{5}, {3}, {}};
        record.stripped = true;
        std::array<std::byte, shared_disk::header_bytes> bytes{};
        error why;
        for (u64 sequence = 1; sequence <= 2 && !why; ++sequence) {
            byte_writer out(bytes);
            shared_disk::encode_head(record, out);
            why = contents.replay(sequence, bytes);
            record.hard = hard;
            record.count = 1;
            record.last = {record.first = first, {1}};
        }
        return std::string(why.where);
    };
    const auto& errors = raftkit::detail::shared_log_errors;
    CHECK(replay_after_vote({{6}, {1}, {}}, {1}) == "");
    CHECK(replay_after_vote({{4}, {3}, {}}, {1}) == errors.term_fell.where);
    CHECK(replay_after_vote({{5}, {1}, {}}, {1}) == errors.two_votes.where);
    CHECK(replay_after_vote({{5}, {3}, {}}, {2}) == errors.inconsistent.where);
}

}  // namespace shared_log_salvage_test
