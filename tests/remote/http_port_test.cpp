// The connections of http::port on loopback. The test supplies the time for the port's timeouts.
#include <raftkit/remote/http/port.hpp>

#include <doctest/doctest.h>

#include <raftkit/remote/detail/connection_set.hpp>

#include "support/waiting.hpp"

namespace http_port_test {

using namespace raftkit;
using raftkit::detail::connection;

// Answers each request with its target, and "/large" with 8 MiB before that.
struct stepped_port {
    struct event_loop : poller {
        result<void> watch(watcher& one, u32 events) noexcept { return add(one, events); }
        void unwatch(watcher& one) noexcept { remove(one); }
    };

    stepped_port() {
        tcp_socket listener = raftkit::detail::listen_at("127.0.0.1:0").value();
        address = text_of(local_address(listener).value());
        REQUIRE((loop.open() && clients.open() && port.open(loop, std::move(listener))));
    }
    void run_until(const auto& condition) {
        REQUIRE(testing_support::eventually([&] {
            (void)loop.wait({}, {});
            port.after_iteration(
                monotonic_now() + ahead, [&](const remote::http::message_head& asked) {
                    answered += asked.target;
                    const std::string padding(asked.target == "/large" ? 8U << 20 : 0, 'x');
                    return remote::http::response{200, padding + asked.target};
                });
            for (connection* each : clients.wait({})) {
                received[each->id()] += each->input();
                each->consume(each->input().size());
            }
            return condition();
        }));
    }
    u64 connect() { return clients.dial(address, {}).id(); }
    void get(u64 client, const std::string& target, const std::string& headers = "") {
        REQUIRE(clients.find(client));
        clients.find(client)->output() +=
            "GET " + target + " HTTP/1.1\r\nHost: a\r\n" + headers + "\r\n";
    }
    void await(u64 client, std::string_view end) {
        run_until([&] { return received[client].ends_with(end); });
    }
    void await_close(u64 client) {
        run_until([&] { return clients.find(client) == nullptr; });
    }

    event_loop loop;
    remote::http::port<event_loop> port;
    raftkit::detail::connection_set clients{{.greeting_timeout = minutes(5)}};
    std::map<u64, std::string> received;
    std::string address, answered;
    duration ahead{};
};

TEST_CASE_FIXTURE(stepped_port, "a port answers pipelined requests in order, and then times out") {
    const u64 client = connect();
    for (const char* target : {"/1", "/large", "/2"}) get(client, target);
    await(client, "/2");
    CHECK((answered == "/1/large/2" && received[client].size() > 8U << 20));
    ahead = seconds(40);
    get(client, "/3");
    await(client, "/3");
    ahead = seconds(75);
    await_close(client);
}

TEST_CASE_FIXTURE(stepped_port,
                  "a port closes after its response if no further request may follow") {
    for (const char* headers : {"Connection: close\r\n", "Content-Length: 1\r\n", "Host: b\r\n"}) {
        const u64 client = connect();
        get(client, "/1", headers);
        get(client, "/unread");
        await_close(client);
        CHECK(received[client].find("Connection: close\r\n") != std::string::npos);
    }
    CHECK(answered == "/1/1");
}

TEST_CASE_FIXTURE(stepped_port,
                  "a full port displaces the connection that was served longest ago") {
    std::vector<u64> all;
    const auto serve = [&](u64 client) {
        received[client].clear();
        get(client, "/1");
        await(client, "/1");
    };
    for (int each = 0; each < 16; ++each) serve(all.emplace_back(connect()));
    serve(all[0]);
    serve(connect());
    await_close(all[1]);
    serve(all[0]);
    serve(all[2]);
}

}  // namespace http_port_test
