#pragma once
// Samples of the network frames that 0.5 added: nine records of `about`, ranges of forwarded
// requests, the deployments and rivals of hosts, and the extensions of the client protocol.

#include <array>
#include <string>

#include <raftkit/node/detail/requests/forwarded_range.hpp>

#include "frames_0_4.hpp"
#include "frames_v3.hpp"

namespace compat::of_0_5 {

// ---- text descriptions ----

inline std::string describe_range(const char* name, u64 number, byte_span payload) {
    std::string text = words(name)("number", number);
    for (detail::range_reader item(number, payload); item.has_item(); item.next()) {
        text += words("; item")("number", item.number())("value", item.value())(
            "bytes", std::string(as_text(item.bytes())));
    }
    return text;
}
inline std::string describe(const core::note& body) {
    if (const auto* m = std::get_if<core::pass_ask>(&body))
        return describe_range("pass_ask", m->number, m->entry.bytes());
    if (const auto* m = std::get_if<core::pass_tell>(&body))
        return describe_range("pass_tell", m->number, m->reply.bytes());
    const auto& m = std::get<core::about>(body);
    return words("about")("dependable", m.dependable)("has_backlog", m.has_backlog)(
        "always_had_traits", m.always_had_traits)("has_diverged", m.has_diverged)(
        "accepts_request_ranges", m.accepts_request_ranges)("command_bits", m.command_bits)(
        "digest_at", m.digest_at)("digest", m.digest)("digest_kind", m.digest_kind);
}

/// Decodes a frame of this file as a receiver does, and returns its description.
inline std::string decode_and_describe(const buffer& frame) {
    if (of_0_4::client::first_frame(as_text(frame.bytes()), 1U << 20))
        return of_0_4::decode_and_describe(frame);
    const std::byte* const at = frame.bytes().data();
    if (!detail::is_tagged_frame(at))
        return describe(detail::decode_note(detail::peek_note(at).value(), at).value());
    detail::tagged_frame decoded;
    if (!detail::decode_tagged(detail::peek_tagged(at).value(), *frame.owner(), 0, decoded))
        return "invalid";
    const auto* m = std::get_if<detail::rival_notice>(&decoded.body);
    if (m == nullptr) return v3::decode_and_describe(frame);
    return words("rival_notice")("group", decoded.tag.group)("details", m->details)(
        "claim", m->claim)("rank", m->rank)("origin", m->origin);
}

// ---- the frames ----

inline buffer bytes_of(const encoded_frame& made) {
    return buffer::copy_of(
        as_bytes(std::string(as_text(made.head_span())) + of_0_4::text_of(made.tail)));
}
inline buffer note_frame(const core::note& body) {
    encoded_frame made;
    detail::encode_note(body, made).value();
    return bytes_of(made);
}
inline buffer host_frame(const detail::frame_tag& tag, const auto& body) {
    encoded_frame made;
    return detail::encode_tagged(tag, body, made) ? bytes_of(made) : buffer();
}
template <class Value>
buffer about_with(Value core::about::*field, Value value) {
    core::about body{2, 1, 2, 1, core::trait_keyed, 7, 6, 99};
    body.*field = value;
    return note_frame(body);
}
inline buffer range_frame(bool is_reply) {
    detail::range_writer range;
    range.add({2}, 41, 3000, as_bytes("first"));
    range.add({2}, 42, 2000, as_bytes("second"));
    buffer frame;
    range.flush([&](node_id, u64 number, u32 value, const core::passed_bytes& payload) {
        frame = is_reply ? note_frame(core::pass_tell{number, {12}, {}, errc::ok, payload})
                         : note_frame(core::pass_ask{number, value, payload});
    });
    return frame;
}

inline auto known_frames() {
    namespace client = of_0_4::client;
    using of_0_4::client_frame;
    return std::array{
        about_with(&core::about::dependable, true),
        about_with(&core::about::has_backlog, true),
        about_with(&core::about::always_had_traits, true),
        about_with(&core::about::has_diverged, true),
        about_with(&core::about::accepts_request_ranges, true),
        about_with(&core::about::command_bits, u64{0x8000000000000006}),
        about_with(&core::about::digest_at, u64{221}),
        about_with(&core::about::digest, u64{0x1122334455667788}),
        about_with(&core::about::digest_kind, u64{0x300000002}),
        range_frame(false),
        range_frame(true),
        host_frame({0, 0x7a008f1f67b3, 3, 0}, detail::heartbeat_batch{}),
        host_frame({17, 9, 77, 78}, detail::rival_notice{0x81b31e74c001, 5, 6, 7}),
        client_frame(client::extension_marker),
        client_frame(client::reply{17, 21, 0, errc::busy, client::view_of(client::still_running)}),
    };
}

}  // namespace compat::of_0_5
