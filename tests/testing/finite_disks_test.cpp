// Nodes whose log and snapshots share a finite disk, with a state that is larger than a segment.

#include <doctest/doctest.h>

#include <optional>

#include <support/network_cluster.hpp>

using namespace network_tests;

namespace {

constexpr u32 state_bytes = 200'000;

// Returns a plan for disks of `disk_bytes`. No trigger policy requests snapshots.
swarm finite_disks(u64 disk_bytes) {
    swarm plan = network_cluster::plan();
    plan.disk_bytes = disk_bytes;
    plan.image_weight = state_bytes;
    return plan;
}

bool write_succeeds(network_cluster& nodes) {
    REQUIRE(nodes.run_until([&] { return bool(nodes.leader()); }));
    // A simulated disk releases the space of deleted files only when its journal is committed.
    for (const node_id id : nodes.all) nodes.seat(id).disk().commit_journal();
    const bool succeeded = nodes.succeeds(nodes.write(nodes.leader(), 7000));
    nodes.run(milliseconds(20));
    return succeeded;
}

}  // namespace

TEST_CASE("a log leaves space for a snapshot that is larger than a segment") {
    network_cluster nodes(finite_disks(5 * state_bytes), 16U << 10);
    for (int count = 0; count < 300; ++count)
        REQUIRE(nodes.run_until([&] { return write_succeeds(nodes); }, seconds(2)));
    for (const node_id id : nodes.all) {
        CHECK(nodes.status(id).snapshots_failed == 0);
        CHECK(nodes.status(id).snapshots_saved < 60);
    }
}

TEST_CASE("a node whose disk cannot hold its snapshots stays ready, and says that it is full") {
    network_cluster nodes(finite_disks(2 * state_bytes), 16U << 10);
    for (int count = 0; count < 300; ++count) write_succeeds(nodes);
    CHECK_FALSE(write_succeeds(nodes));
    CHECK(nodes.requests().back().result.detail == u64(errc::no_space));
    nodes.run(seconds(15));  // A load balancer sends no reads to a node that is not ready.
    const index_t committed = nodes.status(nodes.leader()).commit;
    for (const node_id id : nodes.all) {
        CHECK(nodes.status(id).health == node_health::state::no_space);
        const bool has_all_entries = nodes.status(id).last >= committed;
        CHECK(nodes.status(id).ready() == has_all_entries);
        nodes.seat(id).disk().set_capacity(5 * state_bytes);
    }
    CHECK(nodes.run_until([&] { return write_succeeds(nodes); }));
    CHECK(nodes.run_until([&] { return nodes.status(nodes.leader()).ready(); }));
}

TEST_CASE("a disk for two snapshots suffices, because the older one is given up") {
    network_cluster nodes(finite_disks(3 * state_bytes), 16U << 10);
    for (int count = 0; count < 300; ++count)
        REQUIRE(nodes.run_until([&] { return write_succeeds(nodes); }, seconds(2)));
    for (const node_id id : nodes.all) CHECK(nodes.status(id).snapshots_saved > 10);
}

// Sends 400 commands to nodes with a state of 2 MB. A save takes so many steps that the log grows
// by about an eighth of the state meanwhile. The log removes one file every 4 ms, so it would fall
// behind with smaller segments.
struct busy_cluster : network_cluster {
    static swarm plan_of(u64 disk_bytes) {
        swarm made = finite_disks(disk_bytes);
        made.image_weight = 10 * state_bytes;
        return made;
    }
    busy_cluster(u64 disk_bytes, u32 command_bytes)
        : network_cluster(plan_of(disk_bytes), 128U << 10,
                          [](node_options& options) { options.snapshot_chunk_bytes = 4096; }) {
        const node_id first_leader = leader();
        for (int count = 0; count < 400; ++count) {
            for (const node_id id : all) seat(id).disk().commit_journal();
            write(first_leader, command_bytes);
            run(milliseconds(4));
        }
    }
};

TEST_CASE("the space that a save is about to release does not start the next save") {
    busy_cluster nodes(9'000'000, 40'000);
    for (const node_id id : nodes.all) {
        CHECK(nodes.status(id).applied > index_t{395});
        CHECK(nodes.status(id).snapshots_saved < 12);
    }
}

TEST_CASE("commands succeed while the members remove their previous snapshots") {
    busy_cluster nodes(8'000'000, 30'000);
    for (const node_id id : nodes.all) {
        CHECK(nodes.status(id).applied > index_t{395});
        CHECK(nodes.status(id).snapshots_saved > 5);
    }
}

TEST_CASE("a shortage that the removal of the older snapshot ends does not start a save") {
    constexpr u32 large_state = 10 * state_bytes;
    swarm plan = finite_disks(4 * large_state);
    plan.image_weight = large_state;
    network_cluster nodes(plan, 16U << 10,
                          [](node_options& options) { options.snapshot_chunk_bytes = 4096; });
    const auto write = [&](int count) {
        for (; count != 0; --count) REQUIRE(write_succeeds(nodes));
    };
    // Two snapshots that are close together leave enough space until the log has grown.
    const node_id id = nodes.leader();
    snapshot_ticket ticket;
    ticket.finish = [](operation&, error why, byte_span) noexcept { CHECK_FALSE(why); };
    for (u64 saves = 1; saves <= 2; ++saves) {
        write(1);
        nodes.seat(id).node().snapshot_now(ticket);
        nodes.seat(id).nudge();
        REQUIRE(nodes.run_until([&] { return nodes.status(id).snapshots_saved == saves; }));
        nodes.run(seconds(1));
    }
    write(90);
    CHECK(nodes.status(id).first > index_t{2});
    CHECK(nodes.status(id).snapshots_saved == 2);
    write(60);
    CHECK(nodes.status(id).snapshots_saved == 3);
}

// Three nodes with disks of four times their state, whose saves take many steps.
struct saving_cluster : network_cluster {
    static swarm plan_of(u64 seed) {
        swarm made = finite_disks(8 * state_bytes);
        made.image_weight = 2 * state_bytes;
        made.seed = seed;
        return made;
    }
    explicit saving_cluster(u64 seed = 1)
        : network_cluster(plan_of(seed), 16U << 10,
                          [](node_options& options) { options.snapshot_chunk_bytes = 4096; }) {}

    void write_until_saving(node_id id) {
        for (int step = 0; status(id).snapshots_saved < 3 || !status(id).saving; ++step) {
            REQUIRE(step < 100'000);
            for (const node_id each : all) seat(each).disk().commit_journal();
            if (step % 50 == 0 && leader()) write(leader(), 7000);
            run(milliseconds(1));
        }
    }
    void check_writes_continue() {
        for (int count = 0; count < 150; ++count)
            REQUIRE(run_until([&] { return write_succeeds(*this); }, seconds(5)));
    }
};

TEST_CASE("a burst in one event-loop iteration leaves space for the next snapshot") {
    for (const int burst : {55, 80, 200}) {
        CAPTURE(burst);
        saving_cluster nodes;
        const node_id leader = nodes.leader();
        nodes.write_until_saving(leader);
        for (int count = 0; count < burst; ++count) nodes.write(leader, 7000);
        nodes.check_writes_continue();
    }
}

TEST_CASE("a save that took a minute does not delay the next one") {
    for (u64 seed = 1; seed <= 3; ++seed) {
        CAPTURE(seed);
        saving_cluster nodes(seed);
        for (const node_id id : nodes.all) {
            nodes.write_until_saving(id);
            nodes.seat(id).pause(seconds(60));
        }
        nodes.run(seconds(62));
        nodes.check_writes_continue();
    }
}

TEST_CASE("the membership can change although no disk can hold another snapshot") {
    struct : membership_change {
        std::optional<error> outcome;
    } removal;
    network_cluster nodes(finite_disks(2 * state_bytes), 16U << 10);
    node_id large;
    SUBCASE("the leader rejects the writes") {
        for (int count = 0; count < 300; ++count) write_succeeds(nodes);
        REQUIRE(nodes.requests().back().result.detail == u64(errc::no_space));
    }
    SUBCASE("the change waits behind a write that only the leader has space for") {
        large = nodes.leader();
        nodes.seat(large).disk().set_capacity(sim_disk::unlimited);
    }
    const auto has_space = [&](node_id id) {
        const node_status now = nodes.status(id);
        return id != large &&
               (now.snapshots_failed == 0 || now.health != node_health::state::no_space);
    };
    for (int count = 0; raftkit::detail::some_of(nodes.all, has_space); ++count) {
        REQUIRE(count < 300);
        write_succeeds(nodes);
    }
    const node_id leader = nodes.leader();
    const request& blocked = nodes.write(leader, 7000);
    nodes.run(milliseconds(200));
    REQUIRE_FALSE(blocked.succeeded());

    removal.next = *nodes.seat(leader).node().members();
    // The follower with the shorter log may need a snapshot, so it cannot be part of a quorum.
    const node_id one = nodes.other_than(leader, 0), other = nodes.other_than(leader, 1);
    core::remove_member(removal.next,
                        nodes.status(one).last < nodes.status(other).last ? one : other);
    removal.finish = [](operation& done, error why, byte_span) noexcept {
        static_cast<decltype(removal)&>(done).outcome = why;
    };
    nodes.seat(leader).node().change_members(removal);
    nodes.seat(leader).nudge();
    REQUIRE(nodes.run_until([&] { return removal.outcome.has_value(); }, seconds(3)));
    CHECK(removal.outcome->code == errc::ok);
}

TEST_CASE("a leader without a quorum leaves space for the entries that overwrite its own") {
    network_cluster nodes(finite_disks(5 * state_bytes), 16U << 10);
    const node_id first = nodes.leader();
    for (const u64 which : {0U, 1U})
        nodes.seat(nodes.other_than(first, which)).kill(death::process, seconds(1));
    for (int count = 0; count < 200; ++count) {
        nodes.write(first, 7000);
        nodes.run(milliseconds(2));
    }
    nodes.seat(first).kill(death::process, seconds(6));
    for (int count = 0; count < 10; ++count) REQUIRE(write_succeeds(nodes));
    REQUIRE(nodes.run_until([&] { return nodes.seat(first).up(); }));
    const index_t last = nodes.status(nodes.leader()).last;
    CHECK(nodes.run_until([&] { return nodes.status(first).applied >= last; }));
}

TEST_CASE("a follower leaves space for a snapshot while it is still replaying its log") {
    swarm plan = finite_disks(5 * state_bytes);
    plan.machine.apply_thread = true;
    network_cluster nodes(plan, 16U << 10);
    for (int count = 0; count < 5; ++count) REQUIRE(write_succeeds(nodes));
    sim_seat& follower = nodes.seat(nodes.other_than(nodes.leader(), 0));
    follower.impair(swarm::impairment::stuck_apply);
    follower.kill(death::process, milliseconds(1));
    nodes.run(milliseconds(300));
    // The reserve must hold although the quorum needs this follower.
    const node_id leader = nodes.leader();
    nodes.seat(leader).disk().set_capacity(sim_disk::unlimited);
    nodes.seat(nodes.other_than(leader, 1)).kill(death::process, sim_seat::for_good);
    for (int count = 0; count < 150; ++count) {
        nodes.write(leader, 7000);
        nodes.run(milliseconds(100));
    }
    REQUIRE(nodes.status(follower.id()).phase == node_phase::replaying);
    CHECK(nodes.status(follower.id()).log_bytes < 4 * state_bytes);
}

TEST_CASE("a snapshot store with much more or less free space than the log is on another disk") {
    constexpr u64 gibibyte = u64{1} << 30;
    struct disk_of_log {
        u64 free = 0;
        bool operator()(u64 bytes) const { return bytes + (64U << 20) <= free; }
    };
    const auto may_share_disk = [](u64 free, disk_of_log log) {
        return raftkit::detail::log_space::may_share_disk(free, log);
    };
    CHECK(may_share_disk(0, disk_of_log{0}));
    CHECK(may_share_disk(50 * gibibyte, disk_of_log{50 * gibibyte}));
    CHECK_FALSE(may_share_disk(52 * gibibyte, disk_of_log{50 * gibibyte}));
    CHECK_FALSE(may_share_disk(48 * gibibyte, disk_of_log{50 * gibibyte}));
}
