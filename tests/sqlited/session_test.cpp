// Tests the catch-all exception handler of a request. No known request causes an exception, so the
// test throws one itself.

#include <sqlited/session.hpp>

#include <sys/socket.h>

#include <stdexcept>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

TEST_CASE("an exception on a reader thread fails its request once and leaves the node running") {
    const folder place("exception");
    std::vector<std::string> arguments{
        "sqlited",  "--id",        "1",        "--cluster",       "1=127.0.0.1:1",
        "--listen", "127.0.0.1:0", "--client", "127.0.0.1:0",     "--log",
        "nothing",  "--data",      place.path, "--segment-bytes", "16384"};
    std::vector<char*> argv;
    argv.reserve(arguments.size());
    for (std::string& argument : arguments) argv.push_back(argument.data());
    server node(parse_options(static_cast<int>(argv.size()), argv.data()).values);
    REQUIRE(node.open() == 0);
    int sockets[2] = {};
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets) == 0);
    const raftkit::tcp_socket client(sockets[0]);
    session connected(node, serving::channel(raftkit::tcp_socket(sockets[1])), 1);

    const auto fail = connected.continuation([](session& to, const std::exception_ptr& failure) {
        to.begin_answer(5, "text/plain");
        std::rethrow_exception(failure);
    });
    const auto answer_late = connected.continuation([](session& to) { to.answer(200, "late"); });
    node.read_apart([] { throw std::out_of_range("from a library"); },
                    [&](const std::exception_ptr& failure) {
                        fail(failure);
                        answer_late();
                        connected.flush();
                        node.ask_to_stop();
                    });
    CHECK(node.run() == 0);

    std::string response(1000, '\0');
    REQUIRE(::read(client.fd(), response.data(), response.size()) > 0);
    CHECK(response.starts_with("HTTP/1.1 500 "));
    CHECK(response.find("from a library") != std::string::npos);
    CHECK(response.find("HTTP/1.1 200 ") == std::string::npos);
}
