// Plants the usual bugs of components in a database, one at a time. The suites must find each.

#include <doctest/doctest.h>

#include <functional>

#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/storage/byte_log.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/conform/storage.hpp>

#include <support/faulty_objects.hpp>

namespace database_bugs_test {

using namespace raftkit;
using conform_support::check_each_is_caught, conform_support::defect_case;
using conform_support::findings;

enum class log_bug {
    none,
    unsigned_32_bit_keys,
    signed_32_bit_keys,
    floating_point_keys,
    unreadable_is_missing,
    load_hides_read_errors,
    erases_one_too_few,
    reset_erases_nothing,
    read_stays_open,
};

struct log_table {
    log_bug bug{};
    std::map<u64, std::string> rows{};
    bool reads_fail = false;
    bool is_reading = false;  // While a read is open, the database cannot shorten its journal.
    u64 journal_bytes = 0;
};

struct buggy_rows {
    using enum log_bug;

    u64 stored_key(u64 key) const {
        if (table->bug == unsigned_32_bit_keys) return key & 0xffff'ffff;
        if (table->bug == signed_32_bit_keys) return std::min<u64>(key, 0x7fff'ffff);
        return table->bug == floating_point_keys ? static_cast<u64>(static_cast<double>(key)) : key;
    }
    result<std::string> get(u64 key) const {
        if (table->reads_fail && table->bug != unreadable_is_missing) return error{errc::io};
        const auto found = table->rows.find(stored_key(key));
        if (table->reads_fail || found == table->rows.end()) return error{errc::not_found};
        table->is_reading = table->bug == read_stays_open;
        return found->second;
    }
    result<void> commit(const byte_log::transaction& change) const {
        const u64 first = change.erase_begin + (table->bug == erases_one_too_few ? 1 : 0);
        for (u64 key = first; erases && key < change.erase_end; ++key)
            table->rows.erase(stored_key(key));
        for (const auto& [key, value] : change.puts) {
            table->rows[stored_key(key)] = value;
            if (table->is_reading) table->journal_bytes += value.size();
        }
        return {};
    }

    log_table* table;
    const bool& erases;
};

class buggy_log : public byte_log::adapter<buggy_rows> {
public:
    explicit buggy_log(log_table& table) : adapter({&table, erases_}), table_(table) {}

    result<recovered_log> open(const identity& who, completion_port port) {
        return adapter::open(who, port_ = port);
    }
    persisted persist(const persist_batch& batch) noexcept {
        erases_ = table_.bug != log_bug::reset_erases_nothing || batch.reset == nullptr;
        return adapter::persist(batch);
    }
    void load(load_request request) noexcept {
        if (table_.bug != log_bug::load_hides_read_errors || !table_.reads_fail)
            return adapter::load(request);
        port_.post(loaded{request.id, {errc::not_found}, {}});
    }

private:
    log_table& table_;
    completion_port port_;
    bool erases_ = true;
};

struct log_fixture {
    buggy_log& fresh() {
        table.rows.clear();
        return again();
    }
    buggy_log& again() {
        table.is_reading = false;
        return log.emplace(table);
    }
    void wait() {}
    void fail_reads() { table.reads_fail = true; }
    void mend() { table.reads_fail = false; }
    u64 bytes_used() const {
        u64 sum = table.journal_bytes;
        for (const auto& [key, value] : table.rows) sum += value.size();
        return sum;
    }

    log_table table;
    std::optional<buggy_log> log{};
};

TEST_CASE("the storage suite finds narrow keys, hidden read errors and leaks") {
    using enum log_bug;
    constexpr const char* wide = "indexes keep all their bits";
    const defect_case<log_bug> cases[] = {
        {unsigned_32_bit_keys, "truncates keys to 32 bits", wide},
        {signed_32_bit_keys, "clamps keys to 31 bits", wide},
        {floating_point_keys, "stores keys as doubles", wide},
        {unreadable_is_missing, "returns a read error as not_found",
         "an unreadable log is not mistaken for an empty one"},
        {load_hides_read_errors, "loads an unreadable entry as not_found",
         "load() reports a failed read"},
        {erases_one_too_few, "erases one key too few",
         "a compaction frees the space of its entries"},
        {reset_erases_nothing, "keeps the entries of a reset log",
         "a reset frees the space of the old log"},
        {read_stays_open, "leaves a read transaction open",
         "a compaction frees the space of its entries"},
    };
    check_each_is_caught(cases, [](log_bug bug, findings& seen) {
        log_fixture fixture{{bug}};
        conform::detail::storage_database_bugs(fixture, seen).run();
    });
    findings whole;
    log_fixture fixture;
    conform::check_storage(fixture, std::ref(whole));
    CHECK(whole.broken.empty());
    CHECK(std::ranges::includes(whole.asked, conform_support::catchers_of(cases)));
}

// Erases at most `rows_max` rows in one transaction, and loses its power after `commits_left`.
struct splitting_rows : buggy_rows {
    result<void> commit(byte_log::transaction change) const {
        for (; change.erase_begin + rows_max < change.erase_end; change.erase_begin += rows_max) {
            byte_log::transaction part;
            part.erase_begin = change.erase_begin;
            part.erase_end = change.erase_begin + rows_max;
            if (const error why = commit_once(part).why()) return why;
        }
        return commit_once(change);
    }
    result<void> commit_once(const byte_log::transaction& change) const {
        if (*commits_left == 0) return error{errc::io};
        --*commits_left;
        return buggy_rows::commit(change);
    }

    u64 rows_max;
    u32* commits_left;
};

struct splitting_fixture {
    byte_log::adapter<splitting_rows>& fresh() {
        table.rows.clear();
        return again();
    }
    byte_log::adapter<splitting_rows>& again() {
        commits_left = ~u32{0};
        return log.emplace(splitting_rows{{&table, erases}, rows_max, &commits_left});
    }
    void wait() {}
    void crash(u32 call) { commits_left = call == 0 ? 0 : call - 1; }

    u64 rows_max;
    log_table table{};
    bool erases = true;
    u32 commits_left = 0;
    std::optional<byte_log::adapter<splitting_rows>> log{};
};

TEST_CASE("the storage suite finds a large compaction that is split into transactions") {
    const auto failures = [](u64 rows_max) {
        findings seen;
        splitting_fixture fixture{rows_max};
        conform::storage_power_cuts(fixture, seen).run();
        return seen.broken;
    };
    CHECK(failures(1'000'000).empty());
    CHECK(failures(1000) ==
          conform_support::names{
              "a power cut in a compaction keeps term, vote and the entries above the base"});
}

enum class store_bug {
    none,
    narrows_the_index,
    narrows_the_term,
    narrows_the_nonce,
    unreadable_is_missing,
    unreadable_ends_listing,
    remove_leaks,
    abandoned_save_leaks,
};

using object_store = object_snapshots<conform_support::buggy_objects>;

// A leak is modelled by counting the bytes that the store would keep.
struct buggy_store : object_store {
    using enum store_bug;

    result<reader> open(snapshot_id id) {
        if (bug == narrows_the_index) id.at.index.value &= 0xffff'ffff;
        if (bug == narrows_the_term) id.at.term.value &= 0xffff'ffff;
        if (bug == narrows_the_nonce) id.nonce &= 0xffff'ffff;
        if (bug == unreadable_is_missing && database->reads_fail) return error{errc::not_found};
        return object_store::open(id);
    }
    result<writer> create(const snapshot_manifest& asked) {
        if (bug == abandoned_save_leaks) database->leaked_bytes += conform::detail::round_bytes;
        return object_store::create(asked);
    }
    result<void> remove(snapshot_id id) {
        if (bug == abandoned_save_leaks) database->leaked_bytes -= conform::detail::round_bytes;
        if (bug == remove_leaks) database->leaked_bytes += conform::detail::round_bytes;
        return object_store::remove(id);
    }

    store_bug bug;
    conform_support::object_database* database;
};

struct store_fixture {
    explicit store_fixture(store_bug planted) : bug(planted) {
        using conform_support::object_bug;
        if (bug == store_bug::unreadable_ends_listing)
            objects.bug = object_bug::unreadable_ends_listing;
    }
    buggy_store fresh() { return on(objects.fresh()); }
    buggy_store again() { return on(objects.again()); }
    buggy_store on(conform_support::buggy_objects client) {
        return {object_store(client, {.object_bytes = 100'000}), bug, &objects.database};
    }
    void fail_reads() { objects.fail_reads(); }
    void mend() { objects.mend(); }

    store_bug bug;
    conform_support::object_fixture objects;
};
struct measured_store_fixture : store_fixture {
    using store_fixture::store_fixture;
    u64 bytes_used() const { return objects.bytes_used(); }
};

TEST_CASE("the snapshot store suite finds narrow keys, hidden read errors and leaks") {
    using enum store_bug;
    constexpr const char* wide = "snapshot ids keep all their bits";
    const defect_case<store_bug> cases[] = {
        {narrows_the_index, "truncates the index of a key", wide},
        {narrows_the_term, "truncates the term of a key", wide},
        {narrows_the_nonce, "truncates the nonce of a key", wide},
        {unreadable_is_missing, "returns a read error as not_found",
         "list(), open() and read() report a failed read"},
        {unreadable_ends_listing, "returns a read error as an empty listing",
         "recover() keeps a snapshot that it cannot read"},
        {remove_leaks, "keeps the chunks of a removed snapshot",
         "remove() frees the space of the snapshot"},
        {abandoned_save_leaks, "keeps the chunks of an abandoned save",
         "the space of an abandoned save is freed, at the latest by recover()"},
    };
    check_each_is_caught(cases, [](store_bug bug, findings& seen) {
        // The checks for leaks are slow, so only the leaks get a fixture for them.
        measured_store_fixture fixture(bug);
        if (bug == remove_leaks || bug == abandoned_save_leaks)
            return conform::detail::snapshot_store_database_bugs(fixture, seen).run();
        conform::detail::snapshot_store_database_bugs<store_fixture, findings>(fixture, seen).run();
    });
    findings whole;
    conform::check_snapshot_store(measured_store_fixture(none), whole);
    CHECK(whole.broken.empty());
    CHECK(std::ranges::includes(whole.asked, conform_support::catchers_of(cases)));
}

}  // namespace database_bugs_test
