#pragma once
// How a transfer begins: a snapshot is chosen, or waited for, its reader opened, and it is offered.
// Included by sender.hpp alone.

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/snapshot/sender.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
auto sender<Store>::find(node_id to) noexcept -> transfer* {
    for (auto& each : transfers_) {
        if (each->to == to && each->live()) return each.get();
    }
    return nullptr;
}

template <class Store>
u32 sender<Store>::sending() const noexcept {
    u32 count = 0;
    // A peer that cannot be reached holds up nobody else.
    for (const auto& each : transfers_) count += each->ships() && each->reachable ? 1 : 0;
    return count;
}

template <class Store>
bool sender<Store>::prepares() const noexcept {
    for (const auto& each : transfers_) {
        if (each->live() && !each->ships()) return true;
    }
    return false;
}

template <class Store>
bool sender<Store>::ship(const ship_snapshot& shipment, term_t term, const kept_snapshots& kept,
                         instant now, snapshot_actions& out) {
    if (transfer* runs = find(shipment.to)) {
        // At most one a peer; what runs goes on if it is what is wanted.
        const bool chosen = runs->phase != phase_t::waiting;
        const bool fits = !chosen || runs->id().at.index >= shipment.at_least;
        runs->at_least = std::max(runs->at_least, shipment.at_least);
        if (runs->term == term && fits) return true;
        end(*runs, out);
    }
    auto made = detail::make_owned<transfer>(*store_, port_);
    made->to = shipment.to;
    made->term = term;
    made->at_least = shipment.at_least;
    const bool stored = choose(*made, kept);
    made->phase = stored ? phase_t::queued : phase_t::waiting;
    transfers_.push_back(std::move(made));
    start_queued(now, out);
    return stored;
}

// The newest stored snapshot, if the log has its successor: at_least is the last index before the
// log.
template <class Store>
bool sender<Store>::choose(transfer& one, const kept_snapshots& kept) {
    const kept_snapshots::entry* newest = kept.newest();
    if (newest == nullptr || newest->manifest.meta.id.at.index < one.at_least) return false;
    one.chooses(newest->manifest);
    return true;
}

template <class Store>
void sender<Store>::look_again(const kept_snapshots& kept, instant now, snapshot_actions& out) {
    for (auto& each : transfers_) {
        if (each->phase != phase_t::waiting) continue;
        if (choose(*each, kept)) {
            each->phase = phase_t::queued;
        } else {
            fail(*each, errc::no_snapshot, out);
        }
    }
    sweep();
    start_queued(now, out);
}

// One that knows what it lacks.
template <class Store>
auto sender<Store>::add(node_id to, term_t term, const snapshot_manifest& stored) -> transfer* {
    auto made = detail::make_owned<transfer>(*store_, port_);
    made->to = to;
    made->term = term;
    made->credit = false;
    made->phase = phase_t::queued;
    made->chooses(stored);
    transfers_.push_back(std::move(made));
    return transfers_.back().get();
}

// The receiver is in the middle of another snapshot, of an earlier offer, from which the log goes
// on as well: it is finished, not begun anew. Null if that one is of no use, or gone.
template <class Store>
auto sender<Store>::turn_to(transfer& one, snapshot_id id, const kept_snapshots& kept, instant now,
                            snapshot_actions& out) -> transfer* {
    const kept_snapshots::entry* wanted = kept.find(id);
    if (wanted == nullptr || wanted->leaving || id.at.index < one.at_least) return nullptr;
    transfer* turned = add(one.to, one.term, wanted->manifest);
    turned->at_least = one.at_least;
    turned->reachable = one.reachable;
    end(one, out);
    sweep();
    start_queued(now, out);
    return turned;
}

template <class Store>
void sender<Store>::start_queued(instant now, snapshot_actions& out) {
    for (auto& each : transfers_) {
        if (each->phase != phase_t::queued || sending() >= options_.snapshot_sends_max) continue;
        each->phase = phase_t::opening;
        each->job.id = each->id();
        pins_->lease(each->to, each->id(), now);
        run(*each, out);
    }
}

template <class Store>
void sender<Store>::opened(transfer& one, instant now, snapshot_actions& out) {
    one.phase = phase_t::shipping;
    if (one.serves) return;
    std::vector<node_id> others;
    for (const auto& [peer, id] : holders_) {
        if (id == one.id() && peer != one.to) others.push_back(peer);
    }
    std::vector<std::byte> bytes;
    encode(one.manifest.meta, bytes);
    one.meta_bytes = buffer::copy_of(bytes);
    bytes.clear();
    encode_offer(one.manifest, others, bytes);
    one.manifest_bytes = buffer::copy_of(bytes);
    if (!one.meta_bytes.valid() || !one.manifest_bytes.valid())
        return fail(one, errc::no_space, out);

    one.offer_gap = offer_interval_;
    const u64 credit =
        one.credit ? std::min<u64>(options_.snapshot_initial_credit, one.chunks.count()) : 0;
    offer(one, static_cast<u32>(credit), now, out);
    for (u64 number = 0; number < credit; ++number) ask(one, {one.chunks.at(number)});
}

template <class Store>
void sender<Store>::offer(transfer& one, u32 credit, instant now, snapshot_actions& out) {
    outgoing_offer made;
    made.meta = one.meta_bytes.share();
    made.manifest = one.manifest_bytes.share();
    made.mail = {one.to, incarnation_,
                 snapshot_offer{one.term,
                                one.id(),
                                bytes_view::of(made.meta),
                                bytes_view::of(made.manifest),
                                {},
                                credit}};
    out.offers.push_back(std::move(made));
    one.offer_at = now + one.offer_gap;
    one.offer_gap = std::min(one.offer_gap * 2, offer_interval_ * offer_gaps_max);
}

RAFTKIT_NAMESPACE_END
