// Runs hosts in header-only mode. The other tests in this folder use precompiled mode.

#include <groups/support/hosts.hpp>
#include <support/admin_checks.hpp>
#include <support/off_loop_checks.hpp>

using namespace group_tests;

TEST_CASE("three hosts replicate several groups in header-only mode") {
    hosts site(3);
    site.start_all();
    replicas<> first = site.create(1, {1, 2, 3}), second = site.create(2, {1, 2, 3});
    first.add("one");
    second.add("two");
    for (u64 host = 1; host <= 3; ++host) {
        CHECK(first.applies(host, "one"));
        CHECK(second.applies(host, "two"));
    }
}

TEST_CASE("a group applies on the host's pool in header-only mode") {
    hosts site(1);
    site.use_long_election_timeouts();
    site.common.node.apply_off_loop = true;
    site.start(1);
    testing_support::check_applies_off_loop(site.create(1, {1})[1]);
}

TEST_CASE("a group can be administered in header-only mode") {
    hosts site(1);
    site.use_long_election_timeouts();
    site.start(1);
    testing_support::check_administration(site.create(1, {1})[1], site.directory(9));
}
