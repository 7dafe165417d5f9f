// Tests a host whose log is in a custom Storage: its lock, its limitations and its recovery.

#include <doctest/doctest.h>

#include <raftkit/groups_custom.hpp>
#include <raftkit/node/recover_custom_host.hpp>
#include <raftkit/node/recover_host.hpp>

#include "../../examples/custom_policies/byte_store.hpp"
#include "support/hosts.hpp"

using namespace group_tests;

namespace {

// The log of one host. It fails after `commits_left` commits.
struct database {
    struct store : custom::byte_store {
        u64* commits_left;
        result<void> commit(const byte_log::transaction& change) const {
            if (*commits_left == 0) return error{errc::io, EIO, "the database is gone"};
            --*commits_left;
            return byte_store::commit(change);
        }
    };
    byte_log::threaded<store> log() { return byte_log::threaded(store{{&rows}, &commits_left}); }

    std::map<u64, std::string> rows;
    u64 commits_left = ~u64{0};
};

// Two hosts have applied two words in group 7, of which a snapshot holds the first. Host 2 is lost.
struct lost_host {
    lost_host() {
        site.put(1, open_host(site.options(1).with(survivor.log())));
        site.start(2);
        replicas<> group = site.create(7, {1, 2});
        group.add("saved");
        REQUIRE(group.applies(1, "saved"));
        must(group[1].snapshot(hang_timeout));
        group.add("logged");
        REQUIRE(group.applies(1, "logged"));
        using enum node_components::limitation;
        CHECK(group[1].status().limitations.contains(no_host_log_salvage));
        CHECK(group[2].status().limitations.bits == 0);
        check_error(export_survivor().why(), errc::busy, "already running");
        check_error(open_host(site.options(1).with(survivor.log())).why(), errc::busy,
                    "already running");
        site[1].stop();
        site.wipe(2);
    }
    result<void> export_survivor() {
        return hosting::export_host(site.options(1), survivor.log(), exported);
    }
    // Does what `inspect recover` does.
    void recover() {
        namespace recovery = server_tools::recovery;
        recovery::stopped_host<posix_files> host{
            {},
            exported,
            {},
            std::make_unique<hosting::offline_log<posix_files>>(posix_files{}, exported)};
        must(host.log->read());
        const recovered_log log = host.usable_log_of(7).value();
        const auto state = recovery::choose_state(log, host.store_of(log.self).read_all(), false);
        REQUIRE(state.is_usable());
        const std::vector<recovery::planned_group<posix_files>> groups{
            {&host, log, must(recovery::make_plan(state, {log.self, 12345}))}};
        wal_options target = site.disk;
        target.directory = recovered.directory;
        REQUIRE_FALSE(recovery::recover_host(host, groups, target, [](u64, u64) { return true; }));
    }
    void check_serves(database& imported) {
        group_host host = must(open_host(recovered.with(imported.log())));
        replicas<> group;
        group.put(1, host.open<words>(group_options(7)));
        group.add("new");
        for (const char* word : {"saved", "logged", "new"}) CHECK(group.applies(1, word));
    }

    database survivor;
    hosts site{2};
    std::string exported = site.directory(1) + "-exported";
    host_options recovered = site.options(1).data_in(site.directory(1) + "-recovered");
};

}  // namespace

TEST_CASE_FIXTURE(lost_host, "a host with a custom Storage is exported, recovered and imported") {
    const auto old_rows = survivor.rows;
    must(export_survivor());
    CHECK(survivor.rows == old_rows);
    check_error(export_survivor().why(), errc::invalid_option, "already exists");
    recover();
    check_error(open_host(recovered.with(survivor.log())).why(), errc::foreign, "import_host()");
    check_error(hosting::import_host(recovered, survivor.log()).why(), errc::invalid_option,
                "with empty ones");
    CHECK(survivor.rows == old_rows);

    database imported;
    must(hosting::import_host(recovered, imported.log()));
    check_serves(imported);
    database unused;
    check_error(hosting::import_host(recovered, unused.log()).why(), errc::not_found, "no state");
    check_error(open_host(recovered).why(), errc::corrupt, "log");
    check_serves(imported);
}

TEST_CASE_FIXTURE(lost_host, "no host opens an interrupted import, and a new attempt succeeds") {
    must(export_survivor());
    recover();
    for (u64 commits = 0;; ++commits) {
        database imported;
        imported.commits_left = commits;
        const bool is_done = bool(hosting::import_host(recovered, imported.log()));
        imported.commits_left = ~u64{0};
        if (is_done) {
            CHECK(commits >= 3);  // The identity, the base and the records.
            return check_serves(imported);
        }
        check_error(open_host(recovered.with(imported.log())).why(), errc::corrupt,
                    "did not finish");
    }
}

TEST_CASE_FIXTURE(lost_host, "the export of an empty Storage leaves no directory") {
    survivor.rows.clear();
    check_error(export_survivor().why(), errc::not_found, "no state");
    CHECK_FALSE(std::filesystem::exists(exported));
}
