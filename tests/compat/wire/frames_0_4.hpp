#pragma once
// Samples of the network frames that 0.4 added: three flags of `about`, the details of a rejection,
// and the protocol between a command server and its clients.

#include <array>
#include <string>

#include <raftkit/core/detail/directory_evidence.hpp>
#include <raftkit/remote/detail/command_protocol.hpp>

#include "frames_v2.hpp"

namespace compat::of_0_4 {

namespace client = detail::command_protocol;

// ---- text descriptions ----

inline std::string text_of(const bytes_view& bytes) { return std::string(as_text(bytes.bytes())); }

inline std::string describe(const client::frame& frame) {
    if (client::hello m; frame.read(m)) {
        return words("client hello")("session_low", m.session_low)("session_high", m.session_high)(
            "service_version", m.service_version)("name", text_of(m.name));
    }
    if (client::welcome m; frame.read(m)) {
        return words("welcome")("service_version", m.service_version)(
            "request_bytes_max", m.request_bytes_max)("code", u64(m.code))("name", text_of(m.name));
    }
    if (client::directory m; frame.read(m))
        return words("directory")("self", m.self.value)("addresses", text_of(m.addresses));
    if (client::heartbeat m; frame.read(m)) return "heartbeat";
    if (client::locate m; frame.read(m))
        return words("locate")("group", m.group)("unreachable", m.unreachable.value);
    if (client::located m; frame.read(m)) {
        return words("located")("group", m.group)("cluster", m.cluster)("history", m.history)(
            "until", u64(m.until.ns))("window", u64(m.window.ns));
    }
    if (client::request m; frame.read(m)) {
        return words("request")("group", m.group)("tag", m.tag)("number", m.number)(
            "answered", m.answered)("until", u64(m.until.ns))("timeout_ms", m.timeout_ms)(
            "is_query", m.is_query)("body", text_of(m.body));
    }
    if (client::reply m; frame.read(m)) {
        return words("reply")("group", m.group)("tag", m.tag)("value", m.value)(
            "code", u64(m.code))("body", text_of(m.body));
    }
    return "unknown";
}

/// Decodes a frame of this file as a receiver does, and returns its description.
inline std::string decode_and_describe(const buffer& frame) {
    if (const auto found = client::first_frame(as_text(frame.bytes()), 1U << 20))
        return found->start != nullptr ? describe(*found) : "incomplete";
    const std::byte* const at = frame.bytes().data();
    if (detail::is_note_frame(at)) {
        const auto m =
            std::get<core::about>(detail::decode_note(detail::peek_note(at).value(), at).value());
        return words("about")("traits", m.traits)("stalled", m.stalled)(
            "accepts_large_notes", m.accepts_large_notes)("capturing", m.capturing);
    }
    const wire_frame decoded =
        decode_frame(peek_frame(at, 1U << 20).value(), *frame.owner(), 0, {2}, 7).value();
    const auto m = detail::rejection_details::unpack(std::get<hello>(decoded).incarnation);
    return words("rejection_details")("history", m.history)("founding", m.founding)(
        "replaced", m.replaced)("incoming", m.incoming)("confirmed", m.confirmed);
}

// ---- the frames ----

inline buffer about_with(bool core::about::*flag) {
    core::about body{2, 1, 2, 1, core::trait_typed_deltas, 7, 6, 99};
    body.*flag = true;
    encoded_frame made;
    detail::encode_note(body, made).value();
    return buffer::copy_of(as_bytes(std::string(as_text(made.head_span())) + text_of(made.tail)));
}
inline buffer rejection_with(bool detail::rejection_details::*flag) {
    detail::rejection_details details{0x81b31e74c001};
    details.*flag = true;
    return buffer::copy_of(encoded(hello{9, 7, {1}, {2}, details.pack(), wire_lane::control}));
}
inline buffer client_frame(const auto& body) {
    std::string bytes;
    client::append(bytes, body);
    return buffer::copy_of(as_bytes(bytes));
}

inline auto known_frames() {
    using client::view_of;
    return std::array{
        about_with(&core::about::stalled),
        about_with(&core::about::accepts_large_notes),
        about_with(&core::about::capturing),
        rejection_with(&detail::rejection_details::founding),
        rejection_with(&detail::rejection_details::replaced),
        rejection_with(&detail::rejection_details::incoming),
        rejection_with(&detail::rejection_details::confirmed),
        client_frame(client::hello{11, 12, 7, view_of("queues")}),
        client_frame(client::welcome{7, 65536, errc::incompatible, view_of("queues")}),
        client_frame(client::directory{{2}, view_of("encoded addresses")}),
        client_frame(client::heartbeat{}),
        client_frame(client::locate{17, {3}}),
        client_frame(client::located{17, 9, 0x81b31e74c001, {1'000'000'007}, milliseconds(250)}),
        client_frame(client::request{17, 21, 5, 4, {1'000'000'007}, 3000, true, view_of("query")}),
        client_frame(client::reply{17, 21, 2, errc::not_leader, view_of("where")}),
    };
}

}  // namespace compat::of_0_4
