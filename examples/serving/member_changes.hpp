#pragma once
// Adds, promotes and removes single members, independently of the server's client protocol.

#include <algorithm>
#include <cstdio>
#include <string>

#include <raftkit/core/configuration_change.hpp>
#include <raftkit/io/socket.hpp>
#include <raftkit/server_tools.hpp>

namespace serving {

enum class member_change : raftkit::u8 { add, add_voter, promote, remove };

/// Formats a cluster id as --join expects it.
inline std::string cluster_id_text(raftkit::u64 cluster) {
    char text[20];
    std::snprintf(text, sizeof text, "%llx", static_cast<unsigned long long>(cluster));
    return text;
}

/// Formats the members' ids as "1,2,3".
inline std::string member_ids(const raftkit::configuration& list) {
    std::string ids;
    for (const raftkit::member& each : list.members)
        ids += (ids.empty() ? "" : ",") + std::to_string(each.id.value);
    return ids;
}

inline bool is_peer_address(const std::string& text) {
    return raftkit::server_tools::may_be_address(text) && !text.ends_with(":0") &&
           text.size() <= raftkit::address_bytes_max;
}

/// Applies the change to `list`. Returns an error message or "". Only an addition uses `address`.
inline std::string edit_members(raftkit::configuration& list, member_change change,
                                raftkit::node_id id, const std::string& address) {
    using raftkit::member_role;
    const auto existing = std::find_if(list.members.begin(), list.members.end(),
                                       [&](const raftkit::member& each) { return each.id == id; });
    const bool adds = change == member_change::add || change == member_change::add_voter;
    const bool pending_voter = raftkit::core::find_away(list, id) != nullptr;
    if (adds == (existing != list.members.end()) &&
        !(pending_voter && change == member_change::remove)) {
        return "node " + std::to_string(id.value) +
               (adds ? " is a member already" : " is not a member") + ": the members are " +
               member_ids(list);
    }
    if (adds) {
        if (!is_peer_address(address)) return "give the new member's peer address as HOST:PORT";
        list.members.push_back({id, member_role::learner, member_role::none, 0, address});
        if (change == member_change::add_voter && !pending_voter)
            list.away.push_back({id, member_role::voter, member_role::none, 0, address});
    } else if (change == member_change::promote) {
        existing->role = member_role::voter;
    } else {
        raftkit::core::remove_member(list, id);
    }
    return {};
}

/// Checks the address of a replacement node, which may be empty if the node is already a member.
/// Returns an error message or "".
inline std::string check_replacement(const raftkit::configuration& list,
                                     raftkit::node_id replacement, const std::string& address) {
    if (address.empty() ? list.find(replacement) != nullptr : is_peer_address(address)) return {};
    return "give the peer address of node " + std::to_string(replacement.value) + " as HOST:PORT";
}

/// Returns the error message for a membership change that would leave no quorum. The message points
/// to the unresponsive members, because an operator who removes a live member while another is dead
/// has usually picked the wrong one. `status` and `force` are this server's spellings of the status
/// command and the force option.
inline std::string no_quorum_text(raftkit::u64 missing, const char* status, const char* force) {
    return "refused: the change would leave no quorum, which would block all writes and membership "
           "changes. " +
           std::to_string(missing) + " more of the remaining voters must be reachable first. " +
           status + " shows which members are silent; restart or remove one of those. With " +
           force + ", the change is made anyway, and writes stop until enough voters are reachable";
}

}  // namespace serving
