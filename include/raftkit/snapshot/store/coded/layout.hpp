#pragma once
// How a snapshot whose chunks went through a codec stands in the store inside (coded.hpp). To that
// store it is a save like any other, of bytes that it does not understand:
//
//   manifest     id, members, origin, times; `codec` says what has to decode it
//   section 0    the chunks, one after the other, as they came; an install brings them in any
//   order
//     user_meta    u16 version | u16 zero | u32 slot_bytes | u64 key
//   section 1    where each chunk is: slots of slot_bytes, so that any is found without the others
//     a slot       u32 bytes | as many, coded: 1024 entries, the last slot has fewer
//     an entry     u64 place | u32 bytes | u64 digest[2] of the plain chunk
//   the others   carried_manifest.hpp: u32 plain bytes | the plain manifest, coded
//
// An install that ended early is such a save as well, until somebody goes on with it: section 1 has
// the name `staged`, and places beyond the end for the chunks that never came.
//
// Names, lengths and digests tell much of a state: they are coded like the chunks.

#include <vector>

#include <raftkit/concepts/codec.hpp>
#include <raftkit/snapshot/store/carried_manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace coded_snapshot {

inline constexpr u16 version = 1;
inline constexpr u32 head_bytes = 16, entry_bytes = 28, slot_entries = 1024;
inline constexpr u32 slot_plain_bytes = slot_entries * entry_bytes;
inline constexpr u32 own_sections = 2;  // before those of the manifest
// Sections that no state has: places for what is not a chunk.
inline constexpr u32 index_section = ~0u, manifest_section = ~0u - 1;
static_assert(manifest_section > manifest_sections_max);

inline constexpr const char* staged_name = "staged";
inline bool is_staged(const snapshot_manifest& stored) noexcept {
    return stored.codec != 0 && stored.sections.size() > own_sections &&
           stored.sections[1].name == staged_name;
}

struct head {
    u32 slot_bytes = 0;
    u64 key = 0;
};

struct entry {
    u64 place = 0;
    u32 bytes = 0;
    digest128 digest{};
};
inline constexpr entry never_came{~u64{0}, 0, {}};

inline std::vector<std::byte> encode(const head& of) {
    std::vector<std::byte> bytes(head_bytes);
    byte_writer out(bytes);
    out.put_u16(version);
    out.put_u16(0);
    out.put_u32(of.slot_bytes);
    out.put_u64(of.key);
    return bytes;
}

inline result<head> head_of(const snapshot_manifest& stored) noexcept {
    const error damaged{errc::corrupt, 0, detail::store_errors.coded_header};
    if (stored.sections.size() <= own_sections) return damaged;
    byte_reader in(stored.sections[0].user_meta);
    const u16 written = in.take_u16(), zero = in.take_u16();
    const head made{in.take_u32(), in.take_u64()};
    if (in.ok() && written != version)
        return error{errc::incompatible, 0, detail::store_errors.coded_version, written};
    if (!in.ok() || !in.at_end() || zero != 0 || made.slot_bytes < 4) return damaged;
    return made;
}

inline void put(const entry& of, std::byte* at) noexcept {
    store_le(at, of.place);
    store_le(at + 8, of.bytes);
    store_digest(at + 12, of.digest);
}
inline entry entry_at(const std::byte* at) noexcept {
    return {load_le<u64>(at), load_le<u32>(at + 8), load_digest(at + 12)};
}

template <class Codec>
result<std::vector<std::byte>> encode_manifest(Codec& codec, u64 key,
                                               const snapshot_manifest& plain) {
    if (encoded_bytes(plain) > manifest_bytes_max)
        return error{errc::too_large, 0, detail::snapshot_errors.manifest_too_large};
    std::vector<std::byte> bytes;
    raftkit::encode(plain, bytes);
    const u32 size = static_cast<u32>(bytes.size());
    std::vector<std::byte> made(std::size_t{4} + codec.room(size));
    store_le(made.data(), size);
    const result<u32> coded = codec.encode({plain.meta.id, manifest_section, 0, key}, bytes,
                                           mutable_byte_span(made).subspan(4));
    if (!coded) return coded.why();
    made.resize(std::size_t{4} + *coded);
    return made;
}

template <class Codec>
result<snapshot_manifest> manifest_in(Codec& codec, const snapshot_manifest& stored) {
    const result<head> begin = head_of(stored);
    if (!begin) return begin.why();
    const std::vector<std::byte> coded = carried_in(stored, own_sections);
    const error damaged{errc::corrupt, 0, detail::store_errors.coded_manifest};
    if (coded.size() < 4 || load_le<u32>(coded.data()) > manifest_bytes_max) return damaged;
    std::vector<std::byte> bytes(load_le<u32>(coded.data()));
    const result<u32> size = codec.decode({stored.meta.id, manifest_section, 0, begin->key},
                                          byte_span(coded).subspan(4), mutable_byte_span(bytes));
    if (!size) return size.why();
    if (*size != bytes.size()) return damaged;
    return decode_carried(bytes, stored);
}

}  // namespace coded_snapshot

RAFTKIT_NAMESPACE_END
