// The limit of a data directory. tests/e2e/disk_limits.py fills one, on nodes and on hosts.

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

#include <raftkit/io/detail/directory_limit.hpp>
#include <raftkit/open.hpp>

#include <node/support/loop_cluster.hpp>

namespace directory_limit_test {

using namespace node_tests;
using raftkit::detail::directory_limit;
using testing_support::eventually;
namespace fs = std::filesystem;

constexpr u64 limit_bytes = 8 << 20, megabyte = 1 << 20;

u64 free_in(const std::string& path) { return posix_files().free_bytes(path).value_or(0); }

struct limited_directory {
    limited_directory() { REQUIRE_FALSE(limit.emplace().start(path, limit_bytes, megabyte)); }

    directory parent;
    std::string path = parent.path + "/data";
    std::optional<directory_limit> limit;
};

TEST_CASE_FIXTURE(limited_directory,
                  "a limit applies to every name of its directory, and no other") {
    fs::create_directory(path + "2");
    fs::create_directory(path + "/state");
    fs::create_directory_symlink(path + "/state", parent.path + "/alias");
    CHECK(free_in(path) <= limit_bytes);
    CHECK(free_in(parent.path + "/alias") <= limit_bytes);
    CHECK(free_in(path + "2") > limit_bytes);
    CHECK(free_in(parent.path) > limit_bytes);
    limit.reset();
    CHECK(free_in(path) > limit_bytes);
}

TEST_CASE_FIXTURE(limited_directory, "a limit counts the library's writes at once") {
    auto file = posix_files().open(path + "/file", {.write = true, .create = true});
    REQUIRE(file);
    const std::string text(100'000, 'x');
    const byte_span piece = as_bytes(text);
    for (u64 end = text.size(); end < limit_bytes; end += text.size()) {
        REQUIRE(posix_files().write_at(*file, end - text.size(), {&piece, 1}));
        REQUIRE(posix_files().sync_data(*file));
        REQUIRE(free_in(path) <= limit_bytes - end);
    }
}

TEST_CASE_FIXTURE(limited_directory, "a limit follows other writers, and counts hard links once") {
    const auto has_free = [&](u64 megabytes) {
        return eventually([&] { return (free_in(path) + megabyte / 2) / megabyte == megabytes; });
    };
    std::ofstream(path + "/first") << std::string(2 * megabyte, 'x');
    fs::create_hard_link(path + "/first", path + "/link");
    std::ofstream(path + "/second") << std::string(3 * megabyte, 'x');
    CHECK(has_free(3));
    fs::remove(path + "/second");
    CHECK(has_free(6));
}

struct letters {
    std::string all;
    void apply(std::string_view word) { all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& saved) { all = std::move(saved); }
};

TEST_CASE_FIXTURE(limited_directory,
                  "an exceeded limit leaves space for a save and for a host's reclaim") {
    REQUIRE_FALSE(limit.emplace().start(path, limit_bytes, /*segment_bytes=*/16 << 10));
    for (const char* name : {"/snap", "/log", "/state"}) fs::create_directory(path + name);
    std::ofstream(path + "/snap/large") << std::string(2 * limit_bytes, 'x');
    REQUIRE(eventually([&] { return free_in(path) == 0; }));
    CHECK(free_in(path + "/state") == 0);
    CHECK(free_in(path + "/snap") == megabyte / 4);
    CHECK(free_in(path + "/log") == megabyte / 4);
}

TEST_CASE("open() fits its defaults to a small limit, and rejects a limit that is too small") {
    const directory files;
    auto options = open_options().self(1).data_in(files.path).member(1, free_address());
    options.log = false;
    options.directory_bytes_max = megabyte;
    CHECK(open<letters>(options).why().code == errc::invalid_option);
    options.directory_bytes_max = limit_bytes;
    auto node = open<letters>(options);
    REQUIRE(node);
    CHECK(node->call("a", hang_timeout));
    CHECK(node->snapshot(hang_timeout));
    CHECK(free_in(files.path) > limit_bytes / 2);
    CHECK(free_in(files.path) < limit_bytes);
}

}  // namespace directory_limit_test
