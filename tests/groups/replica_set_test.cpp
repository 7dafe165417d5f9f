// Hosts whose replicas follow the memberships of the groups.

#include <raftkit/replica_set.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <cstdlib>

#include <raftkit/groups_custom.hpp>
#include <raftkit/storage/memory_storage.hpp>

#include "support/hosts.hpp"

namespace replica_set_tests {

using namespace group_tests;
using word_set = hosting::replica_set<words>;

struct counting_server {
    void add(replicated<words>&) const { ++*added; }
    std::atomic<int>* added;
};
struct wanted_observer {
    void on(const hosting::group_wanted&) noexcept { was_wanted = true; }
    std::atomic<bool> was_wanted{false};
};

TEST_CASE(
    "a replica set joins a group, reopens it, and deletes it after a removal that it missed") {
    hosts site(2);
    site.start(1);
    replicas<> group = site.create(7, {1});
    group.add("kept");
    wanted_observer observer;
    std::atomic<int> added{0};
    const auto run_set = [&](const auto& action) {
        word_set set;
        must(set.start(site.options(2).observe(observer)));
        set.serve_with(counting_server{&added});
        action(set);
    };

    run_set([&](word_set& set) {
        CHECK_FALSE(set.find(7));
        group.on_leader(
            [&](auto& at) { return at.add_learner({2}, site.address(2), hang_timeout); });
        REQUIRE(eventually([&] { return set.find(7) && set.find(7)->status().ready(); }));
        CHECK(observer.was_wanted);
        CHECK(added == 1);
    });
    run_set([&](word_set& set) {
        CHECK(set.find(7));
        must(set.open(group_options(7)));
        CHECK(added == 2);
    });
    group.on_leader([&](auto& at) { return at.remove_member({2}, hang_timeout); });
    REQUIRE(eventually([&] { return group[1].status().peer_count == 0; }));
    run_set([&](word_set& set) {
        REQUIRE(eventually([&] { return set.host().groups().empty(); }));
        CHECK_FALSE(set.find(7));
    });
}

struct rejection_observer {
    void on(const rejected& event) noexcept {
        const std::string text = to_string(event.why), label = "of the deployment ";
        const std::size_t at = text.find(label);
        if (at == std::string::npos) return;
        named = std::strtoull(text.c_str() + at + label.size(), nullptr, 16);
        ++count;
    }
    std::atomic<u64> named{0};
    std::atomic<int> count{0};
};

TEST_CASE("a host with its own group joins another deployment's group only with a permission") {
    hosts site(2);
    site.start(1);
    replicas<> group = site.create(7, {1});
    group.add("staging");
    rejection_observer observer;
    host_options options = site.options(2).observe(observer);
    std::erase_if(options.addresses, [](const auto& each) { return each.first == node_id{1}; });
    for (int starts = 0; starts < 2; ++starts) {
        word_set set;
        observer.count = 0;
        must(set.start(options));
        must(set.open(group_options(8).members({2})));
        REQUIRE(eventually([&] { return set.find(8)->status().ready(); }));
        group.on_leader(
            [&](auto& at) { return at.add_learner({2}, site.address(2), hang_timeout); });
        REQUIRE(eventually([&] { return observer.count != 0; }));
        CHECK_FALSE(set.find(7));
    }
    SUBCASE("both hosts have each other's addresses") { options = site.options(2); }
    SUBCASE("the options allow the deployment") { options.allowed_deployments = {observer.named}; }
    word_set set;
    must(set.start(options));
    CHECK(eventually([&] { return set.find(7) && set.find(7)->status().ready(); }));
}

struct discarding_opener : hosting::default_opener<words> {
    void discard(u64) const { ++*discarded; }
    int* discarded;
};

TEST_CASE("a replica set discards a state machine's files only if the replica is not stored") {
    hosts site(1);
    int discarded = 0;
    hosting::replica_set<words, discarding_opener> set({{}, &discarded});
    must(set.start(site.options(1)));
    for (int round = 0; round < 2; ++round) {
        must(set.open(group_options(1).join(5)));
        CHECK(discarded == 1);
        set.find(1)->stop();
    }
    must(set.remove(1, hang_timeout));
    CHECK(discarded == 2);
}

TEST_CASE("a replica set uses a custom opener and storage, and reopens a stopped replica") {
    hosts site(1);
    int calls = 0;
    const auto opener = [&](group_host& host, const group_options& options) {
        ++calls;
        return host.open<words>(options);
    };
    hosting::replica_set<words, decltype(opener)> set(opener);
    must(set.start(site.options(1).with(memory_storage())));
    CHECK(set.open(group_options(1)).why().code == errc::not_found);
    must(set.open(group_options(1).members({1})));
    set.find(1)->stop();
    must(set.open(group_options(1)));
    CHECK(calls == 3);
    must(set.remove(1, hang_timeout));
    CHECK_FALSE(set.find(1));
}

}  // namespace replica_set_tests
