#pragma once
// What becomes of peers after an install. The log behind what they installed stays until they have
// had all of it that was there: else the next compaction makes them need a snapshot again. Who is
// overrun all the same, because he takes entries more slowly than they come, gets his next
// snapshots ever later, and it is told: an endless loop would cost the leader its disk and its
// network, and help nobody. Pure: time is handed in.
//
//   installed ──▶ follows ──goal reached──▶ forgotten
//                   │  ▲   └─no progress for a lease──▶ forgotten
//     needs another │  │ installed
//                   ▼  │
//                 overrun: ship now, or not before due()

#include <algorithm>
#include <optional>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/effects.hpp>

RAFTKIT_NAMESPACE_BEGIN

class catch_up {
public:
    // `to` has a snapshot at `at`, and the log goes on to `last`.
    void installed(node_id to, index_t at, index_t last, instant now) {
        follower& one = entry(to);
        if (one.follows && at <= one.match) return;  // said twice
        one.match = at;
        one.goal = last;
        one.moved_at = now;
        one.ship.reset();
        one.follows = at < last;
        if (!one.follows) peers_.erase_if([to](const auto& each) { return each.id == to; });
    }
    // Returns true if it needs nothing more from here.
    bool reached(node_id peer, index_t match, instant now) noexcept {
        const auto at = find(peer);
        if (at == peers_.end() || !at->follows || match <= at->match) return false;
        at->match = match;
        at->moved_at = now;
        if (match < at->goal) return false;
        peers_.erase(at);
        return true;
    }
    // A peer needs a snapshot. Returns whether it may be shipped now; else take_due() says when.
    bool needs(const ship_snapshot& what, instant now, duration least, duration most) {
        const auto at = find(what.to);
        if (at == peers_.end() || !at->follows) return true;
        at->follows = false;
        ++at->in_vain;
        duration pause = least;
        for (u32 each = 1; each < at->in_vain && pause < most; ++each) pause = pause * 2;
        at->ship = what;
        at->ship_at = now + std::min(pause, most);
        return false;
    }
    // Snapshots in a row after which this peer was left behind again.
    u32 in_vain(node_id peer) const noexcept {
        const auto at = find(peer);
        return at == peers_.end() ? 0 : at->in_vain;
    }
    std::optional<ship_snapshot> take_due(instant now) noexcept {
        for (follower& each : peers_) {
            if (each.ship && each.ship_at <= now) return std::exchange(each.ship, std::nullopt);
        }
        return std::nullopt;
    }
    // The shipment is not wanted any more; what was in vain before it still counts.
    void cancel(node_id peer) noexcept {
        if (const auto at = find(peer); at != peers_.end()) at->ship.reset();
    }
    // Returns true if one of them is not waited for any more.
    bool lapse(instant now, duration idle) noexcept {
        return peers_.erase_if([&](const follower& each) {
            return each.follows && each.moved_at + idle <= now;
        }) != 0;
    }
    void clear() noexcept { peers_.clear(); }
    bool empty() const noexcept { return peers_.empty(); }
    instant deadline(duration idle) const noexcept {
        instant first = never;
        for (const follower& each : peers_) {
            if (each.ship) first = earliest(first, each.ship_at);
            if (each.follows) first = earliest(first, each.moved_at + idle);
        }
        return first;
    }
    // Tells `holds(index)` of each: the log behind it is still needed.
    template <class Holds>
    void each_followed(Holds&& holds) const {
        for (const follower& each : peers_) {
            if (each.follows) holds(each.match);
        }
    }

private:
    struct follower {
        node_id id;
        index_t match, goal;
        instant moved_at{}, ship_at{};
        std::optional<ship_snapshot> ship;
        u32 in_vain = 0;
        bool follows = false;  // the log, from its snapshot on
    };
    detail::lean_vector<follower>::const_iterator find(node_id peer) const noexcept {
        return detail::first_where(peers_, [&](const follower& each) { return each.id == peer; });
    }
    detail::lean_vector<follower>::iterator find(node_id peer) noexcept {
        return detail::first_where(peers_, [&](const follower& each) { return each.id == peer; });
    }
    follower& entry(node_id peer) {
        const auto at = find(peer);
        if (at != peers_.end()) return *at;
        peers_.push_back({});
        peers_.back().id = peer;
        return peers_.back();
    }

    detail::lean_vector<follower> peers_;
};

RAFTKIT_NAMESPACE_END
