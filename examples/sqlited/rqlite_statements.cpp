#include "rqlite_statements.hpp"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <optional>
#include <utility>

#include <nlohmann/json.hpp>

#include "json_text.hpp"
#include "request_body.hpp"
#include "sql_tokens.hpp"
#include "sql_values.hpp"

namespace sqlited::rqlite {

using nlohmann::json;

namespace {

constexpr const char* invalid_parameters =
    "the values of a statement must be either positional, or named in one object. Each value must "
    "be a number, a string, a boolean, null or a list of bytes";
constexpr const char* schema_table_error =
    "the SQL script sets writable_schema, as a dump with virtual tables does, so it cannot run on "
    "the existing database: build a database from it with sqlite3, and send that file";
constexpr const char* missing_commit_error =
    "the SQL script does not commit its transaction, so it may be truncated: send the complete "
    "script";

bool is_any_keyword(std::string_view token, std::initializer_list<std::string_view> keywords) {
    return std::ranges::any_of(keywords, [&](std::string_view keyword) {
        return token.size() == keyword.size() && token_equals(token, keyword);
    });
}

bool starts_trigger(std::string_view sql) {
    sql_tokens tokens(sql);
    if (!is_any_keyword(tokens.next(), {"CREATE"})) return false;
    std::string_view kind = tokens.next();
    if (is_any_keyword(kind, {"TEMP", "TEMPORARY"})) kind = tokens.next();
    return is_any_keyword(kind, {"TRIGGER"});
}

// Returns the statements of `script` without their final semicolons. A trigger contains semicolons,
// and ends at "; END ;". sqlite3_complete() uses the same rule, but would take quadratic time here.
std::vector<std::string_view> split_script(std::string_view script) {
    std::vector<std::string_view> statements;
    sql_tokens tokens(script);
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        if (token == ";") continue;
        const std::string_view rest =
            script.substr(static_cast<std::size_t>(token.data() - script.data()));
        bool in_trigger = starts_trigger(rest);
        for (std::string_view previous; !token.empty() && (in_trigger || token != ";");) {
            if (previous == ";" && is_any_keyword(token, {"END"})) in_trigger = false;
            previous = std::exchange(token, tokens.next());
        }
        statements.push_back(token.empty() ? rest : std::string_view(rest.data(), token.data()));
    }
    return statements;
}

bool is_query(std::string_view sql) {
    sql_tokens tokens(sql);
    const std::string_view first = tokens.next();
    if (is_any_keyword(first, {"SELECT", "VALUES", "EXPLAIN"})) return true;
    if (!is_any_keyword(first, {"WITH", "PRAGMA"})) return false;
    const bool is_pragma = is_any_keyword(first, {"PRAGMA"});
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        // INTO identifies both INSERT and REPLACE. The word REPLACE may also name a function.
        if (is_pragma ? token == "=" : is_any_keyword(token, {"INTO", "UPDATE", "DELETE"}))
            return false;
    }
    return true;
}

// Clients list sqlite_master to reflect or drop all tables, and fail on sqlited's own. A common
// table expression of the same name hides those. It has no row ids, so a query that uses row ids
// stays unchanged.
void hide_internal_tables(std::string& sql) {
    sql_tokens tokens(sql);
    if (!is_any_keyword(tokens.next(), {"SELECT"})) return;
    std::string table;
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        if (is_any_keyword(token, {"rowid", "_rowid_", "oid"})) return;
        for (const char* name : {"sqlite_master", "sqlite_schema"}) {
            if (token_equals(token, name)) table = name;
        }
    }
    if (table.empty()) return;
    sql.insert(0,
               "WITH " + table +
                   " AS (SELECT * FROM main.sqlite_master WHERE tbl_name NOT GLOB 'raftkit_*') ");
}

// rqlite treats a string such as "x'00ff'" as a blob.
std::optional<std::string> parse_blob_literal(std::string_view text) {
    if (text.size() < 3 || !(text.starts_with("x'") || text.starts_with("X'")) ||
        !text.ends_with('\''))
        return std::nullopt;
    return from_hex(text.substr(2, text.size() - 3));
}

// Converts one value in place, and returns whether it is valid.
bool translate_value(json& value) {
    std::optional<std::string> bytes;
    if (value.is_string()) bytes = parse_blob_literal(value.get_ref<const std::string&>());
    if (value.is_array()) {
        bytes.emplace();
        for (const json& byte : value) {
            if (!byte.is_number_unsigned() || byte.get<json::number_unsigned_t>() > 255)
                return false;
            bytes->push_back(static_cast<char>(byte.get<int>()));
        }
    }
    if (!bytes) return !value.is_object();
    value = {{"blob", to_hex(*bytes)}};
    return true;
}

// Converts the values in `item`, a list that starts with the SQL. Returns whether they are valid.
bool translate_values(json& item) {
    if (item.size() != 2 || !item[1].is_object())
        return std::all_of(std::next(item.begin()), item.end(), translate_value);
    json& named = item[1];
    if (!std::all_of(named.begin(), named.end(), translate_value)) return false;
    // sqlited would read {"blob": "text"} as a blob, but in rqlite it names the parameter :blob.
    if (named.size() == 1 && named.contains("blob") && named["blob"].is_string())
        named["blob"] = {{"text", to_hex(named["blob"].get_ref<const std::string&>())}};
    return true;
}

std::string& sql_in(json& item) {
    return (item.is_array() ? item[0] : item).get_ref<std::string&>();
}

// Returns the value that `sql` assigns to the pragma `name`, or "" for any other statement.
std::string_view assigned_value(std::string_view sql, std::string_view name) {
    sql_tokens tokens(sql);
    if (!is_any_keyword(tokens.next(), {"PRAGMA"})) return {};
    std::string_view found = tokens.next();
    if (tokens.next() == ".") {  // The name follows a schema.
        found = tokens.next();
        tokens.next();  // This is "=" or "(".
    }
    return token_equals(found, name) ? tokens.next() : std::string_view();
}

// Returns the meaning of a boolean pragma's value, which may be quoted.
std::optional<bool> parse_pragma_boolean(std::string_view token) {
    const auto matches = [&](std::string_view word) { return token_equals(token, word); };
    if (std::ranges::any_of(std::array{"ON", "1", "YES", "TRUE"}, matches)) return true;
    if (std::ranges::any_of(std::array{"OFF", "0", "NO", "FALSE"}, matches)) return false;
    return std::nullopt;
}

// Returns whether `sql` creates or fills one of sqlited's own tables, as a dump of a backup does.
bool restores_internal_table(std::string_view sql) {
    sql_tokens tokens(sql);
    if (!is_any_keyword(tokens.next(), {"CREATE", "INSERT"}) ||
        !is_any_keyword(tokens.next(), {"TABLE", "INTO"}))
        return false;
    const std::string_view table = tokens.next();
    return token_equals(table, "raftkit_position") || token_equals(table, "raftkit_settings") ||
           token_equals(table, "raftkit_load");
}

batch malformed(std::string why) {
    batch result;
    result.error = std::move(why);
    return result;
}

}  // namespace

bool is_plain_sql(std::string_view body) {
    if (body.starts_with("SQLite format 3")) return false;
    const std::string_view first = sql_tokens(body.substr(0, body.find('\0'))).next();
    return is_any_keyword(first, {"ALTER", "ANALYZE", "BEGIN", "CREATE", "DELETE", "DROP",
                                  "EXPLAIN", "INSERT", "PRAGMA", "REINDEX", "REPLACE", "SAVEPOINT",
                                  "SELECT", "UPDATE", "VACUUM", "VALUES", "WITH"});
}

batch translate_request(std::string body, bool transaction) {
    std::string why = is_plain_sql(body) ? wrap_plain_sql(body) : normalize_statements(body);
    if (!why.empty()) return malformed(std::move(why));
    json items = json::parse(body), statements = json::array();
    items.erase(
        std::remove_if(items.begin(), items.end(), [](json& item) { return sql_in(item).empty(); }),
        items.end());
    batch result;
    result.independent = !transaction && items.size() > 1;
    for (json& item : items) {
        const bool has_values = item.is_array() && item.size() > 1;
        if (has_values && !translate_values(item)) return malformed(invalid_parameters);
        // The parts of an independent statement would continue after one of them has failed. Such
        // a string stays intact, and fails when it is executed. Admission rejects a NUL byte.
        std::string& sql = sql_in(item);
        const bool may_split = !has_values && !result.independent && sql.find('\0') == sql.npos;
        const auto parts = may_split ? split_script(sql) : std::vector<std::string_view>();
        result.group_sizes.push_back(std::max<std::size_t>(parts.size(), 1));
        result.read_only &= parts.empty() ? is_query(sql) : std::ranges::all_of(parts, is_query);
        if (parts.size() <= 1) {
            if (sql.find('\0') == sql.npos) hide_internal_tables(sql);
            statements.push_back(std::move(item));
            continue;
        }
        for (const std::string_view part : parts) statements.emplace_back(part);
    }
    result.statements = json_text(statements);
    return result;
}

batch translate_script(std::string_view script) {
    if (script.find('\0') != script.npos || !is_valid_utf8(script))
        return malformed("the SQL script contains a NUL byte or invalid UTF-8: load a SQLite file");
    json statements = json::array({"PRAGMA defer_foreign_keys = ON"});
    batch result;
    bool in_transaction = false;
    for (const std::string_view sql : split_script(script)) {
        if (!assigned_value(sql, "writable_schema").empty()) return malformed(schema_table_error);
        // The request already is a transaction, and the pragma must not affect other clients.
        const std::string_view first = sql_tokens(sql).next();
        const std::string_view foreign_keys = assigned_value(sql, "foreign_keys");
        if (is_any_keyword(first, {"BEGIN", "COMMIT", "END"})) {
            in_transaction = is_any_keyword(first, {"BEGIN"});
        } else if (!foreign_keys.empty()) {
            const std::optional<bool> enabled = parse_pragma_boolean(foreign_keys);
            if (!enabled) return malformed("PRAGMA foreign_keys must be set to ON or OFF");
            result.without_foreign_keys |= !*enabled;
        } else if (!restores_internal_table(sql)) {
            statements.emplace_back(sql);
        }
    }
    if (in_transaction) return malformed(missing_commit_error);
    result.statements = json_text(statements);
    result.group_sizes = {statements.size()};
    result.read_only = false;
    return result;
}

}  // namespace sqlited::rqlite
