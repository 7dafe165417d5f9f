#pragma once
// Checks of the option `apply_off_loop`, which tests run on each kind of handle.

#include <doctest/doctest.h>

#include <atomic>

#include <raftkit/admin.hpp>
#include <raftkit/watch.hpp>

#include <support/waiting.hpp>

namespace testing_support {

/// Blocks the threads that call wait() until the test opens it, or for `hang_timeout`.
struct barrier {
    void wait() {
        ++arrived;
        if (!eventually([this] { return is_open.load(); })) has_expired = is_open = true;
    }
    [[nodiscard]] bool holds(int threads) const {
        return eventually([&] { return arrived >= threads; });
    }

    std::atomic<int> arrived{0};
    std::atomic<bool> is_open{false}, has_expired{false};
};

/// Checks that a sole voter commits while its state machine is blocked, that no callback overlaps
/// with the state machine, and that a callback cannot wait for the node.
template <class Machine>
void check_applies_off_loop(raftkit::replicated<Machine>& node) {
    using namespace raftkit;
    REQUIRE(node.execute("first", hang_timeout));
    barrier gate;
    error nested;
    const auto block = [&](const Machine&) {
        nested = node.execute("nested", hang_timeout).why();
        gate.wait();
    };
    node.read(block, hang_timeout, [](const result<void>&) {});
    REQUIRE(gate.holds(1));

    std::atomic<int> calls{0};
    const auto count = [&](const auto&) { ++calls; };
    const auto watching = node.watch([&](const watch::event<Machine>&) { ++calls; });
    const auto leading = node.on_leadership(count);
    node.members(hang_timeout, count);
    node.template update_policy<trigger::standard>(count, hang_timeout, count);
    // The published status may lack the leader's first entry and the first command.
    const index_t third{node.status().last.value + 3};
    for (int i = 0; i < 3; ++i) node.execute("next", hang_timeout, count);
    CHECK(eventually([&] { return node.status().commit >= third; }));
    CHECK(calls == 0);

    gate.is_open = true;
    CHECK(eventually([&] { return calls == 11; }));
    CHECK(nested.code == errc::invalid_option);
}

}  // namespace testing_support
