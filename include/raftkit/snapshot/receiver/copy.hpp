#pragma once
// What snapshots here hold already is copied before anything is fetched, section by section, as
// copy_plan.hpp says. Included by receiver.hpp alone.
//
//   copy      the job copies the section
//   compare   digests are wanted of the leader, and the job copies the chunks that are the same

#include <raftkit/snapshot/receiver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
void receiver<Store>::reuse(instant now, snapshot_actions& out) {
    if (phase() != phase_t::comparing) install_->enter(phase_t::comparing);
    for (; copying_.section < plan_.size(); ++copying_.section, copying_.chunk = 0) {
        const section_plan& from = plan_[copying_.section];
        const u64 chunks = chunks_.count_in(copying_.section);
        if (from.way == copy_way::fetch || copying_.chunk == chunks) continue;
        if (from.way == copy_way::compare) return want_digests(now, out);
        job_->reusing.begin({from.base, from.section, copying_.section, 0, chunks, {}});
        copying_.chunk = chunks;
        return run(job_t::command_t::reuse, out);
    }
    plan_.clear();
    began(now, out);
}

// Of the leader alone: what they say decides what is never asked for.
template <class Store>
void receiver<Store>::want_digests(instant now, snapshot_actions& out) {
    const u64 left = chunks_.count_in(copying_.section) - copying_.chunk;
    copying_.wanted = std::min({left, digests_at_once, u64{manifest_.chunk_bytes} / 16});
    if (copying_.wanted == 0 || ++copying_.asked > digest_wants_max)
        return give_up_digests(now, out);
    copying_.asked_at = now;
    outgoing_bulk made;
    made.mail = {
        from_, incarnation_,
        snapshot_want{term_, id(), copying_.section, copying_.chunk * manifest_.chunk_bytes,
                      copying_.wanted * manifest_.chunk_bytes, true}};
    out.bulk.push_back(std::move(made));
}

template <class Store>
void receiver<Store>::digests_came(node_id from, const snapshot_piece& got, instant now,
                                   snapshot_actions& out) {
    const bool wanted = phase() == phase_t::comparing && copying_.wanted != 0 && from == from_ &&
                        got.id == id() && got.section == copying_.section &&
                        got.offset == copying_.chunk * manifest_.chunk_bytes;
    if (!wanted) return void(++counts_.dropped);
    moved_at_ = now;
    if (got.status != errc::ok || got.bytes.size != copying_.wanted * 16)
        return give_up_digests(now, out);
    std::vector<digest128> digests(static_cast<std::size_t>(copying_.wanted));
    for (std::size_t each = 0; each < digests.size(); ++each)
        digests[each] = load_digest(got.bytes.data + each * 16);
    const section_plan& base = plan_[copying_.section];
    const u64 first = copying_.chunk;
    copying_.chunk += std::exchange(copying_.wanted, 0);
    copying_.asked = 0;
    job_->reusing.begin({base.base, base.section, copying_.section, first, copying_.chunk,
                         std::move(digests), base.left_section});
    run(job_t::command_t::reuse, out);
}

// The leader's store does not know them, or it is of a version that tells none.
template <class Store>
void receiver<Store>::give_up_digests(instant now, snapshot_actions& out) {
    for (section_plan& each : plan_) {
        if (each.way == copy_way::compare) each.way = copy_way::fetch;
    }
    copying_.wanted = copying_.asked = 0;
    reuse(now, out);
}

RAFTKIT_NAMESPACE_END
