#pragma once
// Part of testing/sim/hosts/host.hpp, which includes it: the faults of a host's disk, and the
// checks on the sizes of its log, its files and its memory (I-12 in testing/README.md).

#include <raftkit/testing/sim/hosts/host.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

template <class Replica>
void basic_sim_host<Replica>::disturb(const disk_action& what, duration down_for) {
    say("disk: " + perform(disk_, what));
    if (what.what == disk_fault::room) disk_.set_capacity(capacity());
    disturbed_ = true;
    down_for_ = down_for;
}

template <class Replica>
void basic_sim_host<Replica>::keep_disk_full() {
    stays_full_ = disturbed_ = true;
    take_free_space();
}

template <class Replica>
void basic_sim_host<Replica>::take_free_space() {
    if (!stays_full_) return;
    disk_.set_capacity(disk_.used_bytes());
    in_->time.after(milliseconds(200), 0, [this] { take_free_space(); });
}

template <class Replica>
void basic_sim_host<Replica>::mark_damaged() {
    damaged_ = true;
    for (const auto& [group, replica] : replicas_) replica->on_disk_damaged();
}

// Corruption of the last write before a power cut cannot be told from a torn write. The host
// therefore starts once more before the corruption, which seals its log.
template <class Replica>
void basic_sim_host<Replica>::damage(const disk_action& what) {
    if (broken_ || files_of(disk_, what.where).empty()) return;
    if (up()) kill(death::process, for_good);
    disk_.clear_faults();
    disk_.set_capacity(capacity());
    start();
    if (!up() || !in_->ok()) return;
    kill(death::power, for_good);
    const std::string done = perform(disk_, what);
    say("disk: " + done);
    if (!done.empty()) {
        mark_damaged();
        bad_spare_ |= what.where == stored_file::spare && what.what == disk_fault::broken_sector;
    }
    start();
}

template <class Replica>
void basic_sim_host<Replica>::decay(u64 choice) {
    std::vector<std::string> segments = files_of(disk_, stored_file::segment);
    std::erase_if(segments, [](const std::string& path) { return !path.starts_with("data/log/"); });
    // The last file may be an empty one that waits to become the newest segment.
    if (segments.size() <= 2) return;
    segments.resize(segments.size() - 2);
    prng dice(choice);
    const std::optional<disk_place> place = draw_place(disk_, segments, dice);
    const disk_fault what =
        one_of(dice, {disk_fault::flipped_bit, disk_fault::garbage, disk_fault::zeros});
    if (!place || !damage_sector(disk_, what, *place, *place, dice.next())) return;
    say(std::string("disk: ") + name_of(what) + " " + place->path + " at " +
        std::to_string(place->at));
    mark_damaged();
    after(drawn(dice, {}, seconds(1)), [this] { scrub(); });
}

template <class Replica>
void basic_sim_host<Replica>::scrub() {
    const result<log_scrubbed> step = running_->log.scrub_step();
    if (step && !step->ended) after(milliseconds(1), [this] { scrub(); });
}

template <class Replica>
void basic_sim_host<Replica>::wipe() {
    RAFTKIT_MARK(hosts_wiped);
    if (up()) kill(death::power, for_good);
    say("is wiped");
    (void)disk_.wipe("");
    disk_.clear_faults();
    disk_.set_capacity(capacity());
    damaged_ = disturbed_ = broken_ = bad_spare_ = false;
    for (const auto& [group, replica] : replicas_) replica->on_disk_wiped();
}

template <class Replica>
void basic_sim_host<Replica>::end_faults() {
    stays_full_ = false;
    disk_.crash_at(0);
    disk_.clear_faults();
    disk_.set_capacity(capacity());
    if (up() && disk_.crashed()) kill(death::process, for_good);
    if (!up() && !broken_) start();
    if (!up()) return;
    workshop_->commit_max = workshop_->job_max = workshop_->apply_max = microseconds(500);
    slow_disk({}, {});
    hang_disk({});
    set_clock(0);
    pause({});
    for (const auto& [group, replica] : replicas_) replica->reopen();
}

template <class Replica>
void basic_sim_host<Replica>::check_bounds() {
    const hosts_plan& plan = in_->plan;
    const hosting::shared_log_counters log = running_->log.counters();
    const u64 groups = replicas_.size(), budget = plan.log.live_bytes_max;
    // The budget admits or rejects a batch as a whole, and a leader that was paused can form a
    // larger batch than `bytes_beyond_limits` expects. Its followers must then accept those entries
    // too.
    const auto exceeds = [this](u64 bytes, u64 limit) {
        if (bytes <= limit + in_->bytes_beyond_limits) return false;
        for (const auto& [group, replica] : replicas_) limit += replica->largest_batch_bytes();
        return bytes > limit;
    };
    u64& peak = running_->peak_live_bytes;
    peak = std::max({peak, log.live_bytes, budget});
    if (exceeds(log.live_bytes, 3 * budget))
        fail("I-12 its log has " + std::to_string(log.live_bytes) + " live bytes");
    if (exceeds(log.log_bytes, std::max(plan.log.reclaim_bytes_min, 3 * peak) + budget))
        fail("I-12 its log has grown to " + std::to_string(log.log_bytes) + " bytes");
    if (running_->resources == nullptr) return;
    const core::shared_blocks& blocks = running_->resources->blocks;
    if (blocks.is_full()) RAFTKIT_MARK(hosts_memory_full);
    if (exceeds(blocks.bytes(), plan.scheduler.memory.bytes_max + groups * 2 * block_bytes))
        fail("I-12 its groups hold " + std::to_string(blocks.bytes()) + " bytes of entries");
}

// A start deletes only the snapshots that the log proves to be obsolete. If the log has no record
// of a group, the files of its interrupted import therefore remain until a later start.
template <class Replica>
void basic_sim_host<Replica>::note_interrupted_imports() {
    interrupted_imports_.clear();
    const std::string root = std::string(snapshot_root) + "/";
    for (const std::string& path : disk_.paths()) {
        if (!path.starts_with(root)) continue;
        const u64 group = std::stoull(path.substr(root.size()));
        const bool is_unknown = !running_->log.find(group) && !running_->log.was_removed(group);
        if (is_unknown && replicas_.at(group)->imports_backup()) interrupted_imports_.insert(path);
    }
}

template <class Replica>
bool basic_sim_host<Replica>::has_unreclaimed_log() {
    if (!up()) return false;
    const hosts_plan& plan = in_->plan;
    const hosting::shared_log_counters log = running_->log.counters();
    // Reclaim stops at its own records, whose echoes can be as large again as its usual target.
    const u64 target = std::max(plan.log.reclaim_bytes_min, 3 * log.live_bytes);
    return log.log_bytes > 2 * target + plan.log.read_bytes;
}

template <class Replica>
void basic_sim_host<Replica>::check_idle_disk() {
    // Corruption and errors may leave files behind until the next start.
    if (!up() || damaged_ || disturbed_) return;
    const hosting::shared_log_counters log = running_->log.counters();
    if (has_unreclaimed_log())
        fail("I-12 its idle log has " + std::to_string(log.log_bytes) + " bytes, of which " +
             std::to_string(log.live_bytes) + " are live");
    for (const std::string& path : disk_.paths()) {
        if (!path.starts_with(snapshot_root) || interrupted_imports_.contains(path)) continue;
        const auto owns = [&](const auto& each) { return each.second->owns_file(path); };
        if (!raftkit::detail::some_of(replicas_, owns)) fail("I-12 has not deleted " + path);
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
