// Tests a node with the custom storage and transport of examples/custom_policies. The transport has
// drain() but no attach().

#include <doctest/doctest.h>
#include <poll.h>

#include <deque>

#include <raftkit/node/node.hpp>
#include <raftkit/snapshot/store/none.hpp>
#include <raftkit/testing/machine/register_map.hpp>

#include "../../examples/custom_policies/ledger.hpp"
#include "../../examples/custom_policies/post.hpp"

using namespace raftkit;

namespace {

struct recording_transport : custom::post {
    using post::post;
    void expect_frames(need::frame_sizes sizes) noexcept { announced = sizes; }
    result<void> open(const identity& who, completion_port port) {
        announced_at_open = announced;
        return post::open(who, port);
    }
    need::frame_sizes announced, announced_at_open;
};

struct two_nodes {
    two_nodes() { start(); }
    static node_options options_of(u64 id) {
        node_options made;
        made.who.self = {id};
        made.seed = id;
        made.bootstrap.emplace().members = {{{1}, member_role::voter, member_role::none, 0, ""},
                                            {{2}, member_role::voter, member_role::none, 0, ""}};
        return made;
    }
    void start() {
        nodes.clear();
        for (const u64 id : {1u, 2u}) {
            nodes.emplace_back(options_of(id), custom::ledger(disks[id - 1]),
                               recording_transport(office), testing::register_map(),
                               no_snapshots());
            REQUIRE(nodes.back().inbox().open());
            REQUIRE(nodes.back().open());
        }
        run();
    }
    void run() {
        for (int turn = 0; turn < 1000; ++turn) {
            now = now + milliseconds(10);
            for (auto& each : nodes) each.poll(now);
        }
    }

    instant now;
    custom::post_office office;
    std::array<custom::database, 2> disks;
    std::deque<node<custom::ledger, recording_transport, testing::register_map, no_snapshots,
                    manual_policies>>
        nodes;
};

}  // namespace

TEST_CASE("a transport without attach() is drained, and nodes restart from a ledger") {
    two_nodes both;
    CHECK(both.nodes[0].status().applied.value == 1);
    both.start();
    CHECK(both.nodes[0].status().applied.value == 2);
}

TEST_CASE("wake() makes the descriptor readable, and keeps the node awake until its next poll") {
    two_nodes both;
    mailbox& inbox = both.nodes[0].inbox();
    both.nodes[0].poll(both.now);
    REQUIRE(inbox.may_sleep());
    pollfd watched{inbox.wake_fd(), POLLIN, 0};
    CHECK(::poll(&watched, 1, 0) == 0);
    completion_port{&inbox}.wake();
    CHECK(::poll(&watched, 1, 0) == 1);
    CHECK_FALSE(inbox.may_sleep());
    both.nodes[0].poll(both.now);
    CHECK(inbox.may_sleep());
}

TEST_CASE("a transport is given the frame sizes before it opens and when the options change") {
    two_nodes both;
    const recording_transport& wire = both.nodes[0].transport();
    CHECK(wire.announced_at_open.usual_bytes_max == (4u << 20) + (128u << 10));
    CHECK(wire.announced_at_open.bytes_max == detail::frame_body_max);
    node_options larger = two_nodes::options_of(1);
    larger.message_bytes_max = 6u << 20;
    REQUIRE(both.nodes[0].reconfigure(larger));
    both.nodes[0].poll(both.now);
    CHECK(wire.announced.usual_bytes_max == (6u << 20) + (128u << 10));
}

TEST_CASE("the example's transport lets a cluster reach the highest feature level") {
    operation request;
    request.finish = [](operation&, error outcome, byte_span) noexcept { CHECK_FALSE(outcome); };
    two_nodes both;
    both.nodes[both.nodes[0].status().leader.value - 1].raise_level(request);
    both.run();
    for (auto& each : both.nodes) CHECK(each.status().level == core::level_newest);
}

TEST_CASE("a node's status lists what its components lack") {
    using enum node_components::limitation;
    two_nodes both;
    std::vector<node_components::limitation> listed;
    both.nodes[0].status().limitations.for_each([&](auto what) { listed.push_back(what); });
    CHECK(listed == std::vector{no_peer_state, no_metadata, no_readmission, no_log_space_check,
                                no_log_scrubbing, no_log_repair});
}
