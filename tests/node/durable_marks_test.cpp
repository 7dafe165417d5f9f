// Tests nodes that compact their log up to the state machine's durable_index(), without snapshots.

#include <doctest/doctest.h>

#include <raftkit/node/recover_offline.hpp>

#include <node/support/durable_cluster.hpp>
#include <support/sanitizer.hpp>

using namespace durable_tests;
using crash_tests::number_from;

TEST_CASE("the log is compacted up to durable_index(), and no snapshot is taken or restored") {
    durable_cluster c;
    c.at(2).sync_every = 25;
    c.at(3).sync_every = 1000;
    c.start_voters();
    c.write(40);
    c.check_converged();
    CHECK(c.status(1).first.value > 35);
    CHECK(c.status(2).first == c.node(2).machine().durable_index().index.next());
    CHECK(c.status(2).first.value > 25);
    CHECK(c.status(3).first.value == 1);
    for (u64 id = 1; id <= 3; ++id) c.crash(id);
    c.start_voters();
    c.check_converged();
    for (u64 id = 1; id <= 3; ++id) CHECK(c.at(id).heard.begun + c.at(id).heard.restored == 0);
}

TEST_CASE(
    "a backup does not hold back compaction, and one taken after a restart has the recovered "
    "state") {
    durable_cluster c;
    c.start_voters();
    c.write(5);
    const index_t old = c.save(1);
    c.write(20);
    c.check_converged();
    const node_status before = c.status(1);
    CHECK(before.first > old.next());
    for (u64 id = 1; id <= 3; ++id) c.crash(id);
    c.must_start(1);
    c.tick();
    CHECK(c.status(1).last == before.last);
    CHECK(c.status(1).snapshot == old);
    CHECK(c.save(1) == before.applied);
}

TEST_CASE("one snapshot brings a lagging follower up to date, even while writes continue") {
    for (const bool leader_changes : {false, true}) {
        durable_cluster c;
        const u64 first = c.start_voters(), late = first % 3 + 1;
        c.crash(late);
        c.write(20);
        if (leader_changes) {
            c.crash(first);
            c.must_start(first);
        }
        const u64 leader = c.elect();
        c.at(leader).ticks_per_job = c.at(late).ticks_per_job = 15;
        CHECK(c.at(leader).heard.begun == 0);
        c.must_start(late);
        c.write(200);
        CHECK(c.at(late).heard.restored == 1);
        c.check_converged();
        CHECK(c.at(leader).heard.begun == 1);
        CHECK(c.status(leader).first.value > 200);
    }
}

TEST_CASE(
    "a follower that falls behind again is not sent a snapshot older than the start of the log") {
    durable_cluster c;
    for (u64 id = 1; id <= 4; ++id) c.at(id).options.snapshot_hold_bytes_max = 100;
    const u64 leader = c.start_voters(), late = leader % 3 + 1;
    c.crash(late);
    c.write(20);
    c.at(late).ticks_per_job = 5;
    c.must_start(late);
    for (int i = 0; i < 200 && c.at(leader).heard.shipped == 0; ++i) c.write(1);
    c.write(2);
    c.save(leader);  // The follower is still waiting for its next snapshot.
    c.write(10);
    c.check_converged();
    CHECK(c.at(late).heard.restored == 2);
}

TEST_CASE(
    "a new member receives the state, and the configuration survives the compaction of its entry") {
    durable_cluster c;
    const u64 leader = c.start_voters();
    c.write(20);
    c.must_start(4);
    for (const member_role role : {member_role::learner, member_role::voter}) {
        const auto& change = c.request_newcomer_role(leader, role);
        c.write(20);
        c.check_converged();
        REQUIRE(change.ok());
    }
    const configuration members = *c.node(leader).members();
    for (u64 id = 1; id <= 4; ++id) {
        c.crash(id);
        c.must_start(id);
        CHECK(c.status(id).first > members.index);
        CHECK(*c.node(id).members() == members);
    }
    c.check_converged();
}

TEST_CASE(
    "a state machine older than the start of its log fails open(), or is repaired by the leader") {
    for (const bool empty : {false, true}) {
        durable_cluster c;
        c.start_voters();
        c.write(5);
        c.save(2);
        const auto old = c.at(2).disk.content("machine/state");
        c.write(20);
        c.crash(2);
        c.at(2).disk.wipe("machine/state");
        if (!empty) c.at(2).disk.plant("machine/state", old);
        const error why = c.start(2).why();
        CHECK(why.code == errc::corrupt);
        CHECK(to_string(why).find("compacted at its durable_index()") != std::string::npos);
        CHECK((to_string(why).find("the state machine is empty") != std::string::npos) == empty);
        CHECK(to_string(why).find("corruption::repair") != std::string::npos);
        c.at(2).rules.corruption.on = true;
        c.must_start(2);
        CHECK(c.status(2).needs_install);
        c.check_converged();
        CHECK(c.at(2).heard.restored == 1);
    }
}

TEST_CASE("a corrupt log is repaired without using a snapshot older than the start of the log") {
    durable_cluster c;
    c.start_voters();
    c.write(2);
    const index_t old = c.save(2);
    c.write(23);  // Afterwards the log begins in its newest segment.
    c.at(2).disk.keep_trace(true);
    c.write(3);
    c.crash(2);
    for (const testing::disk_trace_line& each : c.at(2).disk.trace()) {
        if (each.call != testing::disk_call::write || !each.path.starts_with("data/")) continue;
        std::string newest;
        for (const std::string& path : c.at(2).disk.paths()) {
            if (path.starts_with("data/wal-")) newest = path;
        }
        REQUIRE(c.at(2).disk.garble_sector(newest, each.offset));
        break;
    }
    c.at(2).rules.corruption.on = true;
    c.must_start(2);
    CHECK(c.status(2).fenced);
    CHECK(c.status(2).first > old.next());
    c.check_converged();
}

TEST_CASE("a full log is compacted up to durable_index() regardless of the policies") {
    durable_cluster c;
    for (u64 id = 1; id <= 4; ++id) {
        auto& each = c.at(id);
        each.rules.trigger.count = trigger::by_hand;
        each.rules.compaction.entries = 1000;
        each.disk.set_capacity(110u << 10);
    }
    c.at(3).sync_every = 1000;  // Only a snapshot can free space on this node.
    c.start_voters();
    c.write(400);
    c.check_converged();
    CHECK(c.writes.back().ok());
    for (u64 id = 1; id <= 3; ++id) {
        CHECK(c.status(id).first.value > 1);
        CHECK((c.at(id).heard.begun != 0) == (id == 3));
    }
}

TEST_CASE("recover_offline accepts a compacted log without a snapshot only with state_in_machine") {
    durable_cluster c;
    c.at(1).sync_every = 7;
    c.start_voters();
    c.write(3);
    c.save(1);
    c.write(22);
    c.check_converged();
    const index_t base = c.status(1).first.previous();
    for (u64 id = 1; id <= 3; ++id) c.crash(id);
    sim_disk& disk = c.at(1).disk;
    offline_recovery order;
    order.directory = "data";
    order.into = c.at(1).directory = "new";
    order.log = crash_tests::small_segments("", c.random.next());
    order.dry_run = false;
    const error why = recover_offline(disk.files(), order).why();
    CHECK(to_string(why).find("state_in_machine") != std::string::npos);
    CHECK(to_string(why).find("corrupt") == std::string::npos);
    order.state_in_machine = true;
    const auto found = recover_offline(disk.files(), order);
    REQUIRE(found);
    CHECK(found->only_in_machine == base);

    const auto state = disk.content("machine/state");
    disk.wipe("machine/state");
    CHECK(c.start(1).why().code == errc::corrupt);
    disk.plant("machine/state", state);
    c.must_start(1);
    c.check_converged();
}

TEST_CASE(
    "a node survives a power cut at any disk call while it compacts, installs and takes "
    "snapshots") {
    for (u64 call = 1;; call += RAFTKIT_TEST_SANITIZED ? 11 : 1) {
        CAPTURE(call);
        durable_cluster c;
        for (u64 id = 1; id <= 4; ++id) c.at(id).sync_every = 3;
        const u64 leader = c.start_voters(), victim = leader % 3 + 1;
        c.at(victim).disk.crash_at(call, testing::crash_moment::inside);
        c.write(8);
        c.cut_off(victim, true);
        c.write(10);
        c.cut_off(victim, false);
        c.check_converged();
        c.write(3);
        if (c.at(victim).up != nullptr) c.request_snapshot(victim);
        c.write(10);
        if (c.at(victim).up != nullptr) {
            CHECK(c.at(victim).heard.published == 2);
            CHECK(c.status(victim).first > c.status(victim).snapshot.next());
            break;
        }
        c.crash(leader);
        c.must_start(victim);
        c.check_converged();
    }
}

namespace {

void randomize_options(durable_cluster::simulated_node& one, prng& random) {
    one.sync_every = 1 + random.below(9);
    one.ticks_per_job = 1 + random.below(4);
    one.options.snapshot_hold_bytes_max = random.below(4) == 0 ? 200 : 1u << 30;
    one.rules.trigger.count = 1 + random.below(12);
    one.rules.compaction.entries = random.below(8);
}

// Injects one random fault. Only node 3 can lose its state machine's file, and only node 3 is
// allowed to repair itself. The other nodes must be able to restart after any fault that they get.
void inject_random_fault(durable_cluster& c) {
    const u64 leader = c.leader();
    const u64 id = leader != 0 && c.random.below(4) == 0 ? leader : 1 + c.random.below(4);
    if (c.at(id).up == nullptr) return;
    switch (c.random.below(10)) {
        case 0: return c.crash(id, c.random.below(2) == 0);
        case 1:
        case 2:
            return c.at(id).disk.crash_at(1 + c.random.below(60), testing::crash_moment::inside);
        case 3: return c.cut_off(id, true);
        case 4: c.request_snapshot(id); return;
        case 5:
            if (id != 3 || leader == 3 || leader == 0) return;
            c.crash(id);
            c.at(id).disk.wipe("machine/state");
            return;
        case 6:
        case 7:
            if (leader == 0) return;
            c.request_newcomer_role(
                leader, c.random.below(2) == 0 ? member_role::learner : member_role::voter);
            return;
        default:
            for (u64 each = 1; each <= 4; ++each) c.cut_off(each, false);
    }
}

}  // namespace

// The environment variable RAFTKIT_DURABLE_SEEDS sets the number of seeds.
TEST_CASE("nodes that compact at durable_index() lose no acknowledged write under random faults") {
    u64 installs = 0, repairs = 0, starts_from_machine = 0, acknowledged = 0;
    const u64 seeds = number_from("RAFTKIT_DURABLE_SEEDS", RAFTKIT_TEST_SANITIZED ? 6 : 30);
    for (u64 seed = 1; seed <= seeds; ++seed) {
        CAPTURE(seed);
        durable_cluster c(seed);
        c.at(3).rules.corruption.on = true;
        const auto revive = [&](u64 id) {
            if (c.at(id).up != nullptr) return;
            randomize_options(c.at(id), c.random);
            c.must_start(id);
            const node_status seen = c.status(id);
            repairs += seen.needs_install;
            starts_from_machine += !seen.needs_install && seen.first > seen.snapshot.next();
        };
        for (u64 id = 1; id <= 4; ++id) randomize_options(c.at(id), c.random);
        c.start_voters();
        for (int step = 0; step < 1500; ++step) {
            if (c.random.below(25) == 0) inject_random_fault(c);
            if (c.random.below(12) == 0) revive(1 + c.random.below(4));
            if (c.random.below(3) == 0 && c.leader() != 0) c.propose(c.leader());
            c.tick();
        }
        for (u64 id = 1; id <= 4; ++id) {
            c.at(id).disk.crash_at(0);
            c.cut_off(id, false);
            revive(id);
        }
        c.check_converged();
        for (u64 id = 1; id <= 4; ++id) c.crash(id);
        for (u64 id = 1; id <= 4; ++id) revive(id);
        c.check_converged();
        for (u64 id = 1; id <= 4; ++id) installs += c.at(id).heard.shipped;
        for (const set_command& each : c.writes) acknowledged += each.ok();
    }
    CHECK(installs > seeds);
    CHECK(repairs > 0);
    CHECK(starts_from_machine > seeds);
    CHECK(acknowledged > seeds * 50);
}
