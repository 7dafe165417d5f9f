// Reads at any member, and what else whole nodes make of each other's notes.

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// Remembers what the machine had when it ended.
struct seeing_read : any_member::read {
    seeing_read(cluster& c, u64 id, duration bound = {})
        : read(&seeing_read::end), at(&c.node(id)) {
        staleness_max = bound;
        at->read_anywhere(*this);
    }
    static void end(operation& self, error why, byte_span) noexcept {
        auto& mine = static_cast<seeing_read&>(self);
        ++mine.ends;
        mine.how = why;
        const auto& values = mine.at->machine().state().values;
        mine.saw = values.contains(1) ? values.at(1) : 0;
    }
    cluster::node_type* at;
    int ends = 0;
    error how;
    u64 saw = 0;
};

errc ended(cluster& c, seeing_read& asked) {
    REQUIRE(c.run_until([&] { return asked.ends != 0; }));
    CHECK(asked.ends == 1);
    return asked.how.code;
}

template <class Body>
std::vector<Body> sent_by(cluster& c, u64 id) {
    std::vector<Body> all;
    for (const core::note_envelope& each : c.at(id).heard.notes) {
        if (const Body* body = std::get_if<Body>(&each.body)) all.push_back(*body);
    }
    return all;
}
void say_as(cluster& c, u64 from, u64 to, const core::note& body) {
    c.node(from).transport().inproc_transport::send_note({{to}, 0, body});
}

struct three : cluster {
    explicit three(void (*adjust)(node_options&) = nullptr) : cluster(3, adjust) {
        start_all();
        lead = elect();
        REQUIRE(set(1, 1).code == errc::ok);
        other = follower();
        run(milliseconds(50));
    }
    u64 lead = 0, other = 0;
};
void with_leases(node_options& each) { each.lease_reads = true; }
std::size_t turns_for(cluster& c, seeing_read& asked) {
    std::size_t turns = 0;
    for (; asked.ends == 0 && turns < 100; ++turns) c.poll();  // no time passes: no timer helps
    return turns;
}
// The first read that could use a lease voids it: nobody knows whether the machine slept before.
void let_lease_begin(three& c) {
    asked<operation> first;
    c.node(c.lead).read(first);
    c.run(milliseconds(200));
    REQUIRE(first.ok());
}

}  // namespace

TEST_CASE("a read at any member sees what was acknowledged before, and waits for no timer") {
    // scenario F106
    three c;
    for (u64 id = 1; id <= 3; ++id) {
        set_command wish(1, 10 + id);
        c.node(c.lead).propose(wish);
        while (!wish.done()) c.poll();
        seeing_read asked(c, id);
        CHECK(turns_for(c, asked) < 8);
        CHECK(asked.how.code == errc::ok);
        CHECK(asked.saw == 10 + id);
        CHECK(asked.staleness == duration{});
    }
    CHECK(c.status(c.other).leader_speaks == 2);
    CHECK(c.status(c.lead).peers[0].speaks == 2);
}

TEST_CASE("with a lease the leader answers alone, and tells its commit index behind the answer") {
    three c(with_leases);
    let_lease_begin(c);
    set_command wish(1, 2);
    c.node(c.lead).propose(wish);
    while (!wish.done()) c.poll();
    c.cut_off(6 - c.lead - c.other);
    const u64 before = c.at(c.other).heard.sent;
    seeing_read asked(c, c.other);
    CHECK(turns_for(c, asked) <= 3);
    CHECK(asked.saw == 2);
    CHECK(c.at(c.other).heard.sent <= before + 1);
}

TEST_CASE("leases that are switched on in a running node are not used: it promised to take none") {
    for (const bool from_start : {true, false}) {
        CAPTURE(from_start);
        three c(from_start ? with_leases : nullptr);
        node_options next = c.at(c.lead).options;
        next.lease_reads = true;
        REQUIRE(c.node(c.lead).reconfigure(next));
        let_lease_begin(c);
        c.cut_off(c.lead);
        asked<operation> alone;
        c.node(c.lead).read(alone);
        c.run(milliseconds(5));
        CHECK(alone.ok() == from_start);
        c.crash(c.lead);
    }
}

TEST_CASE("one question stands for all reads before it, and two are under way at most") {
    // raft-rs #427: the leader is asked, not a majority
    three c;
    c.at(c.lead).heard.keeps_notes = true;
    std::vector<std::unique_ptr<seeing_read>> reads;
    for (int turn = 0; turn < 5; ++turn) {
        for (int k = 0; k < 10; ++k) reads.push_back(std::make_unique<seeing_read>(c, c.other));
        c.run(milliseconds(3));
    }
    CHECK(sent_by<core::read_ask>(c, c.other).size() == 2);
    const auto answers = sent_by<core::read_tell>(c, c.lead);
    REQUIRE(answers.size() == 2);
    const auto served = [&] {
        c.run(milliseconds(3));
        return std::count_if(reads.begin(), reads.end(),
                             [](const auto& each) { return each->ends != 0; });
    };
    say_as(c, c.lead, c.other, answers[0]);
    CHECK(served() == 10);
    say_as(c, c.lead, c.other, answers[0]);
    CHECK(served() == 10);
    say_as(c, c.lead, c.other, sent_by<core::read_tell>(c, c.lead).back());
    CHECK(served() == 50);
}

TEST_CASE(
    "etcd #20418: a repeated question has a new number, and a late answer confirms no later read") {
    three c;
    c.at(c.lead).heard.keeps_notes = true;
    seeing_read early(c, c.other);
    c.run(milliseconds(250));
    const auto questions = sent_by<core::read_ask>(c, c.other);
    REQUIRE(questions.size() == 2);
    CHECK(questions[0].number != questions[1].number);
    const core::read_tell late = sent_by<core::read_tell>(c, c.lead)[0];
    seeing_read later(c, c.other);
    c.poll();
    say_as(c, c.lead, c.other, late);
    CHECK(ended(c, early) == errc::ok);
    c.run(milliseconds(20));
    CHECK(later.ends == 0);
    c.at(c.lead).heard.keeps_notes = false;
    CHECK(ended(c, later) == errc::ok);
}

TEST_CASE("the answer to an earlier life's question is not taken for that to a new one") {
    three c;
    c.at(c.lead).heard.keeps_notes = true;
    {
        seeing_read first(c, c.other);
        c.run(milliseconds(5));
        c.crash(c.other);
    }
    const core::read_tell old = sent_by<core::read_tell>(c, c.lead).at(0);
    ++c.at(c.other).options.seed;
    REQUIRE(c.start(c.other));
    c.run(milliseconds(300));
    seeing_read second(c, c.other);
    c.poll();
    say_as(c, c.lead, c.other, old);
    c.run(milliseconds(20));
    CHECK(second.ends == 0);
    c.node(c.other).cancel(second);
    CHECK(ended(c, second) == errc::cancelled);
}

TEST_CASE("scylla #10578: an answer does not move the commit index of who asked") {
    three c;
    c.at(c.lead).heard.keeps_notes = true;
    seeing_read asked(c, c.other);
    c.run(milliseconds(5));
    const index_t commit = c.status(c.other).commit;
    core::read_tell ahead = sent_by<core::read_tell>(c, c.lead).at(0);
    ahead.index = commit.next();
    say_as(c, c.lead, c.other, ahead);
    c.run(milliseconds(300));
    CHECK(c.status(c.other).commit == commit);
    CHECK(asked.ends == 0);
    REQUIRE(c.set(1, 2).code == errc::ok);
    CHECK(ended(c, asked) == errc::ok);
    CHECK(asked.saw == 2);
}

TEST_CASE(
    "etcd #11483, #9566: every question is answered, also by who does not lead or know the asker") {
    cluster c(4, three_and_a_newcomer);
    c.start_all();
    const u64 lead = c.elect(), other = c.follower();
    c.run(milliseconds(50));
    say_as(c, 4, other, core::read_ask{7});
    say_as(c, 4, lead, core::read_ask{8});
    c.run(milliseconds(5));
    CHECK(sent_by<core::read_tell>(c, other).at(0) ==
          core::read_tell{7, {}, {lead}, errc::not_leader});
    CHECK(sent_by<core::read_tell>(c, lead).at(0).status == errc::not_member);
    // Without a majority they wait, but not without end.
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({lead}, {id});
    for (u64 number = 100; number < 140; ++number) say_as(c, other, lead, core::read_ask{number});
    c.run(milliseconds(5));
    CHECK(sent_by<core::read_tell>(c, lead).size() == 1 + 8);
    CHECK(sent_by<core::read_tell>(c, lead).back().status == errc::busy);
    c.run(seconds(3));
    CHECK(sent_by<core::read_tell>(c, lead).size() == 1 + 40);
}

TEST_CASE("tikv #9239: a leader that was deposed tells no index, not even to itself") {
    three c([](node_options& each) { each.check_quorum = false; });
    c.cut_off(c.lead);
    u64 next = 0;
    REQUIRE(c.run_until([&] {
        for (u64 id = 1; id <= 3; ++id)
            next = id != c.lead && c.status(id).serving_reads ? id : next;
        return next != 0;
    }));
    set_command wish(1, 2);
    c.node(next).propose(wish);
    REQUIRE(c.run_until([&] { return wish.ok(); }));
    seeing_read asked(c, c.lead);
    asked.waits_for_leader = true;
    c.run(seconds(1));
    CHECK(asked.ends == 0);
    c.cut_off(c.lead, false);
    CHECK(ended(c, asked) == errc::ok);
    CHECK(asked.saw == 2);
}

TEST_CASE("openraft #1747: no lease answers a question while the lead is handed over") {
    three c(with_leases);
    let_lease_begin(c);
    c.at(c.lead).heard.keeps_orders = true;
    asked<leadership_transfer> handing;
    c.node(c.lead).transfer(handing);
    c.poll();
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({c.lead}, {id});
    say_as(c, c.other, c.lead, core::read_ask{1, true});
    c.run(milliseconds(50));
    CHECK(sent_by<core::read_tell>(c, c.lead).empty());
    c.crash(c.lead);
}

TEST_CASE("a read ends: by its deadline, without a leader, and with its node") {
    three c;
    c.cut_off(c.other);
    asked<any_member::read> late;
    late.deadline = c.now + milliseconds(30);
    c.node(c.other).read_anywhere(late);
    seeing_read hasty(c, c.other), patient(c, c.other);
    patient.waits_for_leader = true;
    c.run(milliseconds(35));
    CHECK(late.how.code == errc::timed_out);
    CHECK(ended(c, hasty) == errc::not_leader);
    CHECK(patient.ends == 0);
    c.cut_off(c.other, false);
    CHECK(ended(c, patient) == errc::ok);
    c.cut_off(c.other);
    seeing_read last(c, c.other);
    c.poll();
    c.node(c.other).close(c.now);
    CHECK(ended(c, last) == errc::stopped);
}

TEST_CASE("under a leader that speaks wire 1 a follower names it, and sends it no note") {
    cluster c(3);
    for (u64 id = 1; id <= 3; ++id) c.at(id).heard.speaks_1 = true;
    c.start_all();
    const u64 lead = c.elect(), other = c.follower();
    c.crash(other);
    c.at(other).heard.speaks_1 = false;
    REQUIRE(c.start(other));
    c.run(milliseconds(300));
    seeing_read asked(c, other);
    CHECK(ended(c, asked) == errc::not_leader);
    CHECK(asked.how.detail == lead);
    CHECK(to_string(asked.how).find("only protocol version 1") != std::string::npos);
    CHECK(c.status(other).leader_speaks == 1);
    CHECK(c.at(other).heard.notes.empty());
}

TEST_CASE("a read within its bound needs no message, and one beyond it is an ordinary one") {
    three c;
    const duration bound = milliseconds(400);
    seeing_read first(c, c.other, bound);
    CHECK(ended(c, first) == errc::ok);
    CHECK(first.staleness == duration{});
    // While such reads come none waits, and the leader is asked twice within a bound.
    for (int k = 0; k < 100; ++k) {
        c.run(milliseconds(10));
        seeing_read next(c, c.other, bound);
        CHECK(turns_for(c, next) == 1);
        CHECK(next.staleness <= milliseconds(220));
    }
    CHECK(sent_by<core::read_ask>(c, c.other).size() == 1 + 5);
    c.run(milliseconds(20));
    c.cut_off(c.other);
    REQUIRE(c.set(1, 2).code == errc::ok);
    c.run(milliseconds(100));
    seeing_read within(c, c.other, bound);
    CHECK(ended(c, within) == errc::ok);
    CHECK(within.saw == 1);
    CHECK(within.staleness >= milliseconds(120));
    c.run(bound);
    seeing_read beyond(c, c.other, bound);
    c.run(milliseconds(50));
    CHECK(beyond.ends == 0);
    c.cut_off(c.other, false);
    CHECK(ended(c, beyond) == errc::ok);
    CHECK(beyond.saw == 2);
}

TEST_CASE("a read within its bound does not wait behind one that waits for its index") {
    three c;
    seeing_read first(c, c.other, seconds(10));
    REQUIRE(ended(c, first) == errc::ok);
    c.at(c.lead).heard.keeps_notes = true;
    seeing_read waiting(c, c.other);
    c.run(milliseconds(5));
    core::read_tell ahead = sent_by<core::read_tell>(c, c.lead).back();
    ahead.index = ahead.index.next();
    say_as(c, c.lead, c.other, ahead);
    c.run(milliseconds(5));
    seeing_read bounded(c, c.other, seconds(10));
    CHECK(turns_for(c, bounded) == 1);
    CHECK(waiting.ends == 0);
    c.crash(c.other);
}

TEST_CASE("reads outlast a leader without a majority, and one that says that it leads no more") {
    three c([](node_options& each) { each.check_quorum = false; });
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({id}, {c.lead});
    seeing_read own(c, c.lead);
    c.run(seconds(10));
    CHECK(own.ends == 0);
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({id}, {c.lead}, false);
    CHECK(ended(c, own) == errc::ok);
    c.at(c.lead).heard.keeps_notes = true;
    seeing_read asked(c, c.other);
    const instant from = c.now;
    REQUIRE(c.run_until([&] {
        const u64 number = sent_by<core::read_ask>(c, c.other).back().number;
        say_as(c, c.lead, c.other, core::read_tell{number, {}, {9}, errc::not_leader});
        return asked.ends != 0;
    }));
    CHECK(c.now - from >= c.at(c.other).options.election_timeout_max);
    CHECK(asked.how.code == errc::not_leader);
    CHECK(asked.how.detail == 9);
}

TEST_CASE("a bound counts from when the question left, and is void after the machine slept") {
    static duration slept;
    cluster c(3);
    c.prepare = [](cluster::node_type& each) {
        each.use_clocks({.slept = []() noexcept { return suspension::reading{slept, slept}; }});
    };
    c.start_all();
    const u64 lead = c.elect(), other = c.follower();
    c.run(milliseconds(50));
    c.at(lead).heard.keeps_notes = true;
    seeing_read first(c, other, seconds(10));
    c.run(milliseconds(150));
    say_as(c, lead, other, sent_by<core::read_tell>(c, lead).at(0));
    CHECK(ended(c, first) == errc::ok);
    seeing_read second(c, other, seconds(10));
    CHECK(ended(c, second) == errc::ok);
    CHECK(second.staleness >= milliseconds(150));
    slept = slept + seconds(1);
    seeing_read third(c, other, seconds(10));
    c.run(milliseconds(20));
    CHECK(third.ends == 0);
    c.crash(other);
}

TEST_CASE("the followers of a leader whose process has ended elect another within a heartbeat") {
    for (const bool leases : {false, true}) {
        for (const bool same_process : {true, false}) {
            CAPTURE(leases);
            CAPTURE(same_process);
            three c(leases ? with_leases : nullptr);
            const u64 process = c.at(c.lead).heard.program.process + (same_process ? 0 : 2);
            const term_t term = c.status(c.lead).term;
            c.crash(c.lead);
            for (u64 id = 1; id <= 3; ++id) c.at(id).heard.ended.push_back({{c.lead}, process});
            const bool soon = c.run_until([&] { return c.leader() != 0; }, milliseconds(110));
            CHECK(soon == (!leases && same_process));
            CHECK(c.status(c.elect()).term == term.next());
        }
    }
}

TEST_CASE(
    "one follower that takes its leader for dead deposes nobody, and asks again if it is right") {
    three c;
    const term_t term = c.status(c.lead).term;
    const std::pair<node_id, u64> end{{c.lead}, c.at(c.lead).heard.program.process};
    c.hub.cut({c.lead}, {c.other});
    c.at(c.other).heard.ended.push_back(end);
    c.run(milliseconds(600));
    CHECK(c.status(c.other).elections > 0);
    CHECK(c.leader() == c.lead);
    CHECK(c.status(c.lead).term == term);
    // The other one hears of it late, and has less of the log.
    c.hub.cut({c.lead}, {c.other}, false);
    const u64 third = 6 - c.lead - c.other;
    c.hub.cut({c.lead}, {third});
    REQUIRE(c.set(1, 2).code == errc::ok);
    c.crash(c.lead);
    c.at(c.other).heard.ended.push_back(end);
    c.run(milliseconds(90));
    c.at(third).heard.ended.push_back(end);
    CHECK(c.run_until([&] { return c.leader() == c.other; }, milliseconds(200)));
}

TEST_CASE("leases that are switched on while a node runs wait for its next start") {
    three c;
    for (u64 id = 1; id <= 3; ++id) {
        c.at(id).options.lease_reads = true;
        REQUIRE(c.node(id).reconfigure(c.at(id).options));
    }
    c.run(milliseconds(300));
    c.cut_off(c.lead);
    asked<operation> plain;
    c.node(c.lead).read(plain);
    c.run(milliseconds(20));
    CHECK_FALSE(plain.done());
    c.crash(c.lead);
}
