// Reads three generations of one state, saved by 0.1 (ac834ba) in every store format: files,
// references to a state machine's files, objects in a bucket, tiers, delta chains, deduplicated
// chunks, and the zero-run, compression and encryption codecs.
#include <doctest/doctest.h>

#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/capture/map_merge.hpp>
#include <raftkit/snapshot/capture/persistent_map.hpp>
#include <raftkit/snapshot/read_through.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/deduplicating.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/snapshot/store/tiered.hpp>

#include <algorithm>
#include <fstream>
#include <map>
#include <vector>

#include "compat/unpacked_data.hpp"

#if __has_include(<zstd.h>)
#include <raftkit/adapters/zstd_codec.hpp>
#include <raftkit/policy/codec/chain.hpp>
#include <raftkit/policy/codec/sealed.hpp>
#endif

using namespace raftkit;

namespace {

namespace fs = std::filesystem;
using rows = std::map<std::string, std::string>;

// Returns the expected state. Each generation changes the last 20 rows of the previous one.
rows state_of(int generation) {
    rows made;
    for (int now = 1; now <= generation; ++now) {
        const std::string name = std::to_string(now), before = std::to_string(now - 1);
        for (int row = now == 1 ? 0 : 60; row < 80; ++row) {
            std::string value = "row " + std::to_string(row) + " of generation " + name + ":";
            while (value.size() < 900) {
                const int number = row * 7919 + static_cast<int>(value.size());
                value += " " + std::to_string(number);
            }
            made["row " + std::to_string(row)] = value;
        }
        made["generation"] = name;
        made["only in " + name] = "yes";
        if (now == 1) made["zeros"] = std::string(65536, '\0');
        made.erase("only in " + before);
        if (now > 1) made.erase("row " + name);
    }
    return made;
}

template <class Store>
rows load(Store& store, snapshot_id id) {
    auto reader = store.open(id);
    REQUIRE(reader);
    CHECK(reader->manifest().schema == 3);
    CHECK(reader->manifest().created_at_unix_ms == 1'700'000'000'000);
    CHECK(reader->manifest().meta.members.find({1}) != nullptr);
    persistent_map map(42);
    persistent_map_restore into(map);
    for (read_place at; !at.ended;) {
        const auto piece = next_chunk(*reader, at, reader->manifest().chunk_bytes);
        REQUIRE(piece);
        REQUIRE(into.write(*piece));
    }
    into.commit();
    rows found;
    map.for_each([&](std::string_view key, byte_span value) {
        found[std::string(key)] = std::string(as_text(value));
    });
    return found;
}

// Checks that the store lists exactly `generations`. A delta chain lists only the newest one.
template <class Store>
void check_all(Store store, std::vector<int> generations) {
    REQUIRE(store.recover(identity{0x5eed, 1, {1}, u64{7} << 16}));
    const auto listed = store.list();
    REQUIRE(listed);
    REQUIRE(listed->size() == generations.size());
    for (std::size_t k = 0; k < generations.size(); ++k) {
        const snapshot_id id = (*listed)[k].meta.id;
        CHECK(id.at.index.value == static_cast<u64>(generations[k]) * 100);
        CHECK((load(store, id) == state_of(generations[k])));
    }
}

struct folder {  // a bucket backed by a folder
    std::string root;

    result<void> put(const std::string& name, byte_span bytes) {
        std::ofstream(root + "/" + name, std::ios::binary) << as_text(bytes);
        return {};
    }
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) {
        std::ifstream in(root + "/" + name, std::ios::binary);
        if (!in) return error{errc::not_found, 0, "folder.get"};
        in.seekg(static_cast<std::streamoff>(offset));
        in.read(reinterpret_cast<char*>(into.data()), static_cast<std::streamsize>(into.size()));
        return static_cast<u64>(in.gcount());
    }
    result<std::vector<std::string>> list(const std::string& prefix, const std::string& after) {
        std::vector<std::string> names;
        for (const auto& each : fs::recursive_directory_iterator(root)) {
            const std::string name = each.path().lexically_relative(root).string();
            if (each.is_regular_file() && name.starts_with(prefix) && name > after)
                names.push_back(name);
        }
        std::ranges::sort(names);
        return names;
    }
    result<void> erase(const std::string& name) {
        fs::remove(root + "/" + name);
        return {};
    }
};

}  // namespace

TEST_CASE("file snapshots saved by 0.1 can be read") {
    const compat::unpacked_data data("store-file");
    check_all(file_snapshots(data / "1/snap"), {3, 2, 1});
}

TEST_CASE("object snapshots saved by 0.1 can be read") {
    const compat::unpacked_data data("store-object");
    check_all(object_snapshots<folder>(folder{data / "1/bucket"},
                                       {.prefix = "compat", .object_bytes = 65536}),
              {3, 2, 1});
}

TEST_CASE("a delta chain saved by 0.1 can be read") {
    const compat::unpacked_data data("store-chained");
    check_all(chained(file_snapshots(data / "1/snap")), {3});
}

TEST_CASE("a merging delta chain saved by 0.1 can be read") {
    const compat::unpacked_data data("store-merging");
    check_all(chained<file_snapshots, merge_maps>(file_snapshots(data / "1/snap")), {3});
}

TEST_CASE("snapshots saved by 0.1 that refer to the state machine's files can be read") {
    const compat::unpacked_data data("store-referencing");
    check_all(file_snapshots(data / "1/snap"), {3, 2, 1});
}

TEST_CASE("tiered snapshots saved by 0.1 can be read") {
    // The newest snapshot is in local files, and the older ones are in the bucket.
    const compat::unpacked_data data("store-tiered");
    const object_snapshots<folder> bucket(folder{data / "1/bucket"},
                                          {.prefix = "compat", .object_bytes = 65536});
    check_all(tiered(file_snapshots(data / "1/snap"), bucket,
                     {.local_bytes_max = 137'500, .local_free_min = 0}),
              {3, 2, 1});
}

TEST_CASE("snapshots saved by 0.1 with the zero_runs codec can be read") {
    const compat::unpacked_data data("store-zero_runs");
    check_all(coded<file_snapshots, codec::zero_runs>(file_snapshots(data / "1/snap")), {3, 2, 1});
}

TEST_CASE("deduplicated snapshots saved by 0.1 can be read") {
    const compat::unpacked_data data("store-deduplicating");
    check_all(deduplicating_snapshots(data / "1/snap"), {3, 2, 1});
}

#if __has_include(<zstd.h>)
namespace {

// An insecure cipher for tests: a simple keystream, with a digest as the authentication tag.
struct toy_cipher {
    static constexpr u32 id = 77, overhead = 24;

    u64 key() const noexcept { return 5; }
    bool seal(u64, byte_span, byte_span, mutable_byte_span) noexcept { return false; }
    bool open(u64 with, byte_span bound, byte_span sealed, mutable_byte_span into) noexcept {
        const byte_span body = sealed.subspan(overhead);
        digest128_builder all;
        all.update(bound);
        all.update(body);
        const digest128 tag = all.finish();
        if (with != key() || load_le<u64>(sealed.data() + 8) != tag[0] ||
            load_le<u64>(sealed.data() + 16) != tag[1])
            return false;
        u64 stream = load_le<u64>(sealed.data());
        for (std::size_t k = 0; k < body.size(); ++k) {
            stream = stream * 6364136223846793005U + 1442695040888963407U;
            into[k] = body[k] ^ static_cast<std::byte>(stream >> 56);
        }
        return true;
    }
};

}  // namespace

TEST_CASE("compressed snapshots saved by 0.1 can be read") {
    const compat::unpacked_data data("store-zstd");
    check_all(coded<file_snapshots, codec::zstd, codec::zero_runs>(file_snapshots(data / "1/snap")),
              {3, 2, 1});
}

TEST_CASE("compressed deltas and encrypted snapshots saved by 0.1 can be read") {
    const compat::unpacked_data deltas("store-chained_zstd"), sealed("store-sealed");
    check_all(chained(coded<file_snapshots, codec::zstd>(file_snapshots(deltas / "1/snap"))), {3});
    check_all(coded<file_snapshots, codec::chain<codec::zstd, codec::sealed<toy_cipher>>>(
                  file_snapshots(sealed / "1/snap")),
              {3, 2, 1});
}
#endif
