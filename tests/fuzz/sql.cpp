// Fuzzes how the sqlited example handles a request body, from validation to the response. Each
// input is tried as a body and as the SQL of a single statement. An exception that escapes fails
// the target.
#include "fuzz.hpp"

#ifdef RAFTKIT_FUZZ_SQLITE
#include <sqlited/admission.hpp>
#include <sqlited/inexact_functions.hpp>
#include <sqlited/json_text.hpp>
#include <sqlited/replay.hpp>
#include <sqlited/request_body.hpp>
#include <sqlited/rqlite_results.hpp>
#include <sqlited/rqlite_statements.hpp>
#include <sqlited/sql_dump.hpp>
#include <sqlited/statements.hpp>
#include <sqlited/url_parameters.hpp>
#endif

namespace {

#ifdef RAFTKIT_FUZZ_SQLITE

using nlohmann::json;
using sqlited::connection;
using sqlited::statement_use;

connection open_database() {
    auto opened = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    FUZZ_PROPERTY(opened);
    sqlite3_db_config(opened->get(), SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
    FUZZ_PROPERTY(opened->run("PRAGMA max_page_count = 1000; CREATE TABLE t(a, b)"));
    FUZZ_PROPERTY(sqlited::prepare_replay(*opened));
    return std::move(*opened);
}

const std::string& sql_of(const json& item) {
    return (item.is_array() ? item[0] : item).get_ref<const std::string&>();
}

// Checks sqlited's SQL tokenizer against SQLite. The original and the normalized SQL must be the
// same statement, and the text that normalization removed must contain no further statement.
void check_normalization(const connection& on, const std::string& original,
                         const std::string& normalized) {
    FUZZ_PROPERTY(original.find('\0') == original.npos && original.starts_with(normalized));
    if (original == normalized) return;
    const auto before = on.prepare(original), after = on.prepare(normalized);
    if (!before || *before == nullptr) return;
    FUZZ_PROPERTY(after && *after != nullptr);
    FUZZ_PROPERTY(std::string_view(sqlite3_sql(before->get())) == sqlite3_sql(after->get()));
    const auto rest = on.prepare(original.substr(normalized.size()));
    FUZZ_PROPERTY(!rest || *rest == nullptr);
}

void check_response(const connection& on, const std::string& body,
                    sqlited::sql_rules rules = sqlited::sql_rules::of_0_2) {
    const sqlited::replay entry(on, {.steps_max = 20'000}, rules);
    FUZZ_PROPERTY(
        json::accept(sqlited::explain_lookalikes(run_statements(on, body, 1u << 16).json)));
}

void check_write(const std::string& original, const std::string& admitted) {
    const connection on = open_database();
    {
        // SQLite executes some pragmas while it prepares them, so the statements are prepared in
        // the same restricted environment in which a log entry is applied.
        const sqlited::replay entry(on, {});
        const json before = json::parse(original), after = json::parse(admitted);
        FUZZ_PROPERTY(before.size() == after.size());
        for (std::size_t index = 0; index < before.size(); ++index)
            check_normalization(on, sql_of(before[index]), sql_of(after[index]));
    }
    const auto refusal = sqlited::check_inexact_calls(on, admitted);
    FUZZ_PROPERTY(refusal && (refusal->empty() || json::accept(*refusal)));
    check_response(on, admitted);
    check_response(on, admitted, sqlited::sql_rules::of_0_3);
    for (const char* state : {"SELECT count(*) FROM temp.sqlite_schema", "PRAGMA temp.user_version",
                              "PRAGMA temp.application_id"}) {
        const auto value = on.number(state);
        FUZZ_PROPERTY(value && *value == 0);
    }
}

void check_body(std::string body) {
    if (const std::string why = sqlited::normalize_statements(body); !why.empty()) {
        FUZZ_PROPERTY(json::accept(sqlited::error_json(why)));
        return;
    }
    for (const statement_use use : {statement_use::write, statement_use::query}) {
        std::string admitted = body;
        if (const std::string why = admit_statements(admitted, use); !why.empty()) {
            FUZZ_PROPERTY(json::accept(why));
            continue;
        }
        // A follower forwards the normalized body to the leader, which validates it again and must
        // accept it.
        std::string again = admitted;
        FUZZ_PROPERTY(sqlited::check_statements(again).empty());
        FUZZ_PROPERTY(admit_statements(again, use).empty() && again == admitted);
        if (use == statement_use::query) {
            const connection on = open_database();
            sqlited::allow_reading_only(on);
            check_response(on, admitted);
        } else if (!sqlited::names_addresses(admitted)) {
            check_write(body, admitted);
        }
    }
}

// Checks that a request in rqlite's dialect gets a JSON response with at most one result for each
// of its statements.
void check_rqlite_batch(sqlited::rqlite::batch request) {
    if (!request.error.empty()) return;
    FUZZ_PROPERTY(sqlited::check_statements(request.statements).empty());
    std::string reply = admit_statements(request.statements, statement_use::query);
    if (reply.empty()) {
        const connection on = open_database();
        sqlited::allow_reading_only(on);
        const sqlited::replay entry(on, {.steps_max = 20'000});
        reply = request.independent
                    ? run_independent_queries(on, request.statements, 1u << 16).json
                    : run_statements(on, request.statements, 1u << 16, sqlited::value_format::typed)
                          .json;
    }
    // The JSON parser rejects the number that stands for infinity.
    if (reply.find("Infinity") != reply.npos) return;
    for (const bool alternative : {false, true}) {
        const json response = json::parse(sqlited::rqlite::translate_reply(
            reply, {request.group_sizes, request.independent, alternative, alternative}));
        FUZZ_PROPERTY(response.at("results").size() <= request.group_sizes.size());
    }
}

// Returns whether a dump that arrives in these two chunks is accepted.
bool load_dump(std::string_view first, std::string_view second) {
    const auto loader = sqlited::dump_loader::open(":memory:", {.steps_max = 20'000}, false);
    FUZZ_PROPERTY(loader && (*loader)->append(first) && (*loader)->append(second));
    const auto objection = (*loader)->finish();
    FUZZ_PROPERTY(objection);
    return objection->empty();
}

void check_dump(std::string_view text) {
    if (!sqlited::is_sql_dump(text)) return;
    const std::size_t half = text.size() / 2;
    FUZZ_PROPERTY(load_dump(text, "") == load_dump(text.substr(0, half), text.substr(half)));
}

void run_sql(fuzz::byte_span input) {
    const fuzz::exact_copy held(input);
    check_dump(held.text());
    FUZZ_PROPERTY(sqlited::check_database_header(held.text()).size() < 300);
    check_rqlite_batch(sqlited::rqlite::translate_request(std::string(held.text()), false));
    check_rqlite_batch(sqlited::rqlite::translate_script(held.text()));
    FUZZ_PROPERTY(
        check_url_parameters("/db/query?" + std::string(held.text()), sqlited::api_dialect::rqlite)
            .size() < 2'000);
    check_body(std::string(held.text()));
    check_body(sqlited::json_text(json::array({held.text()})));
}

#else

// This fuzz target does nothing in a build that lacks the dependencies of the sqlited example.
void run_sql(fuzz::byte_span) {}

#endif

std::vector<fuzz::seed> sql_seeds() {
    using fuzz::bytes_of;
    return {
        {"values",
         bytes_of(R"([["INSERT INTO t VALUES(?, ?); -- x", -1.5e30, {"blob": "00ff"}]])")},
        {"named",
         bytes_of(R"([["SELECT :a, :b", {"a": "\u00e9", "b": null}], "SELECT * FROM t"])")},
        {"rqlite", bytes_of(R"([["SELECT ?, ?", [1, 2], "x'00'"], "SELECT 1; SELECT 2"])")},
        {"huge-number", bytes_of(R"([["SELECT ?", 1e999]])")},
        {"nul", bytes_of(R"(["DELETE FROM t\u0000 WHERE a = 1"])")},
        {"pasted", bytes_of("\u00a0[\"SELECT \u2018a\u2019\"]\r\n")},
        {"quotes", bytes_of("SELECT ';--' AS [;--], $a::b(';--) AS \"x\"\";\", 1 `;`; /* y */")},
        {"trigger", bytes_of("CREATE TRIGGER temp.x AFTER INSERT ON t BEGIN SELECT 1; END; --")},
        {"table", bytes_of("; CREATE TABLE IF NOT EXISTS 'temp'/**/.x(a DEFAULT (exp(1)))")},
        {"escapes", bytes_of(R"(BEGIN; SELECT unistr('a\u000ab\\c'); COMMIT;)")},
        {"dump", bytes_of("BEGIN; CREATE VIEW v AS SELECT ';'; /* ; */ SELECT * FROM v; COMMIT;")},
        {"analyze", bytes_of("ANALYZE [temp]")},
        {"pragma", bytes_of("PRAGMA temp.user_version = 1")},
        {"setting", bytes_of("PRAGMA main.foreign_keys;")}};
}

}  // namespace

extern "C" const fuzz::target sql_target;
const fuzz::target sql_target{"sql", run_sql, nullptr, sql_seeds};
