#pragma once
// Diagnoses a peer that was started with a different bootstrap configuration, and so has a
// different cluster id. The id is a digest of that configuration, so the peer's configuration can
// only be guessed. Guessing usually works, because most mistakes add or omit one member.

#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct bootstrap_mismatch {
    node_id peer;          // 0 if no mismatch has been seen.
    u32 own_members = 0;   // The number of members in this node's bootstrap list.
    u32 peer_members = 0;  // The number of members in the peer's list, or 0 if unknown.
    u64 peer_cluster = 0;  // The peer's cluster id.

    /// Records that the peer `from` presented the cluster id `cluster`. `id` is this node's cluster
    /// id. It was derived from the bootstrap configuration in `options` and from `state`, the
    /// digest of the snapshot that the cluster was bootstrapped from, if any.
    void record(node_id from, u64 cluster, u64 id, const node_options& options, digest128 state);
};

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/bootstrap_mismatch.hpp>
#endif
