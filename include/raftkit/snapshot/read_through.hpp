#pragma once
// Reads a stored snapshot in order, and verifies each section against the digest in its manifest.
// Restores, scrubbing, backups and recovery all read through next_chunk(), so they detect
// corruption even if the store does not.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/detail/section_check.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Exactly so many bytes: a store may give less than asked at a time.
template <class Reader>
result<buffer> read_whole(Reader& reader, u32 section, u64 offset, u32 bytes) noexcept {
    result<chunk> got = reader.read(section, offset, bytes);
    if (!got) return got.why();
    if (got->bytes.size() == bytes) return std::move(got->bytes);
    buffer joined = buffer::allocate(bytes);
    if (!joined.valid()) return error{errc::no_space, 0, "snapshot.read: no memory for a chunk"};
    for (u32 size = 0;;) {
        const u32 more = got->bytes.size();
        if (more == 0 || more > bytes - size)
            return error{errc::corrupt, 0, detail::store_errors.section_truncated, offset + size};
        std::memcpy(joined.data() + size, got->bytes.bytes().data(), more);
        size += more;
        if (size == bytes) return joined;
        got = reader.read(section, offset + size, bytes - size);
        if (!got) return got.why();
    }
}

struct read_place {
    u32 section = 0;
    u64 offset = 0;
    bool ended = false;
    bool verifies = true;  ///< May be cleared if the reader is known to verify every chunk.
    detail::section_check check{};
};

/// Reads the chunk at `at`, which must not have ended, and advances `at`. An empty section yields
/// an empty chunk. `into` is empty or has the size of the chunk. If the reader fills it, the chunk
/// borrows it. Blocks.
///
/// Fails with the reader's error, or with `corrupt` instead of returning the last chunk of a
/// section that differs from its digest. A failure leaves the position unchanged.
template <class Reader>
result<chunk> next_chunk(Reader& reader, read_place& at, u32 chunk_bytes,
                         mutable_byte_span into = {}) noexcept {
    const std::vector<section_meta>& sections = reader.manifest().sections;
    RAFTKIT_ASSERT(!at.ended && at.section < sections.size());
    const u64 size = sections[at.section].bytes;
    chunk next{at.section, at.offset, {}, false, false};
    detail::last_verified_digest = {};
    const result<bool> filled =
        into.empty() ? false : detail::read_into(reader, at.section, at.offset, into);
    if (!filled) return filled.why();
    if (*filled) {
        next.bytes = buffer(nullptr, into.data(), static_cast<u32>(into.size()));
    } else if (at.offset < size) {
        const u32 asked = static_cast<u32>(std::min<u64>(size - at.offset, chunk_bytes));
        result<chunk> read = reader.read(at.section, at.offset, asked);
        if (!read) return read.why();
        if (read->bytes.empty() || read->bytes.size() > asked)
            return error{errc::corrupt, 0, detail::store_errors.section_truncated, at.offset};
        next.bytes = std::move(read->bytes);
    }
    if (at.verifies && detail::matches_digests(reader)) {
        if (const error why = at.check.add(sections[at.section], at.offset, next.bytes.bytes()))
            return why;
    }
    at.offset += next.bytes.size();
    next.end_of_section = at.offset == size;
    if (next.end_of_section) {
        ++at.section;
        at.offset = 0;
    }
    next.end = at.ended = at.section == sections.size();
    return next;
}

// The same, for whoever only wants to know that it can be read; how many bytes it had.
template <class Reader>
result<u32> read_on(Reader& reader, read_place& at, u32 chunk_bytes) noexcept {
    at.ended = reader.manifest().sections.empty();
    if (at.ended) return u32{0};
    const result<chunk> read = next_chunk(reader, at, chunk_bytes);
    if (!read) return read.why();
    return read->bytes.size();
}

// Blocks. `section`: where it was when it failed.
template <class Store>
error read_through(Store& store, snapshot_id id, u32 chunk_bytes, u32& section) noexcept {
    section = 0;
    result<typename Store::reader> reader = store.open(id);
    if (!reader) return reader.why();
    read_place at;
    while (!at.ended) {
        const result<u32> read = read_on(*reader, at, chunk_bytes);
        section = at.section;
        if (!read) return read.why();
    }
    return {};
}

RAFTKIT_NAMESPACE_END
