#pragma once
// Runs a node or a host over the application's gRPC server. Needs gRPC 1.51 (libgrpc++-dev), but no
// generated code.
//
//   grpc_network::service raft({.credentials = credentials});
//   builder.RegisterService(&raft);
//   auto node = open<counter>(options.with(raft.network()));
//
// The server should get its port from a grpc_network::listener.
//
// Each connection of the transport is one call of a bidirectional streaming method. The names from
// grpc::internal are those that the output of protoc uses to declare and call such a method.

#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/support/method_handler.h>

#include <raftkit/adapters/detail/grpc_connection.hpp>
#include <raftkit/adapters/grpc_listener.hpp>
#include <raftkit/transport/byte_stream.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace grpc_network {

/// The full name of the method, for the routes of a proxy or the rules of an interceptor.
inline constexpr const char* method_name = "/raftkit.Peer/Connect";

/// The options of a service.
struct options {
    /// The credentials with which this node calls the other members. They are required.
    std::shared_ptr<::grpc::ChannelCredentials> credentials;
    /// The arguments of the channels to the other members.
    ::grpc::ChannelArguments arguments{};
    /// Returns whether a caller may connect as a member. It runs on gRPC's threads. If it is empty,
    /// every caller that the server accepts can read and change the state.
    std::function<bool(const ::grpc::ServerContext&)> is_member{};
};

namespace internal {

// The state that the service's handlers share with the threads of byte_stream::adapter().
class endpoint {
public:
    explicit endpoint(options chosen) : options_(std::move(chosen)) {
        // Each channel gets its own TCP connection, so that snapshots cannot delay heartbeats.
        // It also inherits no reconnection delay from earlier channels to the same address.
        options_.arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
        // TryCancel() cannot end a Write() that waits for the socket. These arguments make the
        // kernel close such a socket, as it does on a server. The application's own values win.
        options_.arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 300'000);
        options_.arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 10'000);
    }

    // Handles one incoming call. Its stream is valid only until this function returns.
    call_status serve(::grpc::ServerContext& context, server_stream& stream) {
        if (options_.is_member && !options_.is_member(context))
            return {::grpc::StatusCode::PERMISSION_DENIED, "raftkit: not a member"};
        std::unique_lock hold(mutex_);
        if (!is_listening_) return {::grpc::StatusCode::UNAVAILABLE, no_node};
        if (pending_.size() >= pending_calls_max)
            return {::grpc::StatusCode::RESOURCE_EXHAUSTED, "raftkit: too many new connections"};
        auto call = std::make_unique<incoming_call>(context, stream);
        std::future<void> released = call->released();
        pending_.push_back(std::move(call));
        arrived_.notify_one();
        hold.unlock();
        released.wait();
        return call_status::CANCELLED;  // gRPC requires this status after TryCancel().
    }

    result<void> listen() {
        if (!options_.credentials) return failure(0, "grpc_network::options has no credentials");
        const std::lock_guard hold(mutex_);
        is_listening_ = true;
        return {};
    }
    result<connection> accept() {
        std::unique_lock hold(mutex_);
        arrived_.wait(hold, [this] { return !is_listening_ || !pending_.empty(); });
        if (!is_listening_) return error{errc::stopped};
        std::unique_ptr<incoming_call> call = std::move(pending_.front());
        pending_.pop_front();
        hold.unlock();
        call->confirm();
        return connection(std::move(call));
    }
    result<connection> dial(const std::string& address) {
        const auto context = std::make_shared<::grpc::ClientContext>();
        {
            const std::lock_guard hold(mutex_);
            if (!is_listening_) return failure(0, "the node is not listening");
            dialling_.insert(context.get());
        }
        // A deadline in the context would also limit the life of the connection.
        ::grpc::Alarm timeout;
        timeout.Set(std::chrono::system_clock::now() + dial_timeout, [context](bool has_expired) {
            if (has_expired) context->TryCancel();
        });
        auto call = std::make_unique<outgoing_call>(
            ::grpc::CreateCustomChannel(address, options_.credentials, options_.arguments),
            method_name, context);
        const call_status outcome = call->wait_for_confirmation();
        const std::lock_guard hold(mutex_);
        dialling_.erase(context.get());
        if (!outcome.ok()) return failure_of(outcome);
        return connection(std::move(call));
    }
    void close() noexcept {
        const std::lock_guard hold(mutex_);
        is_listening_ = false;
        pending_.clear();
        for (::grpc::ClientContext* each : dialling_) each->TryCancel();
        arrived_.notify_all();
    }

private:
    static constexpr std::size_t pending_calls_max = 64;
    static constexpr std::chrono::seconds dial_timeout{10};
    static constexpr const char* no_node = "raftkit: no node is running";

    static error failure(int os, const char* cause) noexcept { return {errc::io, os, cause}; }
    static error failure_of(const call_status& status) {
        const std::string text = status.error_message();
        switch (status.error_code()) {
            case ::grpc::StatusCode::UNAVAILABLE:
                if (text == no_node) return failure(ECONNREFUSED, "its gRPC server has no node");
                // gRPC passes the errno only as text. Without it, a failover is merely slower.
                if (text.find("Connection refused") != std::string::npos)
                    return failure(ECONNREFUSED, "gRPC");
                return failure(0, "gRPC is unavailable; check the address and the credentials");
            case ::grpc::StatusCode::UNIMPLEMENTED:
                return failure(0, "its gRPC server has not registered a grpc_network::service");
            case ::grpc::StatusCode::UNAUTHENTICATED:
            case ::grpc::StatusCode::PERMISSION_DENIED:
                return failure(0, "its gRPC server rejects this node's credentials");
            case ::grpc::StatusCode::RESOURCE_EXHAUSTED:
                return failure(0, "its gRPC server is overloaded, or has too few threads");
            case ::grpc::StatusCode::CANCELLED: return failure(ETIMEDOUT, "gRPC");
            default: return failure(0, "the gRPC call failed");
        }
    }

    options options_;
    std::mutex mutex_;
    std::condition_variable arrived_;
    bool is_listening_ = false;
    std::deque<std::unique_ptr<incoming_call>> pending_;
    std::set<::grpc::ClientContext*> dialling_;
};

// The network for byte_stream::adapter(). The application's server has chosen the port already.
struct network {
    using connection = internal::connection;
    result<void> listen(const std::string& /*address*/) const { return shared->listen(); }
    result<connection> accept() const { return shared->accept(); }
    result<connection> dial(const std::string& address) const { return shared->dial(address); }
    void close() const noexcept { shared->close(); }

    std::shared_ptr<endpoint> shared;
};

}  // namespace internal

/// A synchronous gRPC service that carries the connections of one node or host. Register it with
/// the application's server, which it must outlive. Each incoming connection occupies one of that
/// server's threads.
///
/// Stop the node before the server, because Server::Shutdown() waits for the node's connections.
/// Also give Shutdown() a deadline, because it waits for frozen peers.
class service : public ::grpc::Service {
public:
    explicit service(options chosen) {
        const auto shared = std::make_shared<internal::endpoint>(std::move(chosen));
        network_ = byte_stream::adapter(internal::network{shared});
        using handler =
            ::grpc::internal::BidiStreamingHandler<service, ::grpc::ByteBuffer, ::grpc::ByteBuffer>;
        const auto serve = [shared](service*, ::grpc::ServerContext* context,
                                    internal::server_stream* stream) {
            return shared->serve(*context, *stream);
        };
        AddMethod(new ::grpc::internal::RpcServiceMethod(
            method_name, ::grpc::internal::RpcMethod::BIDI_STREAMING, new handler(serve, this)));
    }

    /// Returns an argument for open_options::with() or host_options::with(). The members' addresses
    /// are then gRPC targets, such as "db2:50051". Thread-safe.
    tcp_streams::network_handle network() const noexcept { return network_; }

private:
    tcp_streams::network_handle network_;
};

}  // namespace grpc_network

RAFTKIT_NAMESPACE_END
