// The rules by which a host opens a group and chooses its priority. tests/groups checks the
// messages.

#include <raftkit/node/hosting/rules.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <vector>

namespace hosting_rules_tests {

using namespace raftkit;

result<node_options> options_of(const group_options& group, const hosting::group_history& history) {
    host_options host = host_options().self(1);
    host.node.seed = 5;
    return hosting::options_for_group(host.node, {{{1}, "a:1"}, {{2}, "b:1"}}, group, history);
}

TEST_CASE("members() becomes a sorted bootstrap configuration with the hosts' addresses") {
    const result<node_options> options = options_of(group_options(7).members({2, 1}), {});
    REQUIRE(options);
    CHECK(options->validate());
    CHECK(options->who.group == 7);
    REQUIRE(options->bootstrap->members.size() == 2);
    CHECK(options->bootstrap->members[1] ==
          member{{2}, member_role::voter, member_role::none, 0, "b:1"});
    CHECK(options->seed != options_of(group_options(8).members({2, 1}), {})->seed);
}

TEST_CASE("members() never founds a group that was removed from the host") {
    const group_options group = group_options(7).members({1, 2});
    CHECK(options_of(group, {std::nullopt, true}).why().code == errc::not_member);

    const result<node_options> joined_again = options_of(group, {99, true});
    REQUIRE(joined_again);
    CHECK_FALSE(joined_again->bootstrap);
    CHECK(joined_again->who.cluster == 99);
}

TEST_CASE("a group cannot turn on leases on a host that has promised not to use them") {
    group_options group = group_options(7).members({1});
    group.node = host_options().self(1).node;
    REQUIRE(options_of(group, {}));
    group.node->lease_reads = true;
    CHECK(options_of(group, {}).why().code == errc::invalid_option);
}

TEST_CASE("consecutive group ids select every order of the voters equally often") {
    configuration members;
    members.members.push_back({{2}, member_role::learner, member_role::none, 0, ""});
    u64 orders = 1;
    for (u32 voters = 1; voters <= 5; ++voters) {
        members.members.push_back(
            {{u64{voters} * 3}, member_role::voter, member_role::none, 0, ""});
        orders *= voters;
        std::map<std::vector<u32>, int> counts;
        for (u64 group = 1201; group < 1201 + 2 * orders; ++group) {
            std::vector<u32> priorities;
            for (const member& each : members.members)
                priorities.push_back(hosting::leader_priority(group, members, each.id));
            CHECK(priorities.front() == 100 - voters);
            ++counts[priorities];
            std::sort(priorities.begin(), priorities.end());
            for (u32 rank = 0; rank <= voters; ++rank)
                CHECK(priorities[voters - rank] == 100 - rank);
        }
        CHECK(counts.size() == orders);
        for (const auto& each : counts) CHECK(each.second == 2);
    }
}

TEST_CASE("round-robin placement makes each host the first choice of a similar share") {
    for (const u64 voters : {3U, 5U}) {
        for (u64 hosts = voters; hosts <= 16; ++hosts) {
            std::map<node_id, int> led;
            for (u64 group = 1; group <= 50 * hosts; ++group) {
                configuration placed;
                for (u64 at = group; at < group + voters; ++at)
                    placed.members.push_back({{1 + at % hosts}, member_role::voter, {}, 0, ""});
                for (const member& each : placed.members)
                    led[each.id] += hosting::leader_priority(group, placed, each.id) == 100;
            }
            CAPTURE(hosts);
            for (const auto& each : led) CHECK((each.second >= 44 && each.second <= 56));
        }
    }
}

}  // namespace hosting_rules_tests
