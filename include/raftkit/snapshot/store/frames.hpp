#pragma once
// The formats that the file and object stores share: the name of a snapshot, and the frame, which
// is the unit of storage and verification.
//
//   frame    chunk_bytes of a section (fewer in the last frame) | digest128 | u32 checksum
//
// The digest and the checksum form the frame's tail. The checksum also covers the snapshot id, the
// section and the frame number, so a misplaced frame is detected like a flipped bit. The digest
// covers only the data, so a store can find chunks that two snapshots share without reading them.

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>

#include <raftkit/base/checksum.hpp>
#include <raftkit/port/detail/file_sections.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

inline constexpr std::string_view published_prefix = "snap-";
inline constexpr u32 frame_digest_bytes = 16, frame_tail_bytes = frame_digest_bytes + 4;

// Formats `id` as it appears in directory and object names.
inline std::string name_of(snapshot_id id) {
    std::string name;
    name.reserve(96);  // Leaves space for the path that most callers add.
    const auto append = [&name](u64 number, int base, std::size_t width) {
        std::array<char, 20> digits;
        const char* end =
            std::to_chars(digits.data(), digits.data() + digits.size(), number, base).ptr;
        const auto count = static_cast<std::size_t>(end - digits.data());
        if (!name.empty()) name += '-';
        name.append(width - std::min(width, count), '0').append(digits.data(), count);
    };
    append(id.at.index.value, 10, 20);
    append(id.at.term.value, 10, 10);
    append(id.nonce, 16, 16);
    return name;
}

// Parses and consumes the number before the next '-' or the end of `from`. Returns nullopt if the
// text is not a number or overflows.
inline std::optional<u64> take_number(std::string_view& from, u64 base) noexcept {
    const std::string_view digits = from.substr(0, from.find('-'));
    from.remove_prefix(std::min(from.size(), digits.size() + 1));
    if (digits.empty()) return std::nullopt;
    u64 value = 0;
    for (const char each : digits) {
        const u64 digit = each >= '0' && each <= '9'   ? static_cast<u64>(each - '0')
                          : each >= 'a' && each <= 'f' ? static_cast<u64>(each - 'a') + 10
                                                       : base;
        if (digit >= base || value > (~u64{0} - digit) / base) return std::nullopt;
        value = value * base + digit;
    }
    return value;
}

// Parses the id that follows `prefix`. Returns nullopt unless the text exactly matches name_of().
inline std::optional<snapshot_id> id_in(std::string_view name, std::string_view prefix) {
    if (!name.starts_with(prefix)) return std::nullopt;
    const std::string_view id_text = name.substr(prefix.size());
    std::string_view rest = id_text;
    const auto index = take_number(rest, 10), term = take_number(rest, 10),
               nonce = take_number(rest, 16);
    if (!index || !term || !nonce) return std::nullopt;
    const snapshot_id id{{{*index}, {*term}}, *nonce};
    if (name_of(id) != id_text) return std::nullopt;
    return id;
}

// Computes the checksum of a stored chunk (a frame), which covers its position, its bytes and its
// digest. `digest` is the digest in its stored encoding.
inline u32 frame_crc(snapshot_id id, u32 section, u64 frame, byte_span bytes,
                     byte_span digest) noexcept {
    std::array<std::byte, 36> where;
    byte_writer out(where);
    out.put(id.at.index);
    out.put(id.at.term);
    out.put_u64(id.nonce);
    out.put_u32(section);
    out.put_u64(frame);
    return mask_crc(crc32c(digest, crc32c(bytes, crc32c(where))));
}

// Returns the digest and the checksum (the frame's tail) to store after the chunk `bytes`. `digest`
// must be the digest of `bytes`.
inline std::array<std::byte, frame_tail_bytes> frame_tail(snapshot_id id, u32 section, u64 frame,
                                                          byte_span bytes,
                                                          const digest128& digest) noexcept {
    std::array<std::byte, frame_tail_bytes> tail;
    store_digest(tail.data(), digest);
    store_le(tail.data() + frame_digest_bytes,
             frame_crc(id, section, frame, bytes, byte_span(tail).first(frame_digest_bytes)));
    return tail;
}

// Returns whether `stored`, a chunk followed by its digest and checksum, is intact and belongs at
// the given position. `stored` must be at least frame_tail_bytes long.
inline bool is_frame(snapshot_id id, u32 section, u64 frame, byte_span stored) noexcept {
    const byte_span bytes = stored.first(stored.size() - frame_tail_bytes),
                    tail = stored.subspan(bytes.size());
    return load_le<u32>(tail.data() + frame_digest_bytes) ==
           frame_crc(id, section, frame, bytes, tail.first(frame_digest_bytes));
}

// Returns the stored size of a section, including the digest and checksum after each chunk.
inline u64 stored_bytes(u64 section_bytes, u32 chunk_bytes) noexcept {
    const u64 frames = section_bytes / chunk_bytes + (section_bytes % chunk_bytes != 0 ? 1 : 0);
    return section_bytes + frames * frame_tail_bytes;
}
inline u64 stored_bytes(const section_meta& of, u32 chunk_bytes) noexcept {
    const u64 elsewhere = of.origin == section_origin::referenced ? of.bytes : 0;
    return stored_bytes(of.bytes, chunk_bytes) - elsewhere;
}
inline u64 stored_bytes(const snapshot_manifest& of) noexcept {
    u64 bytes = 0;
    for (const section_meta& each : of.sections)
        bytes +=
            stored_bytes(each, of.chunk_bytes) + (detail::is_shared_file(each) ? each.bytes : 0);
    return bytes;
}

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
