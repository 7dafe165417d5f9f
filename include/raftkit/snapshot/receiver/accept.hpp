#pragma once
// What becomes of an offer: refused, taken for what runs already, or the beginning of an install.
// Included by receiver.hpp alone.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/snapshot/receiver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
install_stage receiver<Store>::stage() const noexcept {
    if (!install_->runs()) return install_stage::none;
    return install_->stored() ? install_stage::restoring : install_stage::fetching;
}

template <class Store>
void receiver<Store>::accept(const accept_snapshot& offered, index_t commit,
                             const kept_snapshots& kept, instant now, snapshot_actions& out) {
    const snapshot_id wanted = offered.meta.id;
    const auto answer = [&](install_status status, error why = {}) {
        out.add(order::report_accept_failed{wanted, status, why});
    };
    const install_decision rule = decide_install(
        {stage(), id(), term_}, {wanted, offered.term, offered.leader_first}, commit);
    switch (rule.verdict) {
        case install_verdict::already_have: return answer(install_status::already_have);
        case install_verdict::stale: return answer(install_status::stale);
        case install_verdict::busy: return answer(install_status::busy);
        case install_verdict::finish:
            // The leader ships another one now: the next want turns it back to what runs here.
            answer(install_status::installing);
            retry_gap_ = retry_after_;
            if (install_->transferring()) ask_again(now, out);
            return;
        case install_verdict::resume:
            // The leader's reminder changes nothing: what got lost is asked for again in its time.
            // It is answered, for wants may not be due for longer than a lease: while what is
            // staged is looked at, or the throttle holds us back.
            answer(install_status::installing);
            if (std::exchange(from_, offered.from) == offered.from && term_ == offered.term) return;
            term_ = offered.term;
            retry_gap_ = retry_after_;
            if (install_->transferring()) ask_again(now, out);
            return;
        case install_verdict::replace:
            if (job_) job_->forget = !uses_leftovers();
            close(false, out);
            break;
        case install_verdict::start: break;
    }
    result<offered_snapshot> decoded = decode_offer(offered.manifest.bytes());
    if (!decoded || check_offer(offered.meta, decoded->manifest, piece_bytes_max_))
        return answer(install_status::corrupt);
    if (const error why = readable_ == nullptr ? error{} : readable_(decoded->manifest))
        return answer(install_status::restore_failed, why);
    begin(offered, std::move(*decoded), kept);
}

template <class Store>
void receiver<Store>::begin(const accept_snapshot& effect, offered_snapshot offered,
                            const kept_snapshots& kept) {
    from_ = effect.from;
    term_ = effect.term;
    credit_ = effect.credit;
    manifest_ = std::move(offered.manifest);
    manifest_.meta.origin = snapshot_origin::installed;
    manifest_.meta.installing = true;
    stored_ = kept.find(id()) != nullptr;
    holders_.clear();
    plan_.clear();
    if (id() != distrusted_) {
        holders_ = std::move(offered.holders);
        // What is asked of a peer without a connection is lost, and missed only after a while.
        detail::drop_few(holders_,
                         [this](node_id each) { return !detail::is_among(each, connected_); });
        if (options_.snapshot_reuse && chunk_reuse<Store>::possible)
            plan_ = plan_copies(manifest_, kept);
    }
    install_->enter(phase_t::asking);
}

template <class Store>
void receiver<Store>::refuse(snapshot_actions& out) {
    RAFTKIT_ASSERT(phase() == phase_t::asking);
    out.add(order::report_accept_failed{id(), install_status::busy});
    install_->enter(phase_t::none);
    manifest_ = {};
}

template <class Store>
void receiver<Store>::go(instant now, snapshot_actions& out) {
    if (phase() != phase_t::asking) return;
    job_ = detail::make_owned<job_t>(*store_, manifest_, port_);
    moved_at_ = now;
    if (!stored_) return create(now, out);
    install_->enter(phase_t::probing);
    run(job_t::command_t::probe, out);
}

RAFTKIT_NAMESPACE_END
