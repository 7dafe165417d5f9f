#pragma once
// Remembers the senders whose history this node has had to check, and builds the claims that it
// sends to them (rules H2 and H4 in node/README.md). Event loop only.

#include <cstddef>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/peers/own_history.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class history_contacts {
public:
    enum class relation : u8 {
        unknown,
        empty,      // The peer has no history, and this node has one.
        cofounder,  // This node has no history, and may register the peer as a founder.
        joined,     // This node has adopted the peer's history, but that is not durable yet.
        older,      // The peer runs a release without history ids.
        trusted,
        foreign
    };
    struct contact {
        node_id peer;
        u64 incarnation = 0;
        relation is = relation::unknown;
        bool leads = false;
        bool is_presumed = false;  // The peer's last claim did not prove a common history.
        instant ask_at = core::long_ago, report_at = core::long_ago;
        // The last dropped RequestVote, vote or introduction. Its sender would repeat it late.
        owned<message> held{};
        u64 history = 0;  // The id in the peer's last claim, or 0 if its directory was empty.
        owned<core::about> announcement{};  // The last one that arrived while `is` was `foreign`.
    };

    contact* begin() noexcept { return contacts_.begin(); }
    contact* end() noexcept { return contacts_.end(); }

    /// Returns whether any sender has claimed a history id other than `own`.
    bool has_other_history(u64 own) const noexcept {
        return some_of(contacts_, [own](const contact& each) {
            return each.history != 0 && each.history != own;
        });
    }

    /// Returns the contact with this id and data directory, or null.
    contact* find(node_id peer, u64 incarnation) noexcept {
        contact* found = first_where(contacts_, [&](const contact& each) {
            return each.peer == peer && same_directory(each.incarnation, incarnation);
        });
        return found != contacts_.end() ? found : nullptr;
    }
    /// Returns the contact of the sender. A new contact may evict the oldest one.
    contact& sender_of(const envelope& mail) noexcept {
        if (contact* known = find(mail.peer, mail.incarnation)) return *known;
        if (contacts_.size() == contacts_max) contacts_.erase(contacts_.begin());
        contacts_.push_back({mail.peer, mail.incarnation});
        return contacts_.back();
    }

    /// Returns the claim about the history `own` that the node with `state` sends to `peer`.
    history_claim claim_for(node_id peer, const auto& state, const auto& own) const noexcept {
        const configuration& members = state.core->members();
        history_claim claim{own.id(), false, peer_listing::absent, own.directory_of(peer)};
        if (claim.directory != 0) {
            claim.listing = peer_listing::known;
        } else if (members.find(peer) != nullptr && state.core->status().joined) {
            claim.listing =
                members.votes(peer) ? peer_listing::unmet_voter : peer_listing::new_learner;
        }
        claim.settled = own.is_confirmed();
        if (claim.history != 0) return claim;
        claim.empty = true;
        for (const contact& each : contacts_) {
            if (claim.listing != peer_listing::known && each.peer == peer &&
                own.evidence.location_of(each.incarnation))
                claim.directory = each.incarnation;
        }
        bool knows_all = true;
        const u64 proposed = derive_history(state.self.cluster, members, [&](node_id id) {
            u64 candidate = own.directory_of(id);
            if (candidate != 0) return candidate;
            for (const contact& each : contacts_) {
                if (each.peer == id) candidate = each.incarnation;
            }
            knows_all &= candidate != 0;
            return candidate;
        });
        if (knows_all) claim.history = proposed;
        return claim;
    }

private:
    static constexpr std::size_t contacts_max = 2 * peers_max;

    lean_vector<contact> contacts_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
