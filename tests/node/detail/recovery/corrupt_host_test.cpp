// A sole surviving host saves the intact part of a log that it cannot salvage by itself.

#include <doctest/doctest.h>

#include <memory>
#include <set>

#include <raftkit/node/detail/recovery/host_writer.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/sim/disk_actions.hpp>

#include <storage/shared/fixture.hpp>

namespace corrupt_host_test {

using namespace shared_log_fixture;
using namespace raftkit::detail::recovery;
using raftkit::testing::disk_fault;
using raftkit::testing::sim_files;

constexpr u64 written = 30, saved = 29;

// Groups 1 and 2 have `written` entries. Group 2 also has a snapshot at `saved`, in a later term.
void make_host(sim_disk& disk) {
    test_host host(disk);
    REQUIRE(host.open());
    test_group first(host, 1), second(host, 2);
    REQUIRE(first.open());
    const identity owner = second.open().value().self;
    first.bootstrap();
    second.bootstrap();
    for (u8 index = 1; index <= written; ++index) {
        first.append(index, 1, 1, index);
        if (index == saved) second.vote(2, 1);
        second.append(index, index < saved ? 1 : 2, 1, index);
        host.settle();
    }
    REQUIRE(disk.files().make_directory("/host/snap"));
    auto store = basic_file_snapshots<sim_files>::for_group("/host/snap", disk.files());
    REQUIRE(store.recover(owner));
    snapshot_manifest manifest = conform::captured_manifest(saved, 2, saved, 64);
    manifest.meta.members = conform::storage_members(3);
    REQUIRE(conform::save(store, manifest, {std::vector<std::byte>(100)}, 64));
}

// Returns the last entry that group 1 has kept.
u64 recover_and_check(sim_disk& disk, stopped_host<sim_files>& host) {
    std::vector<planned_group<sim_files>> groups;
    for (const hosting::stored_group& each : host.log->groups()) {
        const recovered_log log = host.usable_log_of(each.self.group).value();
        const surviving_state state = choose_state(log, host.store_of(log.self).read_all(), false);
        REQUIRE(state.is_usable());
        groups.push_back({&host, log, make_plan(state, {each.self}).value()});
    }
    REQUIRE(groups.size() == 2);
    CHECK(groups[1].next.state.last.index >= index_t{saved});
    REQUIRE(!recover_host(host, groups, small_segments("/new"), [](u64, u64) { return true; }));
    hosting::offline_log<sim_files> copy(disk.files(), "/new");
    REQUIRE(copy.read());
    const u64 kept = groups[0].next.state.last.index.value;
    CHECK(copy.log_of(1)->last.index.value == kept + 1);
    return kept;
}

TEST_CASE("a host whose log is beyond salvage keeps its intact entries and newer snapshots") {
    sim_disk original(1);
    make_host(original);
    std::set<u64> kept;
    for (const std::string& path : segments_on(original)) {
        for (u64 offset = 0; offset < original.content(path).size(); offset += 4096) {
            for (const disk_fault fault : {disk_fault::garbage, disk_fault::broken_sector}) {
                INFO(testing::name_of(fault), " ", path, " at ", offset);
                sim_disk disk(1);
                for (const std::string& each : original.paths())
                    disk.plant(each, original.content(each));
                (void)testing::damage_4k_sector(disk, fault, {path, offset}, {path, offset}, 0);
                const auto reader = [&] {
                    return std::make_unique<hosting::offline_log<sim_files>>(disk.files(), "/host");
                };
                stopped_host<sim_files> host{disk.files(), "/host", {}, reader()};
                REQUIRE(host.log->read(true));
                REQUIRE(host.log->has_discarded_tail() == !reader()->read());
                if (!host.log->has_discarded_tail()) continue;
                if (host.log->groups().empty()) {
                    // Only the first segment has the records that create the groups.
                    CHECK(path == segments_on(original).front());
                    continue;
                }
                kept.insert(recover_and_check(disk, host));
            }
        }
    }
    REQUIRE(kept.size() >= 3);
    CHECK(*kept.begin() > 0);
    CHECK(*kept.rbegin() >= written - 8);
}

}  // namespace corrupt_host_test
