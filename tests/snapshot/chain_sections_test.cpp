// Tests the reader through which a custom Merge sees a chain.

#include <doctest/doctest.h>

#include <raftkit/snapshot/detail/chain_sections.hpp>

using namespace raftkit;

namespace {

// Reports each call as an error, with the number of the section as its detail.
struct echoing_reader {
    const snapshot_manifest& manifest() const noexcept { return chain; }
    static result<chunk> read(u32 section, u64, u32) { return error{errc::io, 0, "", section}; }
    static result<void> digests(u32 section, u64, std::span<digest128>) {
        return error{errc::io, 0, "", section};
    }
    static result<void> read_from_disk() noexcept { return error{errc::corrupt}; }
    snapshot_manifest chain;
};

}  // namespace

TEST_CASE("a Merge can call the optional members of the store's reader") {
    echoing_reader stored;
    stored.chain.sections.resize(2);
    stored.chain.sections[0].name = core::clock_section_name;
    detail::application_reader<echoing_reader> reader(stored);
    CHECK(reader.read_from_disk().why().code == errc::corrupt);
    CHECK(reader.read(0, 0, 1).why().detail == 1);
    CHECK(reader.digests(0, 0, {}).why().detail == 1);
    CHECK(reader.digests(1, 0, {}).why().code == errc::invalid_option);
}
