// The connections of http::port on loopback. The test supplies the time for the port's timeouts.
#include <raftkit/remote/http/port.hpp>

#include <sys/socket.h>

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

TEST_CASE("a lingering socket closes at its limit of bytes, of time or of sockets") {
    stepped_port::event_loop loop;
    REQUIRE(loop.open());
    remote::http::lingering_sockets<stepped_port::event_loop> lingering(2);
    const auto add = [&] {
        int ends[2];
        REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
        lingering.add(loop, tcp_socket(ends[0]), 3);
        return tcp_socket(ends[1]);
    };
    // Sends one byte, which the other end discards if it is still open.
    const auto is_open = [&](const tcp_socket& client) {
        const byte_span byte = as_bytes("a");
        if (!send_some(client, {&byte, 1})) return false;
        (void)loop.wait({}, {});
        return true;
    };
    const tcp_socket oldest = add(), talkative = add(), quiet = add();
    CHECK_FALSE(is_open(oldest));
    for (int sent = 0; sent < 4; ++sent) CHECK(is_open(talkative) == (sent < 3));
    lingering.after_iteration(monotonic_now());
    CHECK(is_open(quiet));
    lingering.after_iteration(monotonic_now() + seconds(30));
    CHECK_FALSE(is_open(quiet));
}

}  // namespace http_port_test
