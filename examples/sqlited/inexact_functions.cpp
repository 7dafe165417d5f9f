#include "inexact_functions.hpp"

#include <algorithm>
#include <set>

#include <nlohmann/json.hpp>

#include "replay.hpp"
#include "search_limit.hpp"
#include "statements.hpp"

namespace sqlited {

using nlohmann::json;
using raftkit::result;

namespace {

// SQL functions that return a memory address or SQLite's version, which differ between nodes.
constexpr sql_function node_specific_functions[] = {
    {"fts3_tokenizer", 1}, {"fts3_tokenizer", 2}, {"fts5_source_id", 0}};
// FTS5's bm25() calls log(), and so does the hidden column `rank`.
constexpr sql_function ranking_function{"bm25", -1};
// The limit on SQLite's virtual machine steps for a schema change in `dry_run_database`. That
// database has the real schema but only empty tables, so a small limit is enough.
constexpr surroundings dry_run_limits{0, 0, 1'000'000, true};
constexpr const char* limit_pages = "PRAGMA max_page_count = 20000";

constexpr const char* inexact_call_error =
    "() can return different results on different nodes. With --inexact-functions refuse, a write "
    "may not call it, even through a default, check, index, view or trigger. Compute the value in "
    "your application, and send it as a parameter";
constexpr const char* too_costly_error =
    "--inexact-functions refuse checks each statement before it runs, and this statement is too "
    "expensive to check: create the table first, then fill it with INSERT ... SELECT";

std::string column_text(sqlite3_stmt* row, int column) {
    const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
    return text != nullptr ? text : "";
}

// Extracts the name of an inexact function from one of SQLite's messages "no such function: exp",
// "unknown function: exp()" or "wrong number of arguments to function exp()". Otherwise returns "".
std::string missing_function_name(std::string message) {
    if (message.ends_with("()")) message.resize(message.size() - 2);
    const std::size_t last = message.rfind(' ') + 1;
    const auto matches = [&](const sql_function& each) {
        return sqlite3_stricmp(message.c_str() + last, each.name) == 0;
    };
    const bool is_inexact =
        matches(ranking_function) ||
        std::any_of(std::begin(approximate_functions), std::end(approximate_functions), matches) ||
        std::any_of(std::begin(node_specific_functions), std::end(node_specific_functions),
                    matches);
    return is_inexact && message.find("function") != std::string::npos ? message.substr(last) : "";
}

// Returns whether a statement that was compiled in the current `replay` reads FTS5's `rank`.
bool reads_search_rank(const connection& db) {
    const std::set<std::string>& tables = replay::tables_with_rank_read();
    const replay::pause unrestricted;
    return std::ranges::any_of(tables, [&](const std::string& table) {
        const auto column = db.prepare(
            "SELECT 1 FROM temp.pragma_table_xinfo(?) WHERE name = 'rank' AND hidden = 1");
        if (!column) return true;
        sqlite3_bind_text(column->get(), 1, table.c_str(), -1, SQLITE_STATIC);
        return sqlite3_step(column->get()) != SQLITE_DONE;
    });
}

// An empty database that has the real schema but lacks the inexact functions, so that SQLite fails
// to prepare any statement that calls one.
class dry_run_database {
public:
    result<void> copy_schema(const connection& state);
    // Returns why the statement is rejected, or "" if it is accepted.
    result<std::string> check_calls(const std::string& sql);
    bool is_schema_unchanged() const { return !changed_; }

private:
    struct object {
        std::string table, sql;
        auto operator<=>(const object&) const = default;
    };
    result<std::set<object>> schema() const;
    std::string inexact_call_in(const std::string& sql) const;
    result<std::string> inexact_call_via_table(const std::string& table) const;
    result<std::string> inexact_call_in_new_objects();

    connection db_;
    std::set<object> known_objects_;
    bool changed_ = false;
};

// Copying a large schema takes longer than most statements, so each thread caches its last copy.
struct cached_dry_run {
    std::string file;
    sqlite3_int64 schema = 0;
    dry_run_database dry_run;
};
thread_local std::unique_ptr<cached_dry_run> dry_run_cache;

result<void> dry_run_database::copy_schema(const connection& state) {
    auto opened = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    if (!opened) return opened.why();
    db_ = std::move(*opened);
    if (auto done = limit_searches(db_); !done) return done;
    const auto objects = state.prepare(
        "SELECT sql, name LIKE 'sqlite\\_%' ESCAPE '\\' FROM sqlite_schema WHERE sql IS NOT NULL "
        "ORDER BY type <> 'table' OR rootpage <> 0, rowid");  // Virtual before shadow tables.
    if (!objects) return objects.why();
    bool has_statistics = false;
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(objects->get())) == SQLITE_ROW) {
        const bool is_internal = sqlite3_column_int(objects->get(), 1) != 0;
        has_statistics |= is_internal;
        // Ignore errors: an object that SQLite cannot recreate is unusable in the real database
        // too.
        if (!is_internal) (void)db_.run(column_text(objects->get(), 0));
    }
    if (step != SQLITE_DONE) return state.last_error();
    // Use the settings of the connection that executes writes, on which a foreign key cascade also
    // runs triggers.
    const std::string rest = has_statistics ? ";ANALYZE" : "";
    auto done = db_.run("PRAGMA foreign_keys = ON;PRAGMA recursive_triggers = ON;" +
                        std::string(limit_pages) + rest);
    if (done) done = prepare_replay(db_);
    if (!done) return done;
    const auto remove = [&](const sql_function& each) {
        sqlite3_create_function(db_.get(), each.name, each.arguments, SQLITE_UTF8, nullptr, nullptr,
                                nullptr, nullptr);
    };
    std::for_each(std::begin(approximate_functions), std::end(approximate_functions), remove);
    std::for_each(std::begin(node_specific_functions), std::end(node_specific_functions), remove);
    remove(ranking_function);
    auto all = schema();
    if (!all) return all.why();
    known_objects_ = std::move(*all);
    return {};
}

result<std::set<dry_run_database::object>> dry_run_database::schema() const {
    const auto objects =
        db_.prepare("SELECT tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL");
    if (!objects) return objects.why();
    std::set<object> all;
    while (sqlite3_step(objects->get()) == SQLITE_ROW)
        all.insert({column_text(objects->get(), 0), column_text(objects->get(), 1)});
    return all;
}

std::string dry_run_database::inexact_call_in(const std::string& sql) const {
    const replay scope(db_, dry_run_limits, sql_rules::of_0_3);
    if (!db_.prepare(sql)) return missing_function_name(sqlite3_errmsg(db_.get()));
    return reads_search_rank(db_) ? ranking_function.name : "";
}

// Returns the name of an inexact function that reading or writing `table` would call, or "". SQLite
// compiles defaults, views and triggers only for a statement that uses them, so this prepares a
// SELECT, an INSERT, a DELETE and an UPDATE.
result<std::string> dry_run_database::inexact_call_via_table(const std::string& table) const {
    const auto uses = db_.prepare(
        "SELECT printf('SELECT * FROM \"%w\"', ?1) UNION ALL "
        "SELECT printf('INSERT INTO \"%w\" DEFAULT VALUES', ?1) UNION ALL "
        "SELECT printf('DELETE FROM \"%w\"', ?1) UNION ALL "
        "SELECT printf('UPDATE \"%w\" SET ', ?1) || group_concat(printf('\"%w\" = NULL', name)) "
        "FROM temp.pragma_table_info(?1)");
    if (!uses) return uses.why();
    sqlite3_bind_text(uses->get(), 1, table.c_str(), -1, SQLITE_STATIC);
    while (sqlite3_step(uses->get()) == SQLITE_ROW) {
        const std::string called = inexact_call_in(column_text(uses->get(), 0));
        if (!called.empty()) return called;
    }
    return std::string();
}

result<std::string> dry_run_database::check_calls(const std::string& sql) {
    std::string called;
    bool changes = false, controls_transaction = false;
    {
        const replay scope(db_, dry_run_limits, sql_rules::of_0_3);
        const auto prepared = db_.prepare(sql);
        if (prepared && reads_search_rank(db_))
            return ranking_function.name + std::string(inexact_call_error);
        controls_transaction = replay::control().what != control_statement::type::none;
        // Execute schema changes, because later statements may depend on them.
        changes = prepared && replay::changed_schema() && replay::refusal().empty();
        changed_ |= changes;
        const int step = changes ? sqlite3_step(prepared->get()) & 0xff : SQLITE_DONE;
        if (step == SQLITE_INTERRUPT || step == SQLITE_FULL || step == SQLITE_NOMEM)
            return std::string(too_costly_error);
        if (!prepared || step == SQLITE_ERROR)
            called = missing_function_name(sqlite3_errmsg(db_.get()));
    }
    if (controls_transaction) {  // A rollback may undo schema changes.
        changed_ = true;
        if (const auto prepared = db_.prepare(sql)) sqlite3_step(prepared->get());
    }
    if (called.empty() && changes) {
        auto found = inexact_call_in_new_objects();
        if (!found) return found;
        called = std::move(*found);
    }
    return called.empty() ? called : called + inexact_call_error;
}

result<std::string> dry_run_database::inexact_call_in_new_objects() {
    auto now = schema();
    if (!now) return now.why();
    const std::set<object> before = std::exchange(known_objects_, std::move(*now));
    for (const object& each : known_objects_) {
        if (before.contains(each)) continue;
        auto found = inexact_call_via_table(each.table);
        if (!found || !found->empty()) return found;
    }
    return std::string();
}

}  // namespace

result<std::string> check_inexact_calls(const connection& state, std::string_view text) {
    const auto schema = state.number("PRAGMA schema_version");
    if (!schema) return schema.why();
    const std::string file = sqlite3_db_filename(state.get(), "main");
    std::unique_ptr<cached_dry_run> cached = std::move(dry_run_cache);
    if (cached == nullptr || cached->file != file || cached->schema != *schema) {
        cached.reset(new cached_dry_run{file, *schema, {}});
        if (auto copied = cached->dry_run.copy_schema(state); !copied) return copied.why();
    }
    int number = 0;
    for (const json& each : json::parse(text, nullptr, false)) {
        const json& sql = each.is_array() ? each[0] : each;
        const auto rejection = cached->dry_run.check_calls(sql.get<std::string>());
        if (!rejection) return rejection;
        if (!rejection->empty()) return error_json(*rejection, number);
        ++number;
    }
    if (cached->dry_run.is_schema_unchanged()) dry_run_cache = std::move(cached);
    return std::string();
}

}  // namespace sqlited
