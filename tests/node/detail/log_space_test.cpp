// Tests that every full log has a way out, first for log_space alone and then for whole nodes.

#include <raftkit/node/detail/space/log_space.hpp>

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>
#include <support/retrying.hpp>

using namespace node_tests;

namespace {

// A log of 100 applied entries, each of which takes `entry_bytes` of a disk that is otherwise full.
struct modelled_log {
    static constexpr u64 entry_bytes = 1000;

    auto fits() const {
        return [this](u64 bytes) { return bytes <= (bounds.first.value - 1) * entry_bytes; };
    }
    detail::log_extent extent() const { return {bounds.first, bounds.applied, bounds.newest}; }
    u64 growth() const { return (bounds.applied.value - bounds.newest.value) * entry_bytes; }
    void compare_reserve() {
        space.compare_reserve({.own = {100, growth()}, .may_shrink = true}, fits());
        space.on_store_measured(0, fits());
    }
    // Does what log_space asks for, and lets half a minute pass. No entry arrives meanwhile.
    void follow_decisions() {
        if (space.must_save(extent(), growth(), now - instant{}, fits()))
            bounds.newest = bounds.applied;
        log_bounds relaxed = bounds;
        if (space.must_compact(extent(), fits()))
            bounds.first = space.first_to_keep(relaxed, fits());
        now = now + seconds(30);
    }

    node_options options = [] {
        node_options made;
        made.snapshot_free_min = 0;  // The modelled saves need no free space.
        return made;
    }();
    instant now;
    detail::log_space space{options, now};
    log_bounds bounds;
};

}  // namespace

TEST_CASE("every combination of shortages ends without a new entry, whatever holds the log") {
    const struct {
        u64 newest, oldest, shipped;
    } table[] = {
        {0, 0, 0},      // There is no snapshot.
        {10, 10, 0},    // The snapshot is old.
        {99, 99, 0},    // A new snapshot would cover only one more entry.
        {100, 10, 0},   // An older snapshot needs the log.
        {100, 100, 5},  // A transfer to a stuck peer needs the log.
        {50, 10, 5},
    };
    constexpr u64 whole_log = 100 * modelled_log::entry_bytes;
    for (const auto& row : table) {
        for (u32 shortages = 1; shortages < 8; ++shortages) {
            INFO("row ", &row - table, ", shortages ", shortages);
            const bool rejects = (shortages & 1) != 0, reserves = (shortages & 2) != 0,
                       is_over_budget = (shortages & 4) != 0;
            modelled_log log;
            log.bounds = {{1}, {100}, {100}, {row.newest}, {row.oldest}, {row.shipped}};
            if (rejects) log.space.on_append_rejected(whole_log);
            if (is_over_budget) REQUIRE(log.space.request_shrink(log.extent(), log.fits()));
            for (int step = 0; step < 5; ++step) {
                if (reserves) log.compare_reserve();
                if (step == 0)
                    REQUIRE(log.space.is_full(log.fits()) ==
                            (rejects || (reserves && log.growth() != 0)));
                log.follow_decisions();
            }
            CHECK_FALSE(log.space.is_full(log.fits()));
            // A budget alone does not interrupt a snapshot transfer.
            if (rejects || row.shipped == 0) CHECK_FALSE(log.space.is_shrinking(log.extent()));
        }
    }
}

TEST_CASE("a state that has outgrown its disk admits only commands with an allowance") {
    constexpr u64 stored = 16U << 20, margin = stored / 16;
    modelled_log log;
    u64 free = stored + 2 * margin;
    const auto fits = [&](u64 bytes) { return bytes <= free; };
    const auto rejects_at = [&](u64 growth) {
        log.space.compare_reserve({.own = {stored, growth}, .may_shrink = true}, fits);
        log.space.on_store_measured(free, fits);
        return log.space.snapshot_needs_space();
    };
    CHECK_FALSE(rejects_at(margin));
    CHECK(log.space.must_compact(log.extent(), fits));
    CHECK(rejects_at(margin + 1));
    log.space.compare_reserve({.own = {stored, margin + 1, stored / 2}}, fits);
    CHECK(log.space.snapshot_needs_space());  // The free space does not show the save yet.
    CHECK(rejects_at(margin + 1));
    CHECK(log.space.follower_may_use_margin(1000, fits));
    CHECK_FALSE(log.space.follower_may_use_margin(margin / 2, fits));
    const auto admits = [&](bool frees_space, u64 bytes, bool no_save_helps = true) {
        return log.space.take_allowance(frees_space, bytes, no_save_helps, fits);
    };
    CHECK(admits(true, 1000, false));
    CHECK_FALSE(admits(true, margin / 2, false));  // The next snapshot would no longer fit.
    free = stored;
    CHECK(rejects_at(0));  // A save has not helped.

    CHECK_FALSE(log.space.must_save(log.extent(), 100, seconds(1), fits));
    CHECK(log.space.must_save(log.extent(), 100, minutes(1), fits));
    log.space.set_leader({.awaits_space = true});
    CHECK(log.space.must_save(log.extent(), 100, seconds(1), fits));
    log.space.set_leader({});
    log.space.on_proposal_rejected(1);
    CHECK(log.space.must_save(log.extent(), 100, seconds(1), fits));

    CHECK_FALSE(admits(false, 1));
    u64 small_deletes = 0;
    // The first delete gives the node something to save, which must not hold up the others.
    while (admits(true, 1, small_deletes == 0)) ++small_deletes;
    CHECK(small_deletes == margin / 513 + 1);  // Each one may take a sector of the log.
    log.space.renew_allowance();
    CHECK_FALSE(admits(true, 1, false));
    CHECK(admits(true, 1));

    CHECK_FALSE(log.space.follower_may_use_margin(1, fits));
    log.space.set_leader({.is_full = true});
    CHECK(log.space.follower_may_use_margin(margin, fits));
    CHECK_FALSE(log.space.follower_may_use_margin(1, fits));
    log.space.renew_allowance();
    log.space.set_leader({});

    log.space.grant_allowance(100);
    CHECK_FALSE(admits(false, 100, false));
    CHECK(admits(false, 100));
    CHECK_FALSE(admits(false, 1));
    log.space.grant_allowance(100);
    log.now = log.now + minutes(60);
    CHECK_FALSE(admits(false, 1));
    CHECK_FALSE(log.space.follower_may_use_margin(1, fits));
    log.space.set_state_shortage({}, true);
    CHECK(log.space.follower_may_use_margin(1, fits));
    CHECK(admits(true, 1));
    log.space.set_state_shortage({errc::no_space}, true);
    CHECK_FALSE(admits(true, 1));
}

TEST_CASE("a low follower counts all entries except the uncommitted ones of a full leader") {
    constexpr u64 large = 3U << 20;
    modelled_log log;
    log.space.set_state_shortage({}, true);
    log.space.set_leader({.is_full = true});
    CHECK(log.space.take_state_growth(large, false));
    // The last message may exceed the allowance.
    SUBCASE("a backlog") { CHECK(log.space.take_state_growth(large, true)); }
    SUBCASE("a leader that has space again") {
        log.space.set_leader({});
        CHECK(log.space.take_state_growth(large, false));
    }
    CHECK_FALSE(log.space.take_state_growth(1, false));
    log.space.renew_state_growth();
    CHECK(log.space.take_state_growth(1, true));
}

#pragma GCC diagnostic push
#ifndef __clang__  // With -O2, g++ 12 wrongly reports a read from an empty std::optional.
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif
TEST_CASE("a leader that is not full itself saves when it holds back a delete for full followers") {
    constexpr u64 stored = 16U << 20;
    modelled_log log;
    const auto fits = [](u64 bytes) { return bytes <= stored / 2; };
    const auto must_save = [&] { return log.space.must_save(log.extent(), 100, seconds(1), fits); };
    log.space.compare_reserve({.own = {stored, 100}, .may_shrink = true}, fits);
    log.space.on_store_measured(stored / 2, fits);
    log.space.set_quorum_full(true);
    REQUIRE_FALSE(log.space.is_full(fits));
    CHECK_FALSE(log.space.take_allowance(false, 1, false, fits));
    CHECK_FALSE(must_save());  // A save would not admit an ordinary command.

    bool frees_space = true;
    SUBCASE("the first delete") {}
    SUBCASE("a delete after the allowance has run out") {
        CHECK(log.space.take_allowance(true, stored, true, fits));
        CHECK_FALSE(must_save());
    }
    SUBCASE("a command with an operator's grant") {
        log.space.grant_allowance(100);
        frees_space = false;
    }
    CHECK_FALSE(log.space.take_allowance(frees_space, 1, false, fits));
    CHECK(must_save());
    log.space.set_saving(true);
    log.space.set_saving(false);
    log.space.renew_allowance();
    CHECK_FALSE(must_save());
    CHECK(log.space.take_allowance(frees_space, 1, true, fits));
}
#pragma GCC diagnostic pop

TEST_CASE("the comparison of one group applies at once to the other groups of its host") {
    constexpr u64 large = 16U << 20, small = 1U << 20, margin = (large + small) / 16;
    constexpr u64 kept_for_votes = 1000;
    detail::snapshot_ledger host;
    modelled_log idle, busy;
    idle.options.snapshot_free_min = busy.options.snapshot_free_min = kept_for_votes;
    detail::disk_share idle_share, busy_share;
    const auto compare = [&](modelled_log& log, detail::disk_share& held, detail::disk_share next) {
        host.replace(held, next);
        log.space.compare_reserve({held, host.total(), host.largest(), 0, true, &host},
                                  [](u64 bytes) { return bytes <= large + 2 * margin; });
    };
    compare(idle, idle_share, {large});
    compare(busy, busy_share, {small, margin - kept_for_votes});
    CHECK_FALSE(idle.space.snapshot_needs_space());
    CHECK_FALSE(busy.space.snapshot_needs_space());
    compare(busy, busy_share, {small, margin - kept_for_votes + 1});
    CHECK(idle.space.snapshot_needs_space());
    CHECK(busy.space.snapshot_needs_space());

    // A few deletes in one group are saved as soon as another group has rejected a command.
    compare(idle, idle_share, {large, 100});
    CHECK_FALSE(idle.space.must_save(idle.extent(), 100, seconds(1), idle.fits()));
    busy.space.on_proposal_rejected(1);
    compare(busy, busy_share, busy_share);
    CHECK(idle.space.must_save(idle.extent(), 100, seconds(1), idle.fits()));
    compare(idle, idle_share, {large / 2});
    CHECK_FALSE(busy.space.snapshot_needs_space());
}

TEST_CASE("the early warning starts a third before the limit, and does not vary with the saves") {
    constexpr u64 disk = 8000;
    detail::snapshot_ledger ledger;
    detail::disk_share held;
    instant now;
    const auto is_low_at = [&](u64 state) {
        u32 changes = 0;
        for (const detail::disk_share moment : {detail::disk_share{state},
                                                {state, 300},
                                                {state, 300, state / 2},
                                                {state, 0, 0, state + 300}}) {
            ledger.replace(held, moment);
            const u64 used = state + moment.growth + moment.written + moment.releasable;
            changes += ledger.on_measured(disk - used, now = now + seconds(1));
        }
        CHECK(changes <= 1);
        return ledger.is_low();
    };
    CHECK_FALSE(is_low_at(2990));  // Two copies of 4/3 of the state fit.
    CHECK(is_low_at(3010));
    CHECK(is_low_at(2700));
    CHECK_FALSE(ledger.on_measured(disk, now));  // One good measurement is not enough.
    CHECK(is_low_at(2700));
    CHECK_FALSE(is_low_at(2600));
    ledger.replace(held, {.stored = 10, .linked = 3000});
    CHECK_FALSE(ledger.on_measured(disk - 6010, now));  // A compaction has replaced the files.
    CHECK_FALSE(ledger.on_measured(disk, now = now + seconds(5)));
    CHECK_FALSE(ledger.on_measured(disk - 3010, now = now + seconds(5)));
    CHECK(ledger.on_measured(disk - 3010, now + seconds(10)));
    CHECK(ledger.needed_bytes() == 10);
    ledger.replace(held, {});
    CHECK(ledger.needed_bytes() == 0);
}

TEST_CASE("a new snapshot delays the next save only if its predecessor frees enough space") {
    constexpr u64 stored = 16U << 20, growth = stored / 4, free = stored;
    modelled_log log;
    const auto fits = [](u64 bytes) { return bytes <= free; };
    const auto saves = [&](u64 releasable, bool is_just_saved) {
        log.space.compare_reserve({.own = {stored, growth, 0, releasable},
                                   .may_shrink = true,
                                   .is_just_saved = is_just_saved},
                                  fits);
        log.space.on_store_measured(free, fits);
        return log.space.must_save(log.extent(), growth, seconds(1), fits);
    };
    CHECK(saves(stored / 2, true));
    CHECK_FALSE(saves(stored, true));
    CHECK_FALSE(saves(0, true));  // The store has removed the snapshot, but not freed its space.
    CHECK(saves(stored, false));
}

TEST_CASE("a shortage awaits the removal of an older snapshot only while the reserve fits") {
    constexpr u64 stored = 16U << 20, growth = stored / 4, reserve = stored + stored / 8 + growth;
    modelled_log log;
    const auto saves = [&](u64 free, bool is_giving_up_older) {
        const auto fits = [&](u64 bytes) { return bytes <= free; };
        log.space.compare_reserve({.own = {stored, growth, 0, stored},
                                   .may_shrink = true,
                                   .is_giving_up_older = is_giving_up_older},
                                  fits);
        log.space.on_store_measured(free, fits);
        return log.space.must_save(log.extent(), growth, minutes(1), fits);
    };
    CHECK_FALSE(saves(reserve, true));
    CHECK(saves(reserve, false));
    CHECK(saves(reserve - 1, true));
}

TEST_CASE("a new shortage relies on the last measurement of the store until the next one") {
    constexpr u64 stored = 16U << 20;
    modelled_log log;
    u64 free = 0;
    const auto fits = [&](u64 bytes) { return bytes <= free; };
    const auto rejects_with = [&](u64 bytes) {
        free = bytes;
        log.space.compare_reserve({.own = {stored, stored / 4}, .may_shrink = true}, fits);
        return log.space.rejects_commands();
    };
    for (const bool is_shared : {true, false}) {
        rejects_with(stored);
        log.space.on_store_measured(is_shared ? free : u64{1} << 40, fits);
        CHECK_FALSE(rejects_with(4 * stored));
        CHECK(rejects_with(stored) == is_shared);
    }
}

TEST_CASE("a superseded snapshot keeps a node out of the margin, but does not let it leave") {
    constexpr u64 stored = 16U << 20;
    modelled_log log;
    const auto is_outgrown = [&](u64 superseded) {
        const auto fits = [&](u64 bytes) { return bytes <= stored / 2; };
        log.space.compare_reserve({.own = {stored, stored / 32}, .superseded = superseded}, fits);
        log.space.on_store_measured(stored / 2, fits);
        return log.space.is_outgrown();
    };
    CHECK_FALSE(is_outgrown(stored));
    CHECK(is_outgrown(0));
    CHECK(is_outgrown(stored));
}

TEST_CASE("a full node saves once the deletes pause, or after half the time of a save") {
    constexpr u64 stored = 16U << 20;
    modelled_log log;
    u64 free = 4 * stored, growth = stored / 32, other_disk = 0;
    duration save_time = milliseconds(1600);
    const auto fits = [&](u64 bytes) { return bytes <= free; };
    const auto waits_after = [&](duration pause, u64 deleted) {
        log.now = log.now + pause;
        growth += deleted;
        log.space.compare_reserve({.own = {stored, growth}, .may_shrink = true}, fits);
        log.space.on_store_measured(free + other_disk, fits);
        return log.space.awaits_more_deletes(growth, save_time);
    };
    CHECK_FALSE(waits_after({}, 1));
    free = stored;
    CHECK(waits_after({}, 1));
    CHECK(log.space.deadline() == log.now + milliseconds(100));
    CHECK((waits_after(milliseconds(99), 0) && !log.space.take_delayed_save()));
    CHECK((!waits_after(milliseconds(1), 0) && log.space.take_delayed_save()));
    CHECK((!waits_after({}, 0) && log.space.deadline() == never));

    log.space.set_saving(true);
    log.space.set_saving(false);
    for (int step = 0; step < 16; ++step) CHECK(waits_after(milliseconds(50), 1));
    CHECK_FALSE(waits_after(milliseconds(50), 1));

    other_disk = u64{1} << 40;
    free = 4 * stored;
    CHECK_FALSE(waits_after({}, 1));
    free = stored;
    CHECK_FALSE(waits_after({}, 1));  // The node still admits ordinary commands.
    other_disk = 0;
    save_time = minutes(10);
    CHECK(waits_after({}, 1));
    CHECK(log.space.deadline() == log.now + seconds(1));
}

TEST_CASE("a leader that stepped down for space may lead again once its rejected command fits") {
    modelled_log log;
    u64 free = 0;
    const auto fits = [&](u64 bytes) { return bytes <= free; };
    log.space.on_proposal_rejected(10);
    log.now = log.now + seconds(1);
    REQUIRE(log.space.must_step_down(fits));
    log.space.on_transfer();
    log.space.on_role_change(true);
    for (const bool has_space : {false, true}) {
        free = has_space ? log.options.message_bytes_max : 0;
        log.now = log.now + minutes(1);
        CHECK(log.space.may_lead(fits) == has_space);
        CHECK(log.space.may_risk_transfer() == has_space);
    }
}

TEST_CASE("space that returns soon lets a node lead, but allows no further risky transfer") {
    modelled_log log;
    log.space.on_proposal_rejected(10);
    log.space.on_transfer();
    log.space.on_role_change(true);
    CHECK_FALSE(log.space.may_lead([](u64) { return true; }));
    for (const bool has_space : {true, false, true}) {
        log.now = log.now + log.options.election_timeout_min;
        CHECK(log.space.may_lead([&](u64) { return has_space; }) == has_space);
        CHECK_FALSE(log.space.may_risk_transfer());
    }
}

TEST_CASE("a cluster leaves every combination of full logs without an operator") {
    enum class event : u8 { none, older_snapshot, leader_restarts, all_restart };
    for (u32 full_nodes = 1; full_nodes < 8; ++full_nodes) {
        for (const event what :
             {event::none, event::older_snapshot, event::leader_restarts, event::all_restart}) {
            INFO("nodes ", full_nodes, ", event ", static_cast<int>(what));
            cluster c(3);
            c.tick_length = milliseconds(10);
            c.prepare = [](test_node& each) { each.policies().compaction = {}; };
            c.start_all();
            const u64 leader = c.elect();
            c.run(milliseconds(200));
            for (u64 id = 1; id <= 3 && what == event::older_snapshot; ++id) c.save(id);
            c.set_many(30);
            c.run(milliseconds(200));
            for (u64 id = 1; id <= 3; ++id) {
                if ((full_nodes >> (id - 1) & 1) != 0) c.at(id).disk.entries_max = 20;
            }
            if (what == event::leader_restarts) REQUIRE(c.start(leader));
            if (what == event::all_restart) c.start_all();
            REQUIRE(c.run_until([&] {
                return c.leader() != 0 && testing_support::succeeded(c.set(99, 1), {errc::busy});
            }));
            for (u64 id = 1; id <= 3; ++id)
                CHECK(c.run_until([&] { return c.values(id).contains(99); }));
        }
    }
}
