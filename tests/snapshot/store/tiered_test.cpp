#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/snapshot/store/tiered.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/crash_points.hpp>
#include <raftkit/testing/sim/bucket.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include <support/quick_clock.hpp>

#include <doctest/doctest.h>

#include <optional>

using namespace raftkit;
using testing::bucket_call;

namespace {

using near_store = basic_file_snapshots<testing::sim_files>;
using far_store = object_snapshots<testing::sim_objects>;

constexpr std::array<u64, 1> little{500}, much{5000};
const conform::contents small = conform::some_contents(little, 1);
const conform::contents large = conform::some_contents(much, 2);

struct tiers {
    testing::sim_disk disk{1};
    testing::sim_bucket bucket;

    near_store near() { return near_store("snap", disk.files()); }
    far_store far() {
        return far_store(testing::sim_objects(bucket), {.object_bytes = 1000}, quick_clock::clock);
    }
    auto both() {
        tiered made(near(), far(), {.local_bytes_max = 1000, .local_free_min = 10'000});
        REQUIRE(made.recover(conform::store_owner));
        return made;
    }
    // What each of them lists by itself.
    std::pair<std::size_t, std::size_t> places() {
        disk.process_crash();
        near_store one = near();
        far_store other = far();
        REQUIRE(one.recover(conform::store_owner));
        REQUIRE(other.recover(conform::store_owner));
        return {one.list()->size(), other.list()->size()};
    }
};
using counts = std::pair<std::size_t, std::size_t>;

snapshot_manifest captured_at(u64 index) { return conform::captured_manifest(index, 2, 9, 100); }
template <class Store>
bool reads(Store& from, u64 index, const conform::contents& all) {
    const auto read = conform::read_snapshot(from, {{{index}, {2}}, 9}, 300);
    return read && *read == all;
}

}  // namespace

TEST_CASE("small snapshots stay near, large ones and those without room go far") {
    for (const bool known : {false, true}) {  // its size, when it begins
        for (const bool is_large : {false, true}) {
            for (const bool room : {false, true}) {
                CAPTURE(known);
                CAPTURE(is_large);
                CAPTURE(room);
                tiers where;
                auto store = where.both();
                if (!room) where.disk.set_capacity(10'100);
                const conform::contents& all = is_large ? large : small;
                const snapshot_manifest asked =
                    known ? conform::described_manifest(5, 2, 9, 100, all) : captured_at(5);
                REQUIRE(conform::save(store, asked, all, 100));
                CHECK(store.list()->size() == 1);
                CHECK(reads(store, 5, all));
                CHECK(store.stranded() == 0);
                where.disk.set_capacity(testing::sim_disk::unlimited);
                CHECK(where.places() == (is_large || !room ? counts{0, 1} : counts{1, 0}));
            }
        }
    }
}

TEST_CASE("what can't be moved stays near, is published, and is counted") {
    for (u64 nth = 1; nth <= 7; ++nth) {
        CAPTURE(nth);
        tiers where;
        auto store = where.both();
        where.bucket.fail(bucket_call::put, nth, errc::io);
        CHECK(conform::save(store, captured_at(5), large, 100));
        CHECK(store.list()->size() == 1);
        CHECK(reads(store, 5, large));
        CHECK(store.stranded() == 1);
        CHECK(where.places() == counts{1, 0});
    }
}

TEST_CASE("a crash at any call of a move leaves the snapshot in one place at least, then in one") {
    u32 near = 0, far = 0;
    for (u64 nth = 1; nth <= 12; ++nth) {
        for (const bool happens : {false, true}) {
            CAPTURE(nth);
            CAPTURE(happens);
            tiers where;
            {
                auto store = where.both();
                where.bucket.crash_at(nth, happens);
                CHECK(conform::save(store, captured_at(5), large, 100));
                where.disk.crash_at(1);
            }
            where.disk.process_crash();
            where.bucket.restart();
            {
                auto store = where.both();
                CHECK(store.list()->size() == 1);
                CHECK(reads(store, 5, large));
            }
            const counts now = where.places();
            CHECK(now.first + now.second == 1);
            near += now.first == 1 ? 1 : 0;
            far += now.second == 1 ? 1 : 0;
        }
    }
    CHECK(near > 5);
    CHECK(far > 2);
}

TEST_CASE("a crash at any call to the disk leaves the state before or the state after") {
    using indexes = std::vector<u64>;  // newest first
    struct promise {
        indexes state, next;
    };
    std::optional<testing::sim_bucket> bucket;
    const auto opened = [&](testing::sim_disk& disk) {
        return tiered(near_store("snap", disk.files()),
                      far_store(testing::sim_objects(*bucket), {}, quick_clock::clock),
                      {.local_bytes_max = 1000, .local_free_min = 0});
    };
    const auto steps = [&](testing::sim_disk& disk) {
        auto store = opened(disk);
        promise now;
        const auto step = [&](indexes after, const auto& done) {
            now.next = std::move(after);
            if (!done()) return false;
            now.state = now.next;
            return true;
        };
        (void)(step({}, [&] { return bool(store.recover(conform::store_owner)); }) &&
               step({5}, [&] { return conform::save(store, captured_at(5), small, 100); }) &&
               step({6, 5}, [&] { return conform::save(store, captured_at(6), large, 500); }) &&
               step({6}, [&] {
                   return store.remove({{{5}, {2}}, 9});
               }));
        return now;
    };
    const auto check = [&](testing::sim_disk& disk, promise& now) -> std::string {
        auto store = opened(disk);
        const auto report = store.recover(conform::store_owner);
        if (!report) return "does not open";
        if (!report->found.empty()) return "a crash damaged something";
        indexes seen;
        const auto listed = store.list();
        for (const snapshot_manifest& each : *listed) {
            seen.push_back(each.meta.id.at.index.value);
            if (!reads(store, seen.back(), seen.back() == 5 ? small : large))
                return "a listed snapshot does not read back";
        }
        if (report->published != seen.size()) return "lists other snapshots than it reports";
        if (seen != now.state && seen != now.next) return "neither the one state nor the other";
        now.state = now.next = seen;
        return "";
    };
    const auto seen = testing::enumerate(
        {.calls_max = 300, .tears_max = 2}, [&](testing::sim_disk&) { bucket.emplace(); }, steps,
        check);
    CHECK(seen.why() == "");
    CHECK(seen.calls > 50);
}

TEST_CASE("after a save that did not fit near, the next one goes far") {
    tiers where;
    auto store = where.both();
    where.disk.set_capacity(13'000);
    CHECK(conform::save(store, captured_at(5),
                        conform::some_contents(std::array<u64, 1>{20'000}, 1), 100)
              .why()
              .code == errc::no_space);
    CHECK(conform::save(store, captured_at(6),
                        conform::some_contents(std::array<u64, 1>{20'000}, 1), 100));
    where.disk.set_capacity(testing::sim_disk::unlimited);
    CHECK(where.places() == counts{0, 1});
}

TEST_CASE("a recover() that failed at any listing of the bucket is tried again") {
    u64 nth = 1;
    for (;; ++nth) {
        CAPTURE(nth);
        tiers where;
        auto before = where.both();
        REQUIRE(conform::save(before, captured_at(5), large, 100));
        tiered store(near_store("other", where.disk.files()), where.far(), {});
        where.bucket.fail(bucket_call::list, nth, errc::incompatible);
        if (store.recover(conform::store_owner)) break;
        REQUIRE(store.recover(conform::store_owner));
        CHECK(reads(store, 5, large));
    }
    CHECK(nth > 2);  // the far store's own listing, and the one after it
}
