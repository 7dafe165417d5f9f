#include "admission.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <span>

#include <nlohmann/json.hpp>

#include "sql_policy.hpp"
#include "sql_tokens.hpp"
#include "statements.hpp"
#include "write_settings.hpp"

namespace sqlited {

using nlohmann::json;

namespace {

constexpr const char* nul_in_sql =
    "the SQL contains a NUL byte, and SQLite would ignore the text after it: remove the byte, or "
    "send the text that contains it as a parameter";
constexpr const char* nul_in_parameter_name =
    "a parameter's name contains a NUL byte: remove the byte";
constexpr const char* temporary_state_error =
    "temporary tables are not replicated, and neither is anything else in the schema temp: use the "
    "schema main";

// The first tokens of a statement. The longest prefix of interest has nine:
// CREATE UNIQUE INDEX IF NOT EXISTS schema . name
using statement_head = std::array<std::string_view, 9>;

statement_head head_of(std::string_view sql) {
    sql_tokens tokens(sql);
    statement_head head;
    do head[0] = tokens.next();
    while (head[0] == ";");  // SQLite skips empty statements.
    for (std::string_view& token : std::span(head).subspan(1)) token = tokens.next();
    return head;
}

// Returns whether the statement uses the schema `temp`. That schema belongs to one connection, so a
// restart or a snapshot loses its content. The SQLite authorizer that checks log entries
// (replay.cpp) recognizes only the keyword TEMP, not the schema's name.
bool uses_temporary_state(const statement_head& head) {
    if (token_equals(head[0], "PRAGMA")) return token_equals(head[1], "temp") && head[2] == ".";
    if (token_equals(head[0], "ANALYZE")) {  // ANALYZE on `temp` would create temp.sqlite_stat1.
        return token_equals(head[1], "temp") || token_equals(head[1], "sqlite_temp_master") ||
               token_equals(head[1], "sqlite_temp_schema");
    }
    if (!token_equals(head[0], "CREATE")) return false;
    if (token_equals(head[1], "TEMP") || token_equals(head[1], "TEMPORARY")) return true;
    std::size_t name = token_equals(head[1], "UNIQUE") || token_equals(head[1], "VIRTUAL") ? 3 : 2;
    if (token_equals(head[name], "IF") && token_equals(head[name + 1], "NOT")) name += 3;
    return token_equals(head[name], "temp") && head[name + 1] == ".";
}

// Returns the tokens from the pragma's name on, or no tokens if the statement is not a pragma.
std::span<const std::string_view> pragma_of(const statement_head& head) {
    if (!token_equals(head[0], "PRAGMA")) return {};
    const bool qualified =
        head[2] == "." && (token_equals(head[1], "main") || token_equals(head[1], "temp"));
    return std::span(head).subspan(qualified ? 3 : 1);
}

// The result of fts5_locale() starts with random bytes that each connection chooses.
bool calls_fts5_locale(std::string_view sql) {
    sql_tokens tokens(sql);
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        if (token_equals(token, "fts5_locale") && sql_tokens(tokens).next() == "(") return true;
    }
    return false;
}

// Returns why the statement is rejected, or null.
const char* check_statement(const json& item, const std::string& sql, statement_use use) {
    if (sql.find('\0') != sql.npos) return nul_in_sql;
    if (item.is_array() && item.size() == 2 && item[1].is_object()) {
        for (const auto& parameter : item[1].items()) {
            if (parameter.key().find('\0') != std::string::npos) return nul_in_parameter_name;
        }
    }
    if (use == statement_use::query) return nullptr;
    if (calls_fts5_locale(sql)) return function_refusal;
    return uses_temporary_state(head_of(sql)) ? temporary_state_error : nullptr;
}

// Cuts the SQL after its final semicolon if only comments follow, which `run_statements` would
// take for a second statement. Returns whether the SQL changed.
bool remove_trailing_comments(std::string& sql) {
    std::size_t end = sql.npos;  // the position just after the first of the trailing semicolons
    sql_tokens tokens(sql);
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        const auto token_end = static_cast<std::size_t>(token.data() - sql.data()) + token.size();
        end = token == ";" ? std::min(end, token_end) : sql.npos;
    }
    if (sql.find_first_not_of(" \t\r\n;", end) == sql.npos) return false;
    sql.resize(end);
    return true;
}

// Replaces a query such as `PRAGMA trusted_schema` by a SELECT of the value that writes use.
// Queries run on a separate connection, whose own settings would give a misleading answer. That
// connection cannot simply use the writer's settings, because `trusted_schema` decides which views
// can be read. Returns whether the SQL changed.
bool substitute_write_setting(std::string& sql) {
    const statement_head head = head_of(sql);
    const auto pragma = pragma_of(head);
    if (pragma.empty()) return false;
    sql_tokens rest(sql);
    while (rest.next().data() != pragma[0].data()) {
    }
    for (std::string_view token = rest.next(); !token.empty(); token = rest.next()) {
        // Leave an assignment or a second statement unchanged. It fails when it is executed.
        if (token != ";") return false;
    }
    for (const write_setting& setting : fixed_settings) {
        if (!token_equals(pragma[0], setting.pragma)) continue;
        sql = "SELECT " + std::string(setting.value) + " AS " + std::string(setting.pragma);
        return true;
    }
    return false;
}

// The deepest valid value is a blob among named parameters: ["SQL", {"name": {"blob": "00"}}].
bool is_nested_too_deeply(const json& item) {
    for (const json& parameters : item) {
        for (const json& value : parameters) {
            if (std::any_of(value.begin(), value.end(), std::mem_fn(&json::is_structured)))
                return true;
        }
    }
    return false;
}

}  // namespace

std::string admit_statements(std::string& body, statement_use use) {
    json statements = json::parse(body, nullptr, false);
    bool changed = false;
    int number = 0;
    for (json& item : statements) {
        auto& sql = (item.is_array() ? item[0] : item).get_ref<std::string&>();
        if (const char* why = check_statement(item, sql, use)) return error_json(why, number);
        // Reject deep nesting, which would overflow the stack in the recursive `statements.dump()`.
        if (is_nested_too_deeply(item)) return error_json(invalid_value_text, number);
        changed |= remove_trailing_comments(sql);
        if (use == statement_use::query) changed |= substitute_write_setting(sql);
        ++number;
    }
    if (changed) body = statements.dump();
    return {};
}

}  // namespace sqlited
