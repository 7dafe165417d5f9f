#pragma once
// The checks of conform/storage.hpp for places that can lose their power: what of a log is there
// when it fails during an append, and during what takes something away.

#include <raftkit/testing/conform/storage/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

template <class Places, class Report>
class storage_power_cuts {
public:
    storage_power_cuts(Places& places, Report& report) : places_(&places), report_(&report) {}

    void run() {
        a_new_identity();
        an_append();
        a_vote();
        a_compaction();
        a_truncation();
        a_reset();
        if constexpr (requires { requires store::stores_incarnation; }) check_new_incarnation();
    }

private:
    using store = std::remove_reference_t<decltype(std::declval<Places&>().fresh())>;
    using user = storage_user<store, Places>;

    void say(const char* name, bool ok, const char* why) { (*report_)(name, ok, ok ? "" : why); }

    // The check is repeated, because a power cut may keep unsynced data by chance.
    void a_new_identity() {
        bool kept = true;
        for (int round = 0; round < 8 && kept; ++round) {
            u64 incarnation = 0;
            {
                user first(places_->fresh(), *places_);
                if (const auto found = first.open()) incarnation = found->self.incarnation;
                places_->crash(0);
            }
            const auto found = user(places_->again(), *places_).open();
            kept = found && found->self.incarnation == incarnation;
        }
        say("the identity of a new storage survives a power cut", kept,
            "open() failed or reported a different incarnation");
    }

    // The last batch is in the hands of the disk when the power fails.
    void an_append() {
        bool kept = true, whole = true;
        for (u32 moment = 0; moment < 8; ++moment) {
            ticket last, durable;
            {
                user first(places_->fresh(), *places_);
                kept = kept && first.open() && first.append(storage_run(1, 1, 4, 78)) &&
                       first.append(storage_run(5, 5, 2, 79));
                places_->crash(moment);
                last = first.try_append(storage_run(7, 7, 2, 80), {{7}, {3}, {}});
                first.run_briefly();
                durable = first.seen().upto;
            }
            user again(places_->again(), *places_);
            const auto found = again.open();
            if (!found || found->found) {
                kept = false;
                continue;
            }
            const bool voted = found->hard.term == term_t{7} && found->hard.voted_for == node_id{3};
            const bool stored = found->last == log_id{{8}, {7}};
            const bool nothing = found->hard.term == term_t{5} && found->last == log_id{{6}, {5}};
            kept = kept && again.holds(1, {78, 78, 78, 78, 79, 79}) &&
                   (durable < last || (voted && stored));
            whole = whole && ((voted && stored) || nothing);
        }
        say("acknowledged batches survive a power cut", kept,
            "an acknowledged batch is missing or corrupt");
        say("a batch is stored atomically", whole, "only part of a batch survived a power cut");
    }

    // A storage that syncs only for entries lets its node vote twice in one term.
    void a_vote() {
        bool kept = false;
        {
            user first(places_->fresh(), *places_);
            persist_batch vote = first.batch();
            vote.hard = &storage_vote;
            kept = first.open() && first.persist(vote);
            places_->crash(0);
        }
        user again(places_->again(), *places_);
        const auto found = again.open();
        say("a vote without entries survives a power cut",
            kept && found && found->hard.term == storage_vote.term &&
                found->hard.voted_for == storage_vote.voted_for,
            "the term or the vote was lost");
    }

    void a_compaction() {
        const bool kept = at_any_moment(
            [](user& first) {
                first.compact(7, 1);
                return ticket{};
            },
            [](const recovered_log& found, user& again, bool) {
                const u64 base = found.base.at.index.value;
                return base <= 7 && found.last == log_id{{8}, {1}} &&
                       again.holds(base + 1, std::vector<u8>(8 - base, 86));
            });
        say("a power cut in a compaction keeps term, vote and the entries above the base",
            kept && survives_large_compaction(),
            kept ? "a compaction of 2,500 entries was not atomic; erase them in one transaction"
                 : "entries, term or vote were lost, or open() failed");
    }
    // A store may split a large deletion into several transactions.
    bool survives_large_compaction() {
        constexpr u32 entries = 2560, run_entries = 256;
        for (u32 moment = 2; moment <= 512; moment *= 2) {
            {
                user first(places_->fresh(), *places_);
                if (!first.open()) return false;
                for (u64 index = 1; index <= entries; index += run_entries) {
                    if (!first.append(storage_run(index, 1, run_entries, 88))) return false;
                }
                places_->crash(moment);
                first.compact(2500, 1);
                first.run_briefly();
            }
            user again(places_->again(), *places_);
            const auto found = again.open();
            if (!found || found->found || found->base.at.index > index_t{2500}) return false;
            const u64 base = found->base.at.index.value;
            if (!again.holds(base + 1, std::vector<u8>(entries - base, 88))) return false;
        }
        return true;
    }
    void a_truncation() {
        const bool kept = at_any_moment(
            [](user& first) { return first.try_append(storage_run(4, 9, 2, 87), storage_vote); },
            [](const recovered_log& found, user& again, bool told) {
                if (found.last == log_id{{5}, {9}}) return again.holds(1, {86, 86, 86, 87, 87});
                return !told && found.last == log_id{{8}, {1}} &&
                       again.holds(1, std::vector<u8>(8, 86));
            });
        say("a power cut in a truncation leaves the old end or the new one", kept,
            "the log matches neither, or an acknowledged truncation was undone");
    }
    void a_reset() {
        const log_base base{{{50}, {4}}, storage_members(7)};
        const bool kept = at_any_moment(
            [&](user& first) {
                persist_batch reset = first.batch();
                reset.reset = &base;
                first.begin(reset);
                return reset.id;
            },
            [&](const recovered_log& found, user& again, bool told) {
                if (found.base.at == base.at)
                    return found.last == base.at &&
                           found.base.members.members == base.members.members;
                return !told && found.last == log_id{{8}, {1}} &&
                       again.holds(1, std::vector<u8>(8, 86));
            });
        say("a power cut in a reset leaves the old log or the new base", kept,
            "the log matches neither, or an acknowledged reset was undone");
    }
    void check_new_incarnation() {
        const peer_book book{true, {{{3}, 333}}};
        bool atomic = true;
        for (u32 moment = 0; moment < 8 && atomic; ++moment) {
            u64 before = 0;
            {
                user first(places_->fresh(), *places_);
                if (const auto found = first.open()) before = found->self.incarnation;
                persist_batch batch = first.batch();
                batch.peers = &book;
                batch.incarnation = before ^ core::return_mark;
                places_->crash(moment);
                if (before != 0) first.begin(batch);
                first.run_briefly();
            }
            const auto found = user(places_->again(), *places_).open();
            atomic = found && (found->peers == book) == (found->self.incarnation != before);
        }
        say("a new incarnation is stored atomically with the peer book", atomic,
            "only one of them survived a power cut, or open() failed");
    }

    // True if `judge` likes what every cut left of `storage_vote`, entries 1 to 8 and what `begin`
    // was doing to them; it hears whether the ticket that `begin` returned was acknowledged.
    template <class Begin, class Judge>
    bool at_any_moment(Begin begin, Judge judge) {
        for (u32 moment = 0; moment < 24; ++moment) {
            if (!at_moment(moment, begin, judge)) return false;
        }
        return true;
    }
    template <class Begin, class Judge>
    bool at_moment(u32 moment, Begin& begin, Judge& judge) {
        bool told = false;
        {
            user first(places_->fresh(), *places_);
            if (!first.open() || !first.vote_and_append(86)) return false;
            places_->crash(moment);
            const ticket asked = begin(first);
            first.run_briefly();
            told = first.seen().upto >= asked;
        }
        user again(places_->again(), *places_);
        const auto found = again.open();
        return found && !found->found && found->hard.term == storage_vote.term &&
               found->hard.voted_for == storage_vote.voted_for && judge(*found, again, told);
    }

    Places* places_;
    Report* report_;
};

}  // namespace conform

RAFTKIT_NAMESPACE_END
