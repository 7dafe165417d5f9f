#pragma once
// The common part of read() for stores whose unit of storage differs from the requested range.

#include <algorithm>
#include <cstring>

#include <raftkit/port/apply.hpp>
#include <raftkit/snapshot/store/read_range.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Copies as many bytes as fit, and returns their number.
inline std::size_t copy_prefix(byte_span from, mutable_byte_span into) noexcept {
    const std::size_t size = std::min(from.size(), into.size());
    std::memcpy(into.data(), from.data(), size);
    return size;
}

// Validates the range, allocates the chunk, and calls `fill` until the chunk is full.
// `fill(u64 offset, mutable_byte_span rest) -> result<std::size_t>` writes the section's bytes at
// `offset` to the start of `rest`, and returns how many it wrote, which must be at least one.
template <class Fill>
result<chunk> assemble_chunk(const snapshot_manifest& manifest, u32 section, u64 offset,
                             u32 bytes_max, Fill&& fill) {
    const result<read_range> range = read_range_of(manifest, section, offset, bytes_max);
    if (!range) return range.why();
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the returned chunk owns the block.
    chunk made{section, offset, buffer::allocate(range->size), range->end_of_section, range->end};
    if (!made.bytes.valid())
        return error{errc::no_space, 0, "snapshot.read: no memory for a chunk", range->size};
    for (mutable_byte_span rest{made.bytes.data(), range->size}; !rest.empty();) {
        const result<std::size_t> filled = fill(offset, rest);
        if (!filled) return filled.why();
        rest = rest.subspan(*filled);
        offset += *filled;
    }
    return made;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
