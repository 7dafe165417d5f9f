#pragma once
// Bodies of testing/sim/seat.hpp: what becomes of a node whose disk fails it, and what it is owed
// to do. Included by it.
//
//   an error of a call      the node goes on, or ends with io or no_space and comes back to the
//                           page cache as it was: what a failed sync left there is read, and not
//                           durable
//   damage at rest          it refuses to start, with the name of a file, and stays down; or it
//                           starts, and then nothing of what it had acknowledged is missing
//   the same, `repairs`     it starts; entries are missing behind a fence only, until the others
//                           have given them back. It may refuse where its vote may be lost
//
// What nobody did to it excuses nothing.

#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline bool sim_seat::disturb(const disk_action& what, duration down_for) {
    if (!up()) return false;
    const std::string said = testing::perform(disk_, what, in_->plan.as_before);
    if (said.empty()) return false;
    if (what.what == disk_fault::room) disk_.set_capacity(capacity());
    disturbed_ = true;
    troubled_for_ = down_for;
    if (in_->log.in_words()) in_->say(id_, "disk: " + said);
    return true;
}

// The residual of recovery's table, the last group when power went before its mark, is not what
// this is about: so the log is opened, which proves all of it, and nothing is written before the
// damage.
inline bool sim_seat::damage(const disk_action& what) {
    const bool nowhere = what.what != disk_fault::wiped && files_of(disk_, what.where).empty();
    if (nowhere && !in_->plan.as_before) return false;
    if (up()) kill(death::process, for_good);
    disk_.clear_faults();
    disk_.set_capacity(capacity());
    start();
    if (!up() || !in_->ok()) return false;
    kill(death::power, for_good);
    const std::string said = testing::perform(disk_, what, in_->plan.as_before);
    if (!said.empty()) {
        damaged_ = true;
        incurable_ = incurable_ || !curable(what);
        in_->check.damaged(id_);
    }
    if (in_->log.in_words() && !said.empty()) in_->say(id_, "disk: " + said);
    if (what.what == disk_fault::wiped) {
        lost_ = true;  // who comes back empty is another one, under another identity
        return true;
    }
    start();
    return !said.empty();
}

// The newest snapshot rots before it is read, wherever an older one and the log behind it are
// there: the node has to come back (scenario D50).
inline void sim_seat::rot() {
    prng dice(in_->plan.seed ^ group() * 0x9e3779b97f4a7c15ULL);
    const node_status now = node_->status();
    if (!in_->faults || now.phase != node_phase::restoring || dice.below(2) == 0) return;
    auto names = disk_.files().list("snap");
    if (!names) return;
    std::sort(names->rbegin(), names->rend());
    std::vector<snapshot_manifest> stored;
    for (const std::string& each : *names) {
        if (!snapshot_disk::published_id(each)) continue;
        auto one = decode_manifest(disk_.content("snap/" + each + "/manifest.snap"));
        if (one) stored.push_back(std::move(*one));
    }
    const std::vector<snapshot_manifest> kept = resolve_all(stored);
    if (kept.size() < 2 || now.first > kept[1].meta.id.at.index.next()) return;
    const snapshot_id newest = kept[0].meta.id;
    const std::string file = "snap/snap-" + snapshot_disk::name_of(newest) + "/section-000.snap";
    const u64 bytes = disk_.content(file).size();
    if (bytes == 0 || !disk_.flip_bits(file, dice.below(bytes))) return;
    ++rotted_;
    in_->check.rotted(id_, newest);
    if (in_->log.in_words()) in_->say(id_, "finds " + words(newest.at) + " rotten");
}

inline void sim_seat::slow_disk(duration by, duration how_long) {
    slower_by_ = by;
    slower_until_ = in_->time.now() + how_long;
    if (!workshop_) return;
    workshop_->slower_by = slower_by_;
    workshop_->slower_until = slower_until_;
}
inline void sim_seat::work_fast() {
    workshop_->commit_max = microseconds(500);
    workshop_->job_max = workshop_->apply_max = microseconds(200);
    delay_apply({});
    slow_disk({}, {});
}

// An error that has struck already may not have been heard of yet: it excuses the life that it is
// in.
inline void sim_seat::mend() {
    disk_.clear_faults();
    disk_.set_capacity(capacity());
    impairment_ = {};
    if (up()) apply_impairment();
}

inline void sim_seat::impair(swarm::impairment how) {
    impairment_ = how;
    if (how == swarm::impairment::full_disk) {
        disk_.commit_journal();
        disk_.set_capacity(disk_.used_bytes());
    }
    apply_impairment();
}

inline void sim_seat::apply_impairment() {
    using enum swarm::impairment;
    constexpr duration longer_than_a_run = minutes(60);
    workshop_->disk_hangs = impairment_ == hung_disk;
    workshop_->apply_hangs = impairment_ == stuck_apply;
    if (impairment_ == slow_disk)
        this->slow_disk(drawn(dice_, milliseconds(300), milliseconds(800)), longer_than_a_run);
    // Work that hangs on the event loop stops the whole node.
    if ((workshop_->disk_hangs && in_->plan.blocking_log) ||
        (workshop_->apply_hangs && !in_->plan.machine.apply_thread))
        pause(longer_than_a_run);
}

inline power_cut_odds sim_seat::odds() const noexcept {
    if (in_->plan.as_before) return {};
    return draw_power_cut(prng((in_->plan.seed ^ group() * 0x9e3779b97f4a7c15ULL) ^ 0x0dd5));
}

// Somebody sees to its disk meanwhile. When the faults are over that was done already.
inline void sim_seat::gives_up() {
    kill(death::process, in_->faults ? troubled_for_ : for_good);
    if (!in_->faults && impairment_ != swarm::impairment::full_disk) start();
}

// An error of a call excuses an end that says so.
inline bool sim_seat::excused(error why) const noexcept {
    if (impairment_ == swarm::impairment::full_disk && why.code == errc::no_space) return true;
    return disturbed_ && (why.code == errc::io || why.code == errc::no_space);
}

// A node can repair itself only if its configuration names another voter to fetch from.
inline bool sim_seat::must_repair() const noexcept {
    const configuration& own = directory_.members;
    return in_->plan.repairs && !incurable_ &&
           (own.members.empty() || !core::is_only_voter(own, id_));
}

inline void sim_seat::refused(error why) {
    if (excused(why)) return gives_up();
    // Which file: of the damage that was found, or the call that failed.
    const bool told = why.code == errc::corrupt || why.code == errc::io;
    const std::string file =
        node_->found() != nullptr ? node_->found()->file : std::string(why.where);
    const bool owed = must_repair();
    if (damaged_ && told && !file.empty() && !owed) {
        lost_ = true;
        if (in_->log.in_words()) in_->say(id_, "refuses to start: " + file);
        return kill(death::process, for_good);
    }
    in_->fail(id_, std::string("fails to start: ") + name_of(why.code) + " in " + why.where + " " +
                       std::to_string(why.detail));
}

// Nobody waits for it any more; it begins anew.
inline void sim_seat::closed() {
    RAFTKIT_MARK(sim_closed);
    in_->closed(in_->watcher, id_);
    kill(death::process, for_good);
    if (in_->ok()) start();
}

inline void sim_seat::stopped(error why) {
    if (closing_ && (!why || why.code == errc::stopped)) return closed();
    if (excused(why)) return gives_up();
    const bool owed = must_repair();
    if (damaged_ && (why.code == errc::corrupt || why.code == errc::io) && !owed) {
        lost_ = true;
        if (in_->log.in_words()) in_->say(id_, std::string("stops for good: ") + why.where);
        return kill(death::process, for_good);
    }
    in_->fail(id_, "stopped unexpectedly: " + std::string(why.where));
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
