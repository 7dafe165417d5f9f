#pragma once
// Snapshots as the core sees them: positions, gates and when the log may shrink (Raft §7).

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
    done.term = hard_.term;
    done.id = id;
    done.status = status;
    done.match = match;
    done.steps = flow_.steps;
    send_held(to, now_stamp(), done);
    touch();
}

// At or below it a snapshot brings nothing. For a machine without a state it brings all, if the log
// goes on from it.
template <class Unused>
inline index_t basic_consensus<Unused>::install_floor() const noexcept {
    return flow_.machine_lost ? log_.base().index.previous() : commit_;
}

// Handles InstallSnapshot (Raft §7). The host fetches the chunks if the offer is accepted.
template <class Unused>
inline void basic_consensus<Unused>::handle_install_snapshot(node_id from,
                                                             const snapshot_offer& offer) noexcept {
    if (offer.term < hard_.term) {
        append_reply stale;
        stale.term = hard_.term;
        return send_held(from, now_stamp(), stale);
    }
    if (!follow(from, offer.term)) return;
    result<snapshot_meta> meta = decode_snapshot_meta(offer.meta.bytes());
    if (!meta || meta->id != offer.id || meta->id.at.term > hard_.term ||
        meta->members.members.empty()) {
        return reject();
    }
    // As entries that contradict committed ones (known bug 50).
    const index_t at = offer.id.at.index;
    const bool known = at >= log_.base().index && at <= commit_;
    if (known && log_.term_at(at) != offer.id.at.term) return reject();
    weigh_offer(
        {from, offer.term, std::move(*meta), offer.manifest.keep(), offer.first, offer.credit});
}

template <class Unused>
inline void basic_consensus<Unused>::weigh_offer(accept_snapshot offer) noexcept {
    const snapshot_id id = offer.meta.id;
    const node_id from = offer.from;
    const index_t durable = std::min(commit_, stable_.stable());
    if (id.at.index <= std::min(install_floor(), durable)) {
        return answer_offer(install_status::already_have, id, durable, from);
    }
    if (flow_.step >= install_step::filled && !flow_.is(id)) {
        return answer_offer(install_status::installing, id, {}, from);
    }
    // Its end will be told; meanwhile this keeps it, and the log behind it, at the leader.
    if (flow_.is(id) && flow_.step >= install_step::stored) {
        return answer_offer(install_status::installing, id, {}, from);
    }
    if (opening_restore_) return answer_offer(install_status::installing, id, {}, from);
    if (!hard_is_durable()) {  // the leader's term first; the chunks behind the offer are lost
        offer.credit = 0;
        early_offer_ = std::move(offer);
        return;
    }
    // Which of two offers is fetched is the receiver's business; snapshot_received() tells which
    // one came.
    if (flow_.step == install_step::idle) {
        flow_.meta = offer.meta;
        flow_.step = install_step::fetching;
    }
    flow_.from = from;
    snapshot_effects(std::move(offer));
}

// Its term is durable now, unless there is a newer one.
template <class Unused>
inline void basic_consensus<Unused>::take_early_offer() noexcept {
    accept_snapshot offer = *std::exchange(early_offer_, std::nullopt);
    if (offer.term == hard_.term && offer.from == leader()) weigh_offer(std::move(offer));
}

// Handles the reply to InstallSnapshot.
template <class Unused>
inline void basic_consensus<Unused>::handle_install_snapshot_reply(
    node_id from, const snapshot_done& done) noexcept {
    if (done.term > hard_.term) return become_follower(done.term, {});
    if (leading() == nullptr || done.term < hard_.term) return;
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
    // Refused or failed: a refusal never moves match. `installing` and `busy` leave the shipment as
    // it is.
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
    if (!running() || term != hard_.term) return false;
    if (const leader_state* office = leading()) {
        for (const progress& each : office->peers) {
            if (each.id == from) return true;
        }
        return false;
    }
    return flow_.step == install_step::fetching &&
           (from == leader() || members_.latest().find(from) != nullptr);
}

template <class Unused>
inline bool basic_consensus<Unused>::lets_fetch(node_id from, term_t term) const noexcept {
    return running() && term == hard_.term && members_.latest().find(from) != nullptr;
}

// The configuration at a captured index, never the newest one (known bug 37).
template <class Unused>
inline result<snapshot_basis> basic_consensus<Unused>::basis_at(index_t at) const noexcept {
    if (at > applied_ || at > stable_.stable() || flow_.machine_lost)
        return error{errc::not_applied, 0, "core.basis_at", at.value};
    if (at < log_.base().index) return error{errc::compacted, 0, "core.basis_at", at.value};
    // A node that joined without a list knows none before the first membership entry: such a
    // snapshot would be useless to everybody, itself included.
    const configuration& members = members_.at(at);
    if (members.members.empty()) return error{errc::not_member, 0, "core.basis_at", at.value};
    return snapshot_basis{{at, log_.term_at(at)}, members};
}

template <class Unused>
inline void basic_consensus<Unused>::snapshot_published(const snapshot_meta& meta) noexcept {
    if (!newest_ || older(newest_->id, meta.id)) newest_ = meta;
    touch();
}

// While the machine is being replaced only one that is overwritten in place can fail.
template <class Unused>
inline void basic_consensus<Unused>::accept_failed(snapshot_id id, install_status status) noexcept {
    if (!running()) return;
    if (flow_.step == install_step::idle) return;
    const bool ours = flow_.is(id);
    if (ours && flow_.step == install_step::resetting) return;
    answer_offer(status, id, {}, flow_.from);
    if (!ours || status == install_status::installing) return;
    flow_.machine_lost |= flow_.step == install_step::restoring;
    flow_.close();
}

// (4) The gate, first time: what the commit index passed meanwhile is kept as an ordinary snapshot.
template <class Unused>
inline bool basic_consensus<Unused>::snapshot_received(const snapshot_meta& meta) noexcept {
    touch();
    if (!running()) return false;
    if (flow_.step > install_step::fetching || leads() || opening_restore_) return false;
    flow_.meta = meta;
    if (meta.id.at.index <= install_floor()) {
        if (!newest_ || older(newest_->id, meta.id)) newest_ = meta;
        close_flow_as_kept();
        return false;
    }
    flow_.step = install_step::stored;
    return true;
}

template <class Unused>
inline void basic_consensus<Unused>::snapshot_filled(snapshot_id id) noexcept {
    if (!running() || !flow_.is(id) || flow_.step != install_step::stored) return;
    flow_.step = install_step::filled;
    touch();
    maybe_restore();
}

// (4) again, and (5): no range goes out from here; when all that went out are applied, the point of
// no return.
template <class Unused>
inline void basic_consensus<Unused>::maybe_restore() noexcept {
    if (flow_.step != install_step::filled || applied_ != handed_) return;
    if (flow_.meta.id.at.index <= install_floor()) {
        snapshot_effects(cancel_accept{flow_.meta.id});
        if (!newest_ || older(newest_->id, flow_.meta.id)) newest_ = flow_.meta;
        close_flow_as_kept();
        return;
    }
    flow_.step = install_step::restoring;
    snapshot_effects(restore_snapshot{flow_.meta.id});
}

template <class Unused>
inline void basic_consensus<Unused>::close_flow_as_kept() noexcept {
    answer_offer(install_status::already_have, flow_.meta.id, std::min(commit_, stable_.stable()),
                 flow_.from);
    flow_.close();
}

template <class Unused>
inline std::optional<accepted_install> basic_consensus<Unused>::accepted() const noexcept {
    if (!running()) return std::nullopt;
    if (opening_restore_ && newest_) return accepted_install(newest_->id);
    if (flow_.step != install_step::restoring) return std::nullopt;
    return accepted_install(flow_.meta.id);
}

// The machine now holds the snapshot's state. (6) keep the suffix if the log agrees at its
// position, else reset.
template <class Unused>
inline void basic_consensus<Unused>::snapshot_restored(accepted_install what) noexcept {
    const snapshot_id id = what.id();
    if (!running()) return;
    touch();
    if (opening_restore_) {
        if (!newest_ || newest_->id != id) return;
        opening_restore_ = false;
        applied_ = handed_ = std::max(handed_, id.at.index);
        apply_cursor_ = {handed_.next(), 0, 0, 0};
        commit_ = std::max(commit_, std::min(id.at.index, log_.last_index()));
        campaign_now_if_only_voter();
        return;
    }
    if (!flow_.is(id) || flow_.step != install_step::restoring) return;
    const snapshot_meta meta = flow_.meta;
    newest_ = meta;
    const bool keeps = log_.terms().contains(id.at);
    if (!keeps) {
        reset_log_to(meta);
        forget_removed();
        members_in_force();
    }
    applied_ = handed_ = id.at.index;
    apply_cursor_ = {handed_.next(), 0, 0, 0};
    lent_.clear();
    lent_bytes_ = 0;
    replayed_.clear();
    apply_load_ = {};  // what it asked for is behind us, and may be gone from disk
    commit_ = std::max(commit_, id.at.index);
    verified_ = std::max(verified_, id.at.index);
    flow_.machine_lost = false;
    flow_.step = install_step::resetting;
    flow_.reset_ticket = stable_.upcoming();
    forget_removed();
    answer_offer(install_status::installed, id, id.at.index, flow_.from);
    if (keeps) flow_.close();
}

template <class Unused>
inline bool basic_consensus<Unused>::restore_instead(const snapshot_meta* older) noexcept {
    if (!running() || !opening_restore_ || stable_.reset_open()) return false;
    // The log must have what follows it, and be the one that it was made of (known bug 55).
    const bool goes_on =
        older == nullptr ? !log_.base().index : log_.terms().contains(older->id.at);
    if (!goes_on) return false;
    touch();
    if (older != nullptr) {
        newest_ = *older;
    } else {
        newest_.reset();
        opening_restore_ = false;
        campaign_now_if_only_voter();
    }
    return true;
}

template <class Unused>
inline bool basic_consensus<Unused>::wait_for_install() noexcept {
    if (!running() || !opening_restore_ || stable_.reset_open()) return false;
    newest_.reset();
    opening_restore_ = false;
    flow_.machine_lost = true;
    touch();
    return true;
}

template <class Unused>
inline void basic_consensus<Unused>::reset_log_to(const snapshot_meta& meta) noexcept {
    log_.reset(meta.id.at, stable_.issued());
    forget_namesakes(members_.latest(), meta.members);
    members_.reset(meta.members);
    forget_unnamed_learners();
    stable_.reset();
    ++reset_version_;
    dirty_ |= reset_dirty;
    persist_cursor_ = {meta.id.at.index.next(), 0, 0, 0};
    touch();
}

// Everything below `keep_from` may go: it is in a durable snapshot, applied and durable here. The
// caller's number is clamped, never believed.
template <class Unused>
inline void basic_consensus<Unused>::compact_to(index_t keep_from) noexcept {
    if (!running() || !newest_ || stable_.reset_open()) return;
    index_t to = std::min(keep_from.previous(), newest_->id.at.index);
    to = std::min({to, applied_, stable_.stable()});
    if (to <= log_.base().index) return;
    move_base(to);
}

template <class Unused>
inline void basic_consensus<Unused>::compact_behind_machine(index_t keep_from) noexcept {
    // What a machine said before its state is replaced does not count any more.
    if (!running() || stable_.reset_open() || opening_restore_ || flow_.pauses_apply()) return;
    const index_t to = std::min({keep_from.previous(), applied_, stable_.stable()});
    // A base names the members. A node that joined knows none before the first membership entry.
    if (to <= log_.base().index || members_.at(to).members.empty()) return;
    machine_base_ = to;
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
