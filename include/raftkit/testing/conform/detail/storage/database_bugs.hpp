#pragma once
// Checks for conform/storage.hpp that detect the usual bugs of a log in a database: keys that are
// too narrow, read errors that look like missing data, and rows that are never deleted.

#include <raftkit/testing/conform/detail/space.hpp>
#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class storage_database_bugs {
public:
    storage_database_bugs(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        check("indexes keep all their bits", crosses(31) && crosses(32) && crosses(53),
              "entries around index 2^31, 2^32 or 2^53 were lost; store keys as 64-bit integers");
        if constexpr (requires { places_.fail_reads(); }) {
            fail_reads();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "failed reads", "no fail_reads()");
        }
        if constexpr (requires { places_.bytes_used(); }) {
            check_space("a compaction frees the space of its entries",
                        [](user& log, u64 last) { return log.compact(last, 1); });
            check_space("a reset frees the space of the old log", &reset);
        } else {
            RAFTKIT_NOT_CHECKED(report_, "leaks of space", "no bytes_used()");
        }
    }

private:
    using store = std::remove_reference_t<decltype(std::declval<Places&>().fresh())>;
    using user = storage_user<store, Places>;

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    static bool reset(user& log, u64 index) {
        const log_base base{{{index}, {1}}, storage_members(3)};
        persist_batch batch = log.batch();
        batch.reset = &base;
        batch.hard = &storage_vote;
        return log.persist(batch);
    }

    // Appends and overwrites entries on both sides of the index 2^bits.
    bool crosses(u32 bits) {
        const u64 limit = u64{1} << bits;
        {
            user first(places_.fresh(), places_);
            if (!first.open() || !reset(first, limit - 3) ||
                !first.append(storage_run(limit - 2, 1, 6, 1), nullptr) ||
                !first.append(storage_run(limit - 1, 2, 3, 2), nullptr))
                return false;
        }
        user again(places_.again(), places_);
        const result<recovered_log> found = again.open();
        return found && !found->found && found->last == log_id{{limit + 1}, {2}} &&
               again.holds(limit - 2, {1, 2, 2, 2});
    }

    // A call may still succeed from a cache.
    void fail_reads() {
        bool ok = false;
        {
            user first(places_.fresh(), places_);
            ok = first.open() && first.vote_and_append(3);
            places_.fail_reads();
            const errc code = ok ? first.load(1, 8).status.code : errc::ok;
            check("load() reports a failed read",
                  ok && code != errc::not_found && code != errc::compacted &&
                      (code != errc::ok || first.holds(1, {3})),
                  "load() returned not_found, compacted or wrong entries; return errc::io");
            places_.mend();
        }
        const auto is_intact = [](const recovered_log& log) {
            return log.last.index == index_t{8} && log.hard.voted_for == storage_vote.voted_for;
        };
        {
            user second(places_.again(), places_);
            places_.fail_reads();
            if constexpr (need::storage_stored_identity<store>) {
                const result<identity> owner = second.of().stored_identity();
                ok = ok && owner.why().code != errc::not_found;
            }
            const result<recovered_log> found = second.open();
            ok = ok && (!found || found->found || is_intact(*found));
            places_.mend();
        }
        const result<recovered_log> found = user(places_.again(), places_).open();
        check("an unreadable log is not mistaken for an empty one",
              ok && found && is_intact(*found),
              "a failed read was treated as not_found or as the end of the log; return errc::io");
    }

    // Each round discards one entry, so that a range that is one too short frees nothing. It
    // loads the entry first, because a read transaction that stays open can keep the space in use.
    template <class Discard>
    void check_space(const char* name, Discard discard) {
        user log(places_.fresh(), places_);
        const auto round = [&](u64 index) {
            log.run_briefly();
            return log.append(storage_run(index, 1, 1, 4, round_bytes), &storage_vote) &&
                   log.holds(index, {4}) && discard(log, index);
        };
        check(name, log.open() && reuses_space(places_, round),
              "a batch or a load failed, or bytes_used() kept growing; end each read transaction");
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
