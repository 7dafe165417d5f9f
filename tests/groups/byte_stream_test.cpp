// Tests nodes and hosts over a custom network, in precompiled mode.

#include <doctest/doctest.h>

#include <raftkit/exactly_once.hpp>
#include <raftkit/groups_custom.hpp>

#include "../../examples/custom_policies/unix_network.hpp"
#include "support/hosts.hpp"

using namespace group_tests;

namespace {

std::string socket_path_of(const hosts& places, u64 id) { return places.directory(id) + ".socket"; }

// A network that can dial, but whose peers find nothing at its address.
struct unreachable_network : custom::unix_network {
    result<void> listen(const std::string& path) { return unix_network::listen(path + "2"); }
};

}  // namespace

TEST_CASE("nodes over a custom network deduplicate, fail over and add a member by its path") {
    const hosts places(4);
    const auto open_node = [&](u64 id, open_options options) {
        options.self(id).data_in(places.directory(id)).log = false;
        options.storage = &places.disk;
        return open<exactly_once<words>>(
            options.with(byte_stream::adapter(custom::unix_network())));
    };
    open_options founders;
    for (const u64 id : {1U, 2U, 3U}) founders.member(id, socket_path_of(places, id));
    replicas<exactly_once<words>> nodes;
    for (const u64 id : {1U, 2U, 3U}) nodes.put(id, open_node(id, founders));
    nodes.add("before");
    REQUIRE(eventually([&] { return nodes[1].status().keyed; }));

    nodes.erase(must(nodes[1].wait_for_leader(hang_timeout)).value);
    nodes.add("after");
    nodes.put(4, open_node(4, open_options().join(nodes.cluster(), socket_path_of(places, 4))));
    nodes.on_leader([&](auto& leader) {
        return leader.add_learner({4}, socket_path_of(places, 4), hang_timeout);
    });
    CHECK(nodes.applies(4, "before"));
    CHECK(nodes.applies(4, "after"));
    CHECK(nodes[4].status().limitations.bits == 0);
}

TEST_CASE("hosts replicate their groups over a custom network") {
    hosts all(3);
    for (auto& [id, address] : all.common.addresses) address = socket_path_of(all, id.value);
    CHECK(open_host(all.options(1)).why().code == errc::invalid_option);
    for (const u64 id : {1U, 2U, 3U})
        all.put(id, open_host(all.options(id).with(byte_stream::adapter(custom::unix_network()))));
    for (const u64 group : {1U, 2U}) {
        replicas<> members = all.create(group, {1, 2, 3});
        members.add("word");
        for (const u64 id : {1U, 2U, 3U}) CHECK(members.applies(id, "word"));
        CHECK(members[1].status().limitations.bits == 0);
    }
    CHECK(all[1].add_peer(4, socket_path_of(all, 4)));
    CHECK(all[1].add_peer(5, "").why().code == errc::invalid_option);
}

TEST_CASE("a group on a custom network adds a host by its path") {
    hosts all(2);
    for (auto& [id, address] : all.common.addresses) address = socket_path_of(all, id.value);
    for (const u64 id : {1U, 2U})
        all.put(id, open_host(all.options(id).with(byte_stream::adapter(custom::unix_network()))));
    replicas<> group = all.create(1, {1});
    group.add("word");
    group.put(2, all[2].open<words>(group_options(1).join(group.cluster())));
    must(group[1].add_learner({2}, socket_path_of(all, 2), hang_timeout));
    CHECK(group.applies(2, "word"));
}

TEST_CASE("a host on a custom network installs a snapshot if it can only dial") {
    hosts all(3);
    for (auto& [id, address] : all.common.addresses) address = socket_path_of(all, id.value);
    replicas<> group;
    const auto start = [&](u64 id, auto network) {
        all.put(id, open_host(all.options(id).with(byte_stream::adapter(std::move(network)))));
        group.put(id, all[id].open<words>(group_options(1).members({1, 2, 3}).with(
                          trigger::entries{5}, compaction::trailing{0, 0})));
    };
    for (const u64 id : {1U, 2U, 3U}) start(id, custom::unix_network());
    group.add("first");
    REQUIRE(group.applies(3, "first"));
    const index_t missed{group[3].status().last.value + 10};
    group.erase(3);
    all.stop(3);
    int count = 0;
    REQUIRE(eventually([&] {
        group.add("word " + std::to_string(++count));
        return group[1].status().first > missed && group[2].status().first > missed;
    }));

    start(3, unreachable_network());
    CHECK(eventually([&] { return group[3].status().snapshots_installed != 0; }));
}
