// The text that Prometheus reads. promtool judges all of it: tests/prometheus.

#include <doctest/doctest.h>

#include <raftkit/node/status.hpp>

#include <raftkit/policy/observe/prometheus.hpp>
#include <set>
#include <string>
#include <thread>

using namespace raftkit;

namespace {

std::string text_of(const prometheus& one, const core::status& now = {}) {
    std::string text;
    one.write(text, now);
    return text;
}
bool has_line(const std::string& text, const std::string& line) {
    return ("\n" + text).find("\n" + line + "\n") != std::string::npos;
}

}  // namespace

TEST_CASE("gauges show what the status says, with the labels group and node") {
    const prometheus one{.self = {.group = 4, .self = node_id{7}}};
    core::status now;
    now.term = {5};
    now.commit = {~u64{0}};
    now.role = role_kind::leader;
    const std::string text = text_of(one, now);
    CHECK(has_line(text, "raftkit_term{group=\"4\",node=\"7\"} 5"));
    CHECK(has_line(text, "raftkit_role{group=\"4\",node=\"7\"} 3"));
    CHECK(has_line(text, "raftkit_commit_index{group=\"4\",node=\"7\"} 18446744073709551615"));
    CHECK(has_line(text, "# TYPE raftkit_term gauge"));
    CHECK(has_line(text, "# HELP raftkit_term Current term."));
}

TEST_CASE("what a leader knows of its peers has a series for each of them") {
    core::status now;
    now.peer_count = 2;
    now.peers[0].id = {1};
    now.peers[0].reachable = true;
    now.peers[1].id = {3};
    now.peers[1].lag = 12;
    const std::string text = text_of({}, now);
    CHECK(has_line(text, "raftkit_peer_reachable{group=\"1\",node=\"0\",peer=\"1\"} 1"));
    CHECK(has_line(text, "raftkit_peer_lag_entries{group=\"1\",node=\"0\",peer=\"3\"} 12"));
    CHECK(text_of({}).find("raftkit_peer_lag_entries") == std::string::npos);
}

TEST_CASE("a member is silent if it does not answer, even if it has a connection") {
    core::status now;
    now.peer_count = 4;
    for (u32 at = 0; at < now.peer_count; ++at) now.peers[at].id = {at + 1};
    now.peers[0].role = now.peers[1].role = member_role::voter;
    now.peers[2].role = member_role::learner;
    now.peers[3].role = member_role::none;
    now.peers[0].reachable = now.peers[1].reachable = true;
    now.peers[0].active = true;
    CHECK(has_line(text_of({}, now), "raftkit_silent_members{group=\"1\",node=\"0\"} 2"));
}

TEST_CASE("a histogram has rising buckets in seconds, and their sum and count") {
    prometheus one;
    tell(one, snapshot_restored{.took = milliseconds(400)});
    tell(one, snapshot_restored{.took = milliseconds(600)});
    tell(one, snapshot_restored{.took = seconds(3600)});
    const std::string text = text_of(one), name = "raftkit_snapshot_restore_duration_seconds";
    const std::string labels = "{group=\"1\",node=\"0\"";
    CHECK(has_line(text, "# TYPE " + name + " histogram"));
    CHECK(has_line(text, name + "_bucket" + labels + ",le=\"0.25\"} 0"));
    CHECK(has_line(text, name + "_bucket" + labels + ",le=\"0.5\"} 1"));
    CHECK(has_line(text, name + "_bucket" + labels + ",le=\"1\"} 2"));
    CHECK(has_line(text, name + "_bucket" + labels + ",le=\"+Inf\"} 3"));
    CHECK(has_line(text, name + "_sum" + labels + "} 3601"));
    CHECK(has_line(text, name + "_count" + labels + "} 3"));
}

TEST_CASE("results, causes and phases are labels") {
    prometheus one;
    tell(one, snapshot_published{.cause = "say \"now\"\n\\", .unix_ms = 1'700'000'000'120});
    tell(one,
         phase_changed{node_phase::replaying, node_phase::serving, nanoseconds(1'500'000'007)});
    const std::string text = text_of(one), labels = "{group=\"1\",node=\"0\",";
    CHECK(has_line(text, "raftkit_snapshot_saves_total" + labels +
                             R"(result="ok",cause="say \"now\"\n\\"} 1)"));
    CHECK(has_line(
        text, "raftkit_recovery_duration_seconds" + labels + "phase=\"replaying\"} 1.500000007"));
    CHECK(has_line(text,
                   "raftkit_snapshot_last_success_timestamp_seconds{group=\"1\",node=\"0\"} "
                   "1700000000.12"));
}

TEST_CASE("another thread may read while the raft context counts") {
    prometheus one;
    std::atomic<bool> over{false};
    u64 before = 0, fell = 0, torn = 0;
    std::thread reader([&] {
        const std::string line = "raftkit_apply_duration_seconds_";
        const auto value = [](const std::string& text, const std::string& of) {
            const std::size_t at = text.find("\n" + of);
            return std::stoull(text.substr(text.find("} ", at) + 2));
        };
        std::string text;
        do {
            one.write(text, {});
            const u64 count = value(text, line + "count");
            torn += count != value(text, line + "bucket{group=\"1\",node=\"0\",le=\"+Inf\"}");
            fell += count < std::exchange(before, count);
        } while (!over);
    });
    for (u64 i = 1; i <= 20'000; ++i)
        tell(one, apply_batch{index_t{i}, index_t{i}, microseconds(static_cast<i64>(i % 100))});
    over = true;
    reader.join();
    CHECK(fell + torn == 0);
    CHECK(one.counted.apply.count() == 20'000);
}

TEST_CASE("what never happened and would lie as 0 is left out") {
    const std::string text = text_of({});
    CHECK(text.find("last_success_timestamp") == std::string::npos);
}

TEST_CASE("the counter of failed snapshots is 0 before the first failure, and is written once") {
    prometheus one;
    const std::string series =
        R"(raftkit_snapshot_saves_total{group="1",node="0",result="error",cause="entries"})";
    CHECK(has_line(text_of(one), series + " 0"));
    tell(one, snapshot_failed{bulk_use::save, {}, {errc::io, 0, ""}, "entries", {}});
    CHECK(has_line(text_of(one), series + " 1"));
    CHECK_FALSE(has_line(text_of(one), series + " 0"));
}

TEST_CASE("an observer without labels takes them from the node's status") {
    node_status now;
    now.self = {3};
    now.group = 5;
    const auto has_labels = [&](const prometheus& one, const std::string& labels) {
        std::string text;
        one.write(text, now);
        return has_line(text, "raftkit_term{" + labels + "} 0") &&
               one.write(std::span<char>(), now) == text.size();
    };
    CHECK(has_labels({}, R"(group="5",node="3")"));
    CHECK(has_labels({.self = {.group = 4, .self = {}}}, R"(group="4",node="3")"));
    CHECK(has_labels({.self = {.self = {70}}}, R"(group="1",node="70")"));
}

TEST_CASE("a full disk has no bytes left, which is another thing than an unknown number") {
    prometheus one;
    const std::string name = "raftkit_disk_free_bytes{group=\"1\",node=\"0\"}";
    CHECK(text_of(one).find(name) == std::string::npos);
    tell(one, disk_measured{0});
    CHECK(has_line(text_of(one), name + " 0"));
}

TEST_CASE("the metrics show the delay, the bottleneck and the commands that have failed") {
    prometheus one;
    tell(one, node_load::commands_failed{100, 20, 3});
    tell(one, node_load::commands_failed{100, 20, 3});
    node_status now;
    now.load = {milliseconds(125), node_load::bottleneck::network, true};
    std::string text;
    one.write(text, now);
    const auto has = [&](const std::string& name, const char* value) {
        return has_line(text, "raftkit_" + name + R"({group="1",node="0"} )" + value);
    };
    CHECK(has("predicted_delay_seconds", "0.125"));
    CHECK(has("overloaded", "1"));
    CHECK(has("bottleneck", "3"));
    CHECK(has("rejected_commands_total", "200"));
    CHECK(has("expired_commands_total", "40"));
    CHECK(has("session_table_rejections_total", "6"));
}

TEST_CASE("an archive that fails is seen, and a node without one says nothing of it") {
    prometheus one;
    CHECK(text_of(one).find("raftkit_archive") == std::string::npos);
    tell(one, log_archived{{70}, 100, {}});
    tell(one, log_archived{{70}, 0, {errc::io, 0, ""}});
    CHECK(has_line(text_of(one), "raftkit_archived_index{group=\"1\",node=\"0\"} 70"));
    CHECK(has_line(text_of(one), "raftkit_archive_errors_total{group=\"1\",node=\"0\"} 1"));
}

TEST_CASE("the names of other systems are written when they are asked for") {
    prometheus one;
    tell(one, snapshot_published{});
    const std::string plain = text_of(one);
    CHECK(plain.find("\nraft_") == std::string::npos);
    one.aliases = true;
    one.prefix = "shop_";
    const std::string text = text_of(one);
    for (const char* name :
         {"snapshot_save_time", "snapshot_load_time", "snapshot_save_total", "snapshot_load_total",
          "log_write_time", "log_sync_time", "log_write_total", "snapshot_save_duration_seconds",
          "snapshot_load_duration_seconds", "snapshot_size_bytes", "snapshot_io_throughput"}) {
        CAPTURE(name);
        CHECK(text.find("\n# TYPE shop_raft_" + std::string(name) + " ") != std::string::npos);
    }
    CHECK(text.find("\nshop_raftkit_term{") != std::string::npos);
}

TEST_CASE("every metric has a name of its own, and the ending of its kind") {
    std::set<std::string_view> names;
    for (const exposition::metric& one : exposition::metrics) {
        CAPTURE(one.name);
        CHECK(names.insert(one.name).second);
        CHECK(one.name.ends_with("_total") == (one.type == exposition::counter));
        CHECK((one.in == exposition::unit::seconds) == one.name.ends_with("_seconds"));
        CHECK(one.help.ends_with("."));
    }
}

TEST_CASE("a span that is too short gets the beginning, and the whole size is told") {
    const prometheus one;
    const std::string whole = text_of(one);
    std::string part(100, '#');
    CHECK(one.write(std::span(part).first(60), {}) == whole.size());
    CHECK(part.substr(0, 60) == whole.substr(0, 60));
    CHECK(part.substr(60) == std::string(40, '#'));
}
