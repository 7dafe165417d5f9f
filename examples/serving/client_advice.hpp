#pragma once
// What a server adds to its answer when it can't send a client to the leader.

#include <string>

#include <raftkit/node/first_start.hpp>

#include "options.hpp"

namespace serving {

// Who holds up the first start, in parentheses after a blank; empty: nobody. A node that joins
// passes through old lists of members, which say nothing about that.
inline std::string first_start_note(const options& of, const raftkit::node_status& now) {
    const std::string text = of.join == 0 ? raftkit::detail::first_start_text(now) : "";
    return text.empty() ? text : " (" + text + ")";
}

// A sentence that follows the advice to add `member` to --client-peers, where that alone would make
// the next start fail; else empty.
inline std::string cluster_note(const options& of, raftkit::node_id member,
                                const std::string& peer_address) {
    if (of.cluster.contains(member)) return {};
    return ". --client-peers takes only ids that are in --cluster: add " +
           std::to_string(member.value) + "=" +
           (peer_address.empty() ? "HOST:PEER_PORT" : peer_address) + " to --cluster, too";
}

}  // namespace serving
