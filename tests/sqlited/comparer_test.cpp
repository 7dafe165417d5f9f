// Tests the digest of a database's content, and how members compare their digests at the same log
// index.

#include <sqlited/comparer.hpp>
#include <sqlited/content_digest.hpp>

#include <map>
#include <set>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

constexpr const char* sample_sql =
    "CREATE TABLE t(a, b, c AS (a || b));"
    "CREATE INDEX i ON t(b, a);"
    "INSERT INTO t VALUES (1, 'x'), ('a', 'bc'), (0.5, x'00'), (NULL, '');"
    "CREATE TABLE \"it\"\"s\"(k PRIMARY KEY, v) WITHOUT ROWID;"
    "INSERT INTO \"it\"\"s\" VALUES (1, 2);"
    "CREATE TABLE hidden(rowid, OID);"
    "INSERT INTO hidden VALUES (1, 1);"
    "CREATE TABLE pragma_table_list(id INTEGER PRIMARY KEY AUTOINCREMENT);"
    "INSERT INTO pragma_table_list DEFAULT VALUES;";

connection database_after(const std::string& sql) {
    auto opened = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    REQUIRE(opened);
    REQUIRE(opened->run(sql));
    return std::move(*opened);
}

u64 digest_of(const connection& reader) {
    const auto digest = content_digest(reader, false);
    REQUIRE(digest);
    return *digest;
}

// A member together with everything that its comparer has reported.
class comparing_member : public member {
public:
    explicit comparing_member(const folder& place) : member(place.path) {
        machine->compare_with(comparer_);
    }
    comparison wait_for_scan(u64 id) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [&] { return reports_[id].scan_finished(); });
        return reports_[id];
    }

private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::map<u64, comparison> reports_;
    comparer comparer_{[this](const comparison& now) {
        const std::lock_guard lock(mutex_);
        reports_[now.id] = now;
        changed_.notify_all();
    }};
};

}  // namespace

TEST_CASE("every change of content changes the digest") {
    std::set<u64> digests{digest_of(database_after(sample_sql))};
    for (const std::string change :
         {"UPDATE t SET a = '1' WHERE a = 1", "UPDATE t SET a = 1.0 WHERE a = 1",
          "UPDATE t SET a = 0.25 WHERE a = 0.5", "UPDATE t SET a = 'ab', b = 'c' WHERE a = 'a'",
          "UPDATE t SET b = NULL WHERE b = ''", "UPDATE t SET b = x'' WHERE b = ''",
          "UPDATE t SET b = x'01' WHERE a = 0.5", "UPDATE t SET rowid = 9 WHERE a = 1",
          "DELETE FROM t WHERE a = 1", "INSERT INTO t VALUES (1, 'x')",
          "UPDATE \"it\"\"s\" SET v = 3", "UPDATE hidden SET _rowid_ = 2",
          "UPDATE sqlite_sequence SET seq = 7", "DROP INDEX i",
          "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END", "ANALYZE",
          "PRAGMA user_version = 1", "PRAGMA application_id = 1"}) {
        CAPTURE(change);
        CHECK(digests.insert(digest_of(database_after(sample_sql + change))).second);
    }
}

TEST_CASE("equal content has the same digest in a different page layout") {
    const connection compact = database_after(sample_sql);
    const connection scattered = database_after(
        std::string("PRAGMA page_size = 512; CREATE TABLE gone AS SELECT zeroblob(9000);") +
        sample_sql + "DROP TABLE gone; DROP INDEX i; CREATE INDEX i ON t(b, a)");
    const char* root = "SELECT rootpage FROM sqlite_schema WHERE name = 't'";
    REQUIRE(*compact.number(root) != *scattered.number(root));
    CHECK(digest_of(compact) == digest_of(scattered));
}

TEST_CASE("a table with the maximum number of columns has a digest") {
    std::string table = "CREATE TABLE t(c0";
    for (int column = 1; column < 2000; ++column) table += ", c" + std::to_string(column);
    CHECK(digest_of(database_after(table + "); INSERT INTO t(c1999) VALUES (1)")) !=
          digest_of(database_after(table + "); INSERT INTO t(c1999) VALUES (2)")));
}

TEST_CASE("a cancelled scan yields no digest") {
    const auto digest = content_digest(database_after(sample_sql), true);
    REQUIRE(!digest);
    CHECK(digest.why().code == raftkit::errc::stopped);
}

TEST_CASE("a scan sees the state at its mark while later writes are applied") {
    folder place("compare-writes");
    comparing_member here(place);
    here.execute(
        "CREATE TABLE big AS WITH RECURSIVE n(k) AS "
        "(SELECT 1 UNION ALL SELECT k + 1 FROM n WHERE k < 20000) SELECT k FROM n");
    const u64 before = digest_of(*here.machine->now()->reader());
    here.entry(mark_entry(1));
    // Pin the current database state, to simulate a digest scan that starts only after later
    // writes.
    const auto pinned = here.machine->now()->pin();
    REQUIRE(pinned);
    here.execute("DELETE FROM big WHERE rowid = 20000");
    CHECK(here.wait_for_scan(1).digest == before);
    CHECK(digest_of(pinned->reader) == before);
    CHECK(digest_of(*here.machine->now()->reader()) != before);
}

TEST_CASE("a member compares only with the claim for its newest mark") {
    folder place("compare-claims");
    comparing_member here(place);
    for (u64 id = 1; id <= 20; ++id) here.entry(mark_entry(id));
    // Each of these scans either finishes or is superseded by a newer one.
    for (u64 id = 1; id < 20; ++id) here.wait_for_scan(id);
    const comparison mine = here.wait_for_scan(20);
    REQUIRE(mine.digest);
    here.entry(claim_entry({mine.at.value - 1}, *mine.digest + 1, {2}));
    CHECK(!here.wait_for_scan(20).leader_digest);
    here.entry(claim_entry(mine.at, *mine.digest + 1, {2}));
    CHECK(here.wait_for_scan(20).differs());
}

TEST_CASE("marks and claims are empty statements to a release that ignores their header byte") {
    folder place("compare-old");
    member here(place.path);
    for (std::string entry : {mark_entry(~u64{0}), claim_entry({1}, ~u64{0}, {2})}) {
        entry[2] = 0;
        CHECK(here.entry(entry) == R"({"results":[{}]})");
    }
}
