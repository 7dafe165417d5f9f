#pragma once
// What a machine gets of a log: its commands, range by range, and between them, each where it
// stands, memberships and parts of a state that replaces its own. Whoever applies a log does so by
// this (a node's machine queue, merge_log, restore_to), so that all of them come to the same state.

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/snapshot/replacement.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Machine>
class log_feed {
public:
    // Apply context. Requires: the entries behind the last ones. The first error ends it.
    error apply(Machine& machine, const run_view& entries, reply_sink& replies) {
        return apply(machine, entries, replies, nobody_compares());
    }
    // `compare(entry)` is called where one asks for a digest of the state.
    template <class Compare>
    error apply(Machine& machine, const run_view& entries, reply_sink& replies,
                const Compare& compare) {
        const error why = apply_entries(machine, entries, replies, compare);
        return why || entries.empty() ? why : commit(machine, {entries.last(), entries.term});
    }

    // After an error or an exception: which call it was.
    const detail::machine_call& failed() const noexcept { return failed_; }

    replacement<Machine>& incoming() noexcept { return incoming_; }
    const replacement<Machine>& incoming() const noexcept { return incoming_; }

private:
    struct nobody_compares {
        void operator()(const entry_view&) const noexcept {}
    };
    template <class Compare>
    static constexpr bool heeds(entry_kind kind) noexcept {
        constexpr bool compares = !std::is_same_v<Compare, nobody_compares>;
        return kind == entry_kind::replacement || (compares && kind == entry_kind::digest) ||
               (membership_machine<Machine> && kind == entry_kind::membership) ||
               (detail::clocked_machine<Machine> && kind == entry_kind::barrier);
    }
    template <class Compare>
    error heed(Machine& machine, const entry_view& entry, block* owner, const Compare& compare);
    template <class Compare>
    error apply_entries(Machine& machine, const run_view& entries, reply_sink& replies,
                        const Compare& compare);
    // Applies `commands`, and commits each transaction that becomes full before the last of them.
    error apply_and_commit_if_full(Machine& machine, run_view commands, reply_sink& replies) {
        for (;;) {
            index_t end = commands.last();
            const error why = apply_commands(machine, commands, replies, &failed_, &end);
            if (why || end == commands.last()) return why;
            if (const error failure = commit(machine, {end, commands.term})) return failure;
            commands = commands.slice(end.next(), commands.last());
        }
    }
    // Ends the transaction of a transactional state machine, whose last entry is `at`.
    error commit([[maybe_unused]] Machine& machine, [[maybe_unused]] log_id at) {
        if constexpr (detail::transactional_machine<Machine>) {
            if (!detail::capabilities_of(machine).commits_batches) return {};
            failed_ = detail::call_at(at.index, "commit_batch", detail::advice::database);
            transactional::batch batch(at);
            return machine.commit_batch(batch).why();
        }
        return {};
    }

    replacement<Machine> incoming_;
    detail::machine_call failed_;
};

namespace detail {

// For who replays a log outside of a node: a machine that skips commands ends in another state.
template <class Machine>
error check_commands(const configuration& agreed) noexcept {
    if (!clocked_machine<Machine> && (agreed.traits & core::trait_timers) != 0)
        return {errc::incompatible, 0, service_errors.log_timers};
    const u32 supported = core::trait_timers | core::trait_typed_deltas |
                          (keyed_machine<Machine> ? core::traits_of_exactly_once : 0);
    if ((agreed.traits & ~supported) != 0)
        return {errc::incompatible, 0, membership_errors.log_idempotent};
    if (agreed.commands <= commands_of<Machine>) return {};
    return {errc::incompatible, 0, membership_errors.log_command_version, agreed.commands};
}
template <class Machine>
error check_commands(const run_view& entries) noexcept {
    for (const entry_view each : entries) {
        if (each.kind != entry_kind::membership) continue;
        const result<configuration> agreed = decode_configuration(each.body);
        if (const error why = agreed ? check_commands<Machine>(*agreed) : agreed.why()) return why;
    }
    return {};
}

}  // namespace detail

template <class Machine>
template <class Compare>
error log_feed<Machine>::apply_entries(Machine& machine, const run_view& entries,
                                       reply_sink& replies, const Compare& compare) {
    incoming_.enters(entries.term);
    if (entries.commands_only && !entries.empty())
        return apply_and_commit_if_full(machine, entries, replies);
    index_t from = entries.first;
    for (const entry_view entry : entries) {
        if (!heeds<Compare>(entry.kind)) continue;
        if (from < entry.at.index) {
            const run_view before = entries.slice(from, entry.at.index.previous());
            if (const error why = apply_and_commit_if_full(machine, before, replies)) return why;
        }
        // digest() and next_due() must see a committed state.
        if (entries.first < entry.at.index) {
            if (const error why = commit(machine, {entry.at.index.previous(), entries.term}))
                return why;
        }
        if (const error why = heed(machine, entry, entries.owner, compare)) return why;
        from = entry.at.index.next();
    }
    if (from > entries.last()) return {};
    return apply_and_commit_if_full(machine, entries.slice(from, entries.last()), replies);
}

template <class Machine>
template <class Compare>
error log_feed<Machine>::heed(Machine& machine, const entry_view& entry, block* owner,
                              const Compare& compare) {
    if (entry.kind == entry_kind::digest) compare(entry);
    const index_t at = entry.at.index;
    if (entry.kind == entry_kind::replacement) {
        failed_ = {"restore", detail::advice::replacement, at, at, entry.body.size(), {}};
        return incoming_.take(machine, entry, owner);
    }
    if constexpr (detail::clocked_machine<Machine>) {
        if (detail::clock_entry::matches(entry)) {
            failed_ = detail::call_at(at, "on_due", detail::advice::timers);
            return machine.on_clock(entry);
        }
    }
    if constexpr (membership_machine<Machine>) {
        if (entry.kind != entry_kind::membership) return {};
        failed_ = {"on_membership", detail::advice::members, at, at, entry.body.size(), {}};
        const result<configuration> now = decode_configuration(entry.body);
        if (now) machine.on_membership(entry.at, *now);
    }
    return {};
}

RAFTKIT_NAMESPACE_END
