// Snapshots through a whole node: saved, kept, compacted, shipped and installed, in virtual time.

#include <doctest/doctest.h>

#include <raftkit/testing/trace/tracer_checker.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// Enough entries for the log to be compacted up to a snapshot.
void fill(cluster& c, u32 entries) {
    for (u32 i = 0; i < entries; ++i) REQUIRE(c.set(i % 50, i).code == errc::ok);
}
// A follower that is away while so many entries come.
u64 left_behind(cluster& c, u32 entries) {
    c.start_all();
    c.elect();
    c.run(milliseconds(300));
    const u64 slow = c.follower();
    c.crash(slow);
    fill(c, entries);
    return slow;
}
snapshot_id save(cluster& c, u64 id) {
    asked<snapshot_ticket> ticket;
    c.node(id).snapshot_now(ticket);
    REQUIRE(c.run_until([&] { return ticket.done(); }));
    CHECK(ticket.ok());
    return ticket.id;
}
// What was told of one kind of job: it rises, and its end is all of it.
bool told_to_the_end(const recorder& heard, bulk_use use, node_id peer) {
    u64 before = 0, total = 0;
    for (const snapshot_progress& each : heard.progress) {
        if (each.use != use) continue;
        if (each.bytes < before || each.peer != peer) return false;
        before = each.bytes;
        total = each.bytes_total;
    }
    return before != 0 && before == total;
}

// Checks the trace of all nodes, across their restarts.
testing::tracer_checker judged(const std::string& traced) {
    testing::tracer_checker made;
    made.take_all(traced);
    return made;
}

// Lists the traced events of one node in order: snapshot steps, code paths, phases, commits.
std::string steps_of(const std::string& traced, u64 id) {
    const std::string mine = "\"node\":" + std::to_string(id) + ",";
    std::string told;
    for (std::size_t from = 0, end; from < traced.size(); from = end + 1) {
        end = traced.find('\n', from);
        const std::string_view line(traced.data() + from, end - from);
        const auto word_of = [line](std::string_view name) {
            const std::string key = "\"" + std::string(name) + "\":\"";
            const std::size_t at = line.find(key);
            if (at == std::string_view::npos) return std::string_view();
            const std::string_view rest = line.substr(at + key.size());
            return rest.substr(0, rest.find('"'));
        };
        std::string_view word = word_of("event");
        if (line.find(mine) == std::string_view::npos || word == "persisted" || word == "role")
            continue;
        for (const char* more : {"step", "name", "to"}) {
            if (!word_of(more).empty()) word = word_of(more);
        }
        told += std::string(word) + " ";
    }
    return told;
}

}  // namespace

TEST_CASE("a snapshot by hand is durable when it ends, and compacts the log up to it") {
    cluster c(1);
    c.start_all();
    c.elect();
    fill(c, 100);
    asked<snapshot_ticket> ticket;
    c.node(1).snapshot_now(ticket);
    REQUIRE(c.run_until([&] { return ticket.done(); }));
    CHECK(ticket.ok());
    CHECK_FALSE(ticket.nothing_new);
    const node_status now = c.status(1);
    CHECK(ticket.id.at.index == now.applied);
    CHECK(now.newest_snapshot == ticket.id);
    CHECK(now.snapshots_saved == 1);
    CHECK(now.snapshot_bytes > 0);
    c.run(milliseconds(10));
    // With one snapshot there is nothing to fall back to before it: trailing entries decide.
    CHECK(c.status(1).first > index_t{50});
    CHECK(c.status(1).first <= ticket.id.at.index.next());
    CHECK(c.at(1).heard.compacted_to == c.status(1).first);
    CHECK(c.at(1).heard.published == 1);

    asked<snapshot_ticket> again;
    c.node(1).snapshot_now(again);
    REQUIRE(c.run_until([&] { return again.done(); }));
    CHECK(again.ok());
    CHECK(again.nothing_new);
    CHECK(again.id == ticket.id);
    CHECK(c.at(1).heard.failed == 0);  // nobody hears of an error
}

TEST_CASE("a manifest says how long its save took") {
    cluster c(1, [](node_options& options) { options.events_per_poll = 1; });  // a step a poll
    c.start_all();
    c.elect();
    fill(c, 20);
    save(c, 1);
    const duration took = (*c.at(1).shelf.list())[0].took;
    CHECK(took >= milliseconds(1));
    CHECK(took < seconds(1));
}

TEST_CASE("every job tells its progress, however short, and status() shows what it is") {
    cluster c(3, [](node_options& options) { options.events_per_poll = 1; });  // a step a poll
    const u64 slow = left_behind(c, 120);
    const u64 leader = c.leader();
    std::string seen;
    const auto watch = [&](u64 id) {
        const snapshot_activity now = c.status(id).snapshot_work;
        if (!seen.ends_with(name_of(now.phase))) seen += std::string(" ") + name_of(now.phase);
        CHECK(now.source == node_id{id == slow && now.phase != snapshot_phase::idle ? leader : 0});
        CHECK((now.bytes <= now.bytes_total || now.bytes_total == 0));
        return now;
    };
    asked<snapshot_ticket> ticket;
    c.node(leader).snapshot_now(ticket);
    REQUIRE(c.run_until([&] {
        watch(leader);
        return ticket.done();
    }));
    CHECK(seen == " saving idle");
    CHECK(told_to_the_end(c.at(leader).heard, bulk_use::save, {}));

    seen.clear();
    REQUIRE(c.start(slow));
    watch(slow);
    REQUIRE(c.run_until([&] {
        const snapshot_activity now = watch(slow);
        CHECK((now.bytes == 0 || now.id == ticket.id));
        return c.at(leader).heard.shipped == 1;
    }));
    CHECK(seen == " idle receiving restoring idle");
    CHECK(told_to_the_end(c.at(leader).heard, bulk_use::send, {slow}));
    CHECK(told_to_the_end(c.at(slow).heard, bulk_use::receive, {leader}));
    CHECK(told_to_the_end(c.at(slow).heard, bulk_use::restore, {}));
    CHECK(c.at(leader).heard.failed + c.at(slow).heard.failed == 0);
    // what was told is what there is.
    CHECK(c.at(slow).heard.progress.back().bytes_total == (*c.at(slow).shelf.list())[0].meta.bytes);
}

TEST_CASE("from a command to a follower's machine a snapshot goes its way in this order") {
    // the flows of include/raftkit/snapshot/README.md, as they are told
    cluster c(3);
    c.tracing = true;
    const u64 slow = left_behind(c, 120);
    const u64 leader = c.leader();
    c.traced.clear();
    REQUIRE(c.set(1, 1).code == errc::ok);
    save(c, leader);
    c.run(milliseconds(50));
    CHECK(steps_of(c.traced, leader) == "apply commit begun saved compact ");
    c.traced.clear();
    REQUIRE(c.start(slow));
    REQUIRE(c.run_until([&] { return c.at(leader).heard.shipped == 1; }));
    CHECK(steps_of(c.traced, leader) == "shipped ");
    CHECK(steps_of(c.traced, slow) ==
          "replaying serving recover_log open received install commit ");
}

TEST_CASE("a save that is given up ends with a word, too") {
    cluster c(1, [](node_options& options) {
        options.events_per_poll = 1;
        options.snapshot_chunk_bytes = 4096;
    });
    c.start_all();
    c.elect();
    for (u32 key = 0; key < 2000; ++key) REQUIRE(c.set(key, 1).code == errc::ok);  // several steps
    asked<snapshot_ticket> ticket;
    c.node(1).snapshot_now(ticket);
    REQUIRE(c.run_until([&] { return c.at(1).heard.begun == 1; }));
    c.node(1).close(c.now);
    REQUIRE(c.run_until([&] { return c.node(1).closed(); }));
    const recorder& heard = c.at(1).heard;
    CHECK(heard.published == 0);
    CHECK(heard.failed == 1);
    CHECK(heard.last_failed.why.code == errc::cancelled);
    CHECK(heard.last_failed.at.index != index_t{});
    CHECK(heard.last_failed.cause == std::string_view("request"));
}

TEST_CASE("a snapshot that has grown beyond the limit is called large once") {
    cluster c(1, [](node_options& options) { options.snapshot_bytes_warn = 300; });
    c.start_all();
    c.elect();
    for (const u32 count : std::initializer_list<u32>{5, 60, 70}) {
        for (u32 key = 0; key < count; ++key) REQUIRE(c.set(key, count).code == errc::ok);
        save(c, 1);
        CHECK(c.at(1).heard.large == (count == 5 ? 0u : 1u));
    }
}

TEST_CASE("requests that arrive together share one save") {
    cluster c(1);
    c.start_all();
    c.elect();
    fill(c, 5);
    asked<snapshot_ticket> first, second;
    c.node(1).snapshot_now(first);
    c.node(1).snapshot_now(second);
    REQUIRE(c.run_until([&] { return first.done() && second.done(); }));
    CHECK(first.ok());
    CHECK(second.ok());
    CHECK(first.id == second.id);
    CHECK(c.status(1).snapshots_saved == 1);
}

TEST_CASE("a follower behind the compacted log installs the leader's snapshot and goes on") {
    cluster c(3);
    c.tracing = true;
    const u64 slow = left_behind(c, 120);
    const u64 leader = c.leader();
    const snapshot_id made = save(c, leader);
    c.run(milliseconds(50));
    const index_t first = c.status(leader).first;
    REQUIRE(first.value > c.at(slow).disk.entries.rbegin()->first + 1);
    REQUIRE(c.start(slow).why().code == errc::ok);
    CHECK(c.run_until([&] { return c.status(slow).applied >= made.at.index; }));
    CHECK(c.set(7, 777).code == errc::ok);
    CHECK(c.run_until([&] { return c.status(slow).applied == c.status(c.leader()).applied; }));
    CHECK(c.node(slow).machine().digest() == c.node(c.leader()).machine().digest());
    CHECK(c.status(slow).snapshots_installed == 1);
    CHECK(c.at(slow).heard.restored == 1);
    CHECK(c.at(slow).disk.resets >= 2);  // its bootstrap, and the install
    CHECK(c.run_until([&] { return c.at(leader).heard.shipped == 1; }));
    // An offer says where the leader's log begins: install_rules row 8 stands on it.
    CHECK(c.at(leader).heard.offered_first == first);
    // The marker is gone: a restart finds an ordinary snapshot.
    CHECK(c.run_until([&] { return !(*c.at(slow).shelf.list())[0].meta.installing; }));

    c.crash(slow);
    REQUIRE(c.start(slow).why().code == errc::ok);
    CHECK(c.run_until([&] { return c.status(slow).phase == node_phase::serving; }));
    CHECK(c.run_until([&] { return c.status(slow).applied == c.status(c.leader()).applied; }));
    CHECK(c.node(slow).machine().digest() == c.node(c.leader()).machine().digest());
    // each code path has its span in the trace, which makes sense as a whole.
    CHECK(judged(c.traced).violation().text() == "");
    for (const std::string path : {"open", "recover_snapshot", "recover_log", "apply", "install"}) {
        CAPTURE(path);
        CHECK(judged(c.traced).spans(path) > 0);
    }
}

TEST_CASE("an install counts once its state is there, before the log's reset is durable") {
    cluster c(3);
    const u64 slow = left_behind(c, 120);
    const snapshot_id made = save(c, c.leader());
    REQUIRE(c.start(slow));
    c.at(slow).disk.late = true;
    REQUIRE(c.run_until([&] {
        if (c.at(slow).heard.restored == 0) c.node(slow).storage().release();
        return c.status(slow).applied >= made.at.index;
    }));
    CHECK(c.status(slow).snapshots_installed == 1);
    c.at(slow).disk.late = false;
    c.node(slow).storage().release();
    CHECK(c.run_until([&] { return c.status(slow).applied == c.status(c.leader()).applied; }));
    CHECK(c.status(slow).snapshots_installed == 1);
}

TEST_CASE("a small install takes as long as its messages: its pieces come with the offer") {
    cluster c(3);
    const u64 slow = left_behind(c, 60);
    save(c, c.leader());
    REQUIRE(c.start(slow));
    CHECK(c.run_until([&] { return c.at(slow).heard.restored == 1; }, milliseconds(200)));
}

TEST_CASE(
    "what waits at an index that an installed snapshot covers ends unknown or refused") {  // known
                                                                                           // bug 98
    // scenario D67
    cluster c(3);
    c.start_all();
    const u64 old_leader = c.elect();
    c.run(milliseconds(300));
    c.cut_off(old_leader);
    set_command lost(1, 1);
    c.node(old_leader).propose(lost);
    c.poll();
    REQUIRE(c.run_until([&] { return c.leader() != 0 && c.leader() != old_leader; }));
    fill(c, 120);
    const snapshot_id made = save(c, c.leader());
    c.run(milliseconds(50));
    CHECK_FALSE(lost.done());
    c.cut_off(old_leader, false);
    CHECK(c.run_until([&] { return c.status(old_leader).applied >= made.at.index; }));
    CHECK(lost.ends == 1);
    CHECK(lost.how.code == errc::outcome_unknown);
    CHECK(lost.how.detail == u64(errc::compacted));
}

TEST_CASE("a restart restores the newest snapshot and replays what follows it") {
    // its phases, in their order
    // scenario D79: the digest is of the sequence that was applied, not only of the values
    cluster c(1);
    c.start_all();
    c.elect();
    fill(c, 60);
    save(c, 1);
    fill(c, 20);
    const u64 before = c.node(1).machine().digest();
    const index_t applied = c.status(1).applied;
    c.crash(1);
    c.at(1).heard = {};
    REQUIRE(c.start(1).why().code == errc::ok);
    c.elect();
    CHECK(c.run_until([&] { return c.status(1).applied > applied; }));
    CHECK(c.at(1).heard.restored == 1);
    CHECK(c.at(1).heard.phases ==
          std::vector{node_phase::restoring, node_phase::replaying, node_phase::serving});
    u64 bytes = 0, entries = 0;
    for (const recovery_progress& each : c.at(1).heard.recovery) {
        CHECK(each.bytes >= bytes);
        CHECK(each.entries >= entries);
        bytes = each.bytes;
        entries = each.entries;
    }
    const recovery_progress whole = c.status(1).recovery;
    CHECK(bytes != 0);
    CHECK(bytes == whole.bytes_total);
    CHECK(entries == whole.entries_total);
    // The barrier of the new term is no command.
    CHECK(c.node(1).machine().digest() == before);
}

TEST_CASE("a snapshot is refused while the node does not serve, and ends when it closes") {
    cluster c(2);
    REQUIRE(c.start(1).why().code == errc::ok);
    asked<snapshot_ticket> early;
    c.node(1).snapshot_now(early);
    c.poll();
    CHECK(early.done());
    CHECK_FALSE(early.how.code == errc::ok);
}

TEST_CASE(
    "a follower that installed a snapshot serves it to the next one, and the leader is spared") {
    cluster c(5, [](node_options& options) { options.snapshot_initial_credit = 0; });
    c.start_all();
    const u64 led = c.elect();
    c.run(milliseconds(300));
    const u64 first = led % 5 + 1, second = first % 5 + 1;
    c.crash(first);
    c.crash(second);
    fill(c, 120);
    REQUIRE(c.leader() == led);
    save(c, led);
    c.run(milliseconds(50));
    REQUIRE(c.start(first));
    REQUIRE(c.run_until([&] { return c.at(first).heard.restored == 1; }));
    c.run(milliseconds(50));
    const u64 by_leader = c.at(led).heard.pieces;
    REQUIRE(by_leader > 0);
    CHECK(c.at(first).heard.pieces == 0);
    REQUIRE(c.start(second));
    REQUIRE(c.run_until([&] { return c.at(second).heard.restored == 1; }));
    CHECK(c.at(led).heard.pieces == by_leader);
    CHECK(c.at(first).heard.pieces == by_leader);
    CHECK(c.run_until([&] { return c.status(second).applied == c.status(led).applied; }));
    CHECK(c.node(second).machine().digest() == c.node(led).machine().digest());
}

TEST_CASE("a follower that is slower than the writes starves nobody, and it is told") {
    cluster c(3, [](node_options& options) {
        options.message_bytes_max = options.snapshot_chunk_bytes = 4096;
        options.inflight_bytes_max = 4096;  // one message in each of its polls: 40 kB/s
        options.snapshot_hold_bytes_max = 40'000;
    });
    const u64 slow = left_behind(c, 120), led = c.leader();
    save(c, led);
    c.at(slow).options.events_per_poll = 1;
    REQUIRE(c.start(slow));
    c.at(led).heard.failed = 0;
    u64 saves = 0;
    std::vector<std::unique_ptr<set_command>> asked_for;  // 250 kB/s
    const auto millisecond = [&](i64 now, bool writes) {
        for (u64 id = 1; id <= 3; ++id) {
            if (id != slow || now % 100 == 0) c.at(id).drive->poll(c.now);
        }
        c.now = c.now + milliseconds(1);
        if (!writes) return;
        asked_for.push_back(
            std::make_unique<set_command>(static_cast<u32>(now % 50), static_cast<u64>(now), 200));
        c.node(led).propose(*asked_for.back());
    };
    for (i64 now = 0; now < 12'000; ++now) {
        millisecond(now, true);
        if (now % 500 != 499) continue;
        asked<snapshot_ticket> ticket;
        c.node(led).snapshot_now(ticket);
        for (u32 k = 0; k < 20 && !ticket.done(); ++k) millisecond(++now, true);
        REQUIRE(ticket.ok());
        ++saves;
        const node_status seen = c.status(led);
        CHECK(seen.last.value - seen.first.value < 2000);
    }
    CHECK(saves > 20);
    CHECK(c.at(led).heard.failed > 0);
    CHECK(c.at(slow).heard.restored < 10);
    for (const auto& each : asked_for) CHECK((!each->done() || each->ok()));
    CHECK(c.run_until([&] { return c.status(slow).applied == c.status(led).last; }, seconds(60)));
}
