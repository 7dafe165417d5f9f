// Checks that simulation() and the conformance suite pass a correct transactional state machine,
// which loses its unflushed batches, and name the bug in each incorrect one.

#include <raftkit/testing/simulation.hpp>

#include <doctest/doctest.h>

#include <raftkit/exactly_once.hpp>
#include <raftkit/testing/conform/state_machine.hpp>

#include <support/conform_checks.hpp>
#include <support/seeds.hpp>
#include <support/stored_leases.hpp>

namespace {

using namespace stored_tests;

enum class member_bug : u8 { none, retry_loses_batch, flush_loses_records, unhealthy, old_schema };

// Adds the members for storage faults. Every seventh commit reports a shortage.
struct engine_leases : stored_leases {
    using stored_leases::stored_leases;

    result<void> commit_batch(const transactional::batch& batch) {
        const result<void> stored = stored_leases::commit_batch(batch);
        if (!stored || (batches % 7 != 0 && !std::exchange(fails_next, false))) return stored;
        return error{errc::no_space};
    }
    result<void> retry_commit() {
        if (bug == member_bug::retry_loses_batch) --now.granted;
        return {};
    }
    void request_flush() {
        if (bug == member_bug::flush_loses_records) now.records.clear();
    }
    result<void> check_storage() const {
        return bug == member_bug::unhealthy ? error{errc::corrupt} : error{};
    }
    std::optional<u32> stored_schema() const { return bug == member_bug::old_schema ? 7 : 0; }

    member_bug bug{};
    bool fails_next = false;
};

engine_leases open_leases(testing::sim_files files, storage_bug bug, bool syncs) {
    (void)files.sync_directory(".");
    std::string stored;
    if (auto file = files.open("leases", {})) {
        stored.resize(1U << 16);
        const auto size = files.read_at(*file, 0, std::as_writable_bytes(std::span(stored)));
        stored.resize(size ? *size : 0);
    }
    const auto write = [files, syncs](const std::string& contents) mutable {
        const byte_span bytes[] = {as_bytes(contents)};
        (void)files.remove("next");
        auto file = files.open("next", {.write = true, .create = true});
        return file && files.write_at(*file, 0, bytes) && (!syncs || files.sync_data(*file)) &&
               files.rename("next", "leases") && files.sync_directory(".");
    };
    return engine_leases({stored, write, 9, bug});
}

testing::simulation_report simulate_stored(u64 seed, storage_bug bug, bool syncs = true) {
    testing::simulation_options options{.faults = 8, .print = false, .wait_for_clock = false};
    options.node.apply_off_loop = seed % 2 == 0;
    return testing::simulation<exactly_once<engine_leases>>(
        seed, [](prng& random) { return grant{static_cast<u32>(random.below(500))}; }, options,
        testing::use::machine(
            [=](testing::simulated_host& host) { return open_leases(host.files(), bug, syncs); }));
}

void expect_failure(std::string_view phrase, storage_bug bug, bool syncs = true) {
    testing::simulation_report report = simulate_stored(1, bug, syncs);
    for (u64 seed = 2; seed <= 10 && report.ok; ++seed) report = simulate_stored(seed, bug, syncs);
    CHECK_MESSAGE(report.text.find(phrase) != std::string::npos, report.text);
}

TEST_CASE("a transactional state machine keeps its timers and replies through lost writes") {
    u64 retries = 0, installs = 0;
    for (u64 seed = 1; seed <= seed_choice::number_from("RAFTKIT_DURABLE_SEEDS", 2); ++seed) {
        const testing::simulation_report report = simulate_stored(seed, storage_bug::none);
        CHECK_MESSAGE(report.ok, report.text);
        retries += report.retries;
        installs += report.installs;
    }
    CHECK(retries > 0);
    CHECK(installs > 0);
}

TEST_CASE("simulation() names the bug in a transactional state machine") {
    expect_failure("load_records() returned other records", storage_bug::records_lag);
    expect_failure("load_records() returned other records", storage_bug::records_not_flushed);
    expect_failure("load_records() returned other records", storage_bug::snapshot_without_records);
    expect_failure("durable_index() went back", storage_bug::reports_unflushed);
    expect_failure("durable_index() went back", storage_bug::none, false);
}

struct lease_places {
    static raftkit::u32 index_bits() { return 64; }
    using machine = typed::adapter<engine_leases>;
    storage_bug bug;
    member_bug in_member{};
    u64 files = 0;

    machine open(stored_leases::options disk, u64 file_id = 0) const {
        engine_leases made(std::move(disk));
        made.bug = in_member;
        made.now.file_id = file_id;
        return machine(made);
    }
    machine fresh() { return open({.batches_per_flush = 3, .bug = bug}, ++files); }
    static conform::byte_string command(u64 n) {
        const std::string text = typed::encode<stored_leases>(grant{static_cast<u32>(n)});
        return {as_bytes(text).begin(), as_bytes(text).end()};
    }
    static void a_second_passes() {}
    void reopen(machine& opened) const {
        engine_leases closing = opened.machine();
        REQUIRE(closing.flush());
        opened = open(closing.disk);
    }
    void crash(machine& opened) const { opened = open(opened.machine().disk); }
    static void fail_next_commit(machine& opened) {
        const_cast<engine_leases&>(opened.machine()).fails_next = true;
    }
};

TEST_CASE("the conformance suite names the bug in a member for storage faults") {
    constexpr const char* loses_nothing = "retried commits and requested flushes lose nothing";
    const conform_support::defect_case<member_bug> bugs[] = {
        {member_bug::retry_loses_batch, "loses a retried batch", loses_nothing},
        {member_bug::flush_loses_records, "loses records in a flush", loses_nothing},
        {member_bug::unhealthy, "is never healthy", "check_storage() succeeds on intact storage"},
        {member_bug::old_schema, "reports another schema",
         "stored_schema() is the schema that wrote the state"}};
    conform_support::check_defects(bugs, [](member_bug bug, conform_support::findings& report) {
        conform::check_state_machine(lease_places{{}, bug}, report);
    });
}

TEST_CASE("the conformance suite names the bug in a transactional state machine") {
    const conform_support::defect_case<storage_bug> bugs[] = {
        {storage_bug::keeps_erased, "keeps erased records",
         "load_records() returns the records of all batches"},
        {storage_bug::snapshot_without_records, "omits records from snapshots",
         "a restore replaces the records with those of the snapshot"},
        {storage_bug::records_lag, "stores records late",
         "after a power cut the state matches durable_index()"},
        {storage_bug::position_of_command, "ignores batch.at()",
         "after a restart the state matches durable_index()"},
        {storage_bug::reports_unflushed, "reports what is not flushed",
         "durable_index() does not decrease in a power cut"}};
    conform_support::check_defects(bugs, [](storage_bug bug, conform_support::findings& report) {
        conform::check_state_machine(lease_places{bug}, report);
    });
}

}  // namespace
