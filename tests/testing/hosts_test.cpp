// Hosts with many Raft groups under seeded faults. include/raftkit/testing/README.md lists what is
// checked, and explains how to run one seed or very many.

#include <doctest/doctest.h>

#include <functional>

#include <support/golden_runs.hpp>
#include <support/host_runs.hpp>
#include <support/sanitizer.hpp>
#include <support/seeds.hpp>

namespace hosts_test {

using namespace raftkit;
using namespace raftkit::testing;

#if RAFTKIT_TEST_SANITIZED
constexpr u64 default_seeds = 30;
#elif defined(NDEBUG)
constexpr u64 default_seeds = 1000;
#elif defined(__OPTIMIZE__)
constexpr u64 default_seeds = 300;
#else
constexpr u64 default_seeds = 30;
#endif
constexpr u64 seeds_for_coverage = 300;

TEST_CASE("hosts keep every group safe and available under every seed") {
    if (const u64 only = seed_choice::number_from("RAFTKIT_SEED", 0))
        return host_runs::run_with_trace(draw_hosts_plan(only));
    const seed_choice::seed_range seeds = seed_choice::seeds_from(1, default_seeds);
    u64 groups = 0, unchecked_groups = 0, writes = 0, reads = 0, installs = 0;
    for (u64 seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
        const hosts_plan plan = draw_hosts_plan(seed);
        const run_outcome ended = host_runs::run_or_explain(plan);
        groups += plan.groups.size();
        unchecked_groups += ended.groups_outside_fault_model;
        writes += ended.writes;
        reads += ended.reads;
        installs += ended.installs;
    }
    if (seeds.count < seeds_for_coverage) return;
    CHECK(unchecked_groups < groups / 10);
    CHECK(writes > seeds.count * 30);
    CHECK(reads > seeds.count * 5);
    CHECK(installs > seeds.count);
    CHECK(never_reached(host_marks) == "");
}

TEST_CASE("hosts survive the rare combinations of faults that longer sweeps have found") {
    const u64 uncommitted_entries_corrupt = 1002158, new_replica_on_bad_sector = 1002304,
              large_batch_beyond_budget = 1003496, wiped_learner_opens_late = 3001575,
              broken_sector_after_io_error = 4002796, witness_with_wiped_successor = 4006795,
              large_batch_inherited = 4016293, largest_group_cannot_compact = 4018351,
              founder_joins_before_removal = 6026768, import_interrupted = 6031678,
              repair_undone_by_crash = 6048960, learner_with_newest_log = 7002569;
    for (const u64 seed :
         {uncommitted_entries_corrupt, new_replica_on_bad_sector, large_batch_beyond_budget,
          wiped_learner_opens_late, broken_sector_after_io_error, witness_with_wiped_successor,
          large_batch_inherited, largest_group_cannot_compact, founder_joins_before_removal,
          import_interrupted, repair_undone_by_crash, learner_with_newest_log})
        CHECK(host_runs::run_or_explain(draw_transient_plan(seed)).ok);
}

TEST_CASE("a seed gives the same run of hosts with and without a trace") {  // I-15
    for (const u64 seed : {4U, 21U}) {
        const run_outcome silent = host_cluster(draw_hosts_plan(seed)).run();
        const run_outcome traced = host_cluster(draw_hosts_plan(seed), true).run();
        CHECK(silent.fingerprint == traced.fingerprint);
        CHECK(silent.ended_at == traced.ended_at);
        CHECK(silent.tail.empty());
        CHECK_FALSE(traced.tail.empty());
    }
}

TEST_CASE("every compiler and optimization level gives the same runs of hosts") {  // I-15
    golden_runs::check_beside("hosts",
                              [](u64 seed) { return host_cluster(draw_hosts_plan(seed)).run(); });
}

TEST_CASE("a follower accepts part of an AppendEntries that exceeds its share of the budget") {
    CHECK(host_runs::run_or_explain(draw_hosts_plan(8'000'382)).ok);
}

TEST_CASE("a host that restarts with a wrong address stops no replica of the unrelated cluster") {
    CHECK(host_runs::run_or_explain(draw_hosts_plan(17'008'593)).ok);
}

TEST_CASE("a wiped founder that restarts with a wrong address joins no unrelated cluster") {
    CHECK(host_runs::run_or_explain(draw_hosts_plan(19'101'021)).ok);
}

TEST_CASE("a sole founder that a leftover has stopped serves again after one resume") {
    const auto& resumes = raftkit::detail::mark_of<marks::hosts_founder_resumed>.hits;
    for (const u64 seed : {860'000'920U, 1'100'002'885U}) {
        const u64 resumes_before = resumes.load();
        CHECK(host_runs::run_or_explain(draw_hosts_plan(seed)).ok);
        CHECK(resumes.load() > resumes_before);
    }
}

TEST_CASE("a wiped host that has founded a group alone still opens groups for its peers") {
    CHECK(host_runs::run_or_explain(draw_hosts_plan(72'001'184)).ok);
}

namespace {

// Grows a group from host 1 to three voters, lets it become idle, and wipes host 1.
void wipe_founder_of_idle_group(host_cluster& hosts, bool moves) {
    hosts.start();
    hosted_group& group = *hosts.groups().front();
    for (const node_id id : {node_id{2}, node_id{3}}) {
        group.add_if_absent(id);
        REQUIRE(hosts.run_until_all(seconds(60), [id](hosted_group& each) {
            return each.operator_tasks() == 0 && each.state().check.members_now().votes(id);
        }));
    }
    group.stop_clients();
    REQUIRE(hosts.run_until_all(seconds(60), [](hosted_group& each) { return each.is_idle(); }));
    group.state().found_second_cluster({1});
    hosts.host({1}).kill(death::process, sim_host::for_good);
    hosts.run_for(milliseconds(static_cast<i64>(group.state().dice.below(3000))));
    for (const node_id id : {node_id{2}, node_id{3}}) {
        if (moves) REQUIRE(hosts.host(id).running().groups.add_peer({1}, "moved:7000"));
    }
    hosts.wipe(hosts.host({1}), ~u64{0});
}

}  // namespace

TEST_CASE("the wiped founder of an idle group never serves beside it") {
    for (u64 seed = 1; seed <= 16; ++seed) {
        CAPTURE(seed);
        hosts_plan plan = calm_hosts(3, 1, seed);
        plan.groups[0].founders = {1};
        host_cluster hosts(plan, {});
        const bool moves = seed % 2 == 0;
        wipe_founder_of_idle_group(hosts, moves);
        const auto refuses = [](hosted_group& each) {
            return each.seat({1}).up() && each.seat({1}).node().status().rival;
        };
        REQUIRE(hosts.run_until_all(seconds(10), refuses));
        CHECK(!hosts.run_until_all(seconds(60), std::not_fn(refuses)));
        for (const node_id id : {node_id{2}, node_id{3}})
            hosts.host(id).kill(death::process, sim_host::for_good);
        CHECK(hosts.run_until_all(seconds(10), std::not_fn(refuses)) == moves);
        CHECK(hosts.failure() == "");
    }
}

TEST_CASE("a host that was wiped before it could vote becomes a founder once a leader names it") {
    for (const u64 seed : {92'004'830U, 101'000'356U})
        CHECK(host_runs::run_or_explain(draw_hosts_plan(seed)).ok);
}

TEST_CASE("a restarted leader whose disk hangs is replaced before it has accepted a write") {
    for (const u64 seed : {15'011'807U, 15'013'228U})
        CHECK(host_runs::run_or_explain(draw_hosts_plan(seed)).ok);
}

TEST_CASE("the checkers of a hosted group notice a defect, and the report names the group") {
    hosts_plan plan = calm_hosts(3, 3);
    plan.common.run_for = seconds(8);
    plan.groups[1].features.defect = sabotage::forgotten_vote;
    const host_action restart{instant{} + seconds(3), 1, fault_kind(fault::restart{{0, true}, {}})};
    const run_outcome ended = host_cluster(plan, {restart}, true).run();
    CHECK_MESSAGE(ended.why.starts_with("g2 I-5"), ended.why);
    CHECK(ended.tail.find("ms g2 ") != std::string::npos);
    CHECK(ended.tail.find("ms g1 ") == std::string::npos);
}

}  // namespace hosts_test
