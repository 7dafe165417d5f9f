// Tests each edit of a configuration against each state of the member.

#include <raftkit/node/detail/membership/edit.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace raftkit;

namespace {

// Writes each member as its id, V for a voter or L for a learner, and the first letter of its
// address. Pending voters follow, with P.
std::string summary_of(const configuration& members) {
    std::string text;
    const auto add = [&](const member& each, char role) {
        text += (text.empty() ? "" : " ") + std::to_string(each.id.value) + role + each.address[0];
    };
    for (const member& each : members.members) add(each, members.votes(each.id) ? 'V' : 'L');
    for (const member& each : members.away) add(each, 'P');
    return text;
}

}  // namespace

TEST_CASE("an edit changes the configuration, leaves it unchanged, or fails without a change") {
    using enum detail::member_edit;
    const auto& errors = detail::membership_errors;
    configuration before;  // Learner 2 has responded, and learner 3 has not.
    before.members = {{{1}, member_role::voter, {}, 0, "a:1"},
                      {{2}, member_role::learner, {}, 7, "b:1"},
                      {{3}, member_role::learner, {}, 0, "c:1"}};
    before.away = {{{3}, member_role::voter, {}, 0, "c:1"}};
    const struct {
        detail::member_request request;
        const char* expected;
    } table[] = {
        {{add, {4}, "x:1"}, "1Va 2Lb 3Lc 4Lx 3Pc"},
        {{add_voter, {4}, "x:1"}, "1Va 2Lb 3Lc 4Lx 3Pc 4Px"},
        {{add, {1}, "a:1"}, "unchanged"},
        {{add, {3}, "c:1"}, "unchanged"},
        {{add, {3}, "x:1"}, "1Va 2Lb 3Lx 3Px"},
        {{add, {1}, "x:1"}, errors.id_in_use},
        {{add, {2}, "x:1"}, errors.id_in_use},
        {{add, {4}, "x"}, errors.bad_address},
        {{add, {4}, "x:0"}, errors.bad_address},
        {{add, {4}, "x", {}, true}, "1Va 2Lb 3Lc 4Lx 3Pc"},
        {{add, {2}, "b:1", {}, false, true}, detail::core_errors.directory_changed},
        {{promote, {2}}, "1Va 2Vb 3Lc 3Pc"},
        {{promote, {1}}, "unchanged"},
        {{promote, {4}}, errors.no_such_learner},
        {{remove, {3}}, "1Va 2Lb"},
        {{remove, {2}, "", {}, false, true}, "1Va 3Lc 3Pc"},
        {{remove, {4}}, "unchanged"},
        {{replace, {4}, "x:1", {1}}, "1Va 2Lb 3Lc 4Lx 3Pc"},
        {{replace, {3}, "x:1", {1}}, "1Va 2Lb 3Lx 3Px"},
        {{replace, {2}, "b:1", {1}}, "2Vb 3Lc 3Pc"},
        {{replace, {2}, "", {3}}, "1Va 2Vb"},
        {{replace, {3}, "", {2}}, "1Va 3Lc 3Pc"},
        {{replace, {2}, "x:1", {1}}, errors.other_address},
        {{replace, {1}, "", {2}}, errors.already_voter},
        {{replace, {2}, "", {4}}, errors.not_member},
    };
    for (const auto& row : table) {
        CAPTURE(&row - table);
        configuration after = before;
        const result<bool> changed = detail::edit_members(after, row.request);
        const std::string outcome = !changed   ? changed.why().where
                                    : *changed ? summary_of(after)
                                               : "unchanged";
        CHECK(outcome == row.expected);
        CHECK((after != before) == (changed && *changed));
    }
}

TEST_CASE("a request that corrects an address can also make the learner a pending voter") {
    configuration members;
    REQUIRE(detail::edit_members(members, {detail::member_edit::add, {4}, "a:1"}));
    REQUIRE(detail::edit_members(members, {detail::member_edit::add_voter, {4}, "b:1"}));
    CHECK(summary_of(members) == "4Lb 4Pb");
}
