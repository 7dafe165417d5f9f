#include <raftkit/core/detail/directory_registry.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

namespace {

// Node 1 of three voters, whose configuration names no directories.
struct registry_fixture {
    using sender = detail::directory_registry::sender;
    static constexpr u64 own = 0x10000, original = 0x20000, replacement = 0x30000;

    identity who{1, 1, {1}, own};
    configuration latest;
    detail::directory_registry registry{peer_book{}, who.self};

    registry_fixture() {
        for (u64 id = 1; id <= 3; ++id) latest.members.emplace_back().id = {id};
    }
};

}  // namespace

TEST_CASE_FIXTURE(registry_fixture,
                  "a directory that founded nothing votes only once it is named") {
    CHECK_FALSE(registry.votes_as_founder(who, latest));
    CHECK_FALSE(registry.votes_by_name(who, latest));
    latest.members[0].incarnation = original;
    CHECK_FALSE(registry.votes_by_name(who, latest));
    latest.members[0].incarnation = own;
    CHECK(registry.votes_by_name(who, latest));
}

TEST_CASE_FIXTURE(registry_fixture, "a founder loses its vote") {
    registry.mark_founder();
    CHECK(registry.votes_as_founder(who, latest));
    SUBCASE("if another directory is named") { latest.members[0].incarnation = replacement; }
    SUBCASE("if it asks to return") { who.incarnation |= core::return_mark; }
    SUBCASE("if it is superseded") { registry.mark_superseded(who.self, {2}); }
    CHECK_FALSE(registry.votes_as_founder(who, latest));
}

TEST_CASE_FIXTURE(registry_fixture, "a superseded directory does not vote after a restart") {
    latest.members[0].incarnation = own;
    registry.mark_superseded(who.self, {2});
    const detail::directory_registry restarted(peer_book(registry.book()), who.self);
    CHECK_FALSE(restarted.votes_by_name(who, latest));
}

TEST_CASE_FIXTURE(registry_fixture, "a bound id accepts only later incarnations of its directory") {
    registry.bind({2}, original + 1);
    CHECK(registry.classify({2}, original + 2, latest) == sender::expected);
    CHECK(registry.classify({2}, original, latest) == sender::invalid);
    CHECK(registry.classify({2}, original | detail::annotation_mark, latest) == sender::invalid);
    registry.declare_replacement({2}, replacement, latest);
    CHECK(registry.is_declared_replacement({2}, replacement));
    CHECK(registry.classify({2}, replacement, latest) == sender::other_directory);
}

TEST_CASE_FIXTURE(registry_fixture, "a directory in the configuration overrides the peer book") {
    registry.bind({2}, original);
    latest.members[1].incarnation = replacement;
    CHECK(registry.forget_removed(latest, {}, {}));
    CHECK(registry.classify({2}, original, latest) == sender::other_directory);
    CHECK(registry.classify({2}, replacement, latest) == sender::expected);
}

TEST_CASE_FIXTURE(registry_fixture,
                  "an id is unbound once its removal is committed, unless it leads") {
    registry.bind({4}, original);
    latest.index = {9};
    CHECK_FALSE(registry.forget_removed(latest, {8}, {}));
    CHECK_FALSE(registry.forget_removed(latest, {9}, {4}));
    CHECK(registry.forget_removed(latest, {9}, {}));
}

TEST_CASE_FIXTURE(registry_fixture, "an added learner does not inherit an earlier node's binding") {
    registry.bind({2}, original);
    registry.bind({4}, replacement);
    configuration next = latest;
    next.index = {9};
    next.members.emplace_back().id = {4};
    next.members.back().role = member_role::learner;
    SUBCASE("from an entry") { CHECK(registry.forget_namesakes(latest, next)); }
    SUBCASE("from a snapshot") { CHECK(registry.forget_unnamed_learners(next, who.self)); }
    CHECK(registry.find({4}) == 0);
    CHECK(registry.find({2}) == original);
}

TEST_CASE_FIXTURE(registry_fixture, "a full peer book evicts its oldest unneeded binding") {
    registry.bind(detail::history_key, original | detail::annotation_mark);
    for (u64 id = 100; !registry.is_full(); --id) registry.bind({id}, id << 16);
    CHECK_FALSE(registry.evict_oldest([](node_id) { return true; }));
    CHECK(registry.evict_oldest([](node_id id) { return id.value == 100; }));
    CHECK(registry.find({99}) == 0);
    CHECK(registry.book().incarnations.size() == detail::directory_registry::entries_max - 1);
}

TEST_CASE_FIXTURE(registry_fixture, "a named directory votes until its removal is committed") {
    configuration outgoing = latest;
    latest.members.erase(latest.members.begin());
    CHECK_FALSE(registry.may_vote(who, latest, &outgoing));
    outgoing.members[0].incarnation = own;
    CHECK(registry.may_vote(who, latest, &outgoing));
    CHECK_FALSE(registry.may_vote(who, latest, nullptr));
}

TEST_CASE_FIXTURE(registry_fixture, "a directory may not ask to found the cluster") {
    CHECK(registry.may_ask_to_found(who.self, latest));
    SUBCASE("if it is a newcomer") { registry.mark_newcomer(); }
    SUBCASE("if it is superseded") { registry.mark_superseded(who.self, {2}); }
    SUBCASE("if it is a learner") { latest.members[0].role = member_role::learner; }
    SUBCASE("if a directory is named") { latest.members[0].incarnation = original; }
    CHECK_FALSE(registry.may_ask_to_found(who.self, latest));
}
