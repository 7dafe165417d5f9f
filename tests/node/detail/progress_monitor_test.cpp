// Tests the progress watchdog, and the health that nodes report, under faults that last.

#include <raftkit/node/detail/leader/progress_monitor.hpp>

#include <doctest/doctest.h>

#include <array>
#include <deque>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

using health = node_health::state;

// Three voters with a leader, whose disks and state machines can be slow.
struct watched_cluster : gated_cluster {
    explicit watched_cluster(void (*adjust)(node_options&) = nullptr) : gated_cluster(3, adjust) {
        tick_length = milliseconds(10);
        start_all();
        first = elect();
        second = first % 3 + 1;
        third = second % 3 + 1;
        REQUIRE(set(1, 1).code == errc::ok);
        run(milliseconds(300));
        first_term = status(first).term;
        after_tick = [this] {
            for (u64 id = 1; id <= 3; ++id) run_slow_components(id);
        };
    }
    // Destroys the nodes before the requests that they hold.
    ~watched_cluster() override {
        for (u64 id = 1; id <= 3; ++id) crash(id);
    }

    void slow_down_disk(u64 id, duration per_sync) {
        at(id).disk.late = true;
        disks_[id - 1].takes = per_sync;
    }
    void report_blocking_syncs(u64 id, duration per_sync) {
        at(id).disk.at_sync = [] {};
        at(id).disk.sync_took = per_sync;
    }
    void slow_down_apply(u64 id, duration per_batch) {
        at(id).gate.closed = true;
        appliers_[id - 1].takes = per_batch;
    }
    // Makes node `id` announce nothing about its health.
    void hide_health(u64 id) {
        at(id).heard.announces_version_1 = true;
        node(id).transport().announce_program({});
    }
    // Closes node `id` during a snapshot that does not finish.
    void close_slowly(u64 id) {
        at(id).work.closed = true;
        node(id).snapshot_now(snapshots_.emplace_back());
        run(milliseconds(20));
        node(id).close(now + minutes(1));
    }
    void write(u32 padding = 0) {
        if (leader() != 0) node(leader()).propose(writes_.emplace_back(2U, 2U, padding));
    }
    void write_for(duration time, u32 padding = 0) {
        for (const instant end = now + time; now < end; run(milliseconds(200))) write(padding);
    }
    u64 elections() {
        return std::max({status(1).term, status(2).term, status(3).term}).value - first_term.value;
    }
    // Checks that another node takes over within five election timeouts, for `reason`.
    void check_replaced(const char* reason) {
        at(first).heard.roles.clear();
        write_for(at(first).options.election_timeout_min * 5);
        REQUIRE(leader() != 0);
        REQUIRE(leader() != first);
        CHECK(std::string_view(at(first).heard.roles.front().why.where) == reason);
        CHECK(set(3, 3).code == errc::ok);
    }
    // Writes for `time`, and returns the longest time without an acknowledgement.
    duration longest_pause(duration time) {
        duration longest;
        for (instant served_at = now, end = now + time; now < end;) {
            const std::size_t before = writes_.size();
            write();
            run(milliseconds(100));
            if (writes_.size() > before && writes_.back().ok()) served_at = now;
            longest = std::max(longest, now - served_at);
        }
        return longest;
    }
    void transfer_to(u64 id) {
        asked<leadership_transfer> request;
        request.to = {id};
        node(elect()).transfer(request);
        REQUIRE(run_until([&] { return request.done(); }));
        REQUIRE(request.ok());
        elect();
    }
    // Checks that a hang of the first leader's disk costs at most five election timeouts.
    void survive_hang() {
        REQUIRE(leader() == first);
        at(first).disk.late = true;
        CHECK(longest_pause(seconds(6)) <= at(first).options.election_timeout_min * 5);
        at(first).disk.late = false;
        node(first).storage().release();
        run(milliseconds(300));
    }
    void check_not_ready(u64 id, health why) {
        CHECK(status(id).health == why);
        CHECK(status(id).readiness == node_readiness::state::catching_up);
    }

    // A full node that has every committed entry still serves reads.
    void check_full(u64 id) {
        CHECK(status(id).health == health::no_space);
        CHECK(status(id).ready());
    }

    u64 first = 0, second = 0, third = 0;
    term_t first_term;

private:
    // Completes all jobs that were waiting when it started, as a group commit does.
    struct slow_worker {
        duration takes;
        instant done_at;
        std::size_t jobs = 0;

        std::size_t take_completed(instant time, std::size_t waiting) {
            if (takes == duration{} || (jobs != 0 && time < done_at)) return 0;
            done_at = time + takes;
            return std::exchange(jobs, waiting - jobs);
        }
    };
    void run_slow_components(u64 id) {
        std::size_t count = disks_[id - 1].take_completed(now, at(id).disk.waiting.size());
        for (; count != 0; --count) node(id).storage().release_first();
        if (appliers_[id - 1].take_completed(now, at(id).gate.waiting.size()) != 0)
            at(id).gate.step();
    }

    std::array<slow_worker, 3> disks_{}, appliers_{};
    std::deque<set_command> writes_;
    std::deque<asked<snapshot_ticket>> snapshots_;
};

void prefer_node_1(node_options& each) {
    each.priority = each.who.self.value == 1 ? 100 : 0;
    each.apply_bytes_max = 1;  // Each step of the applier takes one entry.
}

instant& shown_time() {
    static instant time;
    return time;
}

}  // namespace

TEST_CASE(
    "a leader whose disk hangs is replaced although a follower needs entries from that disk") {
    watched_cluster c([](node_options& each) { each.tail_resident_bytes = block_bytes; });
    c.crash(c.third);
    for (u32 key = 0; key < 6; ++key) REQUIRE(c.set(key, 1, block_bytes / 2).code == errc::ok);
    c.at(c.first).disk.late = c.at(c.first).disk.loads_hang = true;
    c.write_for(seconds(15));
    REQUIRE(c.leader() == c.first);  // The only other voter cannot be elected.
    c.check_not_ready(c.first, health::slow_log);
    REQUIRE(c.start(c.third));
    c.check_replaced(detail::node_errors.slow_log);
    CHECK(c.at(c.first).disk.loads != 0);
}

TEST_CASE("a leader without a pending write is replaced if both followers wait for its disk") {
    watched_cluster c;
    c.crash(c.second);
    c.crash(c.third);
    c.write_for(milliseconds(400));
    c.crash(c.first);
    REQUIRE(c.start(c.first));
    c.run(milliseconds(100));
    c.at(c.first).disk.loads_hang = true;
    REQUIRE(c.start(c.second));
    REQUIRE(c.run_until([&] { return c.status(c.first).role == role_kind::leader; }));
    REQUIRE(c.start(c.third));
    c.run(milliseconds(100));
    REQUIRE(c.status(c.first).stable == c.status(c.first).last);
    c.at(c.first).heard.roles.clear();
    SUBCASE("only reads hang") { c.run(seconds(5)); }
    SUBCASE("writes hang too, which a no-op entry shows sooner") {
        c.at(c.first).disk.late = true;
        c.run(milliseconds(3500));
    }
    REQUIRE_FALSE(c.at(c.first).heard.roles.empty());
    CHECK(std::string_view(c.at(c.first).heard.roles.front().why.where) ==
          static_cast<const char*>(detail::node_errors.slow_log));
    c.run(seconds(3));
    CHECK(c.set(3, 3).code == errc::ok);
}

TEST_CASE("consecutive reads for a voter of the quorum count as a slow log only if each is slow") {
    for (const duration read : {milliseconds(150), milliseconds(600)}) {
        watched_cluster c([](node_options& each) {
            each.tail_resident_bytes = block_bytes;
            each.inflight_bytes_max = each.message_bytes_max = block_bytes;
        });
        c.crash(c.third);
        for (u32 key = 0; key < 70; ++key) REQUIRE(c.set(key, 1, block_bytes).code == errc::ok);
        c.at(c.first).disk.loads_hang = true;
        REQUIRE(c.start(c.third));
        c.crash(c.second);
        c.write();
        for (const instant end = c.now + seconds(4); c.now < end; c.run(read))
            c.node(c.first).storage().release_loads();
        CHECK(c.at(c.first).disk.loads > 4);
        const bool is_slow = read >= milliseconds(200);
        CHECK(c.status(c.first).health == (is_slow ? health::slow_log : health::no_quorum));
    }
}

TEST_CASE("a leader whose syncs are much slower than its followers' syncs is replaced") {
    for (const duration sync : {milliseconds(300), milliseconds(800)}) {
        watched_cluster c;
        c.slow_down_disk(c.first, sync);
        c.check_replaced(detail::node_errors.slow_log);
    }
}

TEST_CASE("a leader whose slow syncs block its event loop is replaced") {
    watched_cluster c;
    c.report_blocking_syncs(c.first, milliseconds(300));
    c.check_replaced(detail::node_errors.slow_log);
}

TEST_CASE("a leader whose syncs block its event loop prefers a healthy voter on probation") {
    watched_cluster c;
    const u64 on_probation = c.first;
    c.at(on_probation).gate.closed = true;
    c.check_replaced(detail::node_errors.slow_apply);
    c.at(on_probation).gate.open();
    c.run(seconds(3));
    REQUIRE(c.status(on_probation).leadership_obstacle == node_health::obstacle::recently_failed);
    c.first = c.leader();
    c.report_blocking_syncs(c.second, milliseconds(300));
    c.report_blocking_syncs(c.third, milliseconds(300));
    SUBCASE("the voter is healthy") {
        c.check_replaced(detail::node_errors.slow_log);
        CHECK(c.leader() == on_probation);
    }
    SUBCASE("the voter's disk is equally slow") {
        c.report_blocking_syncs(on_probation, milliseconds(300));
        c.write_for(seconds(10));
        CHECK(c.elections() == 1);
    }
}

TEST_CASE("a leader whose apply is stuck is replaced, also after it has been elected again") {
    watched_cluster c;
    c.at(c.first).gate.closed = true;
    c.check_replaced(detail::node_errors.slow_apply);
    for (int round = 0; round < 4; ++round) {
        asked<leadership_transfer> back;
        back.to = {c.first};
        c.node(c.leader()).transfer(back);
        c.run(seconds(5));
        REQUIRE(back.ok());
        REQUIRE(c.elect() != c.first);
    }
    CHECK(c.elections() == 9);
    c.check_not_ready(c.first, health::slow_apply);
    c.at(c.first).gate.open();
    CHECK(c.run_until([&] { return c.status(c.first).ready(); }));
    CHECK(c.status(c.first).health == health::ok);
}

TEST_CASE("a stuck leader chooses a successor that can serve") {
    for (const bool swapped : {false, true}) {
        for (const bool witness : {false, true}) {
            watched_cluster c([](node_options& each) { each.priority = 0; });
            if (swapped) std::swap(c.second, c.third);
            core::about announced = c.at(c.second).heard.program;
            announced.traits = detail::witness_traits;
            if (witness) c.node(c.second).transport().announce_program(announced);
            c.at(c.second).gate.closed = !witness;
            c.at(c.first).gate.closed = true;
            c.check_replaced(detail::node_errors.slow_apply);
            CHECK(c.leader() == c.third);
            CHECK(c.elections() == 1);
        }
    }
}

TEST_CASE("a stuck leader steps down if its transfer fails") {
    watched_cluster c;
    c.at(c.first).heard.drops_timeout_now = c.at(c.first).gate.closed = true;
    c.write_for(seconds(5));
    CHECK(c.leader() != c.first);
    CHECK(c.elect() != c.first);
}

TEST_CASE("a leader that steps down lets the voter with the longest log campaign") {
    watched_cluster c;
    c.hide_health(c.third);
    c.at(c.first).disk.late = c.at(c.first).heard.drops_timeout_now = true;
    c.write_for(milliseconds(200));
    c.at(c.third).disk.full = true;
    c.write();
    REQUIRE(c.run_until([&] { return c.status(c.first).transfer_target == node_id{c.second}; }));
    // After the failed transfer, the leader prefers the other voter, which cannot be elected.
    c.run(c.at(c.first).options.election_timeout_min - c.tick_length * 2);
    c.at(c.first).heard.drops_timeout_now = false;
    REQUIRE(c.status(c.third).last < c.status(c.second).last);
    c.run(milliseconds(300));
    CHECK(c.status(c.second).role == role_kind::leader);
    CHECK(c.elections() == 1);
}

TEST_CASE("a node does not keep leading while a snapshot delays its close") {
    watched_cluster c;
    asked<leadership_transfer> transfer;
    u64 closing = c.first;
    SUBCASE("the node is elected after close()") {
        closing = c.second;
        c.close_slowly(closing);
        transfer.to = {closing};
        c.node(c.first).transfer(transfer);
        REQUIRE(c.run_until([&] { return transfer.ok(); }));
    }
    SUBCASE("the first transfer fails") {
        c.at(closing).heard.drops_timeout_now = true;
        c.close_slowly(closing);
        c.run(milliseconds(900));
        c.at(closing).heard.drops_timeout_now = false;
    }
    c.run(milliseconds(500));
    REQUIRE_FALSE(c.node(closing).closed());
    REQUIRE(c.elect() != closing);
    CHECK(c.set(3, 3).code == errc::ok);
}

TEST_CASE("leadership does not circulate among closing nodes") {
    watched_cluster c;
    for (const u64 id : {c.second, c.third, c.first}) c.close_slowly(id);
    c.run(seconds(5));
    REQUIRE(c.leader() != 0);
    CHECK(c.elections() == 1);
}

TEST_CASE("equally slow members keep their leader") {
    watched_cluster c;
    SUBCASE("slow commands") {
        for (u64 id = 1; id <= 3; ++id)
            c.slow_down_apply(id, milliseconds(id == c.first ? 5500 : 5000));
    }
    SUBCASE("slow disks") {
        for (u64 id = 1; id <= 3; ++id)
            c.slow_down_disk(id, milliseconds(id == c.first ? 800 : 700));
    }
    SUBCASE("slow disks that block the event loop") {
        for (u64 id = 1; id <= 3; ++id) c.report_blocking_syncs(id, milliseconds(500));
    }
    SUBCASE("hung disks") {
        for (u64 id = 1; id <= 3; ++id) c.at(id).disk.late = true;
    }
    c.write_for(seconds(40));
    CHECK(c.elections() == 0);
}

TEST_CASE("transfers between equally slow members that do not announce their health back off") {
    watched_cluster c;
    for (u64 id = 1; id <= 3; ++id) {
        c.hide_health(id);
        c.slow_down_apply(id, seconds(6));
    }
    c.write_for(seconds(150));
    CHECK(c.elections() >= 3);
    CHECK(c.elections() <= 9);  // A node's fourth transfer needs a stall of more than a minute.
    const u64 before = c.elections();
    c.write_for(seconds(60));
    CHECK(c.elections() == before);
}

TEST_CASE("a busy host with short election timeouts causes no transfer") {
    watched_cluster c([](node_options& each) {
        each.heartbeat_interval = milliseconds(20);
        each.election_timeout_min = milliseconds(200);
        each.election_timeout_max = milliseconds(400);
    });
    SUBCASE("every sync of the leader waits for the CPU") {
        c.slow_down_disk(c.first, milliseconds(90));
    }
    SUBCASE("one sync and one batch wait for more than an election timeout") {
        c.at(c.first).disk.late = c.at(c.first).gate.closed = true;
        c.write();
        c.run(milliseconds(300));
        c.slow_down_disk(c.first, milliseconds(10));
        c.run(milliseconds(500));
        c.at(c.first).gate.open();
    }
    c.write_for(seconds(5));
    CHECK(c.elections() == 0);
}

TEST_CASE("the time for which all processes were paused does not count as a stall") {
    watched_cluster c([](node_options& each) { each.check_quorum = false; });
    c.at(c.first).gate.closed = true;
    c.write_for(milliseconds(200));
    c.now = c.now + seconds(30);
    c.run(seconds(1));
    CHECK(c.elections() == 0);
}

TEST_CASE("a leader whose followers cannot store entries stays, and is not ready") {
    watched_cluster c;
    c.at(c.second).disk.late = c.at(c.third).disk.full = true;
    c.write_for(seconds(15));
    CHECK(c.elections() == 0);
    c.check_not_ready(c.first, health::no_quorum);
    c.check_not_ready(c.second, health::slow_log);
    c.check_full(c.third);
    c.at(c.third).disk.full = false;
    CHECK(c.run_until([&] { return c.status(c.first).ready() && c.status(c.third).ready(); },
                      seconds(1)));
}

TEST_CASE("small entries that still fit do not make leadership circulate among full disks") {
    watched_cluster c;
    for (u64 id = 1; id <= 3; ++id) c.at(id).disk.room = 1000;
    for (int round = 0; round < 90; ++round) {
        c.write();
        c.write_for(seconds(1), 2000);
    }
    CHECK(c.elections() <= 5);
    const u64 full = c.leader();
    c.check_full(full);
    for (u64 id = 1; id <= 3; ++id) c.at(id).disk.room = id == full ? 1000 : ~u64{0};
    c.write_for(seconds(5), 2000);
    CHECK(c.set(3, 3, 2000).code == errc::ok);
}

TEST_CASE("another thread sees that a node whose event loop is blocked is not ready") {
    watched_cluster c;
    c.node(c.first).use_clocks({.monotonic = []() noexcept { return shown_time(); }});
    c.node(c.first).release_thread();
    shown_time() = c.now + seconds(9);
    CHECK(c.status(c.first).ready());
    shown_time() = c.now + seconds(11);
    c.check_not_ready(c.first, health::blocked);
}

TEST_CASE("a preferred leader that keeps hanging leaves promptly, and returns later each time") {
    watched_cluster c(prefer_node_1);
    REQUIRE(c.first == 1);
    c.checks_order = false;
    for (const i64 absence : {1, 2, 4, 8}) {
        const instant began = c.now;
        c.survive_hang();
        CHECK(c.status(1).leadership_obstacle != node_health::obstacle::none);
        c.tick_length = milliseconds(200);
        REQUIRE(c.run_until([&] { return c.at(1).heard.leads; }, minutes(absence + 1)));
        c.tick_length = milliseconds(10);
        CHECK(c.now - began > minutes(absence));
        c.run(seconds(1));
    }
    c.survive_hang();
}

TEST_CASE("a leader that fails again at once is replaced promptly") {
    for (const bool announces : {true, false}) {
        watched_cluster c(prefer_node_1);
        for (u64 id = 2; id <= 3 && !announces; ++id) c.hide_health(id);
        for (int failure = 0; failure < 5; ++failure) {
            if (announces) {
                c.at(c.first).gate.closed = true;
                c.check_replaced(detail::node_errors.slow_apply);
                c.at(c.first).gate.open();
                c.run(seconds(1));
            } else {
                c.survive_hang();
            }
            c.transfer_to(c.first);
        }
    }
}

TEST_CASE("a preferred member that returns with a backlog leads only after it has caught up") {
    watched_cluster c(prefer_node_1);
    c.transfer_to(2);
    c.crash(1);
    c.set_many(700);
    REQUIRE(c.start(1));
    c.slow_down_apply(1, milliseconds(10));
    const duration timeout = c.at(1).options.election_timeout_min;
    REQUIRE(c.longest_pause(seconds(2)) < timeout);
    REQUIRE(c.status(1).stable >= c.status(2).commit);
    CHECK(c.status(1).leadership_obstacle == node_health::obstacle::backlog);
    CHECK(c.status(2).peers[0].unfit_to_lead);
    CHECK_FALSE(c.status(2).peers[1].unfit_to_lead);
    SUBCASE("by its priority") {
        CHECK(c.longest_pause(seconds(40)) < timeout);
        CHECK(c.leader() == 1);
    }
    SUBCASE("a transfer to any voter avoids it") {
        c.transfer_to(0);
        CHECK(c.leader() == 3);
    }
    SUBCASE("a closing leader avoids it") {
        c.node(2).close(c.now + seconds(1));
        c.run(milliseconds(200));
        CHECK(c.leader() == 3);
        CHECK(c.at(2).heard.transfers.back().reason == core::transfer_reason::closing);
    }
    SUBCASE("it passes on leadership that an operator gives it") {
        c.transfer_to(1);
        c.check_replaced(detail::node_errors.apply_backlog);
    }
    SUBCASE("as the last resort, it leads only until the failed leader has recovered") {
        c.at(2).gate.closed = c.at(3).gate.closed = true;
        c.write_for(timeout * 4);
        REQUIRE(c.leader() == 1);
        c.at(2).gate.open();
        c.write_for(timeout * 4);
        CHECK(c.status(1).leadership_obstacle == node_health::obstacle::recently_failed);
        CHECK(c.leader() == 2);
    }
}

TEST_CASE("the announcement of a backlog outlasts a slow command, but not a late entry") {
    for (const bool applies_slowly : {true, false}) {
        CAPTURE(applies_slowly);
        watched_cluster c;
        const duration timeout = c.at(c.second).options.election_timeout_min;
        const auto has_backlog = [&] {
            return c.status(c.second).leadership_obstacle == node_health::obstacle::backlog;
        };
        // An idle follower checks for a backlog once per heartbeat.
        const duration delay = timeout / 2 + c.at(c.second).options.heartbeat_interval;
        c.slow_down_apply(c.second, applies_slowly ? delay : milliseconds(20));
        if (!applies_slowly) c.slow_down_disk(c.second, delay);
        c.write();
        REQUIRE(c.run_until(has_backlog));
        c.run(timeout * 3 / 2);
        CHECK(has_backlog() == applies_slowly);
        c.run(timeout);
        CHECK_FALSE(has_backlog());
    }
}

TEST_CASE("the announcement of a backlog outlasts a burst of commands that are each quick") {
    watched_cluster c([](node_options& each) { each.apply_bytes_max = 1; });
    const duration timeout = c.at(c.second).options.election_timeout_min;
    c.slow_down_apply(c.second, timeout / 50);
    for (int command = 0; command < 28; ++command) c.write();
    const auto has_backlog = [&] {
        return c.status(c.second).leadership_obstacle == node_health::obstacle::backlog;
    };
    REQUIRE(c.run_until(has_backlog));
    c.at(c.second).gate.open();  // The backlog ends as soon as it has been detected.
    c.run(timeout * 3 / 2);
    CHECK(c.status(c.second).applied == c.status(c.first).commit);
    CHECK(has_backlog());
}

TEST_CASE("the announcement of a backlog outlasts late entries that recur") {
    watched_cluster c;
    const node_options& options = c.at(c.second).options;
    const auto has_backlog = [&] {
        return c.status(c.second).leadership_obstacle == node_health::obstacle::backlog;
    };
    c.slow_down_apply(c.second, milliseconds(20));
    c.slow_down_disk(c.second, options.election_timeout_min / 2 + options.heartbeat_interval);
    c.write();
    REQUIRE(c.run_until(has_backlog));
    REQUIRE(c.run_until([&] { return !has_backlog(); }));
    c.write();
    REQUIRE(c.run_until(has_backlog));
    c.run(options.election_timeout_min * 3 / 2);
    CHECK(c.status(c.second).applied == c.status(c.first).commit);
    CHECK(has_backlog());
}

TEST_CASE("members with equal backlogs keep their leader") {
    watched_cluster c([](node_options& each) { each.apply_bytes_max = 1; });
    for (u64 id = 1; id <= 3; ++id) c.slow_down_apply(id, milliseconds(id == c.first ? 400 : 300));
    c.write_for(seconds(40));
    CHECK(c.status(c.first).commit.value > c.status(c.first).applied.value + 50);
    CHECK(c.elections() == 0);
}

TEST_CASE("a failing leader is replaced promptly although its followers have a backlog") {
    for (const bool disk_hangs : {true, false}) {
        watched_cluster c;
        for (const u64 id : {c.second, c.third}) c.slow_down_apply(id, milliseconds(600));
        for (int failure = 0; failure < 4; ++failure) {
            c.write_for(seconds(5));  // The stalls of the previous round expire.
            REQUIRE(c.status(c.second).leadership_obstacle == node_health::obstacle::backlog);
            (disk_hangs ? c.at(c.first).disk.late : c.at(c.first).gate.closed) = true;
            c.check_replaced(disk_hangs ? detail::node_errors.slow_log
                                        : detail::node_errors.slow_apply);
            c.at(c.first).disk.late = false;
            c.node(c.first).storage().release();
            c.at(c.first).gate.open();
            c.run(seconds(2));
            c.transfer_to(c.first);
        }
    }
}
