#pragma once
// A listening and a dialling connection_set, which one thread runs alternately.

#include "support/waiting.hpp"

#include <doctest/doctest.h>

#include <map>
#include <string>

#include <raftkit/remote/detail/connection_set.hpp>

namespace remote_support {

using namespace raftkit;

struct connected_sets {
    struct ends {
        u64 dialled = 0, accepted = 0;
    };

    explicit connected_sets(
        const detail::connection_limits& limits = {.greeting_timeout = minutes(5)},
        const remote::tls_option& tls = {})
        : server(limits) {
        REQUIRE(server.open());
        REQUIRE(client.open());
        address = *server.listen("127.0.0.1:0", tls, false);
    }

    template <class Condition>
    void run_until(const Condition& condition) {
        REQUIRE(testing_support::eventually([&] {
            for (const detail::connection* each : server.wait({})) {
                if (each->is_closed()) server_failures[each->id()] = each->failure();
                if (!each->is_closed() && !each->input().empty()) last_sender = each->id();
            }
            for (detail::connection* each : client.wait({})) {
                if (each->is_closed()) client_failures[each->id()] = each->failure();
                received += each->input();
                each->consume(each->input().size());
            }
            return condition();
        }));
    }
    // Opens a connection and sends some text. `accepted` is 0 if the connection fails.
    ends connect(const remote::tls_option& tls = {}) {
        const u64 dialled = client.dial(address, tls).id();
        client.find(dialled)->output() += "longer than the start of a TLS handshake";
        last_sender = 0;
        run_until([&] { return last_sender != 0 || client_failures.contains(dialled); });
        return {dialled, last_sender};
    }

    detail::connection_set server, client{{.greeting_timeout = minutes(5)}};
    std::string address, received;
    std::map<u64, error> server_failures, client_failures;
    u64 last_sender = 0;
};

}  // namespace remote_support
