#pragma once
// The rules that keep unrelated clusters apart even if their cluster ids are equal (rules H1 to H4
// in node/README.md). A *history* is one cluster's sequence of log entries, from its founding on.
// These functions are pure, and tests/models/history_test.cpp checks them exhaustively.

#include <cstddef>
#include <optional>

#include <raftkit/base/prng.hpp>
#include <raftkit/core/detail/annotations.hpp>
#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Combines a value with a running hash.
constexpr u64 hash_with(u64 hash, u64 value) noexcept {
    hash ^= value;
    return prng::scramble(hash);
}

// This bit is clear in a *provisional* history id. A node has such an id if an older release wrote
// its first entries before it had met all voters. Those voters may have other ids.
inline constexpr u64 final_history_bit = u64{1} << 47;
constexpr u64 as_provisional(u64 history) noexcept { return (history & ~final_history_bit) | 1; }

// No history id has this bit. The peer book uses it to record that an entry has been committed.
inline constexpr u64 settled_history_bit = u64{1} << 46;
/// Returns the history id in the peer book's annotation for `history_key`.
constexpr u64 history_in(u64 annotation) noexcept {
    return annotation >> 16 & ~settled_history_bit;
}

/// Derives a history id of 48 bits from the random ids of the voters' data directories (rule H1).
/// `directory_of(id)` returns a voter's incarnation, or 0 if it is unknown. The result is never 0.
u64 derive_history(u64 cluster, const configuration& members, const auto& directory_of) noexcept {
    u64 hash = cluster;
    for (const member& each : members.members) {
        if (members.votes(each.id)) hash = hash_with(hash, directory_of(each.id) >> 16);
    }
    return hash >> 18 | final_history_bit;
}

/// Returns whether `history` is the id of a founder that had met only some of the voters whose
/// directories `directory_of` knows (rule H3). A cluster that has reused one also matches. With
/// more than nine members, only a founder that had met no other voter is recognized.
bool derives_from(u64 history, u64 cluster, const configuration& members,
                  const auto& directory_of) noexcept {
    const std::size_t count = members.members.size();
    const auto matches = [&](const auto& had_met) {
        return history == derive_history(cluster, members, [&](node_id id) -> u64 {
                   const auto position = members.find(id) - members.members.data();
                   return had_met(static_cast<std::size_t>(position)) ? directory_of(id) : 0;
               });
    };
    if (matches([](std::size_t) { return false; })) return false;
    for (std::size_t only = 0; only < count; ++only) {
        if (matches([only](std::size_t position) { return position == only; })) return true;
    }
    for (u32 subset = 1; count <= 9 && subset >> count == 0; ++subset) {
        if (matches([subset](std::size_t position) { return (subset >> position & 1) != 0; }))
            return true;
    }
    return false;
}

/// Returns the incarnation that replaces `old` when its group is recovered or restored.
/// Members that knew `old` can thus tell their group's successor from an unrelated cluster.
constexpr u64 recovered_incarnation(u64 old) noexcept {
    return (hash_with(0, old >> 16) | 1) << 16;
}
/// Returns whether up to 16 recoveries turn `old` into `current`. An unknown incarnation is 0.
constexpr bool was_recovered_as(u64 old, u64 current) noexcept {
    for (int recoveries = 0; old != 0 && recoveries < 16; ++recoveries) {
        old = recovered_incarnation(old);
        if (same_directory(old, current)) return true;
    }
    return false;
}

/// Describes how a node's configuration lists the id of a peer.
enum class peer_listing : u8 {
    absent,       ///< The id is not a member, or the node cannot vouch for its configuration.
    known,        ///< The id is a member whose data directory is known.
    unmet_voter,  ///< The id is a bootstrap voter that the node has never had contact with.
    new_learner   ///< The id was added, and no data directory has been accepted for it yet.
};

/// A node's statement to one peer about its own history.
struct history_claim {
    /// The sender's history id. If `empty` is set, this is the id that founding would give it, or 0
    /// until the sender has heard from every other founder.
    u64 history = 0;
    bool empty = false;  ///< The sender's data directory belongs to no history yet.
    peer_listing listing = peer_listing::absent;
    /// With `known`: the incarnation that the sender expects of the peer. Otherwise, if the sender
    /// is empty: the incarnation that has answered at the peer's address, or 0.
    u64 directory = 0;
    bool answer = false;
    bool settled = false;  ///< The sender knows of a committed entry of its history.

    constexpr bool is_final() const noexcept {
        return settled && (history & final_history_bit) != 0;
    }
    constexpr bool names(u64 incarnation) const noexcept {
        return listing == peer_listing::known && same_directory(directory, incarnation);
    }
};

/// Returns whether two claims prove a common history (rule H2). Each claim is about the other node.
///
/// The ids of two members can differ until both have heard from the same leader, for example after
/// an upgrade. A configuration that knows the other directory is therefore also a proof.
constexpr bool proves_same_history(const history_claim& own, u64 own_directory,
                                   const history_claim& theirs, u64 their_directory) noexcept {
    if (own.history == theirs.history) return true;
    return own.names(their_directory) || theirs.names(own_directory);
}

/// Returns whether two directories that are not empty count as one history (rule H2).
constexpr bool share_history(const history_claim& own, u64 own_directory,
                             const history_claim& theirs, u64 their_directory) noexcept {
    if (proves_same_history(own, own_directory, theirs, their_directory)) return true;
    if (own.is_final() && theirs.is_final()) return false;
    // Founders that start_rule::trusted let start have different ids until they follow a leader.
    const auto is_open = [](peer_listing listing) {
        return listing == peer_listing::absent || listing == peer_listing::unmet_voter;
    };
    return is_open(own.listing) && is_open(theirs.listing) &&
           (own.listing != peer_listing::absent || theirs.listing != peer_listing::absent);
}

/// Returns whether an empty directory may join the history of the leader that made this claim (rule
/// H3). It may not if the leader expects another directory under its id.
constexpr bool may_adopt_history(const history_claim& leader, u64 own_directory) noexcept {
    return !leader.empty && (leader.listing != peer_listing::known || leader.names(own_directory));
}

/// Returns whether a founder without entries may adopt `history` because the directory `sender` has
/// `reported` an id (rule H3). `known` is the directory that it has registered for that member.
constexpr bool vouches_for(u64 history, u64 reported, u64 sender, u64 known) noexcept {
    return reported == history && known != 0 && same_directory(known, sender);
}

/// Returns whether the claim of a leader shows that the receiver is none of its founders (rule M7).
constexpr bool rules_out_founding(const history_claim& leader) noexcept {
    return leader.listing == peer_listing::absent || leader.listing == peer_listing::new_learner;
}

/// Returns whether a would-be founder may accept the introductions of a voter (rules H4 and M7).
/// `reached` means that the voter has answered at its configured address.
constexpr bool may_found_with(const history_claim& own, u64 own_directory,
                              const history_claim& theirs, bool reached) noexcept {
    if (own.history != 0 && theirs.history == own.history) return true;
    if (theirs.empty) return reached && same_directory(theirs.directory, own_directory);
    // A voter that expects another directory may have dialled this node by mistake.
    return reached || may_adopt_history(theirs, own_directory);
}

inline bool is_from_leader(const message& body) noexcept {
    return std::holds_alternative<append_request>(body) ||
           std::holds_alternative<snapshot_offer>(body);
}

// A claim travels as a PreVote for term 0, which no candidate sends. Every Transport can carry it.
// A node of 0.3 or earlier denies that PreVote in any state, and thereby reveals its version.
inline constexpr u64 claim_round = 0x7473'6968'6b74'7200;  // "rtkhist"; the low byte holds flags.
constexpr bool is_claim_round(u64 round) noexcept { return round >> 8 == claim_round >> 8; }

constexpr vote_request as_message(const history_claim& claim) noexcept {
    const u64 flags = u64{claim.answer} | u64{claim.empty} << 1 |
                      static_cast<u64>(claim.listing) << 2 | u64{claim.settled} << 4;
    return {{}, {{claim.history}, {claim.directory >> 16}}, claim_round | flags, true, false};
}

/// Returns the claim that `body` carries, if any.
inline std::optional<history_claim> claim_in(const message& body) noexcept {
    const auto* carrier = std::get_if<vote_request>(&body);
    if (carrier == nullptr || carrier->term || !is_claim_round(carrier->round)) return std::nullopt;
    return history_claim{carrier->last.index.value << 16 >> 16,
                         (carrier->round & 2) != 0,
                         static_cast<peer_listing>(carrier->round >> 2 & 3),
                         carrier->last.term.value << 16,
                         (carrier->round & 1) != 0,
                         (carrier->round & 16) != 0};
}

/// Returns whether `body` is the reply of a release without history ids to a claim.
inline bool denies_claim(const message& body) noexcept {
    const auto* reply = std::get_if<vote_reply>(&body);
    return reply != nullptr && is_claim_round(reply->round);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
