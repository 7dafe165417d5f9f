// One damaged sector or one missing file, anywhere: the log opens with everything that was
// acknowledged, or it says what is damaged and changes nothing. Silence is allowed only where
// nothing was lost.

#include "support/wal_fixture.hpp"

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>

#include <functional>

using namespace wal_test;

namespace {

using damage_to = std::function<bool(sim_disk&, const std::string& path, u64 sector)>;

struct fault {
    const char* name;
    damage_to apply;
};

bool overwrite(sim_disk& disk, const std::string& path, u64 sector, std::byte with) {
    auto file = disk.files().open(path, {true, false, false, false, 0640});
    REQUIRE(file);
    const std::vector<std::byte> bytes(512, with);
    const byte_span piece(bytes);
    return disk.files().write_at(*file, sector * 512, std::span(&piece, 1)) &&
           disk.files().sync_data(*file);
}

const std::vector<fault>& faults() {
    static const std::vector<fault> all = {
        {"a flipped bit in the first bytes",
         [](sim_disk& disk, const std::string& path, u64 sector) {
             return disk.flip_bits(path, sector * 512 + 21);
         }},
        {"a flipped bit in the middle",
         [](sim_disk& disk, const std::string& path, u64 sector) {
             return disk.flip_bits(path, sector * 512 + 300);
         }},
        {"zeros", [](sim_disk& disk, const std::string& path,
                     u64 sector) { return overwrite(disk, path, sector, std::byte{}); }},
        {"garbage", [](sim_disk& disk, const std::string& path,
                       u64 sector) { return disk.garble_sector(path, sector * 512); }},
        {"an old version", [](sim_disk& disk, const std::string& path,
                              u64 sector) { return disk.make_sector_stale(path, sector * 512); }},
        {"its neighbour's bytes",
         [](sim_disk& disk, const std::string& path, u64 sector) {
             return disk.misdirect_sector(path, (sector + 1) * 512, path, sector * 512);
         }},
    };
    return all;
}

// closed: by close(). cut: power went at once. reopened: and it was opened, and power went again.
// busy: it was written directly and rotated in the background, and power went with a placeholder.
enum class ending : u8 { closed, cut, reopened, busy };

std::vector<log_model> make_busy_log(sim_disk& disk) {
    disk.direct_writes(4096);
    wal_options options = small_options();
    options.spare_segments = 3;
    process node(disk, options);
    REQUIRE(node.open());
    node.settle();
    std::vector<log_model> states;
    for (u64 index = 1; !disk.exists(wal_path(3)); ++index) {
        node.work_in_background(2);
        REQUIRE_FALSE(node.run(append(index, index, 1, 1100)).status);
        states.push_back(node.model);
    }
    disk.power_cut({0, 0});
    return states;
}

// A log of some segments, with everything in it.
std::vector<log_model> make_log(sim_disk& disk, ending end) {
    if (end == ending::busy) return make_busy_log(disk);
    std::vector<log_model> states;
    process node(disk);
    REQUIRE(node.open());
    states.push_back(node.model);
    for (const step& each : {vote(1, 2), append(1, 1, 3, 1500), peers(2), append(4, 1, 4, 1500),
                             membership(8, 1), compact(4, 1), append(9, 2, 3, 1500),
                             append(10, 3, 3, 900), vote(4, 1), append(13, 4, 1, 100)}) {
        REQUIRE_FALSE(node.run(each).status);
        node.settle();
        states.push_back(node.model);
    }
    if (end == ending::closed) node.close();
    disk.power_cut({0, 0});
    if (end == ending::reopened) {
        process again(disk);
        REQUIRE(again.open());
        disk.power_cut({0, 0});
    }
    return states;
}

bool is_log_file(const std::string& path) {
    return path.find("/wal-") != std::string::npos ||
           path.find("node.identity") != std::string::npos;
}

// The bytes of everything but the lock.
std::vector<std::vector<std::byte>> picture(const sim_disk& disk) {
    std::vector<std::vector<std::byte>> seen;
    for (const std::string& path : disk.paths()) {
        if (path.find("node.lock") == std::string::npos) seen.push_back(disk.content(path));
    }
    return seen;
}

// `losable`: how many of the last states may be missing silently.
std::string judge(sim_disk& disk, const std::vector<log_model>& states, std::size_t losable) {
    const auto before = picture(disk);
    process node(disk);
    const auto found = node.open();
    if (!found || found->found)
        return picture(disk) == before ? "" : "refused, and changed the disk";
    const auto seen = node.read_back(*found);
    if (!seen) return "an entry can't be read";
    for (std::size_t i = states.size() - 1 - losable; i < states.size(); ++i) {
        if (seen->same(states[i])) return "";
    }
    return "something acknowledged is gone, and nobody was told";
}

void damage_everything(ending end, std::size_t losable) {
    u64 refused = 0, cases = 0;
    for (const fault& each : faults()) {
        for (std::size_t file = 0;; ++file) {
            u64 sectors = 1;
            bool last = false;
            for (u64 sector = 0; sector < sectors; ++sector) {
                sim_disk disk(5);
                const auto states = make_log(disk, end);
                std::vector<std::string> paths;
                for (const std::string& path : disk.paths()) {
                    if (is_log_file(path)) paths.push_back(path);
                }
                if (file >= paths.size()) {
                    last = true;
                    break;
                }
                sectors = (disk.content(paths[file]).size() + 511) / 512;
                if (!each.apply(disk, paths[file], sector)) continue;
                ++cases;
                const std::string why = judge(disk, states, losable);
                INFO(std::string(each.name) << " in sector " << sector << " of " << paths[file]);
                CHECK(why == "");
                {
                    process again(disk);
                    const auto found = again.open();
                    refused += !found || found->found ? 1 : 0;
                }
            }
            if (last) break;
        }
    }
    CHECK(cases > 300);
    CHECK(refused > 100);  // the faults do hit what matters
}

}  // namespace

TEST_CASE("one bad sector in a log that was closed is never a silent loss") {
    // scenarios I120, I123 and I125; known bugs 79, 80, 81: old versions and misdirected sectors
    // are among them
    damage_everything(ending::closed, 0);
}

TEST_CASE("one bad sector in a log that lost power loses at most the last group") {
    // scenarios I120, I123
    damage_everything(ending::cut, 1);
}

TEST_CASE("one bad sector in a log that was opened again is never a silent loss") {
    damage_everything(ending::reopened, 0);
}

TEST_CASE("one bad sector in a busy log that lost power loses at most the last group") {
    damage_everything(ending::busy, 1);
}

namespace {

// Deletes all files of the log just before the first rename to segment 2.
struct cleaned_files : sim_files {
    explicit cleaned_files(sim_disk& on) : sim_files(on), disk(&on) {}
    result<void> rename(const std::string& from, const std::string& to) noexcept {
        if (to == wal_path(2) && disk->exists(wal_path(1))) {
            for (const std::string& path : disk->paths()) (void)remove(path);
        }
        return sim_files::rename(from, to);
    }
    bool is_deleted(handle& /*file*/, const std::string& path) const noexcept {
        return !disk->exists(path);
    }

    sim_disk* disk;
};

}  // namespace

TEST_CASE("a log stops if its files are deleted during a rotation") {
    sim_disk disk(1);
    mailbox box;
    basic_wal<cleaned_files, inline_runner> log(small_options(), cleaned_files(disk));
    REQUIRE(log.open(who, {&box}));
    persisted done;
    for (u64 index = 1; disk.exists(wal_path(1)); ++index) {
        REQUIRE_FALSE(done.status);
        const run entry = make_run(index, 1, 1, 1100, 1);
        const hard_state hard{{1}, {}, {}};
        persist_batch batch;
        batch.id = {index};
        batch.hard = &hard;
        batch.append = {&entry.view(), 1};
        log.persist(batch);
        done = log.flush();
    }
    CHECK(to_string(done.status).find("was deleted") != std::string::npos);
}

TEST_CASE("a deleted file is never a silent loss") {
    for (const ending end : {ending::closed, ending::cut, ending::reopened, ending::busy}) {
        for (std::size_t file = 0;; ++file) {
            sim_disk disk(5);
            const auto states = make_log(disk, end);
            std::vector<std::string> paths;
            for (const std::string& path : disk.paths()) {
                if (is_log_file(path)) paths.push_back(path);
            }
            REQUIRE(paths.size() >= 3);
            if (file >= paths.size()) break;
            REQUIRE(disk.files().remove(paths[file]));
            INFO("without " << paths[file]);
            CHECK(judge(disk, states, 0) == "");
        }
    }
}
