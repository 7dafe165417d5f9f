#pragma once
// A stream without cryptography that shows every unusual behaviour that the stream interface
// allows: handshakes of several steps, records of any size, buffered input that the poller cannot
// see, delayed output, and a disconnect at any byte. It lets the transport be tested without
// OpenSSL. A record is a u16 length followed by the payload with all bits inverted.

#include <array>
#include <optional>
#include <string>

#include <raftkit/base/prng.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/transport/stream.hpp>

namespace stream_support {

using namespace raftkit;

struct irregular_setup {
    u64 seed = 1, steps = 2, record_max = 100;
    u64 disconnects_within = 0;  // A connection fails within this many bytes read; 0 means never.
    duration step_cpu_time{};    // The CPU time of one handshake step.
    // If true, read() returns one byte at a time, so no read crosses the end of a network frame.
    bool trickles = false;
    mutable u64 begun = 0;

    static tcp_streams::mode mode() noexcept { return tcp_streams::mode::secure; }
    static duration secure_again() noexcept { return minutes(1); }
    static result<void> validate(const identity&) noexcept { return {}; }
    static bool changed() noexcept { return false; }
};

class irregular_stream {
public:
    using setup = irregular_setup;
    static constexpr bool secures = true;

    void begin(const setup& all, const identity&, node_id dialled) {
        random_ = prng(all.seed * 1000 + all.begun++);
        record_max_ = all.record_max;
        steps_ = all.steps;
        trickles_ = all.trickles;
        step_cpu_time_ = all.step_cpu_time;
        dialled_ = bool(dialled);
        bytes_until_failure_ =
            all.disconnects_within != 0 ? 1 + random_.below(all.disconnects_within) : ~u64{0};
        if (dialled_) out_ = "?";
    }
    // As in TLS 1.3, the connecting side sends the last handshake message. The transport's hello
    // message may arrive together with that message.
    result<void> secure(const tcp_socket& over) noexcept {
        const duration until = raftkit::detail::thread_time() + step_cpu_time_;
        while (raftkit::detail::thread_time() < until) continue;
        if (const result<void> got = fill(over); !got) return got;
        for (; steps_ != 0 && !raw_.empty(); raw_.erase(0, 1)) {
            if (dialled_ || has_received_) --steps_;
            has_received_ = true;
            if (dialled_ || steps_ != 0) out_ += '?';
        }
        if (steps_ == 0) return {};
        if (const result<void> sent = send(over); !sent) return sent;
        return error{errc::busy, 0, "odd"};
    }

    result<u64> write(const tcp_socket& to, std::span<const byte_span> pieces) noexcept {
        if (const result<void> sent = send(to); !sent) return sent.why();
        if (out_.size() > 1) return u64{0};
        std::string all;
        for (const byte_span each : pieces) all += as_text(each);
        for (std::size_t at = 0; at < all.size();) {
            const std::size_t size = std::min<u64>(1 + random_.below(record_max_), all.size() - at);
            out_.append({static_cast<char>(size & 0xff), static_cast<char>(size >> 8)});
            for (const std::size_t end = at + size; at < end; ++at)
                out_ += static_cast<char>(~all[at]);
        }
        if (const result<void> sent = send(to); !sent) return sent.why();
        return u64{all.size()};
    }
    bool unsent() const noexcept { return !out_.empty(); }

    result<u64> read(const tcp_socket& from, mutable_byte_span into) noexcept {
        const result<void> got = unread() ? result<void>() : fill(from);
        std::size_t at = 0;
        for (; raw_.size() - at >= 2 && raw_.size() - at - 2 >= size_at(at);
             at += 2 + size_at(at)) {
            for (std::size_t k = 0; k < size_at(at); ++k)
                plain_ += static_cast<char>(~raw_[at + 2 + k]);
        }
        raw_.erase(0, at);
        if (plain_.empty()) return got ? error{errc::busy, 0, "odd"} : got.why();
        const std::size_t wanted =
            random_.below(2) == 0 ? into.size() : 1 + random_.below(into.size());
        const std::size_t given =
            plain_.copy(reinterpret_cast<char*>(into.data()), trickles_ ? 1 : wanted);
        plain_.erase(0, given);
        return u64{given};
    }
    bool unread() const noexcept { return !plain_.empty(); }

    static bool secured() noexcept { return true; }
    static bool speaks_for(node_id) noexcept { return true; }
    static bool still_trusted() noexcept { return true; }
    static std::optional<tcp_streams::failure> failure() { return std::nullopt; }

private:
    std::size_t size_at(std::size_t at) const {
        return load_le<u16>(reinterpret_cast<const std::byte*>(raw_.data() + at));
    }
    // Reads all available bytes, so that the poller no longer reports the socket as readable.
    result<void> fill(const tcp_socket& from) {
        for (std::array<std::byte, 16384> piece{};;) {
            if (bytes_until_failure_ == 0) return error{errc::io, 0, "odd: the end"};
            const result<u64> got = receive_some(
                from, {piece.data(), std::min<u64>(bytes_until_failure_, piece.size())});
            if (!got) return got.why().code == errc::busy ? result<void>() : got.why();
            raw_ += as_text({piece.data(), *got});
            bytes_until_failure_ -= *got;
        }
    }
    result<void> send(const tcp_socket& to) {
        if (out_.empty()) return {};
        const std::size_t size =
            random_.below(3) != 0 ? out_.size() : 1 + random_.below(out_.size());
        const byte_span some = as_bytes(out_).first(size);
        const result<u64> sent = send_some(to, {&some, 1});
        if (!sent) return sent.why();
        out_.erase(0, *sent);
        return {};
    }

    prng random_{1};
    duration step_cpu_time_{};
    u64 record_max_ = 100, steps_ = 0, bytes_until_failure_ = ~u64{0};
    bool dialled_ = false, has_received_ = false, trickles_ = false;
    std::string raw_, plain_, out_;
};

}  // namespace stream_support
