// open<Machine>: a durable machine in one call.

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <functional>

#include <raftkit/exactly_once.hpp>
#include <raftkit/node/witness.hpp>
#include <raftkit/open.hpp>
#include <raftkit/policy/observe/tee.hpp>
#include <raftkit/snapshot/store/file_published.hpp>
#include <raftkit/snapshot/store/impl/file.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

#include <node/support/loop_cluster.hpp>
#include <support/admin_checks.hpp>
#include <support/off_loop_checks.hpp>
#include <support/stderr_capture.hpp>

using namespace node_tests;

namespace {

struct words {
    std::string all;
    std::string apply(std::string_view word) { return all += std::string(word) + " "; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};

// Whoever looks just when something was renamed: 20 ms in which the new name is known to nobody.
struct looked_at_files : posix_files {
    std::function<void()>* renamed = nullptr;
    result<void> rename(const std::string& from, const std::string& to) noexcept {
        const result<void> done = posix_files::rename(from, to);
        if (renamed != nullptr && *renamed) {
            (*renamed)();
            std::this_thread::sleep_for(std::chrono::milliseconds(20));
        }
        return done;
    }
};

open_options alone(const std::string& path) {
    open_options made;
    made.node.who.self = {1};
    made.node.heartbeat_interval = milliseconds(10);
    made.node.election_timeout_min = milliseconds(100);
    made.node.election_timeout_max = milliseconds(200);
    made.node.close_timeout = hang_timeout;
    made.node.apply_slice = milliseconds(5);
    made.directory = path;
    made.addresses = {{{1}, free_address()}};
    return made;
}

}  // namespace

TEST_CASE("a machine that was opened keeps what it was told, also over a restart") {
    directory files;
    for (u32 life = 0; life < 2; ++life) {
        auto opened = open<words>(alone(files.path));
        REQUIRE(opened.why().code == errc::ok);
        replicated<words> node = std::move(*opened);
        const auto reply = node.call("word", seconds(20));
        REQUIRE(reply);
        CHECK(*reply == (life == 0 ? "word " : "word word "));
        const auto length =
            node.read([](const words& here) { return here.all.size(); }, seconds(20));
        REQUIRE(length);
        CHECK(*length == reply->size());
        CHECK(node.status().phase == node_phase::serving);
    }
}

TEST_CASE("a node whose log or data directory is deleted stops, and names the file") {
    directory files;
    const std::string data = files.path + "/data";
    std::string deleted, expected;
    SUBCASE("the log file") {
        deleted = data + "/wal-0000000000000001.log";
        expected = "the log file " + deleted;
    }
    SUBCASE("the directory") {
        deleted = data;
        expected = data + "/";  // A new node may fail on its identity file before its log.
    }
    auto node = open<words>(alone(data));
    REQUIRE(node);
    REQUIRE(node->call("word", hang_timeout));
    REQUIRE(loop_cluster::eventually([&] {
        std::error_code in_use;  // The log may be creating a spare segment.
        std::filesystem::remove_all(deleted, in_use);
        return !node->call("", hang_timeout) && node->status().stop_cause;
    }));
    CHECK_FALSE(node->status().ready());
    const std::string message = to_string(node->status().stop_cause);
    CHECK_MESSAGE(message.find(expected) != std::string::npos, message);
}

TEST_CASE("the numbers of log, connections and node are set, and checked, through open()") {
    directory files;
    open_options asked = alone(files.path);
    wal_options log;
    log.segment_bytes = 1u << 20;
    asked.storage = &log;
    tcp_options wire;
    wire.reconnect_min = seconds(9);
    asked.transport = &wire;
    CHECK(std::string_view(open<words>(asked).why().where) == "tcp_options.reconnect_min");
    wire.reconnect_max = seconds(9);
    auto node = open<words>(asked);
    REQUIRE(node);
    REQUIRE(node->call("word", seconds(20)));
    u64 bytes = 0;
    for (const auto& each : std::filesystem::recursive_directory_iterator(files.path)) {
        std::error_code no_file;  // The log renames each spare segment when it has filled it.
        const u64 size = each.file_size(no_file);
        if (!no_file) bytes += size;
    }
    CHECK(bytes < 8u << 20);
    asked.node.snapshot_bytes_warn = 7;
    CHECK(node->reconfigure(asked.node));
    asked.node.heartbeat_interval = seconds(-1);
    CHECK(node->reconfigure(asked.node).why().code == errc::invalid_option);
}

TEST_CASE("a log of the program's own is told of the first start, and knows its node") {
    directory files;
    open_options asked = alone(files.path);
    asked.member(2, free_address());
    const testing_support::stderr_capture errors;
    const auto node = open<words>(asked.with(presets::log_lines{}));
    REQUIRE(node);
    std::string log;
    CHECK(loop_cluster::eventually([&] {
        log += errors.text();
        return log.find("raftkit[1] first start: waiting for node 2") != std::string::npos;
    }));
    CHECK(log.find("raftkit[1] first start: " + files.path + " is new\n") != std::string::npos);
}

TEST_CASE("open() finds a log in a tee, and none in other observers") {
    auto both = presets::with(raftkit::tee<null_observer, presets::log_lines>{});
    CHECK(detail::added_log(both) == &std::get<1>(both.observer.observers));
    default_policies plain;
    CHECK(detail::added_log(plain) == nullptr);
}

TEST_CASE("a new cluster begins with the snapshot that another one left") {
    directory files, more;
    {
        auto first = open<words>(alone(files.path));
        REQUIRE(first);
        REQUIRE(first->call("word", seconds(20)));
    }  // it saves when it ends
    const auto saved = published_in(posix_files{}, files.path + "/snap");
    REQUIRE(saved);
    REQUIRE(saved->size() == 1);
    open_options next = alone(more.path);
    next.begin_with = saved->front();
    auto second = open<words>(next);
    REQUIRE(second.why().code == errc::ok);
    CHECK(*second->call("more", seconds(20)) == "word more ");
    next = alone(more.path + "/other");
    next.begin_with = files.path;
    CHECK(to_string(open<words>(next).why()) ==
          "the directory is not a snapshot, but it contains the snapshot " + saved->front() +
              ". Give the path of that snapshot");
    next.begin_with = "/nowhere";
    CHECK(open<words>(next).why().code == errc::not_found);
}

TEST_CASE("a state that is there wins over begin_with, whose snapshot may be gone by then") {
    directory files, backup;
    {
        auto first = open<words>(alone(backup.path));
        REQUIRE(first);
        REQUIRE(first->call("backup", seconds(20)));
    }  // it saves when it ends
    open_options kept = alone(files.path);
    kept.begin_with = published_in(posix_files{}, backup.path + "/snap")->front();
    for (const bool ignored : {false, true, true}) {
        auto node = open<words>(kept);
        REQUIRE(node.why().code == errc::ok);
        CHECK(node->begin_with_ignored() == ignored);
        CHECK(node->call("more", seconds(20))->starts_with("backup more "));
        node->stop();
        std::filesystem::remove_all(backup.path);
    }
    // Without any snapshot of its own, the log alone is a state.
    open_options plain = alone(files.path + "/plain");
    plain.node.who.self = {1};
    {
        auto node = open<words>(plain);
        REQUIRE(node);
    }
    plain.begin_with = kept.begin_with;
    plain.log = true;
    const testing_support::stderr_capture log;
    auto again = open<words>(plain);
    CHECK(log.text().find(kept.begin_with + " is ignored") != std::string::npos);
    REQUIRE(again.why().code == errc::ok);
    CHECK(again->begin_with_ignored());
    CHECK(*again->call("own", seconds(20)) == "own ");
}

TEST_CASE("a damaged directory is named as that, whatever it was to begin with") {
    directory files;
    {
        auto node = open<words>(alone(files.path));
        REQUIRE(node);
        for (u32 k = 0; k < 3; ++k) REQUIRE(node->call("word", seconds(20)));
    }
    for (const auto& each : std::filesystem::directory_iterator(files.path)) {
        if (!each.path().filename().string().starts_with("wal-")) continue;
        std::fstream(each.path(), std::ios::in | std::ios::out).seekp(4200).write("damaged", 7);
    }
    REQUIRE(std::filesystem::remove_all(files.path + "/snap") > 0);  // It would cover the entry.
    damage found;
    open_options again = alone(files.path);
    again.begin_with = "/nowhere";
    again.found = &found;
    CHECK(open<words>(again).why().code == errc::corrupt);
    CHECK(found.file.find("wal-") != std::string::npos);
}

TEST_CASE("a sole voter starts with all its data if its snapshot covers a corrupt entry") {
    directory files;
    {
        auto node = open<words>(alone(files.path));  // It saves a snapshot when it stops.
        REQUIRE(node);
        for (u32 k = 0; k < 3; ++k) REQUIRE(node->call("word", seconds(20)));
    }
    const std::string segment = files.path + "/wal-0000000000000001.log";
    std::fstream(segment, std::ios::in | std::ios::out).seekp(4200).write("damaged", 7);
    auto node = open<words>(alone(files.path));
    REQUIRE(node);
    CHECK(*node->call("last", seconds(20)) == "word word word last ");
    CHECK(!std::filesystem::exists(segment));
}

TEST_CASE("two machines and a witness serve on when one of the machines is gone") {
    directory files;
    open_options each = alone(files.path);
    each.addresses = {{{1}, free_address()}, {{2}, free_address()}, {{3}, free_address()}};
    each.node.election_timeout_min = milliseconds(500);
    each.node.election_timeout_max = seconds(1);
    const auto options_of = [&](u64 id) {
        each.node.who.self = {id};
        each.directory = files.path + "/" + std::to_string(id);
        return each;
    };
    auto one = open<words>(options_of(1)), other = open<words>(options_of(2));
    auto witness = open<witness_machine>(options_of(3));
    REQUIRE((one && other && witness));
    const auto call = [&](std::string_view word) {
        std::string all;
        CHECK(loop_cluster::eventually([&] {
            for (auto* here : {&*one, &*other}) {
                const auto reply = here->call(word, seconds(20));
                if (reply) all = *reply;
                if (succeeded(reply.why(),
                              {errc::not_leader, errc::leader_changed, errc::busy, errc::stopped}))
                    return true;
            }
            return false;
        }));
        return all;
    };
    CHECK(call("word") == "word ");
    (one->status().role == role_kind::leader ? one : other)->stop();
    CHECK(call("more") == "word more ");
    CHECK(witness->call("none", seconds(20)).why().code == errc::not_leader);
}

TEST_CASE("a call without waiting is told on the loop, and a stopped node refuses") {
    directory files;
    auto opened = open<words>(alone(files.path));
    REQUIRE(opened.why().code == errc::ok);
    REQUIRE(opened->call("first", seconds(20)));
    std::atomic<bool> told{false};
    opened->call("second", seconds(20), [&](error why, std::string_view reply) {
        CHECK(why.code == errc::ok);
        CHECK(reply == "first second ");
        told = true;
    });
    CHECK(loop_cluster::eventually([&] { return told.load(); }));
    opened->stop();
    const auto late = opened->call("late", seconds(5));
    CHECK(late.why().code == errc::stopped);
    CHECK(opened->status().phase == node_phase::stopped);
}

TEST_CASE("a callback can't wait for the loop that it runs on, and may still stop it") {
    directory files;
    auto opened = open<words>(alone(files.path));
    REQUIRE(opened);
    REQUIRE(opened->call("first", seconds(20)));
    std::atomic<errc> inside{errc::ok};
    opened->call("second", seconds(20), [&](error, std::string_view) {
        inside = opened->call("third", seconds(20)).why().code;
        opened->stop();
    });
    CHECK(loop_cluster::eventually([&] { return opened->status().phase == node_phase::stopped; }));
    CHECK(inside == errc::invalid_option);
}

TEST_CASE("two threads may stop a node, and both return") {
    directory files;
    auto opened = open<words>(alone(files.path));
    REQUIRE(opened);
    REQUIRE(opened->call("first", seconds(20)));
    std::thread other([&] { opened->stop(); });
    opened->stop();
    other.join();
    CHECK(opened->status().phase == node_phase::stopped);
}

TEST_CASE("a read waits for a node that starts; without a majority a call says that nobody leads") {
    directory files;
    {
        auto opened = open<words>(alone(files.path));
        REQUIRE(opened);
        CHECK(opened->read([](const words& now) { return now.all; }, seconds(20)));
    }
    open_options one = alone(files.path + "/one");
    std::filesystem::create_directories(one.directory);
    one.addresses = {{{1}, free_address()}, {{2}, free_address()}, {{3}, free_address()}};
    auto lonely = open<words>(one);
    REQUIRE(lonely);
    const errc why = lonely->call("word", expiring_timeout).why().code;
    CHECK((why == errc::not_leader || why == errc::not_started));
    std::atomic<errc> later{errc::ok};
    lonely->call("word", milliseconds(300), [&](error how, std::string_view) { later = how.code; });
    CHECK(loop_cluster::eventually([&] { return later.load() != errc::ok; }));
}

namespace {

// What `old_words` wrote is not for it.
struct new_words : words {
    static constexpr u32 schema = 2;
    static bool reads(u32 written) noexcept { return written == 2; }
};
struct old_words : words {
    static constexpr u32 schema = 1;
    static bool reads(u32 written) noexcept { return written == 1; }
};

}  // namespace

TEST_CASE("a machine on plain values never gets the bytes of a schema that it can't read") {
    directory files;
    {
        auto before = open<old_words>(alone(files.path));
        REQUIRE(before);
        REQUIRE(before->call("old", seconds(20)));
    }  // it saves when it ends
    auto after = open<new_words>(alone(files.path));
    const errc refused = after ? after->call("new", seconds(20)).why().code : after.why().code;
    CHECK(refused != errc::ok);
    if (after) CHECK(after->status().stop_cause.code == errc::incompatible);
    after = error{errc::stopped};  // closes it
    auto again = open<old_words>(alone(files.path));
    REQUIRE(again);
    CHECK(*again->call("more", seconds(20)) == "old more ");
}

TEST_CASE("a node joins, is promoted, leads, and the first one leaves") {
    // As docs/guides/membership.md describes it.
    directory files;
    open_options first = alone(files.path + "/1");
    use_long_election_timeouts(first.node);
    auto one = open<words>(first);
    REQUIRE(one.why().code == errc::ok);
    REQUIRE(one->call("first", seconds(20)));
    REQUIRE(one->snapshot(seconds(20)));

    open_options joins = alone(files.path + "/2");
    use_long_election_timeouts(joins.node);
    joins.node.who = {one->status().cluster, 1, {2}};
    joins.addresses = {first.addresses[0], {{2}, free_address()}};
    auto two = open<words>(joins);
    REQUIRE(two.why().code == errc::ok);

    const configuration alone_then = *one->members(seconds(20));
    configuration next = alone_then;
    next.members.push_back(
        {{2}, member_role::learner, member_role::none, 0, joins.addresses[1].second});
    REQUIRE(one->change_members(next, seconds(20)));
    CHECK(loop_cluster::eventually([&] {  // busy until it has caught up
        next = *one->members(seconds(20));
        next.members[1].role = member_role::voter;
        // The leader outdates `next` when it records the learner's data directory.
        return succeeded(one->change_members(next, seconds(20)).why(),
                         {errc::busy, errc::change_in_progress, errc::invalid_change});
    }));
    CHECK(one->change_members(next, seconds(20)).why().code == errc::invalid_change);  // outdated
    REQUIRE(one->transfer({2}, seconds(20)));
    CHECK(*two->call("second", seconds(20)) == "first second ");
    next = *two->members(seconds(20));
    next.members.erase(next.members.begin());
    REQUIRE(two->change_members(next, seconds(20)));
    one->stop();
    CHECK(*two->call("third", seconds(20)) == "first second third ");
}

TEST_CASE("what cannot be opened says why, and names the file that is damaged") {
    directory files;
    open_options bad = alone(files.path);
    bad.node.who.self = {};
    CHECK(open<words>(bad).why().code == errc::invalid_option);
    auto first = open<words>(alone(files.path));
    REQUIRE(first.why().code == errc::ok);
    CHECK(open<words>(alone(files.path)).why().code == errc::busy);

    const std::string log = files.path + "/damaged";
    {
        auto node = open<words>(alone(log));
        REQUIRE(node);
        for (u32 k = 0; k < 3; ++k) REQUIRE(node->call("word", seconds(20)));
    }
    std::string segment;
    for (const auto& each : std::filesystem::directory_iterator(log)) {
        if (each.path().filename().string().starts_with("wal-")) segment = each.path();
    }
    std::fstream(segment, std::ios::in | std::ios::out).seekp(4200).write("damaged", 7);
    REQUIRE(std::filesystem::remove_all(log + "/snap") > 0);  // It would cover the entry.
    damage found;
    open_options again = alone(log);
    again.found = &found;
    CHECK(open<words>(again).why().code == errc::corrupt);
    CHECK(found.file.find("wal-") != std::string::npos);
}

TEST_CASE("a snapshot is read to its end on another thread while it is removed or set aside") {
    using store = basic_file_snapshots<looked_at_files>;
    static constexpr std::array<u64, 2> sizes{100, 100};
    const conform::contents state = conform::some_contents(sizes, 1);
    for (const auto move : {&store::remove, &store::quarantine}) {
        directory files;
        std::function<void()> renamed;
        store from(files.path + "/snap", {{}, &renamed});
        REQUIRE(from.recover(conform::store_owner));
        const snapshot_manifest saved = conform::captured_manifest(5, 2, 15, 64);
        REQUIRE(conform::save(from, saved, state, 64));
        auto reader = from.open(saved.meta.id);
        REQUIRE(reader);
        REQUIRE(reader->read(0, 0, 100));
        errc seen = errc::busy;
        std::thread elsewhere;
        renamed = [&] {
            elsewhere = std::thread([&] { seen = reader->read(1, 0, 100).why().code; });
        };
        const result<void> moved = (from.*move)(saved.meta.id);
        elsewhere.join();
        CHECK(moved);
        CHECK(seen == errc::ok);
    }
}

TEST_CASE("with exactly_once a key has one reply, also behind a snapshot and a restart") {
    directory files;
    once::request_key key{"client"};
    for (u32 life = 0; life < 3; ++life) {
        // A new node fails the request unless it enables request ids within an election timeout.
        open_options options = alone(files.path);
        use_long_election_timeouts(options.node);
        auto opened = open<exactly_once<words>>(options);
        REQUIRE(opened.why().code == errc::ok);
        if (life == 0) key.until = opened->latest_until();
        CHECK(*opened->execute_once(key, "once", seconds(20)) == "once ");
        CHECK(opened->execute("again", seconds(20))->size() == 5 + 6 * (life + 1));
        CHECK(loop_cluster::eventually([&] { return opened->status().keyed; }));
        if (life == 1) REQUIRE(opened->snapshot(seconds(20)));
    }
    const auto without = open<words>(alone(files.path));
    CHECK(to_string(without.why()).find("idempotent requests") != std::string::npos);
}

TEST_CASE("stop() waits for the final snapshot as long as a reconfigured close_timeout allows") {
    struct slow_to_save : words {
        std::string snapshot() const {
            // This exceeds the limit that the options of open() give.
            std::this_thread::sleep_for(std::chrono::milliseconds(300));
            return all;
        }
    };
    directory files;
    open_options asked = alone(files.path);
    asked.node.close_timeout = milliseconds(1);
    auto node = open<slow_to_save>(asked);
    REQUIRE(node);
    REQUIRE(node->call("word", hang_timeout));
    asked.node.close_timeout = hang_timeout;
    REQUIRE(node->reconfigure(asked.node));
    node->stop();
    CHECK(node->status().snapshots_saved == 1);
}

TEST_CASE("open() enlarges the default send buffer for large commands, but not a chosen one") {
    directory files;
    open_options asked = alone(files.path);
    asked.node.command_bytes_max = 16u << 20;
    CHECK(open<words>(asked));
    tcp_options chosen;
    chosen.buffer_bytes_max = 20u << 20;
    asked.transport = &chosen;
    CHECK(std::string_view(open<words>(asked).why().where) == "tcp_options.buffer_bytes_max");
}

TEST_CASE("a node with the default components and policies can be administered") {
    const directory files;
    open_options options = alone(files.path + "/data");
    use_long_election_timeouts(options.node);
    SUBCASE("on the event loop") {}
    SUBCASE("on an apply thread") { options.node.apply_off_loop = true; }
    replicated<words> node = open<words>(options).value();
    if (options.node.apply_off_loop) testing_support::check_applies_off_loop(node);
    testing_support::check_administration(node, files.path + "/export");
}
