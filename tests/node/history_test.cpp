// Tests that clusters with equal ids stay apart, and that a disturbed first start completes.

#include <doctest/doctest.h>

#include <string>

#include <raftkit/base/error_text.hpp>

#include <node/support/site.hpp>

using namespace node_tests;

TEST_CASE("all members share one history id, which survives membership changes and restarts") {
    site one(100), other(200);
    one.found(1);
    other.found(1);
    const u64 history = one.status(1).history;
    CHECK(one.status(1).cluster == other.status(1).cluster);
    CHECK(history != other.status(1).history);
    CHECK(one.status(4).history == 0);
    SUBCASE("in a new cluster") {}
    SUBCASE("in an upgraded cluster") {
        for (u64 id = 1; id <= 3; ++id) one.discard_history(id);
        one.found(2);
        CHECK(one.at(1).disk.peers.find(detail::history_key) == 0);  // The disk may be full.
    }
    one.add_voter(4);
    one.found(3);
    for (u64 id = 1; id <= 4; ++id) CHECK(one.status(id).history == history);
}

TEST_CASE("a leftover directory of an earlier cluster is rejected, and neither side changes") {
    site trial(100), rebuilt(200);
    trial.found(1);
    trial.add_voter(4);
    REQUIRE(!trial.assign(4, member_role::none));
    SUBCASE("with a history id") {}
    SUBCASE("without a history id") { trial.discard_history(4); }
    rebuilt.found(2);
    rebuilt.set_many(50);
    rebuilt.take_disk(trial, 4);
    const node_status before = rebuilt.status(4);
    const u64 leader = rebuilt.leader();
    REQUIRE(!rebuilt.assign(4, member_role::learner));
    CHECK(rebuilt.assign(4, member_role::voter).code == errc::busy);
    CHECK(rebuilt.status(4).last == before.last);
    CHECK(rebuilt.status(4).term == before.term);
    CHECK(!rebuilt.status(4).ready());
    CHECK(rebuilt.status(leader).foreign_peer == node_id{4});
    for (const u64 id : {leader, u64{4}}) {
        CHECK(rebuilt.has_reported(id, before.history));
        CHECK(rebuilt.has_reported(id, rebuilt.status(leader).history));
    }

    rebuilt.wipe(4);
    rebuilt.run(seconds(31));
    CHECK(!rebuilt.assign(4, member_role::voter));
    CHECK(rebuilt.values(4) == rebuilt.values(leader));
    CHECK(!rebuilt.status(leader).foreign_peer);
}

TEST_CASE("a member that was downgraded, or removed, is accepted again with its directory") {
    site one(100);
    one.found(1);
    one.add_voter(4);
    one.discard_history(4);
    REQUIRE(!one.assign(4, member_role::none));
    REQUIRE(one.start(4));
    CHECK(one.status(4).history != one.status(1).history);
    one.add_voter(4);
    CHECK(one.status(4).history == one.status(1).history);
}

TEST_CASE("an empty directory stores no entry before its history id is durable") {
    site one(100);
    one.found(1);
    one.at(4).disk.late = true;
    REQUIRE(!one.assign(4, member_role::learner));
    CHECK(one.status(4).history == one.status(1).history);
    CHECK(!one.status(4).last);
    CHECK(one.node(one.leader()).members()->find({4})->incarnation == 0);
}

TEST_CASE("a trusted founder stores no entry before the leader's history id is durable") {
    site one(100);
    one.found_without(3);
    SUBCASE("at their first contact") {}
    SUBCASE("if it has registered the leader's directory before a restart") {
        one.crash(3);
        auto& known = one.at(3).disk.peers.incarnations;
        known.emplace(known.begin(), node_id{one.leader()}, one.status(one.leader()).incarnation);
        REQUIRE(one.start(3));
    }
    REQUIRE(one.status(3).history != one.status(1).history);
    one.at(3).disk.late = true;
    one.cut_off(3, false);
    one.run(seconds(2));
    CHECK(one.status(3).history == one.status(1).history);
    CHECK(!one.status(3).last);
}

TEST_CASE("the cofounder of a trusted founder stores no entry under another history id") {
    site one(100);
    one.at(1).options.first_start = start_rule::trusted;
    one.at(2).options.priority = 0;
    one.start_all();
    REQUIRE(one.run_until([&] { return one.status(2).joined && one.status(3).joined; }));
    one.cut_off(3);
    REQUIRE(one.elect() == 1);
    REQUIRE(one.start(3));
    REQUIRE(one.status(3).history != one.status(1).history);
    one.at(3).heard.carry_message = [&](const envelope& mail) {
        if (!detail::claim_in(mail.body)) one.node(3).transport().inproc_transport::send(mail);
    };
    one.cut_off(3, false);
    one.run(seconds(2));
    CHECK(!one.status(3).last);

    one.at(3).heard.carry_message = {};
    CHECK(one.run_until([&] { return one.status(3).last == one.status(1).last; }));
    CHECK(one.status(3).history == one.status(1).history);
}

TEST_CASE("a trusted founder asks again if it met the leader before that had a history id") {
    site one(100);
    one.at(3).options.first_start = start_rule::trusted;
    REQUIRE(one.start(1));
    REQUIRE(one.start(3));
    one.run(seconds(1));
    REQUIRE(one.status(1).history == 0);
    one.cut_off(3);
    one.at(2).options.priority = 0;
    for (const u64 id : {1U, 2U}) {
        one.at(id).options.first_start = start_rule::trusted;
        REQUIRE(one.start(id));
    }
    REQUIRE(one.elect() == 1);
    REQUIRE(one.status(3).history != one.status(1).history);
    one.at(1).heard.carry_message = [&](const envelope& mail) {
        if (!detail::claim_in(mail.body)) one.node(1).transport().inproc_transport::send(mail);
    };
    one.crash(2);
    one.cut_off(3, false);
    one.run(seconds(2));
    CHECK(!one.status(3).last);

    REQUIRE(one.start(2));
    one.at(1).heard.carry_message = {};
    CHECK(one.run_until([&] { return one.status(3).last == one.status(1).last; }));
    CHECK(one.status(3).history == one.status(1).history);
}

TEST_CASE("a delayed claim from before the first commit does not change a follower's history id") {
    site one(100);
    one.found(1);
    one.run(seconds(2));
    const u64 leader = one.leader(), follower = leader % 3 + 1, history = one.status(1).history;
    const detail::history_claim outdated{.history = history ^ 2, .answer = true};
    one.node(leader).transport().inproc_transport::send(
        {{follower}, one.status(leader).incarnation, detail::as_message(outdated)});
    one.run(milliseconds(10));
    CHECK(one.status(follower).history == history);
}

TEST_CASE("a founder that adopted the id of several delayed claims asks the leader again") {
    site one(100);
    one.found_without(3);
    const u64 leader = one.leader(), history = one.status(leader).history;
    bool is_delayed = true;
    one.at(leader).heard.carry_message = [&](envelope mail) {
        if (auto claim = detail::claim_in(mail.body); claim && is_delayed && mail.peer.value == 3) {
            claim->history = history ^ 2;
            claim->settled = false;
            mail.body = detail::as_message(*claim);
        }
        one.node(leader).transport().inproc_transport::send(mail);
    };
    one.cut_off(3, false);
    one.run(seconds(3));
    REQUIRE(one.status(3).history == (history ^ 2));
    is_delayed = false;
    one.run(seconds(3));
    CHECK(one.status(3).history == history);
}

TEST_CASE("a node that becomes a founder while it receives new voters keeps the founders' id") {
    site one(100);
    std::vector<std::pair<u64, envelope>> answers;
    const auto send = [&](u64 from, const envelope& mail) {
        one.node(from).transport().inproc_transport::send(mail);
    };
    // Node 3 receives the answers to its introductions together with its first entries.
    bool has_new_voter = false;
    for (const u64 id : {1U, 2U}) {
        one.at(id).heard.carry_message = [&, id](const envelope& mail) {
            if (mail.peer != node_id{3}) return send(id, mail);
            const auto* introduction = std::get_if<introduce>(&mail.body);
            const auto* append = std::get_if<append_request>(&mail.body);
            if (introduction != nullptr && introduction->answer) {
                answers.emplace_back(id, mail);
            } else if (introduction != nullptr || (detail::claim_in(mail.body) && !has_new_voter)) {
                send(id, mail);
            } else if (has_new_voter && append != nullptr && append->entries.count != 0) {
                for (const auto& [from, answer] : answers) send(from, answer);
                send(id, mail);
            }
        };
    }
    one.found(1);
    one.add_voter(4);
    REQUIRE(!one.status(3).joined);
    has_new_voter = true;
    REQUIRE(one.run_until([&] { return one.node(3).members()->votes({4}); }));
    CHECK(one.status(3).history == one.status(1).history);
}

TEST_CASE("a founder that missed the first leader accepts a later one") {
    site one(100);
    one.grow_without_founder_3();
    SUBCASE("whose id the other founders report") {
        one.downgrade_and_upgrade_voters();
        one.make_leader(4);
    }
    SUBCASE("whose id derives from a founder that is gone") {
        one.make_leader(4);
        for (const u64 id : {1U, 2U}) {
            REQUIRE(!one.assign(id, member_role::none));
            one.crash(id);
        }
        one.crash(3);  // It forgets the id that node 1 reported during the founding.
        REQUIRE(one.start(3));
    }
    REQUIRE(!one.assign(3, member_role::learner));
    one.cut_off(3, false);
    CHECK(one.run_until([&] { return one.status(3).last == one.status(4).last; }));
    CHECK(one.status(3).history == one.status(4).history);
}

TEST_CASE("a founder that missed the first leader rejects a later leader of another cluster") {
    site one(100), other(200);
    one.grow_without_founder_3();
    other.grow_without_founder_3();
    one.make_leader(4);
    one.take_disk(other, 3);
    REQUIRE(!one.assign(3, member_role::learner));
    one.cut_off(3, false);
    one.run(seconds(30));
    CHECK(one.has_reported(3, one.status(4).history));
    CHECK(!one.status(3).last);
}

TEST_CASE("a founder with commands rejects a cluster that has reused a cofounder's directory") {
    site one(100), other(200);
    for (const u64 id : {1U, 2U})
        one.at(id).options.first_start = other.at(id).options.first_start = start_rule::trusted;
    one.at(3).options.priority = other.at(2).options.priority = 0;
    for (const u64 id : {1U, 3U}) REQUIRE(one.start(id));
    one.run(milliseconds(500));
    REQUIRE(one.at(3).disk.peers.find({1}) != 0);
    other.take_disk(one, 1);
    REQUIRE(one.start(2));
    REQUIRE(one.elect() == 2);
    REQUIRE(!one.set(0, 1));
    const u64 history = one.status(3).history;
    one.crash(3);
    one.at(3).disk.hard.commit_hint = {};

    for (const u64 id : {2U, 4U}) REQUIRE(other.start(id));
    REQUIRE(other.elect() == 1);
    REQUIRE(!other.assign(3, member_role::none));
    other.add_voter(4);
    other.make_leader(4);
    REQUIRE(!other.assign(1, member_role::none));
    other.crash(1);
    REQUIRE(!other.assign(3, member_role::learner));
    other.take_disk(one, 3);
    other.run(seconds(30));
    CHECK(other.status(3).history == history);
    CHECK(other.has_reported(3, other.status(4).history));
}

TEST_CASE("an announcement takes effect once its sender turns out not to be foreign") {
    site one(100);
    one.grow_without_founder_3();
    one.downgrade_and_upgrade_voters();
    one.make_leader(4);
    REQUIRE(!one.assign(3, member_role::learner));
    // After a restart, node 3 takes the leader for foreign until it can ask the other founders.
    one.crash(3);
    REQUIRE(one.start(3));
    one.at(3).heard.carry_message = [&](const envelope& mail) {
        if (mail.peer == node_id{4}) one.node(3).transport().inproc_transport::send(mail);
    };
    one.cut_off(3, false);
    REQUIRE(one.run_until([&] { return one.status(3).foreign_peer == node_id{4}; }));
    core::about changed = one.at(4).heard.program;
    ++changed.speaks_max;
    one.node(4).transport().announce_program(changed);
    one.run(seconds(1));
    REQUIRE(!one.status(3).leader);

    one.at(3).heard.carry_message = {};
    REQUIRE(one.run_until([&] { return one.status(3).last == one.status(4).last; }));
    CHECK(one.status(3).leader_speaks == changed.speaks_max);
}

TEST_CASE("a node stops for another cluster only if a member's directory was recovered into it") {
    site one(100);
    one.found(1);
    const auto stops_for = [&](u64 peer, u64 directory) {
        one.at(1).heard.refusals.push_back(
            {{peer}, refusal_reason::other_cluster, true, {}, 0xabc, directory});
        one.run(seconds(1));
        return one.at(1).heard.was_stopped;
    };
    u64 recovered = detail::recovered_incarnation(one.status(2).incarnation);
    SUBCASE("once") {}
    SUBCASE("twice") { recovered = detail::recovered_incarnation(recovered); }
    CHECK(!stops_for(2, 0));
    CHECK(!stops_for(2, one.status(2).incarnation));
    CHECK(!stops_for(3, recovered));
    CHECK(!stops_for(4, detail::recovered_incarnation(0)));
    CHECK(stops_for(2, recovered));
    CHECK(
        to_string(one.at(1).heard.stop_cause).find("node 2 with the cluster id 0000000000000abc") !=
        std::string::npos);

    REQUIRE(one.start(1));
    one.run(seconds(10));
    CHECK(one.status(1).rival == node_id{2});
    CHECK(static_cast<u32>(one.status(1).rival_cluster) == 0xabc);
    CHECK(!one.status(1).leader);
    for (const bool resumes : {true, false}) {
        one.at(1).options.resume_superseded = resumes;
        REQUIRE(one.start(1));
        CHECK(one.run_until([&] { return one.status(1).ready(); }));
    }
}

TEST_CASE("running clusters stay apart although each trusts a founder that it has never met") {
    site one(100), other(200);
    one.found_without(3);
    other.found_without(one.leader());
    other.run(seconds(1));
    other.crash(3);
    other.at(3).disk.hard.commit_hint = {};  // The write-ahead log rarely stores the commit index.
    one.set_many(20);
    one.take_disk(other, 3);
    const index_t last = one.status(3).last;
    const u64 leader = one.leader();
    bool is_first = true;
    SUBCASE("with current claims") {}
    SUBCASE("if the leader's first claim is from before its first commit") {
        one.at(leader).heard.carry_message = [&](envelope mail) {
            if (auto claim = detail::claim_in(mail.body); claim && mail.peer.value == 3) {
                claim->settled = !std::exchange(is_first, false);
                mail.body = detail::as_message(*claim);
            }
            one.node(leader).transport().inproc_transport::send(mail);
        };
    }
    one.cut_off(3, false);
    one.run(seconds(5));
    CHECK(one.status(3).last == last);
    CHECK(one.status(one.elect()).foreign_peer == node_id{3});
}

TEST_CASE("a new member without entries and an unrelated trusted founder reject each other") {
    site one(100, 4), other(200, 4);
    other.found_without(4);
    other.run(seconds(1));
    const u64 stranger = other.leader();
    SUBCASE("after the founder's first commit") {}
    SUBCASE("before it, and with a provisional id") {
        other.at(stranger).heard.carry_message = [&](envelope mail) {
            if (auto claim = detail::claim_in(mail.body)) {
                claim->settled = false;
                claim->history = detail::as_provisional(claim->history);
                mail.body = detail::as_message(*claim);
            }
            other.node(stranger).transport().inproc_transport::send(mail);
        };
    }
    one.found(1);
    one.make_leader(1);
    REQUIRE(!one.assign(4, member_role::none));
    one.wipe(4);
    one.at(1).heard.carry_message = [&](const envelope& mail) {
        if (mail.peer.value != 4 || one.status(4).history == 0)
            one.node(1).transport().inproc_transport::send(mail);
    };
    REQUIRE(!one.assign(4, member_role::learner));
    const u64 history = one.status(1).history;
    REQUIRE(one.status(4).history == history);
    REQUIRE(!one.status(4).last);

    other.take_disk(one, 4);
    other.cut_off(4, false);
    other.run(seconds(5));
    CHECK(other.status(4).history == history);
    CHECK(!other.status(4).last);
    CHECK(other.status(other.elect()).foreign_peer == node_id{4});
}

TEST_CASE("a trusted founder's history id is provisional if its first leader is an older release") {
    site one(100);
    one.found_without(3);
    const u64 leader = one.leader(), history = one.status(3).history;
    REQUIRE(history != detail::as_provisional(history));
    one.crash(3 - leader);
    // An older release sends no claims, and denies each claim as a PreVote.
    one.at(leader).heard.carry_message = [&](envelope mail) {
        if (detail::claim_in(mail.body)) {
            vote_reply denial;
            denial.round = detail::claim_round;
            mail.body = denial;
        }
        one.node(leader).transport().inproc_transport::send(mail);
    };
    one.cut_off(3, false);
    REQUIRE(one.run_until([&] { return bool(one.status(3).commit); }));
    CHECK(one.status(3).history == detail::as_provisional(history));
}

TEST_CASE("trusted founders of an older release accept each other when they first meet") {
    site one(100);
    one.found_without(3);
    const u64 leader = one.leader(), follower = 3 - leader;
    one.run(seconds(1));
    one.save(follower);
    one.discard_history(follower);
    one.cut_off(3, false);
    REQUIRE(!one.set(1, 1));
    one.run(seconds(1));
    one.crash(leader);
    REQUIRE(one.start(follower));
    REQUIRE(one.status(follower).history != one.status(3).history);
    one.elect();
    CHECK(!one.set(2, 2));
}

TEST_CASE("a wiped founder that has registered its peers stays empty until it is added again") {
    site one(100);
    for (u64 id = 1; id <= 3; ++id) one.at(id).heard.recorder_of_peer = nullptr;
    one.start_all();
    REQUIRE(one.run_until([&] { return one.status(1).joined && one.status(2).joined; }));
    REQUIRE(!one.status(1).last);
    one.wipe(3);
    one.poll();
    one.crash(3);
    one.at(3).disk.peers.incarnations = {{{1}, one.status(1).incarnation},
                                         {{2}, one.status(2).incarnation}};
    REQUIRE(one.start(3));
    one.elect();
    REQUIRE(!one.set(1, 1));
    CHECK(!one.status(3).last);
    REQUIRE(!one.assign(3, member_role::none));
    one.add_voter(3);
    CHECK(one.status(3).history == one.status(1).history);
}

TEST_CASE(
    "a leaderless voter of an unrelated cluster neither stops the founders nor deposes their "
    "leader") {
    site staging(100), production(200);
    staging.found(1);
    staging.add_voter(4);
    production.enable_healing();
    production.found(2);
    production.run(seconds(1));
    production.at(4).heard.dialled_address = "a wrong address";
    production.take_disk(staging, 4);
    const term_t term = production.status(1).term;
    REQUIRE(!production.assign(4, member_role::learner));
    production.run(seconds(30));
    for (u64 id = 1; id <= 3; ++id) {
        CHECK(!production.at(id).heard.was_stopped);
        CHECK(production.status(id).term == term);
        CHECK(production.has_reported(id, production.status(4).history));
    }
}

TEST_CASE("a wiped sole founder refuses to serve until it is resumed") {
    site one(100, 1);
    one.found(1);
    for (u64 id = 2; id <= 3; ++id) one.add_voter(id);
    one.crash(1);
    SUBCASE("if its peers keep running") {}
    SUBCASE("if its peers have restarted") {
        for (u64 id = 2; id <= 3; ++id) REQUIRE(one.start(id));
    }
    one.elect();
    one.wipe(1);
    REQUIRE(one.run_until([&] { return bool(one.status(1).rival); }));
    CHECK(detail::some_of(one.at(1).heard.rejections, [](const error& why) {
        return to_string(why).find("once with resume_superseded") != std::string::npos;
    }));
    const auto serves = [&] {
        one.run(seconds(10));
        return one.status(1).ready();
    };
    REQUIRE(!one.assign(1, member_role::none));
    CHECK(!serves());
    for (u64 id = 2; id <= 3; ++id) one.crash(id);
    REQUIRE(one.start(1));
    CHECK(!serves());
    for (const bool resumes : {true, false}) {
        one.at(1).options.resume_superseded = resumes;
        REQUIRE(one.start(1));
        CHECK(serves());
    }
}

TEST_CASE("a resumed sole founder ignores the leftover that had stopped it, but no other cluster") {
    site one(100, 1);
    one.found(1);
    one.add_voter(2);
    one.crash(1);
    one.run(seconds(5));
    one.wipe(1);
    REQUIRE(one.run_until([&] { return one.status(1).rival == node_id{2}; }));
    for (const bool resumes : {true, true, false}) {
        one.at(1).options.resume_superseded = resumes;
        REQUIRE(one.start(1));
        REQUIRE(one.start(2));
        one.run(seconds(10));
        CHECK(one.status(1).ready());
    }
    one.at(1).heard.evidence->on_claim(
        {4}, detail::rejection_details{.history = 7, .confirmed = true}.pack(), 86'400'000);
    one.run(seconds(10));
    CHECK(one.status(1).rival == node_id{4});
}

TEST_CASE("a wiped sole founder refuses to serve although the other voters have no leader") {
    site one(100, 1);
    one.found(1);
    one.add_voter(2);
    SUBCASE("with two voters") {}
    SUBCASE("with a third voter that is down") {
        one.add_voter(3);
        one.crash(3);
    }
    SUBCASE("with a second voter that has restarted") { REQUIRE(one.start(2)); }
    one.crash(1);
    one.run(seconds(5));
    REQUIRE(!one.status(2).leader);
    one.wipe(1);
    REQUIRE(one.run_until([&] { return one.status(1).rival == node_id{2}; }));
    one.crash(2);
    REQUIRE(one.start(1));
    one.run(seconds(10));
    CHECK(!one.status(1).ready());
}

TEST_CASE("a sole founder keeps serving if it has added a voter that has no leader") {
    site one(100, 1);
    one.found(1);
    one.add_voter(2);
    one.crash(2);
    one.wipe(1);
    one.elect();
    REQUIRE(!one.assign(2, member_role::learner));
    REQUIRE(one.start(2));
    REQUIRE(one.run_until([&] { return one.status(1).foreign_peer == node_id{2}; }));
    one.run(seconds(10));
    CHECK(!one.status(1).rival);
    REQUIRE(!one.set(0, 2));
    REQUIRE(!one.assign(2, member_role::none));
    REQUIRE(one.start(1));
    one.run(seconds(30));
    REQUIRE(!one.status(1).rival);
    CHECK(!one.set(0, 3));
}

TEST_CASE("several founders ignore the claim of a voter that has no leader") {
    site one(100, 2);
    one.found(1);
    const detail::rejection_details details{.history = 7, .confirmed = true};
    one.at(1).heard.evidence->on_claim({4}, details.pack(), 60'000 | detail::leaderless_claim);
    one.run(seconds(1));
    CHECK(!one.status(1).rival);
}

TEST_CASE("a confirmed claim expires if there were several founders, or if 0.5 has stored it") {
    for (const u64 founders : {1U, 2U}) {
        site one(100, founders);
        one.found(1);
        const detail::rejection_details details{.history = 7, .confirmed = true};
        one.at(1).heard.evidence->on_claim({4}, details.pack(), 60'000);
        one.run(seconds(1));
        REQUIRE(one.status(1).rival);
        one.crash(1);
        const auto unknown_to_0_5 = [](const auto& each) {
            return each.first == detail::displaced_by_key;
        };
        CHECK(std::erase_if(one.at(1).disk.peers.incarnations, unknown_to_0_5) == 2 - founders);
        REQUIRE(one.start(1));
        one.run(seconds(4));
        CHECK(one.status(1).rival);
        CHECK(one.run_until([&] { return one.status(1).ready(); }));
    }
}

TEST_CASE("an expired claim does not hide a later foreign peer") {
    site one(100, 2);
    one.found(1);
    const u64 details = detail::rejection_details{.history = 7, .confirmed = true}.pack();
    one.at(1).heard.evidence->on_claim({4}, details, 60'000);
    one.run(seconds(1));
    REQUIRE(one.run_until([&] { return !one.status(1).rival; }));
    CHECK(one.status(1).foreign_peer == node_id{4});
    one.at(1).heard.refusals.push_back({{5}, refusal_reason::other_incarnation, true});
    one.at(1).heard.refusals.back().peer_details = details;
    one.run(seconds(1));
    CHECK(one.status(1).foreign_peer == node_id{5});
}

TEST_CASE("a wiped founder at a new address refuses only while voters with a leader dial it") {
    site one(100, 1);
    one.found(1);
    one.add_voter(2);
    one.add_voter(3);
    one.crash(2);
    one.crash(3);
    one.wipe(1);
    one.elect();
    REQUIRE(!one.set(7, 7));
    for (u64 id = 2; id <= 3; ++id) one.at(id).heard.dialled_address = "a new address";
    REQUIRE(one.start(2));
    one.run(seconds(10));  // A single voter might be the leftover of an abandoned cluster.
    REQUIRE(one.status(1).ready());
    REQUIRE(one.start(3));
    REQUIRE(one.run_until([&] { return bool(one.status(1).rival); }));
    one.run(seconds(20));
    one.crash(2);
    one.crash(3);
    SUBCASE("running") {}
    SUBCASE("restarted") { REQUIRE(one.start(1)); }
    asked<operation> stale;
    one.node(1).read_stale(stale);
    one.run(seconds(4));
    CHECK(stale.how.code == errc::not_leader);
    CHECK(!one.status(1).leader);
    one.run(milliseconds(1200));
    CHECK(one.status(1).ready());
    CHECK(one.values(1).at(7) == 7);
    one.run(minutes(1));
    CHECK(one.status(1).foreign_peer);
    REQUIRE(one.start(1));
    one.run(seconds(1));
    CHECK(one.status(1).ready());

    for (u64 id = 2; id <= 3; ++id) REQUIRE(one.start(id));
    REQUIRE(one.run_until([&] { return bool(one.status(1).rival); }));
    CHECK(detail::some_of(one.at(1).heard.rejections, [](const error& why) {
        return to_string(why).find("Stop this node before the removal") != std::string::npos;
    }));
    const u64 cluster_id = one.status(1).cluster;
    one.crash(1);
    REQUIRE(!one.assign(1, member_role::none));
    one.at(1).options.bootstrap.reset();
    one.at(1).options.who.cluster = cluster_id;
    one.wipe(1);
    one.add_voter(1);
    CHECK(one.values(1) == one.values(2));
}

TEST_CASE(
    "a founder ignores a claim if it is older than the voter's last contact, also after a "
    "restart") {
    static const instant* clock = nullptr;
    site one(100, 1);
    clock = &one.now;
    one.prepare = [](auto& node) {
        node.use_clocks({.unix_ns = []() noexcept { return (*clock + minutes(60)).ns; }});
    };
    one.found(1);
    one.run(seconds(60));
    SUBCASE("running") {}
    SUBCASE("restarted") { REQUIRE(one.start(1)); }
    one.elect();
    const auto refuses_after = [&](u64 silence_ms) {
        one.at(1).heard.evidence->on_claim({2}, detail::rejection_details{7}.pack(), silence_ms);
        one.run(seconds(1));
        return bool(one.status(1).rival);
    };
    CHECK(!refuses_after(40'000));
    CHECK(refuses_after(65'000));
    CHECK(!one.status(1).caught_up_after_start);
    REQUIRE(one.start(1));
    one.elect();
    CHECK(refuses_after(1));  // The same cluster has made a valid claim before.
    one.discard_history(1);
    REQUIRE(one.start(1));
    one.elect();
    CHECK(!refuses_after(~u64{0}));
}

TEST_CASE("wiped founders that have joined a recovered group do not found it again") {
    site one(100, 2);
    REQUIRE(one.start(1));
    const u64 recovered = one.status(1).cluster + 1;
    for (int reports = 0; reports < 2; ++reports) {
        one.run(seconds(1));
        one.at(1).heard.evidence->add(
            {detail::rival_report::kind::lineage, {4}, recovered, 9, detail::kinship::related});
    }
    one.run(seconds(1));
    CHECK(one.status(1).cluster == recovered);
    for (u64 id = 1; id <= 2; ++id) REQUIRE(one.start(id));
    one.run(seconds(10));
    CHECK(!one.status(1).joined);
}

TEST_CASE("a voter's claim says how long ago it lost the member") {
    site one(100, 1);
    one.found(1);
    for (u64 id = 2; id <= 4; ++id) one.add_voter(id);
    const u64 lost = one.status(4).incarnation;
    one.run(seconds(60));
    one.crash(4);
    one.run(seconds(10));
    const auto silence_ms = [&] { return one.at(2).heard.evidence->claim_against({4}, lost); };
    CHECK(silence_ms() >= 9'000);
    CHECK(silence_ms() <= 11'000);
    REQUIRE(one.start(2));
    CHECK(silence_ms() >= detail::leaderless_claim);
    one.run(seconds(1));
    CHECK(silence_ms() >= 86'400'000);
    CHECK(silence_ms() < detail::leaderless_claim);
}

TEST_CASE("a sole founder needs resume_superseded after the claim or the mark of 0.4") {
    site one(100, 1);
    one.found(1);
    peer_refused rejection{{4}, refusal_reason::other_incarnation, true};
    rejection.peer_details =
        detail::rejection_details{.history = 7, .replaced = true, .confirmed = true}.pack();
    one.at(1).heard.refusals.push_back(rejection);
    one.run(seconds(10));
    CHECK(one.status(1).rival == node_id{4});

    one.crash(1);
    auto& book = one.at(1).disk.peers.incarnations;
    book.emplace(book.begin(), node_id{1}, 4);
    CHECK(one.start(1).why().code == errc::foreign);
    for (const bool resumes : {true, false}) {
        one.at(1).options.resume_superseded = resumes;
        REQUIRE(one.start(1));
        one.elect();
        CHECK(!one.set(8, 8));
    }
}

TEST_CASE("a wiped founder that a leader has added again does not help to found a second cluster") {
    site one(100, 2);
    one.found(1);
    one.add_voter(3);
    for (u64 id = 1; id <= 2; ++id) REQUIRE(!one.assign(id, member_role::none));
    for (u64 id = 1; id <= 2; ++id) one.crash(id);
    REQUIRE(!one.assign(1, member_role::learner));
    // Node 1 learns the leader's history, but gets no answer to an introduction.
    one.at(3).heard.carry_message = [&](const envelope& mail) {
        if (one.status(1).history == 0 && !std::holds_alternative<introduce>(mail.body))
            one.node(3).transport().inproc_transport::send(mail);
    };
    one.wipe(1);
    one.run(seconds(2));
    REQUIRE(one.status(1).history == one.status(3).history);
    SUBCASE("running") {}
    SUBCASE("restarted") { REQUIRE(one.start(1)); }
    one.wipe(2);
    one.run(seconds(10));
    CHECK(!one.status(2).joined);
}

TEST_CASE("a would-be founder that has dialled a running cluster by mistake does not give up") {
    site running(100);
    running.enable_healing();
    running.found(1);
    for (u64 id = 2; id <= 3; ++id) running.at(id).heard.dialled_address.reset();
    running.crash(1);
    running.elect();
    running.run(seconds(1));
    running.wipe(1);
    running.run(seconds(3));
    CHECK(!running.at(1).heard.rejections.empty());
    CHECK(!running.at(1).disk.peers.newcomer);
}

TEST_CASE("a would-be founder gives up only if one wrong address cannot explain its rejection") {
    site one(100);
    one.enable_healing();
    REQUIRE(one.start(1));
    const auto gives_up_after = [&](detail::rejection_details details) {
        peer_refused rejection{{2}, refusal_reason::other_incarnation, true};
        rejection.peer_details = details.pack();
        one.run(seconds(1));
        one.at(1).heard.refusals.push_back(rejection);
        one.run(seconds(1));
        return one.at(1).disk.peers.newcomer;
    };
    REQUIRE_FALSE(gives_up_after({.history = 7}));
    SUBCASE("an unrelated cluster has dialled it") {
        for (u64 id = 2; id <= 3; ++id) REQUIRE(one.start(id));
        CHECK(one.run_until([&] { return one.status(1).ready(); }));
    }
    SUBCASE("the same cluster answers at a configured address") {
        REQUIRE_FALSE(gives_up_after({.history = 7, .incoming = true}));
        CHECK(gives_up_after({.history = 7}));
    }
    SUBCASE("the peer has reached another directory at this address") {
        CHECK(gives_up_after({.history = 7, .confirmed = true}));
    }
    SUBCASE("the peer runs an older release") { CHECK(gives_up_after({})); }
}

TEST_CASE("a would-be founder ignores a leaderless leftover that has dialled it") {
    site trial(100), one(200);
    trial.found(1);
    one.at(1).heard.dialled_address.reset();
    REQUIRE(one.start(1));
    one.take_disk(trial, 2);
    one.run(milliseconds(100));
    // A node without a leader rejects an unexpected directory once, and then admits it.
    one.at(2).heard.refusals.push_back({{1}, refusal_reason::other_incarnation, false});
    one.run(seconds(5));
    CHECK(!one.at(1).disk.peers.newcomer);
    CHECK(one.at(1).disk.peers.find({2}) == 0);
}

TEST_CASE("a node that has rejected a connection of an unrelated cluster names both histories") {
    site one(100);
    one.found(1);
    peer_refused answer{{2}, refusal_reason::other_incarnation, false};
    answer.peer_details = detail::rejection_details{.history = 7}.pack();
    one.at(1).heard.refusals.push_back(answer);
    one.run(seconds(1));
    CHECK(one.has_reported(1, 7));
    CHECK(one.has_reported(1, one.status(1).history));
    CHECK(one.status(1).foreign_peer == node_id{2});
}

TEST_CASE("a founder that cannot dial its peers registers them once all agree on the founders") {
    site one(100);
    one.at(1).heard.dialled_address.reset();
    for (u64 id = 1; id <= 2; ++id) REQUIRE(one.start(id));
    one.run(seconds(2));
    CHECK(one.at(1).disk.peers.find({2}) == 0);
    CHECK(one.at(2).disk.peers.find({1}) == 0);
    REQUIRE(one.start(3));
    CHECK(one.run_until([&] { return one.status(1).ready(); }));
}

TEST_CASE(
    "a first start completes, and enables features at once, although founders are disturbed") {
    site one(100);
    one.enable_healing();
    one.at(3).options.priority = 0;
    for (u64 id = 1; id <= 2; ++id) REQUIRE(one.start(id));
    one.run(seconds(2));
    bool all_are_intact = true;
    SUBCASE("two founders restart") {
        for (u64 id = 1; id <= 2; ++id) REQUIRE(one.start(id));
    }
    SUBCASE("one founder is wiped") {
        one.wipe(2);
        all_are_intact = false;
        // Over TCP, node 1 dials the new directory and rejects it even without a message to send.
        peer_refused rejection{{1}, refusal_reason::other_incarnation, true};
        rejection.peer_details =
            one.at(1).heard.evidence->details_for(one.at(1).disk.peers.find({2}), "");
        one.at(2).heard.refusals.push_back(rejection);
    }
    one.run(seconds(25));
    REQUIRE(one.start(3));
    one.elect();
    CHECK(!one.set(1, 1));
    if (all_are_intact) CHECK(one.run_until([&] { return one.status(1).level == 2; }));
}
