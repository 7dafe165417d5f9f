// Tests that SQL functions whose results may differ between nodes are detected before a statement
// enters the log. Also tests the sample results of those functions, which nodes compare with each
// other.

#include <sqlited/host_checksums.hpp>
#include <sqlited/inexact_functions.hpp>

#include <cstdlib>
#include <ctime>
#include <set>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

template <class... Statements>
std::string rejection_for(const member& of, const Statements&... all) {
    const auto reader = of.machine->now()->reader();
    REQUIRE(reader);
    const auto made = check_inexact_calls(*reader, list_of(all...));
    REQUIRE(made);
    return *made;
}

bool is_rejection_of(const std::string& said, const std::string& function, int statement) {
    return said.starts_with("{\"error\":\"" + function + "() can return different results") &&
           said.find("--inexact-functions") != std::string::npos &&
           said.ends_with("\"statement\":" + std::to_string(statement) + "}");
}

}  // namespace

TEST_CASE("every function whose rounding depends on the C library is detected in any letter case") {
    folder place("inexact-all");
    const member here(place.path);
    for (const sql_function& each : approximate_functions) {
        const std::string name = each.name;
        CAPTURE(name);
        CHECK(is_rejection_of(
            rejection_for(here, "SELECT " + name + (each.arguments == 1 ? "(1)" : "(1, 2)")), name,
            0));
    }
    CHECK(is_rejection_of(rejection_for(here, "SELECT 1", "SELECT ExP (1)"), "ExP", 1));
    CHECK(is_rejection_of(rejection_for(here, "SELECT fts3_tokenizer('simple')"), "fts3_tokenizer",
                          0));
    CHECK(is_rejection_of(rejection_for(here, "SELECT fts5_source_id()"), "fts5_source_id", 0));
}

TEST_CASE("exact functions, and identifiers named like a function, are accepted") {
    folder place("inexact-not");
    const member here(place.path);
    CHECK(rejection_for(
              here, "CREATE TABLE log(exp, sin DEFAULT 'cos(1)')", "CREATE INDEX power ON log(exp)",
              "INSERT INTO log(exp) VALUES('tan(1)')",
              "WITH ln(a) AS (SELECT exp FROM log) SELECT a FROM ln",
              "SELECT sqrt(2), mod(7, 3), floor(1.5), pi(), degrees(1), round(1.25, 1)",
              "SELECT printf('%.3f', 0.1), random(), datetime('now'), replace('a', 'b', 'c')",
              "DROP TABLE log") == "");
    // A statement that fails anyway is accepted here, so that it reports its own error.
    CHECK(rejection_for(here, "SELECT", "SELECT a FROM nowhere", "SELECT nothing(1)",
                        "ATTACH 'x' AS x", "CREATE TABLE raftkit_load(a)", "BEGIN", "") == "");
}

TEST_CASE("an inexact function is detected when the schema calls it indirectly") {
    const std::string t = "CREATE TABLE t(a, b DEFAULT 1)";
    const std::vector<std::string> hidden[] = {
        {"INSERT INTO t(a) VALUES(1)", "CREATE TABLE t(a, b DEFAULT (exp(1)))"},
        {"INSERT INTO t VALUES(1, 2)", "CREATE TABLE t(a CHECK(exp(a) > 0), b)"},
        {"INSERT INTO t(a) VALUES(1)", "CREATE TABLE t(a, b AS (exp(a)) STORED)"},
        {"SELECT b FROM t", "CREATE TABLE t(a, b AS (exp(a)))"},
        {"INSERT INTO t VALUES(1, 2)", t, "CREATE INDEX i ON t(exp(a))"},
        {"INSERT INTO t VALUES(1, 2)", t, "CREATE INDEX i ON t(a) WHERE exp(a) > 1"},
        {"SELECT * FROM v", t, "CREATE VIEW v AS SELECT exp(a) FROM t"},
        {"INSERT INTO t(a) VALUES(1)", t,
         "CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET b = exp(a); END"},
        {"UPDATE t SET b = 1", t,
         "CREATE TRIGGER g AFTER UPDATE OF b ON t WHEN exp(new.b) > 1 BEGIN SELECT 1; END"},
        {"DELETE FROM p", t, "CREATE TABLE p(id PRIMARY KEY)",
         "CREATE TABLE c(a REFERENCES p ON DELETE CASCADE)",
         "CREATE TRIGGER g AFTER DELETE ON c BEGIN INSERT INTO t VALUES(exp(1), 1); END"}};
    for (const auto& statements : hidden) {
        CAPTURE(statements.back());
        folder place("inexact-hidden");
        member here(place.path);
        // The schema already existed before the check was enabled.
        for (std::size_t k = 1; k < statements.size(); ++k)
            REQUIRE(here.execute(statements[k]).starts_with("{\"results\""));
        CHECK(is_rejection_of(rejection_for(here, statements.front()), "exp", 0));
        CHECK(rejection_for(here, "CREATE TABLE other(a)", "INSERT INTO other VALUES(1)") == "");
        // The request itself creates the schema.
        folder fresh("inexact-fresh");
        member next(fresh.path);
        for (std::size_t k = 1; k + 1 < statements.size(); ++k) next.execute(statements[k]);
        CHECK(is_rejection_of(rejection_for(next, "SELECT 1", statements.back()), "exp", 1));
    }
    folder place("inexact-altered");
    member here(place.path);
    here.execute(t);
    for (const std::string column : {"AS (exp(a))", "DEFAULT (exp(1))", "CHECK(exp(c) > 1)"}) {
        CAPTURE(column);
        CHECK(
            is_rejection_of(rejection_for(here, "ALTER TABLE t ADD COLUMN c " + column), "exp", 0));
    }
}

TEST_CASE(
    "the rank of a search is detected in every form, and other columns of that name are not") {
    folder place("inexact-rank");
    member here(place.path);
    here.request("CREATE VIRTUAL TABLE docs USING fts5(body)", "CREATE TABLE t(rank)",
                 "CREATE VIEW ranked AS SELECT rank AS r FROM docs('a')",
                 "CREATE VIEW scored AS SELECT bm25(docs) FROM docs('a')");
    for (const std::string query :
         {"rank FROM docs WHERE docs MATCH 'a'", "rank FROM docs WHERE docs = 'a'",
          "bm25(docs, 2) FROM docs('a')", "body FROM docs('a') ORDER BY RANK", "* FROM ranked",
          "* FROM scored"}) {
        CAPTURE(query);
        CHECK(is_rejection_of(rejection_for(here, "INSERT INTO t SELECT " + query), "bm25", 0));
        CHECK(is_rejection_of(rejection_for(here, "CREATE VIEW v AS SELECT " + query), "bm25", 0));
    }
    CHECK(rejection_for(here, "SELECT t.rank FROM t, docs WHERE docs MATCH 'a'",
                        "UPDATE docs SET body = 'b' WHERE docs MATCH 'a'",
                        "INSERT INTO docs(docs, rank) VALUES('automerge', 2)",
                        "CREATE VIRTUAL TABLE more USING fts5(body)") == "");
}

TEST_CASE("the check uses the current schema") {
    folder place("inexact-moment"), elsewhere("inexact-elsewhere");
    member here(place.path), there(elsewhere.path);
    const std::string insert = "INSERT INTO t(a) VALUES(1)";
    there.execute("CREATE TABLE t(a, b DEFAULT (exp(1)))");
    here.execute("CREATE TABLE t(a, b)");
    CHECK(rejection_for(here, insert) == "");
    CHECK(is_rejection_of(rejection_for(there, insert), "exp", 0));
    CHECK(rejection_for(here, insert) == "");
    CHECK(rejection_for(here, "DROP TABLE t", "CREATE TABLE t(x)") ==
          "");  // checked but not executed
    CHECK(is_rejection_of(rejection_for(here, "UPDATE t SET b = exp(a)"), "exp", 0));
    here.execute("DROP TABLE t", "CREATE TABLE t(a, b DEFAULT (exp(1)))");
    CHECK(is_rejection_of(rejection_for(here, insert), "exp", 0));
    here.execute("DROP TABLE t", "CREATE TABLE t(a, b)");
    CHECK(rejection_for(here, insert) == "");
}

TEST_CASE("a CREATE TABLE AS that is too costly to check is rejected with advice to split it") {
    folder place("inexact-costly");
    const member here(place.path);
    const std::string many =
        "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n LIMIT 100000000) ";
    for (const std::string what : {"max(k)", "zeroblob(16000000)", "hex(zeroblob(8000000))"}) {
        CAPTURE(what);
        CHECK(rejection_for(here, "CREATE TABLE t AS " + many + "SELECT " + what + " FROM n")
                  .find("create the table first") != std::string::npos);
    }
}

TEST_CASE("entries that are already in the log may still call inexact functions") {
    folder place("inexact-stored");
    member here(place.path);
    CHECK(here.execute("SELECT exp(0), length(fts5_source_id()) > 0").find("[[1.0,1]]") !=
          std::string::npos);
}

TEST_CASE("a host's sample results are repeatable and depend on the time zone") {
    const host_checksums one = compute_host_checksums(), again = compute_host_checksums();
    CHECK(one.math.size() == 16);
    CHECK(one.failed_text_queries == 0);
    CHECK(one.math == again.math);
    CHECK(one.text == again.text);
    CHECK(one.build == again.build);
    CHECK(std::set<std::string>{one.math, one.text, one.build}.size() == 3);
    ::setenv("TZ", "XXX5", 1);
    ::tzset();
    const host_checksums away = compute_host_checksums();
    ::setenv("TZ", "UTC0", 1);
    ::tzset();
    CHECK(away.math == one.math);
    CHECK(away.text != one.text);
}
