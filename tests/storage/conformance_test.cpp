// Memory storage and the WAL, with every runner, do what the concept says.

#include <doctest/doctest.h>
#include <stdlib.h>

#include <filesystem>

#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/testing/conform/storage.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include <support/conform_checks.hpp>
#include <support/counted_places.hpp>
#include <support/crooked_storage.hpp>
#include <support/example_defects.hpp>
#include <support/sanitizer.hpp>
#include <support/waiting.hpp>

using namespace raftkit;
using conform_support::each_check;

namespace {

// The storage suite gives up on a condition after this many calls of wait().
constexpr int suite_waits_max = 10'000;

struct memory_places {
    std::optional<memory_storage> held;
    memory_storage& fresh() { return held.emplace(); }
    memory_storage& again() { return *held; }
    void wait() {}
    void fail() { held->fail({errc::io, 5, "the test"}); }
    void mend() {}
};

wal_options options_at(std::string directory) {
    wal_options options;
    options.directory = std::move(directory);
    options.segment_bytes = 16u << 10;
    options.spare_segments = 1;
    return options;
}

template <class Runner>
struct simulated_places {
    using store = basic_wal<testing::sim_files, Runner>;
    u64 made = 0;
    testing::sim_disk disk{3};
    std::optional<store> held;
    testing_support::growing_pause pause{microseconds(50), suite_waits_max};
    store& make() {
        pause.reset();
        return held.emplace(options_at("/data" + std::to_string(made)), disk.files());
    }
    store& fresh() { return ++made, make(); }
    store& again() { return make(); }
    void wait() { pause.wait(); }
};

// A disk that can fail and lose its power, and nobody beside the caller who works on it.
struct mortal_places : simulated_places<inline_runner> {
    bool dying = false;
    store& again() {
        if (std::exchange(dying, false)) {
            if (!disk.crashed()) disk.crash_at(1);
            held.reset();
            disk.power_cut();
        }
        return make();
    }
    void crash(u32 n) {
        dying = true;
        disk.crash_at(n == 0 ? 1 : n, testing::crash_moment::inside);
    }
    void fail() {
        disk.fail_by_chance(testing::disk_call::write, 1'000'000, EIO);
        disk.fail_by_chance(testing::disk_call::sync, 1'000'000, EIO);
    }
    void fail_reads() { disk.fail_by_chance(testing::disk_call::read, 1'000'000, EIO); }
    void mend() { disk.clear_faults(); }
    u64 bytes_used() const { return disk.used_bytes(); }
};

struct real_places {
    std::filesystem::path root;
    u64 made = 0;
    std::optional<wal> held;
    testing_support::growing_pause pause{microseconds(50), suite_waits_max};
    real_places() {
        std::string name = (std::filesystem::temp_directory_path() / "raftkit-wal-XXXXXX").string();
        REQUIRE(mkdtemp(name.data()) != nullptr);
        root = name;
    }
    ~real_places() {
        held.reset();
        std::filesystem::remove_all(root);
    }
    wal& make() {
        pause.reset();
        return held.emplace(options_at((root / std::to_string(made)).string()));
    }
    wal& fresh() { return ++made, make(); }
    wal& again() { return make(); }
    void wait() { pause.wait(); }
};

using conform_support::crooked_storage;
using enum conform_support::storage_defect;

struct crooked_places {
    conform_support::storage_defect how;
    std::optional<crooked_storage> held;
    crooked_storage& fresh() { return held.emplace(how); }
    crooked_storage& again() {
        held->power_is_back();
        return *held;
    }
    void wait() { held->late_turn(); }
    void crash(u32 n) { held->lose_power_after(n); }
    void fail() { held->broken = true; }
    void mend() { held->broken = false; }
};

constexpr conform_support::defect_case<conform_support::storage_defect> crooked_cases[] = {
    {not_fresh, "finds a term that nobody wrote", "a new storage is empty"},
    {no_incarnation, "draws no incarnation", "a new storage generates an incarnation"},
    {invents_entries, "answers a load of nothing", "load() from an empty log fails with not_found"},
    {never_durable, "never says that a batch is durable", "a batch becomes durable"},
    {never_durable, "never says that a vote is durable", "votes become durable"},
    {never_durable, "never ends a truncation", "batches that overwrite entries become durable"},
    {never_durable, "never ends a reset",
     "a reset becomes durable, and entries can be appended after it"},
    {never_durable, "never ends a bootstrap", "a configuration can be the base at index 0"},
    {mixes_up_entries, "mixes up entries", "entries are loaded as they were written"},
    {loads_from_its_start, "loads from its start", "a load may begin anywhere"},
    {forgets_memberships, "forgets memberships",
     "a restart finds the last entry, the term runs and the memberships"},
    {forgets_entries, "forgets the last entries", "a restart finds the entries"},
    {forgets_the_vote, "forgets the vote", "a restart finds the newest term and its vote"},
    {compacts_term_and_vote, "loses term and vote in a compaction",
     "a compaction keeps term and vote"},
    {compacts_the_vote, "loses the vote alone in a compaction", "a compaction keeps term and vote"},
    {clears_what_is_not_told, "takes a batch without a hard state for an empty one",
     "a batch without term and vote keeps them"},
    {resets_the_vote, "loses the vote in a reset", "a reset keeps term and vote"},
    {resets_the_vote, "loses the vote that comes with a reset",
     "a reset stores the term and vote of its batch"},
    {drops_a_truncation, "drops a truncation", "overwritten entries cannot be loaded"},
    {brings_old_terms_back, "returns entries of an old term",
     "a restart finds no overwritten entries"},
    {loads_without_bound, "loads without a bound", "load() respects bytes_max"},
    {loads_nothing, "loads nothing under a small bound", "a load gives at least one entry"},
    {refuses_above_the_end, "refuses a load above the end",
     "a load past the end returns the entries that exist"},
    {compacts_too_much, "compacts one entry more", "compaction keeps the entries above the base"},
    {hides_a_compaction, "hides a compaction",
     "load() of compacted entries fails with errc::compacted"},
    {forgets_the_base, "loses the base's configuration",
     "a restart finds the base and its configuration"},
    {ignores_a_reset, "ignores a reset", "a restart finds only what follows the reset"},
    {keeps_what_was_reset, "keeps what was reset", "a restart finds only what follows the reset"},
    {ignores_a_bootstrap, "ignores a bootstrap", "a restart finds the bootstrap configuration"},
    {refuses_peers, "refuses a peer book", "peer book and fence become durable"},
    {compacts_the_fence, "loses the fence in a compaction",
     "a restart finds peer book and fence, even after a compaction"},
    {lets_anyone_in, "lets anyone in", "open() rejects a different node id"},
    {draws_again, "draws an incarnation at every start",
     "open() accepts the owner and reports the same incarnation"},
    {posts_after_close, "posts after close()", "nothing is posted after close"},
    {reorders, "reorders completions", "tickets are acknowledged in order"},
    {promises, "acknowledges what was not asked", "only submitted tickets are acknowledged"},
    {answers_twice, "answers a load twice", "a load is answered once"},
    {keeps_pointers, "keeps a pointer of a batch",
     "a batch's pointers are not used after persist() returns"},
    {keeps_lent_bytes, "keeps lent bytes",
     "the bytes of entries are not read after they are acknowledged"},
    {acknowledges_early, "acknowledges before it is durable",
     "acknowledged batches survive a power cut"},
    {tears_a_batch, "tears a batch", "a batch is stored atomically"},
    {compacts_in_place, "writes what stays behind a compaction once more, in its place",
     "a power cut in a compaction keeps term, vote and the entries above the base"},
    {truncates_first, "truncates, then appends",
     "a power cut in a truncation leaves the old end or the new one"},
    {resets_in_steps, "empties the log, then writes the base",
     "a power cut in a reset leaves the old log or the new base"},
    {hides_a_failure, "hides a failure", "a failed write is reported"},
    {recovers_from_failure, "goes on behind a failure",
     "nothing is acknowledged after a failed write"},
    {ignores_an_incarnation, "ignores a new incarnation",
     "a restart finds the incarnation that a batch stored"},
    {takes_0_for_an_incarnation, "takes 0 for a new incarnation",
     "a restart finds the incarnation that a batch stored"},
    {always_holds_superseded, "always holds something superseded",
     "holds_superseded() is false for a new log"},
    {never_sheds, "never sheds",
     "after shed_superseded(), compactions remove the overwritten entries"},
    {sheds_the_vote, "sheds the vote", "shedding keeps term, vote and the entries above the base"},
    {sheds_what_stays, "sheds live entries",
     "shedding keeps term, vote and the entries above the base"},
    {sheds_in_words, "only says that it has shed",
     "a restart finds no trace of a configuration that was shed"},
};

}  // namespace

TEST_CASE("memory storage does what a storage must do") {
    // a reset leaves no gap
    // known bug 70: an install makes a gap, and that is what reset is for
    memory_places places;
    conform::check_storage(places, each_check);
}

TEST_CASE("the WAL does what a storage must do, all in one thread") {
    // known bug 70
    conform_support::counted_places<mortal_places> places;
    conform::check_storage(places, each_check);
}

TEST_CASE("the WAL does what a storage must do, with a thread that commits") {
    simulated_places<thread_runner> places;
    conform::check_storage(places, each_check);
}

TEST_CASE("the WAL does what a storage must do, on the files of the operating system") {
    real_places places;
    conform::check_storage(places, each_check);
}

// Some of the wrong ones read what was lent to them after its end, which a sanitizer ends with.
TEST_CASE("what is wrong about a storage is caught by name" *
          doctest::skip(RAFTKIT_TEST_SANITIZED)) {
    conform_support::check_each_is_caught(
        crooked_cases,
        [](conform_support::storage_defect how, auto& report) {
            crooked_places places{how, {}};
            conform::check_storage(places, [&report](const char* name, bool ok, const char* why) {
                report(name, ok, why);
            });
        },
        conform_support::catchers_of(conform_support::ledger_cases));
}
