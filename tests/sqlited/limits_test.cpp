// The limits of a write must stop every expensive request, and decide alike on all nodes.

#include <string>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

template <class... Statements>
std::string write_in_0_4(member& node, const Statements&... all) {
    return node.entry(entry_of_request(then_in_0_4, list_of(all...)));
}

bool contains(const std::string& text, const char* part) { return text.find(part) != text.npos; }

// Returns the memory that the second attempt of a request is charged.
u64 peak_on_new_connection(state_file& file, const std::string& statements) {
    REQUIRE(file.reconnect(sql_rules::of_0_3));
    REQUIRE(file.writer().run("BEGIN IMMEDIATE"));
    const replay scope(file.writer(), then_in_0_4, sql_rules::of_0_3);
    REQUIRE(run_statements(file.writer(), statements, 1 << 20).failed == SQLITE_OK);
    const u64 peak = replay::memory().peak_bytes();
    const replay::pause unrestricted;
    REQUIRE(file.writer().run("ROLLBACK"));
    return peak;
}

}  // namespace

TEST_CASE("a wide full-text search is rejected, and long ones count against the step limit") {
    const folder place("wide-search");
    member node(place.path);
    node.request("CREATE VIRTUAL TABLE docs USING fts5(body)", "INSERT INTO docs VALUES('apple')");
    const std::string wide =
        "SELECT * FROM docs('apple' || replace(hex(zeroblob(14000)), '00', ' OR a'))";
    CHECK(contains(write_in_0_4(node, wide), "64 KiB"));
    CHECK(contains(rows(*node.machine, wide), "64 KiB"));
    const std::string repeated =
        "SELECT count(*) FROM json_each('[1,2,3,4,5,6,7]'), docs(printf('%65536d', value))";
    CHECK(contains(write_in_0_4(node, repeated), "limit on SQLite steps"));
    CHECK(contains(node.request(repeated), "[[0]]"));
    CHECK(contains(rows(*node.machine, "PRAGMA integrity_check"), R"([["ok"]])"));
}

TEST_CASE("fts5_locale() works in queries and in entries of 0.3" *
          doctest::skip(sqlite3_libversion_number() < 3'047'000)) {
    const folder place("locale");
    member node(place.path);
    const std::string insert = "INSERT INTO docs VALUES(fts5_locale('de', 'apfel'))";
    node.request("CREATE VIRTUAL TABLE docs USING fts5(body, locale = 1)", insert);
    CHECK(contains(rows(*node.machine,
                        "SELECT fts5_get_locale(docs, 0) FROM docs(fts5_locale('de', 'apfel'))"),
                   R"([["de"]])"));
    CHECK(contains(write_in_0_4(node, insert), "can differ between nodes"));
}

TEST_CASE("small blocks count against the memory limit, and a repeated write takes effect once") {
    const folder place("small-blocks");
    member node(place.path);
    // Each level of the recursion holds about a megabyte.
    std::string copies = "a";
    for (int copy = 0; copy < 9; ++copy) copies += ", a || " + std::to_string(copy);
    node.request("CREATE TABLE big AS SELECT zeroblob(100000) AS a", "CREATE TABLE t(depth)",
                 "CREATE TRIGGER deeper AFTER INSERT ON t WHEN new.depth > 1 BEGIN SELECT " +
                     copies + " FROM big; INSERT INTO t VALUES(new.depth - 1); END",
                 "PRAGMA recursive_triggers = ON");
    CHECK(contains(write_in_0_4(node, "INSERT INTO t VALUES(400)"), "256 MiB"));
    CHECK(contains(write_in_0_4(node, "INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(100)"),
                   "results"));
    CHECK(contains(rows(*node.machine, "SELECT count(*) FROM t"), "[[101]]"));
}

TEST_CASE("the memory that a write is charged depends neither on its path nor on the WAL") {
    const folder one("peak"), other("peak-in-a-directory-with-a-much-longer-name");
    const auto quiet = state_file::open(one.path).value();
    const auto busy = state_file::open(other.path).value();
    const std::string schema = "CREATE TABLE t(a); CREATE VIRTUAL TABLE f USING fts5(a)";
    REQUIRE(quiet->writer().run(schema));
    REQUIRE(busy->writer().run(schema));
    // The write extends the index of this WAL, which has one block for each 4,096 frames.
    const pinned_state reader = busy->pin().value();
    for (u64 index = 1; index <= 3'900; ++index) REQUIRE(busy->set_position({{index}, {1}}));
    const std::string statements =
        list_of("INSERT INTO t VALUES(zeroblob(4000000))", "INSERT INTO f VALUES(json_array('a'))",
                "SELECT count(DISTINCT hex(t.a)) FROM t, f('a')");
    CHECK(peak_on_new_connection(*quiet, statements) == peak_on_new_connection(*busy, statements));
}

TEST_CASE("a block that is freed while its budget is suspended is no longer counted") {
    REQUIRE(sqlite3_initialize() == SQLITE_OK);
    const memory_budget outer({.bytes_max = 64});
    void* const block = sqlite3_malloc(64);
    CHECK(outer.bytes() == 64);
    const memory_budget inner({.bytes_max = 0});
    sqlite3_free(block);
    CHECK(outer.bytes() == 0);
}

TEST_CASE("a write can be rolled back wherever it reaches the memory limit") {
    const folder place("any-allocation");
    const auto file = state_file::open(place.path).value();
    REQUIRE(file->writer().run("CREATE VIRTUAL TABLE f USING fts5(a)"));
    const std::string statements = list_of("INSERT INTO f VALUES(hex(1))",
                                           "SELECT json_group_array(a), zeroblob(9) FROM f(31)");
    bool exceeded = true;
    for (u64 limit = 0; exceeded; limit += 8 + limit / 32) {
        REQUIRE(file->reconnect(sql_rules::of_0_3));
        const connection& db = file->writer();
        REQUIRE(db.number("SELECT count(*) FROM f_content").value() == 0);
        REQUIRE(db.run("BEGIN IMMEDIATE"));
        const replay scope(db, then_in_0_4, sql_rules::of_0_3, limit);
        const answer made = run_statements(db, statements, 1 << 20, value_format::typed);
        exceeded = replay::must_abort();
        REQUIRE((exceeded || made.failed == SQLITE_OK));
        const replay::pause unrestricted;
        if (sqlite3_get_autocommit(db.get()) == 0) REQUIRE(db.run("ROLLBACK"));
    }
}
