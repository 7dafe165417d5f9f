// Tests membership changes that meet a frozen voter or a later request.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// Three running voters. Node 4 can join, but is not running yet.
struct changing_cluster : cluster {
    changing_cluster() : cluster(4, three_voters_and_joiner) {
        for (u64 id = 1; id <= 3; ++id) REQUIRE(start(id));
        first = elect();
        second = first % 3 + 1;
        third = second % 3 + 1;
        run(seconds(2));
    }
    const configuration& members() { return *node(first).members(); }
    void begin_edit(const detail::member_request& edit) {
        change.next = members();
        REQUIRE(detail::edit_members(change.next, edit));
        node(first).change_members(change);
    }
    void begin_replacement(asked<member_care::replacement>& request, u64 id, const char* address) {
        request.gone = {second};
        request.fresh = {id};
        request.address = address;
        node(first).replace_member(request);
        run(milliseconds(500));
    }
    error outcome_of(const auto& request) {
        REQUIRE(run_until([&] { return request.done(); }));
        return request.how;
    }

    u64 first = 0, second = 0, third = 0;
    asked<membership_change> change;
    asked<member_care::replacement> mistyped, corrected;
};

}  // namespace

TEST_CASE_FIXTURE(changing_cluster, "a removal waits for a remaining voter that has just frozen") {
    at(third).heard.carry_message = [](const envelope&) {};
    const index_t last = status(first).last;
    errc expected = errc::invalid_change;
    begin_edit({detail::member_edit::remove, {second}});
    run(milliseconds(300));
    REQUIRE_FALSE(change.done());
    SUBCASE("the voter stays silent") {
        CHECK(std::string_view(outcome_of(change).where) == core::no_majority_answers);
    }
    SUBCASE("the voter responds") {
        at(third).heard.carry_message = {};
        expected = errc::ok;
    }
    SUBCASE("the request is cancelled") {
        node(first).cancel(change);
        expected = errc::busy;
    }
    SUBCASE("the leader closes") {
        node(first).close(now);
        expected = errc::stopped;
    }
    CHECK(outcome_of(change).code == expected);
    CHECK((status(first).last > last) == (expected == errc::ok));
}

TEST_CASE_FIXTURE(changing_cluster, "a later request corrects an unfinished replacement") {
    SUBCASE("the address was wrong") { begin_replacement(mistyped, 4, "wrong:1"); }
    SUBCASE("the id was wrong") { begin_replacement(mistyped, 5, "other:1"); }
    SUBCASE("the learner is removed first") {
        begin_replacement(mistyped, 4, "wrong:1");
        begin_edit({detail::member_edit::remove, {4}});
        REQUIRE_FALSE(outcome_of(change));
        run(seconds(3));
        CHECK(members().find({4}) == nullptr);
    }
    begin_replacement(corrected, 4, "right:1");
    CHECK(std::string_view(outcome_of(mistyped).where) ==
          detail::membership_errors.superseded.where);
    REQUIRE(start(4));
    REQUIRE_FALSE(outcome_of(corrected));
    CHECK(members().find({4})->address == "right:1");
    CHECK(members().find({second}) == nullptr);
}

TEST_CASE_FIXTURE(changing_cluster, "a replacement continues with a learner's corrected address") {
    begin_replacement(mistyped, 4, "wrong:1");
    SUBCASE("after a repeated request") { begin_replacement(corrected, 4, "wrong:1"); }
    SUBCASE("after an invalid request") { begin_replacement(corrected, third, ""); }
    CHECK(outcome_of(corrected).code == errc::change_in_progress);
    begin_edit({detail::member_edit::add, {4}, "right:1"});
    REQUIRE_FALSE(outcome_of(change));
    run(seconds(1));
    REQUIRE(start(4));
    REQUIRE_FALSE(outcome_of(mistyped));
    CHECK(members().find({4})->address == "right:1");
}
