#pragma once
// The validation of a host's options, the options of its groups, and their priorities.

#include <algorithm>
#include <set>

#include <raftkit/io/address.hpp>
#include <raftkit/node/hosting/fixed_options.hpp>
#include <raftkit/node/hosting/rules.hpp>
#include <raftkit/storage/identity.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline error check_group_options(const group_options& group) noexcept {
    const auto invalid = [&](const char* where) {
        return error{errc::invalid_option, 0, where, group.id};
    };
    if (group.id == 0 || group.id == ~u64{0})
        return {errc::invalid_option, 0, host_errors.group_id};
    if (group.founders && group.cluster) return invalid(host_errors.members_and_join);
    if (group.cluster == u64{0}) return invalid(host_errors.join_cluster);
    if (!group.begin_with.empty() && !group.founders)
        return invalid(host_errors.begin_with_needs_members);
    if (group.node && (group.node->bootstrap || group.node->who.cluster != 0))
        return {errc::invalid_option, 0, host_errors.group_identity_in_node};
    return {};
}

// The configuration contains the addresses, so that a host that joins later can reach the members.
inline result<configuration> bootstrap_configuration(const group_options& group, node_id self,
                                                     const hosting::address_book& addresses) {
    std::set<u64> ids;
    for (const u64 id : *group.founders) {
        if (!ids.insert(id).second)
            return error{errc::invalid_option, 0, host_errors.member_twice, id};
    }
    if (!ids.contains(self.value))
        return error{errc::invalid_option, 0, host_errors.members_lack_self, group.id};
    configuration voters;
    for (const u64 id : ids) {
        const auto found = addresses.find({id});
        const bool is_known = found != addresses.end();
        if (!is_known && id != self.value)
            return error{errc::invalid_option, 0, host_errors.member_without_address, id};
        voters.members.push_back(
            {{id}, member_role::voter, member_role::none, 0, is_known ? found->second : ""});
    }
    return voters;
}

}  // namespace detail

namespace hosting {

RAFTKIT_INLINE error check_peer(node_id id, std::string_view address) {
    if (!id) return {errc::invalid_option, 0, detail::host_errors.peer_id};
    if (address.size() <= address_bytes_max && detail::may_be_address(address)) return {};
    return detail::about({errc::invalid_option, 0, detail::host_errors.peer_address}, address);
}

RAFTKIT_INLINE identity identity_of(const host_options& options) {
    return {cluster_id_of(options.node.cluster_name, {}), detail::host_directory_group,
            options.node.who.self, 0};
}

RAFTKIT_INLINE error check_peer_of(const host_options& options, node_id id,
                                   std::string_view address) {
    const bool is_custom =
        options.network && !address.empty() && address.size() <= address_bytes_max;
    return id && is_custom ? error{} : check_peer(id, address);
}

RAFTKIT_INLINE error check_host_options(const host_options& options) {
    const auto invalid = [](const char* where) { return error{errc::invalid_option, 0, where}; };
    node_options node = options.node;
    if (!node.who.self) return invalid(detail::host_errors.no_id);
    if (node.bootstrap || node.who.cluster != 0)
        return invalid(detail::host_errors.group_identity_in_node);
    if (!node.check_quorum || !node.prevote)
        return invalid(detail::host_errors.needs_quorum_checks);
    if (node.command_bytes_max > 32U << 20)
        return detail::host_errors.command_bytes.with(node.command_bytes_max);
    if (options.live_log_bytes_max == 0)
        return detail::host_errors.log_budget.with(options.live_log_bytes_max);
    std::set<node_id> ids;
    for (const auto& [id, address] : options.addresses) {
        if (const error why = check_peer_of(options, id, address)) return why;
        if (!ids.insert(id).second)
            return {errc::invalid_option, 0, detail::host_errors.peer_twice, id.value};
    }
    if (const error why = options.quota.validate().why()) return why;
    node.who.cluster = 1;  // Each group supplies a cluster id or a bootstrap configuration.
    return node.validate().why();
}

RAFTKIT_INLINE result<node_options> options_for_group(const node_options& host,
                                                      const address_book& addresses,
                                                      const group_options& group,
                                                      const group_history& history) {
    if (const error why = detail::check_group_options(group)) return why;
    node_options options = group.node.value_or(host);
    if (const error why = check_fixed_options(host, options)) return why;
    options.who.group = group.id;
    // With one seed, all groups of a host would draw the same election timeouts.
    if (options.seed != 0) options.seed = prng(options.seed ^ prng(group.id).next()).next() | 1;

    if (group.cluster) {
        options.who.cluster = *group.cluster;
        return options;
    }
    // The group may live on other hosts by now. Its former members must never found it again, not
    // even from the empty log of a replica that has joined after the removal.
    if (group.founders && !history.was_removed) {
        result<configuration> voters =
            detail::bootstrap_configuration(group, host.who.self, addresses);
        if (!voters) return voters.why();
        options.bootstrap = std::move(*voters);
        return options;
    }
    if (history.cluster) {
        options.who.cluster = *history.cluster;
        return options;
    }
    if (group.founders)
        return error{errc::not_member, 0, detail::host_errors.was_removed, group.id};
    return error{errc::not_found, 0, detail::host_errors.not_stored, group.id};
}

RAFTKIT_INLINE u32 leader_priority(u64 group, const configuration& members, node_id self) noexcept {
    u32 voters = 0, position = 0;
    bool votes = false;
    for (const member& each : members.members) {
        if (each.role != member_role::voter) continue;
        ++voters;
        if (each.id < self) ++position;
        votes |= each.id == self;
    }
    if (!votes) return 100 - voters;
    // Each run of `pairs` ids selects every first and second choice once. With round-robin
    // placement, a set of voters gets the same position in every run, so each run is rotated by the
    // next multiple of an irrational number. The fraction of sqrt(115) suits 3 to 16 hosts.
    const u64 pairs = std::max(voters * (voters - 1), 1U), run = (group - 1) / pairs;
    const u64 rotation = static_cast<u32>(run * 0xb94b4dc5) * pairs >> 32;
    group = run * pairs + (group + rotation) % pairs;
    // Read the id as a number with the mixed radix n, n - 1, ... Each digit selects the next choice
    // among the voters that remain.
    for (u32 remaining = voters;; group /= remaining--) {
        const u64 choice = group % remaining;
        if (choice == position) return 100 - (voters - remaining);
        if (choice < position) --position;
    }
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
