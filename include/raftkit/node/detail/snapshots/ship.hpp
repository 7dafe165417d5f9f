#pragma once
// Peers that need compacted entries get a snapshot from here, and what follows it stays until they
// have it. Included by snapshots.hpp alone.

#include <raftkit/node/detail/snapshots.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
void snapshot_manager<Parts>::ship(const ship_snapshot& what) {
    // The next leader ships; a witness never does.
    if (closing() || detail::keeps_metadata_only(parts_.snapshots)) return;
    const snapshot_options& numbers = parts_.options.for_snapshots();
    if (followers_.needs(what, parts_.now, numbers.snapshot_backoff_min,
                         numbers.snapshot_backoff_max)) {
        return send(what);
    }
    if (followers_.in_vain(what.to) < 2) return;  // a burst
    const error why{errc::timed_out, 0, "a peer takes entries more slowly than they come"};
    parts_.notify(snapshot_failed{bulk_use::send, {}, why, {}, what.to});
}

template <class Parts>
void snapshot_manager<Parts>::send(const ship_snapshot& what) {
    const term_t term = parts_.core->status().term;
    ship_snapshot needed = what;
    // While the peer was made to wait, the log may have been cut beyond the newest snapshot.
    if (state_is_only_in_machine())
        needed.at_least = std::max(what.at_least, parts_.core->status().first.previous());
    // A snapshot from before this node was replaced names its old directory. Whoever installed that
    // one would refuse this node from then on.
    if (const kept_snapshots::entry* newest = coordinator_.kept().newest()) {
        const snapshot_meta& meta = newest->manifest.meta;
        const member* named = meta.members.find(parts_.self.self);
        if (named != nullptr && named->incarnation != 0 &&
            !same_directory(named->incarnation, parts_.self.incarnation)) {
            needed.at_least = std::max(needed.at_least, meta.id.at.index.next());
        }
    }
    if (sender_.ship(needed, term, coordinator_.kept(), parts_.now, actions_)) return;
    coordinator_.wanted_by_peers(needed.at_least, parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::stop_shipping(node_id to) {
    sender_.cancel(to, actions_);
    followers_.cancel(to);
    ask_compaction_ = true;
}

template <class Parts>
void snapshot_manager<Parts>::watch_followers() {
    if (followers_.empty()) return;
    const core::status& now = parts_.core->status();
    for (u32 i = 0; i < now.peer_count; ++i)
        ask_compaction_ |= followers_.reached(now.peers[i].id, now.peers[i].match, parts_.now);
    ask_compaction_ |= followers_.lapse(parts_.now, parts_.options.snapshot_lease);
    while (const std::optional<ship_snapshot> due = followers_.take_due(parts_.now)) {
        if (!closing()) send(*due);
    }
}

template <class Parts>
void snapshot_manager<Parts>::want(node_id from, const snapshot_want& wanted) {
    const bool leads = parts_.core->status().role == role_kind::leader;
    if (leads && parts_.core->admits(from, wanted.term, wanted.id))
        sender_.want(from, wanted, coordinator_.kept(), parts_.now, actions_);
    if (!leads && !closing() && parts_.core->lets_fetch(from, wanted.term))
        sender_.serve(from, wanted, coordinator_.kept(), parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::heard_done(node_id from, const snapshot_done& done) {
    const snapshot_move* sent = progress_.find(bulk_use::send, from);
    if (done.status == install_status::busy && sent != nullptr && sent->id == done.id) {
        progress_.waits({bulk_use::send, from, done.id, 0, sent->bytes_total},
                        {errc::busy, 0, "sender: the peer is busy"});
    }
    // Neither is a peer's last word: the core goes on shipping, and another offer follows.
    if (done.status == install_status::installing || done.status == install_status::busy)
        return sender_.heard(from, done.steps, parts_.now);
    if (sent == nullptr || sent->id != done.id) return;  // said before, or of another offer
    const u64 bytes = sent->bytes_total;
    const duration took = done.status == install_status::installed
                              ? progress_.arrived(bulk_use::send, bytes, from)
                              : parts_.now - progress_.end(bulk_use::send, from)->began;
    parts_.notify(snapshot_shipped{from, done.id, bytes, took, done.status});
    if (done.status != install_status::installed) return;
    sender_.holds(from, done.id);
    followers_.installed(from, done.id.at.index, parts_.core->status().last, parts_.now);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::report_ship_ended& what) {
    progress_.end(bulk_use::send, what.to);
    const char* where =
        what.why == errc::timed_out ? "sender: the peer asks for nothing" : "sender";
    parts_.notify(snapshot_failed{bulk_use::send, what.id.at, {what.why, 0, where}, {}, what.to});
    parts_.core->ship_ended(what.to, what.id, what.why);
    ask_compaction_ = true;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
