#pragma once
// A leader's snapshot becomes the state of the machine. So does one of our own at a start. Included
// by snapshots.hpp alone.
//
//   offer -> conflict policy -> receiver: into the store -> core: still wanted?
//     -> begin_restore -> machine.restore() -> restore_job, step by step -> commit -> restored
//                                   | failed at a start
//                                   |   +-> an older snapshot, the log alone, or the end
//                                   | failed in an install
//                                   +-> the next install; in place the machine is lost

#include <raftkit/node/detail/snapshots.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// ---- into the store ----

template <class Parts>
void snapshot_manager<Parts>::accept(const accept_snapshot& offered) {
    if (closing() && offered.meta.id != receiver_.id())  // the next life gets it
        return parts_.core->accept_failed(offered.meta.id, install_status::busy);
    if (parts_.now < install_again_)
        return parts_.core->accept_failed(offered.meta.id, install_status::busy);
    watches_stable_ = true;
    receiver_.accept(offered, parts_.core->install_floor(), coordinator_.kept(), parts_.now,
                     actions_);
}

template <class Parts>
void snapshot_manager<Parts>::ask_conflict() {
    const snapshot_meta& offered = receiver_.offered();
    const snapshot_move install{bulk_use::receive, receiver_.from(), offered.id, 0, offered.bytes};
    const auto refuse = [&](const char* why) {
        progress_.waits(install, {errc::busy, 0, why});
        receiver_.refuse(actions_);
    };
    // Twice the longest pause between two offers: who is refused now comes again by then.
    const duration patience = parts_.options.heartbeat_interval * 20;
    if (!install_slot_.take(parts_.now, parts_.now + patience))
        return refuse("receiver: installs_max");
    const install_clash clash{coordinator_.saving(), receiver_.id().at};
    // A save that waits for its turn has nothing to lose.
    const clash_verdict verdict =
        save_slot_.waits() ? clash_verdict::cancel_save : parts_.policies.conflict.decide(clash);
    if (coordinator_.install_began(verdict, actions_)) {
        progress_.begin(install);
        receiver_.go(parts_.now, actions_);
    } else {
        install_slot_.give();
        refuse("receiver: the conflict policy");
    }
}

template <class Parts>
void snapshot_manager<Parts>::piece(node_id from, const snapshot_piece& got) {
    if (parts_.core->admits(from, got.term, got.id))
        receiver_.piece(from, got, parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::install_stored(const snapshot_manifest& stored) {
    const snapshot_meta& meta = stored.meta;
    const duration took = progress_.arrived(bulk_use::receive, meta.bytes);
    parts_.notify(snapshot_published{.id = meta.id,
                                     .origin = snapshot_origin::installed,
                                     .bytes = meta.bytes,
                                     .took = took,
                                     .bytes_stored = stored_bytes(stored)});
    install_pause_ = {};
    coordinator_.install_stored(stored, parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::report_received& what) {
    if (what.published) install_stored(what.manifest);
    receiver_.received(parts_.core->snapshot_received(what.manifest.meta), actions_);
}

template <class Parts>
void snapshot_manager<Parts>::on(order::report_accept_failed& what) {
    const bool damaged = what.status == install_status::corrupt;
    const bool unreadable = what.status == install_status::restore_failed;
    if (damaged || unreadable || what.why) {
        const error why{damaged ? errc::corrupt : errc::restore_failed, 0, "receiver"};
        const snapshot_move* one = progress_.find(bulk_use::receive);
        snapshot_failed failure{.use = unreadable ? bulk_use::restore : bulk_use::receive,
                                .at = what.id.at,
                                .why = what.why ? what.why : why,
                                .peer = receiver_.from()};
        if (one != nullptr && one->id == what.id) {
            failure.bytes = one->bytes;
            failure.bytes_total = one->bytes_total;
        }
        parts_.notify(failure);
    }
    if (what.why.code == errc::no_space) {
        const node_options& numbers = parts_.options;
        install_pause_ = std::clamp(install_pause_ * 2, numbers.snapshot_backoff_min,
                                    std::max(numbers.snapshot_backoff_min, seconds(30)));
        install_again_ = parts_.now + install_pause_;
    }
    parts_.core->accept_failed(what.id, what.status);
}

template <class Parts>
void snapshot_manager<Parts>::install_ended(bool installed) {
    progress_.end(bulk_use::receive);
    if (!installing()) install_slot_.give();  // else another one takes its place
    if (installed) save_anew_ = false;        // this one replaces a corrupt one as well
    coordinator_.install_ended(installed, parts_.now, actions_);
}

template <class Parts>
void snapshot_manager<Parts>::stable_reached(index_t stable) {
    if (install_.phase() == install_phase::committed && stable >= receiver_.id().at.index) {
        receiver_.answered(receiver_.id(), install_status::installed, actions_);
    }
    receiver_.log_reached(stable, actions_);
    if (settle_first_ && !opening_ && stable >= settle_first_->at.index) {
        actions_.add(order::settle_snapshot{*std::exchange(settle_first_, std::nullopt)});
    }
}

// ---- into the machine ----

template <class Parts>
void snapshot_manager<Parts>::on(order::start_restore& what) {
    if (!in_place()) return begin_restore(what.meta);
    // There is no way back from the first chunk: first nothing more is applied or captured, and the
    // core says that the snapshot is still wanted.
    install_.enter(install_phase::gated);
    parts_.core->snapshot_filled(what.meta.id);
}

// The core wants the machine's state replaced now.
template <class Parts>
void snapshot_manager<Parts>::past_gate() {
    if (install_.phase() != install_phase::gated) return commit_restore();
    install_.enter(install_phase::overwriting);
    begin_restore(receiver_.offered());
}

template <class Parts>
void snapshot_manager<Parts>::begin_restore(const snapshot_meta& of) {
    if (restoring_.runs()) {  // one that nobody wants: restore_gone() comes back to this one
        RAFTKIT_ASSERT(restoring_.phase() == restore_phase::unwanted ||
                       restoring_.phase() == restore_phase::ending);
        return;
    }
    restoring_.enter(restore_phase::asked);
    restoring_.of = of;
    restoring_.began = parts_.now;
    progress_.begin({bulk_use::restore, {}, of.id, 0, of.bytes});
    parts_.queue.begin_restore(restoring_.of);
}

template <class Parts>
void snapshot_manager<Parts>::restore_begun(progress_t& moved) {
    const bool wanted = restoring_.phase() == restore_phase::asked;
    if (wanted && moved.replacement) {
        restoring_.enter(restore_phase::writing);
        restore_job_.emplace(parts_.snapshots, restoring_.of.id, std::move(*moved.replacement),
                             parts_.options.for_snapshots(), parts_.port());
        return start(*restore_job_);
    }
    restoring_.enter(restore_phase::none);
    progress_.end(bulk_use::restore);
    if (!wanted) return restore_gone();
    if (!opening_) return restore_failed(moved.restore_failed);
    open_failure_ = moved.restore_failed;
}

template <class Parts>
void snapshot_manager<Parts>::restore_stepped() {
    if (restore_job_->done) {
        const error how = restore_job_->status;
        const std::string file = restore_job_->failed_in();
        const snapshot_meta of = restoring_.of;
        const bool failed = restoring_.phase() == restore_phase::writing;
        RAFTKIT_ASSERT(!failed || how);
        restoring_.enter(restore_phase::none);
        restore_job_.reset();
        progress_.end(bulk_use::restore);
        if (!failed) return restore_gone();
        return opening_ ? open_restore_failed(of, how, file) : restore_failed(how, file);
    }
    if (const snapshot_move* one = progress_.find(bulk_use::restore))
        progress_.note(bulk_use::restore, one->bytes + restore_job_->bytes);
    if (restoring_.phase() == restore_phase::ending || !restore_job_->filled())
        return run(*restore_job_);
    if (opening_) return commit_restore();
    receiver_.restore_ended({}, actions_);
    if (in_place()) commit_restore();  // it has passed the gate
}

template <class Parts>
void snapshot_manager<Parts>::on(order::report_filled& what) {
    parts_.core->snapshot_filled(what.id);
}

template <class Parts>
void snapshot_manager<Parts>::commit_restore() {
    if (restoring_.phase() != restore_phase::writing || restore_job_->running) return;
    if (!restore_job_->filled()) return;
    restoring_.enter(restore_phase::committing);
    restoring_.accepted = parts_.core->accepted();
    RAFTKIT_ASSERT(restoring_.accepted || parts_.core->status().stopped);
    parts_.queue.commit(restore_job_->writer(), restoring_.of.id.at.index);
}

// The machine's state is the snapshot's. What the jobs held dies on the work executor.
template <class Parts>
void snapshot_manager<Parts>::restored(duration pause) {
    const snapshot_id id = restoring_.of.id;
    const u64 bytes = restoring_.of.bytes;
    restoring_.enter(restore_phase::ending);
    machine_lost_ = {};
    snapshot_bytes_ = bytes;
    const duration took = parts_.now - restoring_.began;
    cost_.restored(id.at.index, bytes, took);
    if (restoring_.accepted) parts_.core->snapshot_restored(*restoring_.accepted);
    coordinator_.applied(id.at.index);
    progress_.arrived(bulk_use::restore, bytes);
    parts_.notify(snapshot_restored{id, bytes, took, pause});
    if (opening_) {
        opening_ = false;
    } else {
        coordinator_.install_committed();
        receiver_.committed(id);
    }
    start(*restore_job_);
}

// The writer is dropped on the executor; one that is being made is dropped when it is there.
template <class Parts>
void snapshot_manager<Parts>::cancel_restore() {
    if (restoring_.phase() == restore_phase::asked) restoring_.enter(restore_phase::unwanted);
    if (restoring_.phase() != restore_phase::writing) return;
    restoring_.enter(restore_phase::ending);
    restore_job_->cancel();
    paced_.expedite(&*restore_job_);
    // While it runs, what it has reached belongs to the work thread.
    if (!restore_job_->running && restore_job_->filled()) start(*restore_job_);
}

// The install that waited for it has its turn.
template <class Parts>
void snapshot_manager<Parts>::restore_gone() {
    if (install_.restoring()) begin_restore(receiver_.offered());
}

// The leader is notified, and offers it again, or another one. A machine that was overwritten waits
// for that: until then nobody applies, captures or reads.
template <class Parts>
void snapshot_manager<Parts>::restore_failed(error how, std::string file) {
    if (in_place()) {
        machine_lost_ = how;
        parts_.queue.lose();
    }
    receiver_.restore_ended(how, actions_, std::move(file));
}

// ---- at a start ----

template <class Parts>
void snapshot_manager<Parts>::restore_at_open(const snapshot_meta& of) {
    opening_ = true;
    begin_restore(of);
    execute();
}

// Damage is passed over if an older snapshot and the log after it, or the whole log, say the same.
// What the disk refused to read is no damage: the next start may be luckier.
template <class Parts>
void snapshot_manager<Parts>::open_restore_failed(const snapshot_meta& of, error why,
                                                  const std::string& file) {
    parts_.notify(snapshot_failed{bulk_use::restore, of.id.at, why});
    // An older snapshot that shares the corrupt part of a chain has been quarantined with it.
    const bool quarantined = why.code == errc::not_found && skipped_corruption_;
    if (why.code != errc::corrupt && !quarantined) {
        open_failure_ = why;
        return;
    }
    const damage found = quarantined ? *skipped_corruption_ : damage_in(of.id, why, file);
    if (!fall_back(of.id)) {
        open_failure_ = quarantined ? error{errc::corrupt, 0, found.where, found.offset} : why;
        open_damage_ = found;
        unreadable_ = of.id;
        return;
    }
    if (settle_first_ == of.id) settle_first_.reset();
    if (quarantined) return;
    skipped_corruption_ = found;
    parts_.notify(damage_found{found, damage_verdict::refuse});
    actions_.add(order::quarantine_snapshot{of.id});
}

template <class Parts>
bool snapshot_manager<Parts>::fall_back(snapshot_id from) {
    const detail::readable_check check_readable = detail::readable_check_of(parts_.machine);
    for (const kept_snapshots::entry& each : coordinator_.kept().entries()) {
        const snapshot_meta& older_one = each.manifest.meta;
        if (!older(older_one.id, from) || check_readable(each.manifest)) continue;
        if (!parts_.core->restore_instead(&older_one)) continue;
        begin_restore(older_one);
        return true;
    }
    // A machine that has state of its own begins nowhere.
    if (detail::is_durable(parts_.machine) || in_place()) return false;
    if (!parts_.core->restore_instead(nullptr)) return false;
    opening_ = false;
    return true;
}

template <class Parts>
void snapshot_manager<Parts>::wait_for_install() {
    opening_ = false;
    open_failure_ = {};
    open_damage_.reset();
    if (settle_first_ == unreadable_) settle_first_.reset();
    actions_.add(order::quarantine_snapshot{unreadable_});
    execute();
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
