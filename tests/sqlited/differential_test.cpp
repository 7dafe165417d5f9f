// Runs generated SQL against sqlited's state machine and against plain SQLite, and requires the
// same results and the same content. A second replica restarts at random and must agree too.
// SQLITED_SEEDS sets the number of seeds.

#include <sqlited/content_digest.hpp>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include <nlohmann/json.hpp>

#include "member.hpp"
#include "sql_generator.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

using sql_script = sql_generator::script;

connection open_plain_sqlite() {
    auto db = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    REQUIRE(db);
    REQUIRE(db->run("PRAGMA foreign_keys = ON"));
    return std::move(*db);
}

nlohmann::json result_of(const connection& db, const std::string& sql) {
    return nlohmann::json::parse(run_statement(db, sql, 1u << 20, value_format::typed).json);
}

// SQLite defines the counters only after INSERT, UPDATE and DELETE.
nlohmann::json comparable(const std::string& sql, const nlohmann::json& result) {
    const bool changes_rows =
        sql.starts_with("INSERT") || sql.starts_with("UPDATE") || sql.starts_with("DELETE");
    return result.contains("rows_affected") && !changes_rows ? "done" : result;
}

u64 digest_of(const member& node) {
    const auto state = node.machine->now()->pin();
    REQUIRE(state);
    const auto digest = content_digest(state->reader, std::atomic<bool>(false));
    REQUIRE(digest);
    return *digest;
}

struct differential_run {
    folder first{"differential-1"}, second{"differential-2"};
    member node{first.path}, replica{second.path};
    connection plain = open_plain_sqlite();
    int successes = 0, failures = 0;

    nlohmann::json replicate(const sql_script& script, request_flags flags) {
        const std::string entry = entry_of_request(then, nlohmann::json(script).dump(), flags);
        const std::string reply = node.entry(entry);
        REQUIRE(replica.entry(entry) == reply);
        // Each request starts like a new connection.
        sqlite3_set_last_insert_rowid(plain.get(), 0);
        REQUIRE(plain.run("PRAGMA writable_schema = RESET"));
        return nlohmann::json::parse(reply);
    }

    void compare_independent(const sql_script& script) {
        INFO(nlohmann::json(script).dump(1));
        const nlohmann::json reply = replicate(script, request_flags::independent);
        INFO(reply.dump());
        const replicated_settings settings = *effective_settings(node.machine->now()->writer());
        if (!reply.contains("results")) {
            // The documented rejection: a failed RELEASE has left the transaction open.
            REQUIRE(reply["error"].get<std::string>().find("inside a transaction") !=
                    std::string::npos);
            const connection copy = open_plain_sqlite();
            sqlite3_backup* const backup =
                sqlite3_backup_init(copy.get(), "main", plain.get(), "main");
            sqlite3_backup_step(backup, -1);
            REQUIRE(sqlite3_backup_finish(backup) == SQLITE_OK);
            REQUIRE(apply_settings(copy, settings));
            for (const std::string& sql : script) result_of(copy, sql);
            REQUIRE(sqlite3_get_autocommit(copy.get()) == 0);
            return;
        }
        for (std::size_t index = 0; index < script.size(); ++index) {
            const std::string& sql = script[index];
            CAPTURE(sql);
            const nlohmann::json result = result_of(plain, sql);
            REQUIRE(comparable(sql, reply["results"][index]).dump() ==
                    comparable(sql, result).dump());
            ++(result.contains("error") ? failures : successes);
        }
    }

    void compare_atomic(const sql_script& script) {
        INFO(nlohmann::json(script).dump(1));
        const nlohmann::json reply = replicate(script, request_flags::none);
        INFO(reply.dump());
        REQUIRE(plain.run("BEGIN"));
        for (std::size_t index = 0; index <= script.size(); ++index) {
            const std::string sql = index < script.size() ? script[index] : "COMMIT";
            CAPTURE(sql);
            const nlohmann::json result = result_of(plain, sql);
            if (result.contains("error")) {
                REQUIRE(reply.value("error", "") == result.value("error", ""));
                REQUIRE(reply.value("statement", script.size()) == index);
                (void)plain.run("ROLLBACK");  // ON CONFLICT ROLLBACK may have done so already.
                // Unlike SQLite, sqlited also rolls back the settings.
                REQUIRE(apply_settings(plain, *node.machine->now()->settings()));
                return;
            }
            if (index == script.size() || !reply.contains("results")) continue;
            REQUIRE(comparable(sql, reply["results"][index]).dump() ==
                    comparable(sql, result).dump());
        }
        REQUIRE(reply.contains("results"));
    }

    // This goes through the connection and the rules of /db/query.
    void compare_content() const {
        const auto reader = node.machine->now()->reader();
        REQUIRE(reader);
        REQUIRE(mirror_settings(*reader, true));
        allow_reading_only(*reader);
        for (const std::string sql :
             {"SELECT sql FROM sqlite_schema WHERE name NOT LIKE 'raftkit%' ORDER BY name",
              "SELECT * FROM t1 ORDER BY id", "SELECT * FROM t2 ORDER BY id",
              "SELECT * FROM t3 ORDER BY id", "SELECT * FROM sqlite_sequence ORDER BY name",
              "SELECT rowid, * FROM search('red OR blue')", "SELECT * FROM boxes ORDER BY id",
              "SELECT count(*) FROM t1, json_each('[1, 2]')", "PRAGMA table_xinfo(t1)",
              "PRAGMA foreign_keys", "PRAGMA recursive_triggers", "PRAGMA user_version"}) {
            CAPTURE(sql);
            REQUIRE(result_of(*reader, sql).dump() == result_of(plain, sql).dump());
        }
    }
};

}  // namespace

TEST_CASE("generated SQL has the same results in sqlited as in plain SQLite") {
    const char* const wanted = std::getenv("SQLITED_SEEDS");
    const u64 seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 10;
    for (u64 seed = 1; seed <= seeds; ++seed) {
        CAPTURE(seed);
        sql_generator generate(seed);
        differential_run run;
        run.compare_atomic({"CREATE VIRTUAL TABLE search USING fts5(body)",
                            "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)"});
        for (int table = 0; table < 6; ++table) run.compare_independent(generate.table());
        for (int request = 0; request < 60; ++request) {
            CAPTURE(request);
            if (generate.one_in(10)) run.replica.start();
            if (generate.one_in(40)) {
                run.compare_independent({"VACUUM"});
            } else if (generate.one_in(20)) {
                run.compare_independent(generate.rebuild());
            } else if (generate.one_in(3)) {
                run.compare_atomic(generate.statements());
            } else {
                run.compare_independent(generate.one_in(3) ? generate.transaction()
                                                           : generate.statements());
            }
            run.compare_content();
        }
        CHECK(digest_of(run.node) == digest_of(run.replica));
        CHECK(run.successes > run.failures / 2);
    }
}

TEST_CASE("SQL that only plain SQLite accepts is rejected with a reason that the manual lists") {
    std::stringstream manual;
    manual << std::ifstream(RAFTKIT_SOURCE_DIRECTORY "/include/raftkit/docs/servers/sqlited.md")
                  .rdbuf();
    const std::pair<std::string, std::string> rejected[] = {
        {"CREATE TEMP TABLE x(a)", "temporary tables are not replicated"},
        {"ATTACH ':memory:' AS x", "other files are not replicated"},
        {"PRAGMA cache_size = 10", "this pragma is not replicated"},
        {"PRAGMA optimize", "this pragma is not replicated"},
        {"SELECT sqlite_version()", "can differ between nodes"},
        {"SELECT count(*) FROM Sqlite_Stmt", "can differ between nodes"},
        {"CREATE VIRTUAL TABLE x USING fts4(a)", "only the virtual tables"},
        {"INSERT INTO t(rowid) VALUES(9223372036854775807)", "row ids at random"},
        {"CREATE TABLE raftkit_x(a)", "reserved for sqlited"},
        {"CREATE INDEX i ON t(json_quote(a))", "an index cannot depend on"},
        {"BEGIN", "cannot span requests"}};
    for (const auto& [sql, reason] : rejected) {
        CAPTURE(sql);
        differential_run run;
        run.compare_atomic({"CREATE TABLE t(a)"});
        if (!run.plain.run(sql)) continue;  // This SQLite was built without the feature.
        CHECK(run.node.request(sql).find(reason) != std::string::npos);
        CHECK(manual.str().find(reason) != std::string::npos);
    }
}
