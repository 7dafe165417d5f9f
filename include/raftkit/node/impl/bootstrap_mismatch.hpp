#pragma once
// Guesses the number of members in another node's bootstrap configuration from its cluster id.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/node/detail/peers/bootstrap_mismatch.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Returns the size of a bootstrap configuration that hashes to the id `cluster`, or 0 if none is
// found. The candidates are the configurations with the ids 1 to n, and this node's configuration
// with one member added or up to two removed.
[[gnu::cold]] RAFTKIT_INLINE u32 guess_member_count(u64 cluster, const node_options& options,
                                                    digest128 state) {
    const configuration& own = *options.bootstrap;
    const auto matches = [&](const configuration& list) {
        return !list.members.empty() && cluster_id_of(options.cluster_name, list, state) == cluster;
    };
    const auto voter = [](u64 id) {
        return member{{id}, member_role::voter, member_role::none, 0, {}};
    };
    const auto size = [](const configuration& list) {
        return static_cast<u32>(list.members.size());
    };
    configuration counted;
    for (u64 id = 1; id <= peers_max; ++id) {
        counted.members.push_back(voter(id));
        if (matches(counted)) return size(counted);
        if (own.find({id}) != nullptr) continue;
        configuration more = own;
        more.members.push_back(voter(id));
        sort_few(more.members.data(), more.members.size(),
                 [](const member& a, const member& b) { return a.id < b.id; });
        if (matches(more)) return size(more);
    }
    for (const member& one : own.members) {
        for (const member& other : own.members) {  // If equal, only one member is removed.
            configuration less = own;
            drop_few(less.members,
                     [&](const member& each) { return each.id == one.id || each.id == other.id; });
            if (matches(less)) return size(less);
        }
    }
    return 0;
}

RAFTKIT_INLINE void bootstrap_mismatch::record(node_id from, u64 cluster, u64 id,
                                               const node_options& options, digest128 state) {
    if (!options.bootstrap || !same_cluster_name(cluster, id) ||
        cluster_id_of(options.cluster_name, *options.bootstrap, state) != id)
        return;
    if (cluster != std::exchange(peer_cluster, cluster))
        peer_members = guess_member_count(cluster, options, state);
    peer = from;
    own_members = static_cast<u32>(options.bootstrap->members.size());
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
