// The arguments of with() and the functions of admin.hpp, for single nodes and for groups.

#include <raftkit/admin.hpp>

#include <filesystem>
#include <fstream>
#include <memory>

#include <raftkit/groups_custom.hpp>
#include <raftkit/policy/presets.hpp>
#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/transport/inproc.hpp>

#include <compiled/support/group.hpp>
#include <compiled/support/notes.hpp>
#include <groups/support/hosts.hpp>
#include <support/admin_checks.hpp>
#include <support/stderr_capture.hpp>

using namespace group_tests;
using node_tests::by_callback;
using testing_support::check_administration;

namespace {

struct save_counter {
    void on(const snapshot_published&) noexcept { ++saves; }
    int saves = 0;
};
struct counting_preset : presets::dongting {
    save_counter observer{};
};

template <class Policy>
Policy policy_of(replicated<words>& node) {
    Policy copy;
    must(node.update_policy<Policy>([&](const Policy& now) { copy = now; }, hang_timeout));
    return copy;
}

// `node` was opened with a counting_preset and retention::newest{4}.
void check_preset(replicated<words>& node) {
    must(node.execute("word", hang_timeout));
    CHECK(must(node.open_snapshot(hang_timeout)).manifest().chunk_bytes == 64U << 10);
    CHECK(policy_of<trigger::standard>(node).entries.count == trigger::by_hand);
    CHECK(policy_of<retention::newest>(node).count == 4);
    CHECK(policy_of<save_counter>(node).saves == 1);
}

struct counted_reader : pinned_snapshot {
    std::shared_ptr<int> token;
};

struct sole_host : hosts {
    sole_host() : hosts(1) { use_long_election_timeouts(); }
};

}  // namespace

TEST_CASE("a group takes a preset, keeps its host's throttle, and can be administered") {
    sole_host site;
    auto node = must(site.start(1).open<words>(
        group_options(1).members({1}).with(retention::newest{4}, counting_preset{})));
    check_preset(node);
    CHECK(node.update_policy<hosting::host_throttle>([](auto&) {}, hang_timeout));
    check_administration(node, site.directory(9));
}

TEST_CASE("a precompiled node takes a preset, and can be administered") {
    const node_tests::group one(1);
    auto node = must(open<words>(one.options(1).with(counting_preset{}, retention::newest{4})));
    check_preset(node);
    check_administration(node, one.options(9).directory);
}

TEST_CASE("a preset without an observer keeps the logger") {
    const auto chosen = open_options().self(7).with(presets::low_latency{});
    CHECK(chosen.policies.observer.id == node_id{7});
    CHECK(chosen.policies.retention.count == 1);
}

TEST_CASE("with() combines a Transport, a Storage, a SnapshotStore, a preset and a policy") {
    inproc_hub hub;
    const node_tests::group one(1);
    open_options options = one.options(1).data_in("");
    options.addresses = {{{1}, "first"}};
    replicated<words> first =
        must(open<words>(options.with(inproc_transport(hub), retention::newest{4}, memory_storage(),
                                      counting_preset{}, memory_snapshots())));
    check_preset(first);

    options.self(2).join(first.status().cluster, "second");
    replicas<> others;
    others.put(2, open<words>(options.with(counting_preset{}, memory_snapshots(), memory_storage(),
                                           retention::newest{4}, inproc_transport(hub))));
    must(first.add_learner({2}, "second", hang_timeout));
    CHECK(others.applies(2, "word"));
    CHECK(
        others[2].replace_state(must(first.open_snapshot(hang_timeout)), hang_timeout).why().code ==
        errc::not_leader);
    check_administration(first, one.options(9).directory);
}

TEST_CASE("the state of one group moves to others without blocking, and through an export") {
    sole_host site;
    site.start(1);
    replicas<> source = site.create(1, {1}), target = site.create(2, {1});
    source.add("moved");
    const snapshot_id saved =
        must(by_callback<snapshot_id>([&](auto done) { source[1].snapshot(hang_timeout, done); }));
    CHECK(must(node_tests::by_coroutine(source[1].async_snapshot(hang_timeout))).at.index >=
          saved.at.index);
    pinned_snapshot pinned = must(by_callback<pinned_snapshot>(
        [&](auto done) { source[1].open_snapshot(hang_timeout, done); }));

    must(by_callback<void>([&](auto done) {
        source[1].update_policy<retention::newest>([](auto& kept) { kept.count = 1; }, hang_timeout,
                                                   done);
    }));
    source.add("later");
    group_options restored = group_options(3).members({1});
    restored.begin_with = must(source[1].export_snapshot(site.directory(9), hang_timeout));
    must(by_callback<void>(
        [&](auto done) { target[1].replace_state(std::move(pinned), hang_timeout, done); }));

    const auto text = [](const words& state) { return state.text; };
    CHECK(must(target[1].read(text, hang_timeout)) == "\nmoved\n");
    CHECK(must(must(site[1].open<words>(restored)).read(text, hang_timeout)) == "\nmoved\nlater\n");
}

TEST_CASE("the administrative calls can be awaited") {
    using node_tests::by_coroutine;
    sole_host site;
    site.start(1);
    replicas<> source = site.create(1, {1}), target = site.create(2, {1});
    source.add("moved");
    pinned_snapshot pinned = must(by_coroutine(source[1].async_open_snapshot(hang_timeout)));
    must(by_coroutine(target[1].async_replace_state(std::move(pinned), hang_timeout)));
    CHECK(target.applies(1, "moved"));
    must(by_coroutine(source[1].async_update_policy<retention::newest>(
        [](auto& kept) { kept.count = 7; }, hang_timeout)));
    CHECK(policy_of<retention::newest>(source[1]).count == 7);
}

TEST_CASE("an export rejects a directory that holds anything but the lock of a failed export") {
    sole_host site;
    site.start(1);
    replicas<> source = site.create(1, {1});
    source.add("word");
    const std::filesystem::path target = site.directory(9);
    std::filesystem::create_directory(target);
    REQUIRE(std::ofstream(target / "notes.txt").good());
    check_error(source[1].export_snapshot(target.string(), hang_timeout).why(),
                errc::invalid_option, "empty");
    std::filesystem::rename(target / "notes.txt", target / snapshot_disk::store_lock_name);
    must(source[1].export_snapshot(target.string(), hang_timeout));
}

TEST_CASE("replace_state() waits for a leader, and destroys its reader before it completes") {
    hosts site(2);
    site.use_long_election_timeouts();
    auto leaderless = must(site.start(1).open<words>(group_options(2).members({1, 2})));
    replicas<> source = site.create(1, {1});
    source.add("word");
    const auto token = std::make_shared<int>();
    counted_reader reader{must(source[1].open_snapshot(hang_timeout)), token};
    const duration timeout = milliseconds(100);
    const instant began = monotonic_now();
    const result<void> replaced = by_callback<void>([&](auto done) {
        leaderless.replace_state(std::move(reader), timeout,
                                 [&token, done](result<void> outcome) mutable {
                                     CHECK(token.use_count() == 1);
                                     done(outcome);
                                 });
    });
    CHECK_FALSE(replaced);
    CHECK(monotonic_now() - began >= timeout);
}

TEST_CASE("a host warns that a group does not use capture_delta()") {
    const testing_support::stderr_capture log;
    sole_host site;
    site.common.log = true;
    site.start(1);
    (void)site.create<note_machines::map_notes>(5, {1});
    site.stop(1);
    CHECK(log.text().find("group=5 the state machine has capture_delta()") != std::string::npos);
}
