// Tests watches, leadership callbacks and the upgrade to typed commands with timers, through
// open().
#include <raftkit/watch.hpp>

#include <doctest/doctest.h>

#include <mutex>
#include <string>
#include <vector>

#include <raftkit/exactly_once.hpp>

#include <compiled/support/group.hpp>
#include <node/support/batch_counter.hpp>
#include <node/support/leases.hpp>

using namespace raftkit;
using lease_tests::grant;
using lease_tests::leases;
using node_tests::group;
using node_tests::keep_leadership;
using testing_support::eventually;

namespace {

constexpr duration timeout = seconds(60), hour = minutes(60);

// Collects the values that callbacks produce on a node's event loop.
template <class Value>
class collected {
public:
    void add(Value value) {
        const std::scoped_lock lock(mutex_);
        values_.push_back(std::move(value));
    }
    std::vector<Value> all() {
        const std::scoped_lock lock(mutex_);
        return values_;
    }
    std::vector<Value> wait_for(std::size_t count) {
        REQUIRE(eventually([&] { return all().size() >= count; }));
        return all();
    }

private:
    std::mutex mutex_;
    std::vector<Value> values_;
};

struct change {
    watch::cause why;
    index_t first, index;
    bool replay;
    std::string granted;  // The name in the command, if it is a `grant`.
    std::size_t leases;   // The number of leases in the state that the event showed.
};
auto record_into(collected<change>& changes) {
    return [&changes](const watch::event<leases>& event) {
        const std::optional<grant> granted = event.as<grant>();
        const bool replied = granted && event.reply_to<grant>();
        changes.add({event.why, event.first, event.index, event.replay,
                     replied ? granted->name : "", event.state.table.deadlines.size()});
    };
}

struct words {
    void apply(std::string_view word) { all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& saved) { all = std::move(saved); }
    std::string all;
};

// An earlier version of `leases`, without the field `note`, the other commands and the timers.
struct old_grant {
    std::string name;
    duration length;
};
struct old_leases {
    using command_set = typed::commands<typed::id<1, old_grant>>;
    instant apply(const old_grant& lease) {
        table.deadlines[lease.name] = instant{} + lease.length;
        return {};
    }
    lease_tests::lease_table snapshot() const { return table; }
    void restore(lease_tests::lease_table&& saved) { table = std::move(saved); }
    lease_tests::lease_table table;
};

}  // namespace

TEST_CASE("a watch sees each command and timer with the state as of its index") {
    const group nodes(1);
    collected<change> changes;
    auto node = open<leases>(nodes.options(1).watch<leases>(record_into(changes))).value();
    for (const char* name : {"a", "b", "c"})
        node.execute(grant{name, hour}, timeout, [](result<instant>) {});
    REQUIRE(node.execute(grant{"short", milliseconds(5)}, timeout));
    const std::vector<change> seen = changes.wait_for(5);
    REQUIRE(seen.size() == 5);
    for (std::size_t i = 0; i < 4; ++i) {
        CHECK(seen[i].why == watch::cause::command);
        CHECK(seen[i].leases == i + 1);
        CHECK(seen[i].index < seen[i + 1].index);
        CHECK_FALSE(seen[i].replay);
    }
    CHECK(seen[1].granted == "b");
    CHECK(seen[4].why == watch::cause::timer);
    CHECK(seen[4].leases == 3);
}

TEST_CASE("after a restart, a watch tells the snapshot and the replay from live commands") {
    const group nodes(1);
    snapshot_id saved;
    compaction::trailing kept;
    SUBCASE("with the whole log") {}
    SUBCASE("with a compacted log") { kept.entries = 0; }
    {
        open_options options = nodes.options(1);
        options.node.snapshot_fallback = false;
        auto node = open<leases>(options.with(trigger::manual{}, kept)).value();
        REQUIRE(node.execute(grant{"saved", hour}, timeout));
        saved = node.snapshot(timeout).value();
        REQUIRE(node.execute(grant{"logged", hour}, timeout));
    }
    collected<change> changes;
    auto node = open<leases>(nodes.options(1).watch<leases>(record_into(changes))).value();
    REQUIRE(node.execute(grant{"live", hour}, timeout));
    const std::vector<change> seen = changes.all();
    REQUIRE(seen.size() == 3);
    CHECK((seen[0].why == watch::cause::skipped && seen[0].first == index_t{1}));
    CHECK((seen[0].index == saved.at.index && seen[0].replay && seen[0].leases == 1));
    CHECK((seen[1].granted == "logged" && seen[1].replay));
    CHECK((seen[2].granted == "live" && !seen[2].replay));
}

TEST_CASE("a watch is told which entries a snapshot install has skipped") {
    const group nodes(3);
    const auto compacting = [&](u64 id) {
        open_options options = nodes.options(id);
        options.node.snapshot_fallback = false;
        return options.with(compaction::trailing{.entries = 0});
    };
    auto one = open<words>(compacting(1)).value(), two = open<words>(compacting(2)).value();
    std::optional three(open<words>(compacting(3)).value());
    keep_leadership(one, compacting(1).options);
    REQUIRE(one.execute("a", timeout));
    REQUIRE(three->read([](const words&) {}, timeout));
    three.reset();
    REQUIRE(one.execute("b", timeout));
    // Only on the event loop is the status certain to include the command already.
    const index_t missed =
        one.read_local([&](const words&) { return one.status().last; }, timeout).value();
    REQUIRE(eventually([&] {
        REQUIRE(one.execute("", timeout));
        REQUIRE(one.snapshot(timeout));
        return one.status().first > missed;
    }));

    collected<std::string> skipped;
    three = open<words>(nodes.options(3).watch<words>([&](const watch::event<words>& event) {
                if (event.why == watch::cause::skipped && event.first <= missed &&
                    missed <= event.index && !event.replay)
                    skipped.add(event.state.all);
            })).value();
    CHECK(skipped.wait_for(1)[0] == "ab");
}

TEST_CASE("a later watch starts with the current state, and omits duplicate requests") {
    const group nodes(1);
    auto node = open<exactly_once<leases>>(nodes.options(1)).value();
    REQUIRE(node.execute(grant{"early", hour}, timeout));
    collected<change> changes;
    watch::subscription watching = node.watch(record_into(changes));
    const any_member::request_key key{.session = "client", .until = node.latest_until()};
    for (int i = 0; i < 2; ++i) REQUIRE(node.execute_once(key, grant{"once", hour}, timeout));
    const auto captured = std::make_shared<int>();
    node.on_leadership([captured](watch::leadership) {}).cancel();
    CHECK(captured.use_count() == 1);
    watching.cancel();
    REQUIRE(node.execute(grant{"unwatched", hour}, timeout));

    const std::vector<change> seen = changes.all();
    REQUIRE(seen.size() == 2);
    CHECK((seen[0].why == watch::cause::skipped && seen[0].leases == 1));
    CHECK(seen[1].granted == "once");
}

TEST_CASE("commands are applied in batches unless a watch needs the state after each one") {
    using node_tests::batch_counter;
    const group nodes(1);
    collected<std::string> seen;
    auto node = open<batch_counter>(nodes.options(1)).value();
    REQUIRE(node.execute("+", timeout));
    const auto batched = node.watch([&](const watch::batched_event<batch_counter>& event) {
        if (event.why == watch::cause::command)
            seen.add(std::string(event.reply) + " of " + std::to_string(event.state.count()));
    });
    // Commands that are submitted from the event loop enter the log together.
    const auto submit_two = [&](const batch_counter&) {
        for (int i = 0; i < 2; ++i) node.execute("+", timeout, [](const auto&) {});
    };
    REQUIRE(node.read_local(submit_two, timeout));
    CHECK(seen.wait_for(2) == std::vector<std::string>{"2 of 3", "3 of 3"});

    const auto exact = node.watch([](const auto&) {});
    REQUIRE(node.read_local(submit_two, timeout));
    CHECK(seen.wait_for(4)[2] == "4 of 4");
}

TEST_CASE("a subscription can cancel itself, and can outlive its node") {
    const group nodes(1);
    watch::subscription first, outliving, after_stop;
    std::atomic<int> calls = 0;
    auto node = open<words>(nodes.options(1)).value();
    first = node.watch([&](const watch::event<words>& event) {
        if (event.why != watch::cause::command) return;
        ++calls;
        first.cancel();
    });
    outliving = node.watch([](const watch::event<words>&) {});
    for (const char* word : {"a", "b"}) REQUIRE(node.execute(word, timeout));
    node.stop();
    after_stop = node.watch([&](const watch::event<words>&) { ++calls; });
    CHECK(calls == 1);
}

TEST_CASE("open() rejects a watch for another state machine type") {
    const group nodes(1);
    const auto node = open<words>(nodes.options(1).watch<leases>([](const auto&) {}));
    CHECK(node.why().code == errc::invalid_option);
}

TEST_CASE("leadership is reported in order, after all entries of earlier terms are applied") {
    const group nodes(3);
    auto one = open<words>(nodes.options(1)).value(), two = open<words>(nodes.options(2)).value();
    const auto three = open<words>(nodes.options(3)).value();
    keep_leadership(one, nodes.options(1));  // A transfer must finish within an election timeout.
    REQUIRE(one.execute("a", timeout));

    collected<watch::leadership> at_one, at_two;
    const auto first = one.on_leadership([&](watch::leadership now) { at_one.add(now); });
    std::string applied;
    collected<std::string> applied_at_gain;
    const auto watching =
        two.watch([&](const watch::event<words>& event) { applied = event.state.all; });
    const auto second = two.on_leadership([&](watch::leadership now) {
        at_two.add(now);
        if (!now.gained) return;
        two.execute("c", timeout, [&, before = applied](result<void> done) {
            applied_at_gain.add(done ? before : "failed");
        });
    });
    // Node 1 was already leading when its callback was registered.
    REQUIRE(at_one.wait_for(1)[0].gained);
    REQUIRE(one.execute("b", timeout));
    REQUIRE(one.transfer({2}, timeout));
    CHECK(applied_at_gain.wait_for(1)[0] == "ab");
    two.stop();

    const std::vector<watch::leadership> old = at_one.all(), next = at_two.all();
    REQUIRE((old.size() >= 2 && next.size() == 2));
    CHECK((!old[1].gained && old[1].term == old[0].term));
    CHECK((next[0].gained && next[0].term > old[0].term));
    CHECK((!next[1].gained && next[1].term == next[0].term));
}

TEST_CASE("timers and new fields start only after the last member is upgraded") {
    const group nodes(2);
    collected<error> warnings;
    struct warning_observer {
        collected<error>* into;
        void on(const rejected& event) const noexcept {
            if (!event.peer && event.why.code == errc::not_started) into->add(event.why);
        }
    };
    {
        auto one = open<old_leases>(nodes.options(1)).value();
        const auto two = open<old_leases>(nodes.options(2)).value();
        REQUIRE(one.execute(old_grant{"old", milliseconds(1)}, timeout));
    }
    auto one = open<leases>(nodes.options(1).with(warning_observer{&warnings})).value();
    const auto expired = [&] {
        return one.read([](const leases& state) { return state.table.expired.size(); }, timeout)
            .value();
    };
    {
        const auto two = open<old_leases>(nodes.options(2)).value();
        REQUIRE(one.execute(grant{"new", milliseconds(1)}, timeout));
        CHECK(one.execute(grant{"noted", hour, "note"}, timeout).why().code == errc::incompatible);
        CHECK(to_string(warnings.wait_for(1)[0]).find("raise_level()") != std::string::npos);
        CHECK(expired() == 0);
    }
    {
        auto two = open<leases>(nodes.options(2)).value();
        // The leader rejects the request as invalid until it has noticed that node 2 restarted.
        REQUIRE(testing_support::retry_on(
            {errc::invalid_change, errc::busy, errc::change_in_progress, errc::not_leader},
            [&] { return one.raise_level(timeout); }));
        CHECK(one.execute(grant{"noted", hour, "note"}, timeout));
        CHECK(eventually([&] { return expired() == 2; }));
    }
    CHECK(open<old_leases>(nodes.options(2)).why().code == errc::incompatible);
}
