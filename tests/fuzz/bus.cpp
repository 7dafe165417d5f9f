// Fuzzes message_codec with the bytes of one message from a bus. Each delivered message names its
// sender and survives a second encoding, and a duplicate repeats no capabilities.
#include "frames.hpp"

#include <raftkit/transport/message_codec.hpp>

using namespace raftkit;

namespace {

constexpr node_id sender{7};
constexpr u64 incarnation = 0x1234'0001;
constexpr std::size_t header_bytes = 16;

fuzz::bytes encoded(message_codec& codec, const auto& mail) {
    const buffer made = codec.encode(mail);
    FUZZ_PROPERTY(made.valid());
    return {made.bytes().begin(), made.bytes().end()};
}

// Encodes each message again, which reads every byte that the message points to.
struct recording_sink {
    void operator()(const envelope& mail) noexcept { record(mail); }
    void operator()(const bulk_envelope& mail) noexcept { record(mail); }
    void take_note(const core::note_envelope& mail) noexcept {
        FUZZ_PROPERTY(mail.peer == sender && mail.incarnation == incarnation);
        if (const auto* announced = std::get_if<core::about>(&mail.body))
            announcements.push_back(*announced);
        else
            record(mail);
    }
    void process_ended(node_id, u64) noexcept {}
    void record(const auto& mail) {
        FUZZ_PROPERTY(mail.peer == sender && mail.incarnation == incarnation);
        message_codec fresh;
        messages.push_back(encoded(fresh, mail));
    }

    std::vector<fuzz::bytes> messages;
    std::vector<core::about> announcements;
};

// The message ends at the end of its allocation, where a sanitizer notices a read, and it follows
// other bytes, as in the receive buffer of a bus.
result<void> deliver(message_codec& codec, byte_span input, recording_sink& sink) {
    constexpr u32 offset = 8;
    fuzz::bytes padded(offset);
    fuzz::append(padded, input);
    buffer held = buffer::copy_of(padded);
    keep_block(held.owner());
    const buffer part(held.owner(), held.data() + offset, held.size() - offset);
    return codec.deliver(part, sender, incarnation, sink);
}

void run_bus(byte_span input) {
    message_codec codec;
    recording_sink first, duplicate;
    const error why = deliver(codec, input, first).why();
    FUZZ_PROPERTY(!why || why.code == errc::corrupt || why.code == errc::incompatible);
    FUZZ_PROPERTY(deliver(codec, input, duplicate).why().code == why.code);
    FUZZ_PROPERTY(duplicate.messages == first.messages);
    if (first.announcements.size() == 1 && load_le<u64>(input.data()) != 0)
        FUZZ_PROPERTY(duplicate.announcements.empty());
    for (const fuzz::bytes& each : first.messages) {
        recording_sink again;
        FUZZ_PROPERTY(deliver(codec, each, again));
        FUZZ_PROPERTY(again.messages.size() == 1 && again.messages[0] == each);
    }
    if (why || input.size() == header_bytes) return;
    FUZZ_PROPERTY(!deliver(codec, input.first(input.size() - 1), duplicate));
}

void reseal_bus(mutable_byte_span input) {
    if (input.size() > header_bytes) fuzz::reseal_frames(input.subspan(header_bytes));
}

std::vector<fuzz::seed> bus_seeds() {
    message_codec plain, announcing;
    const core::about self{2, 1, 2, 1, 1, 3, 0, 77, true};
    (void)announcing.announce(self);
    block_pool pool;
    run_builder builder(pool);
    const run_view run = builder.append({{10}, {4}}, entry_kind::command, as_bytes("one"), 12345);
    const bytes_view text = bytes_view::of(as_bytes("text"));
    constexpr snapshot_id snapshot{{{90}, {5}}, 77};
    const envelope append{sender, 0, append_request{{5}, {{9}, {4}}, {8}, {20}, 3, run}};
    const envelope offer{sender, 0, snapshot_offer{{5}, snapshot, text, text, {3}}};
    const bulk_envelope chunk{sender, 0, snapshot_piece{{5}, snapshot, 1, 2, text, errc::ok}};
    const core::note_envelope forwarded{sender, 0, core::pass_ask{5, 100, {text}}};
    return {{"append_request", encoded(plain, append)},
            {"snapshot_offer", encoded(plain, offer)},
            {"snapshot_piece", encoded(plain, chunk)},
            {"pass_ask", encoded(plain, forwarded)},
            {"about", encoded(announcing, core::note_envelope{sender, 0, self})},
            {"about_and_append", encoded(announcing, append)}};
}

}  // namespace

extern "C" const fuzz::target bus_target;
const fuzz::target bus_target{"bus", run_bus, reseal_bus, bus_seeds};
