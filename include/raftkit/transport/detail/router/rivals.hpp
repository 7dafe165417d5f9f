#pragma once
// Exchanges the hosts' deployment ids and the lineages of recovered groups (rules H5 and H6 in
// node/README.md). core/detail/rivals.hpp makes the decisions.
//
// Invariant: a host that stores a replica takes a deployment id only from a host with which it
// shares a group's history.

#include <cstdio>

#include <raftkit/base/detail/errors/router.hpp>
#include <raftkit/core/detail/rivals.hpp>
#include <raftkit/transport/detail/router/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// Two hosts need this long to reject each other's directories, and to agree on a deployment id.
inline constexpr duration acquaintance_time = seconds(1);

// Returns the tag of a heartbeat batch.
inline frame_tag router_state::describe_self_to(node_id id) const noexcept {
    if (deployment_ == nullptr) return {};
    const u64 dialled = answering_address(id) ? host_identity::has_dialled : 0;
    return {0, deployment_->id, host_identity::knows_rivals | dialled, 0};
}

inline void router_state::on_host_described(node_id id, peer_host& host,
                                            const frame_tag& tag) noexcept {
    if (deployment_ == nullptr) return;
    // A starting replica must learn of a recovery before it can elect a leader.
    if (now_ < host.who.connected_at + acquaintance_time) next_lineages_at_ = now_;
    host.who.is_known = true;
    host.who.deployment = tag.cluster << 16 >> 16;
    host.who.flags = tag.sender;
    if (!deployment_->yields_to(host.who.deployment)) return;
    // The directories that a node expects or records for its members belong to its history.
    for_each_group_of(id, [&](const routed_group& group, const group_peer& peer) {
        const directory_evidence* const known = group.evidence;
        if (peer.listed && peer.reachable && known != nullptr && !known->founding &&
            same_directory(peer.expected != 0 ? peer.expected : known->book->find(id),
                           peer.incarnation))
            deployment_->adopt(host.who.deployment);
    });
}

inline kinship router_state::kinship_of(node_id id) const noexcept {
    if (deployment_ == nullptr) return kinship::none;
    const peer_host& host = *hosts_.find(id);
    const host_address* const address = addresses_.find(id);
    const bool is_mutual = address != nullptr && address->pinned && host.is_at_address &&
                           (host.who.flags & host_identity::has_dialled) != 0;
    const bool is_new = now_ < host.who.connected_at + acquaintance_time;
    const kinship by_address =
        host.who.has_conflict || is_new ? kinship::doubtful : kinship::related;
    return kinship_with(*deployment_, host.who.deployment, is_mutual ? by_address : kinship::none);
}

// Returns whether this host may open `group` for its leader `from`, and reports it otherwise.
inline bool router_state::admits_new_group(node_id from, u64 group) noexcept {
    if (deployment_ == nullptr) return true;
    host_identity& leader = hosts_.at(from).who;
    if (!leader.is_known) return false;
    if ((leader.flags & host_identity::knows_rivals) == 0) return true;
    // An empty host keeps the id of its first leader only while that leader asks for a replica.
    if (!deployment_->has_groups &&
        (deployment_->id == 0 || now_ >= group_admitted_at_ + refusal_time))
        deployment_->adopt(leader.deployment);
    if (may_open_for(*deployment_, kinship_of(from))) {
        group_admitted_at_ = now_;
        return true;
    }
    if (now_ < std::max(leader.report_at, leader.connected_at + acquaintance_time)) return false;
    leader.report_at = now_ + refusal_time;
    const auto wide = [](u64 number) { return static_cast<unsigned long long>(number); };
    char subject[160];
    (void)std::snprintf(
        subject, sizeof subject,
        "host %llu of the deployment %012llx leads group %llu, and this host is in %012llx",
        wide(from.value), wide(leader.deployment), wide(group), wide(deployment_->id));
    const error why = about({errc::foreign, 0, router_errors.other_deployment}, subject);
    if (observer_.peer_rejected != nullptr)
        observer_.peer_rejected(observer_.context,
                                {from, refusal_reason::other_cluster, false, why});
    return false;
}

inline void router_state::send_notice(const routed_group& group, node_id to, u64 receiver,
                                      const rival_notice& notice) noexcept {
    if ((hosts_.at(to).who.flags & host_identity::knows_rivals) == 0) return;
    const identity& self = group.self;
    send_frame(to, hosting::route::control, {self.group, self.cluster, self.incarnation, receiver},
               notice);
}

inline void router_state::on_notice(routed_group& group, node_id from, const frame_tag& tag,
                                    const rival_notice& notice) noexcept {
    if (group.evidence == nullptr || notice.rank >> 48 != 0) return;
    const bool is_own_cluster = tag.cluster == group.self.cluster;
    if (is_own_cluster && tag.receiver == group.self.incarnation)
        group.evidence->on_claim(from, notice.details, notice.claim);
    if (notice.rank > (is_own_cluster ? group.evidence->lineage_rank : 0)) {
        recovered_.insert_or_assign(tag.group, true);
        group.evidence->add({rival_report::kind::lineage, from, tag.cluster, notice.rank,
                             kinship_of(from), notice.origin});
    }
    if (!group.evidence->reports.empty()) group.port.wake();
}

// Handles a message from a leader whose cluster id differs from that of `group`.
inline void router_state::on_other_leader(routed_group& group, node_id from,
                                          const frame_tag& tag) noexcept {
    const bool is_empty = group.evidence != nullptr && group.evidence->history == 0;
    if (!is_empty || tag.receiver == 0 || kinship_of(from) != kinship::related) return;
    group.evidence->add({rival_report::kind::leader, from, tag.cluster});
    group.port.wake();
}

// Two lineages of a group need not list each other's hosts, so every connected host is notified.
inline void router_state::announce_lineages() noexcept {
    if (now_ < next_lineages_at_) return;
    next_lineages_at_ = now_ + seconds(1);
    recovered_.for_each([this](u64 id, bool /*unused*/) {
        const routed_group* const group = find_group(id);
        const directory_evidence* const own = group != nullptr ? group->evidence : nullptr;
        if (own == nullptr || own->lineage_rank == 0 || own->founding) return;
        const rival_notice notice{0, 0, own->lineage_rank, annotation_in(*own->book, origin_key)};
        for (const auto& [to, host] : hosts_) {
            if (host.connected) send_notice(*group, to, 0, notice);
        }
    });
}

inline void router_state::set_cluster(u64 id, u64 cluster) noexcept {
    routed_group* const group = find_group(id);
    if (group == nullptr) return;
    group->self.cluster = cluster;
    // The queued messages have passed the check against the old id.
    for (group_input discarded; inputs_.pop_front(group->inputs, discarded);) {
    }
    for (group_peer& peer : group->peers) mark_unreachable(*group, peer);
    announce_to_all(*group);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
