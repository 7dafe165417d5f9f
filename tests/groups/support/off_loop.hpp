#pragma once
// A state machine whose `apply` a test can block, for the tests of `apply_off_loop`.

#include <atomic>
#include <future>
#include <memory>
#include <string>

#include <raftkit/admin.hpp>
#include <raftkit/watch.hpp>

#include <groups/support/hosts.hpp>

namespace group_tests {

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

/// A set of words that waits at `gate` before it adds the word "slow".
struct slow_words : words {
    std::string apply(std::string_view word) {
        if (word == "slow") gate->wait();
        return words::apply(word);
    }

    barrier* gate = nullptr;
};

inline void ignore_reply(const result<std::string>& /*reply*/) {}

/// Returns the options of a single node with the directory and the address of the host `id`.
inline open_options single_node_options(const hosts& site, u64 id) {
    open_options options;
    options.node = site.common.node;
    options.addresses = site.common.addresses;
    options.storage = &site.disk;
    options.log = false;
    return options.self(id).data_in(site.directory(id));
}

/// Checks that a sole voter commits while its state machine is blocked, that no callback overlaps
/// with the state machine, and that a callback cannot wait for the node.
template <class Machine>
void check_applies_off_loop(replicated<Machine>& node) {
    must(node.execute("first", hang_timeout));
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
    // The published status may not show the first command yet.
    const index_t third{node.status().last.value + 3};
    for (int i = 0; i < 3; ++i) node.execute("next", hang_timeout, count);
    CHECK(eventually([&] { return node.status().commit >= third; }));
    CHECK(calls == 0);

    gate.is_open = true;
    CHECK(eventually([&] { return calls == 11; }));
    CHECK(nested.code == errc::invalid_option);
}

}  // namespace group_tests
