#pragma once
// The networks and connections that one check of conform/network.hpp uses. They are called as
// byte_stream::adapter() calls them: an exception is an error, and a connection is closed once.

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/port/detail/machine_call.hpp>
#include <raftkit/testing/conform/detail/random_values.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace conform::detail {

inline auto in_background(auto call) { return std::async(std::launch::async, std::move(call)); }

template <class Connection>
class stream_end {
public:
    static constexpr u64 write_bytes_max = 65'540;

    explicit stream_end(Connection opened) : connection_(std::move(opened)) {}
    stream_end(stream_end&&) = delete;
    stream_end& operator=(stream_end&&) = delete;
    ~stream_end() { close(); }

    /// Returns the number of bytes read, or 0 after an error.
    u64 read(mutable_byte_span into) {
        const auto got =
            raftkit::detail::call_checked([&]() -> result<u64> { return connection_.read(into); });
        return got ? *got : 0;
    }
    bool write(byte_span bytes) {
        const auto call = [&]() -> result<void> { return connection_.write(bytes); };
        return bool(raftkit::detail::call_checked(call));
    }
    void close() {
        if (!is_closed_.exchange(true)) connection_.close();
    }

    /// Writes `size` bytes that depend on `seed`, `step` at a time. Closes after a failure.
    bool send(u64 size, u64 seed, u64 step = write_bytes_max) {
        const std::vector<std::byte> bytes = random_bytes(size, seed);
        std::vector<std::byte> reused(step);  // This exposes a write() that keeps the pointer.
        for (u64 at = 0; at < size; at += step) {
            const u64 count = std::min(step, size - at);
            std::copy_n(&bytes[at], count, reused.begin());
            if (!write(byte_span(reused).first(count))) return fail();
        }
        return true;
    }
    /// Returns whether the bytes of send() arrive in reads of `step`. Closes if they do not.
    bool receive(u64 size, u64 seed, u64 step = write_bytes_max) {
        const std::vector<std::byte> bytes = random_bytes(size, seed);
        std::vector<std::byte> input(step + write_bytes_max);  // The rest absorbs an overrun.
        for (u64 at = 0, got = 0; at < size; at += got) {
            got = read(mutable_byte_span(input).first(step));
            if (got == 0 || got > std::min(step, size - at) ||
                std::memcmp(input.data(), &bytes[at], got) != 0)
                return fail();
        }
        return true;
    }
    /// Writes until a write fails or the connection is closed. Returns false after 256 MiB.
    bool flood() {
        const std::vector<std::byte> bytes(write_bytes_max);
        for (; flood_writes < 4096; ++flood_writes) {
            if (!write(bytes) || is_closed_) return true;
        }
        return false;
    }

    std::atomic<u32> flood_writes{0};

private:
    bool fail() {
        close();
        return false;
    }
    static std::vector<std::byte> random_bytes(u64 size, u64 seed) {
        std::vector<std::byte> bytes(size);
        fill(bytes, seed);
        return bytes;
    }

    Connection connection_;
    std::atomic<bool> is_closed_{false};
};

template <class Network>
struct network_node {
    using connection = typename Network::connection;
    using end = std::unique_ptr<stream_end<connection>>;

    bool listen() {
        const auto call = [this]() -> result<void> { return network.listen(address); };
        return bool(raftkit::detail::call_checked(call));
    }
    result<end> accept() {
        return open([this] { return network.accept(); });
    }
    result<end> dial(const std::string& target) {
        return open([&] { return network.dial(target); });
    }
    static result<end> open(auto call) {
        auto opened = raftkit::detail::call_checked([&]() -> result<connection> { return call(); });
        if (!opened) return opened.why();
        return std::make_unique<stream_end<connection>>(std::move(*opened));
    }

    Network network;
    std::string address;
};

}  // namespace conform::detail
RAFTKIT_NAMESPACE_END
