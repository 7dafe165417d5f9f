// The entries of 0.3: settings, transactions, VACUUM, virtual tables and dumps. The differential
// test covers the results of ordinary SQL.

#include <sqlited/admission.hpp>
#include <sqlited/sql_dump.hpp>

#include <fstream>
#include <sstream>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

bool succeeded(const std::string& reply) { return reply.starts_with("{\"results\""); }
bool mentions(const std::string& reply, std::string_view text) {
    return reply.find(text) != reply.npos;
}

// Returns the value of a numeric query on the connection that executes entries.
sqlite3_int64 value_of(const member& node, const std::string& sql) {
    const auto value = node.machine->now()->writer().number(sql);
    REQUIRE(value);
    return *value;
}

// With SQLite 3.46 or later, a load under the rules of 0.3 always fails.
surroundings oldest_rules_that_load() {
    return sqlite3_libversion_number() < 3'046'000 ? then : then_in_0_4;
}

std::string upload(member& node, const std::string& bytes, std::size_t chunk = 100,
                   const surroundings& around = oldest_rules_that_load(),
                   entry_kind kind = entry_kind::load_commit) {
    for (std::size_t offset = 0; offset < bytes.size(); offset += chunk)
        node.entry(entry_of_piece(7, offset, bytes.substr(offset, chunk)));
    return node.entry(entry_of_commit(around, 7, bytes.size(), kind));
}

std::string backup_of(member& node) {
    auto image = node.machine->capture();
    REQUIRE(image);
    return std::string(raftkit::as_text(file_of(*image)));
}

std::string foreign_file(const std::string& sql) {
    const folder place("foreign");
    const std::string path = place.path + "/made.sqlite";
    {
        const auto db = connection::open(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE);
        REQUIRE(db);
        sqlite3_create_collation(db->get(), "custom", SQLITE_UTF8, nullptr,
                                 [](void*, int, const void*, int, const void*) { return 0; });
        REQUIRE(db->run(sql));
    }
    std::stringstream bytes;
    bytes << std::ifstream(path, std::ios::binary).rdbuf();
    return bytes.str();
}

}  // namespace

TEST_CASE("SQL that needs an entry of 0.3 still fails in an entry of 0.2, with advice") {
    for (const std::string sql :
         {"PRAGMA foreign_keys = OFF", "PRAGMA defer_foreign_keys = ON", "SAVEPOINT a", "VACUUM",
          "CREATE INDEX IF NOT EXISTS i ON t(json_extract(a, '$.b'))", "ALTER TABLE t RENAME TO u",
          "ALTER TABLE t ADD b CHECK (b > 0)", "CREATE VIRTUAL TABLE f USING fts5(a)",
          "PRAGMA table_info(t)", "UPDATE sqlite_sequence SET seq = 5",
          "PRAGMA USER_VERSION = 1"}) {
        CAPTURE(sql);
        const folder place("rules");
        member node(place.path);
        node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a)");
        // A failed entry of 0.3 must not leave its rules behind.
        CHECK_FALSE(succeeded(node.request("SELECT * FROM missing")));
        const std::string reply = node.execute(sql);
        if (sqlite3_libversion_number() < 3'041'000 || !mentions(sql, "json"))
            CHECK_MESSAGE(mentions(reply, "POST /nodes/level?level="), reply);
        CHECK(succeeded(node.request(sql)));
    }
}

TEST_CASE("only the entry kinds of 0.3 have flags, and an unknown flag stops the node") {
    std::string old = entry_of(entry_kind::statements, then, "[]");
    std::string current = entry_of_request(then, "[]");
    CHECK_FALSE(database::check_command(raftkit::as_bytes(old), 0));
    CHECK(database::check_command(raftkit::as_bytes(current), 0));
    CHECK_FALSE(database::check_command(raftkit::as_bytes(current), 1));
    const std::string newest = entry_of_request(then_in_0_4, "[]");
    CHECK(database::check_command(raftkit::as_bytes(newest), 1));
    CHECK_FALSE(database::check_command(raftkit::as_bytes(newest), 2));
    old[4] = current[4] = 4;
    CHECK(decode_entry(raftkit::as_bytes(old))->flags == request_flags::none);
    CHECK_FALSE(decode_entry(raftkit::as_bytes(current)));
}

TEST_CASE("settings change only by a committed entry, and survive restarts and backups") {
    const folder first("settings-new"), second("settings-old");
    member founded(first.path), upgraded(second.path);
    upgraded.execute("CREATE TABLE t(a)");
    const std::string backup_of_0_2 = backup_of(upgraded);
    for (member* node : {&founded, &upgraded}) node->request("CREATE TABLE u(a)");
    CHECK(value_of(founded, "PRAGMA recursive_triggers") == 0);
    CHECK(value_of(upgraded, "PRAGMA recursive_triggers") == 1);

    founded.request("PRAGMA foreign_keys = OFF", "SELECT * FROM missing");
    CHECK(mentions(founded.request("PRAGMA foreign_keys = maybe"), "ON or OFF"));
    CHECK(value_of(founded, "PRAGMA foreign_keys") == 1);
    founded.request("PRAGMA foreign_keys = OFF");
    founded.start();
    CHECK(value_of(founded, "PRAGMA foreign_keys") == 0);

    CHECK(upload(upgraded, backup_of(founded), 5000) == "{}");
    CHECK(value_of(upgraded, "PRAGMA foreign_keys") == 0);
    CHECK(upload(upgraded, foreign_file("CREATE TABLE v(a)"), 5000) == "{}");
    CHECK(value_of(upgraded, "PRAGMA foreign_keys") == 0);
    CHECK(upload(upgraded, backup_of_0_2, 5000) == "{}");
    CHECK(value_of(upgraded, "PRAGMA recursive_triggers") == 1);

    const std::string backup = backup_of(founded);
    upgraded.entry(entry_of_piece(9, 0, backup));
    CHECK(mentions(upgraded.entry(entry_of_end(9, backup.size())), "POST /nodes/level"));
}

TEST_CASE("an entry of 0.3 cannot reach sqlited's tables or state outside the database") {
    const folder place("reserved");
    member node(place.path);
    node.request("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT)",
                 "CREATE VIRTUAL TABLE f USING fts5(a)");
    const std::string schema = rows(*node.machine, "SELECT sql FROM sqlite_schema");
    for (const std::string sql :
         {"UPDATE RAFTKIT_SETTINGS SET value = 0", "DROP TABLE raftkit_settings",
          "ALTER TABLE t RENAME TO raftkit_load", "CREATE TABLE k(a REFERENCES raftkit_settings)",
          "CREATE TRIGGER temp.g AFTER INSERT ON t BEGIN SELECT 1; END", "BEGIN", "COMMIT",
          "CREATE TRIGGER g AFTER INSERT ON f_data BEGIN SELECT 1; END", "DELETE FROM f_data",
          "INSERT INTO sqlite_sequence(rowid) VALUES(9223372036854775807)", "ROLLBACK TO unit",
          "INSERT INTO f(rowid) VALUES(9223372036854775807)", "SELECT count(*) FROM DBSTAT",
          "SELECT * FROM pragma_data_version", "VACUUM INTO ':memory:'"}) {
        CAPTURE(sql);
        CHECK_FALSE(succeeded(node.request(sql)));
    }
    CHECK(rows(*node.machine, "SELECT sql FROM sqlite_schema") == schema);
}

TEST_CASE("an index that SQLite would corrupt is rejected before a later statement can use it") {
    const folder place("subtype");
    member node(place.path);
    node.request("CREATE TABLE t(a, computed AS (json_array(a)), kept AS (json_array(a)) STORED)");
    const auto use_index = [&](const std::string& definition) {
        return node.request("CREATE INDEX i ON t" + definition, "INSERT INTO t VALUES(json('[1]'))",
                            "DELETE FROM t WHERE rowid = 1", "DROP INDEX i");
    };
    for (const std::string definition :
         {"(json_quote(a))", "(computed)", "(a) WHERE JSON_SET('{}', '$.k', a) <> ''"}) {
        CAPTURE(definition);
        CHECK(mentions(use_index(definition), "an index cannot depend on json_"));
    }
    CHECK(mentions(node.request("DROP TABLE t", "CREATE TABLE s(a, b AS (subtype(a)) UNIQUE)"),
                   "an index cannot depend on subtype()"));
    CHECK(succeeded(use_index("(kept, json_array_length(a), a || 'json_set(')")));
    CHECK(mentions(
        upload(node, foreign_file("CREATE TABLE u(a, b AS (json_object('k', a)) UNIQUE)"), 5000),
        "an index cannot depend on json_object()"));
}

TEST_CASE("independent statements are undone together if the request exceeds a limit") {
    const folder place("independent");
    member node(place.path);
    node.request("CREATE TABLE t(a UNIQUE)");
    const auto run = [&](const std::string& last) {
        return node.entry(entry_of_request(
            {0, 0, 100'000}, list_of("INSERT INTO t VALUES(1)", last), request_flags::independent));
    };
    CHECK(mentions(run("WITH n(k) AS (SELECT 1 UNION ALL SELECT k FROM n) SELECT max(k) FROM n"),
                   "limit on SQLite steps"));
    CHECK(mentions(run("SAVEPOINT a"), "cannot span requests"));
    CHECK(mentions(run("INSERT INTO t VALUES(2) RETURNING zeroblob(3000000)"), "too large"));
    CHECK(value_of(node, "SELECT count(*) FROM t") == 0);
    CHECK(succeeded(run("INSERT OR ROLLBACK INTO t VALUES(1)")));
    CHECK(value_of(node, "SELECT count(*) FROM t") == 1);
    CHECK(*node.machine->now()->position() == node.last);
}

TEST_CASE("ON CONFLICT ROLLBACK undoes user_version, but not a setting or an earlier commit") {
    const folder place("conflict");
    member node(place.path);
    const std::string statements =
        list_of("CREATE TABLE t(a UNIQUE)", "BEGIN", "PRAGMA user_version = 4",
                "PRAGMA recursive_triggers = ON", "INSERT OR ROLLBACK INTO t VALUES(1), (1)");
    CHECK(succeeded(node.entry(entry_of_request(then, statements, request_flags::independent))));
    CHECK(value_of(node, "PRAGMA user_version") == 0);
    CHECK(value_of(node, "PRAGMA recursive_triggers") == 1);
    CHECK(value_of(node, "SELECT count(*) FROM t") == 0);
}

TEST_CASE("VACUUM shrinks the file, and keeps row ids, settings and the log position") {
    const folder place("vacuum");
    member node(place.path);
    node.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(zeroblob(2000000)), (2)",
                 "DELETE FROM t WHERE rowid = 1");
    node.request("CREATE TABLE documents(body CHECK (json_valid(body)))");
    CHECK(mentions(node.request("SELECT 1", "VACUUM"), "only statement"));
    CHECK(succeeded(node.request("vacuum main;")));
    CHECK(value_of(node, "PRAGMA trusted_schema") == 0);
    const log_id position = node.last;
    node.start();
    CHECK(node.last == position);
    CHECK(fs::file_size(place.path + "/state.sqlite") < 10 * page_bytes);
    CHECK(value_of(node, "SELECT rowid FROM t") == 2);
    CHECK(value_of(node, "PRAGMA recursive_triggers") == 1);
}

TEST_CASE("FTS5's cursor numbers do not depend on when a node was started") {
    const folder first("cursor-1"), second("cursor-2");
    member running(first.path), restarted(second.path);
    for (member* node : {&running, &restarted}) {
        node->request("CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES('x')");
        node->request("SELECT * FROM f");
    }
    restarted.start();
    const std::string reply = running.request("SELECT f FROM f");
    CHECK(succeeded(reply));
    CHECK(restarted.request("SELECT f FROM f") == reply);
}

TEST_CASE("the order of SQLite's table list does not depend on an upload before a node's start") {
    const folder first("order-1"), second("order-2");
    member running(first.path), restarted(second.path);
    // SQLite's hash table of names grows at some sizes, and never shrinks.
    for (int table = 0; table < 12; ++table) {
        CAPTURE(table);
        for (member* node : {&running, &restarted}) {
            node->request("CREATE TABLE t" + std::to_string(table) + "(a)");
            CHECK(mentions(upload(*node, "BEGIN;"), "truncated"));
        }
        restarted.start();
        CHECK(restarted.request("PRAGMA table_list") == running.request("PRAGMA table_list"));
    }
}

TEST_CASE("listing the tables succeeds whether or not the connection has already used a view") {
    const folder place("views");
    member node(place.path);
    node.request("CREATE VIEW about AS SELECT sqlite_version()");
    const std::string on_new_connection = node.request("PRAGMA table_list");
    CHECK(succeeded(on_new_connection));
    CHECK(node.request("PRAGMA table_list") == on_new_connection);
    CHECK(mentions(node.request("SELECT * FROM about"), "can differ between nodes"));
}

TEST_CASE("a join cannot read the tables that describe the process") {
    const folder place("joins");
    member node(place.path);
    for (const std::string sql : {"SELECT 1 FROM (SELECT 1 AS run) JOIN sqlite_stmt USING (run)",
                                  "SELECT 1 FROM (SELECT 1 AS pageno) NATURAL JOIN DBSTAT"}) {
        CAPTURE(sql);
        CHECK(mentions(node.request(sql), "can differ between nodes"));
        CHECK(mentions(upload(node, "BEGIN;" + sql + ";COMMIT;"), "can differ between nodes"));
    }
}

TEST_CASE("a load accepts JSON indexes and FTS5, and names a feature that is missing") {
    const folder place("features");
    member node(place.path);
    CHECK(upload(node,
                 foreign_file("CREATE TABLE t(a); CREATE INDEX i ON t(a ->> 'b');"
                              "INSERT INTO t VALUES('{}'); CREATE VIRTUAL TABLE f USING fts5(a)"),
                 5000) == "{}");
    CHECK(succeeded(node.request("INSERT INTO t VALUES('[]')", "INSERT INTO f VALUES('x')")));
    const std::string collated =
        foreign_file("CREATE TABLE t(a COLLATE custom UNIQUE); INSERT INTO t VALUES(1)");
    CHECK(mentions(upload(node, collated, 5000), "no such collation sequence: custom"));
    CHECK(mentions(upload(node, foreign_file("CREATE VIRTUAL TABLE f USING fts4(a)"), 5000),
                   "only the virtual tables"));
}

TEST_CASE(
    "a dump replaces the database wherever its chunks end, and a broken dump changes nothing") {
    const std::string start =
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a REFERENCES later);\n"
        "INSERT INTO t VALUES('it''s; -- text');\n"
        "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT CASE 1 WHEN 1 THEN 2 END; END;\n";
    const folder place("dump");
    member node(place.path);
    for (const std::size_t chunk : {25u, 26u, 27u, 1000u}) {
        CHECK(upload(node, start + "COMMIT; -- done", chunk) == "{}");
        CHECK(value_of(node, "SELECT count(*) FROM t WHERE a = 'it''s; -- text'") == 1);
    }
    CHECK(value_of(node, "PRAGMA foreign_keys") == 1);
    node.request("CREATE TABLE kept(a)");
    CHECK(mentions(upload(node, start), "truncated"));
    CHECK(mentions(upload(node, start + "ROLLBACK; -- due to errors"), "rolls back"));
    CHECK(mentions(upload(node, start + "SELECT x;\nCOMMIT;"), "line 6: no such column: x"));
    CHECK(mentions(upload(node, start + "ATTACH ':memory:' AS x; COMMIT;"), "ATTACH"));
    CHECK(mentions(upload(node, start + "CREATE TABLE raftkit_x(a); COMMIT;"), "reserved"));
    CHECK(value_of(node, "SELECT count(*) FROM sqlite_schema WHERE name = 'kept'") == 1);
    CHECK(value_of(node, "SELECT count(*) FROM sqlite_schema WHERE name = 'raftkit_load'") == 0);
    CHECK_FALSE(is_sql_dump("DELETE FROM t;"));
}

TEST_CASE("the constraints of a loaded database are checked at the time of the entry") {
    const folder place("load-time");
    member node(place.path);
    const std::string sql =
        "CREATE TABLE t(a CHECK (a = CURRENT_DATE)); INSERT INTO t VALUES('2023-11-14');";
    const std::string file = foreign_file("PRAGMA ignore_check_constraints = ON;" + sql);
    CHECK(upload(node, file, 4096, then_in_0_4) == "{}");
    CHECK(upload(node, "BEGIN;" + sql + "COMMIT;", 4096, then_in_0_4) == "{}");
    surroundings next_day = then_in_0_4;
    next_day.unix_ms += 86'400'000;
    CHECK(mentions(upload(node, file, 4096, next_day), "corrupt"));

    const char* const by_older_rules =
        sqlite3_libversion_number() < 3'046'000 ? "{}" : "sqlited 0.4";
    CHECK(mentions(upload(node, file, 4096, then), by_older_rules));
    node.entry(entry_of_piece(1, 0, file));
    CHECK(mentions(node.entry(entry_of_end(1, file.size(), then.unix_ms)), by_older_rules));
}

TEST_CASE("a backup loads after its rows have stopped passing a CHECK that reads the time") {
    const folder place("expired-check");
    member node(place.path);
    surroundings next_day = then_in_0_4;
    next_day.unix_ms += 86'400'000;
    const auto load = [&](const std::string& file) {
        return upload(node, file, 4096, next_day, entry_kind::load_ignoring_checks);
    };
    REQUIRE(succeeded(node.request("CREATE TABLE t(a UNIQUE CHECK (a = CURRENT_DATE))")));
    REQUIRE(succeeded(node.request("INSERT INTO t VALUES('2023-11-14')")));
    std::string backup = backup_of(node);
    REQUIRE(succeeded(node.request("DELETE FROM t")));

    CHECK(load(backup) == "{}");
    CHECK(value_of(node, "SELECT count(*) FROM t") == 1);
    CHECK(mentions(node.request("INSERT INTO t VALUES('1999')"), "CHECK constraint failed"));

    CHECK(load("BEGIN; CREATE TABLE t(a CHECK (a = CURRENT_DATE));"
               "INSERT INTO t VALUES('2023-11-14'); COMMIT;") == "{}");
    CHECK(mentions(node.request("INSERT INTO t VALUES('1999')"), "CHECK constraint failed"));

    backup.at(backup.rfind("2023-11-14")) = '3';  // The index now differs from the table.
    CHECK(mentions(load(backup), "corrupt"));

    const std::string commit = entry_of_commit(next_day, 7, 1, entry_kind::load_ignoring_checks);
    CHECK(database::check_command(raftkit::as_bytes(commit), 2));
    CHECK_FALSE(database::check_command(raftkit::as_bytes(commit), 3));
}

TEST_CASE("a dump may use unistr() under the rules of 0.4") {
    const folder place("unistr");
    member node(place.path);
    const auto dump_of = [](const std::string& text) {
        return "BEGIN; CREATE TABLE t(a); INSERT INTO t VALUES(unistr('" + text + "')); COMMIT;";
    };
    CHECK(upload(node, dump_of(R"(a\u000ab\\u)"), 100, then_in_0_4) == "{}");
    CHECK(mentions(rows(*node.machine, "SELECT hex(a) FROM t"), "610A625C75"));
    for (const char* malformed : {R"(\)", R"(\u00)", R"(\u00zz)"})
        CHECK(mentions(upload(node, dump_of(malformed), 100, then_in_0_4), "the dump fails"));
    CHECK(mentions(upload(node, dump_of("a"), 100, then), "error"));
}

TEST_CASE("a deep full-text search is rejected, and an entry of 0.3 keeps its result") {
    const folder place("long-search");
    member node(place.path);
    node.request("CREATE VIRTUAL TABLE docs USING fts5(body)", "INSERT INTO docs VALUES('apple')",
                 "CREATE VIRTUAL TABLE terms USING fts5vocab(docs, row)");
    const std::string deep =
        "SELECT * FROM docs('apple' || replace(hex(zeroblob(200000)), '00', ' NOT a'))";
    CHECK(mentions(node.entry(entry_of_request(then_in_0_4, list_of(deep))), "too large"));
    CHECK(mentions(rows(*node.machine, deep), "too large"));
    const std::string dump = "BEGIN; CREATE VIRTUAL TABLE docs USING fts5(a);" + deep + "; COMMIT;";
    CHECK(mentions(upload(node, dump, 100, then_in_0_4), "too large"));
    CHECK(mentions(node.request("SELECT * FROM docs(printf('%99999s', 'apple'))"), "apple"));
    CHECK(mentions(rows(*node.machine, "SELECT * FROM docs(printf('%65536s', 'apple'))"), "apple"));
    CHECK(mentions(rows(*node.machine, "SELECT term FROM terms"), "apple"));
}

TEST_CASE(
    "a write that needs too much memory is rolled back, and an entry of 0.3 keeps its result") {
    const folder place("memory");
    member node(place.path);
    node.request("CREATE TABLE t(a)", "INSERT INTO t VALUES(zeroblob(15000000))");
    std::string wide = "SELECT length(max(a";
    for (int copy = 0; copy < 20; ++copy) wide += ", a || " + std::to_string(copy);
    wide += ")) FROM t";
    const std::string statements = list_of("INSERT INTO t VALUES(1)", wide);
    for (const request_flags flags : {request_flags::none, request_flags::independent})
        CHECK(mentions(node.entry(entry_of_request(then_in_0_4, statements, flags)), "256 MiB"));
    CHECK(value_of(node, "SELECT count(*) FROM t") == 1);
    CHECK(succeeded(node.request(wide)));
}

TEST_CASE("a JSON aggregate fails only if its result exceeds the limit for one value") {
    const folder place("aggregate");
    member node(place.path);
    node.request(
        "CREATE TABLE t AS SELECT printf('%9000000d', value) AS a FROM json_each('[1,2,3]')");
    CHECK(mentions(node.request("SELECT length(json_group_array(a)) FROM t"), "too large"));
    CHECK(mentions(node.request("SELECT length(json_group_array(a) OVER "
                                "(ROWS BETWEEN 1 FOLLOWING AND 1 FOLLOWING)) FROM t"),
                   "[[9000004],[9000004],[2]]"));
}

TEST_CASE("a write may not call fts5_locale(), whose result is random") {
    std::string body = list_of("SELECT FTS5_LOCALE ('de', 'a')");
    CHECK(mentions(admit_statements(body, statement_use::write), "can differ between nodes"));
    CHECK(admit_statements(body, statement_use::query).empty());
}

// The header of a loaded file can ask for a cache whose hash table is a large block.
TEST_CASE("a write is not charged for the page cache, which is empty on a restarted node") {
    const auto db = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    REQUIRE(db);
    REQUIRE(db->run("PRAGMA page_size = 512; CREATE TABLE t(a)"));
    const replay scope(*db, then_in_0_4, sql_rules::of_0_3);
    for (int row = 0; row < 100; ++row) REQUIRE(db->run("INSERT INTO t VALUES(zeroblob(50000))"));
    CHECK(replay::memory().peak_bytes() < 100'000);
    // The cache of a temporary result belongs to the write.
    REQUIRE(db->run("SELECT count(DISTINCT a || rowid) FROM t"));
    CHECK(replay::memory().peak_bytes() > 1'000'000);
}
