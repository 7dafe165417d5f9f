// byte_log::threaded conforms, merges queued appends, and calls its store only on its own thread.

#include <doctest/doctest.h>

#include <bit>
#include <optional>
#include <thread>

#include <raftkit/storage/byte_log.hpp>
#include <raftkit/testing/conform/storage.hpp>

#include <support/conform_checks.hpp>
#include <support/gated_store.hpp>
#include <support/no_threads.hpp>
#include <support/waiting.hpp>

namespace byte_log_threaded_test {

using namespace raftkit;
using conform::storage_run;
using testing_support::eventually;
using threaded_log = byte_log::threaded<testing_support::gated_store>;

struct threaded_fixture {
    threaded_log& fresh() {
        log.reset();
        table.rows.clear();
        return again();
    }
    threaded_log& again() {
        pause.reset();
        mend();
        return log.emplace(testing_support::gated_store{&table});
    }
    void wait() { pause.wait(); }
    void crash(u32 call) { table.commits_max = table.commits + (call == 0 ? 0 : call - 1); }
    void fail() { crash(0); }
    void mend() { table.commits_max = ~u64{0}; }
    u64 syncs() const { return table.commits; }
    u64 bytes_moved() const { return table.bytes_moved; }

    testing_support::gated_table table;
    std::optional<threaded_log> log;
    testing_support::growing_pause pause{microseconds(20), 10'000};
};

// An open log whose thread is blocked in the commit of entry 1.
struct blocked_log : threaded_fixture {
    blocked_log() {
        REQUIRE(user.open());
        table.commits = 0;
        table.close_gate();
        append(storage_run(1, 1, 1, 1));
        CHECK(eventually([&] { return table.is_blocked.load(); }));
    }
    ~blocked_log() { table.open_gate(); }
    void append(run entries) {
        const hard_state hard{entries.view().term, {}, {}};
        last = user.try_append(std::move(entries), hard);
    }
    bool finish() {
        table.open_gate();
        return user.await(last);
    }

    conform::storage_user<threaded_log, threaded_fixture> user{fresh(), *this};
    ticket last;
};

TEST_CASE("byte_log::threaded conforms") {
    threaded_fixture fixture;
    conform::check_storage(fixture, conform_support::each_check);
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log commits all queued appends at once") {
    for (u64 index = 2; index <= 10; ++index) append(storage_run(index, 1, 1, 2));
    user.turn();
    CHECK(user.seen().upto == ticket{});
    REQUIRE(finish());
    CHECK(table.commits == 2);
    CHECK(user.holds(1, {1, 2, 2, 2, 2, 2, 2, 2, 2, 2}));
    CHECK(user.seen().log_bytes == 11);
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log merges at most 4 MiB into one commit") {
    for (u64 index = 2; index <= 7; ++index) append(storage_run(index, 1, 1, 2, 1U << 20));
    REQUIRE(finish());
    CHECK(table.commits == 3);
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log keeps the order of appends, loads and erasures") {
    append(storage_run(2, 1, 3, 2));
    const load_request before = user.begin_load(4, 4, 1000);
    append(storage_run(5, 1, 1, 2));
    append(storage_run(3, 2, 1, 3));
    append(storage_run(4, 2, 1, 4));
    user.compact(2, 1);
    append(storage_run(5, 2, 1, 5));
    REQUIRE(finish());
    const loaded old = user.await(before);
    CHECK((!old.status && old.entries.at(0).view().term == term_t{1}));
    CHECK(user.holds(3, {3, 4, 5}));
    CHECK(user.seen().log_bytes == 4);
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log shortens slow loads, but not below its appends") {
    constexpr u32 entries = 100, entry_bytes = 10'000;
    u64 next = 2;
    // Returns the number of entries in a load that follows `appended` new ones.
    const auto load_after = [&](u32 appended, bool is_slow) {
        if (appended != 0) REQUIRE(user.append(storage_run(next, 1, appended, 2, entry_bytes)));
        next += appended;
        table.delays_next_get = is_slow;
        const loaded read = user.load(2, entries + 1, 1U << 20);
        REQUIRE_FALSE(read.status);
        return read.entries.back().view().last().value - 1;
    };
    REQUIRE(finish());
    CHECK(load_after(entries, true) == entries);
    for (const u64 limit : {52U, 26U, 13U}) CHECK(load_after(1, true) <= limit);
    CHECK(load_after(0, true) == 6);
    CHECK(load_after(0, true) == 6);  // No append has waited for the previous load.
    CHECK(load_after(30, true) == 60);
    CHECK(eventually([&] { return load_after(0, false) == entries; }));
}

TEST_CASE_FIXTURE(blocked_log, "a load that its first entry fills reads no second one") {
    append(storage_run(2, 1, 2, 2, 1000));
    REQUIRE(finish());
    table.bytes_moved = 0;
    CHECK_FALSE(user.load(2, 3, 500).status);
    CHECK(table.bytes_moved < 2000);
}

constexpr u32 step = byte_log::detail::compaction_job::step_rows_max;
constexpr u64 halvings_to_one_row = std::countr_zero(step);

// Two commits and then the compaction of all entries are queued. The compaction needs five steps.
struct compacting_log : blocked_log {
    static constexpr u32 base = 5 * step;

    compacting_log() {
        append(storage_run(2, 1, base - 1, 2));
        user.compact(base, 1);
    }
    u64 rows() { return testing_support::gated_store{&table}.bytes(); }
};

TEST_CASE_FIXTURE(compacting_log, "a threaded log commits an append during a large compaction") {
    table.commits_max = 4;
    append(storage_run(base + 1, 1, 1, 3));
    (void)finish();  // The commit after the append fails.
    CHECK(user.seen().upto == last);
    user.close();
    CHECK((table.rows.contains(base + 1) && table.rows.contains(step + 1)));
}

TEST_CASE_FIXTURE(compacting_log, "an idle threaded log completes a compaction and reports it") {
    REQUIRE(finish());
    CHECK(eventually([&] {
        user.turn();
        return user.seen().log_bytes == 1;
    }));
    CHECK(table.commits == 2 + 5);
}

TEST_CASE_FIXTURE(compacting_log, "a threaded log erases rows faster than it appends them") {
    table.commits_max = 5;
    append(storage_run(base + 1, 1, 2 * step, 3));
    table.open_gate();
    user.close();
    CHECK(rows() == 1 + base - 2 * step);
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log erases large entries in smaller steps") {
    for (u64 index = 2; index <= 12; ++index) append(storage_run(index, 1, 1, 2, 4U << 20));
    REQUIRE(finish());
    table.commits_max = table.commits + 1;
    user.compact(12, 1);
    user.close();
    CHECK(table.rows.size() == 1 + 12 - 5);
}

TEST_CASE_FIXTURE(compacting_log, "a threaded log replaces entries during a compaction") {
    append(storage_run(base + 1, 1, 3, 3));
    append(storage_run(base + 2, 2, 1, 4));
    REQUIRE(finish());
    CHECK(user.holds(base + 1, {3, 4}));
    user.close();
    CHECK(rows() == 3);
}

TEST_CASE_FIXTURE(compacting_log, "a threaded log appends although it lacks the space to erase") {
    table.erased_max = 0;
    append(storage_run(base + 1, 1, 1, 3));
    REQUIRE(finish());
    CHECK(user.load(base, base).status.code == errc::compacted);
}

// A log that has been opened again after a crash. The compaction had taken two of its steps.
struct restarted_log : compacting_log {
    restarted_log() {
        table.commits_max = 4;
        table.open_gate();
        user.close();
        REQUIRE(rows() == 1 + base - 2 * step);
        mend();
        REQUIRE(next.open().value().base.at.index == index_t{base});
    }

    threaded_log restarted{testing_support::gated_store{&table}};
    conform::storage_user<threaded_log, threaded_fixture> next{restarted, *this};
};

TEST_CASE_FIXTURE(restarted_log, "a threaded log that is only read does not change its store") {
    next.close();
    CHECK(table.commits == 4);
}

TEST_CASE_FIXTURE(restarted_log, "a threaded log resumes a compaction after its first append") {
    REQUIRE(next.append(storage_run(base + 1, 1, 1, 3)));
    next.close();
    CHECK(rows() == 2);
}

TEST_CASE_FIXTURE(restarted_log, "a threaded log resumes a compaction if it lacks space") {
    CHECK(eventually([&] { return !restarted.ready_for(2 * table.free_bytes) && rows() == 1; }));
}

TEST_CASE_FIXTURE(restarted_log, "a step of a compaction that lacks space delays no other job") {
    table.erased_max = 0;
    REQUIRE(next.append(storage_run(base + 1, 1, 1, 3)));
    CHECK(next.holds(base + 1, {3}));
    CHECK(table.commits_without_space <= halvings_to_one_row + 1);
    table.erased_max = ~u64{0};
    REQUIRE(next.append(storage_run(base + 2, 1, 1, 4)));
    next.close();
    CHECK(rows() == 3);
}

TEST_CASE_FIXTURE(restarted_log, "a threaded log halves a step that lacks space") {
    table.erased_max = step / 5;
    REQUIRE(next.append(storage_run(base + 1, 1, 1, 3)));
    next.close();
    CHECK(rows() == 2);
}

TEST_CASE_FIXTURE(restarted_log, "a threaded log enlarges its steps again once they fit") {
    table.erased_max = 0;
    REQUIRE(next.append(storage_run(base + 1, 1, 1, 3)));
    REQUIRE(eventually([&] { return table.commits_without_space == halvings_to_one_row + 1; }));
    table.erased_max = ~u64{0};
    REQUIRE(next.append(storage_run(base + 2, 1, 1, 4)));
    next.close();
    CHECK(rows() == 3);
    CHECK(table.commits < 30);
}

TEST_CASE_FIXTURE(compacting_log, "a reset erases the rest of a threaded log's compaction") {
    append(storage_run(base + 1, 1, 1, 3));
    user.compact(base + 1, 1);
    user.begin(user.batch());  // The reset of the empty log merges with this batch.
    const log_base snapshot{{{base + 100}, {2}}, conform::storage_members(3)};
    persist_batch reset = user.batch();
    reset.reset = &snapshot;
    user.begin(reset);
    append(storage_run(base + 101, 2, 1, 4));
    REQUIRE(finish());
    CHECK(user.holds(base + 101, {4}));
    user.close();
    CHECK(rows() == 2);
}

TEST_CASE_FIXTURE(compacting_log, "a threaded log continues a compaction to fit an append") {
    table.rows_max = 1 + base;
    append(storage_run(base + 1, 1, 3 * step, 3));
    REQUIRE(finish());
    CHECK(table.commits_without_space == 2);
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log holds a reference to the entries that it queues") {
    const run entries = storage_run(2, 1, 1, 2);
    persist_batch batch = user.batch();
    batch.append = {&entries.view(), 1};
    user.begin(batch);
    CHECK(entries.view().owner->refs == 2);
    table.open_gate();
    CHECK(eventually([&] { return entries.view().owner->refs == 1; }));
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log calls its store on one other thread") {
    REQUIRE(finish());
    CHECK((user.of().stored_identity() && user.of().ready_for(1) && user.holds(1, {1})));
    user.close();
    CHECK(table.callers.size() == 1);
    CHECK_FALSE(table.callers.contains(std::this_thread::get_id()));
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log subtracts queued entries from the free space") {
    const u64 free = table.free_bytes - record_bytes(24);
    CHECK(user.of().ready_for(free));
    CHECK_FALSE(user.of().ready_for(free + 1));
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log follows changes of the store's free space") {
    table.free_bytes = 1000;
    REQUIRE(finish());
    CHECK(eventually([&] { return !user.of().ready_for(1001); }));  // while it is idle
    table.free_bytes = 800;
    REQUIRE(user.append(storage_run(2, 1, 1, 2, 200)));
    CHECK_FALSE(user.of().ready_for(801));
    table.free_bytes = 5000;
    REQUIRE(user.append(storage_run(2, 2, 1, 2, 8)));
    CHECK(user.of().ready_for(5000));
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log repeats a commit that has found the disk full") {
    append(storage_run(2, 1, 1, 2));
    table.is_full = true;
    table.open_gate();
    REQUIRE(eventually([&] { return table.commits_without_space >= 3; }));
    user.turn();
    CHECK((!user.seen().status && user.seen().upto == ticket{}));
    CHECK_FALSE(user.of().ready_for(1));
    table.is_full = false;
    REQUIRE(finish());
    CHECK(user.of().ready_for(1));
    CHECK(user.holds(1, {1, 2}));
}

TEST_CASE_FIXTURE(blocked_log, "a threaded log closes while a commit waits for space") {
    append(storage_run(2, 1, 1, 2));
    table.is_full = true;
    table.open_gate();
    user.close();
    CHECK(table.commits == 0);
}

TEST_CASE_FIXTURE(threaded_fixture, "a threaded log fails to open if its thread cannot start") {
    conform::storage_user<threaded_log, threaded_fixture> user(fresh(), *this);
    {
        const no_threads limit;
        CHECK(user.open().why().code == errc::io);
    }
    CHECK(user.open());
}

}  // namespace byte_log_threaded_test
