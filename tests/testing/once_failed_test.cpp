// Seeds of the simulator that found a defect, and the runs that they were then.

#include <doctest/doctest.h>

#include <support/cluster_runs.hpp>

using namespace raftkit;
using namespace raftkit::testing;
using namespace cluster_runs;

TEST_CASE("seeds that once failed") {
    struct row {
        u64 seed;
        const char* what;
        bool chains = false, replaced = false;  // the older ones were found before there were any
    };
    for (const row& each : {
             row{213, "a kept install beyond what is applied let the log begin behind nothing"},
             row{244, "a start resets to a snapshot in the last of a change"},
             row{697, "a leader for less than a poll"},
             row{4656, "damage that a life did not live to find is found by the next one"},
             row{7700,
                 "one step commits a joint configuration, leaves it and commits what is behind"},
             row{9860, "a proposal behind an entry of a later term, in a log that rests there"},
             row{2292, "a leader alone commits while it waits for its disk"},
             row{325, "two that were replaced waited for who the other one had been"},
             row{893, "a node outlived its core, which could not read its log"},
             row{5581, "a full disk had its leader send everything again at once, for ever"},
             row{7205, "a disk that was full was never written again"},
             row{17568, "who stood still and died in a call was not started when the faults ended"},
             row{20304, "a disk was lost before everybody durably knew everybody"},
             row{104043, "a former leader that had restarted lifted a fence by its shorter log"},
             row{111469, "who missed a removal refused the new directory that led next"},
             row{369819, "a learner that had died was promoted"},
             row{442546, "a start passed over two snapshots and had the older one at once"},
             row{456395, "who joined on trust took an empty disk for a member"},
             row{709582, "a leader forgot that it had removed the one who led next"},
             row{104423, "who died in a call went on as if it had returned"},
             row{1004739, "a start knew nothing of what damage had left of a chain", true},
             row{1005593, "the same, and the log begins anew behind it", true},
             row{806834, "one delta that could not be read took all snapshots with it", true},
             row{808215, "nothing was left to send to a new member", true},
             row{811999, "an id was given again after damage had taken its first bearer", true},
             row{2000514, "a member removed in a replacement waited to save for ever", true, true},
             row{2023298, "a leader was not told what a node lacks while that fetched", true, true},
         }) {
        CAPTURE(each.seed);
        CAPTURE(each.what);
        swarm as_then = replaced_now_and_then(each.seed);
        as_then.as_before = true;
        if (!each.chains) as_then.chain_max = 1;
        if (!each.replaced) as_then.import_every = {};
        CHECK(run_kept_seed(as_then).ok);
    }
}

TEST_CASE("runs that failed once in a hundred thousand") {
    // 25838: a segment was retired while another one could not be filled; the shortage never ended.
    // 61270: a follower without room refused what followed on what it had left out, and each
    // refusal had all of it sent again. 64541: installs that the machine did not need piled up.
    // 318233: one that it had not come to took the snapshot before it away. The others were the
    // simulator's own: nobody was up to tell that the second of two voters is one; nobody knew what
    // was before the rotten end of a chain; a vote alone filled a segment behind a compaction.
    for (const u64 seed : {25838u, 61270u, 64541u, 318233u, 26193u, 32017u, 317828u}) {
        CHECK(run_as_before(seed).ok);
    }
}

TEST_CASE("who is removed, or was and comes back, answers and is counted as what it is now") {
    // 181: node 3 leads, and is removed by entry 159 while 160 and 161 wait. Nobody tells it what
    // became of them. 398: node 4 is removed by entry 22 and comes back with entry 27; what it had
    // acknowledged counted until its first word, as if the directory had to be the same.
    for (const u64 seed : {181u, 398u}) {
        const run_outcome ended = run_as_before(seed);
        CHECK(ended.ok);
        CHECK(ended.changes > 0);
    }
}

TEST_CASE("damage that took a truncation or a reset brings back what had been superseded") {
    // 900543: node 5 loses the reset to a snapshot, and has the start of its log again. 2004343:
    // node 2 loses the entry of a new leader, and has its own from before. Raft allows both behind
    // a fence (check/ghost_node.hpp); the checker did not.
    CHECK(run_kept_seed(draw_swarm(900543)).ok);
    CHECK(run_kept_seed(replaced_now_and_then(2004343)).ok);
}

TEST_CASE("a log that waits for room is not asked again and again by a node with another clock") {
    // 5015613: its node's clock was ahead, so that the next attempt was always due.
    CHECK(run_kept_seed(draw_swarm(5015613)).ok);
}

TEST_CASE(
    "a snapshot is not offered on to a member that has been exchanged for the first release") {
    CHECK(run_kept_seed(draw_swarm(3616)).ok);
}

TEST_CASE("an emptied node that has heard a term from a repaired one still asks to return") {
    for (const u64 seed : {10418u, 10506u}) CHECK(run_kept_seed(left_to_heal(seed)).ok);
}

TEST_CASE("a leader whose raise most can't read gives way to one that can be elected") {
    CHECK(run_kept_seed(draw_swarm(8000531)).ok);
}

TEST_CASE("a raise that half of the voters can't read is reported, and ends with their upgrade") {
    const u64 reported = RAFTKIT_MARK_HITS(sim_upgrade_requested);
    CHECK(run_kept_seed(draw_swarm(10009399)).ok);
    // Two voters restart often, each time with either software version, while the leader tries to
    // raise the feature level over a slow network. Few seeds end with an unreadable raise.
    swarm two;
    two.voters = 2;
    two.old_members = true;
    two.wire.delay_max = milliseconds(150);
    two.disk_max = milliseconds(1);
    two.staging_ttl = minutes(60);
    two.run_for = seconds(16);
    two.raise_every = milliseconds(50);
    two.restart_every = seconds(1);
    while (++two.seed <= 3000 && RAFTKIT_MARK_HITS(sim_upgrade_requested) == reported)
        CHECK(run_or_tell(two).ok);
    CHECK(RAFTKIT_MARK_HITS(sim_upgrade_requested) > reported);
}

TEST_CASE("a node that was removed ends its reads when its last leader hears it no more") {
    CHECK(run_kept_seed(draw_swarm(10003932)).ok);
}

TEST_CASE("what the checks themselves had wrong") {
    // 3078, 7006489: a log keeps more spares for a while. 3359, 7004034: the first release was a
    // member at level 2, and never exchanged. 20780: a message holds its leader's whole block.
    for (const u64 seed : {3078u, 7006489u, 3359u, 7004034u})
        CHECK(run_kept_seed(draw_swarm(seed)).ok);
    CHECK(run_kept_seed(asked_again(20780)).ok);
    // A newcomer was removed while it still had a list from before it was added.
    CHECK(run_kept_seed(asked_again(10001871)).ok);
    // A new leader has the joint list in its snapshot alone.
    CHECK(run_kept_seed(replaced_now_and_then(10004692)).ok);
}

TEST_CASE("a start reports the corruption if its fallback snapshot was quarantined as well") {
    CHECK(run_old_seed(with_unlimited_links(43'008'077)).ok);
}

TEST_CASE("a start reports the corruption if a peer's request has quarantined its snapshot") {
    swarm plan = with_odds_of_0_5(draw_swarm(9'301'133));
    plan.numbers.prevote = plan.numbers.check_quorum = true;
    CHECK(run_or_tell(plan).ok);
}

TEST_CASE("an unused directory is not taken for one of an unrelated cluster") {
    // 81: a wiped founder has registered its leader. 791: a newcomer's backup is corrupt. 835: a
    // trusted founder is demoted before its first contact.
    for (const u64 seed : {81U, 791U, 835U}) CHECK(run_old_seed(draw_swarm(seed)).ok);
}

TEST_CASE("a leader with a slow link steps down for a witness that is ahead of the successor") {
    CHECK(run_old_seed(draw_swarm(8'000'144)).ok);
}

TEST_CASE("a leader that blocks on a slow disk transfers leadership without any announcements") {
    for (const u64 seed : {8'000'465U, 8'001'139U, 8'001'245U})
        CHECK(run_old_seed(draw_swarm(seed)).ok);
}

TEST_CASE("a node that is elected while it closes transfers leadership if its apply is stuck") {
    CHECK(run_old_seed(draw_swarm(8'002'470)).ok);
}

TEST_CASE("a full follower saves a snapshot that covers fewer bytes than the rejected append") {
    CHECK(run_old_seed(draw_swarm(8'001'131)).ok);
}

TEST_CASE("a sole founder that raises the feature level does not imitate version 0.1") {
    CHECK(run_old_seed(draw_swarm(8'001'766)).ok);
}

TEST_CASE("a compaction that waits for free space is dropped once a newer one has overtaken it") {
    CHECK(run_old_seed(draw_swarm(17'001'124)).ok);
}

TEST_CASE("a node of an unrelated cluster does not announce version 0.1 for a member") {
    CHECK(run_old_seed(draw_swarm(17'001'019)).ok);
}

TEST_CASE("the back-off for a full disk does not keep a leader whose disk hangs later") {
    CHECK(run_old_seed(draw_swarm(17'001'988)).ok);
}

TEST_CASE("a node accepts the announcements of a member that once seemed foreign") {
    CHECK(run_old_seed(draw_swarm(17'004'262)).ok);
}

TEST_CASE("a restarted leader that replays its log from a slow disk transfers leadership") {
    CHECK(run_old_seed(draw_swarm(17'009'251)).ok);
}

TEST_CASE("a failed write releases none of the messages that waited for earlier writes") {
    CHECK(run_old_seed(draw_swarm(17'013'132)).ok);
}

TEST_CASE("a simulated member announces its capabilities after an unrelated node with its id") {
    const node_id receiver{1}, sender{2};
    const u64 member_directory = u64{2} << 32, foreign_directory = u64{3} << 32;
    configuration founders;
    founders.members.emplace_back().id = receiver;
    world home(swarm{}, founders, false);
    network unrelated(home.time, 1);
    const auto seen = std::make_shared<sim_witness>();
    seen->in = &home;
    seen->id = receiver;
    seen->wake = [](void*) {};
    sim_transport(seen).begin_again(u64{1} << 32);
    core::about capabilities;
    capabilities.speaks_max = core::wire_newest;
    home.net.attach(sender, {.incarnation = member_directory, .program = capabilities});
    unrelated.attach(sender, {.incarnation = foreign_directory, .program = capabilities});
    const auto announces = [&](network& from) {
        // A misdirected message reaches either network, so the sender repeats it.
        for (int copy = 0; copy < 20; ++copy)
            from.send(sender, parcel(envelope{receiver, 0, introduce{}}));
        home.time.run_until(home.time.now() + seconds(1));
        seen->programs[sender] = capabilities;
        return !std::exchange(seen->notes_arrived, {}).empty();
    };

    home.net.misdirect(receiver, sender, unrelated);
    CHECK(announces(unrelated));
    home.net.correct_addresses();
    unrelated.correct_addresses();
    CHECK(announces(home.net));
    CHECK_FALSE(announces(home.net));
}

TEST_CASE("an idle follower removes received snapshots that its log has overtaken") {
    CHECK(run_old_seed(draw_swarm(19'003'343)).ok);
}

TEST_CASE("a leader with a slow disk transfers leadership although the only fit voter lags") {
    CHECK(run_old_seed(draw_swarm(19'004'092)).ok);
}

TEST_CASE("a leader sends no pending snapshot offer to a peer that has just been downgraded") {
    CHECK(run_old_seed(draw_swarm(19'006'792)).ok);
}

TEST_CASE("a failed read may stop a core that holds an unwritten configuration") {
    CHECK(run_or_tell(draw_swarm(910'003'632)).ok);
}
