// A state outgrows the disk that its log and its snapshots share in SQLite, and is shrunk again.

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/open_custom.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/storage/byte_log.hpp>

#include <node/support/loop_cluster.hpp>
#include <support/retrying.hpp>
#include <support/sqlite_log.hpp>
#include <support/sqlite_objects.hpp>

namespace sqlite_full_disk_test {

using namespace node_tests;
using namespace testing_support;

constexpr u64 disk_bytes = 32 << 20, value_bytes = 50'000;

// The command "-" removes a value, and any other command adds one.
struct value_stack {
    std::string values;

    static bool frees_space(std::string_view command) noexcept { return command == "-"; }
    void apply(std::string_view command) {
        if (command != "-") values += command;
        if (command == "-" && !values.empty()) values.resize(values.size() - value_bytes);
    }
    std::string snapshot() const { return values; }
    void restore(std::string&& saved) { values = std::move(saved); }
};

u64 free_on_small_disk(const std::string& path) {
    u64 used = 0;
    for (const char* name : {"/log", "/snapshots"}) {
        for (const char* suffix : {".sqlite", ".sqlite-journal"}) {
            struct stat file {};
            if (stat((path + name + suffix).c_str(), &file) == 0) used += u64(file.st_size);
        }
    }
    return disk_bytes - std::min(used, disk_bytes);
}
ssize_t write_to_small_disk(int fd, const void* from, std::size_t size, off_t at) {
    struct stat file {};
    const off_t growth = fstat(fd, &file) == 0 ? at + off_t(size) - file.st_size : 0;
    if (growth > 0) {
        const auto path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd));
        if (u64(growth) > free_on_small_disk(path.parent_path())) return errno = ENOSPC, -1;
    }
    return pwrite(fd, from, size, at);
}

// A single node, to which SQLite's files appear to be on a disk of `disk_bytes`.
struct small_disk {
    small_disk() {
        replace_writes(reinterpret_cast<sqlite3_syscall_ptr>(write_to_small_disk));
        restart();
    }
    small_disk(small_disk&&) = delete;
    small_disk& operator=(small_disk&&) = delete;
    ~small_disk() {
        node.reset();
        replace_writes(nullptr);
        sqlite_database::measure_disk = measure_real_disk;
    }

    static void replace_writes(sqlite3_syscall_ptr call) {
        sqlite3_vfs* const system = sqlite3_vfs_find(nullptr);
        for (const char* name : {"pwrite", "pwrite64"}) system->xSetSystemCall(system, name, call);
    }
    void restart() {
        node.reset();
        auto log = sqlite_log::open(files.path);
        auto objects = sqlite_objects::open(files.path);
        REQUIRE((log && objects));
        auto options = open_options().self(1).data_in(files.path).member(1, free_address());
        use_long_election_timeouts(options.node);
        auto opened = open<value_stack>(options.with(byte_log::threaded(std::move(*log)),
                                                     object_snapshots(std::move(*objects))));
        REQUIRE(opened);
        node.emplace(std::move(*opened));
    }
    bool try_command(std::string_view command) {
        const error why = node->call(command, hang_timeout).why();
        if (why && std::string_view(why.where) == "propose: no space for the log") return false;
        succeeded(why, {});
        state_bytes = command == "-" ? state_bytes - value_bytes : state_bytes + value_bytes;
        return true;
    }
    bool try_to_add() { return try_command(std::string(value_bytes, 'v')); }
    // Adds values until the state takes 42% of the disk, and no save can make space for more.
    void fill() {
        std::optional<u64> failures;
        REQUIRE(eventually([&] {
            while (try_to_add()) {
            }
            const node_status now = node->status();
            if (state_bytes < disk_bytes * 42 / 100) return false;
            if (!failures) failures = now.snapshots_failed;
            return now.snapshot == now.commit || now.snapshots_failed != *failures;
        }));
    }
    void shrink() {
        for (const u64 half = state_bytes / 2; state_bytes > half;)
            REQUIRE(eventually([&] { return try_command("-"); }));
        REQUIRE(eventually([&] { return try_to_add(); }));
    }
    void check_state() {
        const auto size_of = [](const value_stack& state) { return u64{state.values.size()}; };
        CHECK(node->read(size_of, hang_timeout).value_or(0) == state_bytes);
    }

    decltype(sqlite_database::measure_disk) measure_real_disk =
        std::exchange(sqlite_database::measure_disk, free_on_small_disk);
    directory files;
    std::optional<replicated<value_stack>> node;
    u64 state_bytes = 0;
};

TEST_CASE_FIXTURE(small_disk, "a state that has outgrown its disk in SQLite can be shrunk") {
    for (const bool restarts : {false, true}) {
        fill();
        CHECK(state_bytes < disk_bytes / 2);  // No larger state fits beside its predecessor.
        if (restarts) restart();
        check_state();
        shrink();
    }
    check_state();
}

}  // namespace sqlite_full_disk_test
