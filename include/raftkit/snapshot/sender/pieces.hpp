#pragma once
// What a peer wants is read and sent, piece by piece, one peer after the other. Included by
// sender.hpp alone.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/snapshot/sender.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
void sender<Store>::want(node_id from, const snapshot_want& request, const kept_snapshots& kept,
                         instant now, snapshot_actions& out) {
    transfer* one = find(from);
    if (one != nullptr && one->term == request.term && one->id() != request.id) {
        one = turn_to(*one, request.id, kept, now, out);
    }
    const bool ships = one != nullptr && (one->ships() || !one->credit);
    if (!ships || one->id() != request.id || one->term != request.term) {
        // It asks for something that is not on its way: told at once, it need not wait for its
        // timer.
        outgoing_bulk gone;
        gone.mail = {from, incarnation_,
                     snapshot_piece{request.term,
                                    request.id,
                                    request.section,
                                    request.offset,
                                    {},
                                    errc::not_found,
                                    request.digests}};
        out.bulk.push_back(std::move(gone));
        return;
    }
    const std::optional<part> wanted = part_of(*one, request);
    if (!wanted) return;
    if (one->phase != phase_t::shipping) {
        // While its reader opens, what is asked for waits; the rest comes as credit.
        if (!one->credit) ask(*one, *wanted);
        return;
    }
    pins_->progressed(from, now);
    one->offer_gap =
        offer_interval_ * offer_gaps_max;  // answered: from now on an offer is a reminder
    if (!one->serves) one->offer_at = now + one->offer_gap;
    ask(*one, *wanted);
    start_reads(out);
}

template <class Store>
void sender<Store>::serve(node_id from, const snapshot_want& request, const kept_snapshots& kept,
                          instant now, snapshot_actions& out) {
    transfer* one = find(from);
    if (one != nullptr && (one->term != request.term || one->id() != request.id)) {
        end(*one, out);
        sweep();
        one = nullptr;
    }
    const kept_snapshots::entry* held = kept.find(request.id);
    // A witness is asked, too: its leader only knows that it has the snapshot.
    const bool serves = held != nullptr && !held->leaving && !detail::keeps_metadata_only(*store_);
    if (one == nullptr && serves) {
        add(from, request.term, held->manifest)->serves = true;
        start_queued(now, out);
    }
    want(from, request, kept, now, out);
}

// None for what is not a part of the snapshot.
template <class Store>
auto sender<Store>::part_of(const transfer& one, const snapshot_want& request) noexcept
    -> std::optional<part> {
    const std::optional<transfer_chunk> place = one.chunks.find(request.section, request.offset);
    if (!place) return std::nullopt;
    if (!request.digests) {
        if (request.bytes != place->bytes) return std::nullopt;
        return part{*place, 0};
    }
    const u64 chunk_bytes = one.chunks.chunk_bytes();
    const u64 chunks = request.bytes / chunk_bytes;
    if (chunks == 0 || chunks > digests_at_once ||
        chunks > one.chunks.count_in(request.section) - request.offset / chunk_bytes) {
        return std::nullopt;
    }
    return part{*place, chunks};
}

template <class Store>
void sender<Store>::ask(transfer& one, part what) {
    if (one.asked.size() >= asked_max) return;  // nobody has a window like that
    if (detail::is_among(what, one.asked)) return;
    one.asked.push_back(what);
}

// One read a transfer, snapshot_disk_depth over all of them, peers in turn.
template <class Store>
void sender<Store>::start_reads(snapshot_actions& out) {
    for (std::size_t tried = 0;
         tried < transfers_.size() && reading_ < options_.snapshot_disk_depth; ++tried) {
        if (turn_ >= transfers_.size()) turn_ = 0;
        transfer& one = *transfers_[turn_++];
        if (one.phase != phase_t::shipping || one.job.running || one.asked.empty() ||
            !one.reachable)
            continue;
        one.job.wanted = one.asked.front().place;
        one.job.digests = one.asked.front().digests;
        one.asked.erase(one.asked.begin());
        one.job.bytes = one.job.digests != 0 ? one.job.digests * 16 : one.job.wanted.bytes;
        ++reading_;
        run(one, out);
    }
}

template <class Store>
void sender<Store>::deliver(transfer& one, snapshot_actions& out) {
    const transfer_chunk& place = one.job.wanted;
    const errc status = one.job.status.code;
    outgoing_bulk made;
    made.keep = std::move(one.job.read);
    made.mail = {one.to, incarnation_,
                 snapshot_piece{one.term, one.id(), place.section, place.offset,
                                bytes_view::of(made.keep), status, one.job.digests != 0}};
    out.bulk.push_back(std::move(made));
    if (status != errc::ok) unreadable(one, out);
}

template <class Store>
void sender<Store>::heard(node_id from, u32 steps, instant now) noexcept {
    transfer* one = find(from);
    if (one == nullptr) return;
    if (one->steps && *one->steps != steps) pins_->progressed(from, now);
    one->steps = steps;
}

// ---- jobs ----

template <class Store>
void sender<Store>::run(transfer& one, snapshot_actions& out) {
    RAFTKIT_ASSERT(!one.job.running);
    one.job.running = true;
    out.add(order::run_job{&one.job});
}

template <class Store>
bool sender<Store>::owns(const operation* job) const noexcept {
    return detail::some_of(transfers_, [&](const auto& each) { return &each->job == job; });
}

template <class Store>
void sender<Store>::stepped(const operation* job, instant now, snapshot_actions& out) {
    const auto at =
        detail::first_where(transfers_, [&](const auto& each) { return &each->job == job; });
    RAFTKIT_ASSERT(at != transfers_.end());
    transfer& one = **at;
    one.job.running = false;
    if (one.job.bytes != 0) --reading_;
    one.job.bytes = 0;
    switch (one.phase) {
        case phase_t::opening: one.job.status ? unreadable(one, out) : opened(one, now, out); break;
        case phase_t::shipping: deliver(one, out); break;
        case phase_t::ending:
            if (!one.job.done) run(one, out);  // its last step
            break;
        case phase_t::waiting:
        case phase_t::queued:
            RAFTKIT_ASSERT(false && "a transfer without a reader has no job");
            break;
    }
    sweep();
    start_queued(now, out);
    start_reads(out);
}

RAFTKIT_NAMESPACE_END
