// The trouble of one group stays with that group, and the host's errors and metrics report it.

#include <atomic>
#include <deque>
#include <fstream>

#include <groups/support/hosts.hpp>

namespace isolation_tests {

using namespace group_tests;

// Blocks the threads that try to pass it until it is opened.
struct gate {
    void pass() {
        ++arrivals;
        is_open.wait(false);
    }
    void open() {
        is_open = true;
        is_open.notify_all();
    }

    std::atomic<bool> is_open{false};
    std::atomic<u64> arrivals{0};
};

// A state machine without state. Saving or loading its snapshots passes `blocker`, if that is set.
struct gated {
    struct image {
        result<image_step> next(std::span<std::byte> chunk) const {
            if (blocker != nullptr) blocker->pass();
            chunk[0] = {};
            return image_step{.bytes = 1, .end_of_section = true, .end = true};
        }
        gate* blocker;
    };
    struct restore_writer {
        result<void> write(const chunk& /*bytes*/) const {
            if (blocker != nullptr) blocker->pass();
            return {};
        }
        void commit() noexcept {}
        gate* blocker;
    };
    void apply(const command& entry, reply_sink& replies) {
        replies.reply(entry.at.index, as_bytes("ok"));
    }
    result<image> capture() const { return image{blocker}; }
    result<restore_writer> restore(const snapshot_meta& /*meta*/) {
        if (!can_restore) return error{errc::io};
        return restore_writer{blocker};
    }

    gate* blocker = nullptr;
    bool can_restore = true;
};

struct gated_hosts {
    explicit gated_hosts(u64 count) : site(count) { site.use_long_election_timeouts(); }
    ~gated_hosts() { blocker.open(); }

    replicated<gated>& open(u64 host, const group_options& options, bool stalls) {
        return groups.emplace_back(must(site[host].open<gated>(
            options.with(compaction::trailing{0, 0}), {stalls ? &blocker : nullptr})));
    }
    // Creates a group with one command, whose only voter is on host 1.
    replicated<gated>& create(u64 id, bool stalls) {
        replicated<gated>& group = open(1, group_options(id).members({1}), stalls);
        must(group.execute("first", hang_timeout));
        return group;
    }

    gate blocker;
    hosts site;
    std::deque<replicated<gated>> groups;
};

TEST_CASE("a group saves and restarts while more saves hang than the host has threads or quota") {
    gated_hosts all(1);
    all.site.start(1);
    for (u64 id = 1; id <= 5; ++id) {
        replicated<gated>& group = all.create(id, true);
        REQUIRE(eventually([&] {
            CHECK(group.snapshot(milliseconds(50)).why().code == errc::timed_out);
            return all.blocker.arrivals == id;
        }));
    }
    CHECK(eventually([&] { return all.site.metric(1, "host_snapshot_step_seconds") > 0; }));
    must(all.create(6, false).snapshot(hang_timeout));
    all.groups.pop_back();
    all.create(6, false);

    all.blocker.open();
    for (replicated<gated>& group : all.groups) must(group.snapshot(hang_timeout));
}

TEST_CASE("a group installs a snapshot while more installs hang than either host's quota allows") {
    gated_hosts all(2);
    all.site.common.node.snapshot_lease = minutes(10);
    all.site.start_all();
    const auto copy_to_host_2 = [&](u64 id, bool stalls) -> replicated<gated>& {
        replicated<gated>& leader = all.create(id, false);
        must(leader.snapshot(hang_timeout));
        REQUIRE(eventually([&] { return leader.status().first.value > 1; }));
        replicated<gated>& learner =
            all.open(2, group_options(id).join(leader.status().cluster), stalls);
        must(leader.add_learner({2}, all.site.address(2), hang_timeout));
        return learner;
    };
    for (u64 id = 1; id <= 5; ++id) copy_to_host_2(id, true);
    REQUIRE(eventually([&] { return all.blocker.arrivals == 5; }));
    const replicated<gated>& healthy = copy_to_host_2(6, false);
    CHECK(eventually([&] { return healthy.status().snapshots_installed == 1; }));
}

TEST_CASE("a group that cannot compact rejects commands alone, and does not blame the disk") {
    gated_hosts all(1);
    all.site.disk.segment_bytes = 4U << 20;
    all.site.common.live_log_bytes_max = 256U << 10;
    all.site.start(1);
    replicated<gated>& stalled = all.create(1, true);
    const std::string large(64U << 10, 'x');
    error why;
    REQUIRE(eventually([&] { return bool(why = stalled.execute(large, hang_timeout).why()); }));
    check_error(why, errc::busy, "its share of the host's log");
    replicated<gated>& healthy = all.create(2, false);
    CHECK(eventually([&] { return all.site.metric(1, "host_unhealthy_groups") == 1; }));
    must(healthy.execute(large, hang_timeout));

    all.blocker.open();
    must(retry_on({errc::busy}, [&] { return stalled.execute(large, hang_timeout); }));
    CHECK(eventually([&] { return all.site.metric(1, "host_unhealthy_groups") == 0; }));
}

TEST_CASE("a host counts a group as unfit to lead until it has loaded its snapshot") {
    gated_hosts all(1);
    all.site.start(1);
    must(all.create(1, false).snapshot(hang_timeout));
    all.groups.clear();
    all.open(1, group_options(1), true);
    CHECK(eventually([&] { return all.site.metric(1, "host_unfit_groups") == 1; }));
    all.blocker.open();
    CHECK(eventually([&] { return all.site.metric(1, "host_unfit_groups") == 0; }));
}

TEST_CASE("a host counts a failed group until it is reopened or removed, and unready groups") {
    gated_hosts all(2);
    group_host& host = all.site.start(1);
    const auto reaches = [&](const char* name, u64 value) {
        return eventually([&] { return all.site.metric(1, name) == value; });
    };
    for (u64 id = 1; id <= 2; ++id) must(all.create(id, false).snapshot(hang_timeout));
    CHECK(reaches("host_snapshot_bytes", 2));
    all.open(1, group_options(3).members({1, 2}), false);
    CHECK(reaches("host_unready_groups", 1));
    CHECK(all.site.metric(1, "host_failed_groups") == 0);

    all.groups.clear();
    for (u64 id = 1; id <= 2; ++id) {
        const auto broken = must(host.open<gated>(group_options(id), {.can_restore = false}));
        REQUIRE(eventually([&] { return broken.status().phase == node_phase::stopped; }));
    }
    CHECK(all.site.metric(1, "host_failed_groups") == 2);
    all.create(1, false);
    must(host.remove(2, hang_timeout));
    CHECK(all.site.metric(1, "host_failed_groups") == 0);
}

TEST_CASE("every shipped alert has a rule that reads only metrics which a host exports") {
    gated_hosts all(1);
    group_host& host = all.site.start(1);
    must(all.create(1, false).snapshot(hang_timeout));
    std::string exported;
    host.metrics(exported);
    const auto is_exported = [&](const std::string& name) {
        // The first of these prefixes appears once a group has an archive, and kvd adds the others.
        for (const char* prefix : {"raftkit_archive_", "raftkit_certificate_", "raftkit_tls_",
                                   "raftkit_users_", "raftkit_port_"}) {
            if (name.starts_with(prefix)) return true;
        }
        return exported.find("\n" + name + "{") != std::string::npos;
    };

    std::vector<std::pair<std::string, bool>> rules;
    std::ifstream file(RAFTKIT_SOURCE_DIRECTORY "/examples/prometheus/alerts.yml");
    for (std::string line; std::getline(file, line);) {
        line = line.substr(0, line.find('#'));
        if (line.find("- alert:") != std::string::npos) rules.emplace_back(line, true);
        for (std::size_t at = line.find("raftkit_"); at != std::string::npos;) {
            const std::size_t end = line.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", at);
            rules.back().second &= is_exported(line.substr(at, end - at));
            at = line.find("raftkit_", end);
        }
    }
    std::map<std::string, bool> alerts;
    for (const auto& [name, can_fire] : rules) alerts[name] |= can_fire;
    CHECK(alerts.size() > 20);
    for (const auto& alert : alerts) CHECK_MESSAGE(alert.second, alert.first);
}

}  // namespace isolation_tests
