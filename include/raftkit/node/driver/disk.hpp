#pragma once
// The node and its log's disk: what the core wants stored, when the turn waits for it, and what the
// storage then says. Included by driver.hpp alone.

#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
void driver<Parts>::do_disk(effects& what) noexcept {
    if (what.has & effects::persisting) {
        persist_batch batch = what.persist;
        batch.id.value += opening_ticket_.value;
        if (batch.peers != nullptr) directories_.update(*batch.peers, parts_.core->members());
        if (batch.peers != nullptr && !stops_behind_ && superseded(*batch.peers))
            stops_behind_ = batch.id;
        if (returns_ && !returns_behind_ && batch.peers != nullptr) {
            batch.incarnation = parts_.self.incarnation | core::return_mark;
            returns_behind_ = batch.id;
        }
        const bool leads = parts_.core->leads();
        for (const run_view& each : batch.append) {
            parts_.appended_entries += each.count;
            parts_.appended_bytes += each.bytes;
            parts_.appended_at = parts_.now;
            // A leader replaces nothing in its own log.
            if (!leads) pending_.stored(each.first, each.term, each.last());
        }
        persisted done = parts_.storage.persist(batch);
        if (done.upto > persisted_reported_ || done.status) on(done);
    }
    if (what.has & effects::loading) {
        for (load_request each : what.load) parts_.storage.load(each);
    }
    if ((what.has & effects::rarely) && what.rare.compact) {
        parts_.storage.compact(*what.rare.compact);
        parts_.notify(compacted{what.rare.compact->at.index.next()});
    }
    constexpr u32 for_disk = effects::persisting | effects::loading | effects::rarely;
    if ((what.has & for_disk) == 0) return;
    disk_waits_ = flush_waits() && parts_.core->leads();
    if (!disk_waits_) flush_disk();
}

template <class Parts>
bool driver<Parts>::flush_waits() const noexcept {
    if constexpr (requires { parts_.storage.flush_waits(); }) return parts_.storage.flush_waits();
    return false;
}

// A leader waits for its disk in its own thread after what the turn decided, as far as it was
// applied: its clients would wait with it. A follower waits at once: its leader waits for the
// answer. True if it caused more.
template <class Parts>
bool driver<Parts>::wait_for_disk() noexcept {
    disk_waits_ = false;
    if (before_wait_ != nullptr) before_wait_(before_wait_with_);
    flush_disk();
    return parts_.core && parts_.core->has_effects();
}

// A storage that gathers a turn's batches into one group begins it now.
template <class Parts>
void driver<Parts>::flush_disk() noexcept {
    if constexpr (requires { parts_.storage.flush(); }) {
        if (!parts_.storage_open) return;
        persisted done = parts_.storage.flush();
        // A compaction has no ticket: it shows by what the log then holds.
        const bool resized = done.log_bytes != 0 && done.log_bytes != parts_.log_bytes;
        if (done.upto > persisted_reported_ || done.status || resized) on(done);
    }
}

// A log reports the room that is left by all that it was given. What was taken since needs some:
// else many entries of one turn would pass where there is room for one, and the log would fail.
template <class Parts>
bool driver<Parts>::has_room_for(u64 bytes) const noexcept {
    if constexpr (requires { parts_.storage.ready_for(bytes); }) {
        if (parts_.storage.ready_for(taken_bytes_ + bytes)) return true;
        snapshots_->log_refused(bytes);
        return false;
    }
    return true;
}

// Small entries for which a full log takes some of what is kept for votes. Without the first one of
// a new leader nobody serves, not even reads. And between a state that comes through the log and
// its end nobody saves, so that the log gets no room before it has that end.
template <class Parts>
bool driver<Parts>::spends_reserve(const append_request& order) const noexcept {
    if (order.previous.index > parts_.core->status().last) return false;
    const entry_view first = *order.entries.begin();
    return first.kind == entry_kind::barrier ||
           (snapshots_->saves().replacing() && first.kind == entry_kind::replacement &&
            first.body.size() <= replacement_header_bytes);
}

// Nor does it if the others can't store what stands before that entry. It never ends then, while we
// lead: the next leader's first entry does it.
template <class Parts>
void driver<Parts>::make_way() noexcept {
    const core::status& now = parts_.core->status();
    const bool waits = parts_.core->leads() && now.commit < now.last &&
                       background_.replacement.idle() && snapshots_->saves().replacing();
    if (!waits || stuck_at_ != now.commit) {
        stuck_at_ = waits ? now.commit : index_t{};
        stuck_since_ = parts_.now;
    } else if (parts_.now - stuck_since_ >= parts_.options.election_timeout_max) {
        stuck_since_ = parts_.now;
        parts_.core->give_way();
    }
}

template <class Parts>
void driver<Parts>::on(persisted& done) noexcept {
    if (done.log_bytes != 0) parts_.log_bytes = done.log_bytes;
    parts_.notify(
        log_persisted{done.upto, done.log_bytes, done.write, done.sync, done.status, done.compact});
    if constexpr (Parts::tells_throttle) {
        const duration took = done.write + done.sync;
        if (done.upto > persisted_reported_ && took > duration{})  // and not reported already
            parts_.policies.throttle.log_synced(took, parts_.now);
    }
    persisted_reported_ = std::max(persisted_reported_, done.upto);
    if (!opening_durable_ && done.upto >= opening_ticket_) {
        opening_durable_ = true;
        start_core();
    }
    if (parts_.core && done.upto > opening_ticket_) {
        parts_.core->persisted({done.upto.value - opening_ticket_.value});
        if (snapshots_->watches_stable()) snapshots_->stable_reached(parts_.core->status().stable);
    }
    if (returns_behind_ && done.upto >= returns_behind_) announce_return();
    if (done.status) fail(done.status);
    if (stops_behind_ && done.upto >= stops_behind_) fail(superseded(parts_.core->peers()));
}

template <class Parts>
void driver<Parts>::on(loaded& read) noexcept {
    if (!background_.loaded(read) && parts_.core)
        parts_.core->loaded(read.id, read.status, read.entries);
    read.entries.clear();
    if (read.status.code == errc::corrupt || read.status.code == errc::io)
        background_.log_scrub.at_once();
    // Its own log can't be read on: the core has stopped, and its node must stop with it.
    if (read.status && parts_.core && parts_.core->status().stopped) fail(read.status);
}

RAFTKIT_NAMESPACE_END
