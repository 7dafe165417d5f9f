#include <sqlited/rqlite_results.hpp>
#include <sqlited/rqlite_statements.hpp>

#include <doctest/doctest.h>

using namespace sqlited::rqlite;

namespace {

// Returns the translation of `cell` in a column of the given type.
std::string translate_cell(const std::string& type, const std::string& cell) {
    const std::string head =
        R"({"results":[{"columns":["a"],"types":[")" + type + R"("],"values":[[)";
    const std::string reply = translate_reply(head + cell + "]]}]}", {.group_sizes = {1}});
    REQUIRE(reply.starts_with(head));
    return reply.substr(head.size(), reply.size() - head.size() - 5);
}

}  // namespace

TEST_CASE("rqlite's blob parameters and named values are translated") {
    CHECK(translate_request(R"([["S", "x'0aFF'", [1, 255], "x'0'", null]])", false).statements ==
          R"([["S",{"blob":"0aff"},{"blob":"01ff"},"x'0'",null]])");
    CHECK(translate_request(R"([["S", {"blob": "00"}]])", false).statements ==
          R"([["S",{"blob":{"text":"3030"}}]])");
    for (const char* body : {R"([["S", [256]]])", R"([["S", [-1]]])", R"([["S", 1, {"a": 1}]])",
                             R"([["S", {"a": {"blob": "00"}}]])", "SELECT '\xff'"})
        CHECK(!translate_request(body, false).error.empty());
}

TEST_CASE("a string is split at semicolons, except inside quotes and triggers") {
    const batch split = translate_request(
        "SELECT ';'; CREATE TRIGGER a BEGIN SELECT CASE 1 END; END;; SELECT 2 -- ;", false);
    CHECK(split.statements ==
          R"(["SELECT ';'","CREATE TRIGGER a BEGIN SELECT CASE 1 END; END","SELECT 2 -- ;"])");
    CHECK(split.group_sizes == std::vector<std::size_t>{3});
    CHECK(!split.independent);
    CHECK(translate_request(R"(["A; B", "", "C"])", true).statements == R"(["A","B","C"])");
    CHECK(translate_request(R"(["A; B", "", "C"])", false).statements == R"(["A; B","C"])");
}

TEST_CASE("a request is read-only if all of its statements are queries") {
    for (const char* sql : {"select 1; values(2)", "PRAGMA table_info(t)",
                            "WITH a AS (SELECT replace('into', 1, 2)) SELECT * FROM a"})
        CHECK(translate_request(sql, false).read_only);
    for (const char* sql : {"SELECT 1; DELETE FROM t", "PRAGMA user_version = 1",
                            "WITH a AS (SELECT 1) REPLACE INTO t SELECT * FROM a"})
        CHECK(!translate_request(sql, false).read_only);
}

TEST_CASE("a dump does not switch foreign keys off for other clients") {
    CHECK(translate_script("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nA;\nCOMMIT;\n")
              .statements == R"(["PRAGMA defer_foreign_keys = ON","A"])");
    CHECK(translate_script("PRAGMA foreign_keys = 0; A").without_foreign_keys);
    CHECK(!translate_script("PRAGMA foreign_keys = ON; A").without_foreign_keys);
}

TEST_CASE("a script can switch foreign keys off with a schema name or a quoted value") {
    for (const char* sql : {"PRAGMA main.foreign_keys = OFF; A", "PRAGMA foreign_keys('off'); A"}) {
        const batch script = translate_script(sql);
        CHECK(script.without_foreign_keys);
        CHECK(script.statements == R"(["PRAGMA defer_foreign_keys = ON","A"])");
    }
    CHECK(!translate_script("PRAGMA foreign_keys = of; A").error.empty());
}

TEST_CASE("a truncated script, or one that edits the schema table, is rejected with the reason") {
    CHECK(translate_script("BEGIN; A;").error.find("truncated") != std::string::npos);
    CHECK(translate_script("BEGIN; PRAGMA writable_schema=ON; COMMIT;").error.find("virtual") !=
          std::string::npos);
}

TEST_CASE("cells are written as rqlite writes them") {
    CHECK(translate_cell("blob", R"({"blob":"666f6f62"})") == R"("Zm9vYg==")");  // RFC 4648
    CHECK(translate_cell("blob", R"({"blob":"666f6f6261"})") == R"("Zm9vYmE=")");
    CHECK(translate_cell("real", R"({"real":"-Infinity"})") == "-9e999");
    CHECK(translate_cell("text", R"("],\\\":{\\")") == R"("],\\\":{\\")");
    CHECK(translate_cell("text", R"("2004-02-14")") == R"("2004-02-14")");
    CHECK(translate_cell("date", R"("2004-02-14")") == R"("2004-02-14T00:00:00Z")");
    CHECK(translate_cell("datetime", R"("2004-02-14 07:15:01.50+02:00")") ==
          R"("2004-02-14T07:15:01.5+02:00")");
    CHECK(translate_cell("timestamp", "1700000000000") == R"("2023-11-14T22:13:20Z")");
    CHECK(translate_cell("timestamp", "86401") == R"("1970-01-02T00:00:01Z")");
    CHECK(translate_cell("timestamp", "1700000000007") == R"("2023-11-14T22:13:20.007Z")");
    for (const char* other : {R"("2004-02-14 soon")", "null", "2.5", "9223372036854775807"})
        CHECK(translate_cell("datetime", other) == other);
}

TEST_CASE("an error appears at the position of the client's statement") {
    const std::string failure = R"({"error":"x","statement":2})";
    CHECK(translate_reply(failure, {.group_sizes = {2, 1, 1}}) ==
          R"({"results":[{},{"error":"x"}]})");
    CHECK(translate_reply(failure, {.group_sizes = {1, 1, 1}, .independent = true}) ==
          request_error_json("no statement took effect: x"));
}
