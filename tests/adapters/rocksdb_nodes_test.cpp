// The job queue on RocksDB in combination with hosts, other snapshot stores and the log archive.

#include <doctest/doctest.h>
#include <rocksdb/statistics.h>

#include <atomic>
#include <fstream>

#include <raftkit/adapters/zstd_codec.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/node/restore_to.hpp>
#include <raftkit/open_custom.hpp>
#include <raftkit/replica_set.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/testing/sim/bucket.hpp>
#include <raftkit/watch.hpp>

#include "groups/support/hosts.hpp"
#include "queue/job_queue.hpp"

namespace {

using namespace group_tests;
using stored_queue = rocks::state_machine<jobs::job_queue>;
using service = exactly_once<stored_queue>;
using bucket_store = object_snapshots<testing::sim_objects>;

service open_state(const std::string& directory) {
    rocksdb::Options options;
    options.compression = rocksdb::kNoCompression;
    return service(must(stored_queue::open(directory, options)));
}

// Returns the first letter of each waiting job.
std::string waiting_jobs(const stored_queue& state) {
    const auto list = [](const rocks::transaction& db) {
        std::string letters;
        for (const auto& row : db.scan("ready/", 100)) letters += row.value.front();
        return letters;
    };
    return state.query(list).value();
}
bool comes_to_hold(replicated<service>& node, std::string_view letters) {
    return eventually(
        [&] { return must(node.read_local(&waiting_jobs, hang_timeout)) == letters; });
}

// The letter is also the request id, so a repeated call adds nothing.
void push(replicated<service>& node, char letter, std::size_t bytes = 1) {
    REQUIRE(eventually([&] { return node.status().keyed; }));
    const once::request_key id{.session = {&letter, 1}, .until = node.latest_until()};
    must(testing_support::retry_on({errc::not_leader, errc::busy, errc::outcome_unknown}, [&] {
        return node.execute_once(id, jobs::push{std::string(bytes, letter)}, hang_timeout);
    }));
}

auto compressed_store(testing::sim_bucket& bucket) {
    return coded<bucket_store, codec::zstd>(bucket_store(testing::sim_objects(bucket), {}));
}

// Overwrites a byte of the table block that holds a large job and the queue's cursors.
void corrupt_largest_table(const std::string& state) {
    std::filesystem::directory_entry largest;
    for (const auto& file : std::filesystem::directory_iterator(state + "/db")) {
        if (file.path().extension() == ".sst" && file.file_size() > 100'000) largest = file;
    }
    REQUIRE(std::fstream(largest.path()).seekp(50'000).put('!'));
}

struct queue_opener {
    result<replicated<service>> operator()(group_host& host, const group_options& options) const {
        return host.open<service>(options.with(compaction::to_snapshot{}), open_state(state));
    }
    void discard(u64) const { std::filesystem::remove_all(state); }
    std::string state;
};

// These are destroyed after main() has returned.
std::optional<hosts> static_places;
std::optional<replicated<service>> static_node;

}  // namespace

TEST_CASE("a hosted replica installs a database together with its timers and request ids") {
    hosts cluster(3);
    cluster.common.node.snapshot_hold_bytes_max = 0;
    cluster.common.spread_leaders = false;
    cluster.start_all();
    replicas<service> queue;
    const auto start = [&](u64 id) {
        const auto options = group_options(1).members({1, 2, 3}).with(compaction::to_snapshot{});
        service state = open_state(cluster.directory(id) + "/queue-1");
        queue.put(id, cluster[id].open<service>(options, std::move(state)));
    };
    for (const u64 id : {1U, 2U, 3U}) start(id);
    push(queue[3], 'a');
    REQUIRE(comes_to_hold(queue[3], "a"));
    queue[3].stop();
    const index_t missing = queue[3].status().last.next();
    queue.erase(3);

    push(queue[1], 'b');
    for (const u64 id : {1U, 2U}) {
        REQUIRE(comes_to_hold(queue[id], "ab"));
        must(queue[id].snapshot(hang_timeout));
        REQUIRE(eventually([&] { return queue[id].status().first > missing; }));
    }
    start(3);
    REQUIRE(eventually([&] { return queue[3].status().snapshots_installed != 0; }));

    push(queue[3], 'b');
    push(queue[3], 'c');
    CHECK(must(queue[3].execute(jobs::take{std::chrono::milliseconds(1)}, hang_timeout)));
    for (auto& replica : queue) CHECK(comes_to_hold(replica.second, "bca"));

    // The replica applies off the event loop, so it keeps committing while its state is busy.
    const auto sees_commit = [&](const stored_queue&) {
        const index_t before = queue[3].status().commit;
        queue[1].execute(jobs::finish{99}, hang_timeout, [](const result<bool>&) {});
        return eventually([&] { return queue[3].status().commit > before; });
    };
    CHECK(must(queue[3].read_local(sees_commit, hang_timeout)));

    queue.erase(3);
    cluster.stop(3);
    cluster.start(3);
    start(3);
    CHECK(comes_to_hold(queue[3], "bca"));
}

TEST_CASE("a lost database is restored from a compressed bucket, also to an earlier index") {
    const hosts places(1);
    testing::sim_bucket snapshots, history;
    open_options options;
    options.self(1).member(1, places.address(1)).data_in(places.directory(1));
    options.storage = &places.disk;
    options.log = options.node.snapshot_fallback = false;
    options.node.snapshot_hold_bytes_max = 0;  // The archive gets a gap, and needs the snapshot.
    const auto start = [&](const std::string& state) {
        log_archive<decltype(compressed_store(history))> archive{compressed_store(history)};
        return must(open<service>(options.with(compressed_store(snapshots), std::move(archive),
                                               compaction::to_snapshot{}),
                                  open_state(options.directory + state)));
    };

    std::optional node(start("/lost"));
    push(*node, 'a', 500'000);
    // After this snapshot, the archive has started and pauses for a minute.
    const index_t missing = must(node->snapshot(hang_timeout)).at.index.next();
    push(*node, 'b');
    must(node->snapshot(hang_timeout));
    REQUIRE(eventually([&] { return node->status().first > missing; }));
    push(*node, 'c');
    node->stop();
    const index_t before_d = node->status().applied;
    node.reset();

    std::size_t stored_bytes = 0;
    for (const std::string& name : snapshots.names())
        stored_bytes += snapshots.bytes_of(name).size();
    CHECK(stored_bytes < 100'000);

    std::filesystem::remove_all(options.directory + "/lost");
    node = start("/restored");
    push(*node, 'a');
    push(*node, 'd');
    CHECK(comes_to_hold(*node, "abcd"));
    node.reset();

    auto archive = compressed_store(history);
    testing::sim_objects objects(history);
    must(archive.recover(must(bucket_store::owners(objects, object_options().prefix)).at(0)));
    REQUIRE_FALSE(contents_of(must(archive.list())).states.empty());
    service earlier = open_state(options.directory + "/earlier");
    must(restore_to(earlier, archive, {.index = before_d}));
    CHECK(waiting_jobs(earlier.machine()) == "abc");
}

TEST_CASE("a backlog is written in bounded transactions, and a watch omits its duplicates") {
    constexpr u64 count = 200, job_bytes = 2000;
    const hosts places(1);
    std::atomic<u64> watched = 0, replies = 0;
    open_options options;
    options.self(1).member(1, places.address(1)).data_in(places.directory(1));
    options.storage = &places.disk;
    options.log = false;
    options.watch<service>([&](const watch::batched_event<stored_queue>& event) {
        if (event.why == watch::cause::command) ++watched;
    });
    rocksdb::Options database;
    database.write_buffer_size = 64 << 10;
    database.statistics = rocksdb::CreateDBStatistics();
    service state(must(stored_queue::open(options.directory + "/state", database)));
    replicated<service> node = must(open<service>(options, std::move(state)));
    push(node, 'a');

    const instant until = node.latest_until();
    const jobs::push job{std::string(job_bytes, 'b')};
    for (u64 attempt = 0; attempt < 2 * count; ++attempt) {
        node.execute_once({"client", 1 + attempt / 2, 0, until}, job, hang_timeout,
                          [&](const result<void>& reply) { replies += reply ? 1 : 0; });
    }
    REQUIRE(eventually([&] { return replies == 2 * count; }));
    CHECK(watched == 1 + count);
    rocksdb::HistogramData writes;
    database.statistics->histogramData(rocksdb::BYTES_PER_WRITE, &writes);
    CHECK(static_cast<u64>(writes.max) < database.write_buffer_size / 2);
}

TEST_CASE("a replica rejects the database of another group, unless its record is missing") {
    hosts cluster(1);
    cluster.start_all();
    const auto start = [&](u64 group, const std::string& state) {
        const auto options = group_options(group).members({1}).with(compaction::to_snapshot{});
        return cluster[1].open<service>(options, open_state(cluster.directory(1) + state));
    };
    for (const u64 group : {1U, 2U}) {
        replicated<service> queue = must(start(group, "/queue-" + std::to_string(group)));
        push(queue, 'a');
    }
    const error why = start(1, "/queue-2").why();
    CHECK(why.code == errc::foreign);
    CHECK(to_string(why).find("queue-2/db.owner") != std::string::npos);

    REQUIRE(std::filesystem::remove(cluster.directory(1) + "/queue-2/db.owner"));
    CHECK(start(2, "/queue-2"));
    CHECK(start(1, "/queue-2").why().code == errc::foreign);
    CHECK(start(1, "/queue-1"));
}

TEST_CASE("a hosted replica replaces a database in which a command finds corruption") {
    hosts cluster(3);
    cluster.common.spread_leaders = false;
    cluster.start_all();
    replicas<service> queue;
    const auto start = [&](u64 id) {
        const auto options = group_options(1).members({1, 2, 3}).with(corruption::repair{});
        queue.put(id, cluster[id].open<service>(options, open_state(cluster.directory(id) + "/q")));
    };
    for (const u64 id : {1U, 2U, 3U}) start(id);
    push(queue[1], 'a', 200'000);
    REQUIRE(comes_to_hold(queue[3], "a"));
    queue.erase(3);
    corrupt_largest_table(cluster.directory(3) + "/q");
    start(3);
    push(queue[1], 'b');
    REQUIRE(eventually([&] { return queue[3].status().snapshots_installed != 0; }));
    REQUIRE(eventually([&] { return queue[3].status().ready(); }));
    push(queue[3], 'b');
    push(queue[3], 'c');
    CHECK(comes_to_hold(queue[3], "abc"));
}

TEST_CASE("a replica set closes the database of a replica whose handle is still in use") {
    const hosts places(1);
    hosting::replica_set<service, queue_opener> set({places.directory(1) + "/queue"});
    must(set.start(places.options(1)));
    must(set.open(group_options(1).members({1})));
    const auto kept = set.find(1);
    push(*kept, 'a');
    must(set.remove(1, hang_timeout));
    must(set.open(group_options(2).members({1})));
    push(*set.find(2), 'b');
    CHECK(comes_to_hold(*set.find(2), "b"));
}

TEST_CASE("a static handle takes its last snapshot and is destroyed while the process exits") {
    const hosts& places = static_places.emplace(1);
    open_options options;
    options.self(1).member(1, places.address(1)).data_in(places.directory(1));
    options.storage = &places.disk;
    options.log = false;
    static_node = must(open<service>(options, open_state(options.directory + "/state")));
    push(*static_node, 'a');
}
