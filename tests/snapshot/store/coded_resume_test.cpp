// An install through a codec that was suspended is gone on with, and is no snapshot until then.
#include <doctest/doctest.h>

#include <raftkit/policy/codec/identity.hpp>
#include <raftkit/policy/codec/sealed.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

#include <snapshot/store_support.hpp>
#include <support/paper_cipher.hpp>

using namespace raftkit;
using store_support::id_at;

namespace {

using sealed = codec::sealed<paper_cipher>;
template <class... Codecs>
using on_disk = coded<store_support::store, Codecs...>;
template <class... Codecs>
on_disk<Codecs...> in(testing::sim_disk& disk) {
    return on_disk<Codecs...>(store_support::store("snap", disk.files()));
}
template <class... Codecs>
on_disk<Codecs...> opened(testing::sim_disk& disk) {
    auto made = in<Codecs...>(disk);
    REQUIRE(made.recover(conform::store_owner));
    return made;
}

constexpr std::array<u64, 3> sizes{900, 0, 130};
const conform::contents all = conform::some_contents(sizes, 7),
                        others = conform::some_contents(sizes, 8);
constexpr u64 chunks = 15 + 3;
snapshot_manifest offered(u64 index, const conform::contents& of = all) {
    return conform::described_manifest(index, 2, index * 3, 64, of);
}

// `most` chunks, from the last to the first, then it is suspended. How many had to come.
template <class Store>
u64 go_on(Store& to, u64 index, u64 most = ~u64{0}, const conform::contents& of = all) {
    auto writer = to.create(offered(index, of));
    REQUIRE(writer);
    for (auto left = writer->recheck(); !left || *left != 0; left = writer->recheck())
        REQUIRE(left);
    u64 came = 0;
    for (u32 section = 3; section-- > 0;) {
        for (u64 at = (sizes[section] + 63) / 64; at-- > 0;) {
            const u64 size = std::min<u64>(64, sizes[section] - at * 64);
            if (writer->holds(section, at * 64, size)) continue;
            if (came == most) {
                REQUIRE(writer->suspend());
                return came;
            }
            REQUIRE(writer->write(conform::piece_of(of, section, at * 64, size)));
            ++came;
        }
    }
    REQUIRE(writer->publish());
    CHECK(*conform::read_snapshot(to, id_at(index), 100) == of);
    return came;
}

}  // namespace

TEST_CASE("an install through a codec goes on where it was suspended, also in the next process") {
    testing::sim_disk disk(1);
    {
        auto store = opened<sealed>(disk);
        CHECK(go_on(store, 9, 5) == 5);
        CHECK(store.list()->empty());
        CHECK(store.open(id_at(9)).why().code == errc::not_found);
        CHECK(go_on(store, 9, 4) == 4);
        REQUIRE(conform::save(store, conform::captured_manifest(7, 2, 21, 64), all, 64));
    }
    disk.power_cut({.survive_per_million = 0});
    auto store = in<sealed>(disk);
    const auto report = store.recover(conform::store_owner);
    REQUIRE(report);
    CHECK(report->published == 1);
    CHECK(report->resumable == 1);
    CHECK(store.list()->size() == 1);
    CHECK(go_on(store, 9) == chunks - 5 - 4);
    CHECK(store.list()->size() == 2);
}

TEST_CASE("only the same install goes on, and what helps nobody any more goes") {
    testing::sim_disk disk(1);
    auto store = opened<sealed>(disk);
    (void)go_on(store, 9, 5);
    CHECK(go_on(store, 9, ~u64{0}, others) == chunks);
    (void)go_on(store, 12, 5);
    REQUIRE(store.forget_staged());
    CHECK(go_on(store, 12, 5) == 5);
    REQUIRE(conform::save(store, conform::captured_manifest(13, 2, 39, 64), all, 64));
    CHECK(go_on(store, 12) == chunks);
}

TEST_CASE("a program with another codec begins again, and starts") {
    testing::sim_disk disk(1);
    {
        auto store = opened<sealed>(disk);
        (void)go_on(store, 9, 5);
    }
    {
        auto store = opened<codec::zero_runs>(disk);
        CHECK(go_on(store, 9, 5) == 5);
    }
    auto plain = in<codec::identity>(disk);
    const auto report = plain.recover(conform::store_owner);
    REQUIRE(report);
    CHECK(report->published == 0);
    CHECK(report->removed == 1);
    CHECK(go_on(plain, 9) == chunks);
}

TEST_CASE("what is suspended and corrupt comes again") {
    testing::sim_disk disk(1);
    auto store = opened<sealed>(disk);
    (void)go_on(store, 9, 10);
    const std::string path = store_support::directory_of(9) + "/section-000.snap";
    auto bytes = disk.content(path);
    bytes[bytes.size() / 2] ^= std::byte{1};
    disk.plant(path, bytes);
    const u64 came = go_on(store, 9);
    CHECK(came > chunks - 10);
}
