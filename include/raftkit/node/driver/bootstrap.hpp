#pragma once
// What a new node begins with: a list of members, the state of another cluster, or nothing.
// Included by driver.hpp alone.
//
//   bootstrap_from: lock, recover, list -> blank? -> snapshot published, its marker `installing` on
//   open:                                            -> log after it, durable -> core -> settled
//
// A crash in between is finished by the next open(): a marked import above a log that never began.

#include <raftkit/node/driver.hpp>
#include <raftkit/snapshot/copy.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
error driver<Parts>::look() {
    result<detail::on_disk> found = startup_.look(begins_from_);
    if (!found) return found.why();
    gathered_ = std::move(*found);
    return {};
}

// Nobody may go on as if nothing had been asked for: what fails here, open() says again.
template <class Parts>
template <class Reader>
result<bool> driver<Parts>::bootstrap_from(Reader& snapshot) {
    const error no_list{errc::invalid_option, 0, "bootstrap: needed by bootstrap_from()"};
    if (parts_.storage_open) return error{errc::busy, 0, "bootstrap_from: once, before open()"};
    begins_from_ = snapshot.manifest().meta.digest;
    bootstrap_failed_ = parts_.options.bootstrap ? look() : no_list;
    if (bootstrap_failed_) return bootstrap_failed_;
    return begin_with(snapshot);
}

template <class Parts>
template <class Reader>
result<bool> driver<Parts>::begin_with(Reader& snapshot) {
    if (gathered_->has_state() || core::asks_to_return(parts_.self.incarnation)) return false;
    bootstrap_failed_ = import(snapshot);
    if (bootstrap_failed_) return bootstrap_failed_;
    return true;
}

// A directory without an identity is new: its cluster's id is made of the snapshot. One that has an
// identity may also be what a first start left that was cut off.
template <class Parts>
template <class Opens>
result<bool> driver<Parts>::bootstrap_if_new(Opens& opens) {
    if constexpr (requires { parts_.storage.stored_identity(); }) {
        const bool asks = !parts_.storage_open && parts_.options.bootstrap.has_value();
        if (asks && parts_.storage.stored_identity().why().code != errc::not_found) {
            bootstrap_failed_ = look();
            if (bootstrap_failed_) return bootstrap_failed_;
            if (gathered_->has_state()) return false;
        }
    }
    auto snapshot = opens();
    if (snapshot) return gathered_ ? begin_with(*snapshot) : bootstrap_from(*snapshot);
    bootstrap_failed_ = snapshot.why();
    return bootstrap_failed_;
}

template <class Parts>
template <class Reader>
error driver<Parts>::import(Reader& snapshot) {
    snapshot_manifest wanted = to_import(snapshot.manifest());
    wanted.meta.members = *parts_.options.bootstrap;
    wanted.meta.installing = true;
    auto into = parts_.snapshots.create(wanted);
    if (!into) return into.why();
    if (auto made = copy_snapshot(snapshot, std::move(*into)); !made) return made.why();
    auto listing = parts_.snapshots.list();
    if (!listing) return listing.why();
    gathered_->listing = std::move(*listing);
    return {};
}

// The log of a cluster that begins with a state begins after it.
template <class Parts>
void driver<Parts>::begin_behind_import(detail::on_disk& found) {
    if (!never_used(found.log) || found.listing.empty()) return;
    const snapshot_meta& state = found.listing.front().meta;
    if (!state.installing || state.origin != snapshot_origin::imported) return;
    found.log.hard.term = std::max(found.log.hard.term, state.id.at.term);
    found.log.base = {state.id.at, state.members};
    found.log.last = state.id.at;
    begins_behind_import_ = true;
}

// Before the first message the bootstrap list becomes the log's base: from here on nobody reads it
// again. Who has none remembers that, until it is given one. The core starts when that is durable.
template <class Parts>
void driver<Parts>::begin_anew() {
    core::recovered& seen = *recovered_;
    // A repair may leave the log empty, but that does not make an added member a founder (M2).
    const bool repaired = seen.fence.has_value();
    const bool has_list = begins_behind_import_ || (parts_.options.bootstrap.has_value() &&
                                                    !core::asks_to_return(parts_.self.incarnation));
    const bool newcomer = !has_list || (repaired && seen.peers.newcomer);
    const bool listed = begins_behind_import_ || !newcomer;
    began_with_list_ = listed && !repaired;
    if (began_with_list_) level_.founds_cluster();
    persist_batch book, list;
    book.peers = &seen.peers;
    list.reset = &seen.base;
    if (begins_behind_import_) list.hard = &seen.hard;
    if (seen.peers.newcomer != newcomer) book.id = {++opening_ticket_.value};
    if (listed) list.id = {++opening_ticket_.value};
    seen.peers.newcomer = newcomer;
    if (listed && !begins_behind_import_) seen.base = {{}, *parts_.options.bootstrap};
    opening_durable_ = !opening_ticket_;
    for (const persist_batch* each : {&book, &list}) {
        if (!each->id) continue;
        event done(parts_.storage.persist(*each));
        handle(done);
    }
}

// A peer knows this node's id by another directory (node/README.md, rules M7 and M8). A node that
// asks to return first drops its bootstrap list durably; after a crash between the two steps, the
// next rejection repeats them.
template <class Parts>
void driver<Parts>::on_directory_refused(node_id peer) noexcept {
    steward_.refused_by(peer);
    if (!parts_.core || returns_ || core::asks_to_return(parts_.self.incarnation)) return;
    const bool heals = may_return && parts_.options.first_start == start_rule::returns;
    const bool apart = founded_apart_from(peer);
    if (!heals && !apart) return;
    if (parts_.core->forget_first_list()) {
        returns_ = heals;
    } else if (apart && parts_.core->peers().joined) {
        parts_.core->mark_superseded(peer);
    }
}

// A cluster that has named only the members of its bootstrap list cannot have told `peer` about any
// directory. A peer inside the list proves nothing: it may itself be wiped, and have met a node
// that was started on an empty disk by mistake. Version 0.2 left a directory that was added again
// looking like a founder, so `joined` needs further proof: the log, or else the options.
template <class Parts>
bool driver<Parts>::founded_apart_from(node_id peer) const noexcept {
    const configuration* list = parts_.core->stored_bootstrap_list();
    const std::optional<configuration>& given = first_options_.bootstrap;
    if (list == nullptr && given && (began_with_list_ || given->members.size() == 1))
        list = &*given;
    if (list == nullptr || parts_.core->peers().newcomer || !peer || list->find(peer) != nullptr)
        return false;
    return !detail::some_of(parts_.core->members().members, [&](const member& each) {
        return each.incarnation != 0 && list->find(each.id) == nullptr;
    });
}

template <class Parts>
error driver<Parts>::superseded(const peer_book& book) const noexcept {
    const u64 reported_by = book.find(parts_.self.self);
    if (reported_by == 0) return {};
    return {errc::foreign, 0, "node.identity: superseded", reported_by};
}

template <class Parts>
void driver<Parts>::announce_return() noexcept {
    returns_ = false;
    returns_behind_ = {};
    parts_.self.incarnation |= core::return_mark;
    parts_.core->set_incarnation(parts_.self.incarnation);
    if constexpr (may_return) {
        if (transport_open_) parts_.transport.begin_again(parts_.self.incarnation);
    }
    parts_.notify(core::member_cared{core::care_step::asks_to_return, parts_.self.self});
}

RAFTKIT_NAMESPACE_END
