// Many groups of one process, whose nodes share a snapshot_quota.

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include <node/support/cluster.hpp>

#include <raftkit/base/error_text.hpp>
#include <raftkit/policy/snapshot_quota.hpp>

using namespace node_tests;

namespace {

struct sharing_policies : test_policies {
    snapshot_quota quota{};
};

struct moody : testing::register_map {
    result<image> capture() const {
        if (capture_fails) return error{errc::io, 0, "not today"};
        return register_map::capture();
    }
    bool capture_fails = false;
};

// A group whose nodes' work is done a step at a time, if the test wants so.
struct group : basic_cluster<memory_host<sharing_policies, moody>> {
    explicit group(u64 members, const snapshot_quota& disk) : basic_cluster(members) {
        prepare = [this, &disk](node_type& each) {
            each.policies().quota = disk;
            each.policies().work_on.gate = &work;
        };
    }
    // One of a single member that serves, and has something to save.
    static std::unique_ptr<group> alone(const snapshot_quota& disk) {
        auto made = std::make_unique<group>(1, disk);
        made->start_all();
        made->elect();
        made->write();
        made->work.closed = true;
        return made;
    }
    // One of three; what `away` lacks is in the leader's log no more.
    static std::unique_ptr<group> without(u64& away, const snapshot_quota& disk) {
        auto made = std::make_unique<group>(3, disk);
        made->start_all();
        made->elect();
        away = made->follower();
        made->crash(away);
        for (u32 k = 0; k < 30; ++k) made->write();
        asked<snapshot_ticket> saved;
        made->node(made->leader()).snapshot_now(saved);
        REQUIRE(made->run_until([&] { return saved.ok(); }));
        return made;
    }
    // In another process than the others.
    void start_with(const snapshot_quota& disk, work_gate& gate, u64 id) {
        prepare = [&](node_type& each) {
            each.policies().quota = disk;
            each.policies().work_on.gate = &gate;
        };
        REQUIRE(start(id));
    }
    void write() { REQUIRE(set(1, ++written).code == errc::ok); }
    void ask() { node(1).snapshot_now(*(ticket = std::make_unique<asked<snapshot_ticket>>())); }
    snapshot_phase phase() { return status(1).snapshot_work.phase; }
    u64 under_way() { return at(1).heard.begun - at(1).heard.published - at(1).heard.failed; }
    auto waits_told(u64 id, std::string_view reason) {
        const auto& all = at(id).heard.progress;
        return std::count_if(all.begin(), all.end(), [&](const snapshot_progress& each) {
            return each.waits && to_string(each.waits).find(reason) != std::string::npos;
        });
    }

    work_gate work;
    u64 written = 0;
    std::unique_ptr<asked<snapshot_ticket>> ticket;
};

}  // namespace

TEST_CASE("a hundred groups save in turn: never more at once than the quota says, all of them") {
    constexpr u64 most = 3;
    const snapshot_quota disk({.saves_max = most});
    std::vector<std::unique_ptr<group>> groups;
    for (u32 i = 0; i < 100; ++i) groups.push_back(group::alone(disk));
    u64 under_way = 0, seen_most = 0, waited = 0;
    for (u32 tick = 0; tick < 800; ++tick) {
        for (auto& each : groups) {
            group& one = *each;
            if (one.ticket == nullptr || one.ticket->done()) {  // always wants the next one
                if (one.ticket != nullptr) REQUIRE(one.ticket->ok());
                one.work.closed = false;
                one.write();
                one.work.closed = true;
                one.ask();
            }
            under_way -= one.under_way();
            one.now = one.now + milliseconds(1);
            one.work.step();
            one.poll();
            under_way += one.under_way();
            REQUIRE(under_way <= most);
            seen_most = std::max(seen_most, under_way);
            waited += one.phase() == snapshot_phase::waiting;
        }
    }
    CHECK(seen_most == most);
    CHECK(waited > 0);
    const auto fewer = [](const auto& a, const auto& b) {
        return a->at(1).heard.published < b->at(1).heard.published;
    };
    const auto [least, best] = std::minmax_element(groups.begin(), groups.end(), fewer);
    CHECK((*least)->at(1).heard.published >= 2);
    CHECK((*best)->at(1).heard.published - (*least)->at(1).heard.published <= 1);
}

TEST_CASE("a node that closes, fails or goes makes room for the next one") {
    const snapshot_quota disk({.saves_max = 1});
    std::vector<std::unique_ptr<group>> groups;
    for (u32 i = 0; i < 4; ++i) {
        groups.push_back(group::alone(disk));
        groups[i]->ask();
        groups[i]->run(milliseconds(3));
    }
    CHECK(groups[0]->phase() == snapshot_phase::saving);
    for (u32 i = 1; i < 4; ++i) CHECK(groups[i]->phase() == snapshot_phase::waiting);

    // In line: it waits until its time is over, and has nothing of it.
    groups[1]->node(1).close(groups[1]->now + seconds(10));
    groups[1]->run(groups[1]->node(1).options().close_timeout - milliseconds(2));
    CHECK_FALSE(groups[1]->node(1).closed());
    groups[1]->run(milliseconds(5));
    CHECK(groups[1]->node(1).closed());
    CHECK(groups[1]->ticket->how.code == errc::stopped);
    CHECK(groups[1]->at(1).heard.begun == 0);

    groups[2]->run(milliseconds(3));
    CHECK(groups[2]->phase() == snapshot_phase::waiting);
    groups[0]->crash(1);
    groups[2]->run(milliseconds(3));
    CHECK(groups[2]->phase() == snapshot_phase::saving);

    groups[2]->node(1).close(groups[2]->now);
    groups[2]->work.open();
    groups[2]->run(milliseconds(3));
    REQUIRE(groups[2]->node(1).closed());  // and is still there
    groups[3]->work.open();
    groups[3]->run(milliseconds(3));
    CHECK(groups[3]->ticket->ok());
}

TEST_CASE("a capture that fails gives back its slot") {
    const snapshot_quota disk({.saves_max = 1});
    const auto failing = group::alone(disk);
    failing->work.open();
    failing->node(1).machine().capture_fails = true;
    failing->ask();
    failing->run_until([&] { return failing->ticket->done(); });
    CHECK(failing->ticket->how.code == errc::io);
    const auto next = group::alone(disk);
    next->ask();
    next->run(milliseconds(3));
    CHECK(next->phase() == snapshot_phase::saving);
}

TEST_CASE("a quota that lets nobody save opens no node") {
    snapshot_quota disk({.saves_max = 0});
    group one(1, disk);
    CHECK(one.start(1).why().code == errc::invalid_option);
}

TEST_CASE("an install too many is answered busy, and every one of them has its turn") {
    constexpr u64 most = 2, count = 6;
    const snapshot_quota apart, disk({.installs_max = most});
    std::vector<std::unique_ptr<group>> groups;
    std::array<u64, count> slow;  // the member of each that is in our process
    std::array<work_gate, count> work;
    for (u32 i = 0; i < count; ++i) {
        groups.push_back(group::without(slow[i], apart));
        work[i].closed = true;
        groups[i]->start_with(disk, work[i], slow[i]);
    }
    u64 seen_most = 0, busy = 0, installed = 0;
    for (u32 tick = 0; tick < 20'000 && installed < count; ++tick) {
        u64 installing = 0;
        installed = 0;
        for (u32 i = 0; i < count; ++i) {
            if (tick % 50 == 0) work[i].step();
            groups[i]->run(milliseconds(1));
            installing += groups[i]->status(slow[i]).installing;
            installed += groups[i]->at(slow[i]).heard.restored;
        }
        REQUIRE(installing <= most);
        seen_most = std::max(seen_most, installing);
    }
    for (u32 i = 0; i < count; ++i) busy += groups[i]->at(slow[i]).heard.busy;
    CHECK(installed == count);
    CHECK(seen_most == most);
    CHECK(busy >= count - most);
}

TEST_CASE("a node that closes while the log of its install is on its way makes room as well") {
    const snapshot_quota apart, disk({.installs_max = 1});
    u64 first = 0, second = 0;
    const auto closes = group::without(first, apart), waits = group::without(second, apart);
    work_gate work, other;
    work.closed = true;
    closes->start_with(disk, work, first);
    REQUIRE(closes->run_until([&] {
        work.step();
        return closes->at(first).heard.published == 1;
    }));
    closes->at(first).disk.late = true;  // the log can't begin anew behind the snapshot
    work.open();
    closes->run(milliseconds(100));
    REQUIRE(closes->status(first).installing);
    waits->start_with(disk, other, second);
    waits->run(seconds(3));
    CHECK(waits->at(second).heard.busy > 0);
    closes->node(first).close(closes->now);
    REQUIRE(closes->run_until([&] { return closes->node(first).closed(); }));
    CHECK(waits->run_until([&] { return waits->at(second).heard.restored == 1; }));
}

TEST_CASE("an install that waits for its turn says why on both sides, once a progress_interval") {
    const snapshot_quota apart, disk({.installs_max = 1});
    u64 first = 0, second = 0;
    work_gate work, other;
    const auto holds = group::without(first, apart), waits = group::without(second, apart);
    work.closed = true;
    holds->start_with(disk, work, first);
    REQUIRE(holds->run_until([&] { return holds->status(first).installing; }));
    waits->start_with(disk, other, second);
    waits->run(seconds(5));
    CHECK(waits->waits_told(second, "") == 0);
    waits->run(seconds(20));
    CHECK(waits->waits_told(second, "Raise installs_max") == 2);
    CHECK(waits->waits_told(waits->leader(), "cannot accept a snapshot") == 2);
    work.open();
    CHECK(holds->run_until([&] { return holds->at(first).heard.restored == 1; }));
    CHECK(waits->run_until([&] { return waits->at(second).heard.restored == 1; }));
}

TEST_CASE("a freed install slot is used at once, or passed on if the offer is outdated") {
    const snapshot_quota apart, disk({.installs_max = 1});
    mailbox box;
    snapshot_quota::slot rival(disk, bulk_use::receive, {&box});
    REQUIRE(rival.take({}));
    u64 away = 0;
    work_gate work;
    const auto waits = group::without(away, apart);
    waits->start_with(disk, work, away);
    const recorder& heard = waits->at(away).heard;
    REQUIRE(waits->run_until([&] { return heard.busy == 5; }));
    SUBCASE("the sender still leads") {
        waits->after_tick = [&] { rival.give(); };
        CHECK(waits->run_until([&] { return heard.restored == 1; }, milliseconds(500)));
        CHECK(heard.busy == 5);
    }
    SUBCASE("the follower has given up on its leader") {
        const u64 leader = waits->leader();
        waits->at(leader).heard.carry_message = [](const envelope&) {};
        waits->at(away).heard.ended = {{{leader}, waits->at(leader).heard.program.process}};
        waits->crash(6 - leader - away);
        waits->run(milliseconds(5));
        rival.give();
        waits->run(milliseconds(5));
        CHECK(heard.restored == 0);
        CHECK(rival.take(waits->now));
    }
}

TEST_CASE("a leader says which snapshot waits for snapshot_sends_max") {
    const snapshot_quota disk;
    work_gate work;
    group five(5, disk);
    for (u64 id = 1; id <= 5; ++id) five.at(id).options.snapshot_sends_max = 1;
    five.start_all();
    five.elect();
    const u64 leader = five.leader(), away[] = {leader % 5 + 1, (leader + 1) % 5 + 1};
    for (const u64 id : away) five.crash(id);
    for (u32 k = 0; k < 30; ++k) five.write();
    asked<snapshot_ticket> saved;
    five.node(leader).snapshot_now(saved);
    REQUIRE(five.run_until([&] { return saved.ok(); }));
    work.closed = true;
    for (const u64 id : away) five.start_with(disk, work, id);
    five.run(seconds(15));
    CHECK(five.waits_told(leader, "snapshot_sends_max is 1") == 1);
    work.open();
    for (const u64 id : away)
        CHECK(five.run_until([&] { return five.at(id).heard.restored == 1; }));
}
