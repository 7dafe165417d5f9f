// Linux reports a write-back error only to a process that still has the file open. A snapshot store
// therefore must not close a file that it has written but not synced.
#include <doctest/doctest.h>

#include <raftkit/snapshot/store/deduplicating.hpp>
#include <raftkit/snapshot/store/file/open_sections.hpp>

#include <set>
#include <string>

#include "snapshot/store_support.hpp"

using namespace raftkit;
using store_support::id_at;
using testing::sim_disk, testing::sim_files;

namespace {

std::set<std::string> closed_too_early;  // closed unsynced and not removed since
u64 open_files = 0, peak_open_files = 0;

struct watched_file {
    testing::sim_file file;
    std::string path;
    bool written = false;

    watched_file() = default;
    watched_file(testing::sim_file of, std::string named)
        : file(std::move(of)), path(std::move(named)) {
        peak_open_files = std::max(peak_open_files, ++open_files);
    }
    watched_file(watched_file&& other) noexcept { *this = std::move(other); }
    watched_file& operator=(watched_file&& other) noexcept {
        std::swap(file, other.file);
        std::swap(path, other.path);
        std::swap(written, other.written);
        return *this;
    }
    ~watched_file() {
        open_files -= file.is_open() ? 1 : 0;
        if (written) closed_too_early.insert(path);
    }
};

// A simulated file system that records files that are closed before they are synced.
struct watched_files : sim_files {
    using handle = watched_file;
    explicit watched_files(sim_disk& disk) : sim_files(disk) {}

    result<handle> open(const std::string& path, file_mode mode) noexcept {
        auto file = sim_files::open(path, mode);
        return file ? result<handle>(handle(*std::move(file), path)) : file.why();
    }
    result<handle> lock(const std::string& path) noexcept {
        auto file = sim_files::lock(path);
        return file ? result<handle>(handle(*std::move(file), path)) : file.why();
    }
    result<u64> read_at(handle& of, u64 offset, mutable_byte_span into) noexcept {
        return sim_files::read_at(of.file, offset, into);
    }
    result<void> write_at(handle& of, u64 offset, std::span<const byte_span> pieces) noexcept {
        of.written = true;
        return sim_files::write_at(of.file, offset, pieces);
    }
    result<void> sync_data(handle& of) noexcept {
        of.written = false;
        return sim_files::sync_data(of.file);
    }
    result<void> write_behind(handle& of, u64 upto, u64 behind) noexcept {
        return sim_files::write_behind(of.file, upto, behind);
    }
    void forget_cached(handle& of) noexcept { sim_files::forget_cached(of.file); }
    result<u64> size(handle& of) noexcept { return sim_files::size(of.file); }
    result<void> remove(const std::string& path) noexcept {
        closed_too_early.erase(path);
        return sim_files::remove(path);
    }
    result<void> truncate(handle& of, u64 bytes) noexcept {
        return sim_files::truncate(of.file, bytes);
    }
};

const conform::contents sample_contents =
    conform::some_contents(std::array<u64, 6>{900, 0, 1200, 700, 1000, 300}, 1);
snapshot_manifest sample_manifest() {
    return conform::described_manifest(9, 2, 27, 100, sample_contents);
}

// Installs a snapshot by writing chunks round-robin across its sections, and suspends the install
// after `most` chunks. Returns the number of chunks written.
template <class Store>
result<u64> install(Store& to, u64 most) {
    auto writer = to.create(sample_manifest());
    if (!writer) return writer.why();
    for (result<u64> left = writer->recheck(); !left || *left != 0; left = writer->recheck()) {
        if (!left) return left;
    }
    u64 written = 0;
    for (u64 at = 0; at < 1200; at += 100) {
        for (u32 section = 0; section < sample_contents.size(); ++section) {
            if (at >= sample_contents[section].size() || writer->holds(section, at, 100)) continue;
            if (written == most) return writer->suspend() ? result<u64>(written) : error{errc::io};
            const auto put = writer->write(conform::piece_of(sample_contents, section, at, 100));
            if (!put) return put.why();
            ++written;
        }
    }
    const auto published = writer->publish();
    return published ? result<u64>(written) : published.why();
}

template <class Store>
void saves_and_installs(Store&& made) {
    closed_too_early.clear();
    peak_open_files = 0;
    REQUIRE(made.recover(conform::store_owner));
    REQUIRE(conform::save(made, conform::captured_manifest(5, 2, 15, 100), sample_contents, 70));
    CHECK(closed_too_early.empty());
    CHECK(*install(made, 17) == 17);
    CHECK(closed_too_early.empty());
    CHECK(*install(made, 1000) == 41 - 17);
    CHECK(closed_too_early.empty());
    const auto read = conform::read_snapshot(made, id_at(9), 300);
    CHECK((read && *read == sample_contents));
}

}  // namespace

TEST_CASE("no written file is closed before it is synced") {
    sim_disk disk(1);
    saves_and_installs(basic_file_snapshots<watched_files>("snap", watched_files(disk)));
    // Besides the section files, the store may have its lock file and one small file open.
    CHECK(peak_open_files <= 2 + snapshot_disk::open_sections<watched_files>::files_max);
    saves_and_installs(
        deduplicating<watched_files>("pool", cut_options{64, 128, 512}, watched_files(disk)));
}

TEST_CASE("a sync error on closing a section fails the install and never corrupts the snapshot") {
    for (u64 nth = 1; nth <= 30; ++nth) {
        CAPTURE(nth);
        sim_disk disk(nth);
        store_support::store made = store_support::opened(disk);
        disk.fail(testing::disk_call::sync, nth, EIO, 1, "section");
        const result<u64> begun = install(made, 17);
        const result<u64> ended = install(made, 1000);
        disk.clear_faults();
        if (!ended) REQUIRE(install(made, 1000));
        disk.power_cut({.survive_per_million = 0});
        store_support::store next = store_support::opened(disk);
        const auto read = conform::read_snapshot(next, id_at(9), 300);
        CHECK((read && *read == sample_contents));
        CHECK((begun || begun.why().code == errc::io));
    }
}
