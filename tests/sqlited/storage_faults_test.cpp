// A corrupt database file, and a full disk.

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>

#include <sqlited/writer_files.hpp>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;
using raftkit::errc;

namespace {

constexpr std::size_t leaf_offset = std::size_t{20} * page_bytes;

void fill_table(member& node) {
    node.request("CREATE TABLE t(a)",
                 "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n WHERE k < 500) "
                 "INSERT INTO t SELECT randomblob(400) FROM n");
}

// While it lives, every write of SQLite fails with ENOSPC or EDQUOT.
struct full_disk {
    explicit full_disk(int number = ENOSPC) {
        failure = number;
        replace_writes(reinterpret_cast<sqlite3_syscall_ptr>(&fail));
    }
    ~full_disk() { replace_writes(nullptr); }

    static ssize_t fail(int, const void*, std::size_t, off_t) {
        errno = failure;
        return -1;
    }
    static void replace_writes(sqlite3_syscall_ptr with) {
        sqlite3_vfs* vfs = sqlite3_vfs_find("unix");
        for (const char* name : {"pwrite", "pwrite64"}) vfs->xSetSystemCall(vfs, name, with);
    }
    static inline int failure = 0;
};

// While it lives, the read with the given number fails with EIO.
struct failing_read {
    explicit failing_read(int number) {
        reads_left = number;
        replace_reads(reinterpret_cast<sqlite3_syscall_ptr>(&read));
    }
    ~failing_read() { replace_reads(nullptr); }

    static ssize_t read(int file, void* into, std::size_t bytes, off_t offset) {
        if (--reads_left != 0) return ::pread(file, into, bytes, offset);
        errno = EIO;
        return -1;
    }
    static void replace_reads(sqlite3_syscall_ptr with) {
        sqlite3_vfs* vfs = sqlite3_vfs_find("unix");
        for (const char* name : {"pread", "pread64"}) vfs->xSetSystemCall(vfs, name, with);
    }
    static inline int reads_left = 0;
};

// While it lives, files can be opened only for reading.
struct failing_open {
    failing_open() { replace_open(reinterpret_cast<sqlite3_syscall_ptr>(&open)); }
    ~failing_open() { replace_open(nullptr); }

    static int open(const char* path, int flags, int mode) {
        if ((flags & O_ACCMODE) == O_RDONLY) return ::open(path, flags, mode);
        errno = ENFILE;
        return -1;
    }
    static void replace_open(sqlite3_syscall_ptr with) {
        sqlite3_vfs* vfs = sqlite3_vfs_find("unix");
        vfs->xSetSystemCall(vfs, "open", with);
    }
};

// The quoted word is a string until a column has that name, which changes the index's condition.
constexpr const char* partial_index = R"(CREATE INDEX i ON t(a) WHERE s <> \"gone\")";
constexpr const char* add_column = "ALTER TABLE t ADD gone DEFAULT 'here'";

}  // namespace

TEST_CASE("a corrupt database yields no snapshot, and is reported with its path") {
    folder place("corrupt");
    member node(place.path);
    fill_table(node);
    node.machine.reset();
    const std::string path = place.path + "/state.sqlite";
    std::fstream(path).seekp(leaf_offset) << std::string(512, '\0');
    node.start();
    SUBCASE("found by a snapshot") {
        auto image = node.machine->capture();
        REQUIRE(image);
        CHECK(!raftkit::conform::read_image(*image, 1000));
    }
    SUBCASE("found after a query") { node.machine->verify(); }
    const raftkit::error why = node.machine->check_storage().why();
    REQUIRE(why.code == errc::corrupt);
    CHECK(path == why.where);
    CHECK(!node.machine->capture());
}

TEST_CASE("a snapshot of a corrupt database is not restored") {
    folder place("corrupt-snapshot");
    member node(place.path);
    fill_table(node);
    auto image = node.machine->capture();
    REQUIRE(image);
    auto sections = raftkit::conform::read_image(*image, 1000);
    REQUIRE(sections);
    std::fill_n(&sections->at(0).at(leaf_offset), 512, std::byte{0});
    auto writer = node.machine->restore({});
    REQUIRE(writer);
    CHECK(!raftkit::conform::fill_writer(*writer, *sections, 700));
    CHECK(node.machine->check_storage());
}

TEST_CASE("inconsistencies that SQL can cause do not count as corruption") {
    for (const std::string& sql : {
             list_of("CREATE TABLE t(a CHECK (a OR last_insert_rowid()))",
                     "INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(0)"),
             list_of("CREATE TABLE t(a)", "INSERT INTO t VALUES('{')",
                     "ALTER TABLE t ADD b TEXT AS (json(a))"),
             list_of("CREATE TABLE t(a, b AS (hex(zeroblob(a))) NOT NULL)",
                     "INSERT INTO t VALUES(100000)"),
             list_of("CREATE VIRTUAL TABLE t USING fts5(a, content='')",
                     "INSERT INTO t VALUES('x y')",
                     "INSERT INTO t(t, rowid, a) VALUES('delete', 1, 'z')"),
         }) {
        folder place("inconsistent");
        member node(place.path);
        const std::string reply = node.entry(entry_of_request(then, sql));
        CHECK_MESSAGE(reply.starts_with(R"({"results")"), reply);
        auto image = node.machine->capture();
        REQUIRE(image);
        CHECK(raftkit::conform::read_image(*image, 1000));
        CHECK(node.machine->check_storage());
    }
}

TEST_CASE("a database reports a shortage before its disk is full, and frees its WAL") {
    folder place("shortage");
    auto opened = database::open(place.path, u64{1} << 62);
    REQUIRE(opened);
    const std::string wal = opened->now()->path() + "-wal";
    REQUIRE(opened->now()->writer().run("CREATE TABLE t(a)"));
    REQUIRE(std::filesystem::file_size(wal) > 0);
    CHECK(opened->check_storage().why().code == errc::no_space);
    CHECK(std::filesystem::file_size(wal) == 0);
}

TEST_CASE("an entry that finds the disk full waits, and takes effect once") {
    folder place("full");
    member node(place.path);
    fill_table(node);
    std::optional<full_disk> full(std::in_place);
    node.machine->warn_with([&](const std::string&) { full.reset(); });
    const char* const insert = "INSERT INTO t VALUES(1)";
    SUBCASE("entry of 0.2") { node.execute(insert); }
    SUBCASE("entry of 0.3") { node.request(insert); }
    SUBCASE("a quota") {
        full.emplace(EDQUOT);
        node.request(insert);
    }
    SUBCASE("VACUUM") {
        node.request("VACUUM");
        node.request(insert);
    }
    CHECK(!full);
    CHECK(*node.machine->now()->writer().number("SELECT count(*) FROM t") == 501);
}

TEST_CASE("a read error fails an entry even if SQLite reports it as an error in the SQL") {
    folder place("masked");
    member node(place.path);
    node.request("CREATE TABLE u(a)", "CREATE VIRTUAL TABLE f USING fts5(v)",
                 "CREATE VIEW w AS SELECT * FROM f");
    const std::string entry = entry_of_request(then, list_of("ALTER TABLE u RENAME TO renamed"));
    const log_id at{node.last.index.next(), node.last.term};
    int failures = 0;
    for (; node.start(), node.last.index < at.index; ++failures) {
        REQUIRE(failures < 1000);
        const failing_read fault(failures + 1);
        raftkit::reply_sink replies;
        if (node.machine->apply({at, raftkit::as_bytes(entry)}, replies)) break;
    }
    CHECK(failures > 0);
    CHECK(*node.machine->now()->writer().has_table("renamed"));
}

TEST_CASE("a failure to grow the index of SQLite's WAL also blocks the entry's writes") {
    folder place("index");
    member node(place.path);
    const connection& writer = node.machine->now()->writer();
    sqlite3_file* file = nullptr;
    REQUIRE(sqlite3_file_control(writer.get(), "main", SQLITE_FCNTL_FILE_POINTER, &file) ==
            SQLITE_OK);
    io_failure_latch failure;
    {
        const full_disk full;
        volatile void* region = nullptr;
        CHECK(file->pMethods->xShmMap(file, 8, 32 << 10, 1, &region) == SQLITE_IOERR_SHMSIZE);
    }
    CHECK(failure.code() == SQLITE_IOERR_SHMSIZE);
    CHECK(!writer.run("CREATE TABLE t(a)"));
}

TEST_CASE("the writer does not fall back to a read-only file") {
    folder place("read-only");
    member node(place.path);
    io_failure_latch failure;
    const failing_open fault;
    CHECK(!connection::open(node.machine->now()->path(), SQLITE_OPEN_READWRITE, writer_files()));
    CHECK(failure.code() == SQLITE_CANTOPEN);
}

TEST_CASE("an index that SQL has made inconsistent does not stop a node") {
    folder place("stale-index");
    member node(place.path);
    bool is_of_0_2 = false;
    SUBCASE("entries of 0.2") { is_of_0_2 = true; }
    SUBCASE("entries of 0.3") {}
    const auto succeeds = [&](const auto&... sql) {
        return (is_of_0_2 ? node.execute(sql...) : node.request(sql...))
            .starts_with(R"({"results")");
    };
    const auto count = [&] {
        return *node.machine->now()->writer().number("SELECT count(s) FROM t");
    };
    int warnings = 0;
    node.machine->warn_with([&](const std::string&) { ++warnings; });
    REQUIRE(succeeds("CREATE TABLE t(a, s)", partial_index, "INSERT INTO t VALUES(1, 'gone')"));
    // A request that causes the inconsistency itself is rolled back.
    CHECK(!succeeds(add_column, "DELETE FROM t WHERE a = 1"));
    CHECK(count() == 1);
    REQUIRE(succeeds(add_column));
    CHECK(succeeds("INSERT INTO t(a, s) VALUES(2, '')", "DELETE FROM t WHERE a = 1"));
    CHECK(count() == 1);
    CHECK(warnings == 2);
    CHECK(node.machine->check_storage());
}

TEST_CASE("rows that SQL has stored against their index do not stop a node") {
    for (const bool is_of_0_2 : {true, false}) {
        for (const char* index : {
                 R"(CREATE UNIQUE INDEX i ON t(a) WHERE s <> \"gone\")",
                 R"(CREATE UNIQUE INDEX i ON t(nullif(s, \"gone\")))",
                 "CREATE UNIQUE INDEX i ON t(g)",
                 "CREATE UNIQUE INDEX i ON t(a, b)",
             }) {
            CAPTURE(is_of_0_2);
            CAPTURE(std::string(index));
            folder place("unfit-rows");
            member node(place.path);
            const auto reply = [&](const auto&... sql) {
                return is_of_0_2 ? node.execute(sql...) : node.request(sql...);
            };
            const auto succeeds = [&](const auto&... sql) {
                return reply(sql...).starts_with(R"({"results")");
            };
            const char* insert = "INSERT INTO t(a, s) VALUES(1, 'gone')";
            const char* remove = "DELETE FROM t WHERE rowid = 1";
            REQUIRE(succeeds(R"(CREATE TABLE t(a, s, g AS (nullif(s, \"gone\"))))", insert,
                             "ALTER TABLE t ADD b TEXT DEFAULT true", index, insert,
                             "UPDATE t SET s = s", add_column));
            CHECK(reply(remove).find("Inconsistent indexes") != std::string::npos);
            CHECK(*node.machine->now()->writer().number("SELECT count(s) FROM t") == 2);
            CHECK(succeeds("DROP INDEX i", remove));
            CHECK(*node.machine->now()->writer().number("SELECT count(s) FROM t") == 1);
            CHECK(node.machine->check_storage());
        }
    }
}

TEST_CASE("an entry that reads a corrupt page stops the node instead of being rejected") {
    folder place("corrupt-page");
    member node(place.path);
    fill_table(node);
    node.machine.reset();
    std::fstream(place.path + "/state.sqlite").seekp(leaf_offset) << std::string(512, '\0');
    node.start();
    const std::string entry = entry_of_request(then, list_of("UPDATE t SET a = 1"));
    const log_id at{node.last.index.next(), node.last.term};
    raftkit::reply_sink replies;
    CHECK(node.machine->apply({at, raftkit::as_bytes(entry)}, replies).why().code == errc::corrupt);
}

TEST_CASE("a node whose indexes cannot be rebuilt stops instead of skipping the entry") {
    folder place("duplicate");
    member node(place.path);
    node.execute("CREATE TABLE t(a UNIQUE)", "INSERT INTO t VALUES('user2'), ('user3')");
    node.machine.reset();
    {
        std::fstream file(place.path + "/state.sqlite");
        const std::string bytes(std::istreambuf_iterator<char>(file), {});
        REQUIRE(bytes.find("user2") != std::string::npos);
        file.seekp(static_cast<std::streamoff>(bytes.find("user2"))) << "user3";
    }
    node.start();
    const std::string sql = list_of("DELETE FROM t WHERE rowid = 1");
    std::string entry;
    SUBCASE("entry of 0.2") { entry = entry_of(entry_kind::statements, then, sql); }
    SUBCASE("entry of 0.3") { entry = entry_of_request(then, sql); }
    const log_id at{node.last.index.next(), node.last.term};
    raftkit::reply_sink replies;
    const raftkit::error why = node.machine->apply({at, raftkit::as_bytes(entry)}, replies).why();
    REQUIRE(why.code == errc::corrupt);
    CHECK(std::string_view(why.where).starts_with("REINDEX fails"));
}
