#pragma once
// The connector of a custom network. It owns the network, the channels of its connections, a thread
// that accepts connections, and a thread that closes stalled channels and frees finished ones.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/transport.hpp>
#include <raftkit/io/waker.hpp>
#include <raftkit/transport/detail/byte_stream/channel.hpp>
#include <raftkit/transport/detail/tcp/connector.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Network>
class stream_relay final : public connector {
public:
    explicit stream_relay(Network network)
        : connector{[](connector& self, const std::string& at, duration silence_max) noexcept {
                        return of(self).open_network(at, silence_max);
                    },
                    [](connector& self) noexcept { of(self).close_network(); },
                    [](connector& self) noexcept { return of(self).take_pending(); },
                    [](connector& self, const std::string& address) noexcept {
                        return of(self).start_dial(address);
                    }},
          network_(std::move(network)) {}

private:
    using connection = typename Network::connection;
    using channel = stream_channel<Network>;
    static constexpr int dials_per_address_max = 8;

    static stream_relay& of(connector& base) noexcept { return static_cast<stream_relay&>(base); }

    result<int> open_network(const std::string& address, duration silence_max) noexcept {
        if (is_in_use_.exchange(true)) return error{errc::busy, 0, transport_errors.network_in_use};
        silence_max_ = silence_max;
        is_closing_ = false;
        const error why = start(address).why();
        if (!why) return arrivals_.fd();
        close_network();
        return why;
    }
    void close_network() noexcept {
        std::unique_lock hold(mutex_);
        is_closing_ = true;
        hold.unlock();
        changed_.notify_all();
        network_.close();
        supervisor_.join();
        for (const auto& each : channels_) each->close();
        acceptor_.join();
        channels_.clear();
        if (pending_) pending_->close();
        pending_.reset();
        is_in_use_.store(false);
    }

    result<tcp_socket> take_pending() noexcept {
        arrivals_.drain();
        const std::lock_guard hold(mutex_);
        if (!pending_) return tcp_socket();
        changed_.notify_all();
        return add_channel({}, std::exchange(pending_, std::nullopt));
    }
    result<tcp_socket> start_dial(const std::string& address) noexcept {
        const std::lock_guard hold(mutex_);
        // The transport abandons an attempt after its timeout, but cannot interrupt the call.
        const auto dials = [&](const auto& each) { return each->is_dialling(address); };
        if (std::ranges::count_if(channels_, dials) >= dials_per_address_max)
            return about({errc::io, ETIMEDOUT, io_errors.connect}, address);
        return add_channel(address, std::nullopt);
    }

    result<void> start(const std::string& address) noexcept {
        const auto supervise = [](void* self) noexcept {
            static_cast<stream_relay*>(self)->supervise_channels();
        };
        const auto accept_all = [](void* self) noexcept {
            static_cast<stream_relay*>(self)->accept_connections();
        };
        if (const error why = supervisor_.start(supervise, this).why()) return why;
        if (address.empty()) return {};
        if (const error why = arrivals_.open().why()) return why;
        const auto listen = [&]() -> result<void> { return network_.listen(address); };
        if (const error why = call_checked(listen).why())
            return network_error(io_errors.listen, address, why);
        return acceptor_.start(accept_all, this);
    }

    result<tcp_socket> add_channel(std::string address, std::optional<connection> accepted) {
        auto added = std::make_shared<channel>(network_, silence_max_, std::move(address),
                                               std::move(accepted));
        result<tcp_socket> socket = added->start();
        if (socket) channels_.push_back(std::move(added));
        return socket;
    }

    // Accepts the next connection only after the transport has taken the previous one, so that the
    // transport's limits apply to a custom network too.
    void accept_connections() noexcept {
        for (;;) {
            result<connection> accepted =
                call_checked([this]() -> result<connection> { return network_.accept(); });
            std::unique_lock hold(mutex_);
            if (accepted) {
                pending_.emplace(std::move(*accepted));
                arrivals_.wake();
                changed_.wait(hold, [this] { return is_closing_ || !pending_; });
            } else {
                sleep_unless_closing(hold, std::chrono::milliseconds(100));
            }
            if (is_closing_) return;
        }
    }

    void supervise_channels() noexcept {
        std::unique_lock hold(mutex_);
        while (sleep_unless_closing(hold, std::chrono::milliseconds(500))) {
            std::vector<std::shared_ptr<channel>> all = channels_;
            std::erase_if(channels_, [](const auto& each) { return each->has_finished(); });
            hold.unlock();  // The event loop must not wait for the application's code.
            for (const auto& each : all) each->close_if_stalled(monotonic_now());
            all.clear();
            hold.lock();
        }
    }

    // Returns false if the relay is closing.
    bool sleep_unless_closing(std::unique_lock<std::mutex>& hold, std::chrono::milliseconds time) {
        return !changed_.wait_for(hold, time, [this] { return is_closing_; });
    }

    Network network_;
    duration silence_max_;
    std::atomic<bool> is_in_use_{false};
    waker arrivals_;
    std::mutex mutex_;  // Protects the next three members while the threads run.
    bool is_closing_ = false;
    std::optional<connection> pending_;
    std::vector<std::shared_ptr<channel>> channels_;
    std::condition_variable changed_;
    thread acceptor_, supervisor_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
