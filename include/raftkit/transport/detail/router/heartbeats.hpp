#pragma once
// Sends and answers the heartbeats of idle groups without polling them, and detects heartbeats that
// are delayed by other data on the same connection.
//
// The router only records times. The nodes keep all their timers, so a group whose heartbeat stops
// arriving holds an ordinary election.

#include <raftkit/transport/detail/router/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline void router_state::set_heartbeat_state(routed_group& group,
                                              const core::heartbeat_state& state) noexcept {
    const bool was_idle = group.is_idle_leader();
    group.heartbeat = state;
    if (group.is_idle_leader() == was_idle) return;
    if (was_idle) {
        idle_leaders_.back()->idle_position = group.idle_position;
        idle_leaders_[group.idle_position] = idle_leaders_.back();
        idle_leaders_.pop_back();
    } else {
        group.idle_position = static_cast<u32>(idle_leaders_.size());
        idle_leaders_.push_back(&group);
    }
}

// Sends every connected host a batch. An empty batch is sent too, because the receiver detects a
// backlog by the absence of batches.
inline void router_state::send_heartbeats() noexcept {
    for (const routed_group* group : idle_leaders_) {
        const heartbeat_item item{group->self.group, group->heartbeat.term,
                                  group->heartbeat.commit.value,
                                  digest_of_incarnation(group->self.incarnation)};
        for (const group_peer& peer : group->peers) {
            if (!peer.listed || !peer.reachable) continue;
            heartbeat_writer& batch = hosts_.at(peer.id).batch;
            if (batch.count() == options_.batch_items_max) send_batch(peer.id, batch, false);
            batch.add(item);
            ++counters_.heartbeats_sent;
        }
    }
    for (auto& [id, host] : hosts_) {
        if (host.connected) send_batch(id, host.batch, false);
    }
}

inline void router_state::send_batch(node_id to, heartbeat_writer& items, bool is_reply) noexcept {
    // The link copies bytes without an owner if it cannot write them at once.
    send_frame(to, hosting::route::control, {},
               heartbeat_batch{is_reply, bytes_view::of(items.bytes())});
    items.clear();
}

// Handles a batch or the reply to one. Returns false if an item is malformed.
inline bool router_state::on_batch(node_id from, peer_host& host,
                                   const heartbeat_batch& batch) noexcept {
    if (!batch.is_reply) {
        host.alive_at = now_;
        host.bytes_since_alive = 0;
    }
    replies_.clear();
    heartbeat_item item;
    for (heartbeat_reader reader(batch.items.bytes()); !reader.at_end();) {
        if (!reader.read(item)) return false;
        if (batch.is_reply) {
            on_heartbeat_reply(from, item);
            continue;
        }
        if (replies_.count() == options_.batch_items_max) send_batch(from, replies_, true);
        replies_.add(answer_heartbeat(from, item));
    }
    if (replies_.count() != 0) send_batch(from, replies_, true);
    return true;
}

// Returns true if `item` comes from the data directory whose frames passed the identity checks.
inline bool is_from_admitted_peer(const group_peer* peer, const heartbeat_item& item) noexcept {
    return peer != nullptr && peer->reachable &&
           item.sender == digest_of_incarnation(peer->incarnation);
}

inline heartbeat_item router_state::answer_heartbeat(node_id from,
                                                     const heartbeat_item& item) noexcept {
    routed_group* const group = groups_.find(item.group);
    group_peer* const peer = group != nullptr ? group->find(from) : nullptr;
    const core::heartbeat_state follows{core::heartbeat_state::kind::follower, from, item.term,
                                        index_t{item.value}};
    if (!is_from_admitted_peer(peer, item) || group->heartbeat != follows) {
        ++counters_.heartbeats_rejected;
        return {item.group, item.term, 0, 0};
    }
    ++counters_.heartbeats_accepted;
    peer->heard_at = now_;
    peer->heard_term = item.term;
    return {item.group, item.term, 1, digest_of_incarnation(group->self.incarnation)};
}

inline void router_state::on_heartbeat_reply(node_id from, const heartbeat_item& item) noexcept {
    routed_group* const group = groups_.find(item.group);
    if (group == nullptr || !group->is_idle_leader() || group->heartbeat.term != item.term) return;
    group_peer* const peer = group->find(from);
    if (item.value == 1 && is_from_admitted_peer(peer, item)) {
        peer->heard_at = now_;
        peer->heard_term = item.term;
    } else if (peer != nullptr) {
        enqueue(*group, {core::peer_heard{from, item.term, now_, false}, {}});
    }
}

inline void router_state::on_bytes(node_id from, u64 bytes) noexcept {
    peer_host* const host = hosts_.find(from);
    if (host == nullptr) return;
    host->bytes_since_alive += bytes;
    if (is_overdue(*host)) host->overdue = any_overdue_ = true;
}

inline bool router_state::is_overdue(const peer_host& host) const noexcept {
    const duration allowed{options_.heartbeat_interval.ns / 2 * 3};
    return now_ >= host.alive_at + allowed && host.bytes_since_alive >= options_.backlog_bytes_min;
}

// Reports a sign of life to all groups of each host whose bytes keep arriving while its batch is
// overdue. All heartbeats and replies of that host then wait behind those bytes, whichever group
// the bytes belong to. While batches arrive on time, the traffic of one group proves nothing about
// another, whose leader may have stopped.
inline void router_state::report_backlogs() noexcept {
    for (auto& entry : hosts_) {
        const node_id id = entry.first;
        peer_host& host = entry.second;
        if (!std::exchange(host.overdue, false) || !is_overdue(host)) continue;
        host.alive_at = now_;
        const peer_backlogged backlog{id, std::exchange(host.bytes_since_alive, 0)};
        ++counters_.backlogs;
        groups_.for_each([&](routed_group& group) {
            const group_peer* const peer = group.find(id);
            const bool follows_another =
                group.heartbeat.role == core::heartbeat_state::kind::follower &&
                group.heartbeat.leader != id;
            if (peer != nullptr && peer->reachable && !follows_another)
                enqueue(group, {backlog, {}});
        });
    }
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
