// A crash at every call to the disk, in every act of the log, by process crash and by power cut;
// and again while the log recovers. What was acknowledged is there, what was not is there as a
// whole or not at all, and a log that was never damaged always opens.

#include "support/sanitizer.hpp"
#include "support/wal_fixture.hpp"

#include <doctest/doctest.h>

#include <cstdlib>
#include <raftkit/base/error_text.hpp>
#include <raftkit/testing/crash_points.hpp>

using namespace wal_test;
using raftkit::testing::crash_end;
using raftkit::testing::crash_plan;
using raftkit::testing::crash_report;
using raftkit::testing::disk_trace_line;
using raftkit::testing::enumerate;

namespace {

struct script {
    const char* name;
    std::vector<step> steps;
    u32 group = 1;       // steps a commit
    u32 background = 0;  // steps of it after each commit of a busy log; 0: it is not busy
    bool direct = false;
};

// What a log may hold after a crash: the state after each step, from the last acknowledged one on.
struct promise {
    std::vector<log_model> states;
};

// The last start closes its log: a mark is synced, the lock goes.
promise play(sim_disk& disk, const script& of) {
    promise made;
    made.states.emplace_back();
    disk.direct_writes(of.direct ? 4096 : 0);
    wal_options options = small_options();
    if (of.background != 0) options.spare_segments = 3;
    process node(disk, options);
    const auto found = node.open();
    if (found && of.background != 0) node.settle();
    for (std::size_t i = 0; found && i < of.steps.size() && !disk.crashed(); ++i) {
        node.ask(of.steps[i]);
        made.states.push_back(node.model);
        if ((i + 1) % of.group != 0 && i + 1 < of.steps.size()) continue;
        if (!node.commit().status) made.states.erase(made.states.begin(), made.states.end() - 1);
        node.work_in_background(of.background);
        if (i % 3 == 2 && of.background == 0) node.settle();
    }
    node.close();
    return made;
}

// What open() reports is one of the states that may be, and every entry of it can be read.
std::string look(process& node, promise& made) {
    const auto found = node.open();
    if (!found) return std::string("open failed: ") + found.why().where;
    if (found->found) return std::string("refused: ") + found->found->where;
    std::optional<log_model> seen = node.read_back(*found);
    if (!seen) return "an entry can't be read";
    for (const log_model& each : made.states) {
        if (!seen->same(each)) continue;
        node.model = *seen;
        made.states = {*std::move(seen)};
        return "";
    }
    return "a state that never was, or lost what was acknowledged";
}
std::string check(sim_disk& disk, promise& made) {
    process node(disk);
    return look(node, made);
}

std::string go_on(sim_disk& disk, promise& made) {
    process node(disk);
    if (std::string why = look(node, made); !why.empty()) return why;
    const u64 last = node.model.last().index.value;
    const u64 term = std::max(node.model.hard.term.value, u64{1});
    for (const step& each :
         {append(last + 1, term, 2), vote(term + 1, 9), append(last + 3, term + 1)}) {
        if (node.run(each).status) return "does not go on";
    }
    made.states = {node.model};
    return "";
}

crash_report enumerated(const script& of, const crash_plan& plan) {
    const auto steps = [&of](sim_disk& disk) { return play(disk, of); };
    return enumerate(
        plan, [](sim_disk&) {}, steps, check, go_on);
}

// Two rotations with a vote in each, and a compaction between them.
const std::vector<step> busy_steps = {
    append(1, 1, 2, 2000), append(3, 1, 1, 1100), append(4, 1, 1, 1100), append(5, 2, 2, 2000),
    compact(4, 1),         append(7, 2, 1, 1100), append(8, 3, 2, 2000), vote(4, 1)};

const std::vector<script>& scripts() {
    static const std::vector<script> all = {
        {"first start", {append(1, 1)}, 1},
        {"groups", {append(1, 1, 2), append(3, 1), vote(2, 2), append(4, 2, 3), append(7, 2)}, 2},
        {"votes", {vote(1, 1), vote(2, 2), vote(3, 3), vote(3, 3), vote(5, 1)}, 1},
        {"rotation",
         {append(1, 1, 4, 2000), vote(2, 1), append(5, 2, 4, 2000), append(9, 2, 4, 2000),
          vote(3, 2), append(13, 3)},
         1},
        {"superseding",
         {append(1, 1, 4), append(5, 1, 3, 1500), append(3, 2, 3), append(6, 2),
          append(2, 3, 2, 3000), append(4, 3, 3, 2500), append(4, 4)},
         2},
        {"compaction",
         {append(1, 1, 4, 2500), append(5, 1, 4, 2500), compact(6, 1), append(9, 1, 4, 2500),
          compact(12, 1), append(13, 2, 4, 2500), compact(13, 2), append(17, 2)},
         1},
        {"reset",
         {append(1, 1, 4, 2500), append(5, 1, 2), reset(20, 2), append(21, 2, 4, 2500),
          reset(40, 3)},
         1},
        {"peer book", {peers(1), append(1, 1), peers(2), vote(2, 1), peers(3)}, 1},
        // Who joins has promised not to vote again in that term before.
        {"promise and book",
         {vote(1, 9), peers(1), append(1, 1), peers(2), vote(2, 3), peers(3)},
         2},
        {"fence",
         {append(1, 2, 3, 2500), fence(2), append(4, 2, 3, 2500), compact(4, 2),
          append(7, 2, 3, 2500), fence(0)},
         1},
        // Recovery rule R4: an install while the fence is up retires the segment that held its
        // record.
        {"fence and reset",
         {append(1, 2, 3, 2500), fence(2), append(4, 2, 3, 2500), reset(20, 2),
          append(21, 2, 3, 2500), append(24, 2, 3, 2500)},
         1},
        {"recycling",
         {append(1, 1, 4, 2800), compact(4, 1), append(5, 1, 4, 2800), compact(8, 1),
          append(9, 1, 4, 2800), compact(12, 1), append(13, 1, 4, 2800), compact(16, 1),
          append(17, 1)},
         1},
        {"large frame",
         {append(1, 1), append(2, 1, 1, 40'000), append(3, 1), append(4, 1, 1, 30'000),
          compact(3, 1)},
         1},
        {"direct recycling",
         {append(1, 1, 4, 2800), vote(2, 1), compact(4, 1), append(5, 2, 4, 2800), vote(3, 1),
          append(9, 3, 1, 100), append(10, 3, 1, 30'000), append(11, 3)},
         1,
         0,
         true},
        {"background", busy_steps, 1, 2},
        {"background, direct", busy_steps, 1, 2, true},
        {"background that is late", busy_steps, 1, 1, true},
        {"background, and a frame that fills its segment",
         {append(1, 1, 2, 2000), append(3, 1, 1, 1100), append(4, 2, 1, 10'000), append(5, 2)},
         1,
         2,
         true},
        // The spares run out, and the log allocates its next segments.
        {"streaming",
         {append(1, 1, 1, 8200), append(2, 1, 1, 8200), append(3, 1, 1, 8200),
          append(4, 1, 1, 8200), vote(2, 1), append(5, 2, 1, 8200), compact(4, 1),
          append(6, 2, 1, 8200)},
         1,
         1,
         true},
        {"closed with a placeholder", {append(1, 1, 2, 2000), append(3, 1, 1, 1100)}, 1, 2, true},
    };
    return all;
}

// Drops a file's clean pages from the page cache before the read with the number `evicts_at`.
struct evicting_files : raftkit::testing::sim_files {
    result<u64> read_at(handle& file, u64 offset, mutable_byte_span into) noexcept {
        if (++*reads == evicts_at) forget_cached(file);
        return sim_files::read_at(file, offset, into);
    }
    u64* reads;
    u64 evicts_at;
};

// Builds with a sanitizer draw some of the calls.
constexpr u64 calls_max = RAFTKIT_TEST_SANITIZED ? 12 : 2000;

}  // namespace

// scenarios I130, I131 and I134; I-13; known bugs 1, 76, 77, 78 and 82. RAFTKIT_CRASH_SEEDS=n
// tries n plans.
TEST_CASE("a crash at any call loses nothing that was acknowledged, and the log opens again") {
    const char* more = std::getenv("RAFTKIT_CRASH_SEEDS");
    const u64 seeds = more != nullptr ? std::strtoull(more, nullptr, 10) : 1;
    for (u64 seed = 1; seed <= seeds; ++seed) {
        for (const script& each : scripts()) {
            CAPTURE(std::string(each.name));
            const crash_report seen =
                enumerated(each, {.seed = seed, .calls_max = calls_max, .tears_max = 8});
            CHECK(seen.why() == "");
            CHECK(seen.calls >= 25);
            CHECK(seen.crashes > std::min(seen.calls, calls_max) * 5);
            CHECK(seen.recoveries == seen.crashes);
        }
    }
}

TEST_CASE("a log whose unsynced frame is evicted while it opens needs only another restart") {
    u64 advised = 0;
    for (u64 nth = 1, reads = 1; nth <= reads; ++nth) {
        CAPTURE(nth);
        sim_disk disk(1);
        promise acknowledged;
        {
            process node(disk);
            REQUIRE(node.open());
            REQUIRE_FALSE(node.run(append(1, 1, 2, 1000)).status);
            acknowledged.states = {node.model};
            disk.fail(disk_call::sync, 1, EIO);
            REQUIRE(node.run(append(3, 1, 2, 1000)).status);
            disk.process_crash();
        }
        reads = 0;
        mailbox unread;
        basic_wal<evicting_files, inline_runner> log(small_options(), {disk.files(), &reads, nth});
        const error why = log.open(who, {&unread}).why();
        log.close();
        if (!detail::is_caused_by(why, detail::storage_errors.unsynced_frame_lost)) continue;
        ++advised;
        CHECK(to_string(why).find("Restart the node") != std::string::npos);
        CHECK(go_on(disk, acknowledged) == "");
    }
    CHECK(advised != 0);
}

// scenario I128; known as fsyncgate. After a failed sync the pages are read as if all were well,
// and later syncs write nothing. The process ends, and the next one, whose first syncs may fail as
// well, reads them, says what it found, and loses power.
TEST_CASE("what a failed sync left in memory is on the disk before the next process tells of it") {
    u64 failures = 0, in_memory = 0;
    for (const script& each : scripts()) {
        for (u64 nth = 1, again = 0;; ++nth, again = nth % 4) {
            CAPTURE(std::string(each.name));
            CAPTURE(nth);
            CAPTURE(again);
            sim_disk disk(nth);
            disk.fail(disk_call::sync, nth, EIO);
            promise made = play(disk, each);
            if (disk.count(disk_call::sync) < nth) break;
            ++failures;
            disk.process_crash();
            if (again != 0) {
                disk.fail(disk_call::sync, again, EIO);
                (void)process(disk).open();
                disk.clear_faults();
                disk.process_crash();
            }
            const std::size_t known = made.states.size();
            CHECK(check(disk, made) == "");
            if (known > 1 && !made.states[0].same(log_model{})) ++in_memory;
            disk.power_cut({0, 0});
            CHECK(go_on(disk, made) == "");
        }
    }
    CHECK(failures > 150);
    CHECK(in_memory > 80);
}

// scenario I132: kill -9 between the new segment's name and its directory's sync, then power lost
// while open() writes the seal: the seal must not outlive the name of what it promises.
TEST_CASE("a crash at any two calls of a rotation and its recovery damages nothing") {
    const script rotation = {"rotation", {append(1, 1, 4, 2000), append(5, 1, 4, 2000)}, 1};
    const u64 each = RAFTKIT_TEST_SANITIZED ? 2 : 45;
    const crash_report seen = enumerated(rotation, {.tears_max = 1, .recoveries = each});
    CHECK(seen.why() == "");
    CHECK(seen.recoveries > each * 170);
}

TEST_CASE("a crash at any two calls of a rotation in the background damages nothing") {
    const std::vector<step> steps(busy_steps.begin(), busy_steps.begin() + 4);
    const u64 early = RAFTKIT_MARK_HITS(wal_rotated_sealed_early);
    const u64 passed = RAFTKIT_MARK_HITS(wal_row_7_placeholder);
    const u64 each = RAFTKIT_TEST_SANITIZED ? 1 : 45;
    const crash_report seen =
        enumerated({"background", steps, 1, 2, true}, {.tears_max = 1, .recoveries = each});
    CHECK(seen.why() == "");
    CHECK(RAFTKIT_MARK_HITS(wal_rotated_sealed_early) > early);
    CHECK(RAFTKIT_MARK_HITS(wal_row_7_placeholder) > passed);
}

TEST_CASE("a placeholder that is replaced up to any byte leaves the log as it was") {
    const script of = {"background", {busy_steps.begin(), busy_steps.begin() + 4}, 1, 2};
    sim_disk traced(1);
    traced.keep_trace(true);
    (void)play(traced, of);
    const std::vector<disk_trace_line>& calls = traced.trace();
    const auto header = std::find_if(calls.begin(), calls.end(), [](const disk_trace_line& call) {
        return call.call == disk_call::write && call.path == wal_path(2) && call.offset == 0;
    });
    REQUIRE(header != calls.end());
    for (u64 bytes = 0; bytes < 160; ++bytes) {
        sim_disk disk(1);
        disk.crash_at(static_cast<u64>(header - calls.begin()) + 1,
                      {.bytes = bytes, .on_medium = true});
        promise made = play(disk, of);
        disk.power_cut({0, 0});
        CAPTURE(bytes);
        CHECK(go_on(disk, made) == "");
    }
}

// scenario I132: what is named and not synced may lose its name; its seal must not be there before.
TEST_CASE("power lost while a rotation is finished leaves no seal without the file it speaks of") {
    const script rotation = {"rotation", {append(1, 1, 4, 2000), append(5, 1, 4, 2000)}, 1};
    u64 named = 0;
    for (bool there = false; !there;) {
        sim_disk disk(1);
        disk.crash_at(++named);
        (void)play(disk, rotation);
        REQUIRE(disk.crashed());
        there = disk.exists(wal_path(2));
    }
    bool whole = false;
    for (u64 call = 1; !whole; ++call) {
        sim_disk disk(1);
        disk.crash_at(named);
        promise made = play(disk, rotation), unheard = made;
        disk.process_crash();
        disk.crash_at(call);
        (void)check(disk, unheard);
        whole = !disk.crashed();
        disk.power_cut(odds_of(crash_end::power_names));
        CAPTURE(call);
        CHECK(check(disk, made) == "");
    }
}

// scenario I119: the torn part is cut off, what was there before it stays, and the log goes on.
TEST_CASE("the last record torn at every byte leaves the log without it, or with it") {
    const std::vector<step> steps = {append(1, 1, 2), append(3, 1, 2, 300)};
    disk_trace_line write;
    u64 nth = 0;
    {
        sim_disk disk(1);
        disk.keep_trace(true);
        process node(disk);
        REQUIRE(node.open());
        REQUIRE_FALSE(node.run(steps[0]).status);
        nth = disk.calls();
        node.ask(steps[1]);
        REQUIRE_FALSE(node.commit().status);
        write = disk.trace()[static_cast<std::size_t>(nth)];
        REQUIRE(write.call == disk_call::write);
    }
    u64 whole = 0, cut = 0;
    for (u64 bytes = 0; bytes <= write.bytes; ++bytes) {
        for (const bool power : {false, true}) {
            sim_disk disk(bytes);
            promise made;
            {
                process node(disk);
                REQUIRE(node.open());
                REQUIRE_FALSE(node.run(steps[0]).status);
                made.states = {node.model};
                disk.crash_at(1, {.bytes = bytes, .on_medium = power});
                node.ask(steps[1]);
                REQUIRE(node.commit().status);
                made.states.push_back(node.model);
            }
            power ? disk.power_cut({0, 0}) : disk.process_crash();
            CAPTURE(bytes);
            CHECK(check(disk, made) == "");
            ++(made.states[0].entries.size() == 4 ? whole : cut);
            disk.power_cut({0, 0});
            CHECK(go_on(disk, made) == "");
        }
    }
    CHECK(write.bytes > 600);  // two sectors
    CHECK(cut > 2 * (write.bytes - 8));
    CHECK(whole >= 2);  // padding of the last record may be missing: the place was zeroed
}

TEST_CASE(
    "after a crash in a rotation the seal is written again: the newest file can't vanish unseen") {
    const script rotation = {"rotation", {append(1, 1, 4, 2000), append(5, 1, 4, 2000)}, 1};
    for (const bool power :
         {true, false}) {  // cut at any call, or the process ends by a failed sync
        int resealed = 0;
        for (u64 nth = 1;; ++nth) {
            sim_disk disk(nth);
            if (power) disk.crash_at(nth, crash_moment::inside);
            if (!power) disk.fail(disk_call::sync, nth, EIO);
            (void)play(disk, rotation);
            if (power ? !disk.crashed() : disk.count(disk_call::sync) < nth) break;
            power ? disk.power_cut({0, 0}) : disk.process_crash();
            {
                process node(disk);
                const auto found = node.open();
                REQUIRE(found);
                if (!disk.exists(wal_path(2))) continue;
                ++resealed;
                REQUIRE_FALSE(node.run(append(found->last.index.value + 1, 1)).status);
                disk.power_cut({0, 0});
            }
            REQUIRE(disk.files().remove(wal_path(2)));
            process node(disk);
            const auto found = node.open();
            CHECK((!found || found->found));
        }
        CHECK(resealed >= 3);
    }
}

TEST_CASE("a start writes again what no header calls durable, and nothing else") {
    for (const bool marked : {true, false}) {
        sim_disk disk(1);
        {
            process node(disk);
            REQUIRE(node.open());
            REQUIRE_FALSE(node.run(append(1, 1, 3, 2000)).status);
            if (marked) REQUIRE_FALSE(node.run(append(4, 1, 2, 1000)).status);
            if (!marked) node.ask(append(4, 1, 2, 1000));
            if (!marked) REQUIRE_FALSE(node.commit().status);
            disk.process_crash();
        }
        disk.keep_trace(true);
        REQUIRE(process(disk).open());
        u64 written = 0;
        for (const disk_trace_line& each : disk.trace()) {
            if (each.call == disk_call::write && each.path == wal_path(1)) written += each.bytes;
        }
        CHECK(written >= (marked ? 64 : 2000));
        CHECK(written < (marked ? 2000 : 6000));
    }
}
