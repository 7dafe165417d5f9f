#pragma once
// Checks for conform/storage.hpp that cover the optional members of a storage. flush() has no check
// here, because all other checks call it.

#include <raftkit/concepts/detail/diagnose/storage.hpp>
#include <raftkit/testing/conform/detail/optional.hpp>
#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class storage_optional {
public:
    storage_optional(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        report_absent<store>(report_, raftkit::detail::optional_in_storage::all{});
        if constexpr (need::storage_tick<store>) check_tick();
        if constexpr (need::storage_ready_for<store>) check_ready_for();
        if constexpr (need::storage_batches_max<store>) check_batches_max();
        if constexpr (need::storage_stored_identity<store>) check_stored_identity();
        if constexpr (requires { requires store::stores_incarnation; }) check_stored_incarnation();
        if constexpr (need::storage_shed_superseded<store> &&
                      need::storage_holds_superseded<store>) {
            check_shed_superseded();
        } else if constexpr (need::storage_shed_superseded<store> ||
                             need::storage_holds_superseded<store>) {
            RAFTKIT_NOT_CHECKED(report_, "shedding",
                                "it needs both shed_superseded() and holds_superseded()");
        }
        if constexpr (need::storage_repair<store> || need::storage_scrub<store> ||
                      need::storage_locate<store>) {
            RAFTKIT_NOT_CHECKED(report_, "repair(), scrub() and locate()",
                                "the suite can't damage a log");
        }
        if constexpr (need::storage_flush_waits<store> || need::storage_prepare_failures<store>) {
            RAFTKIT_NOT_CHECKED(report_, "flush_waits() and prepare_failures()",
                                "any answer may be right");
        }
    }

private:
    using store = std::remove_reference_t<decltype(std::declval<Places&>().fresh())>;
    using user = storage_user<store, Places>;

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    template <class Holds>
    bool holds_eventually(Holds holds) {
        user first(places_.fresh(), places_);
        if (!first.open() || !first.append(storage_run(1, 1, 1, 99))) return false;
        for (int count = 0; count < 10'000; ++count) {
            const bool busy = first.tick();
            if (holds(first.of(), busy)) return true;
            places_.wait();
        }
        return false;
    }
    void check_tick() {
        check("tick() lets an idle node sleep",
              holds_eventually([](store&, bool busy) { return !busy; }),
              "tick() always asks to be called again immediately; return `never` when there is "
              "nothing to do");
    }
    void check_ready_for() {
        check("ready_for() admits a small entry to a new log",
              holds_eventually([](store& log, bool) { return bool(log.ready_for(u64{100})); }),
              "ready_for() never succeeded");
    }
    void check_batches_max() {
        user first(places_.fresh(), places_);
        const bool open = bool(first.open());
        if (open) (void)first.of().batches_max(u32{2});
        for (u64 index = 1; open && index <= 5; ++index)
            (void)first.try_append(storage_run(index, 1, 1, 99), {{1}, {}, {}});
        check("batches beyond batches_max() are stored too",
              open && first.append(storage_run(6, 1, 1, 99)) &&
                  first.holds(1, std::vector<u8>(6, 99)),
              "a batch was rejected or lost");
    }
    void check_stored_identity() {
        bool ok = false;
        {
            user first(places_.fresh(), places_);
            const result<identity> before_open = first.of().stored_identity();
            ok = first.open() && before_open.why().code == errc::not_found;
        }
        user again(places_.again(), places_);
        const result<identity> owner = again.of().stored_identity();
        check("stored_identity() returns the owner before open()",
              again.open() && ok && owner && owner->cluster == storage_owner.cluster,
              "the cluster id differs, or a new storage did not fail with not_found");
    }
    // A wiped node that asks to rejoin sets `return_mark` in its incarnation (the id of its data
    // directory), and stores the result in a batch. A later batch that updates the peer book but
    // has no incarnation must leave the stored incarnation unchanged.
    void check_stored_incarnation() {
        const peer_book book{true, {}};
        u64 marked = 0;
        bool ok = false;
        {
            user first(places_.fresh(), places_);
            const result<recovered_log> found = first.open();
            marked = found ? found->self.incarnation | core::return_mark : 0;
            ok = bool(found);
            for (const u64 incarnation : {marked, u64{0}}) {
                persist_batch peers = first.batch();
                peers.peers = &book;
                peers.incarnation = incarnation;
                ok = ok && first.persist(peers);
            }
            ok = ok && first.vote_and_append(97) && first.compact(7, 1);
        }
        user again(places_.again(), places_);
        const result<recovered_log> found = again.open();
        check("a restart finds the incarnation that a batch stored",
              ok && found && found->self.incarnation == marked,
              "open() reported a different incarnation, although the storage declares "
              "`stores_incarnation`");
    }

    // Checks that the storage can erase overwritten entries from its files. As on a real node, an
    // entry that raises the feature level is overwritten, and then the log is compacted repeatedly
    // until holds_superseded() returns false.
    void check_shed_superseded() {
        constexpr u64 last_max = 40;
        u64 last = 4;
        bool ok = false, shed = false;
        {
            user first(places_.fresh(), places_);
            ok = first.open() && first.append(storage_run(1, 1, 2, 96), &storage_vote);
            check("holds_superseded() is false for a new log", ok && !first.of().holds_superseded(),
                  "holds_superseded() is true, so the node would save and compact needlessly");
            ok = ok && first.append(storage_membership(3, 1, 3, 2), nullptr) &&
                 first.append(storage_run(3, 2, 2, 98), nullptr);
            if (ok) (void)first.of().shed_superseded();
            // Waiting for the append that follows each compaction also waits for the compaction.
            for (; ok && first.of().holds_superseded() && last < last_max; ++last) {
                ok = first.compact(last - 1, 2) &&
                     first.append(storage_run(last + 1, 2, 1, 98), nullptr);
                for (int i = 0; i < 20 && first.of().holds_superseded(); ++i) {
                    (void)first.tick();
                    places_.wait();
                }
            }
            shed = ok && !first.of().holds_superseded();
            check("after shed_superseded(), compactions remove the overwritten entries", shed,
                  "holds_superseded() is still true after dozens of compactions");
        }
        user again(places_.again(), places_);
        const result<recovered_log> found = again.open();
        check("shedding keeps term, vote and the entries above the base",
              ok && found && !found->found && found->hard.term == storage_vote.term &&
                  found->hard.voted_for == storage_vote.voted_for &&
                  found->last == log_id{{last}, {2}} && again.holds(last - 1, {98, 98}),
              "a restart found a different term, vote or log");
        check("a restart finds no trace of a configuration that was shed",
              !shed || (found && found->highest_level == 1),
              "`highest_level` still counts the configuration, although holds_superseded() was "
              "false");
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
