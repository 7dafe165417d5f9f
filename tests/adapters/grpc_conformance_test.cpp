// Runs the conformance suite for networks over real gRPC servers on loopback.

#include <doctest/doctest.h>

#include <array>

#include <raftkit/adapters/grpc_network.hpp>
#include <raftkit/testing/conform/network.hpp>

#include <support/conform_checks.hpp>
#include <support/unresponsive_listener.hpp>

using namespace raftkit;

namespace {

// grpc_network::service exposes its network only through the adapter, so this class registers the
// same method for an endpoint that the test can reach.
class endpoint_server : grpc::Service {
public:
    endpoint_server() {
        grpc_network::options chosen{grpc::InsecureChannelCredentials()};
        chosen.arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // Ignores $http_proxy.
        endpoint = std::make_shared<grpc_network::internal::endpoint>(std::move(chosen));
        using handler = grpc::internal::BidiStreamingHandler<endpoint_server, grpc::ByteBuffer,
                                                             grpc::ByteBuffer>;
        const auto serve = [](endpoint_server* self, grpc::ServerContext* context, auto* stream) {
            return self->endpoint->serve(*context, *stream);
        };
        AddMethod(new grpc::internal::RpcServiceMethod(grpc_network::method_name,
                                                       grpc::internal::RpcMethod::BIDI_STREAMING,
                                                       new handler(serve, this)));
        grpc::ServerBuilder builder;
        builder.AddListeningPort(port.address(), grpc::InsecureServerCredentials());
        server_ = builder.RegisterService(this).BuildAndStart();
        REQUIRE(server_ != nullptr);
    }

    testing_support::reserved_port port;
    std::shared_ptr<grpc_network::internal::endpoint> endpoint;

private:
    std::unique_ptr<grpc::Server> server_;
};

struct grpc_fixture {
    grpc_network::internal::network make(node_id id) { return {servers.at(id.value - 1).endpoint}; }
    std::string address(node_id id) { return servers.at(id.value - 1).port.address(); }
    std::string unresponsive_address() const { return unresponsive.address(); }

    std::array<endpoint_server, 3> servers;
    testing_support::unresponsive_listener unresponsive;
};

}  // namespace

TEST_CASE("the gRPC network conforms") {
    grpc_fixture fixture;
    conform::check_network(fixture, conform_support::each_check);
}
