// Checks that a node can still open its files when the process has no free descriptors.

#include <doctest/doctest.h>

#include <stdlib.h>
#include <sys/resource.h>

#include <filesystem>
#include <string>
#include <vector>

#include <raftkit/storage/wal/wal.hpp>

using namespace raftkit;

namespace {

struct scratch_directory {
    scratch_directory() { REQUIRE(::mkdtemp(path.data()) != nullptr); }
    ~scratch_directory() { std::filesystem::remove_all(path); }
    std::string path = "/tmp/raftkit-descriptors-XXXXXX";
};

// Uses up all free descriptors, like clients that never close their sockets.
class descriptor_hog {
public:
    descriptor_hog() {
        REQUIRE(::getrlimit(RLIMIT_NOFILE, &before_) == 0);
        rlimit few = before_;
        few.rlim_cur = 64;
        REQUIRE(::setrlimit(RLIMIT_NOFILE, &few) == 0);
        take_all_descriptors();
    }
    ~descriptor_hog() {
        for (const int each : held_) ::close(each);
        ::setrlimit(RLIMIT_NOFILE, &before_);
    }
    void take_all_descriptors() {
        for (int one = 0; (one = ::open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0;)
            held_.push_back(one);
        REQUIRE(errno == EMFILE);
    }

private:
    rlimit before_{};
    std::vector<int> held_;
};

}  // namespace

TEST_CASE("files open from reserved descriptors, and closing a file refills the reserve") {
    const scratch_directory where;
    posix_files files;
    files.keep_descriptors();
    descriptor_hog clients;
    for (u32 round = 0; round < 20; ++round) {
        std::vector<posix_file> open;
        for (std::size_t i = 0; i < detail::descriptor_reserve::count; ++i) {
            auto made =
                files.open(where.path + "/" + std::to_string(i), {.write = true, .create = true});
            REQUIRE(made);
            open.push_back(std::move(*made));
        }
        CHECK(detail::lacks_descriptor(files.open(where.path + "/0", {}).why()));
        open.pop_back();
        CHECK(files.sync_directory(where.path));
        CHECK(files.list(where.path));
        open.clear();
        // The clients must not get the descriptors of the files that were just closed.
        clients.take_all_descriptors();
    }
}

TEST_CASE("the log rolls over to new segments when the process has no free descriptors") {
    const scratch_directory where;
    wal_options options;
    options.directory = where.path + "/log";
    options.segment_bytes = 64u << 10;
    basic_wal<posix_files, inline_runner> log(options);
    mailbox box;
    REQUIRE(box.open());
    REQUIRE(log.open({7, 1, {3}, 0}, {&box}));
    descriptor_hog clients;
    for (u64 index = 1; index <= 100; ++index) {
        const u32 bytes = record_bytes(8000);
        block* owner = allocate_block(bytes);
        RAFTKIT_ASSERT(owner != nullptr);
        std::memset(owner->bytes(), 0, bytes);
        seal_record(owner->bytes(), {{index}, {1}}, static_cast<u8>(entry_kind::command), 0, 8000);
        const run one({owner, 0, bytes, {index}, {1}, 1}, run::adopt_t{});
        const run_view view = one.view();
        const hard_state hard{{1}, {}, {}};
        persist_batch batch;
        batch.id = {index};
        batch.hard = &hard;
        batch.append = {&view, 1};
        const persisted done = log.persist(batch);
        REQUIRE_FALSE(done.status);
        REQUIRE(done.upto == batch.id);
        (void)log.tick(monotonic_now());
        clients.take_all_descriptors();
    }
    log.close();
}
