// Tests what other threads see in status() at the moment when a request completes.

#include <doctest/doctest.h>

#include <functional>
#include <thread>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// A request whose callback reads the status of a node on another thread.
template <class Request>
struct observed_request : Request {
    observed_request(cluster& nodes, u64 observed)
        : Request(&complete), read([&nodes, observed] { return nodes.status(observed); }) {}
    static void complete(operation& request, error why, byte_span) noexcept {
        auto& self = static_cast<observed_request&>(request);
        std::thread([&self] { self.seen = self.read(); }).join();
        self.succeeded = !why;
    }

    std::function<node_status()> read;
    node_status seen;
    bool succeeded = false;
};

}  // namespace

TEST_CASE("other threads see a snapshot and a membership change as soon as the request completes") {
    cluster nodes(1);
    nodes.start_all();
    nodes.elect();
    REQUIRE(!nodes.set(1, 1));

    observed_request<snapshot_ticket> snapshot(nodes, 1);
    nodes.node(1).snapshot_now(snapshot);
    REQUIRE(nodes.run_until([&] { return snapshot.succeeded; }));
    CHECK(snapshot.seen.snapshots_saved == 1);
    CHECK(snapshot.seen.newest_snapshot == snapshot.id);

    observed_request<membership_change> change(nodes, 1);
    change.next = *nodes.node(1).members();
    change.next.members.push_back({{2}, member_role::learner, member_role::none, 0, ""});
    nodes.node(1).change_members(change);
    REQUIRE(nodes.run_until([&] { return change.succeeded; }));
    CHECK(change.seen.peer_count == 1);
}
