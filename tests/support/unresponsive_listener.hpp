#pragma once
// A loopback port at which a connection attempt gets no answer.

#include <poll.h>

#include <raftkit/io/socket.hpp>

#include <support/reserved_port.hpp>

namespace testing_support {

/// Listens with a full backlog, so that Linux drops every further connection request.
class unresponsive_listener {
public:
    unresponsive_listener() : listener_(std::move(*raftkit::detail::listen_at(port_.address()))) {
        REQUIRE(::listen(listener_.fd(), 0) == 0);
        filler_ = std::move(*raftkit::connect_tcp(*raftkit::parse_address(port_.address())));
        pollfd watched{listener_.fd(), POLLIN, 0};
        REQUIRE(::poll(&watched, 1, 10'000) == 1);
    }
    const std::string& address() const { return port_.address(); }

private:
    reserved_port port_;
    raftkit::tcp_socket listener_, filler_;
};

}  // namespace testing_support
