#pragma once
// Presents either end of a streaming gRPC call as a connection for byte_stream::adapter().
//
// gRPC allows one Read() and one Write() at the same time, and TryCancel() on any thread. Write()
// blocks while the flow control of HTTP/2 allows no more data.

#include <algorithm>
#include <cstring>
#include <future>
#include <memory>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <grpcpp/support/sync_stream.h>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace grpc_network::internal {

using server_stream = ::grpc::ServerReaderWriter<::grpc::ByteBuffer, ::grpc::ByteBuffer>;
// This is grpc::Status, whose name Xlib defines as a macro.
using call_status = decltype(std::declval<::grpc::ByteBuffer&>().TrySingleSlice(nullptr));

// The server sets this key in its initial metadata once its node has accepted the call.
inline constexpr const char* accepted_key = "raftkit-accepted";

class call {
public:
    call() = default;
    call(call&&) = delete;
    call& operator=(call&&) = delete;
    virtual ~call() = default;
    virtual bool read(::grpc::ByteBuffer& bytes) = 0;
    virtual bool write(const ::grpc::ByteBuffer& bytes) = 0;
    virtual void cancel() noexcept = 0;
};

class incoming_call final : public call {
public:
    incoming_call(::grpc::ServerContext& context, server_stream& stream) noexcept
        : context_(&context), stream_(&stream) {}
    incoming_call(incoming_call&&) = delete;
    incoming_call& operator=(incoming_call&&) = delete;
    ~incoming_call() override { released_.set_value(); }

    // The result is ready when this object no longer uses the context and the stream.
    std::future<void> released() { return released_.get_future(); }
    void confirm() {
        context_->AddInitialMetadata(accepted_key, "1");
        stream_->SendInitialMetadata();
    }
    bool read(::grpc::ByteBuffer& bytes) override { return stream_->Read(&bytes); }
    bool write(const ::grpc::ByteBuffer& bytes) override { return stream_->Write(bytes); }
    void cancel() noexcept override { context_->TryCancel(); }

private:
    ::grpc::ServerContext* context_;
    server_stream* stream_;
    std::promise<void> released_;
};

class outgoing_call final : public call {
public:
    // Blocks until the channel has connected or failed.
    outgoing_call(std::shared_ptr<::grpc::Channel> channel, const char* method,
                  std::shared_ptr<::grpc::ClientContext> context)
        : channel_(std::move(channel)),
          context_(std::move(context)),
          stream_(factory::Create(channel_.get(),
                                  {method, ::grpc::internal::RpcMethod::BIDI_STREAMING},
                                  context_.get())) {}

    call_status wait_for_confirmation() {
        stream_->WaitForInitialMetadata();
        if (context_->GetServerInitialMetadata().count(accepted_key) != 0) return call_status::OK;
        const call_status ended = stream_->Finish();
        return ended.ok() ? call_status(::grpc::StatusCode::UNKNOWN, "") : ended;
    }
    bool read(::grpc::ByteBuffer& bytes) override { return stream_->Read(&bytes); }
    bool write(const ::grpc::ByteBuffer& bytes) override { return stream_->Write(bytes); }
    void cancel() noexcept override { context_->TryCancel(); }

private:
    using factory =
        ::grpc::internal::ClientReaderWriterFactory<::grpc::ByteBuffer, ::grpc::ByteBuffer>;

    std::shared_ptr<::grpc::Channel> channel_;
    std::shared_ptr<::grpc::ClientContext> context_;
    std::unique_ptr<::grpc::ClientReaderWriter<::grpc::ByteBuffer, ::grpc::ByteBuffer>> stream_;
};

// Each write becomes one message of at most 65,540 bytes, far below gRPC's default limit of 4 MiB.
class connection {
public:
    explicit connection(std::unique_ptr<call> established) noexcept
        : call_(std::move(established)) {}

    result<u64> read(mutable_byte_span into) {
        while (offset_ == message_.size()) {
            ::grpc::ByteBuffer next;
            if (!call_->read(next)) return u64{0};
            if (!next.TrySingleSlice(&message_).ok() && !next.DumpToSingleSlice(&message_).ok())
                return error{errc::io, 0, "cannot read a gRPC message"};
            offset_ = 0;
        }
        const std::size_t count = std::min(into.size(), message_.size() - offset_);
        std::memcpy(into.data(), message_.begin() + offset_, count);
        offset_ += count;
        return u64{count};
    }
    result<void> write(byte_span bytes) {
        const ::grpc::Slice copy(bytes.data(), bytes.size());
        if (call_->write(::grpc::ByteBuffer(&copy, 1))) return {};
        return error{errc::io, 0, "the gRPC call has ended"};
    }
    void close() noexcept { call_->cancel(); }

private:
    std::unique_ptr<call> call_;
    ::grpc::Slice message_;
    std::size_t offset_ = 0;
};

}  // namespace grpc_network::internal

RAFTKIT_NAMESPACE_END
