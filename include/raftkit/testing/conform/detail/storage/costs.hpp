#pragma once
// Checks for conform/storage.hpp that detect a correct but slow storage. They count syncs, bytes
// and runs (groups of consecutive entries) rather than time. Their limits are generous, so a
// storage fails only if its cost has the wrong order of magnitude.

#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class storage_costs {
public:
    storage_costs(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        check_log_size_is_reported();
        if constexpr (requires { places_.syncs(); }) {
            count_syncs();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "syncs per batch", "no syncs()");
        }
        if constexpr (requires { places_.bytes_moved(); }) {
            count_runs();
            count_bytes();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "costs of appends and loads", "no bytes_moved()");
        }
    }

private:
    using store = std::remove_reference_t<decltype(std::declval<Places&>().fresh())>;
    using user = storage_user<store, Places>;

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    // Returns the lowest cost of several attempts, because a storage may do background maintenance
    // during some of them.
    template <class Count, class Work>
    static u64 lowest_cost(Count count, Work work) {
        u64 cheapest = ~u64{0};
        for (u64 round = 0; round < 8; ++round) {
            const u64 before = count();
            if (work(round)) cheapest = std::min<u64>(cheapest, count() - before);
        }
        return cheapest;
    }

    // A load returns entries in runs, which are groups of consecutive entries of one term. The
    // leader sends one AppendEntries for each run, so the runs should be long.
    void count_runs() {
        user first(places_.fresh(), places_);
        u32 count = 0;
        if (first.open() && first.append(storage_run(1, 1, 64, 95))) {
            const loaded got = first.load(1, 64);
            for (const auto& each : got.entries) count = std::max(count, each.view().count);
        }
        check(
            "a load joins entries into runs", count > 1,
            "every run has one entry, so a follower would need one message for each entry to catch "
            "up");
    }
    void check_log_size_is_reported() {
        user first(places_.fresh(), places_);
        if (first.open()) (void)first.append(storage_run(1, 1, 1, 95));
        if (first.seen().log_bytes == 0)
            RAFTKIT_NOT_CHECKED(report_, "the size of the log", "persisted::log_bytes stays 0");
    }
    void count_syncs() {
        user first(places_.fresh(), places_);
        const bool open = bool(first.open());
        const auto syncs = [this] { return places_.syncs(); };
        const u64 busy = lowest_cost(syncs, [&](u64 round) {
            return open && first.append(storage_run(1 + round * 32, 1, 32, 96));
        });
        check("a batch is synced before it is acknowledged", busy != 0,
              "a batch was acknowledged without a sync");
        check("the entries of a batch share their syncs", busy <= 4,
              "each batch of 32 entries took more than 4 syncs");
        const u64 idle = lowest_cost(syncs, [&](u64) {
            if (!open) return false;
            first.turn();
            (void)first.tick();
            return true;
        });
        check("an idle event-loop iteration makes no sync", idle == 0,
              "flush() or tick() synced although there was no batch");
    }
    void count_bytes() {
        constexpr u32 entries = 512, entry_bytes = 4000, limit = entries * entry_bytes / 3;
        user first(places_.fresh(), places_);
        bool ok = bool(first.open());
        for (u64 index = 1; index <= entries; index += 8)
            ok = ok && first.append(storage_run(index, 1, 8, 97, entry_bytes));
        const auto bytes = [this] { return places_.bytes_moved(); };
        const u64 appending = lowest_cost(bytes, [&](u64 round) {
            return ok && first.append(storage_run(entries + 1 + round, 1, 1, 98));
        });
        check("an append does not read or rewrite the whole log", appending < limit,
              "each append of one small entry moved over a third of a 2 MB log");
        const u64 loading = lowest_cost(
            bytes, [&](u64 round) { return ok && first.holds(entries / 2 + round, {97}); });
        check("a load does not read the whole log", loading < limit,
              "each load of one entry moved over a third of a 2 MB log");
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
