#pragma once
// What open() is told: who this node is, where its data and the members are, and its policies.
//
//   auto options = open_options().self(1).data_in("data-1");
//   options.member(1, "db1:7001").member(2, "db2:7001").member(3, "db3:7001");
//   auto node = open<words>(options.with(trigger::entries{10'000}));

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/node/options.hpp>
#include <raftkit/policy/observe/log_lines.hpp>
#include <raftkit/policy/with.hpp>
#include <raftkit/storage/wal/options.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct open_options {
    // Without a bootstrap list `addresses` are one, all voters; unless `who.cluster` is named: then
    // this node joins that cluster when a member of it adds it.
    node_options node;
    std::string directory, listen;
    std::vector<std::pair<node_id, std::string>> addresses;
    // A snapshot's directory, for the first start: the cluster begins with that state. Every member
    // names the same one. Where a state is there already it is not looked at, and may be gone:
    // replicated::begin_with_ignored() says so.
    std::string begin_with;
    damage* found = nullptr;  // filled if open() fails for a damaged file: which, and where
    // Problems, and the first start, on the standard error output. Policies of one's own have the
    // observer that they name instead.
    bool log = true;
    // Numbers of the log's files and of the connections between nodes; null: the defaults. Read
    // while open() runs. Directory, addresses and the limits of messages are those from above.
    const wal_options* storage = nullptr;
    const tcp_options* transport = nullptr;

    open_options& self(u64 id) noexcept;
    // Once for each member, this one included: where the others reach it, as "host:port".
    open_options& member(u64 id, std::string_view address);
    open_options& data_in(std::string_view path);  // sets `directory`
    // For open(): these options, and policies in the place of the defaults (policy/with.hpp). The
    // log stays unless an observer is among them.
    template <class... Policy>
    [[nodiscard]] auto with(Policy... each) const;
};

namespace detail {

// Members are the addresses, all voters, unless something else was said.
void list_members(open_options& options);

struct logged_policies : default_policies {
    presets::log_lines observer{};
};
// Takes `rules`.
logged_policies add_log(node_id self, bool log, default_policies& rules);
// The log that open() added; null where the program has an observer of its own.
template <class Policies>
presets::log_lines* added_log(Policies& rules) noexcept {
    using added = decltype(&logged_policies::observer);
    if constexpr (requires { requires std::is_same_v<decltype(&Policies::observer), added>; }) {
        return &rules.observer;
    } else {
        return nullptr;
    }
}

template <class Policies>
struct options_with {
    open_options options;
    Policies policies;
};

}  // namespace detail

template <class... Policy>
auto open_options::with(Policy... each) const {
    default_policies defaults;
    auto chosen = detail::override_policies(detail::add_log(node.who.self, log, defaults),
                                            std::move(each)...);
    return detail::options_with<decltype(chosen)>{*this, std::move(chosen)};
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/open_options.hpp>
#endif
