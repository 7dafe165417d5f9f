// Tests of request bodies with artifacts from editors and pasting. The SQL itself must stay
// unchanged.

#include <sqlited/request_body.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace sqlited;

namespace {

std::string normalized(std::string body) {
    const std::string why = normalize_statements(body);
    return why.empty() ? body : "refused: " + why;
}

bool has_text(const std::string& text, const char* part) {
    CAPTURE(text);
    CAPTURE(part);
    return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("Unicode spaces are normalized outside JSON strings and preserved inside them") {
    CHECK(normalized("\u00a0[\"SELECT\u00a0'a'\",\u3000\"SELECT \\\"\u00a0\"]\u200b\r\n") ==
          " [\"SELECT\u00a0'a'\", \"SELECT \\\"\u00a0\"]\r\n");
    const std::string clean = "[ \"SELECT 1\" ]\r\n";
    CHECK(normalized(clean) == clean);
    // the JSON parser accepts a byte order mark
    CHECK(normalized("\ufeff" + clean) == "\ufeff" + clean);
}

TEST_CASE("a body that is not a list of statements is rejected with the position and the cause") {
    CHECK(normalized("[\"SELECT 1\",\n \u201cSELECT 2\u201d]") ==
          "refused: the body is not JSON at line 2, character 2, which is \u201c: JSON strings are "
          "quoted with "
          "\". Send a "
          "list: [\"SELECT 1\", [\"SELECT ?\", 2]]");
    CHECK(has_text(normalized("['SELECT 1']"),
                   "line 1, character 2, which is ': JSON strings are quoted with \""));
    CHECK(has_text(normalized("[\"SELECT '\xe9'\"]"),
                   "character 11, which is a byte that is not valid UTF-8"));
    CHECK(has_text(normalized("[\"SELECT\n1\"]"), "a line break inside a string"));
    CHECK(has_text(normalized("SELECT 1"), "line 1, character 1. Send a list"));
    CHECK(has_text(normalized("[\"SELECT 1\",\r\n]"),
                   "line 2, character 1, which is the end of a list"));
    CHECK(has_text(normalized(""), "the body is empty"));
    CHECK(has_text(normalized(std::string("\xff\xfe[\0\"\0", 6)), "UTF-16"));
    CHECK(has_text(normalized("\"SELECT 1\""), "not a list of statements"));
    CHECK(has_text(normalized(std::string(100'000, '[')), "not JSON"));
}

TEST_CASE("a number beyond the range of a double is rejected") {
    for (const std::string& number :
         {std::string("1e999"), std::string("-1e999"), std::string(400, '9')})
        CHECK(has_text(normalized("[[\"SELECT ?\", " + number + "]]"),
                       "beyond the range of a double"));
}

TEST_CASE("the text after a NUL byte in a body is not dropped") {
    using namespace std::string_literals;
    CHECK(has_text(normalized("[\"SELECT 1\"]\0[\"SELECT 2\"]"s),
                   "not JSON at line 1, character 13"));
}

TEST_CASE("an SQL error points out look-alike characters") {
    const auto said = [](const std::string& error) {
        return explain_lookalikes("{\"error\":\"" + error + "\",\"statement\":3}");
    };
    CHECK(said("near \\\"SELECT\u00a01\\\": syntax error") ==
          "{\"error\":\"near \\\"SELECT\u00a01\\\": syntax error (the SQL contains a no-break "
          "space: type a "
          "plain one)\",\"statement\":3}");
    CHECK(has_text(said("no such column: \u20181\u2019"),
                   "(the SQL contains a typographic quote: SQL uses '"));
    CHECK(
        has_text(said("no such column: \u20131"), "(the SQL contains a typographic dash: type -)"));
    CHECK(has_text(said("no such table: cafe\u0301"), "the same Unicode form"));
    CHECK(has_text(said("no such table: caf\u00e9"), "the same Unicode form"));
    for (const char* each :
         {"no such table: t", "It\u2019s the user\u2019s own text", "no such table: \u8868"})
        CHECK(said(each) == "{\"error\":\"" + std::string(each) + "\",\"statement\":3}");
    CHECK(explain_lookalikes("{\"results\":[\"near \u00a0\"]}") ==
          "{\"results\":[\"near \u00a0\"]}");
}

TEST_CASE("an upload that is not a database is identified by its format") {
    using namespace std::string_literals;
    CHECK(check_database_header("SQLite format 3\0\x10"s).empty());
    CHECK(check_database_header("\x01\x02\x03"s).empty());  // SQLite reports this error itself
    CHECK(has_text(check_database_header("PRAGMA foreign_keys=OFF;\r\nBEGIN"), "the body is text"));
    CHECK(has_text(check_database_header("\ufeffa;b\n1;2\n"), "the body is text"));
    CHECK(has_text(check_database_header("\x1f\x8b\x08\0"s), "gunzip"));
    CHECK(has_text(
        check_database_header("--x\r\nContent-Disposition: form-data; name=\"f\"\r\n\r\nSQLite"),
        "--data-binary @FILE"));
}
