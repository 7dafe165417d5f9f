#pragma once
// The words of Raft as types: positions, identities, members, snapshots. No behaviour beyond the
// vote rule.

#include <array>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

using term_t = ordinal<struct term_tag>;
using index_t = ordinal<struct index_tag>;
using node_id = ordinal<struct node_id_tag>;
using ticket = ordinal<struct ticket_tag>;  // names one persist batch; strictly increasing
using request_id = ordinal<struct request_id_tag>;

// A larger term can't be reached by counting; a peer that names one lies (scenario A17).
inline constexpr term_t term_max{u64{1} << 62};
inline constexpr index_t index_max{u64{1} << 62};
inline constexpr u32 peers_max = 32;
inline constexpr u32 address_bytes_max = 255;

struct log_id {
    index_t index;
    term_t term;
    friend constexpr bool operator==(log_id, log_id) noexcept = default;
};
// The vote rule, Raft §5.4.1.
constexpr bool at_least_as_new(log_id a, log_id b) noexcept {
    return a.term != b.term ? a.term > b.term : a.index >= b.index;
}

struct identity {
    u64 cluster = 0;
    u64 group = 1;
    node_id self;
    u64 incarnation = 0;  // 48 random bits drawn with the directory, 16 that count its fences
};

// Whether two incarnations are lives of one data directory.
constexpr bool same_directory(u64 one, u64 other) noexcept { return (one >> 16) == (other >> 16); }

namespace core {
// In an incarnation's count: an emptied directory that asks to take its member's place again.
inline constexpr u64 return_mark = 0x8000;
// The bits of an incarnation that count how often its directory was repaired.
inline constexpr u64 repair_count_mask = return_mark - 1;
constexpr bool asks_to_return(u64 incarnation) noexcept { return (incarnation & return_mark) != 0; }
}  // namespace core

struct hard_state {
    term_t term;
    node_id voted_for;
    index_t commit_hint;  // never above what was stable; may be older
    friend constexpr bool operator==(const hard_state&, const hard_state&) noexcept = default;
};

enum class member_role : u8 { none, voter, learner, witness };

struct member {
    node_id id;
    member_role role = member_role::voter;     // in the incoming half
    member_role old_role = member_role::none;  // in the outgoing half; read only while joint
    u64 incarnation = 0;                       // 0: a bootstrap member, bound by the peer_book
    std::string address;                       // opaque to the core, at most 255 bytes
    friend bool operator==(const member&, const member&) = default;
};

struct configuration {  // at most 32 members: checked when decoded, never assumed
    index_t index;      // of its entry; 0: the bootstrap configuration
    bool joint = false;
    std::vector<member> members;  // sorted by id
    // What the programs of all members can store and execute. Only a leader raises them.
    u32 level = 1;     // of raftkit's own formats; 1: the first release reads everything
    u32 commands = 0;  // of the state machine: its `commands`
    u32 traits = 0;    // what the machines of all members have: core::trait_*
    // Voters to come, sorted by id: whose disk was emptied, or who was added to be one. They have
    // no vote; a leader adds them as learners and promotes them (docs/guides/membership.md). Needs
    // level 2.
    std::vector<member> away{};

    const member* find(node_id id) const noexcept {
        for (const member& each : members) {
            if (each.id == id) return &each;
        }
        return nullptr;
    }
    // A voter of either half has a vote (known bug 7).
    bool votes(node_id id) const noexcept {
        const member* found = find(id);
        return found != nullptr && (found->role == member_role::voter ||
                                    (joint && found->old_role == member_role::voter));
    }
    friend bool operator==(const configuration&, const configuration&) = default;
};

namespace core {
// Commands behind the first list that has it are framed: port/request_key.hpp.
inline constexpr u16 trait_keyed = 1;
/// From the first configuration that has this trait, the session table stores replies in their
/// portable form (session/detail/portable_reply.hpp). A cluster agrees on this trait together with
/// `trait_keyed` or after it.
inline constexpr u16 trait_portable_replies = 2;
/// From the first configuration that has this trait, the log may contain the entries that advance
/// the replicated clock (port/detail/clock_entry.hpp).
inline constexpr u16 trait_timers = 4;
/// From the first configuration that has this trait, snapshots may contain the deltas of a typed
/// state (docs/reference/containers.md). Every node since version 0.4 supports it.
inline constexpr u16 trait_typed_deltas = 8;
/// From the first configuration that has this trait, the session table replaces a released session
/// with a tombstone (session/detail/released_session.hpp).
inline constexpr u16 trait_session_release = 16;
/// The name of a section that holds the delta of a typed state, and needs core::trait_typed_deltas.
inline constexpr const char* typed_delta_section_name = "raftkit-changes";
/// The name of the snapshot section that holds the replicated clock.
inline constexpr const char* clock_section_name = "raftkit-clock";
/// The traits that a state machine wrapped in `exactly_once` supports.
inline constexpr u16 traits_of_exactly_once =
    trait_keyed | trait_portable_replies | trait_session_release;
}  // namespace core

struct snapshot_id {  // the same position from two leaders is not the same bytes
    log_id at;
    u64 nonce = 0;
    friend constexpr bool operator==(snapshot_id, snapshot_id) noexcept = default;
};
// The one order of snapshots: by index, then term, then nonce (known bug 51).
constexpr bool older(snapshot_id a, snapshot_id b) noexcept {
    if (a.at.index != b.at.index) return a.at.index < b.at.index;
    if (a.at.term != b.at.term) return a.at.term < b.at.term;
    return a.nonce < b.nonce;
}

using digest128 = std::array<u64, 2>;  // made by base/checksum.hpp

enum class snapshot_origin : u8 { captured, installed, imported };

struct snapshot_meta {  // what the core needs of a snapshot
    snapshot_id id;
    configuration members;  // in force at id.at.index
    u64 bytes = 0;
    digest128 digest{};
    u32 sections = 0;
    u16 format = 1;
    snapshot_origin origin = snapshot_origin::captured;
    bool installing = false;  // until settle()
    // Only in Machine::restore(), never stored: it replaces the state at one place of this log.
    bool through_log = false;
    /// The snapshot's schema. It is set only in the argument of a state machine's restore(); see
    /// snapshot_manifest::meta_for_restore().
    std::optional<u32> schema{};
    friend bool operator==(const snapshot_meta&, const snapshot_meta&) = default;
};

struct snapshot_basis {  // answer of consensus::basis_at
    log_id at;
    configuration members;
};

struct log_base {
    log_id at;
    configuration members;
};

enum class role_kind : u8 { follower, pre_candidate, candidate, leader };

constexpr const char* name_of(role_kind role) noexcept {
    switch (role) {
        case role_kind::follower: return "follower";
        case role_kind::pre_candidate: return "precandidate";
        case role_kind::candidate: return "candidate";
        case role_kind::leader: return "leader";
    }
    return "?";
}

// How a peer answers an offered snapshot.
enum class install_status : u8 {
    installed,
    already_have,
    installing,
    busy,
    stale,
    corrupt,
    restore_failed,
    cancelled
};

constexpr const char* name_of(install_status status) noexcept {
    switch (status) {
        case install_status::installed: return "installed";
        case install_status::already_have: return "already_have";
        case install_status::installing: return "installing";
        case install_status::busy: return "busy";
        case install_status::stale: return "stale";
        case install_status::corrupt: return "corrupt";
        case install_status::restore_failed: return "restore_failed";
        case install_status::cancelled: return "cancelled";
    }
    return "?";
}

RAFTKIT_NAMESPACE_END
