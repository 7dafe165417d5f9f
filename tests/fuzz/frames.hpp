#pragma once
// Frames of the wire as bytes.

#include "records.hpp"

#include <raftkit/base/checksum.hpp>
#include <raftkit/transport/wire/notes.hpp>

namespace fuzz {

inline void put(bytes& into, const raftkit::encoded_frame& made) {
    append(into, made.head_span());
    append(into, made.tail.bytes());
}

inline void encode_again(const raftkit::wire_frame& decoded, raftkit::encoded_frame& into) {
    using namespace raftkit;
    if (const auto* greeting = std::get_if<hello>(&decoded)) return encode(*greeting, into);
    if (const auto* last = std::get_if<refusal>(&decoded)) return encode(*last, into);
    if (const auto* mail = std::get_if<envelope>(&decoded)) {
        FUZZ_PROPERTY(encode(*mail, into));
        return;
    }
    FUZZ_PROPERTY(encode(*std::get_if<bulk_envelope>(&decoded), into));
}

// Checksums and lengths, frame after frame.
inline void reseal_frames(mutable_byte_span input) {
    using namespace raftkit;
    while (input.size() >= frame_header_bytes) {
        std::byte* at = input.data();
        const u8 number = load_le<u8>(at + 9);
        const auto about_kind = static_cast<u8>(raftkit::detail::note_kind::about);
        store_le(at + 8, number < about_kind ? wire_version : raftkit::detail::note_version);
        const u32 body = load_le<u32>(at + 4);
        const u16 fixed = load_le<u16>(at + 10);
        const auto kind = static_cast<frame_kind>(load_le<u8>(at + 9));
        // A length that points behind the input is cut to it: half of a frame says nothing.
        const auto held = static_cast<u32>(input.size()) - frame_header_bytes;
        if (body > held) store_le(at + 4, held);
        const u32 now = load_le<u32>(at + 4);
        if (fixed > now) return;
        const mutable_byte_span tail = input.subspan(frame_header_bytes + fixed, now - fixed);
        if (kind == frame_kind::append_request) reseal_records(tail);
        const bool summed = kind == frame_kind::snapshot_offer ||
                            kind == frame_kind::snapshot_piece || number == about_kind ||
                            number >= static_cast<u8>(raftkit::detail::note_kind::pass_ask);
        store_le(at + 12, summed ? mask_crc(crc32c(tail)) : u32{0});
        store_le(at, mask_crc(crc32c({at + 4, std::size_t{frame_header_bytes} + fixed - 4})));
        input = input.subspan(frame_header_bytes + now);
    }
}

}  // namespace fuzz
