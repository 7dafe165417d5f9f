#pragma once
// Copies bytes between one connection of a custom network, whose calls block, and the socket that
// the TCP transport polls. Each direction has a thread.
//
//   transport ◀─▶ socket pair ◀─▶ channel ◀─▶ the application's connection
//
// On the connection, each block of bytes follows its 32-bit little-endian length. An idle channel
// sends an empty block every second, so that its peer can detect a dead network without TCP's
// keep-alive. A length above `block_bytes_max` ends the stream.

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/socket_pair.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/port/detail/machine_call.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Returns the I/O error `where`, whose message names `address` and the network's error `cause`.
inline error network_error(const char* where, const std::string& address, error cause) {
    if (!cause) return {};
    std::string text = subject_of(cause);
    if (text.empty() && cause.where != nullptr) text = cause.where;
    return about({errc::io, cause.os, where}, text.empty() ? address : address + " (" + text + ")");
}

template <class Network>
class stream_channel {
public:
    using connection = typename Network::connection;
    static constexpr u32 header_bytes = 4, block_bytes_max = 64U << 10;
    static constexpr duration keepalive_interval = seconds(1);

    /// The channel dials `address`, unless it is given an `accepted` connection.
    stream_channel(Network& network, duration silence_max, std::string address,
                   std::optional<connection> accepted)
        : network_(&network),
          silence_max_(silence_max),
          address_(std::move(address)),
          connection_(std::move(accepted)),
          is_dialling_(!connection_) {}
    stream_channel(stream_channel&&) = delete;
    stream_channel& operator=(stream_channel&&) = delete;
    ~stream_channel() {
        close();
        sender_.join();
    }

    /// Starts the threads, and returns the transport's end of the socket pair.
    result<tcp_socket> start() noexcept {
        result<std::array<tcp_socket, 2>> ends = open_socket_pair();
        if (!ends) return ends.why();
        socket_ = std::move((*ends)[0]);
        const auto body = [](void* self) noexcept { static_cast<stream_channel*>(self)->run(); };
        if (const error why = sender_.start(body, this).why()) return why;
        return std::move((*ends)[1]);
    }
    /// Interrupts both threads. The transport can still read what has arrived. Thread-safe.
    void close() noexcept {
        const std::lock_guard hold(mutex_);
        if (std::exchange(is_closed_, true)) return;
        if (connection_) connection_->close();
        if (socket_.is_open()) interrupt(socket_);
    }
    void close_if_stalled(instant now) noexcept {
        if (now >= earliest(read_deadline_.load(), write_deadline_.load())) close();
    }
    bool is_dialling(const std::string& address) const noexcept {
        return is_dialling_.load() && address_ == address;
    }
    bool has_finished() const noexcept { return has_finished_.load(); }

private:
    void run() noexcept {
        const auto body = [](void* self) noexcept {
            static_cast<stream_channel*>(self)->receive_blocks();
            static_cast<stream_channel*>(self)->close();
        };
        thread receiver;
        if ((!is_dialling_.load() || dial()) && receiver.start(body, this)) {
            // The peer gets a moment to read the last bytes, such as the reason for a rejection.
            if (!send_blocks()) close();
            write_deadline_.store(monotonic_now() + keepalive_interval);
            receiver.join();
        }
        close();
        connection_.reset();
        socket_.close();
        has_finished_.store(true);
    }

    bool dial() noexcept {
        result<connection> dialled =
            call_checked([this]() -> result<connection> { return network_->dial(address_); });
        is_dialling_.store(false);
        const error outcome = network_error(io_errors.connect, address_, dialled.why());
        const bool is_wanted = deliver(std::as_bytes(std::span(&outcome, 1)));
        if (!dialled) return false;
        const std::lock_guard hold(mutex_);
        connection_.emplace(std::move(*dialled));
        if (is_closed_) connection_->close();
        return is_wanted && !is_closed_;
    }

    // Runs until the transport closes its socket or a write fails. Returns false if the transport
    // has sent nothing.
    bool send_blocks() noexcept {
        std::vector<std::byte> block(header_bytes + block_bytes_max);
        for (bool has_sent = false;;) {
            const result<u64> got =
                receive_some(socket_, mutable_byte_span(block).subspan(header_bytes));
            const bool has_ended = !got && got.why().code != errc::busy;
            if (has_ended && !has_sent) return false;
            if (!got && !has_ended && wait_for_input(socket_, keepalive_interval)) continue;
            const u32 bytes = got ? static_cast<u32>(*got) : 0;
            has_sent |= bytes != 0;
            store_le(block.data(), has_ended ? ~u32{0} : bytes);
            write_deadline_.store(monotonic_now() + silence_max_);
            const result<void> written = call_checked([&]() -> result<void> {
                return connection_->write(byte_span(block).first(header_bytes + bytes));
            });
            write_deadline_.store(never);
            if (!written || has_ended) return true;
        }
    }

    // Runs until the stream ends or a read fails.
    void receive_blocks() noexcept {
        std::vector<std::byte> input(header_bytes + block_bytes_max);
        std::size_t kept = 0;  // The bytes of an incomplete header at the start of `input`.
        u32 missing = 0;       // The bytes of the current block that have not arrived.
        for (;;) {
            const mutable_byte_span space = mutable_byte_span(input).subspan(kept);
            read_deadline_.store(monotonic_now() + keepalive_interval + silence_max_);
            const result<u64> got =
                call_checked([&]() -> result<u64> { return connection_->read(space); });
            read_deadline_.store(never);
            if (!got || *got == 0 || *got > space.size()) return;
            byte_span rest = byte_span(input).first(kept + static_cast<std::size_t>(*got));
            while (rest.size() >= (missing == 0 ? header_bytes : 1)) {
                if (missing == 0) {
                    missing = load_le<u32>(rest.data());
                    if (missing > block_bytes_max) return;
                    rest = rest.subspan(header_bytes);
                }
                const u32 bytes = std::min(missing, static_cast<u32>(rest.size()));
                (void)deliver(rest.first(bytes));  // Bytes for a closed socket are discarded.
                rest = rest.subspan(bytes);
                missing -= bytes;
            }
            kept = rest.size();
            std::memmove(input.data(), rest.data(), kept);
        }
    }

    // Passes `bytes` to the transport. Returns false if either end of the socket pair is closed.
    bool deliver(byte_span bytes) noexcept {
        while (!bytes.empty()) {
            const result<u64> sent = send_some(socket_, {&bytes, 1});
            if (!sent) return false;
            if (*sent == 0) wait_for_space(socket_);
            bytes = bytes.subspan(static_cast<std::size_t>(*sent));
        }
        return true;
    }

    Network* network_;
    duration silence_max_;
    std::string address_;
    std::mutex mutex_;  // Protects `is_closed_`, and the assignment of `connection_`.
    bool is_closed_ = false;
    std::optional<connection> connection_;
    tcp_socket socket_;
    std::atomic<bool> is_dialling_, has_finished_{false};
    std::atomic<instant> read_deadline_{never}, write_deadline_{never};
    thread sender_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
