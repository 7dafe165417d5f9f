// A cluster of real nodes, logs and stores under seeded faults: include/raftkit/testing/README.md
// says what is checked, and how one seed or very many are run.

#include <doctest/doctest.h>

#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstring>
#include <support/cluster_runs.hpp>
#include <support/sanitizer.hpp>

using namespace raftkit;
using namespace raftkit::testing;
using namespace cluster_runs;

namespace {

#if RAFTKIT_TEST_SANITIZED
constexpr u64 seeds_default = 40;
#elif defined(NDEBUG)
constexpr u64 seeds_default = 2000;
#elif defined(__OPTIMIZE__)
constexpr u64 seeds_default = 300;
#else
constexpr u64 seeds_default = 100;
#endif
constexpr u64 few = 20;  // fewer seeds may miss anything

// Each kind of damage changed something in each kind of file that it can change.
void check_disks_rotted(const run_outcome& total) {
    for (std::size_t what = 0; what < damage_kinds; ++what) {
        for (std::size_t where = 0; where < stored_files; ++where) {
            const auto damage = static_cast<disk_fault>(what);
            const auto kind = static_cast<stored_file>(where);
            if (!can_change(damage, kind)) continue;
            INFO("never ", std::string(name_of(damage)), " ", std::string(mark_of(kind)));
            CHECK(total.disk_faults[what][where] > 0);
        }
    }
}

// A simulation in which nothing happens proves nothing.
void check_enough_happened(const run_totals& total, u64 seeds) {
    if (number_from("RAFTKIT_PAIRS", 0) != 0) MESSAGE(total.pairs.report());
    CHECK(total.runs_outside_fault_model < seeds / 4);  // Their liveness is not checked.
    CHECK(total.writes > seeds * 10);
    CHECK(total.reads > seeds);
    CHECK(total.installs > 0);
    CHECK(total.changes > 0);
    CHECK(total.crashes > seeds / 4);
    // The rare ones need many seeds; RAFTKIT_SEEDS=2000 reaches them all.
    std::string never = never_reached(sim_marks);
    if (seeds < 1500) {
        INFO("never reached: ", never);
        CHECK(std::count(never.begin(), never.end(), ' ') < 12);
        return;
    }
    // These need luck even so: images are small and installs short. Healing and a second
    // cluster have their own cases.
    for (const char* rare :
         {"sim_install_busy", "sim_reply_lost", "sim_healed", "sim_second_cluster_contacted"}) {
        const std::size_t place = never.find(rare);
        if (place == std::string::npos) continue;
        never.erase(place, std::strlen(rare));
    }
    const bool all = never.find_first_not_of(' ') == std::string::npos;
    CHECK_MESSAGE(all, "never reached: " << never);
    for (const std::string& pair : total.pairs.missing()) FAIL_CHECK("never together: " << pair);
    CHECK(RAFTKIT_MARK_HITS(wal_direct_write) > 0);
    CHECK(RAFTKIT_MARK_HITS(wal_direct_refused) == 0);
    CHECK(RAFTKIT_MARK_HITS(wal_rotated_sealed_early) > 0);
    CHECK(RAFTKIT_MARK_HITS(wal_rotated_named_early) > 0);
    CHECK(RAFTKIT_MARK_HITS(wal_row_7_placeholder) > 0);
    CHECK(total.rotted > 0);
    for (std::size_t kind = 0; kind < std::variant_size_v<fault_kind>; ++kind) {
        CAPTURE(kind);
        CHECK(total.performed[kind] > 0);
    }
    CHECK(total.refused > 0);
}

// Nothing happens to it but what a plan says.
swarm calm(u32 voters) {
    swarm made = with_features_of_0_3(draw_swarm(1));
    made.voters = voters;
    made.spares = made.dead_at_rest = 0;
    made.wire = {};
    made.links = {};
    made.change_every = {};
    made.disk_max = milliseconds(1);
    made.run_for = seconds(8);
    made.snapshot_every = made.trailing = 0;
    made.image_weight = 0;
    made.blocking_log = made.repairs = false;
    made.chain_max = made.time_scale = 1;
    made.from_backup = made.founds_on_request = made.exceeds_fault_model = false;
    return made;
}
fault_action at(i64 ms, fault_kind what) { return {instant{} + milliseconds(ms), what}; }

template <class Mark>
u64 hits() {
    return raftkit::detail::mark_of<Mark>.hits.load();
}

swarm sabotaged(u64 seed, sabotage defect) {
    swarm made = with_features_of_0_3(draw_swarm(seed));
    made.defect = defect;
    made.numbers.prevote = true;  // Split votes would make a defect depend on more of the plan.
    return made;
}
// What a process says on stderr that an assertion ends.
template <class Run>
std::string last_words_of(Run doomed) {
    std::FILE* said = std::tmpfile();
    REQUIRE(said != nullptr);
    std::fflush(nullptr);
    const pid_t child = ::fork();
    if (child == 0) {
        ::dup2(::fileno(said), STDERR_FILENO);
        std::signal(SIGABRT, SIG_DFL);
        doomed();
        ::_exit(0);
    }
    int status = 0;
    ::waitpid(child, &status, 0);
    CHECK(WIFSIGNALED(status));
    std::string words;
    std::rewind(said);
    for (int next = 0; (next = std::fgetc(said)) != EOF;) words += static_cast<char>(next);
    std::fclose(said);
    return words;
}
// The first seed whose run shows the defect.
u64 seed_that_shows(sabotage defect) {
    for (u64 seed = 1; seed <= 60; ++seed) {
        if (!run_apart([&] { return cluster(sabotaged(seed, defect)).run(); }).ok) return seed;
    }
    return 0;
}

}  // namespace

TEST_CASE("a cluster of real nodes keeps its promises under every seed and comes to rest") {
    // 2000 seeds in a release build
    // scenarios D50, D85, D87, F105, J139: reads and writes of clients on several keys are judged
    // (I-8), under partitions, crashes, power cuts and nodes that stand still
    const seed_range seeds = seeds_from(1, seeds_default);
    const auto total = run_seeds(seeds, draw_swarm);
    if (total && seeds.count >= few) check_enough_happened(*total, seeds.count);
}

// Images are large and changes small, so that chains grow, break, are shipped and begun anew.
TEST_CASE("a cluster whose snapshots are chains keeps its promises as well") {
    const seed_range seeds = seeds_from(1'000'001, seeds_default, 4);
    const u64 saved = hits<marks::sim_delta_saved>(), sent = hits<marks::sim_chain_installed>();
    const auto total = run_seeds(seeds, with_snapshot_chains);
    if (!total || seeds.count < few) return;
    CHECK(hits<marks::sim_delta_saved>() > saved + seeds.count * 5);
    CHECK(hits<marks::sim_chain_installed>() > sent);
    CHECK(total->installs > 0);
    CHECK(total->crashes > seeds.count / 4);
}

// Most seeds strike a disk before there is anything to strike, or may not strike it at all: here
// there are snapshots and several segments soon, and a minority to lose.
TEST_CASE("a cluster whose disks rot keeps its promises as well") {
    const seed_range seeds = seeds_from(3'000'001, seeds_default, 4);
    const auto total = run_seeds(seeds, [](u64 seed) {
        swarm drawn = draw_swarm(seed);
        drawn.voters = seed % 2 == 0 ? 3 : 5;
        drawn.spares = drawn.dead_at_rest = 0;
        drawn.change_every = drawn.replace_every = drawn.damage_every = {};
        drawn.disk_fault_every = drawn.import_every = {};
        drawn.rot_every = milliseconds(200);
        drawn.snapshot_every = 1 + seed % 9;
        drawn.trailing = 50;
        drawn.value_bytes_max = 3000;
        return drawn;
    });
    if (total && seeds.count >= 1500 / 4) check_disks_rotted(*total);
}

// Under every fault that a seed draws, and with snapshots of every kind.
TEST_CASE("a cluster whose state is replaced now and then keeps its promises as well") {
    const seed_range seeds = seeds_from(2'000'001, seeds_default, 4);
    const u64 replaced = hits<marks::sim_state_replaced>();
    if (!run_seeds(seeds, replaced_now_and_then) || seeds.count < few) return;
    CHECK(hits<marks::sim_state_replaced>() > replaced + seeds.count / 2);
}

TEST_CASE("commands during a replace_state leave enough space to commit its end") {
    CHECK(run_old_seed(replaced_now_and_then(73'000'610)).ok);
}

TEST_CASE("a series of membership changes does not grow a full backlog without a limit") {
    CHECK(run_old_seed(replaced_now_and_then(84'000'469)).ok);
}

TEST_CASE("a trusted founder whose backup is corrupt takes the history id of its first leader") {
    CHECK(run_old_seed(replaced_now_and_then(74'000'150)).ok);
}

TEST_CASE("another node can bootstrap the cluster if the chosen node's backup is corrupt") {
    CHECK(run_old_seed(replaced_now_and_then(87'000'786)).ok);
}

TEST_CASE("a founder that is repaired during its first start catches up without a lost founder") {
    CHECK(run_old_seed(left_to_heal(88'000'238)).ok);
}

TEST_CASE("a simulated member of version 0.1 answers no marker after a failed write") {
    CHECK(run_old_seed(draw_swarm(91'000'698)).ok);
}

TEST_CASE("the delayed claim of a new member does not make an unrelated founder trust it") {
    CHECK(run_old_seed(draw_swarm(94'003'135)).ok);
}

TEST_CASE("founders with different start rules keep one history id after their first commit") {
    CHECK(run_old_seed(draw_swarm(94'003'359)).ok);
}

TEST_CASE("a quorum with a witness recovers once a slow leader has sent its snapshot") {
    CHECK(run_old_seed(with_snapshot_chains(94'002'405)).ok);
}

TEST_CASE("a voter that has caught up by snapshot ranks above one with a backlog") {
    CHECK(run_old_seed(with_snapshot_chains(112'004'229)).ok);
}

TEST_CASE("a stalled leader times its slow disk although forwarded requests keep arriving") {
    CHECK(run_old_seed(asked_again(97'000'705)).ok);
}

TEST_CASE("the target of a transfer counts the vote of a founder that it has never met") {
    CHECK(run_old_seed(draw_swarm(99'002'019)).ok);
}

TEST_CASE("without PreVote, a candidate with an old configuration yields to a newer voter") {
    CHECK(run_old_seed(draw_swarm(100'004'952)).ok);
}

TEST_CASE("an abandoned replace_state does not interrupt the snapshots that the quorum needs") {
    CHECK(run_old_seed(replaced_now_and_then(102'004'887)).ok);
}

TEST_CASE("earlier transfers for a backlog do not delay the transfer for a stuck apply") {
    CHECK(run_old_seed(replaced_now_and_then(92'003'039)).ok);
}

TEST_CASE("a cluster that has no leader because of downgraded members names one to upgrade") {
    CHECK(run_old_seed(replaced_now_and_then(77'001'510)).ok);
}

TEST_CASE("writes continue while one follower has a backlog and the other needs a snapshot") {
    CHECK(run_old_seed(asked_again(86'000'367)).ok);
}

// Most seeds agree on keys late, or never.
TEST_CASE("a cluster whose clients ask again executes each request once") {  // I-18
    const seed_range seeds = seeds_from(4'000'001, seeds_default, 8);
    const u64 passed = hits<marks::sim_passed_on>();
    if (!run_seeds(seeds, asked_again) || seeds.count < few) return;
    CHECK(hits<marks::sim_passed_on>() > passed + seeds.count);
}

TEST_CASE("a cluster whose disks are emptied heals without an operator") {  // I-19, I-20
    const seed_range seeds = seeds_from(5'000'001, seeds_default, 8);
    const u64 healed = hits<marks::sim_healed>();
    if (!run_seeds(seeds, left_to_heal) || seeds.count < few) return;
    CHECK(hits<marks::sim_healed>() > healed);
}

TEST_CASE("a leader with a full disk sends its log to the only voter that can succeed it") {
    CHECK(run_old_seed(left_to_heal(76'002'557)).ok);
}

TEST_CASE("a node stops if a sync fails while a write waits for space") {
    CHECK(run_or_tell(with_snapshot_chains(880'000'830)).ok);
}

TEST_CASE("a founder without commands returns after its cofounders were replaced") {
    CHECK(run_old_seed(left_to_heal(78'003'545)).ok);
    CHECK(run_old_seed(wiped_often(79'001'403)).ok);
}

TEST_CASE("a leader whose slow reads hold up a voter of the quorum gives up leadership") {
    CHECK(run_old_seed(asked_again(79'003'616)).ok);
}

TEST_CASE("a node without state keeps space for the snapshot that it waits for") {
    CHECK(run_old_seed(draw_swarm(79'004'647)).ok);
    CHECK(run_old_seed(asked_again(79'004'647)).ok);
    CHECK(run_old_seed(replaced_now_and_then(79'004'647)).ok);
}

TEST_CASE("a leader admits no batch that would fill its followers' disks before it commits") {
    CHECK(run_old_seed(draw_swarm(78'003'421)).ok);
}

TEST_CASE("writes continue while a minority stays impaired") {  // I-22
    using enum swarm::impairment;
    const u64 impaired = hits<marks::sim_leader_impaired>();
    u64 runs = 0;
    for (const auto how : {hung_disk, slow_disk, full_disk, stuck_apply, slow_inbound}) {
        for (u64 seed = 1; seed <= 4; ++seed, ++runs) {
            swarm drawn = calm(seed % 2 == 0 ? 3 : 5);
            drawn.seed = seed;
            drawn.numbers.prevote = drawn.numbers.check_quorum = drawn.machine.apply_thread = true;
            drawn.lasting = {{how, how}, seconds(20), false, seed > 2};
            CHECK(run_or_tell(drawn, {}).exercised.has(coverage::feature::lasting_fault));
        }
    }
    CHECK(hits<marks::sim_leader_impaired>() >= impaired + runs / 2);
}

TEST_CASE("a node of an unrelated cluster with the same ids affects neither cluster") {  // I-23
    for (u64 seed = 8; seed < 16; ++seed) {
        swarm drawn = calm(3);
        drawn.seed = seed;
        drawn.heals = false;
        drawn.checks_directories = (seed & 1) != 0;
        drawn.mistake = {true, (seed & 2) != 0, (seed & 4) != 0};
        CHECK(run_or_tell(drawn, {}).exercised.has(drawn.mistake.leftover_directory
                                                       ? coverage::feature::leftover_directory
                                                       : coverage::feature::wrong_address));
    }
}

TEST_CASE("timers fire in a cluster whose founders all restarted before the first election") {
    for (const i64 restart_ms : {1, 3, 10, 500}) {
        CAPTURE(restart_ms);
        swarm drawn = calm(3);
        drawn.old_members = drawn.heals = false;
        drawn.raise_every = {};
        drawn.machine.timer_delay = milliseconds(100);
        const fault_plan plan =
            admit(drawn, {at(restart_ms, fault::blackout{milliseconds(5), {}})});
        CHECK(run_or_tell(drawn, plan).exercised.has(coverage::feature::timers));
    }
}

TEST_CASE("the same seed gives the same run of real nodes") {  // I-15
    for (u64 seed : {4U, 21U}) {
        const run_outcome once = cluster(draw_swarm(seed)).run();
        const run_outcome twice = cluster(draw_swarm(seed), true).run();
        CHECK(once.fingerprint == twice.fingerprint);
        CHECK(once.committed == twice.committed);
        CHECK(once.tail.empty());
        CHECK_FALSE(twice.tail.empty());
    }
}

TEST_CASE("without an action a run is the same up to where it would have struck") {
    // The trace of the smaller plan begins like that of the whole one.
    const swarm drawn = draw_swarm(21);
    fault_plan plan = draw_faults(drawn);
    REQUIRE(plan.actions.size() > 6);
    const auto lines_of = [&](const fault_plan& of) {
        cluster tried(drawn, of, true);
        tried.tail_lines = ~std::size_t{0};
        return tried.run().tail;
    };
    const std::string whole = lines_of(plan);
    const std::size_t last = plan.actions.size() - 1;
    const std::string struck = "nemesis: " + words(plan.actions[last].what);
    std::size_t until = 0;  // the line of that action
    for (std::size_t nth = 0; nth <= last; ++nth) until = whole.find("nemesis: ", until + 1);
    REQUIRE(until != std::string::npos);
    CHECK(whole.compare(until, struck.size(), struck) == 0);
    until = whole.rfind('\n', until);
    plan.actions.erase(plan.actions.begin() + static_cast<std::ptrdiff_t>(last));
    const std::string smaller = lines_of(plan);
    REQUIRE(until > 500);
    CHECK(smaller.substr(0, until) == whole.substr(0, until));
    CHECK(smaller != whole);
}

TEST_CASE("what is broken on purpose is found, and its plan becomes small") {
    struct row {
        sabotage defect;
        const char* kind;
        std::size_t actions_max;
    };
    for (const row& each :
         {row{sabotage::early_acknowledgement, "I-5", 2}, row{sabotage::forgotten_vote, "I-5", 2},
          row{sabotage::misread_command, "I-4", 3}}) {
        CAPTURE(each.kind);
        const u64 seed = seed_that_shows(each.defect);
        REQUIRE(seed != 0);
        CAPTURE(seed);
        const swarm drawn = sabotaged(seed, each.defect);
        const fault_plan plan = draw_faults(drawn);
        const run_outcome failed = cluster(drawn, plan, false).run();
        CHECK(failure_kind(failed.why) == each.kind);
        const shrunk_failure small = shrink(drawn, plan, failed, 120);
        INFO(words(small));
        CHECK_FALSE(small.outcome.ok);
        CHECK(failure_kind(small.outcome.why) == each.kind);
        CHECK(small.plan.actions.size() <= each.actions_max);
        CHECK(small.plan.actions.size() <= plan.actions.size());
        CHECK(words(small).find("replay: RAFTKIT_SEED=" + std::to_string(seed)) !=
              std::string::npos);
        // It is the defect that fails, not the plan.
        swarm sound = small.in;
        sound.defect = sabotage::none;
        CHECK(cluster(sound, small.plan, false).run().ok);
        CHECK(cluster(draw_swarm(seed)).run().ok);
    }
}

TEST_CASE("an assertion that fails in a run is told in words, with the few actions that it takes") {
    const u64 seed = seed_that_shows(sabotage::false_fact);
    REQUIRE(seed != 0);
    const std::string told =
        last_words_of([&] { run_or_tell(sabotaged(seed, sabotage::false_fact)); });
    INFO(told);
    const auto says = [&](const std::string& words) {
        return told.find(words) != std::string::npos;
    };
    CHECK(says("raftkit: assertion failed: "));
    CHECK(says("\nreplay: RAFTKIT_SEED=" + std::to_string(seed) + "\n"));
    CHECK(says("\n1 of "));
    CHECK(says(" actions reproduce the failure"));
    CHECK(says("the end of its trace:\n"));
    CHECK(says(" is killed\n"));
}

TEST_CASE("a minority that never comes back is not waited for") {
    u64 buried = 0;
    for (u64 seed = 1; seed < 400 && buried < 3; ++seed) {
        swarm drawn = draw_swarm(seed);
        if (drawn.dead_at_rest == 0) continue;
        CHECK(run_or_tell(drawn).ok);
        ++buried;
    }
    CHECK(buried == 3);
}

// recovery 4: nobody can tell what the damaged ones had acknowledged last; the others can.
TEST_CASE("two damaged voters of five cost nothing, and both are replaced") {
    u64 refused = 0, came_back = 0;
    const auto garbage = [](u32 place, u64 sector) {
        return fault::disk{{place, false}, {disk_fault::garbage, stored_file::segment, sector}, {}};
    };
    for (u64 sector = 1; sector <= 12; ++sector) {
        CAPTURE(sector);
        const swarm five = calm(5);
        std::vector<fault_action> wanted{at(1800, garbage(1, sector)), at(2000, garbage(3, sector)),
                                         at(2300, fault::kill{{0, true}, true, milliseconds(50)})};
        const run_outcome damaged = run_or_tell(five, admit(five, wanted));
        CHECK(damaged.ok);
        CHECK(damaged.writes > 10);
        refused += damaged.refused;
        swarm mending = five;
        mending.repairs = true;
        const run_outcome mended = run_or_tell(mending, admit(mending, wanted));
        CHECK(mended.ok);
        came_back += damaged.refused - mended.refused;
        wanted.push_back(at(2500, fault::replace{{1, false}, sector % 2 == 0}));
        wanted.push_back(at(2500, fault::replace{{3, false}, sector % 3 == 0}));
        const run_outcome replaced = run_or_tell(five, admit(five, wanted));
        CHECK(replaced.ok);
        CHECK(replaced.refused == 0);  // whoever refused was replaced
    }
    CHECK(refused > 0);
    CHECK(came_back > 0);
}

TEST_CASE("an install that is interrupted is finished, by what had arrived if that is still sent") {
    // Node 3 is away while the others save and compact. Its image has ten pieces.
    using loss = fault::interrupt::loss;
    for (const loss of : {loss::taker, loss::sender, loss::link}) {
        CAPTURE(static_cast<int>(of));
        swarm three = calm(3);
        three.image_weight = 40'000;
        const fault::interrupt cut{4, of, false, milliseconds(200)};  // what it had stays
        const fault_plan plan = admit(
            three, {at(1500, fault::isolate{{2, false}}), at(2700, fault::snapshot{{0, false}}),
                    at(2700, fault::snapshot{{1, false}}), at(3000, cut), at(3000, fault::join{})});
        const u64 interrupted = hits<marks::sim_install_interrupted>();
        const u64 resumed = hits<marks::sim_install_resumed>();
        const run_outcome ended = run_or_tell(three, plan);
        CHECK(ended.ok);
        CHECK(ended.installs > 0);
        CHECK(hits<marks::sim_install_interrupted>() == interrupted + 1);
        if (of == loss::taker) CHECK(hits<marks::sim_install_resumed>() > resumed);
    }
}

TEST_CASE("a node that can't read its own log on ends, and comes back") {
    const swarm one = calm(1);
    const auto unreadable =
        fault::disk{{0, false}, {disk_fault::read_error, stored_file::segment}, {}};
    const fault_plan plan =
        admit(one, {at(2500, fault::restart{{0, false}, {}}), at(2500, unreadable)});
    REQUIRE(plan.actions.size() == 2);
    const run_outcome ended = run_or_tell(one, plan);
    CHECK(ended.ok);
    CHECK(ended.writes > 10);
}
