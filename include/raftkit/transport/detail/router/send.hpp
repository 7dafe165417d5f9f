#pragma once
// Sends the groups' messages, and limits how much they queue on one connection. While a connection
// is congested, each group that is polled stops sending entries and large forwarded commands on it,
// and joins a queue. The groups resume in that order as the connection drains.

#include <raftkit/transport/detail/router/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Body>
void router_state::send(routed_group& group, node_id to, hosting::route way,
                        const Body& body) noexcept {
    group_peer* const peer = group.find(to);
    if constexpr (std::is_same_v<Body, message>) {
        const auto* const append = std::get_if<append_request>(&body);
        if (peer != nullptr && append != nullptr && !append->entries.empty())
            peer->has_turn = false;
    } else if constexpr (std::is_same_v<Body, core::note>) {
        // The node may not know yet that the peer has restarted with an older software version.
        const bool accepts_large = peer != nullptr && peer->announced && peer->accepts_large_notes;
        if (!accepts_large && is_large_note(body)) return void(++counters_.frames_dropped);
    }
    const identity& self = group.self;
    send_frame(to, way,
               {self.group, self.cluster, self.incarnation, peer != nullptr ? peer->expected : 0},
               body);
}

// Returns false if the frame is dropped.
template <class Body>
bool router_state::send_frame(node_id to, hosting::route way, const frame_tag& tag,
                              const Body& body) noexcept {
    peer_host* const host = hosts_.find(to);
    encoded_frame frame;
    if (host == nullptr || !host->connected || !encode_tagged(tag, body, frame)) {
        ++counters_.frames_dropped;
        return false;
    }
    const bool may_congest = frame.tail.size != 0 && way == hosting::route::control;
    const bool sent = call_link(&link_table::send, to, way, frame);
    ++(sent ? counters_.frames_sent : counters_.frames_dropped);
    if (may_congest) update_congestion(to, *host);
    return sent;
}

inline instant router_state::advance(instant now) noexcept {
    now_ = std::max(now_, now);
    if (!is_running_) return never;
    if (now_ >= next_batch_at_) {
        // Keep the pace if this call is a little late, but do not catch up after a long pause.
        const duration interval = options_.heartbeat_interval;
        const bool is_on_time = now_ < next_batch_at_ + interval;
        next_batch_at_ = (is_on_time ? next_batch_at_ : now_) + interval;
        rotate_addresses();
        for (auto& [id, host] : hosts_) {
            repeat_owed_announcements(id, host);
            if (host.connected) send_heartbeats(id, host);
        }
    }
    announce_lineages();
    call_link(&link_table::flush);
    bool has_work = is_paused_ && inputs_.bytes() <= options_.queued_bytes_max;
    for (auto& [id, host] : hosts_) {
        if (host.congested) update_congestion(id, host);
        if (!host.congested && resume_groups(id, host)) has_work = true;
    }
    return has_work ? now_ : next_batch_at_;
}

inline void router_state::update_congestion(node_id id, peer_host& host) noexcept {
    const bool congested = call_link(&link_table::unsent_bytes, id) > options_.unsent_bytes_max;
    if (congested && !host.congested) {
        ++counters_.congestions;
        host.turn_bytes_max = 0;
    }
    host.congested = congested;
}

// A group that resumes may have to read its entries from the disk first. Busy groups congest the
// connection again in the meantime, so without an exception that group would never send. In each
// congestion, the groups that have not used their turn may together queue `unsent_bytes_max` more.
inline bool router_state::has_space_for_turn(node_id id, peer_host& host) noexcept {
    const u64 unsent = call_link(&link_table::unsent_bytes, id);
    if (host.turn_bytes_max == 0) host.turn_bytes_max = unsent + options_.unsent_bytes_max;
    return unsent <= host.turn_bytes_max;
}

// Notifies a group that is being polled whether it may send entries to `peer`. The notice of a
// congestion is repeated in every poll, because the node may have become the leader in between.
inline void router_state::report_congestion(routed_group& group, group_peer& peer) noexcept {
    peer_host* const host = hosts_.find(peer.id);
    const bool congested = host != nullptr && (host->congested || peer.flow == flow_state::waiting);
    if (!congested && peer.flow == flow_state::open) return;
    // A follower forwards its commands as soon as it resumes, so it has no turn to keep.
    if (group.heartbeat.role == core::heartbeat_state::kind::follower) peer.has_turn = false;
    if (congested && peer.has_turn && has_space_for_turn(peer.id, *host)) return;
    if (congested && peer.flow != flow_state::waiting) {
        ring<u64>& queue = peer.flow == flow_state::resumed ? host->overtaken : host->waiting;
        queue.push_back(group.self.group);
    }
    peer.flow = congested ? flow_state::waiting : flow_state::open;
    peer.has_turn = !congested;
    inputs_.push_front(group.inputs, {core::peer_congested{peer.id, congested}, {}});
}

// Wakes the next groups that wait for a connection. Returns true if it woke any.
inline bool router_state::resume_groups(node_id id, peer_host& host) noexcept {
    u32 resumed = 0;
    for (ring<u64>* queue : {&host.overtaken, &host.waiting}) {
        for (; !queue->empty() && resumed < options_.resumed_groups_max; queue->pop_front()) {
            routed_group* const group = find_group(queue->front());
            group_peer* const peer = group != nullptr ? group->find(id) : nullptr;
            if (peer == nullptr || peer->flow != flow_state::waiting) continue;
            peer->flow = flow_state::resumed;
            group->port.wake();
            ++resumed;
        }
    }
    return resumed != 0;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
