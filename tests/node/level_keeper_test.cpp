// Tests when a leader raises the cluster's command version automatically. The tests supply the
// peers' version announcements.
#include <raftkit/node/detail/leader/level_keeper.hpp>

#include <doctest/doctest.h>

#include <raftkit/port/detail/reply_codec.hpp>

#include <node/support/lone_node.hpp>

using namespace raftkit;

namespace {

core::about capabilities_with(u32 commands, u64 process = 1) {
    return {.speaks_max = 2, .level_max = 2, .commands_max = commands, .process = process};
}

// Node 1 leads a cluster of three, and both followers acknowledge its whole log.
struct leader_of_three : lone_tests::lone_node {
    explicit leader_of_three(u32 commands) : own(capabilities_with(commands)) {
        become_leader();
        options.level_after = seconds(10);
        core->programs_are(others);
    }
    void announce(u64 peer, const core::about& program) {
        others.heard({peer}, program, now, nullptr);
    }
    u32 commands_after(duration time) {
        for (const instant end = now + time; now < end; pass(milliseconds(50))) {
            acknowledge_all();
            keeper.advance();
        }
        node_status shown;
        keeper.describe(shown);
        CHECK(shown.commands == (events.empty() ? 0 : events.back().commands));
        return shown.commands;
    }

    struct recorder {
        std::vector<core::level_changed>& recorded;
        void operator()(const core::level_changed& event) const { recorded.push_back(event); }
    };
    struct context {
        detail::node_state& state;
        const core::about& own;
        const core::peer_programs& peers;
        recorder notify;
    };
    core::about own;
    core::peer_programs others;
    std::vector<core::level_changed> events;
    detail::level_keeper<recorder> keeper{context{*this, own, others, {events}}};
};

}  // namespace

TEST_CASE(
    "arcadedb #4798, camunda #34690: the command version rises to the members' minimum after an "
    "uninterrupted wait") {
    leader_of_three c(5);
    c.announce(2, capabilities_with(4));
    CHECK(c.commands_after(seconds(20)) == 0);
    c.announce(3, {});
    CHECK(c.commands_after(seconds(20)) == 0);
    c.announce(3, capabilities_with(3));
    CHECK(c.commands_after(seconds(9)) == 0);
    c.announce(3, capabilities_with(3, 2));  // Node 3 has restarted.
    CHECK(c.commands_after(seconds(9)) == 0);
    c.others.disconnected({2});
    c.announce(2, capabilities_with(4));
    CHECK(c.commands_after(seconds(9)) == 0);
    CHECK(c.commands_after(seconds(2)) == 3);
    CHECK(c.core->members().level == 2);
    c.announce(3, capabilities_with(9, 3));
    CHECK(c.commands_after(seconds(11)) == 4);
    CHECK(c.events.size() == 2);
}

TEST_CASE("typed deltas are enabled only if the leader saves them and every member reads them") {
    for (const bool wanted : {false, true}) {
        leader_of_three c(0);
        c.own.traits = core::trait_typed_deltas;
        c.wants_typed_deltas = wanted;
        c.announce(2, c.own);
        c.announce(3, capabilities_with(0, 2));
        (void)c.commands_after(seconds(11));
        CHECK(c.agreed_traits == 0);
        c.announce(3, c.own);
        (void)c.commands_after(seconds(11));
        CHECK(c.agreed_traits == (wanted ? core::trait_typed_deltas : 0));
    }
}

TEST_CASE(
    "ra #493, #663: a minority with an older command version holds it back until it is removed") {
    leader_of_three c(5);
    c.announce(2, capabilities_with(5));
    c.announce(3, capabilities_with(3));
    CHECK(c.commands_after(seconds(60)) == 3);
    configuration next = c.core->members();
    next.members.pop_back();
    REQUIRE(c.core->change_members(next));
    CHECK(c.commands_after(seconds(11)) == 5);  // No peer has sent a new announcement.
}

TEST_CASE(
    "etcd #11716, #13405: the command version never falls, and a member below it is not a spare "
    "voter") {
    leader_of_three c(2);
    for (const u64 peer : {2U, 3U}) c.announce(peer, capabilities_with(2));
    REQUIRE(c.commands_after(seconds(11)) == 2);
    CHECK(c.core->status().spare_voters == 1);
    c.announce(3, capabilities_with(1, 2));
    CHECK(c.commands_after(seconds(20)) == 2);
    CHECK(c.core->status().spare_voters == 0);
    CHECK_FALSE(c.keeper.check_supported(c.core->members()));
    c.own.commands_max = 1;
    CHECK(c.keeper.check_supported(c.core->members()).code == errc::incompatible);
}

TEST_CASE("a new cluster raises its command version at once, and a witness does not hold it back") {
    for (const bool young : {true, false}) {
        leader_of_three c(3);
        c.founded_here = true;
        CHECK(c.commands_after(young ? seconds(1) : seconds(61)) == 0);
        c.announce(2, capabilities_with(3));
        c.announce(3, capabilities_with(~u32{0}));
        CHECK(c.commands_after(seconds(1)) == (young ? 3 : 0));
    }
}

TEST_CASE(
    "a node that starts with an empty directory in an existing cluster waits for level_after") {
    leader_of_three c(3);
    c.founded_here = true;
    c.commands_after(seconds(1));
    configuration next = c.core->members();
    next.members[2].address = "elsewhere";
    REQUIRE(c.core->change_members(next));
    for (const u64 peer : {2U, 3U}) c.announce(peer, capabilities_with(3));
    CHECK(c.commands_after(seconds(5)) == 0);
}

TEST_CASE("a member below the agreed command version does not disable the commands that it lacks") {
    leader_of_three c(1);
    c.own.command_bits = 0b110;
    for (const u64 peer : {2U, 3U}) c.announce(peer, c.own);
    REQUIRE(c.commands_after(seconds(11)) == 1);
    for (const u32 version : {1U, 0U}) {
        core::about older = capabilities_with(version, 2 + version);
        older.command_bits = 0b010;
        c.announce(3, older);
        c.keeper.on_announcement({3}, older);
        CHECK(c.unknown_command_bits == (version == 1 ? 0b100 : 0));
    }
}

TEST_CASE("a witness that leads raises the command version to the one that the others support") {
    leader_of_three c(~u32{0});
    for (const u64 peer : {2U, 3U}) c.announce(peer, capabilities_with(0));
    CHECK(c.commands_after(seconds(20)) == 0);
    CHECK(c.core->members().level == 1);
    for (const u64 peer : {2U, 3U}) c.announce(peer, capabilities_with(2, 2));
    CHECK(c.commands_after(seconds(11)) == 2);
}

TEST_CASE("portable replies are agreed after the last 0.2 node is upgraded, and only if needed") {
    const auto with_traits = [](u16 traits, u64 process) {
        core::about program = capabilities_with(0, process);
        program.traits = traits;
        return program;
    };
    const detail::reply_codec codec{};
    for (const bool needed : {true, false}) {
        leader_of_three c(0);
        c.own.traits = core::traits_of_exactly_once;
        c.reply_converter = needed ? &codec : nullptr;
        c.announce(2, with_traits(core::traits_of_exactly_once, 1));
        c.announce(3, with_traits(core::trait_keyed, 1));
        c.commands_after(seconds(30));
        CHECK(c.core->members().traits == core::trait_keyed);
        c.announce(3, with_traits(core::traits_of_exactly_once, 2));
        c.commands_after(seconds(11));
        CHECK(c.core->members().traits ==
              (core::traits_of_exactly_once ^ (needed ? 0 : core::trait_portable_replies)));

        // A node stays compatible with the cluster if its reply type no longer needs conversion to
        // the portable form (the form without padding or pointers).
        c.reply_converter = nullptr;
        CHECK_FALSE(c.keeper.check_supported(c.core->members()));
    }
}

TEST_CASE("a new cluster with a 0.2 member still agrees on idempotent requests on demand") {
    leader_of_three c(0);
    c.own.traits = core::traits_of_exactly_once;
    c.founded_here = true;
    c.keeper.on_announcement({2}, {.traits = core::trait_keyed});
    CHECK(c.keeper.request_traits());
    c.keeper.on_announcement({2}, {});
    CHECK_FALSE(c.keeper.request_traits());
}

TEST_CASE("session release is enabled at once only in a cluster that has never run 0.5") {
    leader_of_three c(0);
    c.own.traits = core::trait_keyed | core::trait_session_release;
    c.founded_here = true;
    bool is_immediate = false;
    SUBCASE("a new cluster") { is_immediate = true; }
    SUBCASE("a member has run 0.5") {
        c.keeper.on_announcement({2}, {.traits = core::trait_keyed});
    }
    SUBCASE("the leader was not there from the start") {
        c.founded_here = false;
        c.keeper.on_announcement({2}, {.traits = c.own.traits, .always_had_traits = true});
    }
    for (const u64 peer : {2U, 3U}) c.announce(peer, c.own);
    CHECK(c.keeper.request_traits());
    c.commands_after(seconds(9));
    CHECK(c.agreed_traits == (is_immediate ? c.own.traits : core::trait_keyed));
    c.commands_after(seconds(2));
    CHECK(c.agreed_traits == c.own.traits);
}

TEST_CASE("the status includes a raise that was committed just before another one is rejected") {
    leader_of_three c(2);
    for (const u64 peer : {2U, 3U}) c.announce(peer, capabilities_with(1));
    REQUIRE(c.commands_after(seconds(1)) == 0);
    REQUIRE(c.keeper.raise_now());
    c.acknowledge_all();  // The joint configuration.
    c.acknowledge_all();

    CHECK(c.keeper.raise_now().why().code == errc::invalid_change);
    node_status shown;
    c.keeper.describe(shown);
    CHECK(shown.commands == 1);
}
