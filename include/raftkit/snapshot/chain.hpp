#pragma once
// Chains: a whole snapshot and the deltas after it, each stored as a snapshot of its own that says
// which one it was made from. Whoever is not their store sees one snapshot: the sections of all
// links, in their order, under the name of the newest.
//
//   stored   whole 100 <── delta 200 <── delta 300     whole 800 <── delta 900
//   listed                                300: [whole 100 | delta 200 | delta 300]  900: [ ... ]
//
// Pure functions over the listing of the store that has the links: store/chained.hpp.

#include <algorithm>
#include <vector>

#include <raftkit/snapshot/delta.hpp>
#include <raftkit/snapshot/detail/chain_reader.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline std::ptrdiff_t successors_of(const std::vector<snapshot_manifest>& stored,
                                    snapshot_id id) noexcept {
    return std::count_if(stored.begin(), stored.end(),
                         [&](const auto& each) { return each.made_from == id; });
}

// The links of a snapshot, the whole one first.
using snapshot_chain = std::vector<const snapshot_manifest*>;

// Empty: it is not there, or a link is missing. Valid as long as `stored` is.
inline snapshot_chain chain_of(const std::vector<snapshot_manifest>& stored, snapshot_id id) {
    snapshot_chain links;
    for (;;) {
        const auto at = std::find_if(stored.begin(), stored.end(),
                                     [&](const auto& each) { return each.meta.id == id; });
        // From an older one each time: whatever a manifest says, there is an end.
        if (at == stored.end() || (!links.empty() && !older(id, links.back()->meta.id))) return {};
        links.push_back(&*at);
        if (!is_delta(*at)) break;
        id = at->made_from;
    }
    std::reverse(links.begin(), links.end());
    return links;
}

// The snapshot that all of them are. Requires: a chain that is not empty.
inline snapshot_manifest resolve(const snapshot_chain& links) {
    return detail::join_manifests(links);
}

// The snapshots that there are: those that no other one was made from. Of `stored`, newest first.
inline std::vector<snapshot_manifest> resolve_all(const std::vector<snapshot_manifest>& stored) {
    std::vector<snapshot_manifest> whole;
    for (const snapshot_manifest& each : stored) {
        const snapshot_chain links = chain_of(stored, each.meta.id);
        if (!links.empty() && successors_of(stored, each.meta.id) == 0)
            whole.push_back(resolve(links));
    }
    return whole;
}

RAFTKIT_NAMESPACE_END
