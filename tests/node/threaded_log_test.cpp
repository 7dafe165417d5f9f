// A node whose log is a byte_log::threaded, in header-only and in precompiled mode.

#include <doctest/doctest.h>

#include <atomic>

#include <raftkit/open_custom.hpp>
#include <raftkit/storage/byte_log.hpp>

#include <node/support/loop_cluster.hpp>
#include <support/gated_store.hpp>

namespace threaded_log_test {

using namespace node_tests;
using testing_support::gated_table;

struct letter_count {
    u64 letters = 0;
    void apply(std::string_view word) { letters += word.size(); }
    std::string snapshot() const { return std::to_string(letters); }
    void restore(std::string&& copy) { letters = std::stoull(copy); }
};
u64 letters_of(const letter_count& state) { return state.letters; }

auto open_on(gated_table& table, const directory& files) {
    open_options options;
    options.node.who.self = {1};
    options.directory = files.path;
    options.addresses = {{{1}, free_address()}};
    use_long_election_timeouts(options.node);
    return open<letter_count>(
        options.with(byte_log::threaded(testing_support::gated_store{&table})));
}

TEST_CASE("a node with a threaded log keeps its state over snapshots and restarts") {
    directory files;
    gated_table table;
    for (u64 life = 1; life <= 3; ++life) {
        auto node = open_on(table, files);
        REQUIRE(node);
        REQUIRE(node->call("ab", hang_timeout));
        REQUIRE(node->snapshot(hang_timeout));
        REQUIRE(node->call("c", hang_timeout));
        const auto letters = node->read(letters_of, hang_timeout);
        CHECK((letters && *letters == 3 * life));
    }
}

TEST_CASE("event-loop iterations stay under 50 ms while a commit of a threaded log blocks") {
    directory files;
    gated_table table;
    std::atomic<u64> acknowledged = 0;
    u64 sent = 0;
    auto node = open_on(table, files);
    REQUIRE(node);
    REQUIRE(node->call("", hang_timeout));
    const auto send = [&] {
        ++sent;
        node->call("a", hang_timeout * 2, [&](error why, std::string_view) {
            if (!why) ++acknowledged;
        });
    };
    table.close_gate();
    send();
    CHECK(testing_support::eventually([&] { return table.is_blocked.load(); }));
    // A local read takes at least as long as the iteration that handles it and the command before
    // it. A busy host can delay any thread, so the series is repeated until it runs undisturbed.
    CHECK(testing_support::eventually([&] {
        duration longest{};
        for (int round = 0; round < 50; ++round) {
            const instant began = monotonic_now();
            send();
            if (!node->read_local(letters_of, hang_timeout)) return false;
            longest = std::max(longest, monotonic_now() - began);
        }
        return longest < milliseconds(50);
    }));
    CHECK(acknowledged == 0);
    table.open_gate();
    CHECK(testing_support::eventually([&] { return acknowledged == sent; }));
}

}  // namespace threaded_log_test
