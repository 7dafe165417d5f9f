// Tests reads at any member (ReadIndex through the leader), and the other extension messages that
// nodes exchange.

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// A read that records the value of register 1 at the moment it completes.
struct recording_read : any_member::read {
    recording_read(cluster& c, u64 id, duration bound = {})
        : read(&recording_read::end), at(&c.node(id)) {
        staleness_max = bound;
        at->read_anywhere(*this);
    }
    static void end(operation& self, error why, byte_span) noexcept {
        auto& mine = static_cast<recording_read&>(self);
        ++mine.ends;
        mine.how = why;
        const auto& values = mine.at->machine().state().values;
        mine.value_seen = values.contains(1) ? values.at(1) : 0;
    }
    cluster::node_type* at;
    int ends = 0;
    error how;
    u64 value_seen = 0;
};

errc wait_for(cluster& c, recording_read& asked) {
    REQUIRE(c.run_until([&] { return asked.ends != 0; }));
    CHECK(asked.ends == 1);
    return asked.how.code;
}

template <class Body>
std::vector<Body> messages_sent_by(cluster& c, u64 id) {
    std::vector<Body> all;
    for (const core::note_envelope& each : c.at(id).heard.notes) {
        if (const Body* body = std::get_if<Body>(&each.body)) all.push_back(*body);
    }
    return all;
}
void send_as(cluster& c, u64 from, u64 to, const core::note& body) {
    c.node(from).transport().inproc_transport::send_note({{to}, 0, body});
}

struct running_cluster : cluster {
    explicit running_cluster(void (*adjust)(node_options&) = nullptr) : cluster(3, adjust) {
        start_all();
        lead = elect();
        REQUIRE(set(1, 1).code == errc::ok);
        other = follower();
        run(milliseconds(50));
    }
    u64 lead = 0, other = 0;
};
void with_leases(node_options& each) { each.lease_reads = true; }
std::size_t polls_until_done(cluster& c, recording_read& asked) {
    std::size_t polls = 0;
    // Time stands still, so no timer can fire.
    for (; asked.ends == 0 && polls < 100; ++polls) c.poll();
    return polls;
}
// Performs a node's first read, so that later reads can use the lease. The first read always
// invalidates the lease, because the node cannot know whether its host was suspended before.
void establish_lease(running_cluster& c) {
    asked<operation> first;
    c.node(c.lead).read(first);
    c.run(milliseconds(200));
    REQUIRE(first.ok());
}

}  // namespace

TEST_CASE("a read at any member sees all acknowledged writes, and waits for no timer") {
    // scenario F106
    running_cluster c;
    for (u64 id = 1; id <= 3; ++id) {
        set_command request(1, 10 + id);
        c.node(c.lead).propose(request);
        while (!request.done()) c.poll();
        recording_read asked(c, id);
        CHECK(polls_until_done(c, asked) < 8);
        CHECK(asked.how.code == errc::ok);
        CHECK(asked.value_seen == 10 + id);
        CHECK(asked.staleness == duration{});
    }
    CHECK(c.status(c.other).leader_speaks == 2);
    CHECK(c.status(c.lead).peers[0].speaks == 2);
}

TEST_CASE(
    "a leader with a lease answers without a quorum, and sends its commit index after the reply") {
    running_cluster c(with_leases);
    establish_lease(c);
    set_command request(1, 2);
    c.node(c.lead).propose(request);
    while (!request.done()) c.poll();
    c.cut_off(6 - c.lead - c.other);
    const u64 before = c.at(c.other).heard.sent;
    recording_read asked(c, c.other);
    CHECK(polls_until_done(c, asked) <= 3);
    CHECK(asked.value_seen == 2);
    CHECK(c.at(c.other).heard.sent <= before + 1);
}

TEST_CASE("a leader uses leases only if they were enabled when it started") {
    for (const bool from_start : {true, false}) {
        CAPTURE(from_start);
        running_cluster c(with_leases);
        // Only the next leader starts without leases, so the followers' promises would count.
        c.crash(c.other);
        c.at(c.other).options.lease_reads = from_start;
        REQUIRE(c.start(c.other));
        c.run(seconds(3));
        asked<leadership_transfer> transfer;
        transfer.to = {c.other};
        c.node(c.lead).transfer(transfer);
        REQUIRE(c.run_until([&] { return transfer.ok(); }));
        std::swap(c.lead, c.other);
        c.run(seconds(3));
        node_options next = c.at(c.lead).options;
        next.lease_reads = true;
        REQUIRE(c.node(c.lead).reconfigure(next));
        establish_lease(c);
        c.cut_off(c.lead);
        asked<operation> alone;
        c.node(c.lead).read(alone);
        c.run(milliseconds(5));
        CHECK(alone.ok() == from_start);
        c.crash(c.lead);
    }
}

TEST_CASE("one ReadIndex request covers all earlier reads") {
    // raft-rs #427: the follower sends its request to the leader, not to a quorum.
    running_cluster c;
    c.at(c.lead).heard.drops_extension_messages = true;
    std::vector<std::unique_ptr<recording_read>> reads;
    for (int turn = 0; turn < 5; ++turn) {
        for (int k = 0; k < 10; ++k) reads.push_back(std::make_unique<recording_read>(c, c.other));
        c.run(milliseconds(3));
    }
    CHECK(messages_sent_by<core::read_ask>(c, c.other).size() == 5);
    const auto answers = messages_sent_by<core::read_tell>(c, c.lead);
    REQUIRE(answers.size() == 5);
    const auto served = [&] {
        c.run(milliseconds(3));
        return std::count_if(reads.begin(), reads.end(),
                             [](const auto& each) { return each->ends != 0; });
    };
    send_as(c, c.lead, c.other, answers[0]);
    CHECK(served() == 10);
    send_as(c, c.lead, c.other, answers[0]);
    CHECK(served() == 10);
    send_as(c, c.lead, c.other, messages_sent_by<core::read_tell>(c, c.lead).back());
    CHECK(served() == 50);
}

TEST_CASE("a follower sends no more unanswered ReadIndex requests than a leader accepts") {
    running_cluster c;
    c.at(c.lead).heard.drops_extension_messages = true;
    std::vector<std::unique_ptr<recording_read>> reads;
    for (int turn = 0; turn < 150; ++turn) {
        reads.push_back(std::make_unique<recording_read>(c, c.other));
        c.run(milliseconds(1));
    }
    CHECK(messages_sent_by<core::read_ask>(c, c.other).size() <= 32);
    send_as(c, c.lead, c.other, messages_sent_by<core::read_tell>(c, c.lead).back());
    c.at(c.lead).heard.drops_extension_messages = false;
    CHECK(c.run_until([&] { return reads.back()->ends != 0; }));
}

TEST_CASE(
    "etcd #20418: a retried ReadIndex request has a new number, and a late reply confirms no later "
    "read") {
    running_cluster c;
    c.at(c.lead).heard.drops_extension_messages = true;
    recording_read early(c, c.other);
    c.run(milliseconds(250));
    const auto requests = messages_sent_by<core::read_ask>(c, c.other);
    REQUIRE(requests.size() == 2);
    CHECK(requests[0].number != requests[1].number);
    const core::read_tell late = messages_sent_by<core::read_tell>(c, c.lead)[0];
    recording_read later(c, c.other);
    c.poll();
    send_as(c, c.lead, c.other, late);
    CHECK(wait_for(c, early) == errc::ok);
    c.run(milliseconds(20));
    CHECK(later.ends == 0);
    c.at(c.lead).heard.drops_extension_messages = false;
    CHECK(wait_for(c, later) == errc::ok);
}

TEST_CASE("a ReadIndex reply from before a restart does not confirm a read after it") {
    running_cluster c;
    c.at(c.lead).heard.drops_extension_messages = true;
    {
        recording_read first(c, c.other);
        c.run(milliseconds(5));
        c.crash(c.other);
    }
    const core::read_tell old = messages_sent_by<core::read_tell>(c, c.lead).at(0);
    ++c.at(c.other).options.seed;
    REQUIRE(c.start(c.other));
    c.run(milliseconds(300));
    recording_read second(c, c.other);
    c.poll();
    send_as(c, c.lead, c.other, old);
    c.run(milliseconds(20));
    CHECK(second.ends == 0);
    c.node(c.other).cancel(second);
    CHECK(wait_for(c, second) == errc::cancelled);
}

TEST_CASE("scylla #10578: a ReadIndex reply does not advance the follower's commit index") {
    running_cluster c;
    c.at(c.lead).heard.drops_extension_messages = true;
    recording_read asked(c, c.other);
    c.run(milliseconds(5));
    const index_t commit = c.status(c.other).commit;
    core::read_tell ahead = messages_sent_by<core::read_tell>(c, c.lead).at(0);
    ahead.index = commit.next();
    send_as(c, c.lead, c.other, ahead);
    c.run(milliseconds(300));
    CHECK(c.status(c.other).commit == commit);
    CHECK(asked.ends == 0);
    REQUIRE(c.set(1, 2).code == errc::ok);
    CHECK(wait_for(c, asked) == errc::ok);
    CHECK(asked.value_seen == 2);
}

TEST_CASE(
    "etcd #11483, #9566: every ReadIndex request is answered, even at a follower or from a "
    "non-member") {
    cluster c(4, three_voters_and_joiner);
    c.start_all();
    const u64 lead = c.elect(), other = c.follower();
    c.run(milliseconds(50));
    send_as(c, 4, other, core::read_ask{7});
    send_as(c, 4, lead, core::read_ask{8});
    c.run(milliseconds(5));
    CHECK(messages_sent_by<core::read_tell>(c, other).at(0) ==
          core::read_tell{7, {}, {lead}, errc::not_leader});
    CHECK(messages_sent_by<core::read_tell>(c, lead).at(0).status == errc::not_member);
    // Without a quorum the requests wait, but both their number and their waiting time are limited.
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({lead}, {id});
    for (u64 number = 100; number < 140; ++number) send_as(c, other, lead, core::read_ask{number});
    c.run(milliseconds(5));
    CHECK(messages_sent_by<core::read_tell>(c, lead).size() == 1 + 8);
    CHECK(messages_sent_by<core::read_tell>(c, lead).back().status == errc::busy);
    c.run(seconds(3));
    CHECK(messages_sent_by<core::read_tell>(c, lead).size() == 1 + 40);
}

TEST_CASE("tikv #9239: a deposed leader does not confirm its own reads") {
    running_cluster c([](node_options& each) { each.check_quorum = false; });
    c.cut_off(c.lead);
    u64 next = 0;
    REQUIRE(c.run_until([&] {
        for (u64 id = 1; id <= 3; ++id)
            next = id != c.lead && c.status(id).serving_reads ? id : next;
        return next != 0;
    }));
    set_command request(1, 2);
    c.node(next).propose(request);
    REQUIRE(c.run_until([&] { return request.ok(); }));
    recording_read asked(c, c.lead);
    asked.waits_for_leader = true;
    c.run(seconds(1));
    CHECK(asked.ends == 0);
    c.cut_off(c.lead, false);
    CHECK(wait_for(c, asked) == errc::ok);
    CHECK(asked.value_seen == 2);
}

TEST_CASE("openraft #1747: a leader does not use its lease during a leadership transfer") {
    running_cluster c(with_leases);
    establish_lease(c);
    c.at(c.lead).heard.drops_timeout_now = true;
    asked<leadership_transfer> transfer;
    c.node(c.lead).transfer(transfer);
    c.poll();
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({c.lead}, {id});
    send_as(c, c.other, c.lead, core::read_ask{1, true});
    c.run(milliseconds(50));
    CHECK(messages_sent_by<core::read_tell>(c, c.lead).empty());
    c.crash(c.lead);
}

TEST_CASE("a read fails at its deadline, when there is no leader, and when its node closes") {
    running_cluster c;
    c.cut_off(c.other);
    asked<any_member::read> late;
    late.deadline = c.now + milliseconds(30);
    c.node(c.other).read_anywhere(late);
    recording_read immediate(c, c.other), patient(c, c.other);
    patient.waits_for_leader = true;
    c.run(milliseconds(35));
    CHECK(late.how.code == errc::timed_out);
    CHECK(wait_for(c, immediate) == errc::not_leader);
    CHECK(patient.ends == 0);
    c.cut_off(c.other, false);
    CHECK(wait_for(c, patient) == errc::ok);
    c.cut_off(c.other);
    recording_read last(c, c.other);
    c.poll();
    c.node(c.other).close(c.now);
    CHECK(wait_for(c, last) == errc::stopped);
}

TEST_CASE(
    "if the leader supports only protocol version 1, a follower redirects reads and sends no "
    "extension message") {
    cluster c(3);
    for (u64 id = 1; id <= 3; ++id) c.at(id).heard.announces_version_1 = true;
    c.start_all();
    const u64 lead = c.elect(), other = c.follower();
    c.crash(other);
    c.at(other).heard.announces_version_1 = false;
    REQUIRE(c.start(other));
    c.run(milliseconds(300));
    recording_read asked(c, other);
    CHECK(wait_for(c, asked) == errc::not_leader);
    CHECK(asked.how.detail == lead);
    CHECK(to_string(asked.how).find("only protocol version 1") != std::string::npos);
    CHECK(c.status(other).leader_speaks == 1);
    CHECK(c.at(other).heard.notes.empty());
}

TEST_CASE("a read within its staleness bound needs no message, and any other read uses ReadIndex") {
    running_cluster c;
    const duration bound = milliseconds(400);
    recording_read first(c, c.other, bound);
    CHECK(wait_for(c, first) == errc::ok);
    CHECK(first.staleness == duration{});
    // While reads with a staleness bound keep arriving, none of them waits. The follower sends two
    // ReadIndex requests in each period of that length.
    for (int k = 0; k < 100; ++k) {
        c.run(milliseconds(10));
        recording_read next(c, c.other, bound);
        CHECK(polls_until_done(c, next) == 1);
        CHECK(next.staleness <= milliseconds(220));
    }
    CHECK(messages_sent_by<core::read_ask>(c, c.other).size() == 1 + 5);
    c.run(milliseconds(20));
    c.cut_off(c.other);
    REQUIRE(c.set(1, 2).code == errc::ok);
    c.run(milliseconds(100));
    recording_read within(c, c.other, bound);
    CHECK(wait_for(c, within) == errc::ok);
    CHECK(within.value_seen == 1);
    CHECK(within.staleness >= milliseconds(120));
    c.run(bound);
    recording_read beyond(c, c.other, bound);
    c.run(milliseconds(50));
    CHECK(beyond.ends == 0);
    c.cut_off(c.other, false);
    CHECK(wait_for(c, beyond) == errc::ok);
    CHECK(beyond.value_seen == 2);
}

TEST_CASE(
    "a read within its staleness bound does not queue behind a read that waits for its index") {
    running_cluster c;
    recording_read first(c, c.other, seconds(10));
    REQUIRE(wait_for(c, first) == errc::ok);
    c.at(c.lead).heard.drops_extension_messages = true;
    recording_read waiting(c, c.other);
    c.run(milliseconds(5));
    core::read_tell ahead = messages_sent_by<core::read_tell>(c, c.lead).back();
    ahead.index = ahead.index.next();
    send_as(c, c.lead, c.other, ahead);
    c.run(milliseconds(5));
    recording_read bounded(c, c.other, seconds(10));
    CHECK(polls_until_done(c, bounded) == 1);
    CHECK(waiting.ends == 0);
    c.crash(c.other);
}

TEST_CASE(
    "a read waits while the leader lacks a quorum, and retries for an election timeout after "
    "not_leader") {
    running_cluster c([](node_options& each) { each.check_quorum = false; });
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({id}, {c.lead});
    recording_read own(c, c.lead);
    c.run(seconds(10));
    CHECK(own.ends == 0);
    for (u64 id = 1; id <= 3; ++id) c.hub.cut({id}, {c.lead}, false);
    CHECK(wait_for(c, own) == errc::ok);
    c.at(c.lead).heard.drops_extension_messages = true;
    recording_read asked(c, c.other);
    const instant from = c.now;
    REQUIRE(c.run_until([&] {
        const u64 number = messages_sent_by<core::read_ask>(c, c.other).back().number;
        send_as(c, c.lead, c.other, core::read_tell{number, {}, {9}, errc::not_leader});
        return asked.ends != 0;
    }));
    CHECK(c.now - from >= c.at(c.other).options.election_timeout_max);
    CHECK(asked.how.code == errc::not_leader);
    CHECK(asked.how.detail == 9);
}

TEST_CASE(
    "staleness counts from when the request was sent, and is unknown after the host was "
    "suspended") {
    static duration slept;
    cluster c(3);
    c.prepare = [](cluster::node_type& each) {
        each.use_clocks({.slept = []() noexcept { return suspension::reading{slept, slept}; }});
    };
    c.start_all();
    const u64 lead = c.elect(), other = c.follower();
    c.run(milliseconds(50));
    c.at(lead).heard.drops_extension_messages = true;
    recording_read first(c, other, seconds(10));
    c.run(milliseconds(150));
    send_as(c, lead, other, messages_sent_by<core::read_tell>(c, lead).at(0));
    CHECK(wait_for(c, first) == errc::ok);
    recording_read second(c, other, seconds(10));
    CHECK(wait_for(c, second) == errc::ok);
    CHECK(second.staleness >= milliseconds(150));
    slept = slept + seconds(1);
    recording_read third(c, other, seconds(10));
    c.run(milliseconds(20));
    CHECK(third.ends == 0);
    c.crash(other);
}

TEST_CASE("followers elect a new leader within a heartbeat after the leader's process exits") {
    for (const bool leases : {false, true}) {
        for (const bool same_process : {true, false}) {
            CAPTURE(leases);
            CAPTURE(same_process);
            running_cluster c(leases ? with_leases : nullptr);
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
    "a follower that suspects its leader does not depose it, and campaigns again if it was right") {
    running_cluster c;
    const term_t term = c.status(c.lead).term;
    const std::pair<node_id, u64> end{{c.lead}, c.at(c.lead).heard.program.process};
    c.hub.cut({c.lead}, {c.other});
    c.at(c.other).heard.ended.push_back(end);
    c.run(milliseconds(600));
    CHECK(c.status(c.other).elections > 0);
    CHECK(c.leader() == c.lead);
    CHECK(c.status(c.lead).term == term);
    // The other follower learns later that the leader's process has exited, and has a shorter log.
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

TEST_CASE("enabling leases on all running nodes has no effect before they restart") {
    running_cluster c;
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
