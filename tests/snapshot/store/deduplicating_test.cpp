#include <doctest/doctest.h>

#include <raftkit/snapshot/store/deduplicating.hpp>

#include <map>
#include <set>

#include "snapshot/store_support.hpp"
#include "support/conform_checks.hpp"

using namespace raftkit;
using conform_support::each_check;
using store_support::id_at;
using testing::sim_disk;

namespace {

using pooled = deduplicating<testing::sim_files>;
constexpr cut_options small_cuts{64, 256, 1024};

pooled opened(sim_disk& disk, cut_options cuts = small_cuts) {
    pooled made("snap", cuts, disk.files());
    REQUIRE(made.recover(conform::store_owner));
    return made;
}
snapshot_manifest at(u64 index) { return conform::captured_manifest(index, 2, index * 3, 1000); }
conform::contents noise(u64 size, u64 seed) {
    return conform::some_contents(std::array<u64, 1>{size}, seed);
}
u64 pool_bytes(sim_disk& disk) {
    u64 sum = 0;
    for (const std::string& each : disk.paths())
        sum += each.starts_with("snap/pool/") ? disk.content(each).size() : 0;
    return sum;
}

struct places : store_support::sim_places {
    pooled made(int number) {
        return pooled("pool" + std::to_string(number), small_cuts, disk.files());
    }
    pooled fresh() {
        (void)sim_places::fresh();
        return made(count);
    }
    pooled again() {
        (void)sim_places::again();
        return made(count);
    }
};

}  // namespace

TEST_CASE("a deduplicating store does what a store must do") {
    conform::check_snapshot_store(places(), each_check);
}

TEST_CASE("a byte that is inserted costs two chunks, however much follows") {
    sim_disk disk(1);
    const cut_options cuts;
    pooled store = opened(disk, cuts);
    conform::contents state = noise(8u << 20, 1);
    REQUIRE(conform::save(store, at(5), state, 1u << 20));
    const u64 before = pool_bytes(disk);
    state[0].insert(state[0].begin(), std::byte{42});
    const auto made = conform::save(store, at(7), state, 1u << 20);
    REQUIRE(made);
    CHECK(pool_bytes(disk) - before <= 2 * cuts.bytes_average + 200);
    CHECK(made->meta.digest == conform::described_manifest(7, 2, 21, 1000, state).meta.digest);
    const auto read = conform::read_snapshot(store, id_at(7), 300'000);
    CHECK((read && *read == state));
    REQUIRE(store.list());
    CHECK(store.stored_bytes(*made) < 200'000);
}

TEST_CASE("removal gives back what no other snapshot has") {
    sim_disk disk(1);
    pooled store = opened(disk);
    conform::contents state = noise(100'000, 1);
    REQUIRE(conform::save(store, at(5), state, 5000));
    std::ranges::copy(noise(60'000, 2)[0], state[0].begin());
    REQUIRE(conform::save(store, at(7), state, 5000));
    CHECK(pool_bytes(disk) > 160'000);
    REQUIRE(store.remove(id_at(5)));
    CHECK(pool_bytes(disk) < 110'000);
    const auto read = conform::read_snapshot(store, id_at(7), 300'000);
    CHECK((read && *read == state));
    REQUIRE(store.remove(id_at(7)));
    CHECK(pool_bytes(disk) < 100);
}

TEST_CASE("a pack whose removal has lacked a descriptor is removed by the next sweep") {
    sim_disk disk(1);
    pooled store = opened(disk);
    REQUIRE(conform::save(store, at(5), noise(100'000, 1), 5000));
    disk.fail(testing::disk_call::sync_directory, 1, EMFILE, 1000, "pool");
    REQUIRE(store.remove(id_at(5)));
    disk.clear_faults();
    REQUIRE(pool_bytes(disk) > 100'000);
    REQUIRE(store.free_bytes());
    CHECK(pool_bytes(disk) < 100);
}

TEST_CASE("a dropped save leaves no chunks, also of a full disk") {
    sim_disk disk(1);
    pooled store = opened(disk);
    {
        auto writer = store.create(at(5));
        REQUIRE(writer);
        REQUIRE(conform::pump_all(*writer, noise(100'000, 1), 5000));
        CHECK(pool_bytes(disk) > 90'000);
    }
    REQUIRE(store.free_bytes());
    CHECK(pool_bytes(disk) < 100);
}

TEST_CASE("many small packs become one") {
    sim_disk disk(1);
    pooled store = opened(disk);
    for (u64 index = 1; index <= 40; ++index)
        REQUIRE(conform::save(store, at(index), noise(1000, index), 500));
    REQUIRE(store.list());
    const auto names = disk.files().list("snap/pool");
    REQUIRE(names);
    CHECK(names->size() <= small_packs_max + 2);
    for (u64 index = 1; index <= 40; ++index)
        CHECK((*conform::read_snapshot(store, id_at(index), 5000) == noise(1000, index)));
}

TEST_CASE("a damaged chunk is corrupt, and heals with the next save that has it") {
    sim_disk disk(1);
    pooled store = opened(disk);
    const conform::contents state = noise(20'000, 1);
    REQUIRE(conform::save(store, at(5), state, 5000));
    const std::string pack = "snap/pool/pack-0000000000000001";
    auto bytes = disk.content(pack);
    bytes[7000] ^= std::byte{1};
    disk.plant(pack, bytes);
    CHECK(conform::read_snapshot(store, id_at(5), 300).why().code == errc::corrupt);
    REQUIRE(conform::save(store, at(7), state, 5000));
    for (const u64 index : {5u, 7u}) {
        const auto read = conform::read_snapshot(store, id_at(index), 300);
        CHECK_MESSAGE((read && *read == state), index);
    }
    pooled again = (store = pooled("other", small_cuts, disk.files()), opened(disk));
    const auto read = conform::read_snapshot(again, id_at(5), 300);
    CHECK((read && *read == state));
}

TEST_CASE("a pack that is damaged costs the snapshots that need it, and is named") {
    sim_disk disk(1);
    {
        pooled store = opened(disk);
        REQUIRE(conform::save(store, at(5), noise(5000, 1), 500));
        REQUIRE(conform::save(store, at(7), noise(5000, 2), 500));
    }
    const std::string pack = "snap/pool/pack-0000000000000001";
    auto bytes = disk.content(pack);
    bytes.back() ^= std::byte{1};
    disk.plant(pack, bytes);
    pooled store("snap", small_cuts, disk.files());
    const auto report = store.recover(conform::store_owner);
    REQUIRE(report);
    CHECK(report->published == 1);
    REQUIRE(report->found.size() == 1);
    CHECK(report->found[0].first == index_t{5});
    CHECK(report->found[0].file == pack + ".corrupt");
    CHECK((*conform::read_snapshot(store, id_at(7), 300) == noise(5000, 2)));
}

TEST_CASE("chunks whose sync failed are in no snapshot") {  // fsyncgate
    sim_disk disk(1);
    pooled store = opened(disk);
    const conform::contents state = noise(5000, 1);
    {
        auto first = store.create(at(5)), second = store.create(at(6));  // they share all chunks
        REQUIRE(conform::pump_all(*first, state, 500));
        REQUIRE(conform::pump_all(*second, state, 500));
        disk.fail(testing::disk_call::sync, 1, EIO, 1, "pool/new-");
        CHECK(first->publish().why().code == errc::io);
        CHECK(second->publish().why().code == errc::io);
    }
    REQUIRE(conform::save(store, at(7), state, 500));
    disk.power_cut({.survive_per_million = 0});
    pooled again("snap", small_cuts, disk.files());
    REQUIRE(again.recover(conform::store_owner));
    CHECK((*conform::read_snapshot(again, id_at(7), 300) == state));
}

namespace {

// What happens to a store over months: states that change a little, readers that stay, removals,
// restarts. Every snapshot and every open reader has its bytes at any time.
void live(u64 seed) {
    CAPTURE(seed);
    sim_disk disk(seed);
    prng dice(seed);
    std::optional<pooled> store(opened(disk));
    conform::contents state = noise(30'000, seed);
    std::map<u64, conform::contents> kept;
    std::vector<std::pair<pooled::reader, conform::contents>> readers;
    for (u64 index = 1; index <= 60; ++index) {
        for (u64 changes = dice.below(4); changes > 0; --changes) {
            std::vector<std::byte>& bytes = state[0];
            const auto place = bytes.begin() + long(dice.below(bytes.size() - 500));
            if (dice.chance(500'000)) {
                bytes.erase(place, place + long(dice.below(400)));
            } else {
                const auto fresh = noise(dice.below(500), dice.next())[0];
                bytes.insert(place, fresh.begin(), fresh.end());
            }
        }
        const bool install = dice.chance(300'000);
        const snapshot_manifest asked =
            install ? conform::described_manifest(index, 2, index * 3, 1000, state) : at(index);
        if (dice.chance(100'000)) {  // given up
            auto writer = store->create(asked);
            REQUIRE(writer);
            (void)conform::pump_all(*writer, state, 700);
        } else {
            REQUIRE(conform::save(*store, asked, state, 700));
            kept[index] = state;
        }
        if (!kept.empty() && dice.chance(400'000)) {
            auto reader = store->open(id_at(kept.rbegin()->first));
            REQUIRE(reader);
            readers.emplace_back(std::move(*reader), kept.rbegin()->second);
        }
        while (kept.size() > 1 + dice.below(4)) {
            const auto gone = std::next(kept.begin(), long(dice.below(kept.size())));
            REQUIRE(store->remove(id_at(gone->first)));
            kept.erase(gone);
        }
        for (auto& [reader, was] : readers) {
            const auto read = conform::read_all(reader, 900);
            REQUIRE((read && *read == was));
        }
        if (readers.size() > dice.below(5)) readers.erase(readers.begin());
        if (dice.chance(100'000)) {
            readers.clear();
            store.reset();
            store.emplace(opened(disk));
        }
        for (const auto& [each, was] : kept) {
            const auto read = conform::read_snapshot(*store, id_at(each), 900);
            REQUIRE((read && *read == was));
        }
    }
    readers.clear();
    for (const auto& [each, was] : kept) REQUIRE(store->remove(id_at(each)));
    REQUIRE(store->list());
    CHECK(pool_bytes(disk) < 100);
}

}  // namespace

TEST_CASE("no chunk that anybody needs is ever swept, and every other one is") {
    for (u64 seed = 1; seed <= 10; ++seed) live(seed);
}

TEST_CASE("chunks whose way to the disk failed are in no snapshot, whoever heard of it") {
    sim_disk disk(1);
    pooled store = opened(disk, cut_options{});
    const conform::contents state = noise(900'000, 1);
    auto begun = store.create(at(7));
    REQUIRE(begun);
    REQUIRE(begun->begin_section({}));
    for (u64 offset = 0; offset < 800'000; offset += 100'000)
        REQUIRE(begun->write(conform::piece_of(state, 0, offset, 100'000)));
    disk.fail(testing::disk_call::sync, 1, EIO, 1, "snap/pool/new-");
    const conform::contents other = noise(3u << 20, 2);
    CHECK(conform::save(store, at(5), other, 100'000).why().code == errc::io);
    REQUIRE(conform::save(store, at(6), other, 100'000));
    chunk last = conform::piece_of(state, 0, 800'000, 100'000);
    last.end_of_section = last.end = true;
    REQUIRE(begun->write(last));
    CHECK(begun->publish().why().code == errc::io);
    REQUIRE(conform::save(store, at(9), state, 100'000));
    disk.power_cut();
    pooled next = opened(disk, cut_options{});
    CHECK(next.list()->size() == 2);
    const auto sixth = conform::read_snapshot(next, id_at(6), 300'000);
    const auto ninth = conform::read_snapshot(next, id_at(9), 300'000);
    CHECK((sixth && *sixth == other));
    CHECK((ninth && *ninth == state));
}

TEST_CASE("an unreadable sector in a pack is corruption, but a failure of the whole disk is not") {
    sim_disk disk(1);
    std::string pack;
    {
        pooled made = opened(disk);
        REQUIRE(conform::save(made, at(5), noise(5000, 1), 1000));
        disk.fail_by_chance(testing::disk_call::read, 1'000'000, EIO, "pool/");
        CHECK(conform::read_snapshot(made, id_at(5), 64).why().code == errc::io);
        disk.clear_faults();
        for (const std::string& each : disk.paths()) {
            if (each.starts_with("snap/pool/pack")) pack = each;
        }
        REQUIRE(disk.break_sector(pack, 0));
        CHECK(conform::read_snapshot(made, id_at(5), 64).why().code == errc::corrupt);
    }
    disk.process_crash();
    REQUIRE(disk.break_sector(pack, disk.content(pack).size() - 1));
    CHECK(opened(disk).list().value().empty());
}
