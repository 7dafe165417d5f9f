#pragma once
// A cluster fixture whose members can be added, wiped and given the disks of another cluster.

#include <cstdio>
#include <string>

#include <raftkit/base/error_text.hpp>

#include <node/support/cluster.hpp>

namespace node_tests {

// The nodes up to `founders` bootstrap the cluster, and the others up to 4 wait to be added. `salt`
// determines the ids of the data directories.
struct site : cluster {
    explicit site(u64 salt, u64 founders = 3) : cluster(founders) {
        const u64 cluster_id = cluster_id_of("", *at(1).options.bootstrap);
        for (u64 id = founders + 1; id <= 4; ++id) add_node().options.who.cluster = cluster_id;
        for (u64 id = 1; id <= 4; ++id) {
            at(id).disk.drawn = salt;
            at(id).heard.recorder_of_peer = [this](node_id peer) {
                return at(peer.value).up != nullptr ? &at(peer.value).heard : nullptr;
            };
        }
    }
    void found(u64 value) {
        start_all();
        elect();
        REQUIRE(!set(0, value));
    }
    error assign(u64 id, member_role role) {
        asked<membership_change> request;
        request.next = *node(elect()).members();
        if (request.next.find({id}) == nullptr) request.next.members.emplace_back().id = {id};
        for (member& each : request.next.members)
            each.role = each.id == node_id{id} ? role : each.role;
        if (role == member_role::none) core::remove_member(request.next, {id});
        node(leader()).change_members(request);
        REQUIRE(run_until([&] { return request.done(); }));
        run(seconds(2));
        return request.how;
    }
    void add_voter(u64 id) {
        REQUIRE(!assign(id, member_role::learner));
        REQUIRE(!assign(id, member_role::voter));
    }
    void wipe(u64 id) {
        crash(id);
        const u64 salt = at(id).disk.drawn + 10;
        at(id).disk = {};
        at(id).disk.drawn = salt;
        REQUIRE(start(id));
    }
    void take_disk(site& from, u64 id) {
        from.crash(id);
        crash(id);
        at(id).disk = std::move(from.at(id).disk);
        REQUIRE(start(id));
    }
    // Leaves the directory as release 0.3 would.
    void discard_history(u64 id) {
        crash(id);
        REQUIRE(std::erase_if(at(id).disk.peers.incarnations, [](const auto& each) {
                    return detail::is_annotation(each.second);
                }) != 0);
    }
    bool has_reported(u64 id, u64 history) {
        char text[20];
        (void)std::snprintf(text, sizeof text, "%012llx", static_cast<unsigned long long>(history));
        return detail::some_of(at(id).heard.rejections, [&](const error& why) {
            return to_string(why).find(text) != std::string::npos;
        });
    }
    // Starts the cluster with start_rule::trusted, so that the node `absent` meets no other node.
    void found_without(u64 absent) {
        for (u64 id = 1; id <= 3; ++id) at(id).options.first_start = start_rule::trusted;
        cut_off(absent);
        found(1);
    }
    // Node 3 becomes a founder, but is cut off before the trusted founder 1 leads. Node 4 is added.
    void grow_without_founder_3() {
        at(1).options.first_start = start_rule::trusted;
        at(2).options.priority = 0;
        start_all();
        REQUIRE(run_until([&] { return status(2).joined && status(3).joined; }));
        cut_off(3);
        REQUIRE(elect() == 1);
        REQUIRE(status(3).history != status(1).history);
        add_voter(4);
        REQUIRE(!assign(3, member_role::none));
    }
    // The new history id depends on the directory of node 4, which node 3 has never met.
    void downgrade_and_upgrade_voters() {
        for (const u64 id : {1U, 2U, 4U}) discard_history(id);
        for (const u64 id : {1U, 2U, 4U}) REQUIRE(start(id));
    }
    void make_leader(u64 id) {
        if (elect() == id) return;
        asked<leadership_transfer> transfer;
        transfer.to = {id};
        node(leader()).transfer(transfer);
        REQUIRE(run_until([&] { return transfer.done() && leader() == id; }));
    }
    void enable_healing() {
        for (u64 id = 1; id <= 4; ++id) {
            at(id).options.first_start = start_rule::returns;
            at(id).options.care.takes_back = true;
        }
    }
};

}  // namespace node_tests
