// Simulates clusters with far more disk wipes and member replacements than an ordinary simulation
// has. Several mutants in tests/mutants/list.txt that break a rule of member identity rely on
// these tests.

#include <doctest/doctest.h>

#include <support/cluster_runs.hpp>
#include <support/sanitizer.hpp>

using namespace cluster_runs;

// Few seeds detect these mutants. A change to the simulator can make other seeds necessary.
TEST_CASE("the seeds that depend on rarely used rules of member identity pass") {
    CHECK(run_old_seed(wiped_often(6'000'210)).ok);
    CHECK(run_old_seed(wiped_often(6'000'324)).ok);  // sleeper_rejects_the_replacement
    CHECK(run_old_seed(wiped_often(6'000'716)).ok);  // backup_counts_as_a_promise
}

TEST_CASE("a cluster whose members are wiped in turn loses no write and stays available") {
    const seed_range seeds = seeds_from(6'000'001, RAFTKIT_TEST_SANITIZED ? 40 : 1500, 8);
    const auto total = run_seeds(seeds, wiped_often);
    if (!total || seeds.count < 150) return;
    CHECK(total->runs_outside_fault_model < seeds.count / 3);
    if (seeds.first == 6'000'001) CHECK(RAFTKIT_MARK_HITS(sim_second_cluster_contacted) > 0);
}

TEST_CASE("the founders keep one history id despite delayed messages and pauses") {
    CHECK(run_old_seed(draw_swarm(10'000'377)).ok);
    CHECK(run_old_seed(wiped_often(10'000'409)).ok);
}

TEST_CASE("a node may stop before it has logged the entries that replace its own") {
    CHECK(run_or_tell(wiped_often(880'000'008)).ok);
}

TEST_CASE("a backup does not settle the history id of a trusted founder") {
    CHECK(run_old_seed(wiped_often(64'000'828)).ok);
}

TEST_CASE("a removed founder whose history id no peer had adopted returns on a new directory") {
    CHECK(run_old_seed(wiped_often(92'002'065)).ok);
}

TEST_CASE("a founder that forgot its first commit in a crash cannot lead an unrelated node") {
    CHECK(run_old_seed(wiped_often(98'001'294)).ok);
}

TEST_CASE("a replaced leader sends its old snapshot to a voter that its first commit needs") {
    CHECK(run_old_seed(wiped_often(92'004'567)).ok);
}

TEST_CASE("a second cluster stops serving once the leader's wrong address has been corrected") {
    const u64 before = RAFTKIT_MARK_HITS(sim_second_cluster_contacted);
    CHECK(run_old_seed(wiped_often(114'002'308)).ok);
    CHECK(RAFTKIT_MARK_HITS(sim_second_cluster_contacted) > before);
}

TEST_CASE("a voter can be retired after an offline voter has been removed") {
    for (const u64 seed : {41'050'401U, 41'057'841U})
        CHECK(run_old_seed(with_unlimited_links(seed)).ok);
}

TEST_CASE("a single founder that was wiped before its first start remains the only voter") {
    CHECK(run_old_seed(with_unlimited_links(42'015'948)).ok);
}

TEST_CASE("a voter whose disk returns just before the autopilot removes it is brought back") {
    CHECK(run_old_seed(with_unlimited_links(43'091'554)).ok);
}
