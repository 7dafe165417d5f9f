#pragma once
// The format of a frame, which stores one group commit atomically, and the nonces that tie a frame
// to its segment. A frame starts at a sector boundary. This little-endian header of 64 bytes
// precedes its records (storage/wal/README.md gives the reason for each field):
//
//   u32 header_crc (of bytes 4..64) | u32 body_crc (of the records' headers) | u32 bytes
//   u32 chain | u16 records | u8 kind | u8 flags | u32 durable_delta
//   u64 number | u64 term | u64 voted_for | u64 last_index | u64 last_term
//
// The header has its own checksum, so it remains usable when the body is torn. Each payload is
// covered by the checksum of its record.
//
// Rule: recovery never accepts a stale frame, although a recycled file is not erased.
//
// 1. Both checksums are seeded with the segment's nonce and the frame's offset (place_seed). A
//    frame with another nonce or offset fails them, as random bytes would. So do a copy of a
//    frame inside a command, and a block that the disk has misplaced.
// 2. Every nonce comes from segment_nonce(), which hashes the segment's sequence number. A file is
//    recycled only under a higher number, so it gets a new nonce. Recovery can discard a segment
//    whose number is then used again, but that file is deleted and not recycled.
// 3. The new nonce is durable in the file's first page before the file is renamed to a segment, and
//    recovery takes the nonce from there.

#include <optional>

#include <raftkit/base/prng.hpp>
#include <raftkit/core/persist.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace wal_disk {

inline constexpr u64 sector_bytes = 512;  // what a disk writes as a whole
inline constexpr u64 page_bytes = 4096;   // the unit of the page cache, and of a bad sector
inline constexpr u32 frame_header_bytes = 64;
inline constexpr u32 frame_body_max = 8u << 20;  // or one record, if that is more
inline constexpr u32 frame_records_max = 65535;
inline constexpr u32 frame_pieces_max = 1024;
static_assert(page_bytes % sector_bytes == 0);

// A mark and a seal stand where the next frame would: they carry its number, and nothing is chained
// to them.
enum class frame_kind : u8 { data = 1, mark = 2, seal = 3 };
// The flag of a mark's copy, which stands at the start of the following page. The frames between
// the two may be newer than the copy, but they have its term and vote.
inline constexpr u8 mark_flag_copy = 1;

struct frame_header {
    u32 header_crc = 0, body_crc = 0;
    u32 bytes = frame_header_bytes;  // with this header, without the rest of the last sector
    u32 chain = 0;                   // header_crc of the data frame before
    u16 records = 0;
    frame_kind kind = frame_kind::data;
    u8 flags = 0;
    u32 durable_delta = 1;
    u64 number = 0;
    term_t term;
    node_id voted_for;
    log_id last;  // of the log after this frame

    // The highest frame that was known to be on disk when this one was written.
    u64 durable_before() const noexcept { return number - durable_delta; }
    u64 sectors_bytes() const noexcept { return round_up(bytes, sector_bytes); }
    bool is_mark_copy() const noexcept {
        return kind == frame_kind::mark && (flags & mark_flag_copy) != 0;
    }
};

/// Returns the nonce of segment `seq`. Clients must not be able to predict `seed`.
///
/// The seed is normally the random number that the log generates when it opens. A segment that is
/// named in advance uses its predecessor's nonce instead, so that recovery can recognize the
/// segment even if its header is torn. With either seed, `seq` is what makes the nonce new.
inline u64 segment_nonce(u64 seed, u64 seq) noexcept {
    u64 mixed = seed + seq * 0xd1342543de82ef95ULL;
    return prng::scramble(mixed) | 1;
}

inline u32 place_seed(u64 nonce, u64 offset) noexcept {
    std::byte place[16];
    store_le(place, nonce);
    store_le(place + 8, offset);
    return crc32c({place, sizeof place});
}

// Requires: room for frame_header_bytes. Fills header_crc in.
inline void store_frame_header(std::byte* at, frame_header& header, u64 nonce,
                               u64 offset) noexcept {
    store_le(at + 4, header.body_crc);
    store_le(at + 8, header.bytes);
    store_le(at + 12, header.chain);
    store_le(at + 16, header.records);
    store_le(at + 18, static_cast<u8>(header.kind));
    store_le(at + 19, header.flags);
    store_le(at + 20, header.durable_delta);
    store_le(at + 24, header.number);
    store_le(at + 32, header.term.value);
    store_le(at + 40, header.voted_for.value);
    store_le(at + 48, header.last.index.value);
    store_le(at + 56, header.last.term.value);
    header.header_crc =
        mask_crc(crc32c({at + 4, frame_header_bytes - 4}, place_seed(nonce, offset)));
    store_le(at, header.header_crc);
}

/// Returns the header in `from` if it was written with this nonce at this offset, and nothing
/// otherwise. `from` may contain arbitrary bytes.
inline std::optional<frame_header> load_frame_header(byte_span from, u64 nonce,
                                                     u64 offset) noexcept {
    if (from.size() < frame_header_bytes) return std::nullopt;
    const std::byte* at = from.data();
    frame_header header;
    header.header_crc = load_le<u32>(at);
    if (header.header_crc !=
        mask_crc(crc32c({at + 4, frame_header_bytes - 4}, place_seed(nonce, offset)))) {
        return std::nullopt;
    }
    header.body_crc = load_le<u32>(at + 4);
    header.bytes = load_le<u32>(at + 8);
    header.chain = load_le<u32>(at + 12);
    header.records = load_le<u16>(at + 16);
    header.kind = static_cast<frame_kind>(load_le<u8>(at + 18));
    header.flags = load_le<u8>(at + 19);
    header.durable_delta = load_le<u32>(at + 20);
    header.number = load_le<u64>(at + 24);
    header.term = {load_le<u64>(at + 32)};
    header.voted_for = {load_le<u64>(at + 40)};
    header.last = {{load_le<u64>(at + 48)}, {load_le<u64>(at + 56)}};
    return header;
}

// The body's checksum, piece by piece; a piece holds whole records that we wrote or checked.
class body_checksum {
public:
    body_checksum(u64 nonce, u64 offset) noexcept : crc_(place_seed(nonce, offset)) {}
    void add_record(const std::byte* header) noexcept {
        crc_ = detail::crc32c_of_words(header, record_header_bytes, crc_);
    }
    void add_records(byte_span piece) noexcept {
        for (const std::byte* at = piece.data(); at != piece.data() + piece.size();
             at = run_view::next_record(at)) {
            add_record(at);
        }
    }
    u32 value() const noexcept { return mask_crc(crc_); }

private:
    u32 crc_;
};

enum class body_check : u8 { good, bad, incompatible };

// Judges the records of a frame whose header is good. O(bytes); hostile input is safe.
inline body_check check_frame_body(byte_span body, const frame_header& header, u64 nonce,
                                   u64 offset) noexcept {
    body_checksum sum(nonce, offset);
    bool incompatible = false;
    for (u32 left = header.records; left > 0; --left) {
        const record_check seen = check_record(body);
        incompatible = incompatible || seen == record_check::incompatible;
        if (seen != record_check::good && seen != record_check::incompatible)
            return body_check::bad;
        sum.add_record(body.data());
        body = body.subspan(run_view::record_stride(body.data()));
    }
    if (!body.empty() || sum.value() != header.body_crc) return body_check::bad;
    return incompatible ? body_check::incompatible : body_check::good;
}

// Records of the WAL alone; they never travel. The first two hold the configuration that is in
// force there.
enum class local_record : u8 { base = 16, reset = 17, fence = 18 };

inline constexpr u32 fence_payload_bytes = 32;

inline void store_fence(std::byte* at, const fence_mark& fence) noexcept {
    store_le(at, u64{fence.acked_known});
    store_le(at + 8, fence.acked.index.value);
    store_le(at + 16, fence.acked.term.value);
    store_le(at + 24, fence.at_damage.value);
}
inline fence_mark load_fence(const std::byte* at) noexcept {
    return {load_le<u64>(at) != 0,
            {{load_le<u64>(at + 8)}, {load_le<u64>(at + 16)}},
            {load_le<u64>(at + 24)}};
}

// Requires: room for record_bytes(fence_payload_bytes).
inline void store_fence_record(std::byte* at, const fence_mark& fence) noexcept {
    store_fence(at + record_header_bytes, fence);
    seal_record(at, {}, static_cast<u8>(local_record::fence), 0, fence_payload_bytes);
}

}  // namespace wal_disk

RAFTKIT_NAMESPACE_END
