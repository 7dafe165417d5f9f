#pragma once
// Guesses with how many members another node was started.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/node/detail/peers/bootstrap_mismatch.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Lists of 1 to n, and ours with one member more, or with one or two less.
[[gnu::cold]] RAFTKIT_INLINE u32 members_of_cluster(u64 cluster, const node_options& numbers,
                                                    digest128 state) {
    const configuration& mine = *numbers.bootstrap;
    const auto is_it = [&](const configuration& list) {
        return !list.members.empty() && cluster_id_of(numbers.cluster_name, list, state) == cluster;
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
        if (is_it(counted)) return size(counted);
        if (mine.find({id}) != nullptr) continue;
        configuration more = mine;
        more.members.push_back(voter(id));
        sort_few(more.members.data(), more.members.size(),
                 [](const member& a, const member& b) { return a.id < b.id; });
        if (is_it(more)) return size(more);
    }
    for (const member& one : mine.members) {
        for (const member& other : mine.members) {  // both may be the same
            configuration less = mine;
            drop_few(less.members,
                     [&](const member& each) { return each.id == one.id || each.id == other.id; });
            if (is_it(less)) return size(less);
        }
    }
    return 0;
}

RAFTKIT_INLINE void other_members::see(node_id from, u64 cluster, u64 id,
                                       const node_options& numbers, digest128 state) {
    if (!numbers.bootstrap || !same_cluster_name(cluster, id) ||
        cluster_id_of(numbers.cluster_name, *numbers.bootstrap, state) != id)
        return;
    if (cluster != std::exchange(of_cluster, cluster))
        theirs = members_of_cluster(cluster, numbers, state);
    peer = from;
    mine = static_cast<u32>(numbers.bootstrap->members.size());
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
