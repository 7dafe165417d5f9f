#pragma once
// One node as the checkers see it from outside: what it asked its disk to keep, what the disk has
// kept, and what a crash may leave. The batches between the two are a queue; a crash keeps a prefix
// of it, at least what was reported.

#include <algorithm>
#include <deque>
#include <optional>
#include <vector>

#include <raftkit/core/persist.hpp>
#include <raftkit/core/status.hpp>
#include <raftkit/testing/check/ghost_log.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct ghost_batch {
    ticket id;
    std::optional<hard_state> hard;
    std::optional<log_id> reset;
    u64 reset_chain = 0;
    bool joined = false, lifts = false;       // its fence
    std::optional<std::vector<node_id>> met;  // whose directories it knows from now on
    index_t first;                            // of entries
    std::vector<ghost_entry> entries;
    bool newcomer = false;  // A copy of peer_book::newcomer. Valid only if `met` is set.
};

struct ghost_disk {
    hard_state hard;
    ghost_log log;
    bool joined = false;  // it needs no further introduction
    std::vector<node_id> met;
    std::vector<ghost_log> replaced{};  // before each truncation and reset, oldest first
    bool newcomer = false;              // The node has no bootstrap list, or has given it up.

    bool has_met(node_id who) const noexcept {
        return std::find(met.begin(), met.end(), who) != met.end();
    }
    void keep(const ghost_batch& batch) {
        const bool truncates = !batch.entries.empty() && log.holds(batch.first);
        if ((batch.reset || truncates) && log.last_index()) replaced.push_back(log);
        if (batch.hard) hard = *batch.hard;
        if (batch.reset) log.reset(*batch.reset, batch.reset_chain);
        joined = joined || batch.joined;
        if (batch.met) met = *batch.met;
        if (batch.met) newcomer = batch.newcomer;
        if (batch.entries.empty()) return;
        log.truncate(batch.first);
        for (const ghost_entry& each : batch.entries) log.append(each);
    }
    // Damage takes the end of what was written, and a truncation or a reset is written like an
    // entry. So a repair leaves the log as it was at some moment, and entries may stand in it again
    // that had been superseded. Behind a fence Raft allows that:
    //
    //   1  It is a log that this voter had: whatever log shares an entry with it is the same up to
    //      there, and what it acknowledges from now on is what its leader has.
    //   2  Let (c, T) be committed in term T with this voter's acknowledgement, and U the first
    //      later term whose leader lacks it. The leaders between have it. So every log holds it
    //      whose last entry is at least as new as (c, T), and older than U.
    //   3  Nobody before U truncates it, so L, the last entry at the damage, is at least as new.
    //      The fence grants no vote to who is older than L (or, where L is not known, to who has
    //      nothing of a later term), and falls when the log is as new as L, or the same as its
    //      leader's: by 2 this voter elects nobody without (c, T).
    //   4  An entry that was superseded may be committed after all, if nothing else was in its
    //      place: as if the append that took it away had never arrived.
    //
    // `log`, or one that it replaced; null: it never was like this.
    const ghost_log* once(log_id base, log_id last) const noexcept {
        const auto same = [&](const ghost_log& each) {
            return base.index <= last.index && each.knows(base.index) && each.knows(last.index) &&
                   each.term_at(base.index) == base.term && each.term_at(last.index) == last.term;
        };
        if (same(log)) return &log;
        const auto before = std::find_if(replaced.rbegin(), replaced.rend(), same);
        return before != replaced.rend() ? &*before : nullptr;
    }
    // What a repair left: the log as it once was, or one that begins anew at `last`, whose chain
    // this is. It goes on in a new file, and what was before that does not come back.
    void go_on_from(log_id base, log_id last, u64 chain) {
        if (const ghost_log* before = once(base, last)) {
            log = ghost_log(*before);
            if (last.index < log.last_index()) log.truncate(last.index.next());
        } else {
            log.reset(last, chain);
        }
        replaced.clear();
    }
};

struct ghost_node {
    bool up = false, failed = false;
    index_t applying;    // The last entry that an apply thread received before a write failed.
    ghost_disk memory;   // as if everything asked for were done
    ghost_disk durable;  // what a power cut leaves for certain
    std::deque<ghost_batch> waiting;
    index_t compacted;                     // the highest base it asked for in this life or before
    std::vector<snapshot_meta> snapshots;  // durable and listed
    index_t applied;
    index_t rotten;        // a snapshot that may be passed over, though it was the newest
    bool damaged = false;  // its disk: snapshots may be missing, and then it must know
    index_t suspect;       // the newest one that it had then
    // Of a disk that was replaced by an empty one, or lost entries: its acknowledgements count
    // until its removal is committed, or its fence falls. A deposed leader may remember them for
    // longer.
    std::vector<ghost_log> former;
    index_t held;
    std::optional<core::status> seen;  // in this life
    u64 inherited_bytes = 0;           // uncommitted ones that it had when it came to lead
    ticket last_ticket;                // that it asked for in this life
    std::size_t replaced_disks = 0;    // So many logs at the front of `former` are of other disks.
    // The disk before a repair that is not durable yet, which a crash may bring back.
    std::optional<ghost_disk> unrepaired;

    index_t newest_snapshot() const noexcept {
        index_t newest;
        for (const snapshot_meta& each : snapshots) newest = std::max(newest, each.id.at.index);
        return newest;
    }
    const snapshot_meta* snapshot(snapshot_id id) const noexcept {
        for (const snapshot_meta& each : snapshots) {
            if (each.id == id) return &each;
        }
        return nullptr;
    }
    // The entry is in the durable log, or below the base that a durable snapshot carries.
    bool holds_durably(index_t index, u64 chain) const noexcept {
        return held_by(durable.log, index, chain) ||
               std::any_of(former.begin(), former.end(),
                           [&](const ghost_log& each) { return held_by(each, index, chain); });
    }
    // What is durable for certain, with the first of the batches that were under way, as far as it
    // `fits` what was found on the disk.
    template <class Fits>
    std::optional<ghost_disk> front_that(Fits fits) const {
        ghost_disk disk = durable;
        std::optional<ghost_disk> found;
        if (fits(disk)) found = disk;
        for (const ghost_batch& batch : waiting) {
            disk.keep(batch);
            if (fits(disk)) found = disk;
        }
        return found;
    }

private:
    static bool held_by(const ghost_log& log, index_t index, u64 chain) noexcept {
        return index < log.base().index || (log.knows(index) && log.chain_at(index) == chain);
    }
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
