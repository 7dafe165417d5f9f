#include <raftkit/node/hosting/detail/group_survey.hpp>

#include <doctest/doctest.h>

namespace group_survey_tests {

using namespace raftkit;

struct surveyed_group {
    raftkit::detail::group_totals totals() const {
        raftkit::detail::group_totals counted;
        survey.count(status, now, counted);
        return counted;
    }
    void hold_elections(int count, duration gap) {
        for (int k = 0; k < count; ++k, now = now + gap) {
            ++status.term.value;
            for (const role_kind role : {role_kind::candidate, role_kind::leader})
                survey.on(status.group, role_changed{role, status.term}, now);
        }
    }

    raftkit::detail::group_survey survey;
    node_status status;
    instant now;
};

TEST_CASE("a group is unstable for ten minutes after a series of elections") {
    surveyed_group group;
    group.hold_elections(30, minutes(1));
    CHECK(group.totals().unstable == 0);
    group.hold_elections(11, seconds(1));
    CHECK(group.totals().unstable == 1);
    group.now = group.now + minutes(10);
    CHECK(group.totals().unstable == 0);
}

TEST_CASE("the age of a snapshot counts only if its group has applied entries since") {
    surveyed_group group;
    group.survey.on(1, snapshot_published{}, group.now);
    group.now = group.now + minutes(2);
    CHECK(group.totals().snapshot_age_seconds == 0);
    group.status.applied = {1};
    CHECK(group.totals().snapshot_age_seconds == 120);
}

TEST_CASE("a failure counts until the group is opened after it") {
    surveyed_group group;
    group.survey.on(1, stopped{}, group.now);
    group.survey.on(2, stopped{{errc::io}}, group.now + seconds(1));
    group.survey.forget_failure(2, group.now);
    CHECK(group.survey.closed_by_failure() == 1);
    group.survey.forget_failure(2, group.now + seconds(2));
    CHECK(group.survey.closed_by_failure() == 0);
}

TEST_CASE("a pending voter is counted, and needs an operator only if autopilot cannot continue") {
    surveyed_group group;
    group.status.voters_away = 1;
    group.status.care.waits_for = member_care::wait::catching_up;
    CHECK(group.totals().with_pending_voters == 1);
    CHECK(group.totals().needing_operator == 0);
    group.status.care.waits_for = member_care::wait::stand_by;
    CHECK(group.totals().needing_operator == 1);
}

TEST_CASE("a host has the load of its slowest group, and overloaded groups take precedence") {
    surveyed_group group;
    raftkit::detail::group_totals totals;
    const auto add = [&](const node_load::report& load) {
        group.status.load = load;
        group.survey.count(group.status, group.now, totals);
    };
    using enum node_load::bottleneck;
    add({seconds(3), network});
    add({seconds(1), disk});
    CHECK(totals.load.limited_by == network);
    CHECK_FALSE(totals.load.overloaded);
    add({milliseconds(100), disk, true});
    add({milliseconds(200), apply, true});
    add({seconds(5), network});
    CHECK(totals.overloaded == 2);
    CHECK(totals.load.overloaded);
    CHECK(totals.load.limited_by == apply);
    CHECK(totals.load.predicted_delay == milliseconds(200));
}

}  // namespace group_survey_tests
