#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/snapshot/store/retrying.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include <support/quick_clock.hpp>

#include <doctest/doctest.h>

using namespace raftkit;
using quick_clock::time_now;

namespace {

// Calls of one kind fail from the `from`th on, so many times.
struct plan {
    store_call what = store_call::list;
    u32 from = 1, times = 0;
    errc how = errc::io;
    bool after = false;  // it has happened, and the answer is lost
    std::array<u32, store_calls> calls{};
    u32 count(store_call of) const { return calls[std::size_t(of)]; }
};
struct failing_calls {
    plan* by;
    template <class Call>
    auto operator()(store_call what, u64, Call&& call) -> decltype(call()) {
        const u32 nth = ++by->calls[std::size_t(what)];
        if (what != by->what || nth < by->from || nth >= by->from + by->times) return call();
        if (by->after) (void)call();
        return error{by->how, 0, "planned"};
    }
};
template <class Store>
auto retrying_around(Store inner, plan& by, const retry_options& options = {}) {
    return retrying(store_decorator<Store, failing_calls>(std::move(inner), &by), options,
                    quick_clock::clock);
}

constexpr std::array<u64, 2> sizes{200, 70};
const conform::contents all = conform::some_contents(sizes, 1);
const snapshot_manifest captured = conform::captured_manifest(5, 2, 9, 64);

}  // namespace

TEST_CASE("what failed twice for a passing reason succeeds the third time, each after a pause") {
    for (const errc passing : {errc::io, errc::timed_out}) {
        plan by{.times = 2, .how = passing};
        auto store = retrying_around(memory_snapshots(), by);
        const instant begun = time_now;
        CHECK(store.list());
        CHECK(time_now - begun == seconds(2));
        CHECK(by.count(store_call::list) == 3);
        CHECK(store.retries() == 2);
        CHECK(store.exhausted() == 0);
    }
}

TEST_CASE("after the last attempt its error stays") {
    plan by{.times = 4};
    auto store = retrying_around(memory_snapshots(), by);
    CHECK(store.list().why().code == errc::io);
    CHECK(by.count(store_call::list) == 3);
    CHECK(store.exhausted() == 1);
    CHECK(store.list());  // the next call has attempts of its own
}

TEST_CASE("what would fail again is told at once") {
    for (const errc lasting :
         {errc::no_space, errc::corrupt, errc::not_found, errc::incompatible}) {
        plan by{.times = 1, .how = lasting};
        auto store = retrying_around(memory_snapshots(), by);
        CHECK(store.list().why().code == lasting);
        CHECK(store.retries() == 0);
    }
}

TEST_CASE("a removal whose answer was lost is no error") {
    plan by{.what = store_call::remove, .times = 1, .after = true};
    auto store = retrying_around(memory_snapshots(), by);
    REQUIRE(conform::save(store, captured, all, 64));
    CHECK(store.remove(captured.meta.id));
    CHECK(store.list()->empty());
    CHECK(store.remove(captured.meta.id).why().code == errc::not_found);  // this one never was
}

TEST_CASE("a removal whose sync failed outlasts a power cut once it is said to be done") {
    for (const bool aside : {false, true}) {
        CAPTURE(aside);
        testing::sim_disk disk(1);
        using on_disk = basic_file_snapshots<testing::sim_files>;
        {
            retrying store(on_disk("snap", disk.files()), {}, quick_clock::clock);
            REQUIRE(store.recover(conform::store_owner));
            REQUIRE(conform::save(store, captured, all, 64));
            disk.fail(testing::disk_call::sync_directory, 1, EIO);
            const snapshot_id id = captured.meta.id;
            CHECK((aside ? store.quarantine(id) : store.remove(id)));
            CHECK(store.retries() == 1);
            disk.power_cut({.names = testing::power_cut_odds::names_fate::lost});
        }
        on_disk again("snap", disk.files());
        REQUIRE(again.recover(conform::store_owner));
        CHECK(again.list()->empty());
    }
}

TEST_CASE("a writer that fails at any call gives way to a fresh one that has what it had") {
    u32 moments = 0;
    for (const store_call what :
         {store_call::begin_section, store_call::write, store_call::publish, store_call::create}) {
        for (u32 from = 1; from <= 6; ++from) {
            plan by{.what = what, .from = from, .times = 2};
            auto store = retrying_around(memory_snapshots(), by);
            const auto told = conform::save(store, captured, all, 64);
            CAPTURE(int(what));
            CAPTURE(from);
            REQUIRE(told);
            const auto read = conform::read_snapshot(store, captured.meta.id, 100);
            CHECK((read && *read == all));
            const bool struck = store.retries() != 0;
            moments += struck ? 1 : 0;
            if (struck && what != store_call::create) CHECK(by.count(store_call::create) == 3);
        }
    }
    CHECK(moments == 2 + 6 + 1 + 1);
}

TEST_CASE("a writer has so many attempts in all, and has then ended") {
    plan by{.what = store_call::write, .from = 3, .times = 3};
    auto store = retrying_around(memory_snapshots(), by);
    auto writer = store.create(captured);
    REQUIRE(writer);
    CHECK(conform::pump_all(*writer, all, 64).why().code == errc::io);
    CHECK(by.count(store_call::create) == 3);
    CHECK_FALSE(writer->write(conform::piece_of(all, 0, 0, 64)));
    CHECK_FALSE(writer->publish());
    CHECK(store.list()->empty());
}

TEST_CASE("a snapshot larger than what is remembered ends with its first error") {
    plan by{.what = store_call::publish, .times = 1};
    auto store = retrying_around(memory_snapshots(), by, {.remembered_bytes_max = 269});
    CHECK(conform::save(store, captured, all, 64).why().code == errc::io);
    auto larger = retrying_around(memory_snapshots(), by, {.remembered_bytes_max = 270});
    by.calls = {};
    CHECK(conform::save(larger, captured, all, 64));
}

TEST_CASE("an install is written again only if all of it came through this writer") {
    for (const bool staged : {false, true}) {
        CAPTURE(staged);
        testing::sim_disk disk(1);
        plan by{.what = store_call::write, .from = 3, .times = 1};
        auto store =
            retrying_around(basic_file_snapshots<testing::sim_files>("snap", disk.files()), by);
        REQUIRE(store.recover(conform::store_owner));
        const snapshot_manifest asked = conform::described_manifest(5, 2, 9, 64, all);
        if (staged) {
            auto first = store.create(asked);
            REQUIRE(first);
            REQUIRE(first->write(conform::piece_of(all, 0, 0, 64)));
            REQUIRE(first->suspend());
            --by.from;
        }
        auto writer = store.create(asked);
        REQUIRE(writer);
        while (*writer->recheck() != 0) continue;
        REQUIRE(writer->holds(0, 0, 64) == staged);
        if (!staged) REQUIRE(writer->write(conform::piece_of(all, 0, 0, 64)));
        REQUIRE(bool(writer->write(conform::piece_of(all, 1, 0, 64))) == !staged);
        if (staged) continue;
        REQUIRE(writer->write(conform::piece_of(all, 0, 64, 136)));
        CHECK(writer->holds(0, 0, 200));
        REQUIRE(writer->write(conform::piece_of(all, 1, 64, 6)));
        CHECK(writer->publish());
        CHECK(store.retries() == 1);
    }
}

TEST_CASE("numbers that make no sense are refused") {
    CHECK(retry_options{}.validate());
    CHECK_FALSE(retry_options{.attempts = 0}.validate());
    CHECK_FALSE(retry_options{.delay = seconds(-1)}.validate());
}

TEST_CASE("a retrying store with invalid options fails with invalid_option") {
    retrying store(memory_snapshots{}, {.attempts = 0});
    CHECK(store.recover({}).why().code == errc::invalid_option);
    CHECK(store.list().why().code == errc::invalid_option);
}
