#pragma once
// Accepts the TCP connections of a gRPC server, in place of ServerBuilder::AddListeningPort().
//
// A port of gRPC 1.51 never accepts another connection once accept() has failed for lack of
// descriptors. Two members in that state could not connect to each other. gRPC also sets
// SO_REUSEPORT, which lets a second process take the same port without an error.

#include <memory>
#include <string_view>
#include <utility>

#include <grpcpp/grpcpp.h>

#include <raftkit/io/poller.hpp>
#include <raftkit/io/socket.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/io/waker.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace grpc_network {

/// A port whose connections go to a gRPC server, for all of its services. It starts one thread,
/// and is not thread-safe.
class listener {
public:
    /// Call this before `builder.BuildAndStart()`. The server secures the port with `credentials`.
    listener(::grpc::ServerBuilder& builder, std::shared_ptr<::grpc::ServerCredentials> credentials)
        : acceptor_(builder.experimental().AddExternalConnectionAcceptor(
              ::grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
              std::move(credentials))) {}
    listener(listener&&) = delete;
    listener& operator=(listener&&) = delete;
    ~listener() { stop(); }

    /// Listens on `address`, such as "10.0.0.1:50051", or ":50051" for all local addresses. Fails
    /// if the port is taken, and for a host name other than `localhost`.
    /// Requires: the server has started, and this listener is not running.
    result<void> start(std::string_view address) noexcept {
        RAFTKIT_ASSERT(!thread_.running());
        // listen_at() would open the application's services on every interface for a name.
        if (const result<socket_address> parsed = parse_address(address); !parsed)
            return parsed.why();
        result<tcp_socket> port = detail::listen_at(address);
        if (!port) return port.why();
        // The connections inherit these options. gRPC sets none on a connection that it is given.
        if (const result<void> set = set_nodelay(*port); !set) return set;
        if (const result<void> set = set_silence_limit(*port, silence_seconds_max); !set)
            return set;
        if (const result<void> opened = stop_.open(); !opened) return opened;
        socket_ = std::move(*port);
        const result<void> started =
            thread_.start([](void* self) noexcept { static_cast<listener*>(self)->run(); }, this);
        if (!started) socket_.close();
        return started;
    }
    /// Closes the port, but no connection. Call it before Server::Shutdown(), after which gRPC
    /// would leak each new connection.
    void stop() noexcept {
        stop_.wake();
        thread_.join();
        stop_ = {};
        socket_.stop_listening();
        socket_.close();
    }

private:
    static constexpr u32 silence_seconds_max = 20;  // The default timeout of gRPC's servers.
    static constexpr duration retry_delay = milliseconds(20);

    struct ready_flag : watcher {
        explicit ready_flag(int watched) noexcept {
            fd = watched;
            ready = [](watcher& self, u32) noexcept {
                static_cast<ready_flag&>(self).is_set = true;
            };
        }
        bool is_set = false;
    };

    void run() noexcept {
        ready_flag stopped(stop_.fd()), connected(socket_.fd());
        // This poller needs no descriptor, and neither add() nor change() can fail here.
        poll_poller events;
        (void)events.add(stopped, poll_in);
        (void)events.add(connected, poll_in);
        for (bool has_failed = false;;) {
            // A connection that cannot be accepted keeps the port readable.
            (void)events.change(connected, has_failed ? 0 : poll_in);
            (void)events.wait({}, has_failed ? instant{} + retry_delay : never);
            if (stopped.is_set) return;
            ::grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters accepted;
            accepted.listener_fd = socket_.fd();
            accepted.fd = detail::accept_nonblocking(socket_.fd());
            has_failed = accepted.fd < 0;
            if (!has_failed) acceptor_->HandleNewConnection(&accepted);
        }
    }

    std::unique_ptr<::grpc::experimental::ExternalConnectionAcceptor> acceptor_;
    tcp_socket socket_;
    waker stop_;
    thread thread_;
};

}  // namespace grpc_network

RAFTKIT_NAMESPACE_END
