#include <doctest/doctest.h>

#include <raftkit/policy/codec/chain.hpp>
#include <raftkit/policy/codec/identity.hpp>
#include <raftkit/policy/codec/sealed.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

#include <snapshot/store_support.hpp>
#include <support/conform_checks.hpp>
#include <support/paper_cipher.hpp>

using namespace raftkit;
using conform_support::each_check;
using store_support::id_at;

namespace {

using sealed = codec::sealed<paper_cipher>;
using disk_store = store_support::store;
template <class... Codecs>
using on_disk = coded<disk_store, Codecs...>;

template <class Codec>
struct places : store_support::sim_places {
    auto fresh() { return on_disk<Codec>(sim_places::fresh()); }
    auto again() { return on_disk<Codec>(sim_places::again()); }
};

constexpr std::array<u64, 2> sizes{20'000, 300};
const conform::contents noise = conform::some_contents(sizes, 1);
snapshot_manifest at(u64 index) { return conform::captured_manifest(index, 2, index * 3, 1000); }

template <class Store>
Store opened(Store made) {
    REQUIRE(made.recover(conform::store_owner));
    return made;
}
template <class... Codecs>
on_disk<Codecs...> in(testing::sim_disk& disk) {
    return on_disk<Codecs...>(disk_store("snap", disk.files()));
}
on_disk<sealed> with_keys(testing::sim_disk& disk, std::vector<u64> keys) {
    return on_disk<sealed>(disk_store("snap", disk.files()), sealed(paper_cipher{std::move(keys)}));
}

}  // namespace

TEST_CASE("a coded store does what a store must do, whatever the codec") {
    conform::check_snapshot_store(places<codec::zero_runs>(), each_check);
    conform::check_snapshot_store(places<codec::chain<codec::zero_runs, sealed>>(), each_check);
    conform::check_snapshot_store(places<codec::identity>(), each_check);
}

TEST_CASE("a sparse state takes the room of what is in it") {
    conform::contents sparse{std::vector<std::byte>(2'000'000), noise[0]};
    testing::sim_disk disk(1);
    auto store = opened(in<codec::zero_runs>(disk));
    const auto made = conform::save(store, at(5), sparse, 1000);
    REQUIRE(made);
    CHECK(made->meta.bytes == 2'020'000);
    REQUIRE(store.list());
    CHECK(store.stored_bytes(*made) < 100'000);
    CHECK(store_support::visible_bytes(disk) < 100'000);
}

TEST_CASE("a chunk is read without the ones before it") {
    testing::sim_disk disk(1);
    auto store = opened(in<codec::chain<codec::zero_runs, sealed>>(disk));
    conform::contents much = conform::some_contents(std::array<u64, 1>{1'000'000}, 2);
    REQUIRE(conform::save(store, at(5), much, 1000));
    const std::string path = store_support::directory_of(5) + "/section-000.snap";
    REQUIRE(store.file_of(id_at(5), 0) == path);
    auto bytes = disk.content(path);
    bytes[1000] ^= std::byte{1};
    disk.plant(path, bytes);
    auto reader = store.open(id_at(5));
    REQUIRE(reader);
    CHECK(reader->read(0, 500, 10).why().code == errc::corrupt);
    const auto read = reader->read(0, 900'500, 700);  // of two chunks
    REQUIRE(read);
    CHECK(std::ranges::equal(read->bytes.bytes(), byte_span(much[0]).subspan(900'500, 700)));
}

TEST_CASE("snapshots of several codecs, and of none, stay readable in one store") {
    testing::sim_disk disk(1);
    const auto has = [](auto store, std::initializer_list<u64> indexes) {
        for (const u64 index : indexes) {
            const auto read = conform::read_snapshot(store, id_at(index), 700);
            CHECK_MESSAGE((read && *read == noise), index);
        }
        CHECK(store.list()->size() == indexes.size());
    };
    {
        auto none = opened(disk_store("snap", disk.files()));
        REQUIRE(conform::save(none, at(5), noise, 1000));
        REQUIRE(conform::save(none, at(6), conform::contents(1), 1000));
        REQUIRE(none.remove(id_at(6)));
    }
    {
        auto first = opened(in<codec::zero_runs>(disk));
        REQUIRE(conform::save(first, at(7), noise, 1000));
        has(first, {7, 5});
    }
    {
        auto second = opened(in<sealed, codec::zero_runs>(disk));
        REQUIRE(conform::save(second, at(9), noise, 1000));
        has(second, {9, 7, 5});
    }
    const error lacks = in<sealed>(disk).recover(conform::store_owner).why();
    CHECK(lacks.code == errc::incompatible);
    CHECK(lacks.detail == codec::zero_runs::id);
    auto back = opened(in<codec::identity, codec::zero_runs, sealed>(disk));
    REQUIRE(conform::save(back, at(11), noise, 1000));
    has(back, {11, 9, 7, 5});
    CHECK(back.open(id_at(11))->manifest().codec == 0);
}

TEST_CASE("a recover() that lacked a key is tried again when it has come") {
    static bool has_come;
    struct late_cipher : paper_cipher {
        bool open(u64 with, byte_span bound, byte_span bytes, mutable_byte_span into) noexcept {
            return has_come && paper_cipher::open(with, bound, bytes, into);
        }
    };
    testing::sim_disk disk(1);
    {
        auto store = opened(with_keys(disk, {1}));
        REQUIRE(conform::save(store, at(5), noise, 1000));
    }
    on_disk<codec::sealed<late_cipher>> store(disk_store("snap", disk.files()),
                                              codec::sealed(late_cipher{}));
    has_come = false;
    for (int again = 0; again < 2; ++again)
        CHECK(store.recover(conform::store_owner).why().code == errc::unauthentic);
    has_come = true;
    const result<store_report> found = store.recover(conform::store_owner);
    CHECK((found && found->published == 1));
    CHECK(store.recover(conform::store_owner).why().code == errc::busy);
}

TEST_CASE("without its key a snapshot is unauthentic, and not lost") {
    testing::sim_disk disk(1);
    {
        auto store = opened(with_keys(disk, {5}));
        REQUIRE(conform::save(store, at(5), noise, 1000));
    }
    const error why = with_keys(disk, {6}).recover(conform::store_owner).why();
    CHECK(why.code == errc::unauthentic);
    CHECK(why.detail == 5);
    auto both = opened(with_keys(disk, {5, 6}));  // the new key is for new ones
    REQUIRE(conform::save(both, at(7), noise, 1000));
    for (const u64 index : {5u, 7u}) {
        const auto read = conform::read_snapshot(both, id_at(index), 700);
        CHECK_MESSAGE((read && *read == noise), index);
    }
}

TEST_CASE("nothing of a sealed state stands on the disk") {
    testing::sim_disk disk(1);
    auto store = opened(in<sealed>(disk));
    auto writer = store.create(at(5));
    REQUIRE(writer);
    const std::string secret = "a word that is looked for";
    section_meta named{secret, 0, {}, {}, {}, {}};
    named.user_meta.assign(as_bytes(secret).begin(), as_bytes(secret).end());
    REQUIRE(writer->begin_section(named));
    REQUIRE(writer->write({0, 0, buffer::copy_of(as_bytes(secret)), true, true}));
    const auto made = writer->publish();
    REQUIRE(made);
    CHECK(made->sections[0].name == secret);
    const digest128 digest = digest_of(as_bytes(secret));
    std::array<std::byte, 16> digest_bytes;
    store_digest(digest_bytes.data(), digest);
    for (const std::string& path : disk.paths()) {
        const auto bytes = disk.content(path);
        CHECK(std::ranges::search(bytes, as_bytes(secret)).empty());
        CHECK(std::ranges::search(bytes, digest_bytes).empty());
    }
}

TEST_CASE("names and user_meta of a coded snapshot may be as long as without a codec") {
    memory_snapshots plain;
    coded<memory_snapshots, codec::zero_runs> store(plain);
    auto writer = store.create(at(5));
    REQUIRE(writer);
    for (u32 section = 0; section < 3; ++section) {
        section_meta named{"state-" + std::to_string(section), 0, {}, {}, {}, {}};
        named.user_meta = conform::some_contents(std::array<u64, 1>{64u << 10}, section + 1)[0];
        REQUIRE(writer->begin_section(named));
        REQUIRE(writer->write({section, 0, {}, true, section == 2}));
    }
    const auto made = writer->publish();
    REQUIRE(made);
    CHECK(store.list()->front() == *made);
    CHECK(store.open(id_at(5))->manifest().sections[2].user_meta.size() == 64u << 10);
}

namespace {

// Gives nothing back before it is published.
struct forgetful_store : memory_snapshots {
    struct writer : memory_snapshots::writer {
        explicit writer(memory_snapshots::writer made)
            : memory_snapshots::writer(std::move(made)) {}
        void read_back() = delete;
    };
    result<writer> create(const snapshot_manifest& asked) {
        auto made = memory_snapshots::create(asked);
        if (!made) return made.why();
        return writer(std::move(*made));
    }
};
static_assert(rereading_writer<memory_snapshots::writer> &&
              !rereading_writer<forgetful_store::writer>);

}  // namespace

TEST_CASE("an install of a store that gives nothing back keeps what came out of order") {
    struct {
        auto fresh() { return coded<forgetful_store, codec::zero_runs>(forgetful_store()); }
    } forgetful;
    conform::check_snapshot_store(forgetful, each_check);
    // All but the first chunk: more than is kept.
    const conform::contents all = conform::some_contents(std::array<u64, 1>{70u << 20}, 1);
    coded<forgetful_store, codec::zero_runs> store{forgetful_store()};
    auto writer = store.create(conform::described_manifest(5, 2, 9, 1u << 20, all));
    REQUIRE(writer);
    result<void> written;
    for (u64 offset = 1u << 20; written && offset < all[0].size(); offset += 1u << 20)
        written = writer->write(conform::piece_of(all, 0, offset, 1u << 20));
    CHECK(written.why().code == errc::too_large);
}

TEST_CASE("what came out of order is read back a little at a time") {
    const conform::contents all = conform::some_contents(std::array<u64, 1>{4u << 20}, 1);
    coded<memory_snapshots, codec::zero_runs> store{memory_snapshots()};
    const snapshot_manifest asked = conform::described_manifest(5, 2, 9, 256u << 10, all);
    auto writer = store.create(asked);
    REQUIRE(writer);
    for (u64 offset = all[0].size(); offset != 0; offset -= 256u << 10)
        REQUIRE(writer->write(conform::piece_of(all, 0, offset - (256u << 10), 256u << 10)));
    int steps = 0;
    for (auto read = writer->recheck(); *read != 0; read = writer->recheck()) {
        CHECK(*read <= 1u << 20);
        ++steps;
    }
    CHECK(steps == 4);
    CHECK(*writer->publish() == asked);
}

TEST_CASE("a member that is inherited from the decorator and does not fit is not warned of") {
    using store = on_disk<codec::zero_runs>;
    struct mistaken : store {
        int leftover() { return 0; }
    };
    using member = detail::optional_in_store::leftover;
    CHECK_FALSE(member::found<store>);
    CHECK_FALSE(member::resembled<store>);
    CHECK(member::resembled<mistaken>);
}
