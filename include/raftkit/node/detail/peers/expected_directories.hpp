#pragma once
// Tells the transport which data directory to expect under each peer's id, so that it rejects a
// peer that connects with a different one, such as a wiped node (node/README.md, rule M4). The core
// checks every message again, so safety does not depend on the transport. The rejection is how a
// wiped node and its operator learn of the problem.
//
// In two cases, the transport admits a peer with any data directory.
//
// A node that is not a voter admits every peer. The node may be replaying old configurations, and
// its rejection could make a legitimate founder give up (node/README.md, rule M7).
//
// A node that rejected a peer while it had no leader or was behind admits that peer afterwards,
// because it may have missed the peer's replacement. This lasts until the node has caught up or the
// admission expires.
//
// Neither case applies to an id under which a node of another history has recently connected,
// because its connections would displace those of the real member.
//
// Event-loop thread only.
//
// Invariant: the transport is never told to expect a data directory under this node's own id.

#include <vector>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/concepts/transport.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Transport>
class expected_directories {
public:
    expected_directories(const node_state& state, Transport& transport) noexcept
        : state_(state), transport_(transport) {}

    /// Passes a new configuration to the transport. Requires that the core has started.
    void announce(const configuration& members) noexcept {
        configuration announced = members;
        for (member& each : announced.members) {
            if (admits_any_directory(each.id)) each.incarnation = 0;
        }
        transport_.members(announced);
        update(state_.core->peers(), members);
    }

    /// Tells the transport which data directory each peer must present: the one in `recorded`, or
    /// else the one that `members` names.
    void update(const peer_book& recorded, const configuration& members) noexcept;

    /// Handles the transport's rejection of `peer` for an unexpected data directory. If this node
    /// may have missed the peer's replacement, the peer is admitted temporarily.
    void on_rejected(node_id peer) noexcept {
        if (!state_.core || state_.core->membership_is_current() || !is_voter() ||
            lists(admitted_, peer))
            return;
        admitted_.push_back(
            {peer, state_.now + state_.options.election_timeout_max * admission_timeouts});
        // advance() updates the transport later. This function runs inside a callback of the
        // transport, and must not call into it.
        changed_ = true;
    }

    /// Handles the discovery that a node of another history uses the id `peer`.
    void on_foreign(node_id peer) noexcept {
        const auto is_peer = [peer](const admission& each) { return each.peer == peer; };
        if (state_.core->members().find(peer) == nullptr || some_of(contested_, is_peer)) return;
        contested_.push_back(
            {peer, state_.now + state_.options.election_timeout_max * admission_timeouts});
        changed_ = true;
    }

    /// Ends the temporary admission of peers with an unexpected data directory, once it has expired
    /// or this node has caught up. Requires that the core has started.
    void advance() noexcept {
        if (admitted_.empty() && contested_.empty()) return;
        const bool current = state_.core->membership_is_current();
        const std::size_t ended = admitted_.erase_if([&](const admission& each) {
            return current || (state_.now >= each.until && each.peer != state_.core->leader());
        });
        changed_ |= contested_.erase_if([&](const admission& each) {
            return !current && state_.now >= each.until;
        }) != 0;
        if (std::exchange(changed_, false) || ended != 0)
            update(state_.core->peers(), state_.core->members());
    }

private:
    // The number of election timeouts for which a peer is admitted with any data directory. The
    // admission expires so that the peer is rejected again if it is wiped later.
    static constexpr i64 admission_timeouts = 5;

    struct admission {
        node_id peer;
        instant until;
    };

    bool is_voter() const noexcept {
        const auto& core = *state_.core;
        return core.members().votes(state_.self.self) &&
               (!core.peers().newcomer || core.status().joined);
    }
    bool admits_any_directory(node_id peer) const noexcept {
        return !lists(contested_, peer) && ((state_.core && !is_voter()) || lists(admitted_, peer));
    }
    static bool lists(const lean_vector<admission>& peers, node_id peer) noexcept {
        return some_of(peers, [peer](const admission& each) { return each.peer == peer; });
    }

    const node_state& state_;
    Transport& transport_;
    std::vector<node_id> bound_peers_;
    lean_vector<admission> admitted_, contested_;
    bool changed_ = false;
};

template <class Transport>
void expected_directories<Transport>::update(const peer_book& recorded,
                                             const configuration& members) noexcept {
    if constexpr (need::transport_know<Transport>) {
        std::vector<node_id> bound;
        const auto bind = [&](node_id peer, u64 incarnation) {
            if (peer == state_.self.self || admits_any_directory(peer)) return;
            transport_.know(peer, incarnation);
            bound.push_back(peer);
        };
        for (const auto& [peer, incarnation] : recorded.incarnations) {
            if (is_annotation(incarnation)) continue;
            // A removed member is not bound to its old data directory, because it may return with a
            // new one.
            if (members.members.empty() || members.find(peer) != nullptr) bind(peer, incarnation);
        }
        for (const member& each : members.members) {
            if (each.incarnation != 0 && recorded.find(each.id) == 0)
                bind(each.id, each.incarnation);
        }
        for (const node_id before : bound_peers_) {
            if (!is_among(before, bound)) transport_.know(before, 0);
        }
        RAFTKIT_ASSERT(!is_among(state_.self.self, bound));
        bound_peers_ = std::move(bound);
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
