// Statements that are rejected or normalized before they enter the log or run as a query.

#include <sqlited/admission.hpp>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

// Returns the normalized body, or the error.
std::string admit(std::string body, statement_use use = statement_use::write) {
    REQUIRE(check_statements(body).empty());
    const std::string rejection = admit_statements(body, use);
    return rejection.empty() ? body : rejection;
}

bool contains(const std::string& text, const char* part) { return text.find(part) != text.npos; }

}  // namespace

TEST_CASE("statements that leave state in the writer's connection are rejected before the log") {
    folder place("temporary");
    member here(place.path);
    here.execute("CREATE TABLE t(a)");
    for (const std::string sql :
         {"CREATE TRIGGER temp.x AFTER INSERT ON t BEGIN SELECT 1; END", "CREATE TABLE temp.x(a)",
          "create view if not exists [TEMP] . x AS SELECT 1", "CREATE TABLE'temp'.x AS SELECT 1",
          R"(;; /* a */ CREATE\tTABLE -- b\n \"temp\"/**/.x(a))",
          R"(\ufeffCREATE TABLE `temp`.x(a))", "ANALYZE temp", "ANALYZE temp.sqlite_master",
          "ANALYZE sqlite_temp_master", "ANALYZE sqlite_temp_schema",
          "PRAGMA temp.user_version = 1", "PRAGMA Temp.application_id(1)"}) {
        CAPTURE(sql);
        const std::string rejection = admit(list_of("SELECT 1", sql));
        CHECK(contains(rejection, "the schema temp"));
        CHECK(contains(rejection, R"("statement":1)"));

        // The rejected statement must still execute if it is already in the log.
        here.start();
        CHECK(here.execute(sql).starts_with(R"({"results")"));
        const connection& writer = here.machine->now()->writer();
        CHECK(*writer.number("SELECT count(*) FROM temp.sqlite_schema") +
                  *writer.number("PRAGMA temp.user_version") +
                  *writer.number("PRAGMA temp.application_id") >
              0);
    }
}

TEST_CASE("statements that need no change enter the log byte for byte") {
    for (const std::string sql :
         {"CREATE TABLE temp(temp)", "CREATE TABLE main.temp(a)", "ANALYZE main.temp",
          "CREATE VIEW v AS SELECT temp.a FROM t AS temp", "DROP TRIGGER IF EXISTS temp.x",
          "PRAGMA user_version = 1", "SELECT 1;\\n;", "SELECT 1 -- ;", "SELECT ';--'",
          "SELECT 'it''s; --', 1 AS [;--], 2 AS `;--`", "SELECT $a::(;--), 2", "SELECT 1 /*; --",
          "SELECT 1; /* a */ SELECT 2", "", "-- nothing"}) {
        const std::string body = " " + list_of(sql);
        CHECK(admit(body) == body);
    }
}

TEST_CASE("comments after the final semicolon are removed") {
    for (const statement_use use : {statement_use::write, statement_use::query}) {
        for (const std::string rest : {" -- it's", "/* a; */ ; -- b\\n", " /* open", "\\f"})
            CHECK(admit(list_of("SELECT ';';" + rest), use) == list_of("SELECT ';';"));
    }
    const std::string trigger = "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; /**/ END;";
    CHECK(admit(list_of(trigger + " -- done")) == list_of(trigger));
}

TEST_CASE("removing a comment preserves the parameters") {
    const std::string values =
        R"(,0.1,1e+300,-9223372036854775808,18446744073709551615,"a\u0000b",{"blob":"00"}])"
        R"(,["",{"a":{"blob":"ff"}}]])";
    CHECK(admit(R"([["SELECT 1; --")" + values) == R"([["SELECT 1;")" + values);
}

TEST_CASE("a deeply nested parameter is rejected instead of being serialized") {
    const std::string nested = std::string(200'000, '[') + std::string(200'000, ']');
    CHECK(contains(admit(R"(["SELECT 1; --", ["SELECT ?", )" + nested + "]]"),
                   "must be a number, a string"));
}

TEST_CASE("a NUL byte in SQL or in a parameter's name is rejected") {
    for (const statement_use use : {statement_use::write, statement_use::query}) {
        CHECK(contains(admit(R"(["DELETE FROM t\u0000 WHERE a = 1"])", use), "NUL byte"));
        CHECK(contains(admit(R"([["SELECT :a", {"a\u0000b": 1}]])", use), "NUL byte"));
    }
}

TEST_CASE("a query for a pragma reports the value that writes use") {
    folder place("settings");
    member here(place.path);
    const auto file = here.machine->now();
    const auto reader = file->reader();
    REQUIRE(reader);
    REQUIRE(mirror_settings(*reader, false));
    const auto pragmas = reader->prepare("PRAGMA pragma_list");
    REQUIRE(pragmas);
    while (sqlite3_step(pragmas->get()) == SQLITE_ROW) {
        const std::string name =
            reinterpret_cast<const char*>(sqlite3_column_text(pragmas->get(), 0));
        // Skip the pragmas that count events, list what is loaded, or perform an action.
        if (name == "data_version" || name.ends_with("_list") || name.starts_with("wal_") ||
            name == "incremental_vacuum" || name == "shrink_memory" ||
            name == "case_sensitive_like") {
            continue;
        }
        const std::string body = list_of("PRAGMA " + name);
        CHECK(run_statements(*reader, admit(body, statement_use::query), 1u << 20).json ==
              run_statements(file->writer(), body, 1u << 20).json);
    }
    CHECK(admit(list_of("pragma main.'Trusted_Schema' ; -- on?"), statement_use::query) ==
          list_of("SELECT 0 AS trusted_schema"));
    for (const char* sql : {"PRAGMA trusted_schema = 0", "PRAGMA trusted_schema; SELECT 1"})
        CHECK(admit(list_of(sql), statement_use::query) == list_of(sql));
}
