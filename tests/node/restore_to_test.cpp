// The state as it was at any index or time, from an archive.
#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/node/restore_to.hpp>
#include <raftkit/snapshot/chunk_pump.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include <raftkit/base/prng.hpp>

#include <map>

#include <support/table_files.hpp>

using namespace raftkit;
using testing::register_map;

namespace {

constexpr u64 entries = 1200;

// The state after each entry, and an archive of what made it: pieces of log of about a hundred
// entries, and a snapshot now and then. Entry n is stamped n * 10 ns, but for barriers.
struct history {
    memory_snapshots archive;
    std::map<u64, u64> digests{{0, register_map().digest()}};

    explicit history(u64 seed, bool stamps = true) {
        prng random(seed);
        block_pool pool;
        run_builder log(pool);
        archive_writer<memory_snapshots> writer(archive);
        register_map live;
        applier<register_map> queue(live);
        for (u64 index = 1; index <= entries; ++index) {
            const bool barrier = index % 50 == 1;
            const std::vector<std::byte> body =
                barrier ? std::vector<std::byte>()
                        : testing::register_command(testing::register_op::add,
                                                    static_cast<u32>(random.below(30)), index,
                                                    static_cast<u32>(random.below(300)));
            const run_view entry = log.append(
                {{index}, {1 + index / 300}}, barrier ? entry_kind::barrier : entry_kind::command,
                body, stamps && !barrier ? static_cast<i64>(index) * 10 : 0);
            queue.range(entry, false);
            queue.step(nullptr, {});
            digests[index] = live.digest();
            REQUIRE(writer.append(entry));
            if (random.below(100) == 0 || index == entries) REQUIRE(writer.seal());
            if (random.below(300) == 0) save(live, index);
        }
    }
    void save(register_map& live, u64 index) {
        snapshot_manifest asked;
        asked.meta.id = {{{index}, {1 + index / 300}}, u64{1} << 32};
        auto into = archive.create(asked);
        REQUIRE(into);
        auto image = live.capture();
        chunk_pump<register_map::image> pump(64);
        REQUIRE(into->begin_section(pump.describe(*image)));
        while (!pump.ended()) REQUIRE(into->write(*pump.pull(*image)));
        REQUIRE(into->publish());
    }
    result<u64> digest_at(restore_target target) {
        register_map machine;
        const result<index_t> at = restore_to(machine, archive, target);
        if (!at) return at.why();
        CHECK(machine.digest() == digests[at->value]);
        return at->value;
    }
    archive_contents contents() { return contents_of(*archive.list()); }
};

}  // namespace

TEST_CASE("a directory snapshot in an archive is restored to a later index") {
    using tables = testing_support::table_files<testing::sim_files>;
    testing::sim_disk disk(1);
    memory_snapshots archive;
    block_pool pool;
    run_builder log(pool);
    archive_writer<memory_snapshots> writer(archive);
    for (const u64 index : {2U, 3U})
        REQUIRE(writer.append(log.append({{index}, {1}}, entry_kind::command, as_bytes("b"), 0)));
    REQUIRE(writer.seal());
    tables live("live", disk.files());
    REQUIRE(live.add({{1}, {1}}, "a"));
    snapshot_manifest asked;
    asked.meta.id = {live.durable_index(), u64{1} << 32};
    auto image = checkpoints::capture(live).value();
    auto into = archive.create(asked).value();
    REQUIRE(detail::write_image<tables>(image, 64, into));

    tables target("restored", disk.files());
    checkpoints::adapter<tables> restored(target);
    REQUIRE(restore_to(restored, archive, {.index = {2}}));
    CHECK(restored.machine().contents() == "ab");

    target.adopt_failure = {errc::busy};
    checkpoints::adapter<tables> failing(target);
    CHECK(restore_to(failing, archive, {.index = {2}}).why().code == errc::busy);
}

TEST_CASE("a hundred states of the past are what they were") {
    history past(1);
    REQUIRE(past.contents().states.size() > 2);
    REQUIRE(past.contents().logs.size() > 5);
    prng random(2);
    for (int round = 0; round < 100; ++round) {
        const u64 target = random.between(1, entries);
        const result<u64> at = past.digest_at({.index = {target}});
        REQUIRE(at);
        CHECK(*at == target);
    }
}

TEST_CASE("a state of the past becomes a snapshot, at the place where it was") {
    history past(1);
    memory_snapshots shelf;
    for (const u64 target : {1u, 299u, 300u, 777u}) {
        register_map through, machine;
        const result<snapshot_manifest> made =
            restore_as_snapshot(through, past.archive, {.index = {target}}, shelf);
        REQUIRE(made);
        CHECK(made->meta.id.at == log_id{{target}, {1 + target / 300}});
        CHECK_FALSE(detail::restore_state(shelf, made->meta.id, machine));
        CHECK(machine.digest() == past.digests[target]);
        CHECK(made->created_at_unix_ms > 0);
    }
    CHECK(shelf.list()->size() == 4);
    {
        register_map again;
        CHECK(restore_as_snapshot(again, past.archive, {.index = {777}}, shelf));
    }
    register_map through;
    const auto none = restore_as_snapshot(through, past.archive, {.index = {entries + 1}}, shelf);
    CHECK(none.why().code == errc::not_found);
}

TEST_CASE("a time between two entries gives the state of the earlier one") {
    history past(3);
    for (const i64 index : {2, 3, 500, 1199}) {
        for (const i64 later : {0, 1, 9}) {
            const auto at = past.digest_at({.unix_ns = index * 10 + later});
            REQUIRE(at);
            // What follows without a stamp changes nothing.
            CHECK(*at == static_cast<u64>(index) + ((index + 1) % 50 == 1 ? 1 : 0));
        }
    }
    CHECK(*past.digest_at({.unix_ns = 1'000'000}) == entries);
    CHECK(*past.digest_at({.unix_ns = 1}) == 1);
    CHECK(history(3, false).digest_at({.unix_ns = 500}).why().code == errc::invalid_option);
}

TEST_CASE("clocks that go back change nothing: what was stamped later than asked for never comes") {
    // A new leader's clock may be behind. Wherever pieces of log end, the answer is the same.
    constexpr i64 times[] = {10, 50, 20, 30, 60, 40};
    for (u32 cut = 1; cut <= std::size(times); ++cut) {
        CAPTURE(cut);
        memory_snapshots archive;
        block_pool pool;
        run_builder log(pool);
        archive_writer<memory_snapshots> writer(archive);
        for (u64 index = 1; index <= std::size(times); ++index) {
            REQUIRE(writer.append(
                log.append({{index}, {1}}, entry_kind::command, as_bytes("a"), times[index - 1])));
            if (index == cut || index == std::size(times)) REQUIRE(writer.seal());
        }
        const archive_contents all = contents_of(*archive.list());
        CHECK(*index_at(archive, all, 9) == index_t{0});
        CHECK(*index_at(archive, all, 45) == index_t{1});
        CHECK(*index_at(archive, all, 55) == index_t{4});
        CHECK(*index_at(archive, all, 60) == index_t{6});
    }
}

TEST_CASE("a time from which nothing is left is an error, not the first state behind it") {
    for (const std::size_t lost : {std::size_t{0}, std::size_t{3}}) {
        CAPTURE(lost);
        history past(3);
        const archived_log gone = past.contents().logs[lost];
        REQUIRE(past.archive.remove(gone.id));
        const i64 first = static_cast<i64>(gone.id.at.index.value) * 10;
        const i64 last = static_cast<i64>(gone.last.index.value) * 10;
        for (const i64 time : {first + 20, (first + last) / 2, last}) {
            const result<index_t> index = index_at(past.archive, past.contents(), time);
            CHECK(index.why().code == errc::not_found);  // a state may lie at the end of the gap
            CHECK(past.digest_at({.unix_ns = time}).why().code == errc::not_found);
        }
        CHECK(past.digest_at({.unix_ns = 12'000}));  // a snapshot is behind the gap
    }
}

TEST_CASE("a gap is an error that names its first entry, whatever is asked for behind it") {
    history past(4);
    const archive_contents all = past.contents();
    const archived_log lost = all.logs[all.logs.size() / 2];
    REQUIRE(past.archive.remove(lost.id));
    u64 refused = 0;
    for (u64 target = 1; target <= entries; ++target) {
        const result<u64> at = past.digest_at({.index = {target}});
        if (at) continue;
        ++refused;
        CHECK(at.why().code == errc::not_found);
        CHECK(at.why().detail == lost.id.at.index.value);
        CHECK(target >= lost.id.at.index.value);
    }
    CHECK(refused >= lost.last.index.value - lost.id.at.index.value);
    CHECK(past.digest_at({.index = {entries + 1}}).why().detail == entries + 1);
}

TEST_CASE("a damaged state costs a longer way, damaged entries are an error") {
    struct rotting : memory_snapshots {
        explicit rotting(const memory_snapshots& of) : memory_snapshots(of) {}
        snapshot_id rotten;
        struct reader : memory_snapshots::reader {
            reader(memory_snapshots::reader&& of, bool is_rotten)
                : memory_snapshots::reader(std::move(of)), rotten(is_rotten) {}
            result<chunk> read(u32 section, u64 offset, u32 most) const noexcept {
                if (rotten) return error{errc::corrupt, 0, "rot", offset};
                return memory_snapshots::reader::read(section, offset, most);
            }
            bool rotten;
        };
        result<reader> open(snapshot_id id) noexcept {
            auto inner = memory_snapshots::open(id);
            if (!inner) return inner.why();
            return reader(std::move(*inner), id == rotten);
        }
    };
    history past(1);
    rotting store(past.archive);
    store.rotten = past.contents().states.front().id;
    register_map machine;
    REQUIRE(restore_to(machine, store, {.index = {entries}}));
    CHECK(machine.digest() == past.digests[entries]);
    store.rotten = past.contents().logs.back().id;
    CHECK(restore_to(machine, store, {.index = {entries}}).why().code == errc::corrupt);
}

TEST_CASE("what was not sealed is not there, and can be written again") {
    memory_snapshots store;
    block_pool pool;
    run_builder log(pool);
    archive_writer<memory_snapshots> writer(store);
    const run_view first = log.append({{1}, {1}}, entry_kind::command, as_bytes("a"), 0);
    const run_view second = log.append({{2}, {1}}, entry_kind::command, as_bytes("b"), 0);
    REQUIRE(writer.append(first));
    writer.drop();
    CHECK(store.list()->empty());
    REQUIRE(writer.append(first));
    CHECK(writer.append(first).why().code == errc::invalid_option);  // and all of it is gone
    REQUIRE(writer.append(first));
    REQUIRE(writer.append(second));
    const result<archived_log> piece = writer.seal();
    REQUIRE(piece);
    CHECK(piece->last == log_id{{2}, {1}});
    CHECK(writer.empty());
    CHECK(contents_of(*store.list()).logs.size() == 1);
}

namespace {

struct registers_of_version_3 : register_map {
    static constexpr u32 commands = 3;
};

// Returns an archive whose second entry is a configuration with `commands` and `traits`.
memory_snapshots archive_agreeing_on(u32 commands, u32 traits) {
    memory_snapshots archive;
    block_pool pool;
    run_builder log(pool);
    archive_writer<memory_snapshots> writer(archive);
    configuration raised{{2}, false, {{{1}, member_role::voter, {}, 0, {}}}, 2, commands};
    raised.traits = traits;
    std::vector<std::byte> list;
    encode(raised, list);
    REQUIRE(writer.append(log.append({{1}, {1}}, entry_kind::barrier, {}, 0)));
    REQUIRE(writer.append(log.append({{2}, {1}}, entry_kind::membership, list, 0)));
    REQUIRE(writer.seal());
    return archive;
}

}  // namespace

TEST_CASE("a machine that knows fewer commands than the log's cluster replays no further") {
    memory_snapshots archive = archive_agreeing_on(3, 0);
    register_map before, after;
    CHECK(restore_to(before, archive, {.index = {1}}));
    const error why = restore_to(after, archive, {.index = {2}}).why();
    CHECK(why.code == errc::incompatible);
    CHECK(why.detail == 3);
    CHECK(to_string(why).find("Use the application version of the cluster") != std::string::npos);
    registers_of_version_3 newer;
    CHECK(restore_to(newer, archive, {.index = {2}}));
}

TEST_CASE("a log with idempotent requests is replayed only into exactly_once") {
    memory_snapshots archive = archive_agreeing_on(0, core::traits_of_exactly_once);
    register_map plain;
    const error why = restore_to(plain, archive, {.index = {2}}).why();
    CHECK(to_string(why).find("Wrap the state machine in exactly_once") != std::string::npos);
    exactly_once<register_map> wrapped;
    CHECK(restore_to(wrapped, archive, {.index = {2}}));
}
