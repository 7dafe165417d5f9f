// An install that takes from an older snapshot what did not change, cut off at any call to the disk
// and in the middle of writes: the older one is untouched, what was told is there, and the next
// process finishes it.
#include <doctest/doctest.h>

#include <raftkit/testing/crash_points.hpp>

#include "snapshot/store_support.hpp"
#include "support/receiver_part.hpp"
#include "support/sanitizer.hpp"

using namespace raftkit;
using receiver_part::install_phase;
using testing::sim_disk;

namespace {

using store = store_support::store;
using node = receiver_part::follower_on<store>;

const std::vector<std::string> before{snapshot_jobs::text_of(64 * 12 + 9),
                                      snapshot_jobs::text_of(99)};
std::vector<std::string> after_of() {
    std::vector<std::string> made = before;
    made[0].replace(64 * 5, 64, std::string(64, '#'));
    return made;
}

std::vector<std::string> texts_of(const conform::contents& of) {
    std::vector<std::string> made;
    for (const auto& each : of) made.emplace_back(as_text(each));
    return made;
}

struct promise {
    bool stored = false, settled = false;
};

// Nothing, or what is wrong. The steps of an install, as far as a store sees them.
std::string install(sim_disk& disk, promise& told) {
    store opened("snap", disk.files());
    if (!opened.recover(conform::store_owner)) return "does not open";
    node one(4, 0, std::move(opened));
    const auto listed = one.store.list();
    if (!listed) return "does not list";
    for (const snapshot_manifest& each : *listed) one.kept.insert(each, one.now);
    one.leader_has(20, after_of());
    one.offer();
    one.work_off();
    for (u32 round = 0; round < 100 && one.it.phase() < install_phase::restoring; ++round) {
        const auto wants = std::exchange(one.out.bulk, {});
        for (const outgoing_bulk& each : wants) {
            const auto want = std::get<snapshot_want>(each.mail.body);
            if (want.id != one.it.id()) break;  // the disk ended it
            if (!want.digests) {
                one.answer({1, want.section, want.offset, want.bytes});
                continue;
            }
            auto reader = one.leader.open(want.id);
            std::vector<digest128> found(want.bytes / 64);
            REQUIRE(reader->digests(want.section, want.offset / 64, found));
            buffer bytes = buffer::allocate(static_cast<u32>(found.size() * 16));
            for (std::size_t at = 0; at < found.size(); ++at)
                store_digest(bytes.data() + at * 16, found[at]);
            one.it.handle_chunk({1},
                                {want.term, want.id, want.section, want.offset,
                                 bytes_view::of(bytes), errc::ok, true},
                                one.now, one.out);
        }
        one.work_off();
    }
    if (one.it.phase() != install_phase::restoring) return "is not installed";
    told.stored = true;
    if (!one.store.settle(snapshot_jobs::id_of(20))) return "is not settled";
    told.settled = true;
    return "";
}

std::string look(sim_disk& disk, promise& told) {
    store opened("snap", disk.files());
    const auto report = opened.recover(conform::store_owner);
    if (!report) return "does not open";
    if (report->quarantined != 0) return "finds damage";
    const auto listed = opened.list();
    if (!listed) return "does not list";
    bool has_old = false, has_new = false;
    for (const snapshot_manifest& each : *listed) {
        const bool is_new = each.meta.id == snapshot_jobs::id_of(20);
        (is_new ? has_new : has_old) = true;
        const auto read = conform::read_snapshot(opened, each.meta.id, 100);
        if (!read) return "does not read";
        if (texts_of(*read) != (is_new ? after_of() : before)) return "holds other bytes";
        if (is_new && told.settled && each.meta.installing) return "is marked again";
    }
    if (!has_old) return "lost the old one";
    if (told.stored && !has_new) return "lost what was told";
    told.stored = has_new;
    return "";
}

}  // namespace

TEST_CASE("an install that copies from an older snapshot survives a crash at any call") {
    const auto setup = [](sim_disk& disk) {
        store made("snap", disk.files());
        REQUIRE(made.recover(conform::store_owner));
        (void)snapshot_jobs::store_text(made, snapshot_jobs::id_of(10), before, 64);
    };
    const auto steps = [](sim_disk& disk) {
        promise told;
        (void)install(disk, told);
        return told;
    };
    const auto go_on = [](sim_disk& disk, promise& told) { return install(disk, told); };
    testing::crash_plan plan;
    if (RAFTKIT_TEST_SANITIZED) plan.calls_max = 30;
    plan.tears_max = 2;
    const testing::crash_report seen = testing::enumerate(plan, setup, steps, look, go_on);
    CHECK(seen.why() == "");
    CHECK(seen.calls > 60);
}
