#pragma once
// The features that a node lacks because one of its components lacks an optional member.

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace node_components {

/// docs/reference/status.md describes each value.
enum class limitation : u8 {
    no_extension_messages,
    no_peer_state,
    no_metadata,
    no_readmission,
    no_log_space_check,
    no_log_scrubbing,
    no_log_repair,
    no_snapshot_space_check,
    no_quarantine,
    no_snapshot_digests,
    no_host_log_salvage,
};

/// Returns a sentence that names the missing member and the consequence. Thread-safe.
constexpr const char* describe(limitation what) noexcept {
    switch (what) {
        case limitation::no_extension_messages:
            return "The Transport lacks announce_program() or send_note(), so only the leader "
                   "serves reads, and a cluster of several members cannot use exactly_once, timers "
                   "or command versions";
        case limitation::no_peer_state:
            return "The Transport reports no peer_state, so a follower cannot tell which members "
                   "are up, and every failover takes an election timeout";
        case limitation::no_metadata:
            return "The Transport lacks announce_metadata() or metadata_of(), so a remote client "
                   "can reach only the members whose addresses it was given";
        case limitation::no_readmission:
            return "The Transport lacks begin_again(), so a wiped member cannot ask to be "
                   "readmitted, and must be removed and added again";
        case limitation::no_log_space_check:
            return "The Storage lacks ready_for(), or its store of bytes lacks free_bytes(), so a "
                   "full disk stops the node instead of rejecting commands";
        case limitation::no_log_scrubbing:
            return "The Storage lacks scrub(), so corrupt entries are found only when they are "
                   "needed";
        case limitation::no_log_repair:
            return "The Storage lacks repair(), so a corrupt log prevents a restart";
        case limitation::no_snapshot_space_check:
            return "The SnapshotStore or its object client lacks free_bytes(), so no space is "
                   "reserved for the next snapshot";
        case limitation::no_quarantine:
            return "The SnapshotStore lacks quarantine(), so a corrupt snapshot is deleted instead "
                   "of kept";
        case limitation::no_snapshot_digests:
            return "The SnapshotStore's publish() records no digests, so the node cannot detect a "
                   "corrupt snapshot";
        case limitation::no_host_log_salvage:
            return "A host can neither scrub nor salvage a custom Storage, so a corrupt log is "
                   "found late, and prevents a restart";
    }
    return "?";
}

/// A set of limitations. It is a plain value.
struct limitation_set {
    u64 bits = 0;

    constexpr bool contains(limitation what) const noexcept {
        return (bits >> static_cast<u8>(what) & 1U) != 0;
    }
    constexpr void add_if(bool applies, limitation what) noexcept {
        bits |= u64{applies} << static_cast<u8>(what);
    }
    /// Calls `visit` with each member of the set.
    void for_each(auto visit) const {
        for (u8 number = 0; bits >> number != 0; ++number) {
            if (contains(limitation{number})) visit(limitation{number});
        }
    }
};

/// The node has found a limitation. It reports each one once after every start.
struct limitation_found {
    limitation what{};
};

}  // namespace node_components

RAFTKIT_NAMESPACE_END
