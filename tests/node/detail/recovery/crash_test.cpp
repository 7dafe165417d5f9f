// Interrupts the recovery of a host and of one group before each sync of a simulated disk.
// tests/node/recover_offline_test.cpp interrupts the recovery of a single node.

#include <raftkit/node/detail/recovery/group_writer.hpp>

#include <doctest/doctest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/crash_points.hpp>

#include <storage/shared/fixture.hpp>

namespace recovery_crash_tests {

using namespace shared_log_fixture;
using namespace raftkit::detail::recovery;
using raftkit::testing::sim_files;
using sim_host = stopped_host<sim_files>;
using disk_image = std::map<std::string, std::vector<std::byte>>;

constexpr auto keep_going = [](u64, u64) { return true; };

void save_snapshot(basic_file_snapshots<sim_files> store, const identity& owner, u64 index) {
    REQUIRE(store.recover(owner));
    snapshot_manifest manifest = conform::captured_manifest(index, 1, index, 64);
    manifest.meta.members = conform::storage_members(3);
    REQUIRE(conform::save(store, manifest, {std::vector<std::byte>(100)}, 64));
}

// Group 7 has a snapshot, group 8 has only a log, and group 9 was removed.
disk_image make_survivor() {
    sim_disk disk(1);
    host_log_writer log(disk.files(), small_segments("host"));
    REQUIRE(!log.open(host_identity));
    REQUIRE(disk.files().make_directory("host/snap"));
    for (const u64 group : {7U, 8U}) {
        const identity self{11, group, {2}, group << 16};
        const log_base base = group == 7 ? base_at(2, 1) : base_at(0, 0);
        const run entries = conform::storage_run(base.at.index.value + 1, 1, 4, 1, 24);
        const hard_state hard{{3}, {}, {}};
        REQUIRE(!log.create(self, {{1}, &hard, nullptr, nullptr, &base, {&entries.view(), 1}}));
        if (group == 7)
            save_snapshot(basic_file_snapshots<sim_files>::for_group("host/snap", disk.files()),
                          self, 4);
    }
    REQUIRE(!log.create_tombstone(9, {2}));
    REQUIRE(!log.close());
    save_snapshot(basic_file_snapshots<sim_files>("backup", disk.files()), {}, 3);
    disk_image image;
    for (const std::string& path : disk.paths()) image[path] = disk.content(path);
    return image;
}

const disk_image& survivor() {
    static const disk_image image = make_survivor();
    return image;
}

void plant_survivor(sim_disk& disk) {
    for (const auto& [path, bytes] : survivor()) disk.plant(path, bytes);
}

result<sim_host> read_host(sim_disk& disk, const std::string& directory) {
    auto log = std::make_unique<hosting::offline_log<sim_files>>(disk.files(), directory);
    if (const error why = log->read().why()) return why;
    return sim_host{disk.files(), directory, {}, std::move(log)};
}

surviving_state state_of(const sim_host& host, u64 group) {
    const recovered_log log = *host.log->log_of(group);
    return choose_state(log, host.store_of(log.self).read_all(), false);
}

std::string describe(const recovered_log& log, const offline_store<sim_files>& store) {
    const snapshot_listing listing = store.read_all();
    const surviving_state state = choose_state(log, listing, false);
    if (log.found || !listing.corrupt.empty() || !state.is_usable()) return "corrupt; ";
    return std::string(log.self.cluster == 11 ? "old" : "new") + " snapshot " +
           std::to_string(state.snapshot.id.at.index.value) + " last " +
           std::to_string(log.last.index.value) + " term " + std::to_string(log.hard.term.value) +
           " members " + std::to_string(state.members.members.size()) + "; ";
}

// Describes the groups in the order of their ids, followed by the tombstones.
std::string describe_host(sim_disk& disk, const std::string& directory) {
    const result<sim_host> host = read_host(disk, directory);
    if (!host) return to_string(host.why());
    std::string text;
    for (const hosting::stored_group& each : host->log->groups())
        text += describe(*host->log->log_of(each.self.group), host->store_of(each.self));
    for (const u64 group : host->log->removed_groups()) text += "-" + std::to_string(group);
    return text;
}

std::string describe_kept_replica(sim_disk& disk) {
    const std::string directory = "host/replaced/7-000000000007";
    mailbox unread;
    basic_wal<sim_files, inline_runner> log(small_segments(directory), disk.files());
    const result<recovered_log> found = log.open({11, identity{}.group, {2}, 0}, {&unread});
    return found ? describe(*found, {disk.files(), directory + "/snap"}) : to_string(found.why());
}

const std::string old_7 = "old snapshot 4 last 6 term 3 members 3; ";
const std::string old_8 = "old snapshot 0 last 4 term 3 members 3; ";
const std::string new_7 = "new snapshot 4 last 7 term 4 members 1; ";
const std::string new_8 = "new snapshot 0 last 5 term 4 members 1; ";

bool recover_all(sim_disk& disk) {
    result<sim_host> host = read_host(disk, "host");
    if (!host) return false;
    std::vector<planned_group<sim_files>> groups;
    for (const u64 group : {7U, 8U}) {
        const recovered_log log = *host->usable_log_of(group);
        const surviving_state state = state_of(*host, group);
        if (!state.is_usable()) return false;
        groups.push_back({&*host, log, make_plan(state, {log.self}).value()});
    }
    return !recover_host(*host, groups, small_segments("new"), keep_going);
}

enum class command { recover, restore, rejoin };

bool replace_group(sim_disk& disk, command what, u64 group = 7) {
    result<sim_host> host = read_host(disk, "host");
    if (!host) return false;
    group_writer<sim_files> writer(*host, group, small_segments(""));
    if (what == command::rejoin) return bool(writer.rejoin(12));
    if (what == command::recover) {
        const surviving_state state = state_of(*host, group);
        return state.is_usable() && writer.recover(state, keep_going);
    }
    auto backup =
        open_published(disk.files(), "backup/snap-" + snapshot_disk::name_of({{{3}, {1}}, 3}));
    return backup && writer.restore(*backup, keep_going);
}

// Stops `steps` before each sync, where the most writes are at risk, and after its end. Tries each
// kind of crash there. `is_complete(disk)` checks the disk, and returns false for the old state.
void crash_before_each_sync(auto steps, auto is_complete) {
    using namespace raftkit::testing;
    sim_disk healthy(1);
    plant_survivor(healthy);
    healthy.keep_trace(true);
    REQUIRE(steps(healthy));
    const std::vector<disk_trace_line> calls = healthy.trace();
    std::size_t points = 0;
    for (std::size_t call = 0; call <= calls.size(); ++call) {
        const disk_call kind = call < calls.size() ? calls[call].call : disk_call::sync;
        if (kind != disk_call::sync && kind != disk_call::sync_directory) continue;
        ++points;
        for (const crash_end end : crash_ends) {
            const crash_cut cut{call + 1, {}, end, odds_of(end)};
            INFO("call ", cut.call, " of ", calls.size(), ", ", words(cut));
            sim_disk disk(call);
            plant_survivor(disk);
            disk.crash_at(cut.call);
            const bool has_succeeded = steps(disk);
            end_life(disk, cut);
            if (is_complete(disk)) continue;
            REQUIRE_FALSE(has_succeeded);
            REQUIRE(steps(disk));
            disk.power_cut(odds_of(crash_end::power_all));
            REQUIRE(is_complete(disk));
        }
    }
    CHECK(points > 10);
}

void check_replacement(command what, const std::string& expected) {
    const auto steps = [&](sim_disk& disk) { return replace_group(disk, what); };
    crash_before_each_sync(steps, [&](sim_disk& disk) {
        const std::string found = describe_host(disk, "host");
        if (found == old_7 + old_8 + "-9") return false;
        REQUIRE(describe_kept_replica(disk) == old_7);
        if (what == command::rejoin && found == old_8 + "-7-9") return false;
        REQUIRE(found == expected + old_8 + "-9");
        return true;
    });
}

TEST_CASE("an interrupted recovery of a host leaves the new directory complete or absent") {
    crash_before_each_sync(recover_all, [](sim_disk& disk) {
        for (const auto& file : survivor()) {
            const std::vector<std::byte> now = disk.content(file.first);
            REQUIRE((as_text(now) == as_text(file.second)));
        }
        if (!disk.files().list("new")) return false;
        REQUIRE(describe_host(disk, "new") == new_7 + new_8 + "-9");
        return true;
    });
}

TEST_CASE("an interrupted recovery of a group leaves the old replica, or the new one and a copy") {
    check_replacement(command::recover, new_7);
}

TEST_CASE("an interrupted restore of a group leaves the old replica, or the new one and a copy") {
    check_replacement(command::restore, "new snapshot 3 last 4 term 4 members 1; ");
}

TEST_CASE("an interrupted rejoin removes the old replica only after its copy is durable") {
    check_replacement(command::rejoin, "new snapshot 0 last 0 term 0 members 0; ");
}

TEST_CASE("the snapshot of an abandoned restore does not reappear in a recovered group") {
    sim_disk disk(1);
    plant_survivor(disk);
    const identity next{12, 8, {2}, raftkit::detail::recovered_incarnation(8U << 16)};
    save_snapshot(basic_file_snapshots<sim_files>::for_group("host/snap", disk.files()), next, 3);
    REQUIRE(replace_group(disk, command::recover, 8));
    disk.power_cut({.names = raftkit::testing::power_cut_odds::names_fate::lost});
    CHECK(describe_host(disk, "host") == old_7 + new_8 + "-9");
}

TEST_CASE("a corrupt backup leaves the replica unchanged") {
    sim_disk disk(1);
    plant_survivor(disk);
    for (const std::string& path : disk.paths()) {
        if (path.starts_with("backup/") && path.ends_with("section-000.snap"))
            REQUIRE(disk.flip_bits(path, 40));
    }
    CHECK_FALSE(replace_group(disk, command::restore));
    CHECK(describe_host(disk, "host") == old_7 + old_8 + "-9");
}

}  // namespace recovery_crash_tests
