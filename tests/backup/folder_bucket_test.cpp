// Tests of the backup example's bucket, which stores objects in a folder.
#include <doctest/doctest.h>

#include <backup/folder_bucket.hpp>
#include <raftkit/testing/conform/object_client.hpp>

#include <cerrno>
#include <cstdlib>
#include <string_view>

#include <sys/syscall.h>
#include <unistd.h>

#include <support/conform_checks.hpp>

using namespace raftkit;

namespace {

struct folder {
    std::string name = (std::filesystem::temp_directory_path() / "raftkit-bucket-XXXXXX").string();
    folder() { REQUIRE(::mkdtemp(name.data()) != nullptr); }
    folder(folder&&) = delete;
    ~folder() { std::filesystem::remove_all(name); }
};

bool folder_vanishes = false, syncs_fail = false;

}  // namespace

// Intercepts the call with which std::filesystem opens subdirectories.
extern "C" int openat(int in, const char* path, int flags, ...) {
    if (folder_vanishes && std::string_view(path).ends_with("going")) return errno = ENOENT, -1;
    return static_cast<int>(::syscall(SYS_openat, in, path, flags, 0));
}

// Intercepts the call that syncs a directory.
extern "C" int fsync(int fd) {
    if (syncs_fail) return errno = EIO, -1;
    return static_cast<int>(::syscall(SYS_fsync, fd));
}

TEST_CASE("erasing from a folder succeeds only after the folder has been synced") {
    const folder where;
    backup::folder_bucket bucket(where.name);
    REQUIRE(bucket.put("a/1", as_bytes("x")));
    syncs_fail = true;
    CHECK(bucket.erase("a/1").why().code == errc::io);
    CHECK(bucket.erase("a/1").why().code == errc::io);  // The file is now missing.
    syncs_fail = false;
    CHECK(bucket.erase("a/1"));
    CHECK(bucket.erase("no/such/folder"));
}

TEST_CASE("a folder conforms as a bucket") {
    const folder where;
    conform::check_object_client(backup::folder_bucket(where.name + "/new"), "here/",
                                 conform_support::each_check);
}

TEST_CASE("listing fails if a subfolder disappears during the listing") {
    const folder where;
    backup::folder_bucket bucket(where.name);
    for (const char* each : {"a/1", "going/1", "z/1"}) REQUIRE(bucket.put(each, as_bytes("x")));
    CHECK(bucket.list("", "")->size() == 3);
    folder_vanishes = true;
    CHECK(bucket.list("", "").why().code == errc::io);
    folder_vanishes = false;
}

TEST_CASE("an unreadable folder is an error rather than an empty listing") {
    const folder where;
    const std::string file = where.name + "/file";
    REQUIRE(backup::folder_bucket(where.name).put("file", as_bytes("x")));
    CHECK(backup::folder_bucket(file).list("", "").why().code == errc::io);
    CHECK(backup::folder_bucket(where.name + "/none").list("", "")->empty());
}
