#pragma once
// InstallSnapshot and log compaction (Raft §7). The core decides when a snapshot may replace the
// state and when the log may shrink. The node transfers and stores the chunks.

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

template <class Unused>
inline void basic_consensus<Unused>::snapshot_effects(snapshot_effect what) noexcept {
    out().rare.snapshots.push_back(std::move(what));
    out().has |= effects::rarely;
    touch();
}

template <class Unused>
inline void basic_consensus<Unused>::answer_offer(install_status status, snapshot_id id,
                                                  index_t match, node_id to) noexcept {
    if (!to || to == who_.self || !may_acknowledge()) return;
    snapshot_done done;
    done.term = gate_.term();
    done.id = id;
    done.status = status;
    done.match = match;
    done.steps = snapshots_.install().steps;
    send_when_durable(to, done);
    touch();
}

// A snapshot at or below the commit index could move the state machine backwards. A state machine
// that has lost its state accepts any snapshot from which the log continues.
template <class Unused>
inline index_t basic_consensus<Unused>::install_floor() const noexcept {
    if (!snapshots_.needs_install()) return commit_;
    return std::max(log_.base().index, snapshots_.discarded_at()).previous();
}

// Handles InstallSnapshot (Raft §7). The host fetches the chunks if the offer is accepted.
template <class Unused>
inline void basic_consensus<Unused>::handle_install_snapshot(node_id from,
                                                             const snapshot_offer& offer) noexcept {
    if (offer.term < gate_.term()) {
        append_reply stale;
        stale.term = gate_.term();
        return send_when_durable(from, stale);
    }
    if (!follow(from, offer.term)) return;
    result<snapshot_meta> meta = decode_snapshot_meta(offer.meta.bytes());
    if (!meta || meta->id != offer.id || meta->id.at.term > gate_.term() ||
        meta->members.members.empty()) {
        return reject();
    }
    // A snapshot must not contradict a committed entry.
    const index_t at = offer.id.at.index;
    const bool known = at >= log_.base().index && at <= commit_;
    if (known && log_.term_at(at) != offer.id.at.term) return reject();
    consider_offer(
        {from, offer.term, std::move(*meta), offer.manifest.keep(), offer.first, offer.credit});
}

template <class Unused>
inline void basic_consensus<Unused>::consider_offer(accept_snapshot offer) noexcept {
    const snapshot_id id = offer.meta.id;
    const node_id from = offer.from;
    const index_t durable = durable_commit();
    if (id.at.index <= std::min(install_floor(), durable)) {
        return answer_offer(install_status::already_have, id, durable, from);
    }
    // This reply makes the leader keep the snapshot, and the log after it, until the install ends.
    if (!snapshots_.may_fetch(id)) return answer_offer(install_status::installing, id, {}, from);
    // A stored snapshot with a higher term than the hard state would look like corruption.
    if (!gate_.term_and_vote_are_durable()) return snapshots_.defer_offer(std::move(offer));
    snapshots_.begin_fetch(offer.meta, from);
    snapshot_effects(std::move(offer));
}

// Reconsiders an offer that was waiting for the disk, unless its sender no longer leads.
template <class Unused>
inline void basic_consensus<Unused>::resume_deferred_offer() noexcept {
    reconsider_offer(snapshots_.take_deferred_offer());
}

template <class Unused>
inline void basic_consensus<Unused>::reconsider_offer(accept_snapshot offer) noexcept {
    if (!running()) return;
    if (offer.term == gate_.term() && offer.from == leader()) consider_offer(std::move(offer));
}

// Handles the reply to InstallSnapshot.
template <class Unused>
inline void basic_consensus<Unused>::handle_install_snapshot_reply(
    node_id from, const snapshot_done& done) noexcept {
    if (done.term > gate_.term()) return become_follower(done.term, {});
    if (leading() == nullptr || done.term < gate_.term()) return;
    progress* each = peer(from);
    if (each == nullptr) return reject();
    each->heard_at = now_;
    const bool good =
        done.status == install_status::installed || done.status == install_status::already_have;
    if (good) {
        if (done.match > log_.last_index()) return reject();
        const bool rose = each->accept(done.match);
        if (each->shipment() != nullptr) {
            cancel_shipment(*each);
            each->shipped();
            touch();
        }
        if (rose) try_commit();
        advance_transfer();
        return;
    }
    // A failure never raises the match index. `installing` and `busy` let the transfer continue.
    if (done.status == install_status::installing || done.status == install_status::busy) return;
    cancel_shipment(*each);
}

template <class Unused>
inline void basic_consensus<Unused>::ship_ended(node_id to, snapshot_id, errc) noexcept {
    progress* each = peer(to);
    if (each == nullptr || !running()) return;
    if (snapshotting* shipment = each->shipment()) shipment->shipping = false;
    touch();
}

template <class Unused>
inline bool basic_consensus<Unused>::admits(node_id from, term_t term, snapshot_id) const noexcept {
    if (!running() || term != gate_.term()) return false;
    if (const leader_state* office = leading()) {
        for (const progress& each : office->peers) {
            if (each.id == from) return true;
        }
        return false;
    }
    return snapshots_.install().step == install_step::fetching &&
           (from == leader() || members_.latest().find(from) != nullptr);
}

template <class Unused>
inline bool basic_consensus<Unused>::lets_fetch(node_id from, term_t term) const noexcept {
    return running() && term == gate_.term() && members_.latest().find(from) != nullptr;
}

// A snapshot stores the configuration at its own index, never the latest one.
template <class Unused>
inline result<snapshot_basis> basic_consensus<Unused>::basis_at(index_t at) const noexcept {
    if (at > apply_.applied() || at > stable_.stable() || snapshots_.needs_install())
        return error{errc::not_applied, 0, "core.basis_at", at.value};
    if (at < log_.base().index) return error{errc::compacted, 0, "core.basis_at", at.value};
    // A node that was added knows no configuration before the first membership entry, and no node
    // could start from a snapshot without one.
    const configuration& members = members_.at(at);
    if (members.members.empty()) return error{errc::not_member, 0, "core.basis_at", at.value};
    return snapshot_basis{{at, log_.term_at(at)}, members};
}

template <class Unused>
inline void basic_consensus<Unused>::snapshot_published(const snapshot_meta& meta) noexcept {
    snapshots_.on_published(meta);
    touch();
}

// Reports the failure of an install to the leader.
template <class Unused>
inline void basic_consensus<Unused>::accept_failed(snapshot_id id, install_status status) noexcept {
    if (!running()) return;
    if (snapshots_.install().step == install_step::idle) return;
    const bool ours = snapshots_.install().is(id);
    if (ours && snapshots_.install().step == install_step::resetting) return;
    answer_offer(status, id, {}, snapshots_.install().from);
    if (!ours || status == install_status::installing) return;
    snapshots_.fail_install();
}

// The commit index may have passed the snapshot during the transfer.
template <class Unused>
inline bool basic_consensus<Unused>::snapshot_received(const snapshot_meta& meta) noexcept {
    touch();
    if (!running() || leads() || !snapshots_.on_stored(meta)) return false;
    if (meta.id.at.index > install_floor()) return true;
    keep_without_restoring();
    return false;
}

template <class Unused>
inline void basic_consensus<Unused>::snapshot_filled(snapshot_id id) noexcept {
    if (!running() || !snapshots_.on_filled(id)) return;
    touch();
    if (snapshots_.may_restore(apply_)) restore_if_still_needed();
}

// Compares the snapshot with the commit index once more, because a restore cannot be cancelled.
template <class Unused>
inline void basic_consensus<Unused>::restore_if_still_needed() noexcept {
    const snapshot_id id = snapshots_.install().meta.id;
    if (id.at.index <= install_floor()) {
        snapshot_effects(cancel_accept{id});
        return keep_without_restoring();
    }
    snapshots_.begin_restore(apply_);
    snapshot_effects(restore_snapshot{id});
}

// Ends an install that has become unnecessary, and keeps its snapshot as an ordinary one.
template <class Unused>
inline void basic_consensus<Unused>::keep_without_restoring() noexcept {
    const snapshot_flow& install = snapshots_.install();
    snapshots_.on_published(install.meta);
    answer_offer(install_status::already_have, install.meta.id, durable_commit(), install.from);
    snapshots_.cancel_install();
}

template <class Unused>
inline std::optional<accepted_install> basic_consensus<Unused>::accepted() const noexcept {
    const snapshot_meta* meta = snapshots_.restoring();
    if (!running() || meta == nullptr) return std::nullopt;
    return accepted_install(meta->id);
}

// Continues from the snapshot's state. The log is kept if it contains the snapshot's last entry,
// and is discarded otherwise (Raft, Figure 13, steps 6 and 7).
template <class Unused>
inline void basic_consensus<Unused>::snapshot_restored(accepted_install what) noexcept {
    const snapshot_id id = what.id();
    if (!running()) return;
    touch();
    const snapshot_meta* meta = snapshots_.restoring();
    if (meta == nullptr || meta->id != id) return;
    if (snapshots_.restores_at_start()) {
        snapshots_.finish_start();
        apply_.restart_after(std::max(apply_.applied(), id.at.index));
        commit_ = std::max(commit_, std::min(id.at.index, log_.last_index()));
        campaign_early_if_starting();
        return;
    }
    const bool keeps = log_.terms().contains(id.at);
    if (!keeps) {
        reset_log_to(*meta);
        forget_removed();
        members_in_force();
    }
    apply_.restart_after(id.at.index);
    commit_ = std::max(commit_, id.at.index);
    reply_.on_match(id.at.index);
    forget_removed();
    answer_offer(install_status::installed, id, id.at.index, snapshots_.install().from);
    snapshots_.finish_restore(keeps ? ticket{} : stable_.upcoming());
}

template <class Unused>
inline bool basic_consensus<Unused>::restore_instead(const snapshot_meta* older) noexcept {
    if (!running() || !snapshots_.restores_at_start() || stable_.reset_open()) return false;
    // The log must contain the snapshot's last entry, with the same term.
    const bool goes_on =
        older == nullptr ? !log_.base().index : log_.terms().contains(older->id.at);
    if (!goes_on) return false;
    touch();
    if (older != nullptr) {
        snapshots_.start_from(*older);
    } else {
        snapshots_.start_from_log();
        campaign_early_if_starting();
    }
    return true;
}

template <class Unused>
inline bool basic_consensus<Unused>::wait_for_install() noexcept {
    if (!running() || !snapshots_.restores_at_start() || stable_.reset_open()) return false;
    snapshots_.start_without_state();
    touch();
    return true;
}

template <class Unused>
inline bool basic_consensus<Unused>::discard_state() noexcept {
    if (!running() || snapshots_.blocks_apply() || leads() || !leader()) return false;
    const about* source = programs_ != nullptr ? programs_->running_at(leader()) : nullptr;
    if (source != nullptr && (source->traits == detail::witness_traits || source->has_diverged))
        return false;
    snapshots_.discard_state(apply_.released());
    touch();
    return true;
}

template <class Unused>
inline void basic_consensus<Unused>::reset_log_to(const snapshot_meta& meta) noexcept {
    log_.reset(meta.id.at, stable_.issued());
    if (directories_.forget_namesakes(members_.latest(), meta.members)) book_changed();
    members_.reset(meta.members);
    if (directories_.forget_unnamed_learners(members_.latest(), who_.self)) book_changed();
    stable_.reset();
    gate_.on_log_reset();
    persist_cursor_ = {meta.id.at.index.next(), 0, 0, 0};
    touch();
}

// Discards the entries below `keep_from`, but only those that a durable snapshot covers and that
// are applied and durable on this node.
template <class Unused>
inline void basic_consensus<Unused>::compact_to(index_t keep_from) noexcept {
    if (!running() || !snapshots_.newest() || stable_.reset_open()) return;
    index_t to = std::min(keep_from.previous(), snapshots_.newest_at().index);
    to = std::min({to, apply_.applied(), stable_.stable()});
    if (to <= log_.base().index) return;
    move_base(to);
}

template <class Unused>
inline void basic_consensus<Unused>::compact_behind_machine(index_t keep_from) noexcept {
    // The state machine's report does not hold for a state that is being replaced.
    if (!running() || stable_.reset_open() || snapshots_.blocks_apply()) return;
    const index_t to = std::min({keep_from.previous(), apply_.applied(), stable_.stable()});
    // A base needs a configuration. An added node has none before the first membership entry.
    if (to <= log_.base().index || members_.at(to).members.empty()) return;
    snapshots_.set_machine_base(to);
    move_base(to);
}

template <class Unused>
inline void basic_consensus<Unused>::move_base(index_t to) noexcept {
    const log_base base{{to, log_.term_at(to)}, members_.at(to)};
    members_.compact(to);
    log_.compact(to);
    out().rare.compact = base;
    out().has |= effects::rarely;
    touch();
}

}  // namespace core

RAFTKIT_NAMESPACE_END
