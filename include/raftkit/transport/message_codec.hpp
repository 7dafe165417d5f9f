#pragma once
// Converts every message of a node to bytes and back, for a custom Transport on a message bus. It
// also exchanges the capabilities of the nodes, which lets them reach the highest feature level.
//
//   u64 announcement | u64 acknowledged | the frame of `about`, if needed | the message's frame
//
// `announcement` identifies the sender's current capabilities, and `acknowledged` the last ones
// that it has received. The capabilities accompany every message until the peer acknowledges them,
// so the bus may lose, reorder or duplicate any message.

#include <map>
#include <optional>
#include <variant>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/transport/wire/notes.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// One codec belongs to one Transport, and only the event loop may call it.
class message_codec {
public:
    /// Records the argument of Transport::announce_program(). Returns the extension messages that
    /// the transport should send at once.
    std::vector<core::note_envelope> announce(const core::about& self) {
        u64 seed = self.process;
        announcement_ = own_ ? announcement_ + 1 : prng::scramble(seed);
        own_ = self;
        std::vector<core::note_envelope> messages;
        messages.reserve(peers_.size());
        for (const auto& [id, peer] : peers_) messages.push_back({id, 0, self});
        return messages;
    }

    /// Returns the bytes of an `envelope`, a `bulk_envelope` or a `core::note_envelope`. The buffer
    /// is invalid if memory is exhausted, and the message must then be dropped.
    template <class Mail>
    buffer encode(const Mail& mail) noexcept {
        const peer_record& peer = peers_[mail.peer];
        encoded_frame capabilities, body;
        if (own_ && peer.acknowledged != announcement_ && !detail::encode_note(*own_, capabilities))
            return {};
        if (!encode_frame(mail, body)) return {};
        const u64 size = header_bytes + capabilities.size() + body.size();
        buffer bytes = buffer::allocate(static_cast<u32>(size));
        if (!bytes.valid()) return bytes;
        byte_writer out({bytes.data(), bytes.size()});
        out.put_u64(announcement_);
        out.put_u64(peer.announcement);
        for (const encoded_frame* frame : {&capabilities, &body}) {
            out.put_bytes(frame->head_span());
            out.put_bytes(frame->tail.bytes());
        }
        return bytes;
    }

    /// Passes the message in `bytes` to `sink`, the argument of Transport::drain(). `from` and
    /// `incarnation` identify the sender. Create `bytes` with buffer::allocate() or
    /// buffer::copy_of(). Fails with `corrupt` or `incompatible` if the bytes are not a message.
    template <class Sink>
    result<void> deliver(const buffer& bytes, node_id from, u64 incarnation, Sink& sink) noexcept {
        if (bytes.size() < header_bytes || bytes.owner() == nullptr) return malformed();
        const std::byte* const begin = bytes.bytes().data();
        for (u32 offset = header_bytes; offset < bytes.size();) {
            const std::byte* const at = begin + offset;
            if (bytes.size() - offset < frame_header_bytes) return malformed();
            const bool is_note = detail::is_note_frame(at);
            const auto head = is_note ? detail::peek_note(at) : peek_frame(at, bytes.size());
            if (!head) return head.why().code == errc::too_large ? malformed() : head.why();
            if (head->body_bytes > bytes.size() - offset - frame_header_bytes) return malformed();
            offset += frame_header_bytes + head->body_bytes;
            if (is_note) {
                const result<core::note> note = detail::decode_note(*head, at);
                if (!note) return note.why();
                if (is_new(*note, peers_[from], load_le<u64>(begin))) {
                    if constexpr (core::note_sink<Sink>) sink.take_note({from, incarnation, *note});
                }
                continue;
            }
            const auto place = static_cast<u32>(at - bytes.owner()->bytes());
            const auto frame = decode_frame(*head, *bytes.owner(), place, from, incarnation);
            if (!frame) return frame.why();
            if (const auto* mail = std::get_if<envelope>(&*frame)) sink(*mail);
            if (const auto* mail = std::get_if<bulk_envelope>(&*frame)) sink(*mail);
        }
        peers_[from].acknowledged = load_le<u64>(begin + 8);
        return {};
    }

    /// Makes `peer` send its capabilities again. Call it if the transport reports that peer as
    /// unreachable, because the node then discards them.
    void forget(node_id peer) noexcept { peers_.erase(peer); }

private:
    static constexpr u32 header_bytes = 16;
    struct peer_record {
        u64 process = 0, announcement = 0;  // Of the last capabilities that the peer has sent.
        u64 acknowledged = 0;
    };

    static error malformed() noexcept {
        return {errc::corrupt, 0, detail::transport_errors.bad_message};
    }
    static result<void> encode_frame(const auto& mail, encoded_frame& into) noexcept {
        return raftkit::encode(mail, into);
    }
    static result<void> encode_frame(const core::note_envelope& mail,
                                     encoded_frame& into) noexcept {
        if (std::holds_alternative<core::about>(mail.body)) return {};  // encode() has added it.
        return detail::encode_note(mail.body, into);
    }
    // Returns false for capabilities that have been delivered or replaced already.
    static bool is_new(const core::note& note, peer_record& sender, u64 announcement) noexcept {
        const auto* announced = std::get_if<core::about>(&note);
        if (announced == nullptr) return true;
        if (sender.announcement != 0 && announced->process == sender.process &&
            static_cast<i64>(announcement - sender.announcement) <= 0)
            return false;
        sender.process = announced->process;
        sender.announcement = announcement;
        return true;
    }

    std::optional<core::about> own_;
    u64 announcement_ = 0;
    std::map<node_id, peer_record> peers_;
};

RAFTKIT_NAMESPACE_END
