#include <raftkit/core/detail/follower_reply.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("a reply acknowledges only entries that both match and are durable") {
    detail::follower_reply reply;
    reply.on_match({5});
    reply.on_match({2});  // A delayed request.
    REQUIRE(reply.schedule_if_advanced({3}));
    CHECK(reply.take({1}, {3}).match == index_t{3});
    REQUIRE(reply.schedule_if_advanced({9}));
    CHECK(reply.take({1}, {9}).match == index_t{5});
    CHECK_FALSE(reply.schedule_if_advanced({10}));
    CHECK_FALSE(reply.is_due());
}

TEST_CASE("a reply to a new leader reports no match or ReadIndex round of the old one") {
    detail::follower_reply reply;
    append_request heartbeat;
    heartbeat.read_round = 7;
    reply.on_request(heartbeat);
    reply.on_match({5});
    reply.reset();
    reply.on_request({});
    const append_reply sent = reply.take({2}, {5});
    CHECK_FALSE(sent.match);
    CHECK(sent.read_round == 0);
}

TEST_CASE("entries are answered before they are durable only for a new ReadIndex round") {
    detail::follower_reply reply;
    append_request request;
    request.entries.count = 1;
    request.read_round = 1;
    reply.on_request(request);
    REQUIRE(reply.is_due());
    CHECK(reply.take({1}, {}).read_round == 1);
    reply.on_request(request);
    CHECK_FALSE(reply.is_due());
}

TEST_CASE("a mismatch is reported once") {
    detail::follower_reply reply;
    reply.on_mismatch({8}, {{4}, {1}});
    const append_reply sent = reply.take({2}, {});
    CHECK(sent.rejected == index_t{8});
    CHECK(sent.conflict == log_id{{4}, {1}});
    reply.schedule();
    CHECK_FALSE(reply.take({2}, {}).rejected);
}

TEST_CASE("unrequested replies are one interval apart, and confirm no new ReadIndex round") {
    detail::follower_reply reply;
    CHECK_FALSE(reply.schedule_keepalive({109}, {100}, {10}));
    CHECK(reply.schedule_keepalive({110}, {100}, {10}));
    REQUIRE(reply.is_due());
    CHECK(reply.take({1}, {}).read_round == 0);
    CHECK_FALSE(reply.schedule_keepalive({119}, {100}, {10}));
}
