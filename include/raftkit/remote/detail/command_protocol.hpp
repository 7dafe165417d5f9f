#pragma once
// The messages between a command server and its clients, in the frames of transport/wire.hpp.
// docs/reference/client-protocol.md specifies them. The decoders are safe on any input.

#include <map>
#include <string>
#include <string_view>

#include <raftkit/base/detail/errors/remote.hpp>
#include <raftkit/transport/wire.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

/// The version byte of version 1. Later versions count up to 0x5f, and the peers' are below 0x40.
inline constexpr u8 version = 0x41;
inline constexpr u32 reply_bytes_max = 32U << 20;
inline constexpr std::size_t directory_size_max = 256;
inline constexpr duration heartbeat_period = milliseconds(200);
/// The longest time for which a server holds a `locate` while the group elects a leader.
inline constexpr duration locate_hold_max = milliseconds(200);
inline constexpr u32 timeout_ms_max = 3'600'000;

/// The client addresses of the members, by node id.
using address_map = std::map<u64, std::string>;

struct hello {
    // A peer port would take the kind 1 for the greeting of a node with a newer version.
    static constexpr u8 kind = 0;
    u64 session_low = 0, session_high = 0;
    u32 service_version = 0;
    bytes_view name{};
    void fields(auto list) { list(session_low, session_high, service_version, name); }
};
struct welcome {
    static constexpr u8 kind = 1;
    u32 service_version = 0, request_bytes_max = 0;
    errc code{};
    bytes_view name{};
    void fields(auto list) { list(service_version, request_bytes_max, code, name); }
};
struct directory {
    static constexpr u8 kind = 2;
    node_id self{};
    bytes_view addresses{};
    void fields(auto list) { list(self, addresses); }
};
struct heartbeat {
    static constexpr u8 kind = 3;
    static void fields(auto) {}
};
struct locate {
    static constexpr u8 kind = 4;
    u64 group = 0;
    node_id unreachable{};
    void fields(auto list) { list(group, unreachable); }
};
struct located {
    static constexpr u8 kind = 5;
    u64 group = 0, cluster = 0, history = 0;
    instant until{};
    duration window{};
    void fields(auto list) { list(group, cluster, history, until.ns, window.ns); }
};
struct request {
    static constexpr u8 kind = 6;
    u64 group = 0, tag = 0, number = 0, answered = 0;
    instant until{};
    u32 timeout_ms = 0;
    bool is_query = false;
    bytes_view body{};
    void fields(auto list) {
        list(group, tag, number, answered, until.ns, timeout_ms, is_query, body);
    }
};
struct reply {
    static constexpr u8 kind = 7;
    u64 group = 0, tag = 0;
    u64 value = 0;  // After a success, the `until` for new requests. Otherwise error::detail.
    errc code{};
    bytes_view body{};  // After a success, the encoded reply. Otherwise error::where.
    void fields(auto list) { list(group, tag, value, code, body); }
};
/// The answer to a `rejection_report`, which no client before 0.6 sends.
struct latency_report {
    static constexpr u8 kind = 8;
    u64 group = 0;
    duration latency{};  // The commit latency that the leader's queue limit allows for.
    void fields(auto list) { list(group, latency.ns); }
};

/// A client sends this directly after `hello` if it accepts the extensions of 0.5: a `welcome` with
/// `busy`, the subject of an error, and `still_running`. A server of 0.4 finds no such group.
inline constexpr locate extension_marker{0, {~u64{0}}};
/// A `locate` whose `unreachable` is this value plus a count of up to `reported_rejections_max`
/// reports commands that the client has rejected itself because of overload. A server before 0.6
/// answers it like any `locate`, which the client ignores.
inline constexpr u64 rejection_report = ~u64{0} << 24, reported_rejections_max = (1U << 24) - 2;
/// A client sends this after `extension_marker` if it skips only the numbers of commands that the
/// table has passed. A server before 0.6 answers `not_member`, which the client ignores.
inline constexpr locate gapless_marker{0, {rejection_report}};
/// The body of a `busy` reply that does not end its query, which is blocking the server's node.
inline constexpr std::string_view still_running = "remote: still running";

inline bytes_view view_of(std::string_view text) noexcept {
    return {nullptr, as_bytes(text).data(), static_cast<u32>(text.size())};
}

template <class Message>
void append(std::string& output, Message sent) {
    encoded_frame encoded;
    frame_writer writer(encoded);
    sent.fields([&](const auto&... each) { (writer(each), ...); });
    writer.seal(Message::kind, version);
    output.append(as_text(encoded.head_span())).append(as_text(encoded.tail.bytes()));
}

struct frame {
    /// Returns true if the frame is a valid `Message`. The message borrows the frame's bytes.
    template <class Message>
    bool read(Message& into) const noexcept {
        if (static_cast<u8>(head.kind) != Message::kind) return false;
        frame_reader reader(head, start, nullptr);
        into.fields([&](auto&... each) { (reader(each), ...); });
        return head.tail_crc == reader.expected_tail_crc() && reader.complete();
    }

    frame_head head;
    const std::byte* start = nullptr;  // Null if the frame has not arrived completely.
};

inline constexpr error malformed{errc::corrupt, 0, remote_errors.bad_frame};

/// Returns the frame at the start of `input`. Fails with `incompatible` for another version of this
/// protocol, and otherwise with `corrupt`.
inline result<frame> first_frame(std::string_view input, u32 tail_bytes_max) noexcept {
    if (input.size() < frame_header_bytes) return frame{};
    const std::byte* const start = as_bytes(input).data();
    const result<frame_head> head = peek_head(start, ~u32{0}, true);
    if (!head) return malformed;
    if (input.size() < head->head_bytes()) return frame{};
    const u8 found = load_le<u8>(start + 8);
    if (!head_checksum_matches(*head, start) || found >> 5 != version >> 5) return malformed;
    if (found != version) return error{errc::incompatible, 0, remote_errors.other_protocol};
    if (head->body_bytes - head->fixed_bytes > tail_bytes_max) return malformed;
    return input.size() < head->frame_bytes() ? frame{} : frame{*head, start};
}

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
