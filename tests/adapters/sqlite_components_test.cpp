// The SQLite components of the fault model's configuration custom_node conform, and report the
// faults of their disk with the right error codes.

#include <doctest/doctest.h>
#include <stdlib.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <optional>

#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/storage/byte_log.hpp>
#include <raftkit/testing/conform/object_client.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/conform/storage.hpp>

#include <support/conform_checks.hpp>
#include <support/directory_objects.hpp>
#include <support/sqlite_log.hpp>
#include <support/sqlite_objects.hpp>
#include <support/waiting.hpp>

namespace sqlite_components_test {

using namespace raftkit;
using testing_support::sqlite_database;
using testing_support::sqlite_log;
using testing_support::sqlite_objects;

std::atomic<int> read_errno = 0, write_errno = 0;
std::atomic<int> spared_writes = 0;    // These succeed before `write_errno` applies.
std::atomic<bool> fails_once = false;  // The next failed write clears `write_errno`.

ssize_t faulty_read(int fd, void* into, std::size_t size, off_t at) {
    if (read_errno == 0) return pread(fd, into, size, at);
    errno = read_errno;
    return -1;
}
ssize_t faulty_write(int fd, const void* from, std::size_t size, off_t at) {
    if (write_errno == 0 || spared_writes-- > 0) return pwrite(fd, from, size, at);
    errno = write_errno;
    if (fails_once.exchange(false)) write_errno = 0;
    return -1;
}
int faulty_truncate(int fd, off_t size) {
    if (write_errno == 0) return ftruncate(fd, size);
    errno = write_errno;
    return -1;
}

// A temporary directory in which SQLite's reads and writes can fail. It is in memory, because the
// suites commit thousands of times. The fault model's case power_cut checks durability.
struct faulty_directory {
    faulty_directory() {
        REQUIRE(mkdtemp(path.data()) != nullptr);
        sqlite3_vfs* const files = sqlite3_vfs_find(nullptr);
        const auto replace = [&](const char* name, auto* call) {
            return files->xSetSystemCall(files, name, reinterpret_cast<sqlite3_syscall_ptr>(call));
        };
        for (const char* name : {"pread", "pread64"}) replace(name, faulty_read);
        for (const char* name : {"pwrite", "pwrite64"}) replace(name, faulty_write);
        replace("ftruncate", faulty_truncate);
    }
    faulty_directory(faulty_directory&&) = delete;
    faulty_directory& operator=(faulty_directory&&) = delete;
    ~faulty_directory() {
        mend();
        std::filesystem::remove_all(path);
    }

    static void fail() { write_errno = EIO; }
    static void fail_reads() { read_errno = EIO; }
    static void mend() { read_errno = write_errno = spared_writes = 0; }
    u64 bytes_used() const {
        u64 sum = 0;
        for (const auto& file : std::filesystem::directory_iterator(path)) sum += file.file_size();
        return sum;
    }
    void wipe() const {
        std::filesystem::remove_all(path);
        std::filesystem::create_directory(path);
    }
    template <class Component>
    Component open() const {
        mend();
        result<Component> opened = Component::open(path);
        REQUIRE(opened);
        return std::move(*opened);
    }

    std::string path = "/dev/shm/raftkit-sqlite-XXXXXX";
};

struct log_fixture : faulty_directory {
    byte_log::threaded<sqlite_log>& fresh() {
        log.reset();
        wipe();
        return again();
    }
    byte_log::threaded<sqlite_log>& again() {
        log.reset();
        pause.reset();
        return log.emplace(open<sqlite_log>());
    }
    void wait() { pause.wait(); }

    std::optional<byte_log::threaded<sqlite_log>> log;
    testing_support::growing_pause pause{microseconds(100), 10'000};
};

struct objects_fixture : faulty_directory {
    sqlite_objects fresh() const {
        wipe();
        return again();
    }
    sqlite_objects again() const { return open<sqlite_objects>(); }
};

TEST_CASE("a threaded log in SQLite conforms") {
    log_fixture fixture;
    conform::check_storage(fixture, conform_support::each_check);
}

TEST_CASE("an object client in SQLite conforms") {
    objects_fixture fixture;
    conform::check_object_client(fixture, conform_support::each_check);
}

TEST_CASE("the object client in a directory, which the soak test uses, conforms") {
    struct {
        testing_support::directory_objects fresh() const {
            files.wipe();
            return again();
        }
        testing_support::directory_objects again() const {
            return files.open<testing_support::directory_objects>();
        }
        faulty_directory files;
    } fixture;
    conform::check_object_client(fixture, conform_support::each_check);
}

TEST_CASE("a superseded snapshot in quarantine gives its space in SQLite back") {
    const objects_fixture fixture;
    sqlite_objects client = fixture.fresh();
    object_snapshots store(client);
    REQUIRE(store.recover(conform::store_owner));
    const auto contents = conform::some_contents(std::array<u64, 1>{10'000}, 1);
    const auto save = [&](u64 index) {
        const snapshot_manifest wanted = conform::captured_manifest(index, 1, 1, 1000);
        return conform::save(store, wanted, contents, 1000).value().meta.id;
    };
    REQUIRE(store.quarantine(save(1)));
    REQUIRE(store.prune_quarantine(save(2), 0));
    CHECK(client.list("", "")->size() == 2);  // The manifest and the data of the second snapshot.
}

TEST_CASE_FIXTURE(faulty_directory, "a SQLite commit on a full disk fails, and can be repeated") {
    auto log = open<sqlite_log>();
    REQUIRE(log.commit({0, 0, {{1, "old"}}}));
    const byte_log::transaction change{1, 2, {{2, "new"}}};
    write_errno = ENOSPC;
    CHECK(log.commit(change).why().code == errc::no_space);
    mend();
    CHECK(log.get(1).value_or("") == "old");
    CHECK(log.get(2).why().code == errc::not_found);
    CHECK(log.commit(change));
    CHECK(log.get(2).value_or("") == "new");
}

TEST_CASE_FIXTURE(faulty_directory, "a SQLite log reports no_space if its rollback lacks space") {
    auto log = open<sqlite_log>();
    const std::string entry(20'000, 'e');
    u64 key = 1;
    for (;; ++key) {  // The disk becomes full one write later in each commit.
        const byte_log::transaction change{0, 0, {{key, entry}}};
        spared_writes = static_cast<int>(key);
        write_errno = ENOSPC;
        const result<void> first = log.commit(change);
        if (first) break;
        CHECK(first.why().code == errc::no_space);
        CHECK(log.commit(change).why().code == errc::no_space);
        mend();
        REQUIRE(log.commit({0, 0, {{0, std::to_string(key)}}}));
        spared_writes = static_cast<int>(key * 3 / 4);
        fails_once = true;
        fail();  // SQLite may still hold the errno of the full disk.
        CHECK(log.commit(change).why().code == errc::io);
        mend();
        REQUIRE(log.commit(change));
    }
    CHECK(key > 10);
}

TEST_CASE_FIXTURE(faulty_directory, "a reset of a SQLite log does not copy it to the journal") {
    auto log = open<sqlite_log>();
    const std::string entry(1000, 'e');
    for (u64 key = 0; key < 2000; ++key) REQUIRE(log.commit({0, 0, {{key, entry}}}));
    spared_writes = 100;
    write_errno = ENOSPC;
    CHECK(log.commit({1, 2000, {{0, "new header"}}}));
}

TEST_CASE_FIXTURE(faulty_directory, "a SQLite log has space for small commits on a full disk") {
    auto log = open<sqlite_log>();
    const auto measure_real_disk =
        std::exchange(sqlite_database::measure_disk, [](const std::string&) { return u64{0}; });
    const u64 before = bytes_used();
    const std::string entry(3000, 'e');
    for (u64 key = 1; key <= 20; ++key) CHECK(log.commit({0, 0, {{key, entry}}}));
    sqlite_database::measure_disk = measure_real_disk;
    CHECK(bytes_used() == before);
    CHECK(log.bytes() > 20 * entry.size());
}

TEST_CASE_FIXTURE(faulty_directory, "a SQLite log erases only the given range of its entries") {
    auto log = open<sqlite_log>();
    REQUIRE(log.commit({0, 0, {{0, "header"}, {1, "a"}, {2, "b"}, {3, "c"}}}));
    REQUIRE(log.commit({1, 2, {{0, "header"}}}));
    REQUIRE(log.commit({3, 4, {{0, "header"}}}));
    CHECK(log.get(2).value_or("") == "b");
    REQUIRE(log.commit({2, 3, {{0, "new header"}}}));
    CHECK(log.get(0).value_or("") == "new header");
    CHECK(log.get(2).why().code == errc::not_found);
}

TEST_CASE_FIXTURE(faulty_directory, "a SQLite log does not open if it is in use or corrupt") {
    {
        const auto first = open<sqlite_log>();
        CHECK(sqlite_log::open(path).why().code == errc::busy);
    }
    std::fstream(path + "/log.sqlite", std::ios::in | std::ios::out) << "garbage";
    CHECK(sqlite_log::open(path).why().code == errc::corrupt);
}

}  // namespace sqlite_components_test
