// A store of chains: whole snapshots outside, deltas inside.
#include <doctest/doctest.h>

#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>
#include <raftkit/snapshot/store/memory.hpp>

#include <support/conform_checks.hpp>

#include "snapshot/chain_support.hpp"
#include "snapshot/map_support.hpp"

using namespace raftkit;
using namespace chain_support;
using conform::contents;

namespace {

using store = chained<memory_snapshots>;
static_assert(chaining_store<store> && quarantining_store<store> && reusing_store<store> &&
              measured_store<store> && !chaining_store<memory_snapshots>);
static_assert(resumable_writer<file_store::writer> && doubting_reader<file_store::reader> &&
              locating_store<file_store> && forgetting_store<file_store>);

struct memory_places {
    store fresh() { return store(memory_snapshots()); }
};
struct sim_places {
    testing::sim_disk disk{1};
    int count = 0;

    file_store fresh() {
        ++count;
        return again();
    }
    file_store again() {
        return file_store(store_support::store("snap" + std::to_string(count), disk.files()));
    }
};

using store_support::indexes_of;
using indexes = std::vector<u64>;

}  // namespace

TEST_CASE("a store of chains conforms like the one inside") {
    conform::check_snapshot_store(memory_places(), conform_support::each_check);
    conform::check_snapshot_store(sim_places(), conform_support::each_check);
}

TEST_CASE("a snapshot and its deltas are one snapshot to everybody else") {
    store made((memory_snapshots()));
    save_chain(made, {10, 20, 30});
    CHECK(indexes_of(made) == indexes{30});
    const snapshot_manifest whole = made.list()->front();
    CHECK_FALSE(check_manifest(whole));
    CHECK(whole.meta.bytes == 90 * 3 + 60);
    CHECK(whole.made_from == snapshot_id{});
    CHECK(deltas_in(whole).deltas == 2);
    CHECK(deltas_in(whole).whole_bytes == 100);
    CHECK(deltas_in(whole).delta_bytes == 230);
    for (const u32 bytes_max : {7u, 500u}) {
        const auto read = conform::read_snapshot(made, id_at(30), bytes_max);
        REQUIRE(read);
        CHECK(*read == contents_of_chain({10, 20, 30}));
    }
    // A transfer may still have an earlier link.
    const auto earlier = conform::read_snapshot(made, id_at(20), 64);
    REQUIRE(earlier);
    CHECK(*earlier == contents_of_chain({10, 20}));
}

TEST_CASE("what publish() tells is what is listed") {
    store made((memory_snapshots()));
    REQUIRE(save(made, 10, id_at(0), false));
    const result<snapshot_manifest> told = save(made, 20, id_at(10), true);
    REQUIRE(told);
    CHECK(*told == made.list()->front());
    CHECK(*told == made.open(id_at(20))->manifest());
}

// known bug 75
TEST_CASE("a delta of a snapshot that is gone is not published") {
    store made((memory_snapshots()));
    REQUIRE(save(made, 10, id_at(0), false));
    REQUIRE(save(made, 15, id_at(0), false));
    snapshot_manifest asked = store_support::captured_at(20);
    asked.made_from = id_at(10);
    auto writer = made.create(asked);
    REQUIRE(writer);
    section_meta delta = conform::section_named(0);
    delta.origin = section_origin::delta;
    REQUIRE(writer->begin_section(delta));
    chunk all = conform::piece_of(some(20), 0, 0, 10);
    all.end_of_section = all.end = true;
    REQUIRE(writer->write(all));
    REQUIRE(made.remove(id_at(10)));
    CHECK(writer->publish().why().code == errc::not_found);
    CHECK(indexes_of(made) == indexes{15});
    CHECK(save(made, 20, id_at(0), true).why().code == errc::invalid_option);  // made from nothing
    CHECK(save(made, 20, id_at(15), true));
}

TEST_CASE("a machine that gave all of its state after all begins another chain") {
    store made((memory_snapshots()));
    save_chain(made, {10, 20});
    const result<snapshot_manifest> whole = save(made, 30, id_at(20), false);
    REQUIRE(whole);
    CHECK(deltas_in(*whole).deltas == 0);
    CHECK(indexes_of(made) == indexes{30, 20});
}

TEST_CASE("a chain is removed as one, and a link of another stays") {
    memory_snapshots inside;  // copies are one store
    store made(inside);
    save_chain(made, {10, 20, 30});
    save_chain(made, {40, 50});
    CHECK(indexes_of(made) == indexes{50, 30});
    CHECK(made.remove(id_at(20)).why().code == errc::not_found);  // a link, not a snapshot
    CHECK(made.remove(id_at(30)));
    CHECK(indexes_of(inside) == indexes{50, 40});
    REQUIRE(save(made, 60, id_at(40), true));  // two from one
    CHECK(indexes_of(made) == indexes{60, 50});
    CHECK(made.remove(id_at(50)));
    CHECK(indexes_of(inside) == indexes{60, 40});
}

// Seed 806834: until the state is saved anew a start has nothing else.
// Kept as a chain, what is left of a broken one would take the place of a sound one.
TEST_CASE("the link is set aside that could not be read, whatever snapshot that was told of") {
    struct row {
        u64 damaged;
        indexes left;
    };
    for (const row& each : {row{10, {}}, row{20, {10}}, row{30, {20}}}) {
        CAPTURE(each.damaged);
        testing::sim_disk disk(1);
        file_store made(store_support::store("snap", disk.files()));
        REQUIRE(made.recover(conform::store_owner));
        save_chain(made, {10, 20, 30});
        REQUIRE(disk.flip_bits(store_support::directory_of(each.damaged) + "/section-000.snap", 5));
        CHECK(conform::read_snapshot(made, id_at(30), 64).why().code == errc::corrupt);
        CHECK(made.quarantine(id_at(30)));
        CHECK(indexes_of(made) == each.left);
    }
}

TEST_CASE("damage takes a link and what was made from it, and leaves the chain before it") {
    memory_snapshots inside;
    store made(inside);
    save_chain(made, {10, 20, 30});
    CHECK(made.quarantine(id_at(30)));
    CHECK(indexes_of(made) == indexes{20});
    REQUIRE(save(made, 40, id_at(20), true));
    CHECK(made.quarantine(id_at(20)));
    CHECK(indexes_of(inside) == indexes{10});
}

// At most 1.5 % and a manifest; the size of a state changes nothing about it.
TEST_CASE("a save writes what has changed, and the chain restores the whole state") {
    testing::sim_disk disk(1);
    file_store made(store_support::store("snap", disk.files()));
    REQUIRE(made.recover(conform::store_owner));
    snapshot_options numbers;
    numbers.snapshot_free_min = 0;
    const auto saved = [&](persistent_map_image image, u64 index, snapshot_id from) {
        const u64 before = store_support::visible_bytes(disk);
        snapshot_manifest asked = store_support::captured_at(index);
        asked.chunk_bytes = 4096;
        asked.made_from = from;
        mailbox unheard;
        save_job job(made, std::move(image), asked, numbers, {&unheard});
        while (!job.done) job.step();
        REQUIRE_FALSE(job.status);
        return store_support::visible_bytes(disk) - before;
    };
    persistent_map map;
    for (u64 i = 0; i < 10'000; ++i)
        map.insert(map_support::key_of(i), map_support::bytes_of(std::string(300, 'v')));
    const u64 whole = saved(map.capture(), 10, {});
    const persistent_map_image since = map.capture();
    for (u64 i = 0; i < 100; ++i)
        map.insert(map_support::key_of(i * 97), map_support::bytes_of(std::string(300, 'w')));
    const u64 delta = saved(map.capture_delta(since), 20, id_at(10));
    constexpr u64 manifest = 512;
    CHECK(delta * 1000 <= whole * 15 + manifest * 1000);

    persistent_map restored;
    mailbox unheard;
    restore_job job(made, id_at(20), persistent_map_restore(restored), numbers, {&unheard});
    while (!job.filled() && !job.done) job.step();
    REQUIRE(job.filled());
    job.writer().commit();
    CHECK(restored.digest() == map.digest());
}

TEST_CASE("an open reader outlives its chain") {
    testing::sim_disk disk(1);
    file_store made(store_support::store("snap", disk.files()));
    REQUIRE(made.recover(conform::store_owner));
    save_chain(made, {10, 20});
    auto reader = made.open(id_at(20));
    REQUIRE(reader);
    REQUIRE(made.remove(id_at(20)));
    const auto read = conform::read_all(*reader, 64);
    REQUIRE(read);
    CHECK(*read == contents_of_chain({10, 20}));
}

TEST_CASE("digests are those of the whole snapshot's chunks, whatever its links were cut into") {
    store made((memory_snapshots()));
    REQUIRE(save(made, 10, id_at(0), false, 16));
    REQUIRE(save(made, 20, id_at(10), true, 64));
    auto reader = made.open(id_at(20));
    REQUIRE(reader);
    const contents all = contents_of_chain({10, 20});
    for (const u32 section : {0u, 1u}) {
        std::array<digest128, 2> told{};
        REQUIRE(reader->digests(section, 0, told));
        CHECK(told[0] == digest_of(byte_span(all[section]).first(64)));
        CHECK(told[1] == digest_of(byte_span(all[section]).subspan(64)));
        CHECK_FALSE(reader->digests(section, 1, told));
    }
}

// A broken link.
TEST_CASE("after damage the last chain that is whole is left") {
    struct row {
        u64 damaged;
        indexes left;
    };
    for (const row& each : {row{50, {40, 30}}, row{40, {30}}, row{10, {50}}, row{20, {50, 10}}}) {
        CAPTURE(each.damaged);
        testing::sim_disk disk(1);
        {
            file_store made(store_support::store("snap", disk.files()));
            REQUIRE(made.recover(conform::store_owner));
            save_chain(made, {10, 20, 30});
            save_chain(made, {40, 50});
        }
        disk.process_crash();
        REQUIRE(disk.flip_bits(store_support::directory_of(each.damaged) + "/manifest.snap", 40));
        file_store again(store_support::store("snap", disk.files()));
        const result<store_report> report = again.recover(conform::store_owner);
        REQUIRE(report);
        CHECK(indexes_of(again) == each.left);
        CHECK(report->published == each.left.size());
        CHECK(report->found.size() == report->quarantined);
        CHECK(report->removed == 0);  // nothing that a person may want to see
        for (const u64 index : each.left) CHECK(conform::read_snapshot(again, id_at(index), 64));
    }
}

TEST_CASE("a recover() that could not list is tried again, and the store inside recovers once") {
    static int recoveries, failures;
    struct flaky : memory_snapshots {
        result<store_report> recover(const identity& who) {
            ++recoveries;
            return memory_snapshots::recover(who);
        }
        result<std::vector<snapshot_manifest>> list() {
            if (failures-- > 0) return error{errc::io, 0, "flaky: list"};
            return memory_snapshots::list();
        }
    };
    recoveries = 0;
    failures = 1;
    chained<flaky> made((flaky()));
    CHECK(made.recover(conform::store_owner).why().code == errc::io);
    CHECK(made.recover(conform::store_owner));
    CHECK(recoveries == 1);
}
