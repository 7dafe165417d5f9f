// Tests a client's search for the leader against scripted servers, none of which leads.

#include <doctest/doctest.h>

#include <array>

#include <raftkit/remote/detail/call_router.hpp>

#include <remote/support/memory_network.hpp>

namespace leader_search_tests {

using raftkit::u64;
using remote_support::memory_network;
namespace protocol = raftkit::detail::command_protocol;

// Answers the client's frames as the member `self`, which redirects to `hint` unless that is 0.
// Returns true if the client has asked for the leader.
bool serve(memory_network::link& link, u64 self, u64 hint) {
    bool was_asked = false;
    const std::string sent = std::exchange(link.unsent, {});
    for (std::string_view rest = sent; !rest.empty();) {
        const auto next = protocol::first_frame(rest, 1024);
        REQUIRE(next);
        rest.remove_prefix(next->head.frame_bytes());
        if (protocol::hello greeting; next->read(greeting)) {
            const protocol::address_map members{{self, link.address}};
            std::string listed(raftkit::typed::binary::size(members), '\0');
            raftkit::typed::binary::encode(members, std::as_writable_bytes(std::span(listed)));
            append(link.received, protocol::welcome{});
            append(link.received, protocol::directory{{self}, protocol::view_of(listed)});
        } else if (protocol::locate request; next->read(request) && request.group == 1) {
            append(link.received, protocol::reply{1, 0, hint, raftkit::errc::not_leader});
            was_asked = true;
        }
    }
    return was_asked;
}

// Returns how many of five servers a search asks, if each of them redirects to its hint.
std::size_t count_asked_servers(const std::array<u64, 5>& hints) {
    memory_network network;
    protocol::client_call call;
    call.group = 1;
    call.deadline = raftkit::never;
    protocol::call_router router(network, {"1:1", "2:1", "3:1", "4:1", "5:1"}, {1, 1}, {});
    router.submit(call);
    std::set<u64> asked;
    for (int step = 0; step < 500; ++step) {
        network.report_to(router, raftkit::instant{} + raftkit::milliseconds(2) * step);
        for (auto& [id, link] : network.links) {
            REQUIRE(!link.is_closed());
            const u64 self = std::stoull(link.address);
            if (serve(link, self, hints.at(self - 1))) asked.insert(self);
        }
    }
    return asked.size();
}

TEST_CASE("a search asks every server, even if redirects use up each round before its turn") {
    CHECK(count_asked_servers({0, 1, 2, 0, 2}) == 5);
    CHECK(count_asked_servers({4, 4, 0, 5, 0}) == 5);
    CHECK(count_asked_servers({5, 5, 0, 0, 4}) == 5);
}

}  // namespace leader_search_tests
