// What known systems do, in this kit's numbers.

#include <doctest/doctest.h>

#include <array>
#include <fstream>
#include <iterator>
#include <string>

#include <raftkit/node/options.hpp>
#include <raftkit/policy/presets.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/storage/wal/options.hpp>

using namespace raftkit;

namespace {

node_options fresh() {
    node_options made;
    made.who = {.cluster = 7, .self = {1}};
    return made;
}
// The node's numbers that belong to a preset; they and its policies are valid.
template <class Preset>
node_options numbers_of() {
    static_assert(policies<Preset>);
    const Preset rules;
    CHECK(detail::validate_all(rules.trigger, rules.compaction, rules.retention, rules.throttle));
    node_options numbers = fresh();
    Preset::set(numbers);
    CHECK(numbers.validate().why().where == std::string());
    return numbers;
}
constexpr instant at(duration since_zero) { return instant{} + since_zero; }

}  // namespace

TEST_CASE("dongting: hourly and on close, two snapshots, the log behind them goes a minute later") {
    const node_options numbers = numbers_of<presets::dongting>();
    CHECK(numbers.snapshot_chunk_bytes == 64u << 10);
    CHECK(numbers.snapshot_disk_depth == 4);
    CHECK(numbers.snapshot_on_busy == on_busy::join);
    CHECK(numbers.close_timeout.ns > 0);
    presets::dongting rules;
    CHECK(rules.retention.count == 2);
    CHECK(rules.compaction.by == seconds(60));
    growth since{.entries = 1u << 30, .bytes = u64{1} << 50};
    since.snapshot = {{1}, {1}};
    since.snapshot_at = at(seconds(2));
    since.serving_since = at(seconds(1));
    CHECK_FALSE(rules.trigger.due(since, at(seconds(3601))));
    CHECK(rules.trigger.due(since, at(seconds(3602))).cause == std::string("interval"));
    since.closing = true;
    CHECK(rules.trigger.due(since, at(seconds(3))).cause == std::string("close"));
}

TEST_CASE("braft: hourly, one snapshot, the log back to the one before, nothing beside a save") {
    const node_options numbers = numbers_of<presets::braft>();
    CHECK(numbers.snapshot_on_busy == on_busy::refuse);
    CHECK_FALSE(numbers.snapshot_fallback);
    CHECK(numbers.snapshot_chunk_bytes == 128u << 10);
    const presets::braft rules;
    CHECK(rules.trigger.interval.period == seconds(3600));
    CHECK(rules.retention.count == 1);
    CHECK(rules.conflict.decide({}) == clash_verdict::finish_save_first);
    CHECK(rules.compaction.keep_from({.last = {90}, .previous_snapshot = {50}}) == index_t{51});
}

TEST_CASE("hashicorp: two to four minutes and 8192 entries, the last 10240 stay") {
    const node_options numbers = numbers_of<presets::hashicorp>();
    CHECK(numbers.snapshot_on_busy == on_busy::queue);
    presets::hashicorp rules;
    growth since{.entries = 8191};
    since.snapshot = {{1}, {1}};
    since.snapshot_at = at(seconds(2));
    since.serving_since = at(seconds(1));
    CHECK_FALSE(rules.trigger.due(since, at(seconds(242))));
    since.entries = 8192;
    CHECK_FALSE(rules.trigger.due(since, at(seconds(121))));
    CHECK(rules.trigger.due(since, at(seconds(242))));
    CHECK(rules.compaction.keep_from({.last = {20'240}, .bytes_per_entry = 1u << 30}) ==
          index_t{10'001});
    const log_bounds bounds{.first = {1},
                            .last = {20'240},
                            .applied = {20'240},
                            .newest = {20'000},
                            .oldest_kept = {10},
                            .shipped = {},
                            .fallback = numbers.snapshot_fallback};
    CHECK(clamp_keep_from({10'001}, bounds) == index_t{10'001});
    CHECK(rules.conflict.decide({}) == clash_verdict::run_both);
}

TEST_CASE("lab: the size of the log first, every tenth entry, and nothing stays") {
    // a size that is not set
    numbers_of<presets::lab>();
    presets::lab rules;
    CHECK_FALSE(rules.trigger.due({.entries = 9, .bytes = 1u << 30}, {}));
    CHECK(rules.trigger.due({.entries = 10}, {}).cause == std::string("entries"));
    std::get<trigger::bytes>(rules.trigger.parts).count = 1000;
    CHECK(rules.trigger.due({.entries = 10, .bytes = 1000}, {}).cause == std::string("bytes"));
    CHECK(rules.compaction.keep_from({.last = {90}, .snapshot = {80}}) == index_t{81});
}

TEST_CASE("the default, tuned for throughput and for latency") {
    const node_options high = numbers_of<presets::high_throughput>();
    const node_options low = numbers_of<presets::low_latency>();
    const presets::high_throughput much;
    const presets::low_latency soon;
    CHECK(much.trigger.interval.period == seconds(1800));
    CHECK(much.retention.count == 5);
    CHECK(high.snapshot_chunk_bytes == 128u << 10);
    CHECK(high.snapshot_disk_depth == 8);
    CHECK(soon.trigger.interval.period == seconds(3600));
    CHECK(soon.retention.count == 1);
    CHECK(low.snapshot_chunk_bytes == 32u << 10);
    CHECK(low.snapshot_disk_depth == 2);
}

// Dongting's defaults are valid values of the corresponding options, and the manual's table names
// the option for each of its settings.
TEST_CASE("every key of Dongting has an option, or a reason why there is none") {
    node_options node = fresh();
    wal_options log;
    presets::dongting rules;
    rules.trigger.interval.period = seconds(3600);
    rules.retention.count = 2;
    rules.compaction.by = seconds(60);
    node.close_timeout = seconds(3);
    node.snapshot_chunk_bytes = 64u << 10;
    node.snapshot_disk_depth = 4;
    node.snapshot_window_chunks = 4;
    node.inflight_messages_max = 20'000;
    node.inflight_bytes_max = 16u << 20;
    node.message_bytes_max = 1800u << 10;
    node.operations_max = 50'000;
    node.uncommitted_bytes_max = 256u << 20;
    node.tail_bytes_max = 256u << 20;
    log.directory = "./data";
    log.sync = wal_sync::data;
    log.segment_bytes = 1u << 30;
    log.prepare_delays = {milliseconds(100), seconds(1),  seconds(3),
                          seconds(5),        seconds(10), seconds(20)};
    CHECK(node.validate().why().where == std::string());
    CHECK(log.validate().why().where == std::string());

    std::ifstream file(RAFTKIT_SOURCE_DIRECTORY "/include/raftkit/docs/reference/policies.md");
    const std::string page{std::istreambuf_iterator<char>(file), {}};
    static constexpr std::array rows{
        "| `saveSnapshotSeconds` | `interval.period` |",
        "| `maxKeepSnapshots` | `newest.count` |",
        "| `saveSnapshotWhenClose` | `close_timeout` above 0 |",
        "| `deleteLogsAfterTakeSnapshot` | any compaction policy except `none` |",
        "| `autoDeleteLogDelaySeconds` | `delayed.by` |",
        "| `diskSnapshotBufferSize`, `replicateSnapshotBufferSize` | `snapshot_chunk_bytes` |",
        "| `diskSnapshotConcurrency` | `snapshot_disk_depth` |",
        "| `replicateSnapshotConcurrency` | `snapshot_window_chunks` |",
        "| `snapshotConcurrency` | None. An image is read sequentially. |",
        "| `maxReplicateItems`, `maxReplicateBytes` | `inflight_messages_max`, "
        "`inflight_bytes_max` |",
        "| `singleReplicateLimit` | `message_bytes_max` |",
        "| `maxPendingTasks`, `maxPendingTaskBytes` | `operations_max`, `uncommitted_bytes_max` |",
        "| `maxCacheTasks`, `maxCacheTaskBytes` | `tail_bytes_max` |",
        "| `dataDir`, `logFileSize`, `syncForce` | `directory`, `segment_bytes`, `sync` |",
        "| `ioRetryInterval` | `prepare_delays`. A failed fsync is never retried. |",
        "| `idxItemsPerFile`, `statusFile` | None. The log needs no index or status file. |",
        "| `disableConfigChange` | None. Do not request membership changes. |",
    };
    for (const char* row : rows) CHECK_MESSAGE(page.find(row) != std::string::npos, row);
}
