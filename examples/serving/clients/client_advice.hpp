#pragma once
// Advice that a server adds to a reply when it cannot redirect the client to the leader.

#include <string>

#include <raftkit/server_tools.hpp>

#include <serving/options.hpp>

namespace serving {

// The reasons why a node rejects the request to bootstrap a cluster.
inline constexpr const char* still_opening_text =
    "this node is still opening its data directory; try again in a moment";
inline constexpr const char* not_founding_text =
    "this node is not waiting to bootstrap a cluster: it runs without --found on-request, or its "
    "cluster already exists";

/// Returns the instructions that tell an operator how to add this node to a cluster. They name this
/// server's own options and commands.
inline raftkit::server_tools::join_steps join_steps_of(const options& opts) {
    const std::string id = std::to_string(opts.id.value);
    const auto own = opts.cluster.find(opts.id);
    const std::string address = own != opts.cluster.end() ? own->second : "HOST:PEER_PORT";
    const std::string add =
        opts.add_and_promote == nullptr
            ? "on the leader, add node " + id + " at " + address + " and promote it"
            : "send the leader " + opts.add_and_promote(id, address);
    return {"--join ", add, std::string("send ") + opts.found_request + " to"};
}

/// Describes what a node without data is waiting for before it can start, or returns "" if it is
/// not waiting. A node that was added with --join replays old configurations while it catches up.
/// It does not wait for their members, so the text is empty for such a node.
inline std::string first_start_text(const options& opts, const raftkit::node_status& now) {
    if (opts.join != 0 && now.readiness != raftkit::node_readiness::state::not_added) return {};
    return raftkit::server_tools::first_start_text(now, join_steps_of(opts));
}

/// Returns the result of first_start_text() as " (TEXT)", or "" if that result is empty.
inline std::string first_start_suffix(const options& opts, const raftkit::node_status& now) {
    const std::string text = first_start_text(opts, now);
    return text.empty() ? text : " (" + text + ")";
}

/// Returns a sentence that tells the operator to add `member` to --cluster too, or "" if it is
/// already listed there. The sentence follows the advice to add `member` to --client-peers, which
/// alone would make the next start fail.
inline std::string cluster_option_hint(const options& opts, raftkit::node_id member,
                                       const std::string& peer_address) {
    if (opts.cluster.contains(member)) return {};
    return ". --client-peers accepts only ids that are in --cluster: add " +
           std::to_string(member.value) + "=" +
           (peer_address.empty() ? "HOST:PEER_PORT" : peer_address) + " to --cluster, too";
}

}  // namespace serving
