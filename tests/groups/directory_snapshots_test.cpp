// Directory snapshots on the real file system, through open() and in hosts.

#include "support/hosts.hpp"

#include <fstream>

#include <raftkit/admin.hpp>
#include <raftkit/open.hpp>
#include <raftkit/typed_commands.hpp>

#include <support/table_files.hpp>

namespace {

using namespace group_tests;
using disk_tables = testing_support::table_files<posix_files>;

struct add_table {
    std::string bytes;
};
struct typed_tables : disk_tables {
    using disk_tables::disk_tables;
    using command_set = typed::commands<typed::id<1, add_table>>;
    static constexpr bool cuts_log_at_durable_index = true;

    void apply(const add_table& table, const command& entry) { add(entry.at, table.bytes).value(); }
};

// Runs the raw state machine through open(), and the typed one in hosts.
template <class Machine>
struct table_cluster {
    static constexpr bool is_hosted = std::is_same_v<Machine, typed_tables>;

    explicit table_cluster(u64 size, std::string first_state = {}, bool off_loop = false)
        : places(size), backup(std::move(first_state)) {
        places.common.node.snapshot_fallback = false;
        places.common.node.snapshot_scrub_interval = milliseconds(200);
        places.common.node.apply_off_loop = off_loop;
        if (is_hosted) places.start_all();
        for (u64 id = 1; id <= size; ++id) ids.push_back(id);
        for (const u64 id : ids) start(id);
    }
    std::string state_of(u64 id) const { return places.directory(id) + "-state"; }
    std::string first_table(u64 id) const { return state_of(id) + "/tables/0.sst"; }

    void start(u64 id, error adopt_failure = {}) {
        Machine state(state_of(id));
        state.adopt_failure = adopt_failure;
        if constexpr (is_hosted) {
            group_options options = group_options(1).members(ids);
            options.begin_with = backup;
            nodes.put(id, places[id].open<Machine>(options.with(compaction::to_snapshot{}), state));
        } else {
            open_options options;
            options.node = places.common.node;
            options.self(id).data_in(places.directory(id));
            for (const u64 each : ids) options.member(each, places.address(each));
            options.storage = &places.disk;
            options.log = false;
            options.begin_with = backup;
            nodes.put(id, open<Machine>(options.with(compaction::to_snapshot{}), state));
        }
    }
    void add(const std::string& table) {
        const std::conditional_t<is_hosted, add_table, std::string> request{table};
        nodes.on_leader([&](auto& leader) { return leader.execute(request, hang_timeout); });
    }
    // A command may run twice after an election, so the tests look only at both ends of the state.
    bool has(u64 id, std::string_view first, std::string_view last) {
        return eventually([&] {
            const auto all = nodes[id].read_local(
                [](const Machine& state) { return state.contents(); }, hang_timeout);
            return succeeded(all.why(), {errc::not_started, errc::restore_failed}) &&
                   all->starts_with(first) && all->ends_with(last);
        });
    }
    // Stops member 3, adds `table`, and compacts the logs of the others.
    void leave_third_behind(const std::string& table) {
        // The others form a quorum only if both have completed their first start.
        for (const u64 id : ids) REQUIRE(has(id, "first", "first"));
        nodes.erase(3);
        add(table);
        for (const u64 id : {1U, 2U}) {
            REQUIRE(has(id, "first", table));
            must(nodes[id].snapshot(hang_timeout));
            REQUIRE(eventually([&] {
                return nodes[id].status().first > disk_tables(state_of(id)).durable_index().index;
            }));
        }
    }

    hosts places;
    std::string backup;
    std::vector<u64> ids;
    replicas<Machine> nodes;
};

}  // namespace

TEST_CASE_TEMPLATE("a member adopts a directory, and retries a failed adoption at its next start",
                   Machine, disk_tables, typed_tables) {
    bool off_loop = false;
    SUBCASE("on the event loop") {}
    SUBCASE("on an apply thread") { off_loop = true; }
    table_cluster<Machine> cluster(3, {}, off_loop);
    cluster.add("first");
    cluster.leave_third_behind("second");

    cluster.start(3, {errc::io, 0, "the database does not open"});
    REQUIRE(eventually([&] { return cluster.nodes[3].status().phase == node_phase::stopped; }));
    cluster.nodes.erase(3);
    CHECK(disk_tables(cluster.state_of(3)).contents().ends_with("first"));

    cluster.start(3);
    cluster.add("third");
    REQUIRE(cluster.has(3, "first", "third"));
    CHECK(disk_tables(cluster.state_of(3)).contents().find("second") != std::string::npos);
    CHECK(std::filesystem::hard_link_count(cluster.first_table(3)) >= 2);

    cluster.nodes.erase(3);
    cluster.start(3, {errc::io, 0, "a restart must not adopt anything"});
    cluster.add("fourth");
    CHECK(cluster.has(3, "first", "fourth"));
}

TEST_CASE_TEMPLATE("a leader whose immutable file is corrupt fetches the state from a peer",
                   Machine, disk_tables, typed_tables) {
    table_cluster<Machine> cluster(3);
    cluster.add("first");
    for (const u64 id : cluster.ids) REQUIRE(cluster.has(id, "first", "first"));
    const u64 leader = must(cluster.nodes[1].wait_for_leader(hang_timeout)).value;
    must(cluster.nodes[leader].snapshot(hang_timeout));
    cluster.add("second");

    SUBCASE("found by scrubbing") { std::fstream(cluster.first_table(leader)) << 'w'; }
    if constexpr (detail::log_cutting_machine<Machine>) {
        SUBCASE("found at startup") {
            cluster.nodes.erase(leader);
            std::filesystem::resize_file(cluster.first_table(leader), 2);
            cluster.start(leader);
        }
    }
    REQUIRE(cluster.has(leader, "first", "second"));
    cluster.add("third");
    CHECK(cluster.has(leader, "first", "third"));
    must(cluster.nodes[leader].snapshot(hang_timeout));
}

TEST_CASE_TEMPLATE("a new cluster begins with an exported directory snapshot", Machine, disk_tables,
                   typed_tables) {
    table_cluster<Machine> original(1);
    original.add("first");
    const std::string backup =
        must(original.nodes[1].export_snapshot(original.places.directory(9), hang_timeout));
    original.nodes.clear();
    std::fstream(original.first_table(1)) << 'w';

    table_cluster<Machine> restored(1, backup);
    restored.add("second");
    CHECK(restored.has(1, "first", "second"));
}
