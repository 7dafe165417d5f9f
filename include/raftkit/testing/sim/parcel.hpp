#pragma once
// A message in flight, as on a real connection: encoded into one block of exactly the right size,
// and decoded from there. A sender's memory may be reused as soon as send() returns and a receiver
// may keep references; the block is scribbled over before it is freed, so that a view kept without
// a reference is noticed.

#include <cstring>
#include <utility>
#include <variant>

#include <raftkit/base/checksum.hpp>
#include <raftkit/testing/sim/same_message.hpp>
#include <raftkit/transport/wire.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class parcel {
public:
    parcel(const envelope& sent) { pack(sent); }
    parcel(const bulk_envelope& sent) { pack(sent); }
    parcel(parcel&& other) noexcept = default;
    parcel& operator=(parcel&&) = delete;
    ~parcel() {
        const bool alone = frame_.valid() && frame_.owner()->refs.load() == 1;
        if (alone) std::memset(frame_.data(), 0xdd, frame_.size());
    }

    // A second delivery of the same bytes.
    parcel again() const {
        const envelope* mail = letter();
        return mail != nullptr ? parcel(*mail) : parcel(*bulk());
    }
    const envelope* letter() const noexcept { return std::get_if<envelope>(&mail_); }
    const bulk_envelope* bulk() const noexcept { return std::get_if<bulk_envelope>(&mail_); }
    /// Returns the size of the encoded message.
    u64 size() const noexcept { return frame_.size(); }
    // Of all its bytes; who sends it to whom is not in them.
    u32 checksum() const noexcept { return crc32c(frame_.bytes()); }
    // The address on the parcel: the receiver while it travels, the sender when it is handed over.
    node_id peer() const noexcept {
        return std::visit([](const auto& mail) { return mail.peer; }, mail_);
    }
    u64 incarnation() const noexcept {
        return std::visit([](const auto& mail) { return mail.incarnation; }, mail_);
    }
    void address(node_id peer, u64 incarnation) noexcept {
        const auto write = [&](auto& mail) {
            mail.peer = peer;
            mail.incarnation = incarnation;
        };
        std::visit(write, mail_);
    }

private:
    template <class Mail>
    void pack(const Mail& sent) {
        encoded_frame made;
        RAFTKIT_ASSERT(encode(sent, made));
        frame_ = buffer::allocate(static_cast<u32>(made.size()));
        RAFTKIT_ASSERT(frame_.valid());
        byte_writer bytes({frame_.data(), frame_.size()});
        bytes.put_bytes(made.head_span());
        bytes.put_bytes(made.tail.bytes());
        const result<frame_head> head = peek_frame(frame_.data(), frame_.size());
        RAFTKIT_ASSERT(head);
        RAFTKIT_ASSERT(head->frame_bytes() == frame_.size());
        const result<wire_frame> arrived =
            decode_frame(*head, *frame_.owner(), 0, sent.peer, sent.incarnation);
        RAFTKIT_ASSERT(arrived);
        const Mail* mail = std::get_if<Mail>(&*arrived);
        RAFTKIT_ASSERT(mail != nullptr);
        RAFTKIT_ASSERT(same_message(mail->body, sent.body));
        mail_ = *mail;
    }

    buffer frame_;
    std::variant<envelope, bulk_envelope> mail_;  // what it points to is in the frame
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
