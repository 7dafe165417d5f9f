#include "schema_rules.hpp"

#include <algorithm>

#include "entry.hpp"
#include "sql_tokens.hpp"
#include "write_settings.hpp"

namespace sqlited {

using raftkit::result;

namespace {

// SQLite's table-valued pragmas are asked for in `temp`, which holds nothing: a table or a view of
// the same name in `main` would hide them.

// Tables whose largest possible row id is in use: the next row gets a random one, another one on
// each node. A row id has three names, each of which a column may have taken.
constexpr const char* tables_with_row_ids =
    "SELECT t.name, (SELECT a.name FROM (SELECT 'rowid' AS name UNION ALL SELECT '_rowid_' "
    "UNION ALL SELECT 'oid') AS a WHERE NOT EXISTS (SELECT 1 FROM temp.pragma_table_xinfo(t.name) "
    "AS c WHERE c.name = a.name COLLATE NOCASE)) "
    "FROM temp.pragma_table_list AS t WHERE t.schema = 'main' AND t.type IN ('table', 'shadow') "
    "AND NOT t.wr";

std::string quoted(const char* name) {
    std::string made = "\"";
    for (; *name != '\0'; ++name) made.append(*name == '"' ? 2 : 1, *name);
    return made + "\"";
}

result<std::string> objection_to_row_ids(const connection& on) {
    const auto tables = on.prepare(tables_with_row_ids);
    if (!tables) return tables.why();
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(tables->get())) == SQLITE_ROW) {
        const auto text = [&](int column) {
            return reinterpret_cast<const char*>(sqlite3_column_text(tables->get(), column));
        };
        if (text(1) == nullptr)
            return std::string(
                "a table has columns named rowid, _rowid_ and oid, so its row ids cannot be "
                "checked: rename one of these columns");
        const auto last = on.number("SELECT count(*) FROM " + quoted(text(0)) + " WHERE " +
                                    text(1) + " = 9223372036854775807");
        if (!last) return last.why();
        if (*last != 0)
            return std::string(
                "a table contains row id 9223372036854775807, after which SQLite picks row ids at "
                "random: give that row a smaller id");
    }
    if (step != SQLITE_DONE) return on.last_error();
    return std::string();
}

// Returns the name after USING in a CREATE VIRTUAL TABLE statement.
std::string_view module_of(std::string_view sql) {
    sql_tokens tokens(sql);
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        if (token.size() == 5 && token_equals(token, "USING")) return tokens.next();
    }
    return {};
}

// Connecting a table fails if it needs something that this SQLite lacks, such as a tokenizer.
result<std::string> objection_to_virtual_tables(const connection& on) {
    const auto tables = on.prepare(
        "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage = 0 AND sql <> ''");
    if (!tables) return tables.why();
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(tables->get())) == SQLITE_ROW) {
        const auto* name = reinterpret_cast<const char*>(sqlite3_column_text(tables->get(), 0));
        const auto* sql = reinterpret_cast<const char*>(sqlite3_column_text(tables->get(), 1));
        if (name == nullptr || sql == nullptr) return error_of(SQLITE_CORRUPT);
        if (!is_replicated_module(module_of(sql))) return std::string(module_refusal);
        if (const auto read = on.prepare("SELECT * FROM " + quoted(name)); !read) return read.why();
    }
    if (step != SQLITE_DONE) return on.last_error();
    return std::string();
}

// Such a trigger runs inside the virtual table's own statements, where it could corrupt the table.
result<std::string> objection_to_shadow_triggers(const connection& on) {
    const auto virtual_tables = count_virtual_tables(on);
    if (!virtual_tables) return virtual_tables.why();
    if (*virtual_tables == 0) return std::string();
    const auto triggers = on.number(
        "SELECT count(*) FROM sqlite_schema WHERE type = 'trigger' AND tbl_name COLLATE NOCASE IN "
        "(SELECT name FROM temp.pragma_table_list WHERE type = 'shadow')");
    if (!triggers) return triggers.why();
    return std::string(*triggers == 0 ? ""
                                      : "a trigger on an internal table of FTS5 or R-tree is not "
                                        "allowed, because it could corrupt the index");
}

// These functions treat an argument differently if it is the result of another JSON function.
// SQLite still knows that about a value that is being stored, but not about a value read from a
// row. It therefore cannot find the row's index entry again, and every node would stop with
// SQLITE_CORRUPT. `call` looks like "json_array(-1)".
bool depends_on_json_subtype(std::string_view call) {
    constexpr std::string_view endings[] = {"_quote(", "_array(",  "_object(",
                                            "_set(",   "_insert(", "_replace("};
    if (call.starts_with("subtype(")) return true;
    return call.starts_with("json") && std::ranges::any_of(endings, [&](std::string_view ending) {
               return call.find(ending) != call.npos;
           });
}

// The program of REINDEX contains every call that computes an index entry, including the calls in
// virtual columns.
result<std::string> objection_to_json_indexes(const connection& on) {
    const auto candidates = on.number(
        "SELECT count(*) FROM sqlite_schema WHERE type IN ('table', 'index') AND "
        "(sql LIKE '%json%(%' OR sql LIKE '%subtype%(%')");
    if (!candidates) return candidates.why();
    if (*candidates == 0) return std::string();
    const auto program = on.prepare("EXPLAIN REINDEX");
    if (!program) return program.why();
    const auto text = [&](int column) -> std::string_view {
        const auto* value = sqlite3_column_text(program->get(), column);
        return value != nullptr ? reinterpret_cast<const char*>(value) : "";
    };
    constexpr int opcode = 1, operand_4 = 5;
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(program->get())) == SQLITE_ROW) {
        const std::string_view call = text(operand_4);
        if (text(opcode) != "PureFunc" || !depends_on_json_subtype(call)) continue;
        return "an index cannot depend on " + std::string(call.substr(0, call.find('('))) +
               "(), because SQLite would corrupt the index when a statement stores the result of "
               "a JSON function: index a STORED generated column instead";
    }
    if (step != SQLITE_DONE) return on.last_error();
    return std::string();
}

// SQLite 3.46 and later take the limit "(1)" for a table name, so the check fails. The entries of
// earlier releases must keep that result.
result<bool> passes_integrity_check(const connection& on, const surroundings& around) {
    const auto problems =
        on.number(std::string("SELECT count(*) FROM temp.pragma_integrity_check") +
                  (around.rules_of_0_4 ? "" : "(1)") + " WHERE integrity_check <> 'ok'");
    if (!problems) return problems.why();
    return *problems == 0;
}

}  // namespace

result<std::string> objection_to_unsafe_objects(const connection& on) {
    auto objection = objection_to_shadow_triggers(on);
    if (!objection || !objection->empty()) return objection;
    return objection_to_json_indexes(on);
}

result<sqlite3_int64> count_virtual_tables(const connection& on) {
    return on.number("SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND rootpage = 0");
}

result<std::string> objection_to_schema(const connection& on, sql_rules rules) {
    const bool of_0_2 = rules == sql_rules::of_0_2;
    const auto foreign = on.number(
        "SELECT (SELECT count(*) FROM sqlite_schema WHERE (name LIKE 'raftkit\\_%' ESCAPE '\\' OR "
        "tbl_name LIKE 'raftkit\\_%' ESCAPE '\\') AND ifnull(sql, '') NOT IN ('" +
        std::string(position_table) + "', '" + load_table + "', '" +
        (of_0_2 ? load_table : settings_table) +
        "')) + (SELECT count(*) FROM sqlite_schema AS t, temp.pragma_foreign_key_list(t.name) AS k "
        "WHERE t.type = 'table' AND k.\"table\" LIKE 'raftkit\\_%' ESCAPE '\\')");
    if (!foreign) return foreign.why();
    if (*foreign != 0) return std::string(name_refusal);
    return of_0_2 ? std::string() : objection_to_unsafe_objects(on);
}

result<std::string> objection_to_file(const connection& on, sql_rules rules,
                                      const surroundings& around, bool ignores_checks) {
    // The first pass compiles the CHECK constraints, which rejects unknown and unsafe functions.
    result<bool> intact = passes_integrity_check(on, around);
    if (intact && !*intact && ignores_checks) {
        if (auto done = on.run("PRAGMA ignore_check_constraints = ON"); !done) return done.why();
        intact = passes_integrity_check(on, around);
        if (!intact) return intact.why();
        if (auto done = on.run("PRAGMA ignore_check_constraints = OFF"); !done) return done.why();
    }
    if (!intact) return intact.why();
    if (!*intact) return std::string("the uploaded database is corrupt");
    const auto virtual_tables = count_virtual_tables(on);
    if (!virtual_tables) return virtual_tables.why();
    if (*virtual_tables != 0 && rules == sql_rules::of_0_2)
        return needs_raised_level("loading a database with virtual tables (FTS5, R-tree)");
    auto objection = objection_to_virtual_tables(on);
    if (objection && objection->empty()) objection = objection_to_schema(on, rules);
    if (!objection || !objection->empty()) return objection;
    return objection_to_row_ids(on);
}

}  // namespace sqlited
