#pragma once
// Samples of the network frames that 0.3 added: metadata, clock entries, and protocol version 3,
// which has the handshake of hosts, every earlier message with a tag, and three new kinds of
// frames.

#include <string>
#include <vector>

#include <raftkit/port/detail/clock_entry.hpp>
#include <raftkit/transport/detail/wire/heartbeat_batch.hpp>
#include <raftkit/transport/detail/wire/tagged.hpp>

#include "frames_v2.hpp"

namespace compat::v3 {

// ---- text descriptions ----

inline std::string describe(const detail::heartbeat_batch& batch) {
    std::string text = words("heartbeats")("is_reply", batch.is_reply);
    detail::heartbeat_reader items(batch.items.bytes());
    for (detail::heartbeat_item item; items.read(item);) {
        text += words("; item")("group", item.group)("term", item.term.value)("value", item.value)(
            "sender", item.sender);
    }
    return text;
}
inline std::string describe_body(const detail::tagged_frame& frame) {
    const auto* body = &frame.body;
    if (const auto* m = std::get_if<message>(body)) return told(envelope{{}, 0, *m});
    if (const auto* m = std::get_if<bulk_message>(body)) return told(bulk_envelope{{}, 0, *m});
    if (const auto* m = std::get_if<core::note>(body)) return v2::describe(*m);
    if (const auto* m = std::get_if<refusal>(body)) return told(*m);
    if (const auto* m = std::get_if<detail::heartbeat_batch>(body)) return describe(*m);
    if (const auto* m = std::get_if<detail::group_announcement>(body)) {
        const std::string text =
            words("announcement")("sequence", m->sequence)("known_process", m->known_process);
        return text + "; " + v2::describe(m->program);
    }
    return std::holds_alternative<detail::group_absent>(*body) ? "absent" : "unknown";
}
inline std::string describe_clock(const entry_view& entry) {
    detail::clock_entry clock;
    if (!detail::clock_entry::matches(entry) || !clock.decode(entry.body)) return "no clock entry";
    return words("clock_entry")("elapsed", u64(clock.elapsed.ns))("reading", u64(clock.reading.ns));
}

/// Decodes a frame of this file as a receiver does, and returns its description.
inline std::string decode_and_describe(const buffer& frame) {
    const std::byte* const at = frame.bytes().data();
    if (detail::is_tagged_frame(at)) {
        detail::tagged_frame decoded;
        if (!detail::decode_tagged(detail::peek_tagged(at).value(), *frame.owner(), 0, decoded))
            return "invalid";
        const detail::frame_tag& tag = decoded.tag;
        const std::string text = words("tag")("group", tag.group)("cluster", tag.cluster)(
            "sender", tag.sender)("receiver", tag.receiver);
        return text + "; " + describe_body(decoded);
    }
    if (detail::is_note_frame(at)) {
        const frame_head head = detail::peek_note(at).value();
        return v2::describe(detail::decode_note(head, at).value()) + "; metadata " +
               std::string(detail::metadata_in(head, at));
    }
    const wire_frame decoded =
        decode_frame(peek_frame(at, 1U << 20).value(), *frame.owner(), 0, {2}, 7).value();
    const auto* mail = std::get_if<envelope>(&decoded);
    if (mail == nullptr) return told(decoded);
    if (detail::marker_in(*mail)) return v2::describe(*mail);
    return describe_clock(*std::get<append_request>(mail->body).entries.begin());
}

// ---- the frames ----

class known_frames {
public:
    known_frames() {
        add_handshake();
        add_clock_entry();
        add_earlier_messages();
        add_tagged(detail::group_announcement{
            {2, 1, 2, 1, core::trait_timers | core::trait_portable_replies, 7, 6, 99, true, 50,
             true, true},
            3,
            88});
        add_tagged(detail::group_absent{});
        for (const bool is_reply : {false, true}) {
            detail::heartbeat_writer items;
            items.add(
                {17, {5}, is_reply ? 1U : 300U, detail::digest_of_incarnation(0xabcdef0123456789)});
            items.add({~u64{0}, {128}, 0, 1});
            add_tagged(detail::heartbeat_batch{is_reply, bytes_view::of(items.bytes())}, {});
        }
    }
    const std::vector<buffer>& all() const { return all_; }

private:
    void add(const encoded_frame& made) {
        std::vector<std::byte> bytes(made.head_span().begin(), made.head_span().end());
        bytes.insert(bytes.end(), made.tail.bytes().begin(), made.tail.bytes().end());
        all_.push_back(buffer::copy_of(bytes));
    }
    template <class Body>
    void add_tagged(const Body& body,
                    const detail::frame_tag& tag = {17, 0x1122334455667788, 77, 78}) {
        encoded_frame made;
        if (detail::encode_tagged(tag, body, made)) add(made);
    }

    void add_handshake() {
        all_.push_back(buffer::copy_of(
            encoded(hello{9, detail::host_group, {1}, {2}, 0, wire_lane::control})));
        encoded_frame marker, about;
        detail::encode_marker({detail::host_version, detail::host_version}, marker);
        add(marker);
        detail::encode_note(core::about{3, 3, 1, 1, 0, 0, 0, 5}, about, "db1:6379").value();
        add(about);
    }
    void add_clock_entry() {
        std::byte body[detail::clock_entry::bytes];
        detail::clock_entry{milliseconds(250), {1'000'000'007}}.encode(body);
        block_pool pool;
        run_builder builder(pool);
        const run_view entry = builder.append({{12}, {4}}, entry_kind::barrier, body, 0);
        all_.push_back(buffer::copy_of(
            encoded(envelope{{2}, 7, append_request{{5}, {{11}, {4}}, {8}, {20}, 3, entry}})));
    }
    void add_earlier_messages() {
        const compat::known_frames of_0_1;
        for (const wire_frame& each : of_0_1.all()) {
            if (const auto* mail = std::get_if<envelope>(&each)) add_tagged(mail->body);
            if (const auto* mail = std::get_if<bulk_envelope>(&each)) add_tagged(mail->body);
            if (const auto* rejection = std::get_if<refusal>(&each)) add_tagged(*rejection);
        }
        const v2::known_frames of_0_2;
        for (const v2::sample& each : of_0_2.all()) {
            const std::byte* const at = each.bytes.data();
            if (!detail::is_note_frame(at)) continue;
            const core::note body = detail::decode_note(detail::peek_note(at).value(), at).value();
            if (!std::holds_alternative<core::about>(body)) add_tagged(body);
        }
    }

    std::vector<buffer> all_;
};

}  // namespace compat::v3
