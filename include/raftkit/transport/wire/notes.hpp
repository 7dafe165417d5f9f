#pragma once
// Wire 2: how a connection agrees on it, and notes as bytes.
//
// The marker is a frame of version 1, an `introduce` whose `asker` is a magic number: who speaks
// only that answers it like any other question. Frames of version 2 have the same header, and go
// only where a marker came from. Their fixed part may be longer than a decoder knows; what must not
// be skipped gets a new kind.
//
//   13 about      u8 speaks_max | u8 speaks_min | u16 level_max | u16 level_min | u16 traits
//                 u32 commands_max | u32 commands_min | u64 process
//                 tail: records u16 tag | u16 bytes | value, padded to 8; unknown tags are skipped
//                 1: u8 priority, if not 100; u8 1 in 2: it wants to vote; in 4: it takes no lease;
//                 in 5: it wants its traits agreed
//   14 read_ask   u64 number | u8 lease_allowed
//   15 read_tell  u64 number | u64 index | u64 leader | u16 errc
//   16 pass_ask   u64 number | u32 patience_ms; tail: frame and command (port/request_key.hpp)
//   17 pass_tell  as read_tell; tail: the reply

#include <algorithm>
#include <optional>

#include <raftkit/core/note.hpp>
#include <raftkit/transport/wire.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline constexpr u64 marker_magic = 0x6b616570736b7472;  // "rtkspeak"
inline constexpr u8 note_version = 2;
inline constexpr u32 note_body_max = 4096;
enum class note_kind : u8 { about = 13, read_ask, read_tell, pass_ask, pass_tell };
enum class about_tag : u16 { priority = 1, wants_vote, takes_no_lease = 4, wants_traits };

constexpr bool has_tail(note_kind kind) noexcept {
    return kind != note_kind::read_ask && kind != note_kind::read_tell;
}

struct spoken_versions {
    u8 max = core::wire_newest, min = wire_version;
};

inline void encode_marker(spoken_versions spoken, encoded_frame& into) noexcept {
    introduce marker;
    marker.asker = marker_magic;
    marker.last = {u64{spoken.max} | u64{spoken.min} << 8};
    frame_writer to(into);
    encode_body(marker, to);
}

// No question has an `asker`, so none is taken for a marker.
inline std::optional<spoken_versions> marker_in(const envelope& mail) noexcept {
    const auto* said = std::get_if<introduce>(&mail.body);
    if (said == nullptr || said->answer || said->asker != marker_magic) return std::nullopt;
    return spoken_versions{static_cast<u8>(said->last.value),
                           static_cast<u8>(said->last.value >> 8)};
}

inline void seal_note(frame_writer& to, note_kind kind, bytes_view tail = {}) noexcept {
    to.seal(static_cast<frame_kind>(kind), tail, has_tail(kind), note_version);
}

inline result<void> encode_about(const core::about& m, frame_writer& to,
                                 encoded_frame& into) noexcept {
    std::array<std::byte, 32> records;
    byte_writer tail(records);
    const auto put_record = [&](about_tag tag, u8 value) {
        tail.put_u16(static_cast<u16>(tag));
        tail.put_u16(1);
        tail.put_u32(value);
    };
    if (m.priority != core::about{}.priority) put_record(about_tag::priority, m.priority);
    if (m.wants_vote) put_record(about_tag::wants_vote, 1);
    if (m.takes_no_lease) put_record(about_tag::takes_no_lease, 1);
    if (m.wants_traits) put_record(about_tag::wants_traits, 1);
    buffer kept;
    if (tail.position() != 0) {
        kept = buffer::copy_of(tail.written());
        if (!kept.valid()) return error{errc::busy, 0, "transport/wire.about: out of memory"};
    }
    to.fields().put_u8(m.speaks_max);
    to.fields().put_u8(m.speaks_min);
    to.fields().put_u16(m.level_max);
    to.fields().put_u16(m.level_min);
    to.fields().put_u16(m.traits);
    to.fields().put_u32(m.commands_max);
    to.fields().put_u32(m.commands_min);
    to.fields().put_u64(m.process);
    seal_note(to, note_kind::about, kept.valid() ? bytes_view::of(kept) : bytes_view{});
    into.copied = std::move(kept);
    return {};
}

template <class Tell>
void put_tell(const Tell& m, frame_writer& to) noexcept {
    to.fields().put_u64(m.number);
    to.fields().put(m.index);
    to.fields().put(m.leader);
    to.fields().put_u16(static_cast<u16>(m.status));
}

inline result<void> encode_note(const core::note& body, encoded_frame& into) noexcept {
    frame_writer to(into);
    if (const auto* m = std::get_if<core::read_ask>(&body)) {
        to.fields().put_u64(m->number);
        to.fields().put_u8(m->lease_allowed ? 1 : 0);
        return seal_note(to, note_kind::read_ask), result<void>();
    }
    if (const auto* m = std::get_if<core::read_tell>(&body)) {
        put_tell(*m, to);
        return seal_note(to, note_kind::read_tell), result<void>();
    }
    if (const auto* m = std::get_if<core::pass_ask>(&body)) {
        to.fields().put_u64(m->number);
        to.fields().put_u32(m->patience_ms);
        return seal_note(to, note_kind::pass_ask, m->entry), result<void>();
    }
    if (const auto* m = std::get_if<core::pass_tell>(&body)) {
        put_tell(*m, to);
        return seal_note(to, note_kind::pass_tell, m->reply), result<void>();
    }
    return encode_about(*std::get_if<core::about>(&body), to, into);
}

// Requires: frame_header_bytes bytes.
inline bool is_note_frame(const std::byte* at) noexcept {
    return load_le<u8>(at + 8) == note_version;
}

// As peek_frame().
inline result<frame_head> peek_note(const std::byte* at) noexcept {
    const bool passes = load_le<u8>(at + 9) >= static_cast<u8>(note_kind::pass_ask);
    return peek_head(at, note_body_max + (passes ? core::passed_bytes_max : 0),
                     static_cast<u8>(note_kind::about), static_cast<u8>(note_kind::pass_tell));
}

inline result<core::note> decode_about(byte_reader& fields, byte_span tail) noexcept {
    core::about m;
    m.speaks_max = fields.take_u8();
    m.speaks_min = fields.take_u8();
    m.level_max = fields.take_u16();
    m.level_min = fields.take_u16();
    m.traits = fields.take_u16();
    m.commands_max = fields.take_u32();
    m.commands_min = fields.take_u32();
    m.process = fields.take_u64();
    const bool ordered = m.speaks_min <= m.speaks_max && m.level_min <= m.level_max &&
                         m.commands_min <= m.commands_max;
    if (!fields.ok() || !ordered || m.speaks_max < note_version)
        return bad_frame("transport/wire.about");
    for (byte_reader records(tail); !records.at_end();) {
        const auto tag = static_cast<about_tag>(records.take_u16());
        const u16 bytes = records.take_u16();
        const byte_span value =
            records.take_bytes(static_cast<std::size_t>(round_up(bytes + 4u, 8)) - 4);
        if (!records.ok()) return bad_frame("transport/wire.about");
        const u8 first = bytes == 0 ? u8{0} : load_le<u8>(value.data());
        if (tag == about_tag::priority) m.priority = std::min(first, core::about{}.priority);
        if (tag == about_tag::takes_no_lease) m.takes_no_lease = first == 1;
        if (tag == about_tag::wants_vote) m.wants_vote = first == 1;
        if (tag == about_tag::wants_traits) m.wants_traits = first == 1;
    }
    return core::note(m);
}

template <class Tell>
result<core::note> take_tell(Tell m, byte_reader& fields) noexcept {
    m.number = fields.take_u64();
    fields.take(m.index);
    fields.take(m.leader);
    // A refusal that a later version has thought of is a refusal.
    const u16 status = fields.take_u16();
    m.status =
        status <= static_cast<u16>(errc::unauthentic) ? static_cast<errc>(status) : errc::busy;
    const bool sound = fields.ok() && m.index < index_max;
    return sound ? result<core::note>(m) : bad_frame("transport/wire.message");
}

// Requires: `head` is what peek_note() said, and all bytes of the frame are there. The note borrows
// from them.
inline result<core::note> decode_note(const frame_head& head, const std::byte* at) noexcept {
    if (!head_is_sound(head, at)) return bad_frame("transport/wire.head_checksum");
    const auto kind = static_cast<note_kind>(head.kind);
    const byte_span tail{at + head.head_bytes(), head.body_bytes - head.fixed_bytes};
    const bool summed = has_tail(kind);
    if (head.tail_crc != (summed ? mask_crc(crc32c(tail)) : 0) || (!summed && !tail.empty()))
        return bad_frame("transport/wire.tail_checksum");
    byte_reader fields({at + frame_header_bytes, head.fixed_bytes});
    const core::passed_bytes passed{bytes_view::of(tail)};
    if (kind == note_kind::about) return decode_about(fields, tail);
    if (kind == note_kind::read_tell) return take_tell(core::read_tell{}, fields);
    if (kind == note_kind::pass_tell)
        return take_tell(core::pass_tell{0, {}, {}, {}, passed}, fields);
    const u64 number = fields.take_u64();
    const core::note asked = kind == note_kind::read_ask
                                 ? core::note(core::read_ask{number, fields.take_u8() == 1})
                                 : core::note(core::pass_ask{number, fields.take_u32(), passed});
    return fields.ok() ? result<core::note>(asked) : bad_frame("transport/wire.message");
}

// The header of a hello in a version that nobody knows yet; anything else there is noise.
inline bool is_foreign_hello(const std::byte* at) noexcept {
    constexpr auto hello_kind = static_cast<u8>(frame_kind::hello);
    return load_le<u8>(at + 8) > wire_version &&
           peek_head(at, note_body_max, hello_kind, hello_kind);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
