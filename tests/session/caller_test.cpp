// Tests of the client's retry logic: which member it tries next, when, and the final outcome.

#include <doctest/doctest.h>

#include <set>

#include <raftkit/session/caller.hpp>

using namespace raftkit;
using client::caller;

namespace {

constexpr instant start{};

caller three_node_caller(bool keyed, u64 seed = 1) {
    return caller({{1}, {2}, {3}}, start + seconds(30), keyed, seed);
}
error redirect_to(u64 id) { return {errc::not_leader, 0, "test", id}; }
// Answers every attempt with the same error until the client gives up.
outcome outcome_after_repeated_error(caller& retries, error always) {
    client::next step = retries.begin(start);
    while (!step.ended) {
        REQUIRE(step.at < start + seconds(30));
        step = retries.answered(always, step.at);
    }
    return *step.ended;
}

}  // namespace

TEST_CASE("a leader hint is followed immediately, even to a member the client did not know") {
    caller retries = three_node_caller(false);
    CHECK(retries.begin(start).member == node_id{1});
    for (const u64 id : {u64{3}, u64{7}}) {
        const client::next step = retries.answered(redirect_to(id), start);
        CHECK(step.member == node_id{id});
        CHECK(step.at == start);
    }
    CHECK(retries.answered({}, start).ended == outcome::done);
}

TEST_CASE("circular leader hints lead to a pause") {
    caller retries = three_node_caller(true);
    client::next step = retries.begin(start);
    u32 at_once = 0;
    for (; step.at == start && at_once < 100; ++at_once)
        step = retries.answered(redirect_to(step.member.value == 1 ? 2 : 1), start);
    CHECK(at_once == 4);
}

TEST_CASE("pauses double from 10 ms to one second and are jittered between clients") {
    caller retries = three_node_caller(true);
    client::next step = retries.begin(start);
    for (duration most = milliseconds(10); step.at < start + seconds(10);
         most = std::min(most * 2, seconds(1))) {
        const client::next before = step;
        step = retries.answered(redirect_to(0), step.at);
        CHECK(step.member.value == before.member.value % 3 + 1);
        CHECK(step.at - before.at >= most / 2);
        CHECK(step.at - before.at <= most);
    }
    std::set<i64> first_pauses;
    for (u64 seed = 1; seed <= 20; ++seed) {
        CAPTURE(seed);
        step = three_node_caller(true, seed).answered({errc::busy, 0, "test"}, start);
        CHECK(step.member == node_id{1});
        first_pauses.insert(step.at.ns);
    }
    CHECK(first_pauses.size() == 20);
}

TEST_CASE("a lost request is retried only if it is idempotent") {
    CHECK(three_node_caller(false).lost(start).ended == outcome::unknown);
    caller retries = three_node_caller(true);
    const client::next again = retries.lost(start);
    CHECK(!again.ended);
    CHECK(again.member == node_id{2});
    CHECK(retries.answered({errc::reply_lost, 0, "test"}, again.at).ended == outcome::done);
}

TEST_CASE("only the session table, not a later rejection, resolves an unknown outcome") {
    for (const errc refusal : {errc::busy, errc::not_leader, errc::too_large, errc::not_started}) {
        CAPTURE(int(refusal));
        caller sure = three_node_caller(true), in_doubt = three_node_caller(true);
        in_doubt.lost(start);
        CHECK(outcome_after_repeated_error(sure, {refusal, 0, "test"}) == outcome::not_done);
        CHECK(outcome_after_repeated_error(in_doubt, {refusal, 0, "test"}) == outcome::unknown);
    }
    caller retries = three_node_caller(true);
    retries.lost(start);
    CHECK(retries.answered({errc::stale_session, 0, "test"}, start).ended == outcome::not_done);
    const error forgotten{errc::outcome_unknown, 0, "test", u64(errc::stale_session)};
    CHECK(three_node_caller(true).answered(forgotten, start).ended == outcome::unknown);
}
