// A member whose digest differs from that of a majority only votes.
#include "node/support/cluster.hpp"

namespace diverged_member_test {

using namespace node_tests;

struct site : cluster {
    explicit site(u64 voters = 3)
        : cluster(voters, [](node_options& each) { each.digest_interval = milliseconds(100); }) {
        start_all();
        elect();
    }
    // Changes register 7 on one member only.
    void disturb(u64 id, u64 amount = 1) {
        testing::register_map& state = node(id).machine();
        const auto bytes = testing::register_command(testing::register_op::add, 7, amount);
        reply_sink unused;
        state.apply({state.state().at, byte_span(bytes)}, unused);
    }
    void compare() {
        REQUIRE(!set(1, 1));
        run(milliseconds(500));
    }
    u64 diverge_follower() {
        const u64 odd = follower();
        disturb(odd);
        compare();
        REQUIRE(is_contained(odd));
        return odd;
    }
    bool is_contained(u64 id) {
        return status(id).snapshot_obstacle == node_health::obstacle::diverged &&
               !status(id).ready();
    }
    errc await(const auto& request) {
        REQUIRE(run_until([&] { return request.done(); }));
        return request.how.code;
    }
};

TEST_CASE("a diverged follower serves no read, takes no leadership, and still votes") {
    site three;
    const u64 leader = three.leader(), odd = three.diverge_follower();
    asked<operation> read;
    three.node(odd).read_stale(read);
    CHECK(three.await(read) == errc::not_leader);
    asked<leadership_transfer> transfer;
    transfer.to = {odd};
    three.node(leader).transfer(transfer);
    CHECK(three.await(transfer) == errc::invalid_change);
    three.crash(leader);
    CHECK(three.elect() == 6 - leader - odd);
    three.compare();
    CHECK(three.is_contained(odd));
}

TEST_CASE("a diverged leader gives up leadership") {
    site three;
    const u64 odd = three.leader();
    three.disturb(odd);
    three.compare();
    CHECK(three.elect() != odd);
    for (u64 id = 1; id <= 3; ++id) CHECK(three.is_contained(id) == (id == odd));
}

TEST_CASE("a diverged member with the newest log passes on its entries, but not its state") {
    site three;
    const u64 leader = three.leader(), odd = three.diverge_follower(), third = 6 - leader - odd;
    three.crash(third);
    for (u64 value = 1; value <= 40; ++value) REQUIRE(!three.set(2, value));
    bool is_compacted = false;
    SUBCASE("from its log") {}
    SUBCASE("after a compaction") { is_compacted = bool(three.save(odd).at.index); }
    three.crash(leader);
    REQUIRE(three.start(third));
    three.run(seconds(15));
    if (is_compacted) REQUIRE(three.start(leader));
    CHECK(three.elect() != odd);
    REQUIRE(three.run_until([&] { return three.status(third).ready(); }));
    CHECK(three.values(third).at(2) == 40);
    CHECK_FALSE(three.values(third).contains(7));
    CHECK(three.status(third).divergences == 0);
}

TEST_CASE("the verdict survives a restart, and ends with an equal digest or another state") {
    site three;
    const u64 odd = three.diverge_follower();
    three.save(odd);
    REQUIRE(three.start(odd));
    three.run(seconds(3));
    REQUIRE(three.is_contained(odd));
    SUBCASE("the states become equal again") {
        const auto state_of = [&](u64 id) -> auto& {
            return static_cast<testing::register_map&>(three.node(id).machine()).state();
        };
        // No command can do this, because the digest covers every command that was applied.
        const_cast<testing::register_state&>(state_of(odd)) = state_of(three.leader());
        three.compare();
    }
    SUBCASE("the member installs a snapshot") {
        three.crash(odd);
        for (u64 value = 0; value < 40; ++value) REQUIRE(!three.set(2, value));
        three.run(seconds(1));
        three.save(three.leader());
        REQUIRE(three.start(odd));
    }
    SUBCASE("the operator turns the option off") {
        three.at(odd).options.contains_divergence = false;
        REQUIRE(three.start(odd));
    }
    CHECK(three.run_until([&] { return three.status(odd).ready(); }));
}

TEST_CASE("without a majority of all voters, differing members only alert") {
    site five(5);
    const u64 leader = five.leader();
    const auto other = [leader](u64 offset) { return (leader + offset) % 5 + 1; };
    five.crash(other(0));
    SUBCASE("a voter has a third state") { five.disturb(other(1), 2); }
    SUBCASE("a voter announces no digest") {
        five.at(other(1)).heard.announces_version_1 = true;
        REQUIRE(five.start(other(1)));
    }
    five.disturb(other(2));
    five.compare();
    CHECK(five.status(other(2)).divergences != 0);
    CHECK(five.status(other(2)).ready());
}

}  // namespace diverged_member_test
