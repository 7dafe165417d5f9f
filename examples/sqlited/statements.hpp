#pragma once
// Statements and their results as JSON.
//
//   asked:    ["SELECT 1", ["INSERT INTO t VALUES (?, ?)", 1, {"blob": "00ff"}], ["... :a", {"a":
//   1}]] answered: {"results": [{"columns": ["1"], "values": [[1]]}, {"last_insert_id": 1,
//   "rows_affected": 1},
//              ...]}, or {"error": "UNIQUE constraint failed: t.id", "statement": 1}

#include <string>
#include <string_view>

#include "connection.hpp"
#include "sql_values.hpp"

namespace sqlited {

// Why this is no list of statements; empty if it is one.
std::string check_statements(std::string_view json);
// Whether fts3_tokenizer stands in their SQL. A function can't be called without its letters,
// however they are quoted. Requires: check_statements() found nothing.
bool names_addresses(std::string_view json);

struct answer {
    std::string json;
    int failed = SQLITE_OK;  // the extended result code of the statement that ended it
    std::string why;
    int number = -1;  ///< The index of the statement that failed, if `run_statements` ran it.
};
// One after the other, up to the first that fails. Requires: check_statements() found nothing.
// An answer may have `bytes_max`; more is SQLITE_TOOBIG.
answer run_statements(const connection& on, std::string_view json, std::size_t bytes_max,
                      value_format format = value_format::basic);
/// Runs one item of a list that `check_statements` accepted. The answer's `json` is the
/// statement's result object, or an object with the field `error`.
answer run_statement(const connection& on, const nlohmann::json& item, std::size_t bytes_max,
                     value_format format);
/// Runs every query in `json`, and lists an error in place of the result of each one that fails.
/// Only an interruption or an answer above `bytes_max` fails the whole list. `failed` is also set
/// if a query has reported corruption.
answer run_independent_queries(const connection& on, std::string_view json, std::size_t bytes_max);
std::string error_json(std::string_view why, int number = -1);

}  // namespace sqlited
