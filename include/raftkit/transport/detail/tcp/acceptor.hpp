#pragma once
// Owns the listening socket or the open custom network of a TCP transport, and the time budget for
// the secure handshakes of unauthenticated connections.
//
// Invariant: those handshakes use about a tenth of the event loop's time at most, so they cannot
// starve Raft, and they cannot keep a new peer from being accepted.
//
// While the budget is used up, new connections wait in the kernel's backlog. Accepting them could
// close the oldest unauthenticated connections before their handshakes finish, because the number
// of such connections is limited. As an exception, one connection is accepted after every
// `steps_per_accept_max` handshake steps.

#include <string>
#include <string_view>
#include <utility>

#include <raftkit/base/assert.hpp>
#include <raftkit/base/detail/time_share.hpp>
#include <raftkit/io/detail/owning_process.hpp>
#include <raftkit/io/socket.hpp>
#include <raftkit/transport/detail/tcp/connector.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class acceptor {
public:
    static constexpr u64 steps_per_accept_max = 8;

    result<void> listen(std::string_view at) noexcept {
        auto listening = listen_at(at);
        if (!listening) return listening.why();
        socket_ = *std::move(listening);
        if (const auto bound = local_address(socket_)) address_ = text_of(*bound);
        return {};
    }
    /// Opens `network`, which then takes the place of the socket. `at` may be empty.
    result<void> use(connector& network, const std::string& at, duration silence_max) noexcept {
        const result<int> opened = network.open(network, at, silence_max);
        if (!opened) return opened.why();
        network_fd_ = *opened;
        network_ = &network;
        address_ = at;
        return {};
    }
    /// Frees the port, even if a forked child has a copy of the socket. In such a child, it closes
    /// only the copy.
    void close() noexcept {
        if (process_.is_current()) socket_.stop_listening();
        socket_.close();
        connector* const network = std::exchange(network_, nullptr);
        if (network != nullptr && process_.is_current()) network->close(*network);
    }
    int fd() const noexcept { return network_ != nullptr ? network_fd_ : socket_.fd(); }
    const std::string& address() const noexcept { return address_; }
    /// Returns the next pending connection, or a closed socket if there is none.
    result<tcp_socket> accept() noexcept {
        return network_ != nullptr ? network_->accept(*network_) : accept_tcp(socket_);
    }

    // ---- pauses, during which the transport does not poll the socket

    void pause_until(instant again) noexcept { resumes_at_ = again; }
    instant resumes_at() const noexcept { return resumes_at_; }
    /// Ends a pause that has expired, and then returns true.
    bool resume_if_due(instant now) noexcept {
        if (now < resumes_at_) return false;
        resumes_at_ = never;
        return true;
    }

    // ---- the budget. `took` is the CPU time of work that began at `from`.

    instant budget_available_at() const noexcept { return budget_.available_at(); }
    bool may_begin_handshake(instant now) const noexcept {
        return budget_.has_budget(now) || steps_since_accept_ >= steps_per_accept_max;
    }
    void on_handshake_begun(instant from, duration took) noexcept {
        RAFTKIT_ASSERT(may_begin_handshake(from));
        steps_since_accept_ = 0;
        budget_.spend(from, took);
    }
    bool may_run_step(instant now) const noexcept { return budget_.has_budget(now); }
    void on_step(instant from, duration took) noexcept {
        RAFTKIT_ASSERT(may_run_step(from));
        ++steps_since_accept_;
        budget_.spend(from, took);
    }

private:
    tcp_socket socket_;
    connector* network_ = nullptr;
    int network_fd_ = -1;
    owning_process process_;
    std::string address_;
    instant resumes_at_ = never;
    time_share budget_{10, microseconds(100)};
    u64 steps_since_accept_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
