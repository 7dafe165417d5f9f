#include <sqlited/statements.hpp>
#include <sqlited/url_parameters.hpp>

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

using namespace sqlited;

namespace {

using nlohmann::json;

// Returns the result of the last statement in `list`, or the error.
json last_result(const std::string& list, value_format format = value_format::typed) {
    const auto opened = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    REQUIRE(opened);
    const json reply = json::parse(run_statements(*opened, list, 1u << 20, format).json);
    return reply.contains("error") ? reply["error"] : reply["results"].back();
}

std::string row_of(const std::string& list, value_format format = value_format::typed) {
    const json result = last_result(list, format);
    return result.is_string() ? result.get<std::string>() : result["values"][0].dump();
}

}  // namespace

TEST_CASE("a column has its declared type, or the storage class that its values share") {
    const json result = last_result(R"x(["CREATE TABLE t(a VARCHAR(9), b, c, d)",
        "INSERT INTO t VALUES(1, NULL, 1, NULL), (2, 2.5, 'x', NULL)", "SELECT * FROM t"])x");
    CHECK(result["types"].dump() == R"x(["varchar(9)","real","",""])x");
}

TEST_CASE("a name binds the parameters with each of SQLite's prefixes") {
    CHECK(row_of(R"([["SELECT :a, @a, $a, @b", {"a": 1, "@b": 2}]])") == "[1,1,1,2]");
    CHECK(row_of(R"([["SELECT :blob", {":blob": "00"}]])") == R"(["00"])");
    CHECK(row_of(R"([["SELECT :text", {"text": "41"}]])") == R"(["41"])");
}

TEST_CASE("infinity and invalid UTF-8 are returned exactly, and can be sent back") {
    const std::string values = R"([{"real":"Infinity"},{"real":"-Infinity"},{"text":"61ff"}])";
    CHECK(row_of(R"x(["SELECT 9e999, -9e999, CAST(x'61ff' AS TEXT)"])x") == values);
    CHECK(row_of(R"([["SELECT ?, ?, ?",)" + values.substr(1) + "]") == values);
    CHECK(row_of(R"([["SELECT ?", {"text": "ff"}]])") == R"([{"text":"ff"}])");
    CHECK(row_of(R"x(["SELECT char(65533)"])x") == "[\"\xef\xbf\xbd\"]");
}

TEST_CASE("an error names the value that cannot be bound") {
    CHECK(row_of(R"([["SELECT :a", {"b": 1}]])") == "the statement has no parameter named b");
    CHECK(row_of(R"([["SELECT ?", 1, 2]])").starts_with("too many values: the request has 2"));
    CHECK(row_of(R"([["SELECT ?, ?", 1, [2]]])").starts_with("value 2 is invalid"));
    CHECK(row_of(R"([["SELECT ?", {"blob": "\u0010\u0011"}]])").starts_with("value 1 is a blob"));
    CHECK(row_of(R"x(["CREATE TABLE t(a INTEGER PRIMARY KEY)", "INSERT INTO t VALUES('x')"])x") ==
          "datatype mismatch");
}

TEST_CASE("the basic format binds and writes values as 0.2 did") {
    constexpr value_format basic = value_format::basic;
    CHECK(last_result(R"(["SELECT 9e999 AS a"])", basic).dump() ==
          R"({"columns":["a"],"values":[[null]]})");
    CHECK(last_result(R"([["SELECT @a", {"a": 1}]])", basic).is_string());
    CHECK(last_result(R"([["SELECT ?, ?", 1, {"text": "41"}]])", basic).is_string());
    CHECK(row_of(R"([["SELECT ?", {"blob": "\u0010\u0011Ab"}]])", basic) == R"([{"blob":"01ab"}])");
}

TEST_CASE("URL parameters that would change the result are rejected") {
    for (const char* target :
         {"/db/backup?levle=strong", "/db/backup?compress", "/db/query?level=none&level=strong",
          "/db/query?=1", "/db/execute?db_timeout=1s", "/db/execute?q=SELECT+1"}) {
        CAPTURE(target);
        CHECK(!check_url_parameters(target, api_dialect::native).empty());
        CHECK(!check_url_parameters(target, api_dialect::rqlite).empty());
    }
    CHECK(check_url_parameters("/db/query?associative", api_dialect::native).ends_with("rqlite"));
    CHECK(check_url_parameters("/db/query?associative", api_dialect::rqlite).empty());
    CHECK(check_url_parameters("/db/execute?&timings&transaction", api_dialect::native).empty());
    CHECK(check_url_parameters("/readyz?from=balancer", api_dialect::native).empty());
}
