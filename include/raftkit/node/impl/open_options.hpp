#pragma once
// The setters of open_options, and the bootstrap configuration and logger that open() derives from
// those options.

#include <algorithm>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/node/open_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

RAFTKIT_INLINE open_options& open_options::self(u64 id) noexcept {
    node.who.self = {id};
    return *this;
}
RAFTKIT_INLINE open_options& open_options::member(u64 id, std::string_view address) {
    addresses.emplace_back(node_id{id}, address);
    return *this;
}
RAFTKIT_INLINE open_options& open_options::join(u64 cluster, std::string_view address) {
    node.who.cluster = cluster;
    node.bootstrap.reset();
    listen = address;
    joins = true;
    return *this;
}
RAFTKIT_INLINE open_options& open_options::data_in(std::string_view path) {
    directory = path;
    return *this;
}

namespace detail {

RAFTKIT_INLINE error list_members(open_options& options) {
    if (options.node.bootstrap || options.node.who.cluster != 0) return {};
    if (options.joins) return {errc::invalid_option, 0, option_errors.join_cluster};
    if (options.addresses.empty()) return {};
    configuration all;
    for (const auto& [id, address] : options.addresses)
        all.members.push_back({id, member_role::voter, member_role::none, 0, address});
    sort_few(all.members.data(), all.members.size(),
             [](const member& a, const member& b) { return a.id < b.id; });
    options.node.bootstrap = std::move(all);
    return {};
}

RAFTKIT_INLINE logged_policies add_log(node_id self, bool log, default_policies& rules) {
    using level = presets::log_lines::level;
    logged_policies logged{std::move(rules)};
    logged.observer.id = self;
    logged.observer.shows = log ? level::problems : level::nothing;
    logged.observer.turned_off = "Set open_options::log = false to turn off this log";
    return logged;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
