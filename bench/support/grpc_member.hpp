#pragma once
// A member of durable_cluster whose connections are calls to a gRPC server.

#include <raftkit/adapters/grpc_network.hpp>

#include "raftkit_member.hpp"

namespace bench::kit {

inline void grpc_member(seat& self) {
    raftkit::grpc_network::options channels{grpc::InsecureChannelCredentials()};
    channels.arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // Ignores $http_proxy.
    raftkit::grpc_network::service raft(channels);
    grpc::ServerBuilder builder;
    builder.AddListeningPort(self.address(self.id), grpc::InsecureServerCredentials());
    const auto server = builder.RegisterService(&raft).BuildAndStart();
    const member_options options(self);
    if (server) serve(raftkit::open<counter>(options.open.with(raft.network())), self);
}

}  // namespace bench::kit
