#pragma once
// Limits how many Raft groups of a host send a snapshot to the same peer at once. The limit applies
// to each peer separately, because a transfer keeps its slot while the peer is too busy to accept
// it. One busy peer would otherwise block the transfers to all others.
//
// Invariant: a peer has waiting claims only while all of its slots are taken.

#include <utility>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/base/flat_map.hpp>
#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// Grants slots in the order of the requests. Only the host's event loop may use it, and it must
/// outlive the groups.
class send_quota {
    struct peer_slots;

public:
    /// One transfer's slot, or its place in the queue for a slot.
    class claim {
    public:
        claim() = default;
        claim(claim&&) = delete;
        ~claim() { release(); }

        /// Returns true if the claim holds a slot for `peer`. Otherwise the claim is queued, and
        /// `owner` is woken when it has received a slot.
        bool acquire(send_quota& quota, node_id peer, completion_port owner) {
            if (slots_ != nullptr) return granted_;
            slots_ = &quota.slots_of(peer);
            owner_ = owner;
            granted_ = slots_->free != 0;
            if (granted_) --slots_->free;
            if (!granted_) slots_->waiting.push_back(this);
            return granted_;
        }

        /// Passes the slot to the next claim, or leaves the queue. Idempotent.
        void release() noexcept {
            peer_slots* const of_peer = std::exchange(slots_, nullptr);
            if (of_peer == nullptr) return;
            if (!granted_)
                return void(
                    of_peer->waiting.erase_if([this](claim* each) { return each == this; }));
            if (of_peer->waiting.empty()) return void(++of_peer->free);
            claim& next = *of_peer->waiting.front();
            of_peer->waiting.erase(of_peer->waiting.begin());
            next.granted_ = true;
            next.owner_.wake();
        }

    private:
        peer_slots* slots_ = nullptr;
        completion_port owner_;
        bool granted_ = false;
    };

    /// Requires: `sends_per_peer_max` is at least 1.
    explicit send_quota(u32 sends_per_peer_max = 4) noexcept : per_peer_(sends_per_peer_max) {
        RAFTKIT_ASSERT(sends_per_peer_max != 0);
    }

private:
    struct peer_slots {
        u32 free = 0;
        raftkit::detail::lean_vector<claim*> waiting;
    };

    peer_slots& slots_of(node_id peer) {
        auto& of_peer = peers_[peer];
        if (!of_peer) of_peer = raftkit::detail::make_owned<peer_slots>(peer_slots{per_peer_, {}});
        return *of_peer;
    }

    u32 per_peer_;
    flat_map<node_id, raftkit::detail::owned<peer_slots>> peers_;
};

}  // namespace hosting

RAFTKIT_NAMESPACE_END
