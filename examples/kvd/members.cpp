#include "members.hpp"

#include <algorithm>

#include "server.hpp"
#include "session.hpp"

namespace kvd {

std::string node_name(raftkit::node_id id) {
    static const char* digits = "0123456789abcdef";
    std::string name(40, '0');
    for (std::size_t at = 40; id.value != 0 && at > 0; id.value /= 16)
        name[--at] = digits[id.value % 16];
    return name;
}

std::vector<member_info> all_members(session& client) {
    const raftkit::node_id leader = client.group().status().leader;
    std::vector<member_info> members;
    for (const auto& [id, role] : client.group().members()) {
        members.push_back(
            {id, node_name(id), client.address_of(id), id == leader, client.group().is_silent(id)});
    }
    std::stable_partition(members.begin(), members.end(),
                          [](const auto& each) { return each.is_leader; });
    return members;
}

std::vector<member_info> reachable_members(session& client) {
    std::vector<member_info> members = all_members(client);
    std::erase_if(members,
                  [](const auto& each) { return each.unresponsive || !each.endpoint.known(); });
    return members;
}

}  // namespace kvd
