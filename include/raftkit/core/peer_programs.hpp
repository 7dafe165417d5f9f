#pragma once
// The capabilities that peers have announced, such as their protocol versions and feature levels.
// They are not persisted, because a peer announces them again on every connection.

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/note.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

/// A bounded table of the capabilities that each peer last announced in an `about` message. The
/// node owns and updates the table, even before the consensus core exists, and the core borrows it.
/// Not thread-safe.
class peer_programs {
public:
    /// The latest announcement of one peer.
    struct entry {
        node_id peer;
        about program;
        /// The time since which this node has been connected to the peer's process. It is `never`
        /// while the peer is disconnected, because the next connection may reach another process.
        instant since;
    };

    /// Records the capabilities that `peer` announced. The table is bounded, because any sender
    /// that knows the cluster id can claim any node id. A full table drops its oldest entry for a
    /// node that is not in `members`. `members` may be null.
    void heard(node_id peer, const about& program, instant now, const configuration* members) {
        const entry* before = find(peer);
        const bool same = before != nullptr && before->program.process == program.process;
        const instant since = same ? earliest(before->since, now) : now;
        if (before != nullptr) known_.erase(before);
        if (known_.size() == known_max) {
            const entry* goes = known_.begin();
            while (members != nullptr && members->find(goes->peer) != nullptr) ++goes;
            known_.erase(goes);
        }
        known_.push_back({peer, program, since});
    }
    /// Marks `peer` as disconnected, but keeps its last announcement.
    void disconnected(node_id peer) noexcept {
        for (entry& each : known_) each.since = each.peer == peer ? never : each.since;
    }

    /// Returns true if no peer has announced its capabilities.
    bool empty() const noexcept { return known_.empty(); }
    /// Returns the entry of `peer`, or null if there is none. heard() invalidates the pointer.
    const entry* find(node_id peer) const noexcept {
        for (const entry& each : known_) {
            if (each.peer == peer) return &each;
        }
        return nullptr;
    }
    /// Returns the capabilities of `peer`, or null if they are unknown or the peer is disconnected.
    const about* running_at(node_id peer) const noexcept {
        const entry* known = find(peer);
        return known != nullptr && known->since != never ? &known->program : nullptr;
    }
    /// Returns the highest protocol version that `peer` last announced, or 0 if it is unknown.
    u8 speaks(node_id peer) const noexcept {
        const entry* known = find(peer);
        return known != nullptr ? known->program.speaks_max : u8{0};
    }

private:
    static constexpr std::size_t known_max = 2 * peers_max;
    detail::lean_vector<entry> known_;
};

}  // namespace core

RAFTKIT_NAMESPACE_END
