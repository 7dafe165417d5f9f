// The file store on the simulated disk, cut off at every call of every operation. Whatever the
// moment, the store that is opened afterwards has the state before the operation or the one after
// it, every listed snapshot reads back, nothing is left over but an install that may be gone on
// with (resume_test.cpp), and what it lists survives a power cut that follows at once.
#include <doctest/doctest.h>

#include <string>

#include "snapshot/store_crash_support.hpp"

using namespace raftkit;
using namespace store_crash;
using store_support::store;
using testing::crash_report;

namespace {

struct open_files {
    store operator()(sim_disk& disk) const { return store("snap", disk.files()); }
};
using on_files = workload<open_files>;

// No temporary files older than one recover(), but for one install that waits for its next offer.
std::string left_over(sim_disk& disk, const listing& seen, const store_report& report) {
    std::vector<std::string> wanted{"store.lock"};
    for (const auto& [index, installing] : seen)
        wanted.push_back("snap-" + snapshot_disk::name_of(id_at(index)));
    if (report.resumable > 1) return "more than one install waits";
    if (report.resumable == 1) wanted.push_back("staging-" + snapshot_disk::name_of(id_at(9)));
    auto names = disk.files().list("snap");
    if (!names) return "can't be listed";
    std::erase_if(
        *names, [](const std::string& name) { return name.find(".corrupt") != std::string::npos; });
    std::sort(wanted.begin(), wanted.end());
    return *names == wanted ? "" : "something is left over, or missing";
}

std::string check(sim_disk& disk, promise& now) { return on_files::check(disk, now, left_over); }

}  // namespace

TEST_CASE("the work runs to its end on a healthy disk") {
    sim_disk disk(1);
    promise all = on_files::work(disk);
    CHECK(all.done == on_files::steps);
    CHECK(all.state == listing{{15, false}});
    disk.process_crash();
    CHECK(check(disk, all) == "");
}

// scenarios I134, D40, D47, D59, D75; known bugs 43, 44, 45, 59, 64
TEST_CASE("a crash at any call leaves the state before or the state after") {
    u32 before = 0, after = 0;
    const auto counted = [&](sim_disk& disk, promise& now) {
        const promise was = now;
        std::string why = check(disk, now);
        if (why.empty() && was.state != was.next) ++(now.state == was.state ? before : after);
        return why;
    };
    const crash_report seen = testing::enumerate(
        {.tears_max = 4}, [](sim_disk&) {}, on_files::work, counted, on_files::go_on);
    CHECK(seen.why() == "");
    CHECK(seen.calls > 100);
    CHECK(before > 100);
    CHECK(after > 20);
}

// scenario D47: recover() itself is cut off, twice.
TEST_CASE("a crash at any call of recover() loses nothing, and the next one finishes") {
    const auto setup = [](sim_disk& disk) {
        {
            store made("snap", disk.files());
            REQUIRE(made.recover(conform::store_owner));
            REQUIRE(conform::save(made, captured_at(5), contents_at(5), 500));
            REQUIRE(on_files::install(made, 9));
        }
        const std::vector<std::byte> junk(3000, std::byte{7});
        disk.plant("snap/staging-" + snapshot_disk::name_of(id_at(11)) + "/section-000.snap", junk);
        disk.plant("snap/trash-" + snapshot_disk::name_of(id_at(3)) + "-1/section-000.snap", junk);
        disk.plant("snap/trash-" + snapshot_disk::name_of(id_at(3)) + "-1/manifest.snap", junk);
        disk.process_crash();
    };
    const auto steps = [](sim_disk& disk) {
        store made("snap", disk.files());
        (void)made.recover(conform::store_owner);
        const listing both{{5, false}, {9, true}};
        return promise{both, both};
    };
    const crash_report seen =
        testing::enumerate({.recoveries = 10}, setup, steps, check, on_files::go_on);
    CHECK(seen.why() == "");
    CHECK(seen.calls > 20);
}
