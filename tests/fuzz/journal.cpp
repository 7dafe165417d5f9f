// Fuzzes the journal of the RocksDB adapter, and the deduplication table in the journal's records.
#include "fuzz.hpp"

#include <raftkit/adapters/detail/rocksdb_journal.hpp>
#include <raftkit/session/detail/table_records.hpp>

using namespace raftkit;
using any_member::once::table;
using detail::table_records;

namespace {

constexpr any_member::once::bounds table_bounds{.table_bytes = 8192, .replies_a_session = 4};

void commit_changes(table& from, std::string& journal) {
    transactional::batch batch({});
    table_records::take_changes(from, batch);
    for (const auto [key, value] : batch) detail::append_to_journal(journal, key, value);
}

result<table> load_table(std::string_view journal, bool is_enabled) {
    const auto changes = detail::decode_journal(journal);
    FUZZ_PROPERTY(changes);
    transactional::record_sink records;
    for (const auto& [key, value] : *changes) {
        if (!value.empty()) records.add(key, value);
    }
    return table_records::load(records, table_bounds, is_enabled);
}

void execute_request(table& in, any_member::request_key key) {
    key.until = in.latest_until();
    if (in.judge(key).what == any_member::once::verdict::execute)
        in.executed(key, as_bytes(std::to_string(key.number)));
}

void check_restart(std::string journal, bool is_enabled) {
    result<table> live = load_table(journal, is_enabled);
    if (!live) {
        FUZZ_PROPERTY(live.why().code == errc::corrupt || live.why().code == errc::incompatible);
        return;
    }
    FUZZ_PROPERTY(live->bytes() <= table_bounds.table_bytes);
    FUZZ_PROPERTY(is_enabled || live->sessions() == 0);
    live->pass_time(0);
    execute_request(*live, {"a", 25, 2});
    commit_changes(*live, journal);
    const result<table> restarted = load_table(journal, true);
    FUZZ_PROPERTY(restarted && restarted->encode() == live->encode());
}

void run_journal(byte_span input) {
    const fuzz::exact_copy held(input);
    const std::string_view text = held.text();
    const auto changes = detail::decode_journal(text);
    if (!changes) return;
    FUZZ_PROPERTY(text.empty() || !detail::decode_journal(text.substr(0, text.size() - 1)));
    std::string compacted;
    for (const auto& [key, value] : *changes) detail::append_to_journal(compacted, key, value);
    FUZZ_PROPERTY(compacted.size() <= text.size() && detail::decode_journal(compacted) == changes);
    for (const bool is_enabled : {true, false}) check_restart(compacted, is_enabled);
}

std::vector<fuzz::seed> journal_seeds() {
    table live = table_records::empty(table_bounds);
    std::string journal;
    commit_changes(live, journal);
    const fuzz::bytes empty = fuzz::bytes_of(journal);
    for (u64 number = 1; number < 24; number += 8) execute_request(live, {"a", number});
    execute_request(live, {"bc", 1});
    commit_changes(live, journal);
    return {{"empty", empty}, {"pages", fuzz::bytes_of(journal)}};
}

}  // namespace

extern "C" const fuzz::target journal_target;
const fuzz::target journal_target{"journal", run_journal, nullptr, journal_seeds};
