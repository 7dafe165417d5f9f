#pragma once
// The leader's side of InstallSnapshot. It connects the sender to the core and the observer.
// install.hpp has the follower's side, and a diagram of the calls on both sides.

#include <algorithm>
#include <optional>

#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/node/detail/snapshots/context.hpp>
#include <raftkit/node/group_resources.hpp>
#include <raftkit/snapshot/catch_up.hpp>
#include <raftkit/snapshot/sender.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Sends snapshots to peers that need compacted entries, and tracks each peer after its install
/// until it has caught up, so that the entries it still needs are not compacted.
template <class Parts>
class snapshot_shipper {
public:
    snapshot_shipper(Parts& parts, snapshot_context<Parts>& shared)
        : parts_(parts),
          shared_(shared),
          sender_(parts.snapshots, shared.pins, parts.options.for_snapshots(),
                  parts.self.incarnation, parts.options.heartbeat_interval, parts.port()) {
        if (parts.options.resources != nullptr) sender_.share_quota(parts.options.resources->sends);
    }

    /// Starts to send a snapshot to a peer. The transfer is delayed if the peer has already
    /// installed a snapshot and has fallen behind again.
    void ship(const ship_snapshot& what) {
        if (parts_.troubles.has_diverged)
            parts_.notify(snapshot_failed{
                bulk_use::send, {}, {errc::corrupt, 0, node_errors.diverged}, {}, what.to});
        // A closing node and a witness leave the transfer to the next leader.
        if (parts_.verdict().to_supply != node_health::obstacle::none) return;
        const snapshot_options& options = parts_.options.for_snapshots();
        if (followers_.needs(what, parts_.now, options.snapshot_backoff_min,
                             options.snapshot_backoff_max))
            return start_transfer(what);
        // A peer that has fallen behind only once is not reported as slow, because a single burst
        // of writes can cause that.
        if (followers_.in_vain(what.to) < 2) return;
        const error why{errc::timed_out, 0, node_errors.slow_peer};
        parts_.notify(snapshot_failed{bulk_use::send, {}, why, {}, what.to});
    }

    void handle_chunk_request(node_id from, const snapshot_want& request) {
        if (parts_.troubles.has_diverged) return;
        const bool leads = parts_.core->status().role == role_kind::leader;
        if (leads && parts_.core->admits(from, request.term, request.id))
            sender_.handle_request(from, request, kept(), parts_.now, shared_.actions);
        if (!leads && !shared_.closing() && parts_.core->lets_fetch(from, request.term))
            sender_.handle_request_as_follower(from, request, kept(), parts_.now, shared_.actions);
    }

    /// Continues after a step of `job`. Returns false if the job belongs to another object.
    bool try_continue(const operation* job) {
        if (!sender_.owns(job)) return false;
        sender_.stepped(job, parts_.now, shared_.actions);
        return true;
    }

    void release_quota() noexcept { sender_.release_quota(); }

    /// Passes the pending offers, chunks and chunk requests to the transport.
    void send_messages() {
        for (outgoing_offer& each : shared_.actions.offers) {
            // The peer may have been downgraded since the core last checked the transfer.
            if (parts_.core->runs_older_version(each.mail.peer)) continue;
            // The offer carries the first index of the leader's log. That index is read as late as
            // possible, because compaction keeps raising it.
            std::get<snapshot_offer>(each.mail.body).first = parts_.core->status().first;
            parts_.transport.send(each.mail);
        }
        for (const outgoing_bulk& each : shared_.actions.bulk) parts_.transport.send(each.mail);
        update_progress();
    }

    /// Handles a peer's response to InstallSnapshot (the offer of a snapshot).
    [[gnu::cold]] void handle_response(node_id from, const snapshot_done& done) {
        auto& progress = shared_.progress;
        const snapshot_move* sent = progress.find(bulk_use::send, from);
        const bool current = sent != nullptr && sent->id == done.id;
        if (done.status == install_status::busy && current) {
            // The peer may lack the space for this snapshot, but not for that of a shrunken state.
            if (has_shrunk_since(done.id)) return restart_transfer(from, done.id);
            progress.waiting({bulk_use::send, from, done.id, 0, sent->bytes_total},
                             {errc::busy, 0, snapshot_errors.receiver_busy});
            sender_.note_busy(from, parts_.now);
        }
        if (done.status == install_status::installing)
            sender_.release_quota_if_stalled(from, done.steps);
        // The responses `installing` and `busy` are not final. The transfer continues, and the
        // offer is repeated.
        if (done.status == install_status::installing || done.status == install_status::busy)
            return sender_.note_installing(from, done.steps, parts_.now);
        if (!current) return;  // The response is a duplicate, or belongs to another offer.
        const u64 bytes = sent->bytes_total;
        const duration took = done.status == install_status::installed
                                  ? progress.complete(bulk_use::send, bytes, from)
                                  : parts_.now - progress.end(bulk_use::send, from)->began;
        parts_.notify(snapshot_shipped{from, done.id, bytes, took, done.status});
        // Chunks are sent in any order, so only the peer has compared them with the digests.
        shared_.needs_scrub |= done.status == install_status::corrupt;
        if (done.status != install_status::installed) return;
        sender_.note_installed(from, done.id);
        followers_.installed(from, done.id.at.index, parts_.core->status().last, parts_.now);
    }

    /// Ends a transfer that the core no longer needs.
    void cancel_transfer(node_id to) {
        sender_.cancel(to, shared_.actions);
        followers_.cancel(to);
        shared_.actions.next.compact.ask();
    }
    void cancel_all() { sender_.cancel_all(shared_.actions); }
    void leadership_lost() {
        cancel_all();
        shared_.progress.end_all(bulk_use::send);
        followers_.clear();
        commit_deadline_ = never;
    }
    void transfer_failed(node_id to, snapshot_id id, errc why) {
        shared_.progress.end(bulk_use::send, to);
        const char* where =
            why == errc::timed_out ? snapshot_errors.receiver_silent : snapshot_errors.sender;
        parts_.notify(snapshot_failed{bulk_use::send, id.at, {why, 0, where}, {}, to});
        parts_.core->ship_ended(to, id, why);
        shared_.actions.next.compact.ask();
    }

    void resume_transfers() { sender_.resume_transfers(kept(), parts_.now, shared_.actions); }
    void peer_changed(node_id peer, bool reachable) {
        sender_.peer_changed(peer, reachable, parts_.now, shared_.actions);
    }
    void reconfigure() noexcept { sender_.reconfigure(parts_.options.for_snapshots()); }

    void advance() {
        track_followers();
        if (!sender_.idle()) restart_outdated_transfers();
        sender_.advance(parts_.now, shared_.actions);
        sender_.each_queued([this](node_id to, const snapshot_meta& meta) {
            const u32 sends_max = parts_.options.snapshot_sends_max;
            const bool waits_for_host =
                parts_.options.resources != nullptr && sender_.sending() < sends_max;
            shared_.progress.waiting(
                {bulk_use::send, to, meta.id, 0, meta.bytes},
                waits_for_host ? error{errc::busy, 0, snapshot_errors.too_many_host_sends}
                               : error{errc::busy, 0, snapshot_errors.too_many_sends, sends_max});
        });
    }
    instant deadline() const noexcept {
        return earliest(sender_.deadline(), followers_.deadline(parts_.options.snapshot_lease));
    }

    /// Restricts `bounds` so that compaction keeps the entries that peers need after their install.
    void protect_log(log_bounds& bounds) const {
        const auto keep_after = [&](index_t after) { hold_behind(bounds, after); };
        shared_.pins.each_leased(keep_after);
        followers_.each_followed(keep_after);
    }
    bool has_waiting_transfer() const noexcept { return sender_.has_waiting_transfer(); }
    bool idle() const noexcept { return sender_.idle(); }

private:
    const kept_snapshots& kept() const noexcept { return shared_.saves.kept(); }

    // The log no longer reaches these snapshots, so their receivers would need another one anyway.
    // Until then they would take the space that deletes are meant to free. With enough space, a
    // transfer continues unless the state has shrunk, because the next one can reuse its data.
    [[gnu::cold]] void restart_outdated_transfers() {
        const core::status& now = parts_.core->status();
        for (u32 i = 0; i < now.peer_count; ++i) {
            const node_id to = now.peers[i].id;
            const snapshot_id* const sent = shared_.pins.leased_by(to);
            if (sent == nullptr || sent->at.index >= shared_.saves.newest() ||
                sent->at.index.next() >= now.first)
                continue;
            if (parts_.space.is_outgrown()) {
                const error why{errc::no_space, 0, node_errors.transfer_outdated, to.value};
                parts_.notify(snapshot_failed{bulk_use::send, sent->at, why, {}, to});
            } else if (!has_shrunk_since(*sent)) {
                continue;
            }
            restart_transfer(to, *sent);
        }
    }
    bool has_shrunk_since(snapshot_id sent) const noexcept {
        const kept_snapshots::entry *old = kept().find(sent), *newest = kept().newest();
        return old != nullptr && newest != nullptr &&
               newest->manifest.meta.id.at.index > sent.at.index &&
               newest->manifest.meta.bytes < old->manifest.meta.bytes / 8 * 7;
    }
    // The core asks for the newest snapshot at its next heartbeat.
    void restart_transfer(node_id to, snapshot_id sent) {
        parts_.core->ship_ended(to, sent, errc::busy);
        shared_.progress.end(bulk_use::send, to);
        cancel_transfer(to);
    }

    void start_transfer(const ship_snapshot& what) {
        ship_snapshot needed = what;
        // While the transfer was delayed, the log may have been compacted past the newest snapshot.
        if (shared_.state_is_only_in_machine())
            needed.at_least = std::max(what.at_least, parts_.core->status().first.previous());
        if (const kept_snapshots::entry* newest = kept().newest()) {
            const snapshot_meta& meta = newest->manifest.meta;
            const index_t index = meta.id.at.index;
            report_oversized_offer(newest->manifest, what.to);
            if (index >= needed.at_least && lists_previous_directory(meta) && may_wait_for_save()) {
                if (shared_.saves.quiet())
                    shared_.saves.wanted_by_peers(index.next(), parts_.now, shared_.actions);
                // The core retries the transfer at the next heartbeat.
                return parts_.core->ship_ended(what.to, meta.id, errc::busy);
            }
        }
        const term_t term = parts_.core->status().term;
        if (sender_.ship(needed, term, kept(), parts_.now, shared_.actions)) return;
        shared_.saves.wanted_by_peers(needed.at_least, parts_.now, shared_.actions);
    }

    // Returns true for a snapshot from before this node's disk was replaced. A peer of 0.3 or
    // earlier would reject this node after installing it, so a newer snapshot is preferable.
    bool lists_previous_directory(const snapshot_meta& meta) const noexcept {
        const member* self = meta.members.find(parts_.self.self);
        return self != nullptr && self->incarnation != 0 &&
               !same_directory(self->incarnation, parts_.self.incarnation);
    }

    // Returns false if saves fail, or if commits have stalled and may be waiting for the peer.
    bool may_wait_for_save() noexcept {
        const core::status& now = parts_.core->status();
        const bool has_advanced = std::exchange(last_commit_, now.commit) != now.commit;
        if (has_advanced || now.commit == now.last || commit_deadline_ == never)
            commit_deadline_ = parts_.now + parts_.options.election_timeout_max;
        return parts_.now < commit_deadline_ && shared_.saves.counts().failures == 0;
    }

    // The largest directory snapshot fits into a message only with the default limits.
    void report_oversized_offer(const snapshot_manifest& manifest, node_id to) {
        const u64 bytes = encoded_bytes(manifest);
        if (bytes <= std::max(parts_.options.message_bytes_max, parts_.options.command_bytes_max) ||
            manifest.sections.empty() || !is_file_section(manifest.sections.back()))
            return;
        const error why{errc::too_large, 0, checkpoint_errors.offer_too_large, bytes};
        parts_.notify(snapshot_failed{bulk_use::send, manifest.meta.id.at, why, {}, to});
    }

    // Stops retaining log entries for followers that have caught up or stalled after an install,
    // and starts the delayed transfers that are due.
    void track_followers() {
        if (followers_.empty()) return;
        const core::status& now = parts_.core->status();
        bool& released = shared_.actions.next.compact.policy;
        for (u32 i = 0; i < now.peer_count; ++i)
            released |= followers_.reached(now.peers[i].id, now.peers[i].match, parts_.now);
        released |= followers_.lapse(parts_.now, parts_.options.snapshot_lease);
        while (const std::optional<ship_snapshot> due = followers_.take_due(parts_.now)) {
            if (!shared_.closing()) start_transfer(*due);
        }
    }

    // Derives the progress of each transfer from the messages that have just been sent.
    void update_progress() {
        for (const outgoing_offer& each : shared_.actions.offers) {
            const snapshot_id id = std::get<snapshot_offer>(each.mail.body).id;
            const kept_snapshots::entry* known = kept().find(id);
            const u64 total = known != nullptr ? known->manifest.meta.bytes : 0;
            shared_.progress.begin({bulk_use::send, each.mail.peer, id, 0, total});
        }
        for (const outgoing_bulk& each : shared_.actions.bulk) {
            const auto* chunk = std::get_if<snapshot_piece>(&each.mail.body);
            if (chunk == nullptr) continue;
            const snapshot_move* tracked = shared_.progress.find(bulk_use::send, each.mail.peer);
            if (tracked == nullptr || tracked->id != chunk->id) continue;
            const kept_snapshots::entry* known = kept().find(chunk->id);
            if (known == nullptr || chunk->digests || chunk->status != errc::ok) continue;
            // Progress is the highest offset, not a sum, because a slow link causes many resends.
            const u64 reached = sender_.bytes_before(each.mail.peer, chunk->section) +
                                chunk->offset + chunk->bytes.size;
            shared_.progress.update(bulk_use::send, std::max(tracked->bytes, reached),
                                    each.mail.peer);
        }
    }

    Parts& parts_;
    snapshot_context<Parts>& shared_;
    sender<typename Parts::store_type> sender_;
    catch_up followers_;
    // The commit index that may_wait_for_save() last saw, and the time by which it must advance.
    index_t last_commit_;
    instant commit_deadline_ = never;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
