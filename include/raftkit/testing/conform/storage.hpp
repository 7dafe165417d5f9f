#pragma once
// What every Storage must do, checkable for any storage and any test framework. The caller brings
// places:
//
//   struct places {
//       storage& fresh();   // on an empty place; open() is not called yet
//       storage& again();   // the place of the last one, which is closed: nothing was lost
//       void wait();        // something may happen in another thread
//       void crash(u32 n);  // optional: the power fails at the nth call to the place from now on,
//                           // 0 and 1 at the next; again() then brings what survived
//       void fail();        // optional: from now on the place refuses every write, until mend()
//       void fail_reads();  // optional: from now on every read fails, until mend()
//       void mend();
//       u64 bytes_used();   // optional: the space that the place occupies
//       u64 syncs();        // optional: how often the place has waited for its disk
//       u64 bytes_moved();  // optional: what has been read from it and written to it
//   };
//   places mine;
//   conform::check_storage(mine, [](const char* name, bool ok, const char* why) {});
//
// One check, one sentence, one reason to fail; `why` says what was seen. What an absent optional
// member leaves unchecked is reported too: report.hpp.

#include <raftkit/concepts/detail/diagnose/storage.hpp>
#include <raftkit/testing/conform/detail/storage/costs.hpp>
#include <raftkit/testing/conform/detail/storage/database_bugs.hpp>
#include <raftkit/testing/conform/detail/storage/histories.hpp>
#include <raftkit/testing/conform/detail/storage/optional.hpp>
#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/storage/power_cuts.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

template <class Places, class Report>
class storage_checks {
public:
    storage_checks(Places& places, Report& report) : places_(&places), report_(&report) {}

    void run_all() {
        a_fresh_place_is_empty();
        entries_come_back();
        hard_state_and_entries_go_together();
        term_and_vote_outlive_the_rest();
        a_lower_index_supersedes();
        loads_are_bounded();
        compaction_forgets();
        a_reset_replaces_everything();
        a_bootstrap_is_a_base_at_zero();
        peers_and_fence_are_kept();
        an_owner_is_remembered();
        answers_come_once_and_in_order();
        what_is_lent_is_left_alone();
        detail::storage_histories<Places, Report>(*places_, *report_).run();
        detail::storage_costs<Places, Report>(*places_, *report_).run();
        detail::storage_database_bugs<Places, Report>(*places_, *report_).run();
        detail::storage_optional<Places, Report>(*places_, *report_).run();
        if constexpr (requires { places_->crash(1); }) {
            storage_power_cuts<Places, Report>(*places_, *report_).run();
        } else {
            RAFTKIT_NOT_CHECKED(*report_, "power cuts", "no crash()");
        }
        if constexpr (requires { places_->fail(); }) {
            a_failure_is_for_good();
        } else {
            RAFTKIT_NOT_CHECKED(*report_, "failed writes", "no fail()");
        }
        close_is_the_end();
    }

private:
    using store = std::remove_reference_t<decltype(std::declval<Places&>().fresh())>;
    static_assert(raftkit::detail::diagnose_optional_in_storage<store>::checked);
    using user = storage_user<store, Places>;

    void say(const char* name, bool ok, const char* why) { (*report_)(name, ok, ok ? "" : why); }

    // The recovered log of the last place.
    template <class Look>
    void after_restart(const char* name, const char* why, Look look) {
        user again(places_->again(), *places_);
        const auto found = again.open();
        say(name, found && !found->found && look(*found, again), found ? why : found.why().where);
    }

    void a_fresh_place_is_empty() {
        const auto other = user(places_->fresh(), *places_).open();
        user fresh(places_->fresh(), *places_);
        const auto found = fresh.open();
        const bool empty = found && !found->found && found->last == log_id{} &&
                           found->base.at == log_id{} && found->hard == hard_state{} &&
                           !found->fence && found->term_runs.empty();
        say("a new storage is empty", empty, "open() failed or reported existing data");
        const u64 incarnation = found ? found->self.incarnation : 0;
        say("a new storage generates an incarnation",
            incarnation != 0 && (incarnation & 0xffff) == 0,
            "open() failed, the upper 48 bits are 0, or the lower 16 bits are not 0");
        // A correct storage repeats its incarnation if the fixture gives it a fixed seed.
        if (other && other->self.incarnation == incarnation) {
            RAFTKIT_NOT_CHECKED(
                *report_, "random incarnations",
                "two new storages got the same one: a bug, unless fresh() seeds them");
        }
        const loaded none = fresh.load(1, 5);
        say("load() from an empty log fails with not_found", none.status.code == errc::not_found,
            "load() succeeded or returned a different error");
    }
    void entries_come_back() {
        {
            user first(places_->fresh(), *places_);
            bool ok = bool(first.open());
            ok = ok && first.append(storage_run(1, 1, 3, 10)) &&
                 first.append(storage_run(4, 1, 2, 11)) && first.append(storage_run(6, 3, 1, 12)) &&
                 first.append(storage_membership(7, 3, 5));
            say("a batch becomes durable", ok, "the batch failed or was never acknowledged");
            say("entries are loaded as they were written", first.holds(1, {10, 10, 10, 11, 11, 12}),
                "load() failed or returned different entries");
            say("a load may begin anywhere", first.holds(5, {11, 12}),
                "load() failed or returned different entries");
        }
        after_restart("a restart finds the last entry, the term runs and the memberships",
                      "open() reported different values", [](const recovered_log& found, user&) {
                          return found.last == log_id{{7}, {3}} &&
                                 found.term_runs == std::vector<log_id>{{{1}, {1}}, {{6}, {3}}} &&
                                 found.members.size() == 1 &&
                                 found.members[0].index == index_t{7} &&
                                 found.members[0].members == storage_members(5).members;
                      });
        after_restart("a restart finds the entries", "load() failed or returned different entries",
                      [](const recovered_log&, user& again) {
                          return again.holds(1, {10, 10, 10, 11, 11, 12, 0});
                      });
    }
    void hard_state_and_entries_go_together() {
        {
            user first(places_->fresh(), *places_);
            bool ok = bool(first.open());
            for (u64 term = 1; term <= 5; ++term) {
                const hard_state hard{{term}, {term % 2 + 1}, {0}};
                persist_batch vote = first.batch();
                vote.hard = &hard;
                ok = ok && first.persist(vote);
            }
            say("votes become durable", ok, "a batch failed or was never acknowledged");
        }
        after_restart("a restart finds the newest term and its vote",
                      "open() reported a different term or vote",
                      [](const recovered_log& found, user&) {
                          return found.hard.term == term_t{5} && found.hard.voted_for == node_id{2};
                      });
    }
    // Who forgets a vote gives it twice, and two leaders have one term (Raft §5.2).
    void term_and_vote_outlive_the_rest() {
        const peer_book book{true, {{{1}, 111}}};
        const log_base base{{{50}, {4}}, storage_members(7)};
        const hard_state later{{10}, {2}, {}};
        outlives("a compaction keeps term and vote", storage_vote,
                 [](user& first) { return first.compact(7, 1); });
        outlives("a batch without term and vote keeps them", storage_vote, [&](user& first) {
            persist_batch peers = first.batch();
            peers.peers = &book;
            return first.persist(peers);
        });
        outlives("a reset keeps term and vote", storage_vote, [&](user& first) {
            persist_batch reset = first.batch();
            reset.reset = &base;
            return first.persist(reset);
        });
        outlives("a reset stores the term and vote of its batch", later, [&](user& first) {
            persist_batch reset = first.batch();
            reset.reset = &base;
            reset.hard = &later;
            return first.persist(reset);
        });
    }
    template <class Change>
    void outlives(const char* name, const hard_state& expected, Change change) {
        bool ok = false;
        {
            user first(places_->fresh(), *places_);
            ok = first.open() && first.vote_and_append(45) && change(first);
        }
        after_restart(name, "a write failed, or a restart found a different term or vote",
                      [&](const recovered_log& found, user&) {
                          return ok && found.hard.term == expected.term &&
                                 found.hard.voted_for == expected.voted_for;
                      });
    }
    void a_lower_index_supersedes() {
        {
            user first(places_->fresh(), *places_);
            bool ok = bool(first.open());
            ok = ok && first.append(storage_run(1, 1, 6, 20)) &&
                 first.append(storage_membership(7, 1, 9)) &&
                 first.append(storage_run(3, 2, 2, 21)) && first.append(storage_run(5, 2, 1, 22));
            say("batches that overwrite entries become durable", ok,
                "a batch failed or was never acknowledged");
            say("overwritten entries cannot be loaded",
                first.holds(1, {20, 20, 21, 21, 22}) && first.load(6, 6).status,
                "load() did not return exactly the new entries");
        }
        after_restart("a restart finds no overwritten entries",
                      "the recovered log differs from the log after the overwrite",
                      [](const recovered_log& found, user& again) {
                          return found.last == log_id{{5}, {2}} && found.members.empty() &&
                                 found.term_runs == std::vector<log_id>{{{1}, {1}}, {{3}, {2}}} &&
                                 again.holds(1, {20, 20, 21, 21, 22});
                      });
    }
    void loads_are_bounded() {
        user first(places_->fresh(), *places_);
        bool ok = bool(first.open()) && first.append(storage_run(1, 1, 20, 30, 100));
        const loaded some = first.load(1, 20, 500);
        u32 bytes = 0;
        for (const run& each : some.entries) bytes += each.view().bytes;
        say("load() respects bytes_max", ok && !some.status && bytes > 0 && bytes <= 500,
            "load() failed, returned nothing or returned too many bytes");
        const loaded one = first.load(7, 20, 1);
        ok = !one.status && one.entries.size() == 1 && one.entries[0].view().count == 1 &&
             one.entries[0].view().first == index_t{7};
        say("a load gives at least one entry", ok,
            "load() did not return exactly one entry when bytes_max was 1");
        say("a load past the end returns the entries that exist",
            first.holds(19, {30, 30}) && !first.load(19, 99).status,
            "load() failed or returned different entries");
    }
    void compaction_forgets() {
        {
            user first(places_->fresh(), *places_);
            const bool ok = bool(first.open()) && first.append(storage_run(1, 1, 4, 40)) &&
                            first.append(storage_run(5, 2, 4, 41)) && first.compact(5, 2);
            say("compaction keeps the entries above the base", ok && first.holds(6, {41, 41, 41}),
                "the entries are missing or differ");
            say("load() of compacted entries fails with errc::compacted",
                first.load(5, 8).status.code == errc::compacted,
                "load() succeeded or returned a different error");
        }
        after_restart("a restart finds the base and its configuration",
                      "the base, its configuration or the remaining entries differ",
                      [](const recovered_log& found, user& again) {
                          return found.base.at == log_id{{5}, {2}} &&
                                 found.last == log_id{{8}, {2}} &&
                                 found.base.members.members == storage_members(3).members &&
                                 found.term_runs == std::vector<log_id>{{{6}, {2}}} &&
                                 again.holds(6, {41, 41, 41});
                      });
    }
    // Known bug 70: an install makes a gap, and that is what reset is for.
    void a_reset_replaces_everything() {
        const log_base base{{{50}, {4}}, storage_members(7)};
        const hard_state hard{{4}, {}, {}};
        {
            user first(places_->fresh(), *places_);
            bool ok = bool(first.open()) && first.append(storage_run(1, 1, 8, 50));
            persist_batch reset = first.batch();
            reset.reset = &base;
            reset.hard = &hard;
            ok = ok && first.persist(reset) && first.append(storage_run(51, 4, 2, 51));
            say("a reset becomes durable, and entries can be appended after it",
                ok && first.holds(51, {51, 51}),
                "a batch failed or the new entries could not be loaded");
        }
        after_restart("a restart finds only what follows the reset",
                      "the recovered log has a different base or different entries",
                      [&](const recovered_log& found, user& again) {
                          return found.base.at == base.at && found.last == log_id{{52}, {4}} &&
                                 found.term_runs == std::vector<log_id>{{{51}, {4}}} &&
                                 again.load(8, 52).status.code == errc::compacted &&
                                 found.base.members.members == base.members.members &&
                                 again.holds(51, {51, 51});
                      });
    }
    void a_bootstrap_is_a_base_at_zero() {
        const log_base base{{}, storage_members(3)};
        {
            user first(places_->fresh(), *places_);
            bool ok = bool(first.open());
            persist_batch reset = first.batch();
            reset.reset = &base;
            ok = ok && first.persist(reset);
            say("a configuration can be the base at index 0", ok,
                "the batch failed or was never acknowledged");
        }
        after_restart("a restart finds the bootstrap configuration",
                      "open() reported a different base, or the first append failed",
                      [&](const recovered_log& found, user& again) {
                          return found.base.at == log_id{} &&
                                 found.base.members.members == base.members.members &&
                                 again.append(storage_run(1, 1, 1, 60)) && again.holds(1, {60});
                      });
    }
    void peers_and_fence_are_kept() {
        const peer_book book{true, {{{1}, 111}, {{3}, 333}}};
        const fence_mark mark{true, {{12}, {3}}, {4}};
        {
            user first(places_->fresh(), *places_);
            bool ok = bool(first.open()) && first.append(storage_run(1, 1, 1, 70));
            persist_batch peers = first.batch();
            peers.peers = &book;
            ok = ok && first.persist(peers);
            persist_batch fence = first.batch();
            fence.fence = &mark;
            ok = ok && first.persist(fence) && first.compact(1, 1);
            say("peer book and fence become durable", ok,
                "a batch failed or was never acknowledged");
        }
        after_restart("a restart finds peer book and fence, even after a compaction",
                      "open() reported a different peer book or fence",
                      [&](const recovered_log& found, user&) {
                          return found.peers == book && found.fence &&
                                 found.fence->acked == mark.acked &&
                                 found.fence->at_damage == mark.at_damage &&
                                 found.fence->acked_known;
                      });
    }
    void an_owner_is_remembered() {
        u64 incarnation = 0;
        {
            user first(places_->fresh(), *places_);
            const auto found = first.open();
            if (found) incarnation = found->self.incarnation;
        }
        const auto open_as = [this](const identity& who) {
            return user(places_->again(), *places_).open(who).why().code;
        };
        const auto [cluster, group, self, unknown] = storage_owner;
        for (const u64 offset : {u64{1}, u64{1} << 40}) {
            say("open() rejects a different node id",
                open_as({cluster, group, {self.value + offset}, unknown}) == errc::foreign,
                "open() did not fail with errc::foreign");
            say("open() rejects a different cluster id",
                open_as({cluster + offset, group, self, unknown}) != errc::ok, "open() succeeded");
            say("open() rejects a different group id",
                open_as({cluster, group + offset, self, unknown}) != errc::ok, "open() succeeded");
        }
        after_restart("open() accepts the owner and reports the same incarnation",
                      "open() failed or reported a different incarnation",
                      [&](const recovered_log& found, user&) {
                          return found.self.incarnation == incarnation;
                      });
    }
    void answers_come_once_and_in_order() {
        user first(places_->fresh(), *places_);
        bool ok = bool(first.open());
        for (u64 index = 1; index <= 20; ++index) {
            (void)first.try_append(storage_run(index, 1, 1, 75), {{1}, {}, {}});
            if (index % 3 == 0) first.turn();
        }
        ok = ok && first.append(storage_run(21, 1, 1, 75));
        say("tickets are acknowledged in order", ok && first.in_order,
            "a batch failed or persisted::upto decreased");
        say("only submitted tickets are acknowledged", ok && first.only_asked,
            "a batch failed or persisted::upto exceeded the last submitted ticket");
        say("a load is answered once", first.answers_to_a_load(1, 5) == 1,
            "load() was answered more than once");
        const ticket last = first.try_append(storage_run(22, 1, 1, 75), {{1}, {}, {}});
        say("a batch that becomes durable later is acknowledged through the completion port",
            ok && first.told_unasked(last),
            "no `persisted` event was posted, and a node does not call flush() again to ask");
    }

    void what_is_lent_is_left_alone() {
        for (const bool pointers : {true, false}) {
            user first(places_->fresh(), *places_);
            bool ok = bool(first.open());
            (pointers ? first.spoils_pointers : first.spoils_bytes) = true;
            ok = ok && first.append(storage_run(1, 1, 4, 76)) &&
                 first.append(storage_run(5, 2, 2, 77)) && first.holds(1, {76, 76, 76, 76, 77, 77});
            first.close();
            user again(places_->again(), *places_);
            const auto found = again.open();
            ok = ok && found && !found->found && found->hard.term == term_t{2} &&
                 again.holds(1, {76, 76, 76, 76, 77, 77});
            if (pointers)
                say("a batch's pointers are not used after persist() returns", ok,
                    "the stored data changed when the caller reused that memory");
            else
                say("the bytes of entries are not read after they are acknowledged", ok,
                    "the stored entries changed when the caller reused that memory");
        }
    }

    // A failed sync may have lost what it was for, whatever the next one says.
    void a_failure_is_for_good() {
        user first(places_->fresh(), *places_);
        const bool ok = bool(first.open()) && first.append(storage_run(1, 1, 2, 81));
        const ticket before = first.seen().upto;
        places_->fail();
        const bool refused = !first.append(storage_run(3, 1, 2, 82));
        say("a failed write is reported", ok && refused && first.seen().status,
            "persisted::status carried no error");
        places_->mend();
        (void)first.append(storage_run(3, 1, 2, 83));
        say("nothing is acknowledged after a failed write", ok && first.seen().upto == before,
            "the failed batch or a later one was acknowledged");
    }

    // It closes with everything under way.
    void close_is_the_end() {
        user first(places_->fresh(), *places_);
        const bool ok = bool(first.open()) && first.append(storage_run(1, 1, 1, 84));
        (void)first.try_append(storage_run(2, 1, 1, 85), {{1}, {}, {}});
        first.of().load({{99}, {1}, {1}, 1000});
        first.close();
        say("nothing is posted after close", ok && first.silent(),
            "an event was posted after close() returned");
    }

    Places* places_;
    Report* report_;
};

template <class Places, class Report>
void check_storage(Places& places, Report report) {
    storage_checks<Places, Report>(places, report).run_all();
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
