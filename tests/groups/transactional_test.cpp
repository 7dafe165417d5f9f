// Checks a transactional state machine with timers and exactly_once, through open() and in a host.

#include <atomic>
#include <string>

#include <raftkit/admin.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/node/restore_to.hpp>
#include <raftkit/snapshot/capture/merge_log.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/watch.hpp>

#include <compiled/support/group.hpp>
#include <groups/support/hosts.hpp>
#include <support/stored_leases.hpp>

namespace transactional_tests {

using namespace group_tests;
using stored_tests::grant;
using stored_tests::stored_leases;
using leases = exactly_once<stored_leases>;

constexpr grant for_a_day{86'400'000};

struct database_file {
    std::string contents;
    // The disk fails when it is to store this many leases.
    u64 fails_at = ~u64{0};

    stored_leases open(u32 batches_per_flush = 1) {
        const auto write = [this](const std::string& bytes) {
            if (stored_leases({bytes}).now.granted >= fails_at) return false;
            contents = bytes;
            return true;
        };
        return stored_leases({contents, write, batches_per_flush});
    }
};

replicated<leases> when_ready(result<replicated<leases>> opened) {
    replicated<leases> node = must(std::move(opened));
    REQUIRE(node.wait_for_leader(hang_timeout));
    REQUIRE(eventually([&] { return node.status().keyed; }));
    return node;
}
stored_leases::database state_of(replicated<leases>& node) {
    return must(node.read([](const stored_leases& state) { return state.now; }, hang_timeout));
}

// Calls `test(start)` for a node of open() and for a hosted group, on and off the event loop.
template <class Test>
void in_both_kinds_of_node(Test test) {
    for (const bool off_loop : {false, true}) {
        CAPTURE(off_loop);
        const node_tests::group one(1);
        open_options options = one.options(1);
        options.node.apply_off_loop = off_loop;
        test([&](stored_leases state) {
            return when_ready(open<leases>(options, std::move(state)));
        });
        hosts site(1);
        site.use_long_election_timeouts();
        site.common.node.apply_off_loop = off_loop;
        site.start_all();
        test([&](stored_leases state) {
            return when_ready(
                site[1].open<leases>(group_options(1).members({1}), std::move(state)));
        });
    }
}

TEST_CASE("stored replies and the clock survive a restart, lost writes and a restore") {
    in_both_kinds_of_node([](auto start) {
        database_file file;
        any_member::request_key key{"client"};
        instant previous_deadline{};
        for (u64 round = 0; round < 4; ++round) {
            if (round == 3) file.contents.clear();
            replicated<leases> node = start(file.open(round == 1 ? 1'000'000 : 1));
            if (round == 0) key.until = node.latest_until();
            for (key.number = 1; key.number <= round + 1; ++key.number)
                CHECK(must(node.execute_once(key, for_a_day, hang_timeout)) == 2 * key.number - 1);
            const instant deadline = state_of(node).deadlines.at(2 * round + 1);
            CHECK(deadline >= std::exchange(previous_deadline, deadline) + milliseconds(20));
            CHECK(must(node.execute(grant{20}, hang_timeout)) == 2 * round + 2);
            REQUIRE(eventually([&] { return state_of(node).expired == round + 1; }));
            if (round == 2) REQUIRE(node.snapshot(hang_timeout));
        }
    });
}

TEST_CASE("no reply, read or watch sees a batch whose commit failed") {
    in_both_kinds_of_node([](auto start) {
        database_file file{{}, 2};
        std::atomic<u64> watched = 0;
        any_member::request_key key{"client"};
        {
            replicated<leases> node = start(file.open());
            const auto subscription =
                node.watch([&](const watch::batched_event<stored_leases>& event) {
                    watched = event.state.now.granted;
                });
            CHECK(must(node.execute(for_a_day, hang_timeout)) == 1);
            key.until = node.latest_until();
            CHECK(node.execute_once(key, for_a_day, hang_timeout).why().code ==
                  errc::outcome_unknown);
            const auto granted = [](const stored_leases& state) { return state.now.granted; };
            CHECK_FALSE(node.read_local(granted, hang_timeout));
            CHECK_FALSE(node.read(granted, hang_timeout));
            CHECK(eventually([&] { return node.status().stop_cause.code == errc::io; }));
        }
        CHECK(watched == 1);
        file.fails_at = 9;
        replicated<leases> node = start(file.open());
        CHECK(must(node.execute_once(key, for_a_day, hang_timeout)) == 2);
        CHECK(state_of(node).granted == 2);
    });
}

TEST_CASE("a batch has one commit, and a batched watch omits its duplicates") {
    const node_tests::group one(1);
    database_file file;
    std::atomic<u64> commands = 0, in_larger_batch = 0, replies = 0;
    open_options options = one.options(1);
    options.watch<leases>([&](const watch::batched_event<stored_leases>& event) {
        if (event.why == watch::cause::command && ++commands < event.state.now.granted)
            ++in_larger_batch;
    });
    replicated<leases> node = when_ready(open<leases>(options, file.open()));
    const instant until = node.latest_until();
    // The read occupies the event loop, which therefore receives all requests at once.
    const auto send_each_thrice = [&](const stored_leases&) {
        for (u64 attempt = 0; attempt < 30; ++attempt) {
            node.execute_once({"client", 1 + attempt / 3, 0, until}, for_a_day, hang_timeout,
                              [&](result<u64> reply) { replies += reply ? 1 : 0; });
        }
    };
    must(node.read(send_each_thrice, hang_timeout));
    REQUIRE(eventually([&] { return replies == 30; }));
    CHECK(state_of(node).granted == 10);
    CHECK(commands == 10);
    CHECK(in_larger_batch > 0);
}

TEST_CASE("a snapshot without the records stops the node that restores it") {
    const node_tests::group one(1);
    const stored_leases empty({.bug = stored_tests::storage_bug::snapshot_without_records});
    must(when_ready(open<leases>(one.options(1), empty)).snapshot(hang_timeout));
    const auto node = open<leases>(one.options(1), empty);
    const auto failure = [&] { return node ? node->status().stop_cause : node.why(); };
    REQUIRE(eventually([&] { return bool(failure()); }));
    check_error(failure(), errc::corrupt, "load_records()");
}

TEST_CASE("merge_log and restore_to load the records of a snapshot") {
    const node_tests::group one(1);
    const node_tests::directory backups;
    const stored_leases empty(stored_leases::options{});
    replicated<leases> node = when_ready(open<leases>(one.options(1), empty));
    must(node.execute_once({"client", 1, 0, node.latest_until()}, for_a_day, hang_timeout));
    merge_log<leases> merged(empty);
    must(merged.restore(
        must(open_backup(must(node.export_snapshot(backups.path + "/1", hang_timeout))))));
    CHECK(merged.machine().requests().sessions() == 1);

    file_snapshots archive(backups.path + "/1");
    must(archive.recover({}));
    leases restored(empty);
    must(restore_to(restored, archive, {.index = merged.at().index}));
    CHECK(restored.requests().sessions() == 1);
}

TEST_CASE("a database needs its own data directory and all of its records") {
    const node_tests::group original(1), wiped(1), from_backup(1);
    const node_tests::directory backups;
    open_options importing = from_backup.options(1);
    database_file file;
    {
        replicated<leases> node = when_ready(open<leases>(original.options(1), file.open()));
        must(node.execute_once({"client", 1, 0, node.latest_until()}, for_a_day, hang_timeout));
        importing.begin_with = must(node.export_snapshot(backups.path + "/1", hang_timeout));
        must(node.execute(for_a_day, hang_timeout));
    }
    for (const open_options& options : {wiped.options(1), wiped.options(1), importing})
        check_error(open<leases>(options, file.open()).why(), errc::corrupt, "new or was wiped");

    stored_leases incomplete = file.open();
    incomplete.now.records.erase(std::prev(incomplete.now.records.end()));
    check_error(open<leases>(original.options(1), incomplete).why(), errc::corrupt,
                "load_records()");

    // The new cluster has the backup's leases, but not its sessions.
    file.contents.clear();
    for (int start = 0; start < 2; ++start) {
        replicated<leases> node = when_ready(open<leases>(importing, file.open()));
        const any_member::request_key key{"client", 1, 0, node.latest_until()};
        CHECK(must(node.execute_once(key, for_a_day, hang_timeout)) == 2);
    }
}

}  // namespace transactional_tests
