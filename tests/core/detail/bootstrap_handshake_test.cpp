#include <raftkit/core/detail/bootstrap_handshake.hpp>

#include <doctest/doctest.h>

#include <vector>

using namespace raftkit;

namespace {

// Node 1 of the voters 1 to 3 and the learner 4.
struct handshake_fixture {
    configuration founders;
    core::options settings;
    detail::bootstrap_handshake handshake;

    handshake_fixture() {
        for (u64 id = 1; id <= 4; ++id) founders.members.emplace_back().id = {id};
        founders.members.back().role = member_role::learner;
        settings.founds_cluster = true;
        settings.first_start_trusted = false;
    }
    bool may_found() const { return handshake.may_found({1}, founders, settings); }
};

}  // namespace

TEST_CASE_FIXTURE(handshake_fixture, "a founder waits for every other voter, not for a majority") {
    CHECK(handshake.on_registered({2}, {1}, founders));
    CHECK_FALSE(handshake.on_registered({2}, {5}, founders));
    CHECK_FALSE(may_found());
    CHECK(handshake.missing({1}, founders) == std::vector{node_id{3}});
    handshake.on_registered({3}, {2}, founders);
    CHECK(may_found());
    CHECK(handshake.highest_term() == term_t{5});
}

TEST_CASE_FIXTURE(handshake_fixture, "a trusted first start needs a request, but no answers") {
    settings.first_start_trusted = true;
    settings.founds_cluster = false;
    CHECK_FALSE(may_found());
    handshake.on_campaign_seen();
    CHECK(may_found());
}

TEST_CASE_FIXTURE(handshake_fixture, "introductions back off until a peer connects") {
    settings.heartbeat_interval = {10};
    settings.election_timeout_min = {30};
    CHECK(handshake.begin_round({}, settings));
    CHECK_FALSE(handshake.begin_round({1}, settings));
    handshake.on_peer_connected({1});
    CHECK(handshake.begin_round({1}, settings));
    for (const i64 expected : {10, 20, 30, 30}) {
        handshake.back_off({}, settings);
        CHECK(handshake.next_round_at() == instant{expected});
    }
    handshake.on_peer_connected({9});
    CHECK(handshake.begin_round({9}, settings));
}
