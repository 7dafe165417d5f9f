#pragma once
// What a deduplicated snapshot consists of: the chunks of its sections, in order, each by its name
// in the pool. In the store inside (deduplicating.hpp) it is a save of
//
//   section 0    u64 id[2] | u32 bytes, one a chunk; none is a part of two sections
//   section 1    the digests of the plain chunks of `chunk_bytes`, for installs: u64[2] each
//   the others   the plain manifest: carried_manifest.hpp

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/snapshot/read_through.hpp>
#include <raftkit/snapshot/store/carried_manifest.hpp>
#include <raftkit/snapshot/store/deduplicating/chunk_pool.hpp>

RAFTKIT_NAMESPACE_BEGIN

// snapshot_manifest::codec of such a save: its bytes say nothing without the pool.
inline constexpr u32 recipe_codec = 63;
inline constexpr u32 recipe_sections = 2, recipe_entry_bytes = 20;

struct recipe {
    snapshot_manifest plain;
    std::vector<named_chunk> chunks;
    std::vector<u64> ends;  // of each chunk, as if all sections were one

    // The chunk that has this byte, and where it begins.
    std::pair<std::size_t, u64> chunk_at(u64 offset) const noexcept {
        const auto found = std::upper_bound(ends.begin(), ends.end(), offset);
        RAFTKIT_ASSERT(found != ends.end());
        const std::size_t at = static_cast<std::size_t>(found - ends.begin());
        return {at, at == 0 ? 0 : ends[at - 1]};
    }
};

inline std::vector<std::byte> encode(const std::vector<named_chunk>& chunks) {
    std::vector<std::byte> bytes(chunks.size() * recipe_entry_bytes);
    byte_writer out(bytes);
    for (const named_chunk& each : chunks) {
        out.put_u64(each.id[0]);
        out.put_u64(each.id[1]);
        out.put_u32(each.bytes);
    }
    return bytes;
}

// `corrupt` unless the chunks are exactly the sections.
inline result<recipe> decode_recipe(snapshot_manifest plain, byte_span bytes) noexcept {
    const error damaged{errc::corrupt, 0, detail::store_errors.recipe_corrupt};
    recipe made;
    made.chunks.resize(bytes.size() / recipe_entry_bytes);
    made.ends.reserve(made.chunks.size());
    byte_reader in(bytes);
    auto section = plain.sections.begin();
    u64 end = 0, left = 0;
    for (named_chunk& each : made.chunks) {
        each.id = {in.take_u64(), in.take_u64()};
        each.bytes = in.take_u32();
        while (left == 0 && section != plain.sections.end()) left = section++->bytes;
        if (each.bytes == 0 || each.bytes > left) return damaged;
        left -= each.bytes;
        made.ends.push_back(end += each.bytes);
    }
    if (!in.at_end() || end != plain.meta.bytes) return damaged;
    made.plain = std::move(plain);
    return made;
}

template <class Reader>
result<recipe> load_recipe(Reader& from) noexcept {
    const snapshot_manifest& stored = from.manifest();
    if (stored.codec != recipe_codec)
        return error{errc::incompatible, 0, detail::store_errors.not_deduplicated, stored.codec};
    result<snapshot_manifest> plain = decode_carried(carried_in(stored, recipe_sections), stored);
    if (!plain) return plain.why();
    std::vector<std::byte> bytes;
    while (bytes.size() < stored.sections[0].bytes) {
        const result<chunk> more = from.read(0, bytes.size(), stored.chunk_bytes);
        if (!more) return more.why();
        if (more->bytes.empty())
            return error{errc::corrupt, 0, detail::store_errors.recipe_truncated};
        const byte_span part = more->bytes.bytes();
        bytes.insert(bytes.end(), part.begin(), part.end());
    }
    return decode_recipe(std::move(*plain), bytes);
}

RAFTKIT_NAMESPACE_END
