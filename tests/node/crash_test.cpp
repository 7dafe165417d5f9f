// Log and snapshots together, through a whole node: one of three members is cut off at the calls to
// its disk, through elections, appends, an install, a save, compaction, retention and close. The
// leader it acknowledged to is gone for good then. What clients were told must be in the cluster
// that it makes with the third member, which has seen nothing of it. I-5, I-13; the start plan's
// rows 3, 5 and 7.

#include <doctest/doctest.h>

#include <node/support/crash_bench.hpp>
#include <support/sanitizer.hpp>

using namespace crash_tests;

TEST_CASE("the work of the victim goes through all that is to be cut off") {
    sim_disk disk(1);
    disk.keep_trace(true);
    const promise all = work(disk);
    CHECK(std::string(all.reached) == "end");
    CHECK(all.told.size() == 42);
    u64 segments = 0, manifests = 0, removed = 0;
    for (const testing::disk_trace_line& each : disk.trace()) {
        if (each.call == testing::disk_call::rename &&
            each.path.find("spare-") != std::string::npos)
            ++segments;
        if (each.call == testing::disk_call::rename &&
            each.path.find("staging-") != std::string::npos)
            ++manifests;
        if (each.call == testing::disk_call::remove) ++removed;
    }
    CHECK(manifests == 3);  // an install and two saves
    CHECK(segments >= 3);   // rotations and recycling
    CHECK(removed > 2);     // the oldest snapshot, the installing marker
}

TEST_CASE("a start reads who it is, its log, what snapshots there are, and then the newest one") {
    sim_disk disk(1);
    (void)work(disk);
    disk.process_crash();
    disk.keep_trace(true);
    trio t;
    t.at(victim).disk = &disk;
    REQUIRE(t.start(victim).why().code == errc::ok);
    CHECK(t.run_until([&] { return t.status(victim).phase > node_phase::restoring; }));
    std::string told, last;
    for (const testing::disk_trace_line& each : disk.trace()) {
        if (each.call != testing::disk_call::read && each.call != testing::disk_call::lock)
            continue;
        std::string now = each.path.substr(each.path.rfind('/') + 1);
        now = now.substr(0, now.find_first_of("-.")) + " ";
        if (now != last) told += now;
        last = now;
    }
    CHECK(told == "node wal store manifest section wal ");
}

// RAFTKIT_CRASH_CALLS=n: at n calls of the victim's, spread over all (there are some 300);
// RAFTKIT_CRASH_SEEDS as in storage/wal/crash_test.
TEST_CASE("what was told survives a crash of log and snapshots at any call") {
    // also behind an install
    // scenarios D40, D47, I130 and I134
    testing::crash_plan plan;
    plan.calls_max = crash_calls(RAFTKIT_TEST_SANITIZED ? 16 : 2000);
    plan.tears_max = 2;
    for (plan.seed = 1; plan.seed <= number_from("RAFTKIT_CRASH_SEEDS", 1); ++plan.seed) {
        std::map<std::string, u32> reached;
        const testing::crash_report seen = testing::enumerate(
            plan, [](sim_disk&) {},
            [&](sim_disk& disk) {
                promise now = work(disk);
                ++reached[now.reached];
                return now;
            },
            [](sim_disk& disk, promise& now) { return come_back(disk, now, false); },
            [](sim_disk& disk, promise& now) { return come_back(disk, now, true); });
        CHECK(seen.why() == "");
        CHECK(seen.calls > 200);
        for (const char* each : {"first start", "install", "save", "retention", "close", "end"}) {
            CHECK(reached[each] > 0);
        }
    }
}

TEST_CASE("when power fails everywhere at once, whatever was told is there again") {
    // scenario I130; known bug 82
    sim_disk healthy(1);
    (void)work(healthy);
    u64 cuts = 0, most = 0;
    const u64 stride = std::max<u64>(3, healthy.calls() / crash_calls(2000));
    for (u64 call = 1; call <= healthy.calls(); call += stride) {
        CAPTURE(call);
        sim_disk disk(call);
        other_disks disks{sim_disk(call + 1000), sim_disk(call + 2000)};
        disk.crash_at(call, testing::crash_moment::inside);
        const promise now = work(disk, disks);
        REQUIRE(disk.crashed());
        trio t;
        for (u64 id = 1; id <= 3; ++id) {
            sim_disk& of = id == victim ? disk : disks[id == 1 ? 0 : 1];
            of.power_cut();
            t.at(id).disk = &of;
        }
        for (u64 id = 1; id <= 3; ++id) REQUIRE(t.start(id).why().code == errc::ok);
        REQUIRE(t.wait_for_leader());
        for (u64 id = 1; id <= 3; ++id) {
            REQUIRE(t.level(id, t.leader()));
            CHECK(lost_of(now.told, t.node(id)) == "");
        }
        ++cuts;
        most = std::max<u64>(most, now.told.size());
    }
    CHECK(cuts > 240 / stride);
    CHECK(most > 40);
}

TEST_CASE("one bad sector in any file of a node is refused by name or repaired, never believed") {
    // scenarios I120, I123, I125 and I127: segments, spares, identity, manifests, sections
    using testing::disk_fault;
    constexpr std::array faults{disk_fault::flipped_bit,    disk_fault::garbage,
                                disk_fault::zeros,          disk_fault::lost_write,
                                disk_fault::foreign_sector, disk_fault::misdirected_write,
                                disk_fault::broken_sector};
    sim_disk healthy(1);
    const promise acknowledged = work(healthy);
    const disk_files files = files_on(healthy);
    std::map<testing::stored_file, std::array<u32, 2>> ends;  // refused, came back
    prng dice(7);
    for (const std::string& path : healthy.paths()) {
        const auto kind = testing::kind_of(path);
        const u64 sectors = (healthy.content(path).size() + 511) / 512;
        for (u64 sector = 0; kind && sector < sectors; ++sector) {
            // The large files' sectors get one each.
            const bool large = sectors > 16;
            for (std::size_t k = 0; k < (large ? 1 : faults.size()); ++k) {
                const disk_fault what =
                    faults[large ? static_cast<std::size_t>(dice.below(faults.size())) : k];
                sim_disk disk(1);
                promise now = acknowledged;
                // These two faults bring back a sector's previous contents, which a copy lacks.
                if (what == disk_fault::lost_write || what == disk_fault::misdirected_write) {
                    now = work(disk);
                    disk.process_crash();
                } else {
                    plant(files, disk);
                }
                const testing::disk_place here{path, sector * 512};
                const testing::disk_place other = testing::beside(disk, here);
                if (!testing::damage_sector(disk, what, here, other, dice.next())) continue;
                INFO(std::string(testing::name_of(what)) << " " << path << ", sector " << sector);
                const int end = start_damaged(disk, path, what, now);
                CHECK(end != 2);
                ++ends[*kind][end == 0 ? 0 : 1];
            }
        }
    }
    using testing::stored_file;
    CHECK(ends[stored_file::segment][0] > 30);
    // The sector was unused, or a snapshot covers its entries.
    CHECK(ends[stored_file::segment][1] > 50);
    CHECK(ends[stored_file::spare][0] <= ends[stored_file::spare][1] / 4);  // but a broken sector
    CHECK(ends[stored_file::spare][1] > 10);
    CHECK(ends[stored_file::identity][0] >= 4);
    CHECK(ends[stored_file::identity][1] == 0);
    CHECK(ends[stored_file::manifest][1] >= 4);  // an older one, and the log behind it
    CHECK(ends[stored_file::section][1] >= 4);
}

namespace {

// All three come back, the victim with a repair; then another one goes for good, the leader if it
// can be. "": nothing that was told is lost.
std::string repaired(sim_disk& disk, other_disks& disks, promise& now, trio& t) {
    t.at(victim).disk = &disk;
    t.at(victim).repairs = true;
    for (const u64 id : {u64{1}, u64{3}}) t.at(id).disk = &disks[id == 1 ? 0 : 1];
    if (const error why = t.start(victim).why()) return why.where;
    t.run(milliseconds(20));
    if (t.status(victim).fenced && t.status(victim).phase == node_phase::serving)
        return "serves behind its fence";
    for (const u64 id : {u64{1}, u64{3}}) {
        if (const error why = t.start(id).why()) return why.where;
    }
    bool boasts = false;  // a machine without a state has applied what lies below the log
    const auto serves = [&] {
        const node_status seen = t.status(victim);
        boasts |= seen.phase == node_phase::needs_install && seen.applied >= seen.first;
        return seen.phase == node_phase::serving;
    };
    if (!t.wait_for_leader() || !t.run_until(serves)) return "does not serve again";
    if (boasts) return "counts a snapshot as applied that it has not restored";
    if (!t.write(77)) return "does not go on";
    now.told.push_back(77);
    const u64 led = t.leader();
    if (!t.level(victim, led)) return "does not come to rest";
    t.drop(led != victim ? led : 1);
    if (!t.wait_for_leader()) return "nobody leads after one is gone";
    if (!t.level(victim, t.leader())) return "does not come to rest without the leader";
    return lost_of(now.told, t.node(victim));
}

}  // namespace

TEST_CASE("a member repairs a log with a bad sector: it catches up, serves, and nothing is lost") {
    // rules R1 to R5: only where term and vote may be gone it is refused
    sim_disk healthy(1);
    other_disks others{sim_disk(1001), sim_disk(1003)};
    const promise acknowledged = work(healthy, others);
    const std::array files{files_on(healthy), files_on(others[0]), files_on(others[1])};
    prng dice(7);
    u64 fenced = 0, hopeless = 0, whole = 0;
    for (const std::string& path : healthy.paths()) {
        if (testing::kind_of(path) != testing::stored_file::segment) continue;
        const u64 sectors = healthy.content(path).size() / 512;
        for (u64 sector = 0; sector < sectors; sector += 1 + dice.below(3)) {
            INFO(path << ", sector " << sector);
            sim_disk disk(1);
            other_disks disks{sim_disk(1001), sim_disk(1003)};
            promise now = acknowledged;
            plant(files[0], disk);
            plant(files[1], disks[0]);
            plant(files[2], disks[1]);
            REQUIRE(disk.flip_bits(path, sector * 512 + 9));
            trio t;
            const std::string lost = repaired(disk, disks, now, t);
            const damage* found = t.at(victim).up ? t.node(victim).found() : nullptr;
            if (found != nullptr && found->part == damaged_part::hard_state) {
                CHECK(lost.find("remove this member") != std::string::npos);
                ++hopeless;
                continue;
            }
            CHECK(lost == "");
            ++(found != nullptr ? fenced : whole);
        }
    }
    CHECK(fenced > 10);
    CHECK(hopeless > 0);
    CHECK(whole > 0);
}

TEST_CASE("a member without a readable snapshot votes and stores, and gets one from its leader") {
    // rule R6
    sim_disk disk(1);
    other_disks disks{sim_disk(1001), sim_disk(1003)};
    promise now = work(disk, disks);
    for (sim_disk* each : {&disk, &disks[0], &disks[1]}) each->process_crash();
    for (const std::string& path : disk.paths()) {
        if (testing::kind_of(path) == testing::stored_file::section)
            REQUIRE(disk.flip_bits(path, 100));
    }
    trio t;
    CHECK(repaired(disk, disks, now, t) == "");
    const auto& phases = t.at(victim).heard.phases;
    const auto waited = std::find(phases.begin(), phases.end(), node_phase::needs_install);
    CHECK(waited != phases.end());
    CHECK(t.status(victim).snapshots_installed == 1);
}

TEST_CASE("a crash in a repair beside a rotten snapshot leaves what the next start repairs") {
    // rule R4: the log begins anew at the older snapshot
    sim_disk healthy(1);
    (void)work(healthy);
    const disk_files files = files_on(healthy);
    std::string segment, section;  // the first of the log, the newest snapshot's
    for (const auto& [path, bytes] : files) {
        const auto kind = testing::kind_of(path);
        if (kind == testing::stored_file::segment && segment.empty()) segment = path;
        if (kind == testing::stored_file::section) section = path;
    }
    u64 crashes = 0;
    for (bool whole = false; !whole; crashes += !whole) {
        CAPTURE(crashes);
        sim_disk disk(1);
        plant(files, disk);
        REQUIRE(disk.flip_bits(segment, 40));
        REQUIRE(disk.flip_bits(section, 100));
        disk.crash_at(crashes + 1);
        trio t;
        t.at(victim).disk = &disk;
        t.at(victim).repairs = true;
        (void)t.start(victim);
        whole = !disk.crashed();
        t.drop(victim);
        disk.process_crash();
        CHECK(std::string(t.start(victim).why().where) == "");
    }
    CHECK(crashes > 50);
}

TEST_CASE("a disk that fills up in an install, a save or a compaction stops nobody") {
    // scenario I126: whatever room is left, reads go on, and all else when there is more
    for (const bool installs : {true, false}) {
        for (u64 room = 0; room <= 40u << 10; room += 2048) {
            CAPTURE(installs);
            CAPTURE(room);
            sim_disk disk(1);
            other_disks disks{sim_disk(1001), sim_disk(1003)};
            trio t;
            t.at(victim).disk = &disk;
            for (const u64 id : {u64{1}, u64{3}}) t.at(id).disk = &disks[id == 1 ? 0 : 1];
            for (u64 id = 1; id <= 3; ++id) REQUIRE(t.start(id).why().code == errc::ok);
            REQUIRE(t.wait_for_leader());
            const u64 led = t.leader();
            t.cut_off(victim, installs);
            std::vector<u32> told;
            const auto write = [&](u32 count) {
                for (; count > 0; --count) {
                    told.push_back(static_cast<u32>(told.size()) + 1);
                    REQUIRE(t.write(told.back()));
                }
            };
            write(12);
            if (installs) REQUIRE(t.try_save(led));
            disk.set_capacity(disk.used_bytes() + room);
            t.cut_off(victim, false);
            if (!installs) (void)t.try_save(victim);
            write(10);
            (void)t.try_save(victim);
            CHECK_FALSE(t.at(victim).heard.was_stopped);
            asked<operation> read;
            t.node(victim).read_stale(read);
            CHECK(t.run_until([&] { return read.done(); }));
            CHECK(read.ok());

            disk.set_capacity(sim_disk::unlimited);
            write(1);
            CHECK(t.level(victim, led));
            CHECK(lost_of(told, t.node(victim)) == "");
            CHECK(t.try_save(victim));
        }
    }
}
