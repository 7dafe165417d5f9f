// Tests of a core (node 1 of three voters) that shares a host with other Raft groups.

#include <doctest/doctest.h>

#include <set>

#include <support/lone_core.hpp>

namespace hosted_core_tests {

using namespace lone_tests;
using kind = core::heartbeat_state::kind;

struct host_memory {
    core::shared_blocks blocks;
};

core::options with_leases() {
    core::options options;
    options.lease_reads = true;
    return options;
}

// The core with its host, and peers that acknowledge everything.
struct group : host_memory, lone {
    instant now;
    std::set<u64> reached{2, 3}, answering{2, 3};
    bool may_idle = true;
    core::heartbeat_state state;
    u32 polls = 0;
    std::size_t answered = 0;

    explicit group(const core::options& options = {}, core::shared_block_limits limits = {},
                   core::recovered found = joined(3))
        : host_memory{core::shared_blocks(limits)}, lone(std::move(found), options, 0, &blocks) {
        node.advance(now);
    }

    void poll() {
        ++polls;
        node.advance(now);
        turn();
        node.applied(handed);
        state = node.update_idle(may_idle, [&](node_id id) { return reached.contains(id.value); });
        node.release_memory();
    }
    void answer_appends() {
        for (; answered < sent.size(); ++answered) {
            const envelope mail = sent[answered];
            const auto* append = std::get_if<append_request>(&mail.body);
            if (append == nullptr || !answering.contains(mail.peer.value)) continue;
            append_reply reply;
            reply.term = append->term;
            reply.match = {append->previous.index.value + append->entries.count};
            reply.read_round = append->read_round;
            node.date(now);
            hear(mail.peer.value, reply);
            poll();
        }
    }
    void run_for(duration time) {
        for (const instant end = now + time; now < end;) {
            now = now + milliseconds(5);
            if (node.has_effects() || now >= node.deadline()) {
                for (const u64 id : answering) {
                    if (is_idle()) node.heard({{id}, node.term(), now - milliseconds(50)});
                }
                poll();
            }
            answer_appends();
        }
    }
    void elect() {
        now = node.deadline();
        win_with_one_vote(*this);
        run_for(milliseconds(50));
    }
    void elect_and_idle() {
        elect();
        run_for(seconds(2));
        REQUIRE(is_idle());
        forget_messages();
    }
    void follow_node_2() {
        now = now + milliseconds(500);
        node.date(now);
        hear(2, append_of(1, {}, {}, 0));
        poll();
        REQUIRE(node.leader() == node_id{2});
    }
    bool grants_prevote_at(instant at) {
        node.date(at);
        vote_request request;
        request.term = node.term().next();
        request.last = {{9}, node.term()};
        request.pre = true;
        hear(3, request);
        return last_sent<vote_reply>().value().granted;
    }
    void propose() { REQUIRE(node.propose(entry_kind::command, byte_span{})); }

    bool is_idle() const { return state.role == kind::idle_leader; }
    void forget_messages() {
        sent.clear();
        answered = polls = 0;
    }
    u32 messages_to(u64 id) const {
        u32 count = 0;
        for (const envelope& each : sent) count += each.peer == node_id{id};
        return count;
    }
    u32 entries_to(u64 id) const {
        u32 count = 0;
        for (const envelope& each : sent) {
            const auto* append = std::get_if<append_request>(&each.body);
            if (append != nullptr && each.peer == node_id{id}) count += append->entries.count;
        }
        return count;
    }
};

TEST_CASE("an idle leader sends nothing, wakes once per election timeout and keeps its term") {
    for (const core::options& options : {core::options{}, with_leases()}) {
        group leader(options);
        leader.elect();
        leader.run_for(milliseconds(900));
        CHECK_FALSE(leader.is_idle());
        leader.run_for(milliseconds(200));
        CHECK(leader.state == core::heartbeat_state{kind::idle_leader, {1}, {1}, {1}});
        leader.forget_messages();
        leader.run_for(seconds(20));
        CHECK(leader.is_idle());
        CHECK(leader.sent.empty());
        CHECK(leader.polls == 20);
        CHECK(leader.node.status().peers[0].active);
    }
}

TEST_CASE("a command or a read keeps a leader from being idle for an election timeout") {
    group leader;
    leader.elect_and_idle();
    leader.run_for(milliseconds(700));
    SUBCASE("command") { leader.propose(); }
    SUBCASE("read") { REQUIRE(leader.node.read({1}, false)); }
    SUBCASE("rejected batch") { leader.node.heard({{2}, {1}, leader.now, false}); }
    leader.poll();
    leader.run_for(milliseconds(950));
    CHECK_FALSE(leader.is_idle());
    CHECK(leader.messages_to(2) >= 10);
    leader.run_for(milliseconds(200));
    CHECK(leader.is_idle());
}

TEST_CASE("a leader is idle again as soon as its followers know that a clock entry is committed") {
    group leader;
    leader.elect_and_idle();
    REQUIRE(leader.node.propose(entry_kind::barrier, byte_span{}));
    leader.poll();
    leader.poll();
    CHECK_FALSE(leader.is_idle());
    leader.answer_appends();
    REQUIRE(leader.node.applied() == index_t{2});
    CHECK_FALSE(leader.is_idle());
    leader.run_for(milliseconds(20));
    CHECK(leader.is_idle());
    CHECK(leader.last_sent<append_request>().value().commit == index_t{2});
}

TEST_CASE("a leader that stops being idle sends a heartbeat at once") {
    group leader;
    leader.elect_and_idle();
    leader.may_idle = false;
    leader.poll();
    CHECK(leader.node.deadline() <= leader.now);
    leader.poll();
    CHECK(leader.messages_to(2) == 1);
}

TEST_CASE("a leader is not idle while work is pending") {
    group leader;
    leader.elect();
    SUBCASE("a reachable follower lacks an entry") {
        leader.answering = {2};
        leader.propose();
    }
    SUBCASE("CheckQuorum is off") {
        core::options options;
        options.check_quorum = false;
        REQUIRE(leader.node.reconfigure(options));
    }
    SUBCASE("leadership is being transferred") {
        leader.run_for(seconds(2));
        leader.now = leader.now + milliseconds(1);
        REQUIRE(leader.node.transfer_to({2}));
        leader.poll();
        CHECK_FALSE(leader.is_idle());
        return;
    }
    leader.run_for(seconds(3));
    CHECK(leader.node.leads());
    CHECK_FALSE(leader.is_idle());
}

TEST_CASE("a leader becomes idle although a peer is down, and looks for it once per timeout") {
    group leader;
    leader.reached = leader.answering = {2};
    leader.elect_and_idle();
    leader.run_for(seconds(10));
    CHECK(leader.messages_to(2) == 0);
    CHECK(leader.messages_to(3) == 10);
    CHECK(leader.polls == 10);
    CHECK(leader.loads.empty());

    leader.reached = {2, 3};
    leader.poll();
    CHECK_FALSE(leader.is_idle());
    leader.poll();
    CHECK(leader.loads.size() == 1);
}

TEST_CASE("an idle leader steps down unless a quorum accepts its batches in its term") {
    group leader;
    leader.elect_and_idle();
    leader.answering.clear();
    term_t term = leader.node.term();
    bool accepted = true;
    SUBCASE("another term") { term = term.next(); }
    SUBCASE("rejected") { accepted = false; }
    for (int tick = 0; tick < 21; ++tick) {
        leader.node.heard({{2}, term, leader.now, accepted});
        leader.run_for(milliseconds(100));
    }
    CHECK_FALSE(leader.node.leads());
    CHECK(leader.state.role == kind::none);
}

TEST_CASE("a delayed reply to a batch does not make a follower look silent") {
    group leader;
    leader.elect_and_idle();
    leader.node.heard({{2}, {1}, leader.now});
    leader.node.heard({{2}, {1}, leader.now - seconds(5)});
    CHECK(leader.node.status().peers[0].active);
}

TEST_CASE("replies to batches confirm no read and extend no lease") {
    group leader(with_leases());
    leader.elect_and_idle();
    leader.run_for(seconds(3));
    leader.node.date(leader.now);
    REQUIRE(leader.node.read({1}, true));
    leader.turn();
    for (const u64 id : {2U, 3U}) leader.node.heard({{id}, {1}, leader.now});
    leader.turn();
    CHECK(leader.reads_ready == 0);
    leader.answer_appends();
    CHECK(leader.reads_ready == 1);
}

TEST_CASE("replies to batches commit no entry") {
    group leader;
    leader.elect_and_idle();
    leader.propose();
    leader.turn();
    for (const u64 id : {2U, 3U}) leader.node.heard({{id}, {1}, leader.now});
    leader.turn();
    CHECK(leader.node.commit() == index_t{1});
    CHECK(leader.node.status().peers[0].match == index_t{1});
}

TEST_CASE("batches postpone a follower's election, and it campaigns when they stop") {
    group follower;
    follower.follow_node_2();
    CHECK(follower.state == core::heartbeat_state{kind::follower, {2}, {1}, {}});
    follower.forget_messages();
    for (const instant end = follower.now + seconds(30); follower.now < end;) {
        follower.now = follower.node.deadline();
        CHECK(follower.node.heard({{2}, {1}, follower.now - milliseconds(100)}));
        follower.poll();
    }
    CHECK(follower.sent.empty());
    CHECK(follower.polls <= 34);
    CHECK_FALSE(follower.grants_prevote_at(follower.now));

    follower.run_for(seconds(2));
    CHECK(follower.node.status().role == role_kind::pre_candidate);
    CHECK(follower.state.role == kind::none);
}

TEST_CASE("a delayed batch shortens neither a follower's promise nor its election timeout") {
    group follower;
    follower.follow_node_2();
    const instant deadline = follower.node.deadline();
    follower.node.heard({{2}, {1}, follower.now - milliseconds(400)});
    CHECK(follower.node.deadline() == deadline);
    CHECK_FALSE(follower.grants_prevote_at(follower.now + milliseconds(999)));
    CHECK(follower.grants_prevote_at(follower.now + seconds(1)));
}

TEST_CASE("a follower ignores a batch unless its current leader sent it") {
    group follower;
    follower.follow_node_2();
    core::peer_heard batch{{2}, {1}, follower.now + milliseconds(900)};
    SUBCASE("another term") { batch.term = {2}; }
    SUBCASE("another sender") { batch.peer = {3}; }
    SUBCASE("the leader has crashed") { follower.node.peer_crashed({2}); }
    const instant deadline = follower.node.deadline();
    CHECK_FALSE(follower.node.heard(batch));
    CHECK(follower.node.deadline() == deadline);
    CHECK(follower.grants_prevote_at(follower.now + seconds(1)));
}

TEST_CASE("the host may not answer for a follower that could not reply itself") {
    const auto role_of = [](group& follower) {
        return follower.node.update_idle(true, [](node_id) { return true; }).role;
    };
    group unsynced;
    unsynced.node.receive({{2}, 0, append_of(1, {}, {}, 0)});
    CHECK(role_of(unsynced) == kind::none);
    unsynced.turn();
    CHECK(role_of(unsynced) == kind::follower);
    unsynced.node.stop({});
    CHECK(role_of(unsynced) == kind::none);

    core::recovered empty_disk = joined(3);
    empty_disk.peers.joined = false;
    group wiped({}, {}, std::move(empty_disk));
    wiped.follow_node_2();
    CHECK(role_of(wiped) == kind::none);
}

TEST_CASE("when two PreVotes cross, only one hosted node starts an election") {
    const auto role_after_prevote = [](u64 self, u64 from, log_id last) {
        core::shared_blocks blocks;
        core::consensus node({1, 0, {self}, 1}, {}, joined(3), 1, &blocks);
        node.advance({});
        node.advance(node.deadline());
        REQUIRE(node.status().role == role_kind::pre_candidate);
        vote_request request;
        request.term = node.term().next();
        request.last = last;
        request.pre = true;
        node.receive({{from}, 0, request});
        return node.status().role;
    };
    CHECK(role_after_prevote(2, 1, {}) == role_kind::follower);
    CHECK(role_after_prevote(2, 3, {}) == role_kind::pre_candidate);
    CHECK(role_after_prevote(2, 3, {{1}, {1}}) == role_kind::follower);
}

TEST_CASE("a hosted founder backs off while a voter is missing, until a peer connects") {
    core::recovered empty_disk = joined(3);
    empty_disk.peers.joined = false;
    group founder({}, {}, std::move(empty_disk));
    founder.run_for(seconds(3));
    founder.forget_messages();
    founder.run_for(seconds(10));
    CHECK(founder.messages_to(2) == 10);
    founder.node.date(founder.now);
    founder.node.peer_changed({2}, true);
    CHECK(founder.node.deadline() <= founder.now);
}

TEST_CASE("a hosted node that waits to be added wakes only for its election timer") {
    group joiner({}, {}, {});
    joiner.run_for(seconds(20));
    CHECK(joiner.polls <= 21);
}

TEST_CASE("a congested peer receives heartbeats but no entries") {
    group leader;
    leader.node.congested({{3}, false});
    leader.elect();
    leader.node.congested({{3}, true});
    leader.forget_messages();
    leader.propose();
    leader.run_for(milliseconds(500));
    CHECK(leader.node.commit() == index_t{2});
    CHECK(leader.entries_to(3) == 0);
    CHECK(leader.messages_to(3) >= 4);
    leader.node.congested({{3}, false});
    leader.turn();
    CHECK(leader.entries_to(3) == 1);
}

TEST_CASE("entries that were read for a peer are discarded if it has become congested") {
    group leader;
    leader.reached = leader.answering = {2};
    leader.elect_and_idle();
    leader.reached = {2, 3};
    leader.poll();
    leader.poll();
    REQUIRE(leader.loads.size() == 1);
    const run entries[] = {entries_of(leader.pool, 1, 1, 1)};
    leader.node.congested({{3}, true});
    leader.node.loaded(leader.loads.back().id, {}, entries);
    leader.turn();
    CHECK(leader.entries_to(3) == 0);
    CHECK(leader.loads.size() == 1);

    leader.node.congested({{3}, false});
    leader.turn();
    REQUIRE(leader.loads.size() == 2);
    leader.node.loaded(leader.loads.back().id, {}, entries);
    leader.turn();
    CHECK(leader.entries_to(3) == 1);
}

TEST_CASE("a hosted leader keeps an entry in memory until it is applied and sent") {
    group leader;
    leader.elect();
    CHECK(leader.blocks.bytes() == 0);
    leader.node.congested({{3}, true});
    leader.propose();
    leader.poll();
    CHECK(leader.blocks.bytes() == block_bytes);
    leader.run_for(milliseconds(200));
    REQUIRE(leader.node.applied() == index_t{2});
    CHECK(leader.blocks.bytes() == block_bytes);
    SUBCASE("the peer receives it") { leader.node.congested({{3}, false}); }
    SUBCASE("the peer falls silent") { leader.answering = {2}; }
    leader.run_for(milliseconds(1200));
    CHECK(leader.blocks.bytes() == 0);
    CHECK(leader.node.status().tail_bytes == 0);
    CHECK(leader.loads.empty());
}

TEST_CASE("above the resident limit, a leader evicts applied entries that a slow peer lacks") {
    group leader({}, {.resident_bytes = 0});
    leader.elect();
    leader.node.congested({{3}, true});
    leader.propose();
    leader.poll();
    CHECK(leader.blocks.bytes() == block_bytes);
    leader.answer_appends();
    CHECK(leader.blocks.bytes() == 0);
}

TEST_CASE("above the memory limit, a leader accepts a command only if everything is applied") {
    group leader({}, {.resident_bytes = 0, .bytes_max = 0});
    leader.elect();
    const run other_group = entries_of(leader.pool, 1, 1, 1);
    leader.blocks.count(*other_group.view().owner);
    leader.propose();
    CHECK(leader.node.propose(entry_kind::command, byte_span{}).why().code == errc::busy);
    leader.run_for(milliseconds(20));
    leader.propose();
}

TEST_CASE("above the memory limit, a follower drops entries while its state machine lags") {
    group follower({}, {.resident_bytes = 0, .bytes_max = 0});
    const run first = entries_of(follower.pool, 1, 1, 1);
    const run second = entries_of(follower.pool, 2, 2, 1);
    follower.hear(2, append_of(1, {}, first.view(), 1));
    follower.hear(2, append_of(1, {{1}, {1}}, second.view(), 1));
    CHECK(follower.node.status().last == index_t{1});
    follower.poll();
    follower.hear(2, append_of(1, {{1}, {1}}, second.view(), 1));
    CHECK(follower.node.status().last == index_t{2});
}

TEST_CASE("a hosted follower stops counting a block when it truncates the entries or stops") {
    group follower;
    const run old_term = entries_of(follower.pool, 1, 2, 1);
    const run new_term = entries_of(follower.pool, 1, 1, 2);
    follower.hear(2, append_of(1, {}, old_term.view(), 0));
    follower.hear(3, append_of(2, {}, new_term.view(), 0));
    follower.poll();
    REQUIRE(follower.node.status().last_term == term_t{2});
    CHECK(follower.blocks.bytes() == block_bytes);
    follower.node.stop({});
    CHECK(follower.blocks.bytes() == 0);
}

TEST_CASE("another group's small writes count as ahead of a heartbeat only once they commit") {
    group leader;
    leader.may_idle = false;
    leader.elect();
    leader.run_for(milliseconds(20));
    using traffic = core::shared_blocks::traffic;
    const traffic queued{.uncommitted = 100'000};
    leader.blocks.recount({}, queued);
    leader.answering = {};
    const u64 round = leader.node.request_round();
    leader.run_for(core::options{}.heartbeat_interval * 2);
    REQUIRE(leader.node.awaits_round(round));
    CHECK(leader.node.bytes_ahead_of_heartbeat(false) == 0);

    traffic moving{.uncommitted = 70'000};
    moving.committed = 30'000;
    leader.blocks.recount(queued, moving);
    CHECK(leader.node.bytes_ahead_of_heartbeat(false) == moving.committed);
    CHECK(leader.node.bytes_ahead_of_heartbeat(true) == 0);

    // Writes that were proposed after the heartbeat cannot have delayed it.
    leader.blocks.recount(moving, {.committed = 500'000});
    CHECK(leader.node.bytes_ahead_of_heartbeat(false) == queued.uncommitted);
}

}  // namespace hosted_core_tests
