#pragma once
// The members as kvd describes them to clients, for all commands that list them.

#include <string>
#include <vector>

#include <raftkit/core/types.hpp>

#include "addresses.hpp"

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

}  // namespace kvd
