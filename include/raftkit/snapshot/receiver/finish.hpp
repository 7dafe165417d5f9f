#pragma once
// What becomes of an install that is stored, and how any of them ends. Included by receiver.hpp
// alone.

#include <raftkit/snapshot/receiver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
void receiver<Store>::decide(bool published, snapshot_actions& out) {
    install_->enter(phase_t::deciding);
    slots_.clear();
    held_.clear();
    job_.reset();  // its writer and reader are gone since its last step
    pins_->opened(id());
    out.add(order::report_received{manifest_, published});
}

template <class Store>
void receiver<Store>::received(bool restore, snapshot_actions& out) {
    if (phase() != phase_t::deciding) return;  // the core cancelled while it decided
    if (restore) {
        install_->enter(phase_t::restoring);
        return out.add(order::start_restore{manifest_.meta});
    }
    unsettled_.push_back(id());  // an ordinary snapshot from now on
    close(false, out);
}

template <class Store>
void receiver<Store>::restore_ended(error status, snapshot_actions& out, std::string file) {
    if (!install_->restoring()) return;
    if (!status) {
        install_->enter(phase_t::filled);
        return out.add(order::report_filled{id()});
    }
    if (status.code == errc::corrupt)
        out.add(order::quarantine_snapshot{id(), damage_in(id(), status, std::move(file))});
    fail(install_status::restore_failed, out, status);
}

template <class Store>
void receiver<Store>::committed(snapshot_id done) noexcept {
    RAFTKIT_ASSERT(phase() == phase_t::filled && done == id());
    install_->enter(phase_t::committed);
}

template <class Store>
void receiver<Store>::answered(snapshot_id done, install_status status, snapshot_actions& out) {
    if (phase() != phase_t::committed || done != id() || status != install_status::installed)
        return;
    unsettled_.push_back(done);
    close(true, out);
}

// ---- ending ----

// cancel_accept. Requires: not past commit(); the core does not cancel there. Stored and below the
// commit index it is as good as one of ours, and stays; otherwise it goes: unmarked it would look
// like a log that lost its end. In a node that closes it keeps its marker, and the next start goes
// on with it, as after a crash.
template <class Store>
void receiver<Store>::cancel(snapshot_id gone, index_t commit, snapshot_actions& out,
                             bool closing) {
    // While it is being fetched the core may know the install by the id of an earlier offer.
    const bool named = gone == id() || !install_->stored();
    if (!install_->runs() || !named) return;
    RAFTKIT_ASSERT(phase() != phase_t::committed);
    const bool published = install_->stored();
    if (phase() >= phase_t::restoring) out.add(order::cancel_restore{});
    if (published && gone.at.index <= commit) {
        unsettled_.push_back(gone);
    } else if (published && !closing) {
        out.add(order::remove_snapshot{gone});
    }
    // What the log has passed is not offered again; what a closing node leaves is.
    if (job_ && id().at.index <= commit) job_->forget = true;
    close(false, out);
}

template <class Store>
void receiver<Store>::fail(install_status status, snapshot_actions& out, error why) {
    out.add(order::report_accept_failed{id(), status, why});
    close(false, out);
}

template <class Store>
void receiver<Store>::close(bool installed, snapshot_actions& out) {
    if (install_->stored()) pins_->closed(id());
    if (job_) {
        job_->cancel();
        if constexpr (forgetting_store<Store>) staged_ |= phase() >= phase_t::creating;
        if (phase() >= phase_t::creating && !job_->forget) left_ = id();
        const bool last_step = !job_->running && job_->holds_writer();
        if (job_->running) out.add(order::expedite_job{job_.get()});
        if (last_step) run(job_t::command_t::write, out);
        if (job_->running) retiring_.push_back(std::move(job_));
        job_.reset();
    }
    slots_.clear();
    held_.clear();
    copying_ = {};
    manifest_ = {};
    install_->enter(phase_t::none);
    out.next.install_ended = true;
    out.next.installed |= installed;
}

template <class Store>
void receiver<Store>::log_reached(index_t stable, snapshot_actions& out) {
    const std::size_t settled = unsettled_.erase_if([&](snapshot_id each) {
        if (stable < each.at.index) return false;
        out.add(order::settle_snapshot{each});
        return true;
    });
    // Also where the machine did not need it: the log caught up by itself.
    if (settled != 0) out.next.retention = true;
}

// What is staged costs space, and every day it is less likely to be offered again.
template <class Store>
instant receiver<Store>::forget_at() const noexcept {
    // Not while a cancelled job still holds the writer: what it leaves would stay.
    const bool waits = staged_ && !install_->runs() && retiring_.empty();
    if (waits && space_ran_out_) return moved_at_;
    return waits && options_.snapshot_staging_ttl.ns > 0 ? moved_at_ + options_.snapshot_staging_ttl
                                                         : never;
}

RAFTKIT_NAMESPACE_END
