// serve_admin() with a node that the application drives itself.

#include <raftkit/remote/admin.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <thread>

#include <raftkit/remote/admin_client.hpp>

#include <node/support/cluster.hpp>
#include <support/waiting.hpp>

using namespace raftkit;

TEST_CASE("the admin server of a managed node accepts the addresses of its custom transport") {
    std::string directory = std::filesystem::temp_directory_path() / "raftkit-managed-XXXXXX";
    REQUIRE(::mkdtemp(directory.data()) != nullptr);
    node_tests::cluster nodes(1);
    nodes.start_all();
    nodes.elect();
    remote::managed_node managed(nodes.node(1));
    const auto server = remote::serve_admin(managed, directory, {});
    REQUIRE(server);

    remote::admin_reply reply;
    std::atomic<bool> has_reply{false};
    std::thread caller([&] {
        const auto request = remote::admin_protocol::record::parse("add id=2 address=queue-2");
        reply = remote::admin_client(directory).call(*request, testing_support::hang_timeout);
        has_reply = true;
    });
    CHECK(testing_support::eventually([&] {
        nodes.poll();
        return has_reply.load();
    }));
    caller.join();
    CHECK_MESSAGE(nodes.node(1).members()->find({2}) != nullptr, reply.text);
    nodes.node(1).close(nodes.now);
    CHECK(nodes.run_until([&] { return nodes.node(1).closed(); }));
    std::filesystem::remove_all(directory);
}
