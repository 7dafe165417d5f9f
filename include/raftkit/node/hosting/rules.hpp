#pragma once
// The decisions of a host that depend only on options and on stored facts: which options are valid,
// how a group may be opened, and which member should lead it.

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <raftkit/node/hosting/options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// The "host:port" of each known host.
using address_book = std::map<node_id, std::string>;

/// The facts about a group id that the host's log records.
struct group_history {
    std::optional<u64> cluster;  ///< The cluster id of the stored replica, if there is one.
    bool was_removed = false;    ///< A replica with this id was removed from the host at some time.
};

/// Returns an `invalid_option` error if `id` or `address` cannot belong to a host.
error check_peer(node_id id, std::string_view address);
/// Returns the identity with which a host opens its log.
identity identity_of(const host_options& options);
/// Calls check_peer(), but accepts an address of any form if `options` has a custom network.
error check_peer_of(const host_options& options, node_id id, std::string_view address);
/// Returns an `invalid_option` error for the first invalid option. It ignores the options that the
/// log and the link validate themselves.
error check_host_options(const host_options& options);

/// Returns the options of the node that runs `group` on a host whose own node options are `host`.
/// Fails as scheduler::prepare() does.
result<node_options> options_for_group(const node_options& host, const address_book& addresses,
                                       const group_options& group, const group_history& history);

/// Returns the priority of the member `self`. The group id selects an order of the voters, which
/// receive the priorities 100, 99, 98 and so on. Consecutive ids select all orders in turn, so each
/// voter is the first choice of an equal share of the groups, and the second choice of an equal
/// share of the groups of a failed host. Ids at regular distances give nearly equal shares.
///
/// Hosts need not agree on the order, and those of version 0.3 use another. Each member announces
/// its own priority, and leadership moves only to a higher one.
u32 leader_priority(u64 group, const configuration& members, node_id self) noexcept;

}  // namespace hosting

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/hosting/impl/rules.hpp>
#endif
