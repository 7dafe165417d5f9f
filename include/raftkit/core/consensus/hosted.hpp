#pragma once
// The rules for a Raft group that shares a host with many others: idle leaders, batched heartbeats,
// congested connections and shared memory. See "Hosted groups" in ../README.md.
//
// Invariant: no election timer or CheckQuorum timer is ever stopped. A batched heartbeat only moves
// the time of the last contact forward.

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// A batch may have been delayed for any length of time, and carries no ReadIndex round. It must
// therefore not confirm a read, extend a lease or raise a match index.
template <class Unused>
inline bool basic_consensus<Unused>::heard(const peer_heard& batch) noexcept {
    if (!running() || batch.term != gate_.term()) return false;
    if (progress* each = peer(batch.peer)) {
        if (batch.accepted) each->heard_at = std::max(each->heard_at, batch.at);
        had_request_ |= !batch.accepted;
        status_stale_ = true;
        return false;
    }
    if (!batch.accepted || !contact_.is_established() || batch.peer != leader()) return false;
    contact_.on_batched_heartbeat(batch.at);
    timer_.put_off_if_later(batch.at);
    return true;
}

template <class Unused>
inline void basic_consensus<Unused>::congested(const peer_congested& report) noexcept {
    const auto is_peer = [&](node_id each) { return each == report.peer; };
    const bool was_congested = congested_.erase_if(is_peer) != 0;
    if (report.congested) congested_.push_back(report.peer);
    if (was_congested && !report.congested) touch();
}

template <class Unused>
template <class Reaches>
heartbeat_state basic_consensus<Unused>::update_idle(bool allowed, Reaches reaches) noexcept {
    using kind = heartbeat_state::kind;
    if (ignores_peers()) return {};
    leader_state* office = leading();
    if (office == nullptr) {
        // The host's reply counts for CheckQuorum, so it has the conditions of flush_reply().
        if (!leader() || !gate_.term_and_vote_are_durable() || !may_acknowledge()) return {};
        return {kind::follower, leader(), gate_.term(), commit_};
    }
    // A new leader assumes that every peer is reachable. It would then read entries from the disk
    // for a dead peer with each heartbeat, and would never become idle.
    for (const progress& each : office->peers) {
        if (each.reachable != reaches(each.id)) peer_changed(each.id, !each.reachable);
    }
    if (std::exchange(had_request_, false)) last_request_at_ = now_;
    const bool idle = allowed && has_nothing_to_do(*office);
    if (std::exchange(office->idle, idle) != idle) {
        // An idle leader wakes once for both timers. A leader that stops being idle sends a
        // heartbeat at once, because it may not have been idle long enough to be in any batch.
        office->heartbeat_at = idle ? office->quorum_at : now_;
    }
    if (!idle) return {};
    return {kind::idle_leader, who_.self, gate_.term(), commit_};
}

template <class Unused>
inline bool basic_consensus<Unused>::has_nothing_to_do(leader_state& office) const noexcept {
    const index_t last = log_.last_index();
    const instant quiet_since = std::max(last_request_at_, office.elected_at);
    if (!options_.check_quorum || now_ < quiet_since + options_.election_timeout_min) return false;
    if (apply_.applied() < last || !office.reads.empty() || office.transfer || office.resigning)
        return false;
    if (members_.latest().joint) return false;
    for (progress& each : office.peers) {
        if (each.leaving) return false;
        const bool up_to_date = each.is_replicating() && each.match() == last &&
                                each.told_commit >= last && each.shipment() == nullptr;
        if (each.reachable && !up_to_date) return false;
    }
    return true;
}

// The host sends the heartbeats to the reachable peers. The others get an ordinary one, so that a
// replica that has opened in the meantime answers. No ReadIndex round begins, because that would
// send a message to every peer.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::send_idle_heartbeats(
    leader_state& office) noexcept {
    office.heartbeat_at = now_ + options_.election_timeout_min;
    for (progress& each : office.peers) {
        if (!each.reachable) send_heartbeat(office, each);
    }
    status_stale_ = true;
}

template <class Unused>
inline void basic_consensus<Unused>::release_memory() noexcept {
    if (shared_ == nullptr || !running()) return;
    builder_.end_batch();
    count_in_host();
    (filling_ == turns_ ? turns_[1] : turns_[0]).loads.clear();
    gate_.release_memory();
    if (log_.tail().empty()) return;
    index_t unneeded = std::min(stable_.stable(), apply_.applied());
    const leader_state* office = leading();
    if (office != nullptr && !shared_->is_above_resident_limit()) {
        for (const progress& each : office->peers) {
            const instant alive_at = std::max(each.alive_at(), office->elected_at);
            const bool receives = each.reachable && !each.is_snapshotting() &&
                                  alive_at + options_.election_timeout_min > now_;
            if (receives) unneeded = std::min(unneeded, each.next().previous());
        }
    }
    log_.tail().evict_all(unneeded);
}

}  // namespace core

RAFTKIT_NAMESPACE_END
