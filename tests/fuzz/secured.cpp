// Fuzzes the stream layer between a socket and its frames, and the TLS credential files. The first
// input byte selects a case, and all cases but 0 need OpenSSL:
//
// 0: frames sent through records of odd sizes
// 1: an incoming connection in mode::secure
// 2: an incoming connection in mode::both
// 3: an incoming connection in mode::both, with the input XORed into a real ClientHello
// 4: a file of shared secrets
// 5: a PEM file
//
// The second byte sets the write size and the seed. The remaining bytes are the payload.
#include "frames.hpp"

#include <sys/socket.h>

#include <algorithm>

#include <raftkit/transport/tcp/connection.hpp>
#include <support/irregular_stream.hpp>
#if defined(RAFTKIT_FUZZ_OPENSSL)
#include <raftkit/adapters/tls_stream.hpp>
#endif

using namespace raftkit;

namespace {

struct sockets {
    sockets() {
        int ends[2];
        FUZZ_PROPERTY(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
        near = tcp_socket(ends[0]);
        far = tcp_socket(ends[1]);
    }
    tcp_socket near, far;
};

template <class Stream>
void begin(Stream& one, u8 seed) {
    if constexpr (Stream::secures) one.begin({.seed = seed, .record_max = seed + 1u}, {}, {});
}

// Sends `bytes` to a connection over `Stream`, and returns the network frames that the connection
// decoded, encoded again. One extra byte is appended if the connection fails on invalid input.
template <class Stream>
fuzz::bytes receive_frames(byte_span bytes, u8 seed) {
    static poller loop;
    FUZZ_PROPERTY(loop.open());
    sockets ends;
    block_pool blocks;
    detail::basic_connection<Stream> near(loop, blocks, std::move(ends.near), false);
    FUZZ_PROPERTY(near.watch());
    near.peer = {7};
    Stream far;
    begin(near.stream, seed);
    begin(far, seed);
    fuzz::bytes seen;
    const auto take = [&](const wire_frame& said) {
        encoded_frame again;
        fuzz::encode_again(said, again);
        fuzz::put(seen, again);
        if (std::holds_alternative<hello>(said)) near.phase = connection_phase::open;
    };
    while (!bytes.empty() || far.unsent()) {
        const byte_span part = bytes.first(std::min<std::size_t>(bytes.size(), seed * 8u + 1));
        bytes = bytes.subspan(*far.write(ends.far, {&part, 1}));
        result<u64> taken = near.read(4096);
        while (taken && near.take_frames(4096, take)) taken = near.read(4096);
        if (taken || taken.why().code != errc::busy) return seen.emplace_back(), seen;
        FUZZ_PROPERTY(!near.stream.unread());
    }
    return seen;
}

#if defined(RAFTKIT_FUZZ_OPENSSL)

const tls::credentials& keys() {
    static const tls::credentials made = [] {
        sockets ends;  // used only to close the pipe's descriptor
        int pipe_ends[2];
        FUZZ_PROPERTY(::pipe(pipe_ends) == 0);
        ends.near = tcp_socket(pipe_ends[0]);
        const std::string line = "a:" + std::string(64, '7');
        FUZZ_PROPERTY(::write(tcp_socket(pipe_ends[1]).fd(), line.data(), line.size()) > 0);
        tls::credentials read({.secret_file = "/dev/fd/" + std::to_string(pipe_ends[0])});
        FUZZ_PROPERTY(read.load().empty());
        return read;
    }();
    return made;
}

fuzz::bytes changed_client_hello(byte_span changes) {
    const sockets ends;
    (void)tls::session(keys(), true, "").secure(ends.near);
    fuzz::bytes made(4096);
    made.resize(*receive_some(ends.far, made));
    made.resize(std::max(made.size(), changes.size()));
    for (std::size_t at = 0; at < changes.size(); ++at) made[at] ^= changes[at];
    return made;
}

// Prerecorded bytes must never complete a TLS handshake. A connection that is accepted as plaintext
// must deliver all its bytes.
void accept_connection(byte_span bytes, u8 step, tls::mode how) {
    const tls::peers all(keys(), "", how);
    tls::stream called;
    called.begin(all, {}, {});
    const sockets ends;
    result<void> done = error{errc::busy, 0, "fuzz"};
    fuzz::bytes passed;
    for (byte_span rest = bytes; !rest.empty() && (done || done.why().code == errc::busy);) {
        const byte_span part = rest.first(std::min<std::size_t>(rest.size(), step + 1u));
        rest = rest.subspan(*send_some(ends.far, {&part, 1}));
        for (int turn = 0; turn < 2 && !done && done.why().code == errc::busy; ++turn)
            done = called.secure(ends.near);
        for (std::array<std::byte, 11> into{}; done;) {
            const result<u64> got = called.read(ends.near, into);
            if (!got) break;
            fuzz::append(passed, {into.data(), *got});
        }
    }
    if (const auto told = called.failure()) FUZZ_PROPERTY(told->text.find('\n') == told->text.npos);
    if (!done) return;
    FUZZ_PROPERTY(how == tls::mode::both && !called.secured());
    FUZZ_PROPERTY(fuzz::same(passed, bytes));
}

std::string with_editor_artifacts(std::string_view text) {
    std::string made = "\xef\xbb\xbf";
    while (!text.empty()) made.append(detail::take_line(text)).append(" \r\n");
    return made;
}

void read_secrets(std::string_view text) {
    std::vector<tls::shared_secret> found, again;
    const std::string why = tls::inner::read_secrets(text, found);
    FUZZ_PROPERTY(tls::inner::read_secrets(with_editor_artifacts(text), again) == why);
    FUZZ_PROPERTY(found == again);
    FUZZ_PROPERTY(!why.empty() || (!found.empty() && found.size() <= 16));
    for (const tls::shared_secret& each : found)
        FUZZ_PROPERTY(each.key.reveal().size() >= 32 && each.key.reveal().size() <= 64);
}

void read_pem(std::string_view text) {
    const tls::secret plain = tls::inner::plain_pem(text);
    FUZZ_PROPERTY(plain.empty() || plain.reveal().ends_with('\n'));  // the output was not truncated
    FUZZ_PROPERTY(plain == tls::inner::plain_pem(with_editor_artifacts(text)));
    tls::inner::held_chain chain;
    const std::string why = tls::inner::read_certificates(text, chain);
    FUZZ_PROPERTY(!why.empty() || sk_X509_num(chain.get()) > 0);
}

#endif

void run_secured(byte_span input) {
    if (input.size() < 3 || input.size() > 1u << 13) return;
    const unsigned kind = static_cast<u8>(input[0]) % 6u;
    const auto step = static_cast<u8>(input[1]);
    const byte_span rest = input.subspan(2);
    if (kind == 0) {
        FUZZ_PROPERTY(receive_frames<stream_support::irregular_stream>(rest, step) ==
                      receive_frames<tcp_streams::plain_stream>(rest, step));
    }
#if defined(RAFTKIT_FUZZ_OPENSSL)
    if (kind == 1) accept_connection(rest, step, tls::mode::secure);
    if (kind == 2) accept_connection(rest, step, tls::mode::both);
    if (kind == 3) accept_connection(changed_client_hello(rest), step, tls::mode::both);
    if (kind == 4) read_secrets(as_text(rest));
    if (kind == 5) read_pem(as_text(rest));
#endif
}

void reseal_secured(mutable_byte_span input) {
    if (input.size() > 2 && input[0] == std::byte{0}) fuzz::reseal_frames(input.subspan(2));
}

std::vector<fuzz::seed> secured_seeds() {
    encoded_frame greeting, last;
    encode(hello{1, 2, {3}, {4}, 5, wire_lane::bulk}, greeting);
    encode(refusal{refusal_reason::certificate}, last);
    fuzz::bytes frames;
    fuzz::put(frames, greeting);
    fuzz::put(frames, last);
    const auto of = [](u8 kind, std::string_view rest) {
        fuzz::bytes made{std::byte{kind}, std::byte{6}};
        fuzz::append(made, as_bytes(rest));
        return made;
    };
    return {{"frames", of(0, as_text(frames))},
            {"plain-refused", of(1, as_text(frames))},
            {"plain", of(2, as_text(frames))},
            {"client-hello", of(3, std::string(200, '\0'))},
            {"secrets", of(4, "# ours\n2026a:" + std::string(64, 'a') + "\n")},
            {"pem", of(5,
                       "-----BEGIN CERTIFICATE-----\nDEK-Info: AES-128-CBC,00\n\nMAA=\n"
                       "-----END CERTIFICATE----------BEGIN X-----\n")}};
}

}  // namespace

extern "C" const fuzz::target secured_target;
const fuzz::target secured_target{"secured", run_secured, reseal_secured, secured_seeds};
