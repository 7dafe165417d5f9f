#include "inexact_functions.hpp"

#include <algorithm>
#include <set>

#include <nlohmann/json.hpp>

#include "replay.hpp"
#include "statements.hpp"

namespace sqlited {

using nlohmann::json;
using raftkit::result;

namespace {

// SQL functions that return a memory address or SQLite's version, which differ between nodes.
constexpr sql_function about_this_node[] = {
    {"fts3_tokenizer", 1}, {"fts3_tokenizer", 2}, {"fts5_source_id", 0}};
// The limit on SQLite's virtual machine steps for a schema change in the `rehearsal` database. That
// database has the real schema but only empty tables, so a small limit is enough.
constexpr surroundings little{0, 0, 1'000'000};
constexpr const char* limit_pages = "PRAGMA max_page_count = 20000";

constexpr const char* refusal_text =
    "() can return different results on different nodes. With --inexact-functions refuse, a write "
    "may not call it, even through a default, check, index, view or trigger. Compute the value in "
    "your application, and send it as a parameter";
constexpr const char* too_costly =
    "--inexact-functions refuse checks each statement before it runs, and this statement is too "
    "expensive to check: create the table first, then fill it with INSERT ... SELECT";

std::string text_in(sqlite3_stmt* row, int column) {
    const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
    return text != nullptr ? text : "";
}

// Extracts the name of an inexact function from one of SQLite's messages "no such function: exp",
// "unknown function: exp()" or "wrong number of arguments to function exp()". Otherwise returns "".
std::string missing_function(std::string said) {
    if (said.ends_with("()")) said.resize(said.size() - 2);
    const std::size_t last = said.rfind(' ') + 1;
    const auto is_meant = [&](const sql_function& each) {
        return sqlite3_stricmp(said.c_str() + last, each.name) == 0;
    };
    const bool ours = std::any_of(std::begin(approximating), std::end(approximating), is_meant) ||
                      std::any_of(std::begin(about_this_node), std::end(about_this_node), is_meant);
    return ours && said.find("function") != std::string::npos ? said.substr(last) : "";
}

// An empty database that has the real schema but lacks the inexact functions, so that SQLite fails
// to prepare any statement that calls one.
class rehearsal {
public:
    result<void> begin(const connection& state);
    // Returns why the statement is rejected, or "" if it is accepted.
    result<std::string> check_calls(const std::string& sql);
    bool has_schema_of_state() const { return !changed_; }

private:
    struct object {
        std::string table, sql;
        auto operator<=>(const object&) const = default;
    };
    result<std::set<object>> schema() const;
    std::string called_by(const std::string& sql) const;
    result<std::string> called_by_use_of(const std::string& table) const;
    result<std::string> called_by_new_objects();

    connection on_;
    std::set<object> known_;
    bool changed_ = false;
};

// Copying a large schema takes longer than most statements, so each thread caches its last copy.
struct kept {
    std::string file;
    sqlite3_int64 schema = 0;
    rehearsal made;
};
thread_local std::unique_ptr<kept> last_copy;

result<void> rehearsal::begin(const connection& state) {
    auto opened = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    if (!opened) return opened.why();
    on_ = std::move(*opened);
    const auto objects = state.prepare(
        "SELECT sql, name LIKE 'sqlite\\_%' ESCAPE '\\' FROM sqlite_schema WHERE sql IS NOT NULL "
        "ORDER BY rowid");
    if (!objects) return objects.why();
    bool has_statistics = false;
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(objects->get())) == SQLITE_ROW) {
        const bool of_sqlite = sqlite3_column_int(objects->get(), 1) != 0;
        has_statistics |= of_sqlite;
        // Ignore errors: an object that SQLite cannot recreate is unusable in the real database
        // too.
        if (!of_sqlite) (void)on_.run(text_in(objects->get(), 0));
    }
    if (step != SQLITE_DONE) return state.last_error();
    // Use the settings of the connection that executes writes, on which a foreign key cascade also
    // runs triggers.
    const std::string rest = has_statistics ? ";ANALYZE" : "";
    auto done = on_.run("PRAGMA foreign_keys = ON;PRAGMA recursive_triggers = ON;" +
                        std::string(limit_pages) + rest);
    if (done) done = prepare_replay(on_);
    if (!done) return done;
    const auto remove = [&](const sql_function& each) {
        sqlite3_create_function(on_.get(), each.name, each.arguments, SQLITE_UTF8, nullptr, nullptr,
                                nullptr, nullptr);
    };
    std::for_each(std::begin(approximating), std::end(approximating), remove);
    std::for_each(std::begin(about_this_node), std::end(about_this_node), remove);
    auto all = schema();
    if (!all) return all.why();
    known_ = std::move(*all);
    return {};
}

result<std::set<rehearsal::object>> rehearsal::schema() const {
    const auto objects =
        on_.prepare("SELECT tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL");
    if (!objects) return objects.why();
    std::set<object> all;
    while (sqlite3_step(objects->get()) == SQLITE_ROW)
        all.insert({text_in(objects->get(), 0), text_in(objects->get(), 1)});
    return all;
}

std::string rehearsal::called_by(const std::string& sql) const {
    return on_.prepare(sql) ? "" : missing_function(sqlite3_errmsg(on_.get()));
}

// Returns the name of an inexact function that reading or writing `table` would call, or "". SQLite
// compiles defaults, views and triggers only for a statement that uses them, so this prepares a
// SELECT, an INSERT, a DELETE and an UPDATE.
result<std::string> rehearsal::called_by_use_of(const std::string& table) const {
    const auto uses = on_.prepare(
        "SELECT printf('SELECT * FROM \"%w\"', ?1) UNION ALL "
        "SELECT printf('INSERT INTO \"%w\" DEFAULT VALUES', ?1) UNION ALL "
        "SELECT printf('DELETE FROM \"%w\"', ?1) UNION ALL "
        "SELECT printf('UPDATE \"%w\" SET ', ?1) || group_concat(printf('\"%w\" = NULL', name)) "
        "FROM temp.pragma_table_info(?1)");
    if (!uses) return uses.why();
    sqlite3_bind_text(uses->get(), 1, table.c_str(), -1, SQLITE_STATIC);
    while (sqlite3_step(uses->get()) == SQLITE_ROW) {
        const std::string called = called_by(text_in(uses->get(), 0));
        if (!called.empty()) return called;
    }
    return std::string();
}

result<std::string> rehearsal::check_calls(const std::string& sql) {
    std::string called;
    bool changes = false;
    {
        const replay here(on_, little);
        const auto prepared = on_.prepare(sql);
        // Execute schema changes, because later statements may depend on them.
        changes = prepared && replay::changed_schema() && replay::refusal().empty();
        changed_ |= changes;
        const int step = changes ? sqlite3_step(prepared->get()) & 0xff : SQLITE_DONE;
        if (step == SQLITE_INTERRUPT || step == SQLITE_FULL) return std::string(too_costly);
        if (!prepared || step == SQLITE_ERROR) called = missing_function(sqlite3_errmsg(on_.get()));
    }
    if (called.empty() && changes) {
        auto found = called_by_new_objects();
        if (!found) return found;
        called = std::move(*found);
    }
    return called.empty() ? called : called + refusal_text;
}

result<std::string> rehearsal::called_by_new_objects() {
    auto now = schema();
    if (!now) return now.why();
    const std::set<object> before = std::exchange(known_, std::move(*now));
    for (const object& each : known_) {
        if (before.contains(each)) continue;
        auto found = called_by_use_of(each.table);
        if (!found || !found->empty()) return found;
    }
    return std::string();
}

}  // namespace

result<std::string> refusal_of_calls(const connection& state, std::string_view text) {
    const auto schema = state.number("PRAGMA schema_version");
    if (!schema) return schema.why();
    const std::string file = sqlite3_db_filename(state.get(), "main");
    std::unique_ptr<kept> here = std::move(last_copy);
    if (here == nullptr || here->file != file || here->schema != *schema) {
        here.reset(new kept{file, *schema, {}});
        if (auto begun = here->made.begin(state); !begun) return begun.why();
    }
    int number = 0;
    for (const json& each : json::parse(text, nullptr, false)) {
        const json& sql = each.is_array() ? each[0] : each;
        const auto objection = here->made.check_calls(sql.get<std::string>());
        if (!objection) return objection;
        if (!objection->empty()) return error_json(*objection, number);
        ++number;
    }
    if (here->made.has_schema_of_state()) last_copy = std::move(here);
    return std::string();
}

}  // namespace sqlited
