// The state machine of sqlited: a SQLite file that log entries change, in the same way everywhere.

#include <set>

#include "member.hpp"
#include "support/conform_checks.hpp"

using namespace sqlited;
using namespace sqlited::testing;

TEST_CASE("the database is a state machine, as the kit's suite wants it") {
    struct places {
        folder all{"conform"};
        int count = 0;
        database fresh() {
            auto made = database::open(all.path + "/" + std::to_string(++count));
            REQUIRE(made);
            return std::move(*made);
        }
        std::vector<std::byte> command(u64 n) {
            const std::string json = list_of(
                "CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, a, b)",
                "INSERT OR REPLACE INTO t VALUES(" + std::to_string(n % 40) +
                    ", random(), datetime())",
                n % 7 == 0 ? "DELETE FROM t WHERE id % 5 = 0" : "SELECT count(*) FROM t",
                n % 11 == 0 ? "INSERT INTO t(id) VALUES(1), (1)" : "SELECT changes()");  // fails
            const std::string bytes = entry_of(
                entry_kind::statements, {static_cast<raftkit::i64>(n * 1000), n, 1'000'000}, json);
            const auto span = raftkit::as_bytes(bytes);
            return {span.begin(), span.end()};
        }
        u64 fingerprint(const database& of) {
            const std::string tables = rows(of, "SELECT sql FROM sqlite_schema ORDER BY name");
            const bool empty = tables.find("CREATE TABLE t") == std::string::npos;
            raftkit::digest128_builder digest;
            digest.update(raftkit::as_bytes(empty ? tables : rows(of, "SELECT * FROM t")));
            return digest.finish()[0];
        }
    };
    raftkit::conform::check_state_machine(places{}, conform_support::each_check);
}

TEST_CASE("time and chance are the entry's, whenever and wherever it is applied") {
    const std::string json =
        list_of("CREATE TABLE t(now, day, at DEFAULT CURRENT_TIMESTAMP, number, bytes, row)",
                "INSERT INTO t(now, day, number, bytes, row) VALUES(unixepoch(), date('now'), "
                "random(), randomblob(9), last_insert_rowid())",
                "SELECT now, day, at, random() FROM t");
    folder one("time-1"), other("time-2");
    member here(one.path), there(other.path);
    const std::string said = here.execute_in(then, json);
    CHECK(said.find(R"([1700000000,"2023-11-14","2023-11-14 22:13:20",)") != std::string::npos);
    CHECK(there.execute("SELECT 1") != said);
    CHECK(there.execute_in(then, json) == said);
    CHECK(rows(*here.machine, "SELECT * FROM t") == rows(*there.machine, "SELECT * FROM t"));
    const std::string again = here.execute_in({0, 43, 1'000'000}, list_of("SELECT random()"));
    CHECK(again != here.execute_in({0, 44, 1'000'000}, list_of("SELECT random()")));
}

TEST_CASE("defaults and triggers may leave something to chance") {
    folder place("chance");
    member here(place.path);
    here.execute("CREATE TABLE t(a, b DEFAULT (random()), c DEFAULT (hex(randomblob(4))))",
                 "CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET a = random(); END");
    CHECK(here.execute("INSERT INTO t(a) VALUES(1)").starts_with("{\"results\""));
    CHECK(rows(*here.machine, "SELECT typeof(a), typeof(b), length(c) FROM t")
              .find(R"([["integer","integer",8]])") != std::string::npos);
}

TEST_CASE("what differs between nodes is refused, in words, and leaves no trace") {
    folder place("refused");
    member here(place.path);
    here.execute("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a)");
    for (const std::string sql :
         {"SELECT total_changes()", "SELECT sqlite_version()", "PRAGMA foreign_keys = OFF",
          "ATTACH 'other' AS o", "CREATE TEMP TABLE x(a)", "COMMIT", "SAVEPOINT s", "VACUUM",
          "CREATE VIRTUAL TABLE v USING fts5(a)", "SELECT run FROM sqlite_stmt",
          "DROP TABLE raftkit_position", "UPDATE raftkit_position SET at_index = 9",
          "UPDATE sqlite_sequence SET seq = 1", "INSERT INTO t VALUES(9223372036854775807, 1)",
          "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n) SELECT max(k) FROM n"}) {
        CAPTURE(sql);
        const std::string json = list_of("INSERT INTO t(a) VALUES(1)", sql);
        CHECK(here.execute_in({0, 0, 1'000'000}, json).starts_with("{\"error\":"));
        CHECK(rows(*here.machine, "SELECT count(*) FROM t").find("[[0]]") != std::string::npos);
    }
    CHECK(here.execute("PRAGMA user_version = 7").starts_with("{\"results\""));
}

TEST_CASE("a request is done as a whole or not at all, also when its last check fails") {
    folder place("whole");
    member here(place.path);
    here.execute("CREATE TABLE a(id INTEGER PRIMARY KEY)",
                 "CREATE TABLE b(id REFERENCES a DEFERRABLE INITIALLY DEFERRED)");
    const std::string late = here.execute("INSERT INTO a VALUES(1)", "INSERT INTO b VALUES(2)");
    CHECK(late == R"({"error":"FOREIGN KEY constraint failed"})");
    const std::string early =
        here.execute("INSERT INTO a VALUES(1)", "INSERT OR ROLLBACK INTO a VALUES(1)",
                     "INSERT INTO a VALUES(2)");
    CHECK(early == R"({"error":"UNIQUE constraint failed: a.id","statement":1})");
    CHECK(rows(*here.machine, "SELECT count(*) FROM a").find("[[0]]") != std::string::npos);
}

TEST_CASE("an entry has its effect once, wherever the process died") {
    folder place("once"), crashed("once-crashed");
    member here(place.path);
    here.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(0)");
    for (int k = 0; k < 20; ++k) here.execute("UPDATE t SET a = a + 1");
    // What a killed process leaves: its files as they are, nothing closed.
    fs::copy(place.path, crashed.path,
             fs::copy_options::recursive | fs::copy_options::copy_symlinks |
                 fs::copy_options::overwrite_existing);
    member next(crashed.path);
    CHECK(next.last == here.last);
    CHECK(rows(*next.machine, "SELECT a FROM t").find("[[20]]") != std::string::npos);
}

TEST_CASE("a node stops at an entry of a later version, and does not go on without it") {
    folder place("later");
    member here(place.path);
    here.execute("CREATE TABLE t(a)");
    std::string of_version_2 = entry_of(entry_kind::statements, then, list_of("SELECT 1"));
    of_version_2[0] = 2;
    const std::string of_new_kind = entry_of(entry_kind{99}, then, "");
    for (const std::string& entry : {of_version_2, of_new_kind}) {
        raftkit::reply_sink replies;
        const log_id next{here.last.index.next(), {3}};
        const auto applied = here.machine->apply({next, raftkit::as_bytes(entry)}, replies);
        REQUIRE(!applied);
        CHECK(applied.why().code == raftkit::errc::incompatible);
        CHECK(*here.machine->now()->position() == here.last);
    }
}

TEST_CASE("a restore that fails leaves the state, and its options come back with the next") {
    folder one("restore-1"), other("restore-2");
    member from(one.path), to(other.path);
    from.execute("CREATE TABLE a(id INTEGER PRIMARY KEY)", "CREATE TABLE b(id REFERENCES a)",
                 "INSERT INTO a VALUES(5)");
    to.execute("CREATE TABLE old(a)");
    const auto files = [&] {
        std::set<std::string> names;
        for (const auto& each : fs::directory_iterator(other.path)) {
            const std::string name = each.path().filename().string();
            if (name.ends_with(".sqlite")) names.insert(name);
        }
        return names;
    };
    raftkit::snapshot_meta meta;
    meta.id.at = {{77}, {3}};
    {
        auto writer = to.machine->restore(meta);
        REQUIRE(writer);
        auto block = raftkit::buffer::allocate(page_bytes);
        std::memset(block.data(), 7, page_bytes);
        CHECK(writer->write({1, 0, std::move(block), true, true}).why().code ==
              raftkit::errc::corrupt);
    }
    CHECK(rows(*to.machine, "SELECT count(*) FROM old").find("[[0]]") != std::string::npos);
    CHECK(files() == std::set<std::string>{"state-1.sqlite", "state.sqlite"});
    {
        auto image = from.machine->capture();
        auto writer = to.machine->restore(meta);
        const auto bytes = raftkit::conform::read_image(*image, 1000);
        REQUIRE(writer);
        REQUIRE(raftkit::conform::fill_writer(*writer, *bytes, 700));
        CHECK(rows(*to.machine, "SELECT count(*) FROM old").find("[[0]]") != std::string::npos);
        writer->commit();
        CHECK(rows(*to.machine, "SELECT id FROM a").find("[[5]]") != std::string::npos);
    }
    CHECK(files() == std::set<std::string>{"state-3.sqlite", "state.sqlite"});
    to.last = meta.id.at;
    CHECK(to.execute("INSERT INTO b VALUES(6)").find("FOREIGN KEY") != std::string::npos);
    const auto& writer = to.machine->now()->writer();
    CHECK(*writer.number("SELECT journal_mode = 'wal' FROM pragma_journal_mode") == 1);
    CHECK(*writer.number("PRAGMA foreign_keys") == 1);
    to.start();
    CHECK(to.last == meta.id.at);  // nothing is restored again at the next start
    CHECK(files() == std::set<std::string>{"state-3.sqlite", "state.sqlite"});
}

TEST_CASE("answers count the rows of their own statement, and large numbers keep their sign") {
    folder place("answers");
    member here(place.path);
    CHECK(here.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1), (2)", "DROP TABLE t") ==
          R"({"results":[{"last_insert_id":0,"rows_affected":0},)"
          R"({"last_insert_id":2,"rows_affected":2},{"last_insert_id":2,"rows_affected":0}]})");
    CHECK(here.execute_in(then, "[[\"SELECT ?, ?\", 9223372036854775807, 9223372036854775808]]")
              .find("[[9223372036854775807,9.223372036854776e+18]]") != std::string::npos);
}
