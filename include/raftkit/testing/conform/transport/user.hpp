#pragma once
// The hands of the transport conformance suite: messages of every kind with all of their fields
// set, what they are as bytes, and a seat that opens a transport, listens, and keeps what it hears.

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/concepts/transport.hpp>
#include <raftkit/port/mailbox.hpp>
#include <raftkit/testing/conform/detail/random_values.hpp>
#include <raftkit/testing/sim/same_message.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

/// Serializes messages for comparison: two messages are equal if their strings are.
class mail_words {
public:
    static std::string of(const message& body) { return serialize("control", body); }
    static std::string of(const bulk_message& body) { return serialize("bulk", body); }

private:
    static std::string serialize(std::string text, const auto& body) {
        const testing::detail::message_content content(body);
        text.append(as_text(std::as_bytes(std::span(content.numbers))));
        for (const std::string_view each : content.strings)
            text.append(std::to_string(each.size())).append(":").append(each);
        return text;
    }
};

// A message that owns what it points to, so that it can be sent, and spoilt afterwards.
struct own_message {
    std::variant<message, bulk_message> body;
    std::vector<buffer> blocks;
    std::string meta, manifest;  // of an offer: memory without an owner, long enough not to move

    bool bulk() const noexcept { return body.index() == 1; }
    std::string words() const {
        return bulk() ? mail_words::of(*std::get_if<1>(&body))
                      : mail_words::of(*std::get_if<0>(&body));
    }
    // What the lender does next with memory that nobody took a reference to.
    void spoil() noexcept {
        for (buffer& each : blocks) {
            if (each.owner()->refs.load() == 1) std::memset(each.data(), 0xdd, each.size());
        }
        meta.assign(meta.size(), '!');
        manifest.assign(manifest.size(), '!');
    }
};

// `count` entries of `bytes` each.
inline own_message mail_with_entries(u64 number, u32 count, u32 bytes) {
    own_message made;
    const u32 each = record_bytes(bytes);
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the returned message owns the block.
    buffer block = buffer::allocate(each * count);
    for (u32 i = 0; i < count; ++i) {
        std::byte* at = block.data() + u64{each} * i;
        detail::fill({at + record_header_bytes, bytes}, number * 1000 + i);
        seal_record(at, {{number + i}, {7}}, static_cast<u8>(entry_kind::command), 0, bytes);
    }
    const run_view entries{block.owner(), block.headroom(), each * count, {number}, {7}, count};
    made.body = message(append_request{
        {9}, {{number - 1}, {6}}, {number / 2}, {number + count}, number + 3, entries});
    made.blocks.push_back(std::move(block));
    return made;
}
inline own_message mail_with_piece(u64 number, u32 bytes, errc status = errc::ok) {
    own_message made;
    buffer block = buffer::allocate(bytes == 0 ? 1 : bytes);
    detail::fill({block.data(), block.size()}, number);
    bytes_view view = bytes_view::of(block);
    view.size = bytes;
    made.body = bulk_message(
        snapshot_piece{{9}, {{{number}, {8}}, number + 1}, 3, number * 64, view, status});
    made.blocks.push_back(std::move(block));
    return made;
}
inline own_message mail_with_offer(u64 number) {
    own_message made;
    made.meta = "what a leader tells of its snapshot " + std::to_string(number);
    made.manifest = std::string(64 + number % 300, 'm') + std::to_string(number);
    made.body = message(snapshot_offer{{9},
                                       {{{number}, {8}}, number + 1},
                                       bytes_view::of(as_bytes(made.meta)),
                                       bytes_view::of(as_bytes(made.manifest)),
                                       {number / 2}});
    return made;
}
template <class Body>
own_message mail_of(const Body& body) {
    own_message made;
    if constexpr (std::is_constructible_v<bulk_message, Body>)
        made.body = bulk_message(body);
    else
        made.body = message(body);
    return made;
}

struct heard_mail {
    node_id from;
    u64 incarnation = 0;
    bool bulk = false;
    std::string words;  // when it came
    envelope control;   // and as it is now, if it was kept
    bulk_envelope piece;
    buffer held;

    std::string words_now() const {
        return bulk ? mail_words::of(piece.body) : mail_words::of(control.body);
    }
};

// One node of the suite: a transport and all that it brings.
template <class Transport>
class mail_seat {
public:
    mail_seat(Transport& wire, identity who) : wire_(&wire), who_(who) {}
    mail_seat(mail_seat&&) = delete;
    ~mail_seat() {
        wire_->close();
        std::vector<event> unheard;
        box_.drain(unheard);
    }

    result<void> open() { return wire_->open(who_, {&box_}); }
    void send(const own_message& what, node_id to) {
        queue(what, to);
        flush();
    }
    void announce_program(const core::about& self) { wire_->announce_program(program = self); }
    void queue(const own_message& what, node_id to) {
        if (const auto* control = std::get_if<0>(&what.body))
            wire_->send(envelope{to, 0, *control});
        if (const auto* bulk = std::get_if<1>(&what.body)) wire_->send(bulk_envelope{to, 0, *bulk});
    }
    void flush() {
        if constexpr (need::transport_flush<Transport>) wire_->flush();
    }
    void listen() {
        std::vector<event> arrived;
        box_.drain(arrived);
        for (const event& each : arrived) {
            if (const auto* one = std::get_if<received>(&each)) (*this)(one->mail);
            if (const auto* one = std::get_if<received_bulk>(&each)) (*this)(one->mail);
            if (const auto* one = std::get_if<peer_state>(&each)) (*this)(*one);
        }
        if constexpr (need::transport_drain<Transport>) wire_->drain(*this);
    }
    // Whether the port would have woken a node since the last call.
    bool woken() { return box_.take_wake() || !box_.may_sleep(); }
    Transport& wire() { return *wire_; }
    void members(const configuration& now) { wire_->members(now); }
    // What was posted before counts as heard before.
    void close() {
        wire_->close();
        std::vector<event> heard_before;
        box_.drain(heard_before);
    }

    // What drain calls.
    void operator()(const envelope& came) noexcept {
        heard_mail& one = note(came.peer, came.incarnation, false, mail_words::of(came.body));
        if (!keeps) return;
        one.control = came;
        if (const auto* append = std::get_if<append_request>(&came.body);
            append != nullptr && !append->entries.empty()) {
            keep_block(append->entries.owner);
            one.held = buffer(append->entries.owner, append->entries.data(), append->entries.bytes);
        }
    }
    void operator()(const bulk_envelope& came) noexcept {
        heard_mail& one = note(came.peer, came.incarnation, true, mail_words::of(came.body));
        const auto* piece = std::get_if<snapshot_piece>(&came.body);
        if (piece != nullptr) piece_bytes += piece->bytes.size;
        if (!keeps) return;
        one.piece = came;
        if (piece != nullptr && piece->bytes.owner != nullptr) one.held = piece->bytes.keep();
    }
    void operator()(peer_state state) noexcept { told_of.push_back(state.peer); }
    void take_note(const core::note_envelope& came) noexcept {
        notes.push_back(came);
        kept_of_notes.push_back(core::keep_bytes(notes.back().body));
    }
    void process_ended(node_id, u64 process) noexcept { ended.push_back(process); }
    /// Ignores the progress of an unfinished message, which a transport may report at any time.
    void message_arriving(node_id, u64) noexcept {}

    // How often these words came.
    std::size_t heard(const std::string& words) const {
        std::size_t count = 0;
        for (const heard_mail& each : mail) count += each.words == words;
        return count;
    }
    // Whether every copy of these words came with the id and the incarnation of `sender`.
    bool heard_only_from(const std::string& words, const identity& sender) const {
        return std::ranges::all_of(mail, [&](const heard_mail& each) {
            return each.words != words ||
                   (each.from == sender.self && each.incarnation == sender.incarnation);
        });
    }
    const identity& who() const noexcept { return who_; }
    void forget() {
        mail.clear();
        piece_bytes = 0;
    }

    std::deque<heard_mail> mail;
    std::vector<node_id> told_of;
    core::about program;
    std::vector<core::note_envelope> notes;
    std::vector<buffer> kept_of_notes;
    std::vector<u64> ended;  // processes
    u64 piece_bytes = 0;
    bool keeps = false, deaf = false;

private:
    heard_mail& note(node_id from, u64 incarnation, bool bulk, std::string words) noexcept {
        mail.push_back({from, incarnation, bulk, std::move(words), {}, {}, {}});
        return mail.back();
    }

    Transport* wire_;
    identity who_;
    mailbox box_;
};

}  // namespace conform

RAFTKIT_NAMESPACE_END
