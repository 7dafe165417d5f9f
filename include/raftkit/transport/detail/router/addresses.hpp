#pragma once
// Chooses the address at which the link dials each host. All groups share the connections to a
// host, so a wrong address in one group's configuration must not displace an address that works.
//
// Invariant: unless an address is pinned, the link dials the first of `host_address::listed`.

#include <algorithm>
#include <string>
#include <utility>

#include <raftkit/transport/detail/router/state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline void router_state::pin_address(node_id id, const std::string& address) noexcept {
    host_address& known = addresses_[id];
    known.current = address;
    known.pinned = true;
    call_link(&link_table::set_address, id, address, true);
}

// Replaces the address at which `group` lists `peer`. An empty address only withdraws the old one.
inline void router_state::list_address(u64 group, group_peer& peer,
                                       const std::string& address) noexcept {
    if (address == peer.address) return;
    host_address& known = addresses_[peer.id];
    bool is_new = !address.empty();
    for (host_address::candidate& each : known.listed) {
        if (each.address == peer.address) --each.groups;
        if (each.address != address) continue;
        ++each.groups;
        is_new = false;
    }
    peer.address = address;
    std::erase_if(known.listed, [](const auto& each) { return each.groups == 0; });
    if (is_new) known.listed.push_back({address, 1});
    dial_first_address(peer.id, known);
    if (is_new && address != known.current) {
        std::erase_if(conflicts_, [&](const auto& each) { return each.host == peer.id; });
        conflicts_.push_back({peer.id, group, address, known.current, known.pinned});
    }
    if (known.listed.empty() && !known.pinned) addresses_.erase(peer.id);
}

inline void router_state::dial_first_address(node_id id, host_address& known) noexcept {
    const std::string first = known.listed.empty() ? std::string() : known.listed.front().address;
    if (known.pinned || first == known.current) return;
    known.current = first;
    known.unanswered_since = now_;
    hosts_.at(id).is_at_address = false;
    call_link(&link_table::set_address, id, first, false);
}

// Moves on to the next address of each host that does not answer at its current one. The timeout
// grows, so that a slow name lookup or handshake can complete.
inline void router_state::rotate_addresses() noexcept {
    for (auto& [id, known] : addresses_) {
        if (known.pinned) continue;
        const peer_host& host = hosts_.at(id);
        if (host.connected && host.is_at_address) {
            known.unanswered_since = now_;
            known.timeout = host_address::timeout_min;
        } else if (known.listed.size() > 1 && now_ >= known.unanswered_since + known.timeout) {
            std::rotate(known.listed.begin(), known.listed.begin() + 1, known.listed.end());
            known.timeout = std::min(known.timeout + seconds(1), host_address::timeout_max);
            dial_first_address(id, known);
        }
    }
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
