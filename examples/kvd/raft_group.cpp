#include "raft_group.hpp"

#include <algorithm>

#include <serving/member_changes.hpp>

namespace kvd {

bool raft_group::has_agreed() const {
    has_agreed_ = has_agreed_ || status().commands >= keyspace::commands;
    return has_agreed_;
}

std::vector<std::pair<raftkit::node_id, std::string>> raft_group::members() const {
    std::vector<std::pair<raftkit::node_id, std::string>> all;
    const raftkit::configuration* now = membership();
    if (now == nullptr) return all;
    all.reserve(now->members.size());
    for (const raftkit::member& each : now->members)
        all.emplace_back(each.id, each.role == raftkit::member_role::voter ? "voter" : "learner");
    return all;
}

std::string raft_group::member_ids() const {
    return membership() != nullptr ? serving::member_ids(*membership()) : "";
}

std::size_t raft_group::voters() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(members(), [](const auto& each) { return each.second == "voter"; }));
}

raftkit::u64 raft_group::match_of(raftkit::node_id member) const {
    const raftkit::node_status now = status();
    for (const raftkit::core::peer_status& peer : std::span(now.peers).first(now.peer_count)) {
        if (peer.id == member) return peer.match.value;
    }
    return member == now.self ? now.applied.value : 0;
}

void raft_group::update(const raftkit::node_status& now) {
    cluster_id = now.cluster;
    leader = now.leader;
    if (leader) last_leader = leader;
    serving = now.phase == raftkit::node_phase::serving;
    leading = now.role == raftkit::role_kind::leader;
    caught_up_after_start = now.caught_up_after_start;
    if (leader && !now.transfer_target) {
        unsettled_since = raftkit::never;
    } else if (unsettled_since == raftkit::never) {
        unsettled_since = raftkit::monotonic_now();
    }
}

}  // namespace kvd
