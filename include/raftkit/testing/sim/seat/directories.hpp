#pragma once
// Part of testing/sim/seat.hpp, which includes it: the data directories that a simulated node has
// over time, and the rule that only one of them may vote under its node id (I-20 in
// testing/README.md).

#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline sim_seat::old_disk sim_seat::take_disk() {
    if (up()) kill(death::power, for_good);
    disk_.power_cut({});
    old_disk taken{{}, directory_, stored_level_2_};
    for (const std::string& path : disk_.paths())
        taken.files.emplace_back(path, disk_.content(path));
    (void)disk_.wipe("");
    return taken;
}

inline void sim_seat::lose() {
    if (lost_ && !damaged_ && disk_.paths().empty()) return;
    if (up()) kill(death::power, for_good);
    const bool keeps = in_->plan.old_disk_every.ns != 0 && !lost_ && !damaged_;
    old_disk_ = keeps ? std::optional(take_disk()) : std::nullopt;
    (void)disk_.wipe("");
    lost_ = true;
    directory_.founder = false;
    ++wipes_;
}

// Restarts the node on an empty disk. `rule` is never start_rule::trusted, because that rule
// asserts that the node has never voted, which the operator cannot promise for a replacement disk.
inline void sim_seat::renew(bool from_list, start_rule rule) {
    mend();
    lost_ = damaged_ = disturbed_ = incurable_ = false;
    directory_ = {.renewed = true, .has_list = from_list, .rule = rule};
    in_->check.emptied(id_);
    if (in_->log.in_words()) in_->say(id_, "begins anew on an empty disk");
    start();
}

inline void sim_seat::mount_old_disk() {
    RAFTKIT_ASSERT(has_old_disk());
    const old_disk mounted = *std::exchange(old_disk_, take_disk());
    for (const auto& [path, bytes] : mounted.files) disk_.plant(path, bytes);
    mend();
    directory_ = mounted.directory;
    directory_.remounted = true;
    stored_level_2_ |= mounted.stored_level_2;
    ++wipes_;
    in_->check.swapped(id_);
    if (in_->log.in_words()) in_->say(id_, "starts on its previous disk");
    start();
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
