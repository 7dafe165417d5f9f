#pragma once
// Checks for conform/storage.hpp that cover batches that a node writes rarely, or only after
// running for a long time. A storage that mishandles them can appear to work for weeks.

#include <array>

#include <raftkit/testing/conform/storage/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class storage_rare_batches {
public:
    storage_rare_batches(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        check_several_runs();
        check_entries_with_reset();
        check_large_values();
        check_fully_compacted_log();
        check_lifted_fence();
        check_newcomer_peer_book();
    }

private:
    using store = std::remove_reference_t<decltype(std::declval<Places&>().fresh())>;
    using user = storage_user<store, Places>;

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    // Returns true if `write` succeeds on a new storage and `verify` accepts the state recovered
    // after a restart.
    template <class Write, class Verify>
    bool survives_restart(Write write, Verify verify) {
        {
            user first(places_.fresh(), places_);
            if (!first.open() || !write(first)) return false;
        }
        user again(places_.again(), places_);
        const auto found = again.open();
        return found && !found->found && verify(*found, again);
    }
    static bool persist(user& to, const log_base* reset, std::span<const run_view> entries) {
        persist_batch batch = to.batch();
        batch.hard = &storage_vote;
        batch.reset = reset;
        batch.append = entries;
        return to.persist(batch);
    }

    void check_several_runs() {
        const auto one = storage_run(1, 1, 2, 90), two = storage_run(3, 2, 1, 91);
        const bool kept = survives_restart(
            [&](user& first) {
                return persist(first, nullptr, std::array{one.view(), two.view()});
            },
            [](const recovered_log&, user& again) {
                return again.holds(1, {90, 90, 91});
            });
        check("every run of a batch is stored", kept,
              "a batch with two runs was not fully recovered");
    }
    void check_entries_with_reset() {
        const log_base base{{{50}, {4}}, storage_members(3)};
        const auto entries = storage_run(51, 4, 2, 92);
        const bool kept = survives_restart(
            [&](user& first) {
                return persist(first, &base, {&entries.view(), 1});
            },
            [](const recovered_log&, user& again) {
                return again.holds(51, {92, 92});
            });
        check("a batch can hold both a reset and the entries that follow it", kept,
              "the entries are missing after a restart");
    }
    // Detects a storage that sorts log indexes as text or as little-endian bytes, or that stores an
    // index or an entry size in too few bits.
    void check_large_values() {
        bool kept = true;
        for (const u64 edge : {u64{1000}, u64{1} << 32}) {
            const log_base base{{{edge - 2}, {4}}, storage_members(3)};
            const auto entries = storage_run(edge - 1, 4, 2, 93, 70'000);
            const auto write = [&](user& first) {
                return persist(first, &base, {}) && persist(first, nullptr, {&entries.view(), 1});
            };
            const auto verify = [&](const recovered_log& found, user& again) {
                return found.last == log_id{{edge}, {4}} && again.holds(edge - 1, {93, 93});
            };
            kept = kept && survives_restart(write, verify);
        }
        check("large indexes and large entries are stored", kept,
              "entries of 70,000 bytes around index 1000 or 2^32 are missing or out of order");
    }
    void check_fully_compacted_log() {
        const bool kept = survives_restart(
            [](user& first) {
                return first.append(storage_run(1, 2, 3, 94)) && first.compact(3, 2);
            },
            [](const recovered_log& found, user&) {
                return found.last == log_id{{3}, {2}};
            });
        check("a log without entries ends at its base", kept,
              "open() reported a different `last` after every entry was compacted");
    }
    void check_lifted_fence() {
        const auto write = [](user& first) {
            bool ok = true;
            for (const fence_mark& mark : {fence_mark{true, {{12}, {3}}, {4}}, fence_mark{}}) {
                persist_batch batch = first.batch();
                batch.hard = &storage_vote;
                batch.fence = &mark;
                ok = ok && first.persist(batch);
            }
            return ok;
        };
        check(
            "an empty fence_mark clears the fence",
            survives_restart(write, [](const recovered_log& found,
                                       user&) { return !found.fence || !found.fence->at_damage; }),
            "open() reports the old fence after a mark whose at_damage is 0");
    }
    void check_newcomer_peer_book() {
        const peer_book book{false, {}, true};
        const auto write = [&](user& first) {
            persist_batch batch = first.batch();
            batch.peers = &book;
            return first.persist(batch);
        };
        check("the peer book of a newcomer is stored",
              survives_restart(
                  write, [&](const recovered_log& found, user&) { return found.peers == book; }),
              "`newcomer` or `joined` differs after a restart");
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
