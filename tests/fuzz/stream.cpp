// Bytes of a peer, or of a stranger, through a real connection: whatever parts they come in, it
// gives the frames that stand there one after the other, and ends where they stop making sense.
//
//   u8: 1 of somebody known, else of a stranger, who may say hello and no more
//   u8: the bytes of a part | the stream
#include "frames.hpp"

#include <sys/socket.h>
#include <unistd.h>

#include <raftkit/transport/tcp/connection.hpp>

#include <algorithm>

using namespace raftkit;

namespace {

constexpr u32 body_bytes_max = 4096;
constexpr node_id sender{7};
constexpr u64 incarnation = 0x1234'0001;

// What its bytes say of a stream, looked at as a whole.
struct verdict {
    u64 frames = 0, bytes = 0;
    bool sound = true;
    bool operator==(const verdict&) const = default;
};

verdict judged(byte_span stream, bool open) {
    verdict seen;
    const buffer held = buffer::copy_of(stream);
    while (stream.size() - seen.bytes >= frame_header_bytes) {
        const auto at = static_cast<u32>(seen.bytes);
        const auto head =
            peek_frame(held.owner()->bytes() + at, open ? body_bytes_max : frame_fixed_max);
        seen.sound = bool(head);
        if (!head) break;
        const u64 there = stream.size() - seen.bytes;
        if (there < head->frame_bytes()) {
            seen.sound = there < head->head_bytes() ||
                         detail::head_checksum_matches(*head, held.owner()->bytes() + at);
            break;
        }
        const auto decoded = decode_frame(*head, *held.owner(), at, sender, incarnation);
        seen.sound = bool(decoded);
        if (!decoded) break;
        open = open || std::holds_alternative<hello>(*decoded);
        seen.bytes += head->frame_bytes();
        ++seen.frames;
    }
    return seen;
}

class far_end {
public:
    explicit far_end(int fd) : fd_(fd) {}
    far_end(far_end&&) = delete;
    ~far_end() { ::close(fd_); }
    void say(byte_span part) const {
        FUZZ_PROPERTY(::send(fd_, part.data(), part.size(), 0) ==
                      static_cast<ssize_t>(part.size()));
    }

private:
    int fd_;
};

// Reads until nothing more is there; false: the stream makes no sense.
bool drain(tcp_connection& from, byte_span stream, verdict& seen) {
    for (;;) {
        const auto taken = from.read(body_bytes_max);
        if (!taken) {
            FUZZ_PROPERTY(taken.why().code == errc::busy || taken.why().code == errc::too_large);
            return taken.why().code == errc::busy;
        }
        const auto sound = from.take_frames(body_bytes_max, [&](const wire_frame& said) {
            encoded_frame again;
            fuzz::encode_again(said, again);
            fuzz::bytes whole;
            fuzz::put(whole, again);
            FUZZ_PROPERTY(seen.bytes + whole.size() <= stream.size());
            FUZZ_PROPERTY(fuzz::same(whole, stream.subspan(seen.bytes, whole.size())));
            seen.bytes += whole.size();
            ++seen.frames;
            if (std::holds_alternative<hello>(said)) from.phase = connection_phase::open;
        });
        if (!sound) return false;
    }
}

void run_stream(byte_span input) {
    if (input.size() < 3 || input.size() > 1u << 15) return;
    const bool open = (static_cast<u8>(input[0]) & 1) != 0;
    const std::size_t step = static_cast<std::size_t>(input[1]) * 8 + 1;
    const byte_span stream = input.subspan(2);
    static poller loop;
    FUZZ_PROPERTY(loop.open());
    int ends[2];
    FUZZ_PROPERTY(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    const far_end far(ends[0]);
    block_pool blocks;
    tcp_connection near(loop, blocks, tcp_socket(ends[1]), false);
    FUZZ_PROPERTY(near.watch());
    if (open) near.phase = connection_phase::open;
    near.peer = sender;
    near.incarnation = incarnation;
    verdict seen;
    for (std::size_t at = 0; at < stream.size() && seen.sound; at += step) {
        far.say(stream.subspan(at, std::min(step, stream.size() - at)));
        seen.sound = drain(near, stream, seen);
    }
    FUZZ_PROPERTY(seen == judged(stream, open));
}

void reseal_stream(mutable_byte_span input) {
    if (input.size() > 2) fuzz::reseal_frames(input.subspan(2));
}

std::vector<fuzz::seed> stream_seeds() {
    const auto stream = [](u8 known, u8 step, bool greets) {
        fuzz::bytes made{std::byte{known}, std::byte{step}};
        encoded_frame greeting, vote, piece, last;
        encode(hello{1, 2, {3}, {4}, 5, wire_lane::bulk}, greeting);
        FUZZ_PROPERTY(
            encode(envelope{sender, 0, vote_request{{5}, {{6}, {4}}, 9, true, false}}, vote));
        const snapshot_id of{{{90}, {5}}, 77};
        const std::string text(600, 'x');
        FUZZ_PROPERTY(encode(
            bulk_envelope{sender, 0,
                          snapshot_piece{{5}, of, 1, 2, bytes_view::of(as_bytes(text)), errc::ok}},
            piece));
        encode(refusal{refusal_reason::other_group}, last);
        if (greets) fuzz::put(made, greeting);
        for (const encoded_frame* each : {&vote, &piece, &last}) fuzz::put(made, *each);
        return made;
    };
    return {{"greeting", stream(0, 0, true)},
            {"known", stream(1, 20, false)},
            {"stranger", stream(0, 255, false)}};
}

}  // namespace

extern "C" const fuzz::target stream_target;
const fuzz::target stream_target{"stream", run_stream, reseal_stream, stream_seeds};
