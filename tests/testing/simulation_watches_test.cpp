// Checks watches and the wiping of a custom store in simulation(). All runs share one node type.

#include <raftkit/testing/simulation.hpp>

#include <doctest/doctest.h>

#include <map>
#include <string>

#include <raftkit/exactly_once.hpp>
#include <raftkit/watch.hpp>

#include <node/support/batch_counter.hpp>
#include "../../examples/custom_policies/cabinet.hpp"

namespace {

using namespace raftkit;
using node_tests::batch_counter;
using testing::simulation_report;
namespace use = testing::use;

// A cluster whose snapshot stores keep their data outside the simulated disks.
struct counter_cluster {
    template <class... More>
    simulation_report run(More... more) {
        stores.clear();
        return testing::simulation<exactly_once<batch_counter>>(
            1, [](prng&) { return std::string("+"); }, options, more...,
            use::snapshots([this](testing::simulated_host& host) { return stores[host.id()]; }));
    }
    testing::simulation_options options{.faults = 4, .print = false, .wait_for_clock = false};
    std::map<node_id, custom::cabinet> stores;
};

bool mentions(const simulation_report& report, std::string_view phrase) {
    return report.text.find(phrase) != std::string::npos;
}

}  // namespace

TEST_CASE(
    "a simulated watch sees every executed command with its exact state, or is told of the gap") {
    bool rebuilds = true;
    u64 replayed = 0;
    const auto mirror = use::watch([&] {
        return [&, count = u64{0}](const watch::event<batch_counter>& event) mutable {
            if (event.why == watch::cause::skipped && rebuilds) count = event.state.count();
            if (event.why == watch::cause::command) ++count;
            if (event.replay) ++replayed;
            return count == event.state.count();
        };
    });
    const simulation_report correct = counter_cluster().run(mirror);
    CHECK_MESSAGE(correct.ok, correct.text);
    CHECK(replayed > 0);
    counter_cluster threaded;
    threaded.options.node.apply_off_loop = true;
    const simulation_report off_loop = threaded.run(mirror);
    CHECK_MESSAGE(off_loop.ok, off_loop.text);
    CHECK(off_loop.text != correct.text);
    rebuilds = false;
    const simulation_report wrong = counter_cluster().run(mirror);
    CHECK_FALSE(wrong.ok);
    CHECK_MESSAGE(mentions(wrong, "returned false after"), wrong.text);
}

TEST_CASE("a batched watch sees every executed command once, despite duplicates inside batches") {
    u64 behind_state = 0;
    const simulation_report report = counter_cluster().run(use::watch([&] {
        return [&, count = u64{0}](const watch::batched_event<batch_counter>& event) mutable {
            if (event.why == watch::cause::skipped) {
                count = event.state.count();
                return event.index == event.state_index;
            }
            if (++count < event.state.count()) ++behind_state;
            return event.command == "+" && event.reply == std::to_string(count) &&
                   event.state.count() - count <= event.state_index.value - event.index.value;
        };
    }));
    CHECK_MESSAGE(report.ok, report.text);
    CHECK(report.retries > 20);
    CHECK(behind_state > 100);
}

TEST_CASE("use::wipe lets the simulation wipe a node with a custom store") {
    counter_cluster nodes;
    nodes.options.faults = 0;
    bool erases = true;
    std::size_t erased = 0;
    const auto wipe = use::wipe([&](node_id id) { erased += erases ? nodes.stores.erase(id) : 0; });
    const simulation_report complete = nodes.run(wipe);
    CHECK_MESSAGE(complete.ok, complete.text);
    CHECK(erased == 1);

    erases = false;
    const simulation_report incomplete = nodes.run(wipe);
    CHECK_FALSE(incomplete.ok);
    CHECK_MESSAGE(mentions(incomplete, "use::wipe must erase everything"), incomplete.text);

    nodes.options.changes_membership = true;
    const simulation_report unwiped = nodes.run();
    CHECK_MESSAGE((unwiped.ok && mentions(unwiped, "Pass use::wipe")), unwiped.text);
}
