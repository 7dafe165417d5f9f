// Whatever a request contains, it may be refused, but no node stops: its entry is in the log, and
// would stop the node again at each start.

#include <sys/resource.h>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

TEST_CASE("no statement comes between the server and its own tables") {
    const std::vector<std::string> refused[] = {
        {"CREATE TRIGGER g AFTER UPDATE ON raftkit_position BEGIN SELECT raise(FAIL, 'no'); END"},
        {"CREATE INDEX raftkit_load ON t(a)"},
        {"CREATE VIEW RAFTKIT_LOAD AS SELECT 1"},
        {"CREATE TABLE Raftkit_load(a)"},
        {"CREATE INDEX i ON raftkit_position(at_index)"},
        {"ALTER TABLE t RENAME TO raftkit_load"},
        {"ALTER TABLE t RENAME TO RAFTKIT_LOAD"},
        {"CREATE TABLE k(a REFERENCES raftkit_position(at_index))"},
        {"CREATE TABLE k(a REFERENCES RAFTKIT_LOAD(at))"},
        {"DROP TABLE RAFTKIT_POSITION"},
        {"CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE raftkit_position SET at_index = 9; END",
         "INSERT INTO t VALUES(1)"}};
    folder place("ours");
    member here(place.path);
    here.execute("CREATE TABLE t(a)");
    const std::string all = "SELECT name, tbl_name FROM sqlite_schema";
    const std::string before = rows(*here.machine, all);
    u64 load = 1;
    for (const auto& statements : refused) {
        CAPTURE(statements.front());
        const std::string said = statements.size() == 1
                                     ? here.execute(statements.front())
                                     : here.execute(statements.front(), statements.back());
        CAPTURE(said);
        CHECK(said.starts_with("{\"error\":"));
        CHECK(here.execute("INSERT INTO t VALUES(1)").starts_with("{\"results\""));
        here.entry(entry_of_piece(++load, 0, "a piece"));
        CHECK(here.entry(entry_of_end(load, 7)).starts_with("{\"error\":"));
        CHECK(rows(*here.machine, all) == before);
    }
}

TEST_CASE("a table or a view with the name of a pragma hides nothing from the server") {
    const std::string key = "CREATE TABLE k(a REFERENCES raftkit_position(at_index))";
    for (const std::string made : {"CREATE TABLE pragma_foreign_key_list(a)",
                                   "CREATE VIEW pragma_foreign_key_list AS SELECT 1"}) {
        CAPTURE(made);
        folder place("pragma");
        member here(place.path);
        CHECK(here.execute(made).starts_with("{\"results\""));
        CHECK(here.execute(key).starts_with("{\"error\":"));
        CHECK(here.execute("CREATE TABLE t(a)").starts_with("{\"results\""));
    }
}

TEST_CASE("functions that differ between nodes fail also where SQLite does not ask about them") {
    for (const std::string call :
         {"total_changes()", "sqlite_version()", "sqlite_source_id()",
          "sqlite_compileoption_get(1)", "sqlite_compileoption_used('THREADSAFE')"}) {
        CAPTURE(call);
        folder place("defaults");
        member here(place.path);
        const std::string created = here.execute("CREATE TABLE t(a, b DEFAULT (" + call + "))");
        // Recent SQLite versions already check the function when the table is created.
        if (sqlite3_libversion_number() >= 3'041'000 && created.starts_with("{\"error\"")) {
            CHECK(created.find("can differ between nodes") != std::string::npos);
            continue;
        }
        CHECK(here.execute("INSERT INTO t(a) VALUES(1)") ==
              R"({"error":"this function is not allowed in a write, because its result can )"
              R"(differ between nodes","statement":0})");
        CHECK(here.execute("INSERT INTO t VALUES(1, 2)").starts_with("{\"results\""));
    }
}

TEST_CASE("an answer that gets too large takes no more memory than its largest value") {
    const auto peak_bytes = [] {
        rusage used{};
        ::getrusage(RUSAGE_SELF, &used);
        return static_cast<u64>(used.ru_maxrss) * 1024;
    };
    folder place("answer-bytes");
    member here(place.path);
    std::string columns = "zeroblob(16777216)";
    for (int k = 1; k < 40; ++k) columns += ", zeroblob(16777216)";
    const u64 before = peak_bytes();
    CHECK(here.execute("SELECT " + columns).find("too large") != std::string::npos);
    CHECK(peak_bytes() - before < u64{1} << 30);
}

TEST_CASE("a node that starts again chooses the same plans as one that went on") {
    // Whose rows come in the order of the index that the statistics prefer.
    const std::string asked = "SELECT a, b FROM t WHERE a IN (3, 2, 1) AND b IN (2, 1, 3)";
    const std::string fill =
        "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n WHERE k < 1000) "
        "INSERT INTO t SELECT k % 5, k % 500 FROM n";
    for (const std::string last : {"DELETE FROM sqlite_stat1", "DROP TABLE sqlite_stat1",
                                   "UPDATE sqlite_stat1 SET stat = '1000 1000' WHERE idx = 'ia'",
                                   "SELECT 1", "INSERT INTO t VALUES(1, 2), (1, x)"}) {
        CAPTURE(last);
        folder one("plans-1"), other("plans-2");
        member stays(one.path), starts(other.path);
        for (member* each : {&stays, &starts}) {
            each->execute("CREATE TABLE t(a, b)", "CREATE INDEX ib ON t(b)",
                          "CREATE INDEX ia ON t(a)", fill);
            each->execute("ANALYZE");
            each->execute(last);
            each->execute("ANALYZE", "INSERT INTO nowhere VALUES(1)");  // all of it is undone
        }
        starts.start();
        CHECK(stays.execute(asked) == starts.execute(asked));
        const std::string plan = "EXPLAIN QUERY PLAN " + asked;
        CHECK(stays.execute(plan) == starts.execute(plan));
    }
}

TEST_CASE("what a request may cost is counted in steps, bytes and pages, the same everywhere") {
    const std::string endless = "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n) ";
    folder one("costs-1"), other("costs-2");
    member here(one.path), there(other.path);
    const surroundings little{0, 0, 1'000'000};
    for (member* each : {&here, &there}) each->execute("CREATE TABLE t(a)");
    there.execute("SELECT hex(zeroblob(1000))");  // which the other one has not done
    for (const std::string& sql :
         {endless + "SELECT max(k) FROM n",
          endless + "SELECT max(length(hex(zeroblob(1000000 + k)))) FROM n",
          endless + "SELECT max(instr(zeroblob(8000000), zeroblob(4000000) || k)) FROM n",
          endless + "SELECT max(length(randomblob(1000000))) FROM n",
          endless + "SELECT max(length(replace(printf('%.1000c', k), k, hex(zeroblob(1000))))) "
                    "FROM n",
          endless + "INSERT INTO t SELECT zeroblob(100000) FROM n"}) {
        CAPTURE(sql);
        const std::string said = here.execute_in(little, list_of("INSERT INTO t VALUES(1)", sql));
        CHECK(said.starts_with("{\"error\":"));
        CHECK(there.execute_in(little, list_of("INSERT INTO t VALUES(1)", sql)) == said);
        CHECK(rows(*here.machine, "SELECT count(*) FROM t").find("[[0]]") != std::string::npos);
        CHECK(here.execute("SELECT 1").starts_with("{\"results\""));
    }
}

TEST_CASE("functions that are charged for answer as SQLite's own do") {
    folder place("functions");
    member here(place.path);
    for (const std::string sql :
         {"SELECT hex('a'), quote('it''s'), quote(NULL), quote(1.5), quote(x'00ff'), upper('äb')",
          "SELECT replace('abcab', 'ab', 'x'), instr('abc', 'c'), instr(x'0102', x'02'), char(65, "
          "66)",
          "SELECT printf('%5d|%s|%q', 7, 'x', 'it''s'), format('%.2f', 1.234), printf()",
          "SELECT trim('  a '), trim('xax', 'x'), ltrim('xax', 'x'), rtrim('xax', 'x'), "
          "lower(NULL)",
          "SELECT substr('abcdef', -3, 2), substr(x'010203', 2), typeof(hex(1)), typeof(instr(1, "
          "1))",
          "SELECT hex(zeroblob(3)), typeof(substr(zeroblob(5), 2)), upper(1), replace(1, 2, 3)"}) {
        CAPTURE(sql);
        const std::string said = here.execute(sql);
        CHECK(said.starts_with("{\"results\""));
        CHECK(rows(*here.machine, sql) == said);
    }
    here.execute("CREATE TABLE t(a, b AS (upper(a)))", "CREATE INDEX i ON t(hex(a))");
    CHECK(here.execute("INSERT INTO t VALUES('x')", "SELECT b FROM t WHERE hex(a) = '78'")
              .find("[[\"X\"]]") != std::string::npos);
}

TEST_CASE("a node that stops breaks off what takes long, and does it when it is back") {
    folder place("broken-off");
    member here(place.path);
    here.execute("CREATE TABLE t(a)");
    const std::string entry = entry_of(
        entry_kind::statements, {0, 0, 1'000'000},
        list_of("INSERT INTO t VALUES(1)",
                "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n WHERE k < 5000) "
                "SELECT max(k) FROM n"));
    here.machine->break_off_at({});
    raftkit::reply_sink replies;
    const log_id next{here.last.index.next(), {3}};
    const auto applied = here.machine->apply({next, raftkit::as_bytes(entry)}, replies);
    REQUIRE(!applied);
    CHECK(applied.why().code == raftkit::errc::stopped);
    here.start();
    CHECK(here.last.index < next.index);
    CHECK(here.entry(entry).find("[[5000]]") != std::string::npos);
    CHECK(rows(*here.machine, "SELECT count(*) FROM t").find("[[1]]") != std::string::npos);
}
