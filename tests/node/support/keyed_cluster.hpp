#pragma once
// A cluster of three nodes with exactly_once, in virtual time.

#include <raftkit/exactly_once.hpp>

#include <node/support/cluster.hpp>

namespace node_tests::keyed {

// Adds 1 to register 1.
template <class Request>
struct increment : asked<Request> {
    explicit increment(u32 padding = 0)
        : bytes(testing::register_command(testing::register_op::add, 1, 1, padding)) {
        this->command = byte_span(bytes);
    }
    std::vector<std::byte> bytes;
};
using node_keyed_increment = increment<proposal>;
using client_keyed_increment = increment<any_member::write>;

inline i64 wall_ns = 0;

struct keyed_cluster
    : basic_cluster<memory_host<gated_policies, exactly_once<testing::register_map>>> {
    explicit keyed_cluster(u64 version_1_node = 0, void (*adjust)(node_options&) = nullptr)
        : basic_cluster(3, adjust) {
        if (version_1_node != 0) at(version_1_node).heard.announces_version_1 = true;
        prepare = [](node_type& each) {
            each.use_clocks({.unix_ns = []() noexcept { return wall_ns += 1000; }});
        };
        start_all();
        lead = elect();
        other = follower();
        run(milliseconds(300));
    }
    // Submits a first idempotent request, which makes the leader enable idempotent requests for the
    // cluster. The request increments the register once.
    void enable_idempotent_requests() {
        node_keyed_increment first;
        REQUIRE(execute_once(other, first).code == errc::ok);
        run(milliseconds(300));
        REQUIRE(status(other).keyed);
    }
    template <class Request>
    error wait_for(Request& request) {
        REQUIRE(run_until([&] { return request.done(); }));
        CHECK(request.ends == 1);
        return request.how;
    }
    template <class Request>
    error execute_once(u64 id, Request& request) {
        node(id).propose_once(request);
        return wait_for(request);
    }
    any_member::request_key key(u64 number) {
        return {"client", number, 0, node(other).machine().latest_until()};
    }
    u64 count(u64 id) { return values(id).empty() ? 0 : values(id).at(1); }
    u64 forwarded_by(u64 id) {
        u64 sent = 0;
        for (const core::note_envelope& each : at(id).heard.notes)
            sent += std::holds_alternative<core::pass_ask>(each.body);
        return sent;
    }

    u64 lead = 0, other = 0;
};

}  // namespace node_tests::keyed
