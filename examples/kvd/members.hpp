#pragma once
// The members as kvd describes them to clients, for all commands that list them.

#include <string>
#include <vector>

#include <raftkit/core/types.hpp>

#include "addresses.hpp"

namespace kvd {

class session;

struct shown_member {
    raftkit::node_id id;
    std::string name;  ///< The node id as 40 hexadecimal digits, the form that Redis uses.
    address at;
    bool leads = false, silent = false;
};

std::string node_name(raftkit::node_id id);
/// Returns all members, with the leader first.
std::vector<shown_member> all_members(session& by);
/// Returns the responsive members whose client address is known.
std::vector<shown_member> usable_members(session& by);

}  // namespace kvd
