// What the counting observer counts, and the numbers that it consists of.

#include <doctest/doctest.h>

#include <raftkit/policy/observe/counters.hpp>
#include <string_view>

using namespace raftkit;

namespace {

snapshot_published saved(const char* cause, duration took = milliseconds(2)) {
    return {.bytes = 100, .took = took, .write = took, .cause = cause};
}

}  // namespace

TEST_CASE("a bucket counts what is above the bound before it, and its own bound") {
    histogram measured{sizes};
    for (const u64 bytes : std::initializer_list<u64>{0, 1024, 1025, 4096}) measured.add(bytes);
    measured.add(~u64{0} >> 1);
    CHECK(measured.count(0) == 2);
    CHECK(measured.count(1) == 2);
    CHECK(measured.count(sizes.size()) == 1);
    CHECK(measured.count() == 5);
    CHECK(measured.sum() == 1024 + 1025 + 4096 + (~u64{0} >> 1));
}

TEST_CASE("the bounds of buckets rise") {
    for (const bucket_bounds* each : {&disk_times, &job_times, &sizes}) {
        CHECK(std::is_sorted(each->begin(), each->end()));
        CHECK(std::adjacent_find(each->begin(), each->end()) == each->end());
    }
    // The alert about slow loads is about this one.
    CHECK(std::count(job_times.begin(), job_times.end(), 500 * one_ms) == 1);
}

TEST_CASE("the phase stays failed after a failed node has closed") {
    counters counted;
    tell(counted, phase_changed{node_phase::serving, node_phase::stopped, {}});
    tell(counted, stopped{});
    CHECK(counted.phase.value() == static_cast<u64>(node_phase::stopped));
    tell(counted, stopped{error{errc::io, 0, "test"}});
    CHECK(counted.phase.value() == static_cast<u64>(node_phase::failed));
}

TEST_CASE("a clock that went back adds nothing to a duration") {
    counters counted;
    tell(counted, apply_batch{index_t{1}, index_t{1}, nanoseconds(-5)});
    CHECK(counted.apply.count() == 1);
    CHECK(counted.apply.sum() == 0);
}

TEST_CASE("a batch counts its entries, both ends included") {
    counters counted;
    tell(counted, apply_batch{index_t{5}, index_t{5}, nanoseconds(1)});
    tell(counted, apply_batch{index_t{6}, index_t{15}, nanoseconds(2)});
    CHECK(counted.applied_entries.value() == 11);
    CHECK(counted.apply.sum() == 3);
}

TEST_CASE("a completion without a write or a sync is none of their durations") {
    counters counted;
    tell(counted,
         log_persisted{.log_bytes = 10, .write = microseconds(7), .sync = milliseconds(1)});
    tell(counted, log_persisted{.log_bytes = 99, .write = microseconds(1)});
    tell(counted, log_persisted{.status = error{errc::io}});
    CHECK(counted.wal_writes.value() == 3);
    CHECK(counted.wal_write.count() == 2);
    CHECK(counted.wal_fsync.count() == 1);
    CHECK(counted.wal_bytes.value() == 99);
    CHECK(counted.wal_errors.value() == 1);
}

TEST_CASE("saves are counted by cause and result, and what was cancelled did not fail") {
    counters counted;
    const std::string same_words = "entries";  // at another address
    tell(counted, snapshot_begun{{}, "entries", microseconds(40)});
    tell(counted, saved("entries"));
    tell(counted, saved(same_words.c_str()));
    tell(counted, snapshot_failed{.use = bulk_use::save, .why = {errc::io}, .cause = "request"});
    tell(counted,
         snapshot_failed{.use = bulk_use::save, .why = {errc::cancelled}, .cause = "request"});
    CHECK(counted.saves[0].done.value() == 2);
    CHECK(counted.saves[0].failed.value() == 0);
    CHECK(std::string_view(counted.saves[1].cause.value()) == "request");
    CHECK(counted.saves[1].failed.value() == 1);
    CHECK(counted.saves[1].cancelled.value() == 1);
    CHECK(counted.saves[2].cause.value() == nullptr);
    CHECK(counted.capture.sum() == 40'000);
    CHECK(counted.save.count() == 2);
    CHECK(counted.save_write.sum() == 4'000'000);
}

TEST_CASE("causes beyond the places for them are counted together") {
    counters counted;
    const char* causes[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "a"};
    for (const char* each : causes) tell(counted, saved(each));
    CHECK(counted.saves.front().done.value() == 2);
    CHECK(std::string_view(counted.saves.back().cause.value()) == "other");
    CHECK(counted.saves.back().done.value() == 2);
}

TEST_CASE("a received snapshot is no save") {
    counters counted;
    tell(counted, snapshot_published{.origin = snapshot_origin::installed, .bytes = 300});
    CHECK(counted.save.count() == 0);
    CHECK(counted.receipts.value() == 1);
    CHECK(counted.snapshot_bytes.value() == 300);
    CHECK(counted.snapshot_sizes.count() == 1);
    CHECK(counted.last_success_ms.value() == 0);
}

TEST_CASE("a rate is that of the job that told its progress last") {
    counters counted;
    const auto rate = [&] { return counted.bytes_per_second[0].value(); };
    tell(counted, snapshot_progress{.bytes = 1u << 30, .took = seconds(2)});
    CHECK(rate() == 1u << 29);
    tell(counted, snapshot_progress{.bytes = 500, .took = {}});  // too short to tell
    CHECK(rate() == 1u << 29);
}

TEST_CASE("what a leader hears of an install is counted by its word") {
    counters counted;
    for (const install_status each : {install_status::installed, install_status::stale,
                                      install_status::corrupt, install_status::restore_failed}) {
        tell(counted, snapshot_shipped{.status = each});
        CHECK(counted.answers[static_cast<std::size_t>(each)].value() == 1);
    }
    tell(counted, snapshot_failed{.use = bulk_use::send, .why = {errc::timed_out}});
    CHECK(counted.sends_failed.value() == 1);
}

TEST_CASE("each state that differs from a leader's is counted") {
    counters counted;
    tell(counted, divergence_found{});
    CHECK(counted.divergences.value() == 1);
}

TEST_CASE("a copy of the counters is a reading that stays") {
    counters counted;
    tell(counted, rejected{.count = 5});
    const counters then = counted;
    tell(counted, rejected{});
    CHECK(then.rejections.value() == 5);
    CHECK(counted.rejections.value() == 6);
}
