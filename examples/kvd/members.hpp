#pragma once
// The members as kvd describes them to clients, for all commands that list them.

#include <span>
#include <string>
#include <vector>

#include <raftkit/core/types.hpp>

#include "addresses.hpp"
#include "slot_map.hpp"

namespace kvd {

class session;

struct member_info {
    raftkit::node_id id;
    std::string name;  ///< The node id as 40 hexadecimal digits, the form that Redis uses.
    address endpoint;
    bool is_leader = false, unresponsive = false;
};

std::string node_name(raftkit::node_id id);
/// Returns all members, with the leader first.
std::vector<member_info> all_members(session& client);
/// Returns the responsive members whose client address is known.
std::vector<member_info> reachable_members(session& client);

/// Writes one element of CLUSTER SLOTS. The first node is the master.
void write_slot_range(reply_writer& reply, slot_range range, std::span<const member_info> nodes);
/// Writes one element of CLUSTER SHARDS.
void write_shard(reply_writer& reply, const std::vector<slot_range>& ranges,
                 std::span<const member_info> nodes);
/// Returns one line of CLUSTER NODES. `master` is the node that `node` follows, or 0.
std::string node_line(session& client, const member_info& node, raftkit::node_id master,
                      const std::vector<slot_range>& ranges);

struct cluster_summary {
    raftkit::u64 known_nodes = 0, masters = 0, slots_ok = 0, slots_failed = 0, epoch = 0;
};
/// Returns the reply to CLUSTER INFO.
std::string cluster_info_text(const cluster_summary& cluster);

}  // namespace kvd
