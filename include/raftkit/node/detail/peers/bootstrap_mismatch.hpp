#pragma once
// A peer that was started with another list of members is of another cluster, and its id tells the
// list only to who guesses it. Most mistakes are small: a member more or less.

#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct other_members {
    node_id peer;        // 0: there is none
    u32 mine = 0;        // how many members each of the two was started with
    u32 theirs = 0;      // 0: unknown
    u64 of_cluster = 0;  // the peer's

    // `id`: this node's cluster, which began with `state` and the list of `numbers`.
    void see(node_id from, u64 cluster, u64 id, const node_options& numbers, digest128 state);
};

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/bootstrap_mismatch.hpp>
#endif
