// The store proxy of precompiled mode forwards each optional member, or substitutes for it.

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <raftkit/node/detail/compiled/store_proxy.hpp>

using namespace raftkit;

namespace {

// Each member fails with its own name, so a result shows which member was called.
error called(const char* member) { return {errc::io, 0, member}; }
std::string member_of(const auto& outcome) { return outcome ? "" : outcome.why().where; }

struct minimal_writer {
    result<void> begin_section(const section_meta&) { return called("begin_section"); }
    result<void> write(const chunk&) { return called("write"); }
    result<snapshot_manifest> publish() { return called("publish"); }
};
struct minimal_reader {
    const snapshot_manifest& manifest() const noexcept { return stored; }
    result<chunk> read(u32, u64, u32) { return called("read"); }
    snapshot_manifest stored;
};
template <class Writer, class Reader>
struct store_with {
    using writer = Writer;
    using reader = Reader;
    result<store_report> recover(const identity&) { return called("recover"); }
    result<writer> create(const snapshot_manifest&) { return writer{}; }
    result<reader> open(snapshot_id) { return reader{}; }
    result<std::vector<snapshot_manifest>> list() { return called("list"); }
    result<void> remove(snapshot_id) { return called("remove"); }
    result<void> settle(snapshot_id) { return called("settle"); }
};

struct full_writer : minimal_writer {
    using file_sharing_type = full_writer;
    void took(duration) noexcept { was_timed = true; }
    bool holds(u32, u64, u64) const noexcept { return was_timed; }
    result<u64> recheck() { return called("recheck"); }
    result<void> suspend() { return called("suspend"); }
    result<bool> link_file(const std::string&) { return called("link_file"); }
    result<bool> link_section(u32, snapshot_id, u32) { return called("link_section"); }
    bool was_timed = false;
};
struct full_reader : minimal_reader {
    using file_sharing_type = full_reader;
    result<void> read_from_disk() noexcept { return called("read_from_disk"); }
    result<void> digests(u32, u64, std::span<digest128>) { return called("digests"); }
    std::string shared_file(u32) const { return "shared_file"; }
};
struct full_store : store_with<full_writer, full_reader> {
    static constexpr bool keeps_deltas = true;
    result<void> quarantine(snapshot_id) { return called("quarantine"); }
    result<reader> leftover(const snapshot_manifest&) { return called("leftover"); }
    result<void> forget_staged() { return called("forget_staged"); }
    result<u64> free_bytes() { return called("free_bytes"); }
    u64 stored_bytes(const snapshot_manifest&) const noexcept { return 7; }
    std::string file_of(snapshot_id, u32) { return "file_of"; }
};

void check_capabilities(const detail::store_proxy& store, bool expected) {
    // This binding stops compiling when the struct gains a field that the test does not cover.
    const auto& [metadata_only, deltas, merges, measures, forgets, chunks, leftovers, links,
                 exposes, verifies, quarantines] = store.capabilities();
    CHECK(std::vector{deltas, measures, forgets, chunks, leftovers, links, exposes, verifies,
                      quarantines} == std::vector(9, expected));
    CHECK_FALSE(metadata_only);
    CHECK_FALSE(merges);
}

}  // namespace

TEST_CASE("the store proxy calls every optional member of a store") {
    detail::store_proxy store(detail::erase_store(full_store{}));
    check_capabilities(store, true);
    CHECK(member_of(store.remove({})) == "remove");
    CHECK(member_of(store.settle({})) == "settle");
    CHECK(member_of(store.quarantine({})) == "quarantine");
    CHECK(member_of(store.leftover({})) == "leftover");
    CHECK(member_of(store.forget_staged()) == "forget_staged");
    CHECK(member_of(store.free_bytes()) == "free_bytes");
    CHECK(store.stored_bytes({}) == 7);
    CHECK(store.file_of({}, 0) == "file_of");

    auto writer = store.create({}).value();
    writer.took(seconds(1));
    CHECK(writer.holds(0, 0, 1));
    CHECK(member_of(writer.recheck()) == "recheck");
    CHECK(member_of(writer.suspend()) == "suspend");
    CHECK(member_of(writer.link_file("")) == "link_file");
    CHECK(member_of(writer.link_section(0, {}, 0)) == "link_section");

    auto reader = store.open({}).value();
    CHECK(member_of(reader.read_from_disk()) == "read_from_disk");
    CHECK(member_of(reader.digests(0, 0, {})) == "digests");
    CHECK(reader.shared_file(0) == "shared_file");
}

TEST_CASE("the store proxy claims nothing for a store without optional members") {
    detail::store_proxy store(detail::erase_store(store_with<minimal_writer, minimal_reader>{}));
    check_capabilities(store, false);
    CHECK(member_of(store.quarantine({})) == "remove");
    CHECK_FALSE(store.leftover({}));
    CHECK(store.free_bytes().value() == ~u64{0});  // snapshot_free_min never fails a save.
    CHECK(store.stored_bytes({}) == 0);
    CHECK(store.file_of({}, 0).empty());

    auto writer = store.create({}).value();
    CHECK_FALSE(writer.holds(0, 0, 1));
    CHECK(writer.recheck().value() == 0);
    CHECK_FALSE(writer.link_file("").value());

    auto reader = store.open({}).value();
    CHECK(reader.read_from_disk());
    CHECK_FALSE(reader.digests(0, 0, {}));
}
