// Databases that clients load: whole and sound, and nothing in them that parts or stops the nodes.

#include <fstream>
#include <functional>
#include <sstream>

#include <raftkit/io/clock.hpp>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

constexpr std::size_t piece = 3000, none = ~std::size_t{0};

// With SQLite 3.46 or later, a load under the rules of an earlier release always fails.
bool loads_by_0_2() { return sqlite3_libversion_number() < 3'046'000; }

std::string last_entry_of_load(u64 id, u64 bytes) {
    return loads_by_0_2() ? entry_of_end(id, bytes) : entry_of_commit(then_in_0_4, id, bytes);
}

std::string load(member& to, u64 id, const std::string& what, std::size_t left_out = none) {
    for (std::size_t at = 0; at < what.size(); at += piece) {
        if (at / piece != left_out) to.entry(entry_of_piece(id, at, what.substr(at, piece)));
    }
    return to.entry(last_entry_of_load(id, what.size()));
}

// What the SQLite of somebody else makes of it.
std::string file_with(const std::string& sql) {
    const folder place("load-made");
    const std::string path = place.path + "/made.sqlite";
    {
        const auto made = connection::open(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE);
        REQUIRE(made);
        REQUIRE(made->run(sql));
    }
    std::stringstream bytes;
    bytes << std::ifstream(path, std::ios::binary).rdbuf();
    return bytes.str();
}

std::string with_byte(std::string file, std::size_t at, char value) {
    file[at] = value;
    return file;
}

}  // namespace

TEST_CASE("a database is loaded through the log, whole and sound, or not") {
    folder one("load-1"), other("load-2");
    member from(one.path), to(other.path);
    from.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES('loaded')");
    auto image = from.machine->capture();
    REQUIRE(image);
    const auto bytes = file_of(*image);
    const std::string file(raftkit::as_text(bytes));
    to.execute("CREATE TABLE old(a)");
    CHECK(load(to, 1, file, 1).find("the upload is incomplete") != std::string::npos);
    CHECK(load(to, 2, std::string(9000, 'x')).find("not a usable SQLite database") !=
          std::string::npos);
    CHECK(to.entry(entry_of_end(3, 0)).find("not a usable SQLite database") != std::string::npos);
    CHECK(rows(*to.machine, "SELECT count(*) FROM old").find("[[0]]") != std::string::npos);
    CHECK(load(to, 4, file) == "{}");
    CHECK(rows(*to.machine, "SELECT a FROM t").find("loaded") != std::string::npos);
    CHECK(*to.machine->now()->position() == to.last);
    to.start();
    CHECK(rows(*to.machine, "SELECT a FROM t").find("loaded") != std::string::npos);
}

TEST_CASE("a file that would stop the nodes or part them is refused, and they go on") {
    const std::string sound = file_with(
        "CREATE TABLE t(a); INSERT INTO t VALUES(1); CREATE VIEW pragma_table_xinfo AS SELECT 1");
    const std::string without_row_in_index = [] {
        const std::string sql =
            "CREATE VIEW pragma_integrity_check AS SELECT 'ok' AS integrity_check;"
            "CREATE TABLE t(a); CREATE INDEX i ON t(a); INSERT INTO t VALUES(1);"
            "PRAGMA writable_schema = ON;"
            "UPDATE sqlite_schema SET sql = 'CREATE INDEX i ON t(a) WHERE a > 5' WHERE name = 'i';"
            "PRAGMA writable_schema = RESET; INSERT INTO t VALUES(2);"
            "PRAGMA writable_schema = ON;"
            "UPDATE sqlite_schema SET sql = 'CREATE INDEX i ON t(a)' WHERE name = 'i'";
        return file_with(sql);
    }();
    const std::pair<const char*, std::string> refused[] = {
        {"written by a later SQLite", with_byte(sound, 18, 3)},
        {"for a later SQLite alone", with_byte(sound, 19, 3)},
        {"a schema of a later format", with_byte(sound, 47, 9)},
        {"a view with a name of ours", file_with("CREATE VIEW raftkit_position AS SELECT 1")},
        {"another view", file_with("CREATE VIEW RAFTKIT_LOAD AS SELECT 1")},
        {"a trigger on a table of ours",
         file_with("CREATE TABLE raftkit_position(at_index INTEGER, at_term INTEGER);"
                   "CREATE TRIGGER g AFTER UPDATE ON raftkit_position BEGIN "
                   "SELECT raise(FAIL, 'no'); END")},
        {"a trigger without an end on a table of ours",
         file_with("CREATE TABLE raftkit_position(at_index INTEGER, at_term INTEGER);"
                   "INSERT INTO raftkit_position VALUES(0, 0);"
                   "CREATE TRIGGER g AFTER UPDATE ON raftkit_position BEGIN "
                   "SELECT max(k) FROM (WITH RECURSIVE n(k) AS "
                   "(SELECT 1 UNION ALL SELECT k + 1 FROM n) SELECT k FROM n); END")},
        {"a key that points at a table of ours",
         file_with("CREATE TABLE t(a REFERENCES raftkit_position(at_index))")},
        {"an index without a row, and a view that says it is sound", without_row_in_index},
        {"a virtual table", file_with("CREATE VIRTUAL TABLE v USING fts5(a)")},
        {"the largest row id, whose successors are random",
         file_with("CREATE TABLE t(a); INSERT INTO t(rowid) VALUES(9223372036854775807)")},
        {"the same behind other names",
         file_with("CREATE TABLE t(rowid, oid); INSERT INTO t(_rowid_) "
                   "VALUES(9223372036854775807)")},
        {"row ids that nobody can see", file_with("CREATE TABLE t(rowid, oid, _rowid_)")},
        {"the largest row id behind the names of pragmas",
         file_with("CREATE TABLE t(a); INSERT INTO t(rowid) VALUES(9223372036854775807);"
                   "CREATE VIEW pragma_table_list AS SELECT 'main' AS schema, 'table' AS type, "
                   "'t' AS name, 1 AS wr")},
    };
    folder place("load-refused");
    member here(place.path);
    here.execute("CREATE TABLE old(a)");
    u64 id = 1;
    // What runs without a limit must not hold up the test, too.
    here.machine->break_off_at(raftkit::monotonic_now() + raftkit::seconds(60));
    for (const auto& [what, file] : refused) {
        if (!loads_by_0_2() && what == std::string_view("a virtual table")) continue;
        CAPTURE(what);
        const std::string said = load(here, ++id, file);
        CAPTURE(said);
        CHECK(said.starts_with("{\"error\":"));
        CHECK(here.execute("INSERT INTO old VALUES(1)").starts_with("{\"results\""));
    }
    CHECK(load(here, ++id, sound) == "{}");
    here.start();
    CHECK(rows(*here.machine, "SELECT a FROM t").find("[[1]]") != std::string::npos);
}

TEST_CASE("a loaded table may have used up its ids: its next row is refused, everywhere") {
    folder place("load-ids");
    member here(place.path);
    const std::string full = file_with(
        "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a); INSERT INTO t(a) VALUES(1);"
        "UPDATE sqlite_sequence SET seq = 9223372036854775807");
    CHECK(load(here, 1, full) == "{}");
    CHECK(here.execute("INSERT INTO t(a) VALUES(2)").starts_with("{\"error\":"));
    CHECK(here.execute("INSERT INTO t(id, a) VALUES(2, 2)").starts_with("{\"results\""));
}

TEST_CASE("functions that differ between nodes also fail in the checks of a loaded table") {
    folder place("load-functions");
    member here(place.path);
    CHECK(load(here, 1, file_with("CREATE TABLE t(a CHECK(total_changes() >= 0))")) == "{}");
    CHECK(here.execute("INSERT INTO t VALUES(1)").find("result can differ between nodes") !=
          std::string::npos);
}

TEST_CASE("a node that stops breaks off the check of a loaded file, and does it when it is back") {
    const std::string many_rows =
        "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n WHERE k < 5000) "
        "SELECT k FROM n";
    for (const std::string& content : {many_rows, std::string("SELECT zeroblob(3000000)")}) {
        CAPTURE(content);
        folder place("load-broken-off");
        member here(place.path);
        here.execute("CREATE TABLE old(a)");
        const std::string file = file_with("CREATE TABLE t(a); INSERT INTO t " + content);
        here.entry(entry_of_piece(1, 0, file));
        const std::string end = last_entry_of_load(1, file.size());
        here.machine->break_off_at({});
        raftkit::reply_sink replies;
        const log_id next{here.last.index.next(), {3}};
        const auto applied = here.machine->apply({next, raftkit::as_bytes(end)}, replies);
        REQUIRE(!applied);
        CHECK(applied.why().code == raftkit::errc::stopped);
        here.start();
        CHECK(rows(*here.machine, "SELECT count(*) FROM old").find("[[0]]") != std::string::npos);
        CHECK(here.entry(end) == "{}");
        CHECK(rows(*here.machine, "SELECT count(*) > 0 FROM t").find("[[1]]") != std::string::npos);
    }
}

TEST_CASE("a load leaves nothing of its pieces, also one that nobody ends") {
    folder place("load-left");
    member here(place.path);
    const std::string pieces = "SELECT count(*) FROM sqlite_schema WHERE name = 'raftkit_load'";
    const std::string sound = file_with("CREATE TABLE t(a)");
    here.entry(entry_of_piece(1, 0, sound.substr(0, piece)));
    here.entry(entry_of_end(2, 0));  // of another one, which was given up
    CHECK(rows(*here.machine, pieces).find("[[1]]") != std::string::npos);
    here.entry(entry_of_end(1, 0));
    CHECK(rows(*here.machine, pieces).find("[[0]]") != std::string::npos);
    here.entry(entry_of_piece(3, 0, sound.substr(0, piece)));
    auto image = here.machine->capture();
    REQUIRE(image);
    const auto bytes = file_of(*image);
    CHECK(load(here, 4, std::string(raftkit::as_text(bytes))) == "{}");
    CHECK(rows(*here.machine, pieces).find("[[0]]") != std::string::npos);
}
