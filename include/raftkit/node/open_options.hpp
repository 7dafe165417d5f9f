#pragma once
// What open() is told: who this node is, where its data and the members are, and its policies.
//
//   auto options = open_options().self(1).data_in("data-1");
//   options.member(1, "db1:7001").member(2, "db2:7001").member(3, "db3:7001");
//   auto node = open<words>(options.with(trigger::entries{10'000}));

#include <string>
#include <string_view>
#include <type_traits>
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
    // observer that they name instead; a presets::log_lines there is told of the first start, too.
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
logged_policies add_log(node_id self, bool log, default_policies& policies);

// A tee is known by its shape: to declare it here would make the C library's tee() ambiguous.
template <class Observer, std::size_t At>
concept tee_reaches = (std::tuple_size<decltype(Observer::observers)>::value > At);

// The log that an observer is, or the first one in its tee from `At` on; null: there is none.
template <std::size_t At = 0, class Observer>
presets::log_lines* log_in(Observer& observer) noexcept {
    if constexpr (std::is_convertible_v<Observer*, presets::log_lines*>) {
        return &observer;
    } else if constexpr (tee_reaches<Observer, At>) {
        using std::get;
        presets::log_lines* const found = detail::log_in(get<At>(observer.observers));
        return found != nullptr ? found : detail::log_in<At + 1>(observer);
    } else {
        return nullptr;
    }
}
template <class Policies>
concept policies_with_observer =
    requires(Policies& policies) { detail::log_in(policies.observer); };
// Where the lines of the first start go: to the log that open() added, or to the program's own.
template <class Policies>
presets::log_lines* added_log(Policies& policies) noexcept {
    if constexpr (policies_with_observer<Policies>) {
        return detail::log_in(policies.observer);
    } else {
        return nullptr;  // no second error after the sentence about such policies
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
    presets::log_lines* const lines = detail::added_log(chosen);
    if (lines != nullptr && !lines->id) lines->id = node.who.self;
    return detail::options_with<decltype(chosen)>{*this, std::move(chosen)};
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/open_options.hpp>
#endif
