#include <doctest/doctest.h>

#include <raftkit/snapshot/capture/merge_log.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/machine/register_map.hpp>

#include <support/wal_fixture.hpp>

using namespace raftkit;
using testing::register_map;

namespace {

// A run of one command, or of a membership entry.
run entry_at(u64 index, entry_kind kind = entry_kind::command) {
    std::vector<std::byte> body =
        testing::register_command(testing::register_op::add, static_cast<u32>(index % 7), index);
    if (kind == entry_kind::membership) {
        body.clear();
        encode(wal_test::members_of({1, 2, 9}, {index}), body);
    }
    const u32 bytes = record_bytes(static_cast<u32>(body.size()));
    block* owner = allocate_block(bytes);
    RAFTKIT_ASSERT(owner != nullptr);
    std::memcpy(owner->bytes() + record_header_bytes, body.data(), body.size());
    seal_record(owner->bytes(), {{index}, {3}}, static_cast<u8>(kind), 0,
                static_cast<u32>(body.size()));
    return run({owner, 0, bytes, {index}, {3}, 1}, run::adopt_t{});
}

template <class Image>
std::vector<std::byte> bytes_of_image(Image image) {
    std::vector<std::byte> all, room(100);
    for (;;) {
        const result<image_step> step = image.next(room);
        REQUIRE(step);
        all.insert(all.end(), room.begin(), room.begin() + long(step->bytes));
        if (step->end) return all;
    }
}

void save(memory_snapshots& to, snapshot_manifest asked, const register_map& of) {
    asked.chunk_bytes = 64;
    REQUIRE(conform::save(to, asked, {bytes_of_image(*of.capture())}, 50));
}

}  // namespace

TEST_CASE("an older snapshot and the log behind it make the state of now") {
    memory_snapshots store;
    register_map live;
    reply_sink replies;
    merge_log<register_map> next;
    for (u64 index = 1; index <= 60; ++index) {
        const entry_kind kind = index == 40 ? entry_kind::membership : entry_kind::command;
        REQUIRE_FALSE(apply_commands(live, entry_at(index, kind).view(), replies));
        replies.clear();
        if (index != 30) continue;
        save(store, conform::captured_manifest(30, 3, 1, 64), live);
    }
    REQUIRE(next.restore(*store.open({{{30}, {3}}, 1})));
    for (u64 index = 25; index <= 60; ++index) {  // a log keeps some that the snapshot has
        const entry_kind kind = index == 40 ? entry_kind::membership : entry_kind::command;
        REQUIRE(next.apply(entry_at(index, kind).view()));
    }
    CHECK(next.at() == log_id{{60}, {3}});
    CHECK(next.machine().digest() == live.digest());
    CHECK(bytes_of_image(*next.capture()) == bytes_of_image(*live.capture()));

    const snapshot_manifest asked = next.manifest(2);
    CHECK(asked.meta.id == snapshot_id{{{60}, {3}}, 2});
    CHECK(asked.meta.members.members == wal_test::members_of({1, 2, 9}).members);
    save(store, asked, next.machine());
    CHECK(store.list()->front().meta.id.at.index == index_t{60});
}

TEST_CASE("a gap in the log is not merged over, and a damaged snapshot changes nothing") {
    memory_snapshots store;
    register_map live;
    reply_sink replies;
    REQUIRE_FALSE(apply_commands(live, entry_at(1).view(), replies));
    save(store, conform::captured_manifest(1, 3, 1, 64), live);
    merge_log<register_map> next;
    REQUIRE(next.restore(*store.open({{{1}, {3}}, 1})));
    const error why = next.apply(entry_at(3).view()).why();
    CHECK(why.code == errc::not_applied);
    CHECK(why.detail == 2);
    const conform::contents broken{std::vector<std::byte>(33)};
    REQUIRE(conform::save(store, conform::captured_manifest(9, 3, 1, 64), broken, 50));
    CHECK(next.restore(*store.open({{{9}, {3}}, 1})).why().code == errc::corrupt);
    CHECK(next.at() == log_id{{1}, {3}});
    CHECK(next.machine().digest() == live.digest());
}
