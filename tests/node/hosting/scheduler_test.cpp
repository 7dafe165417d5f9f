// The scheduler, the host's snapshot directories and its log lines, with a real shared log and
// router. The nodes are fakes, and the test decides when the disk completes a write.

#include <raftkit/node/hosting/scheduler.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <raftkit/node/hosting/monitor.hpp>
#include <raftkit/node/hosting/snapshot_files.hpp>
#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include <support/stderr_capture.hpp>

namespace hosting_scheduler_tests {

using namespace raftkit;

struct test_disk {
    memory_storage log{{.deferred = true}};
    bool is_missing = true;
};
struct borrowed_storage {
    result<recovered_log> open(const identity& who, completion_port port) noexcept {
        disk->is_missing = false;
        return disk->log.open(who, port);
    }
    result<identity> stored_identity() const noexcept {
        return disk->is_missing ? result<identity>(error{errc::not_found}) : identity{};
    }
    persisted persist(const persist_batch& batch) const noexcept {
        return disk->log.persist(batch);
    }
    void load(load_request request) const noexcept { disk->log.load(request); }
    void compact(const log_base& base) const noexcept { disk->log.compact(base); }
    void close() const noexcept { disk->log.close(); }
    test_disk* disk;
};

// A link on which host 2 is connected, and which discards all frames.
struct silent_link {
    static result<void> attach(poller&) noexcept { return {}; }
    static result<void> open(const identity&, completion_port) noexcept { return {}; }
    static void set_address(node_id, const std::string&, bool) noexcept {}
    static bool send(node_id, hosting::route, encoded_frame&) noexcept { return true; }
    static u64 unsent_bytes(node_id) noexcept { return 0; }
    void drain(const hosting::link_sink& sink) noexcept {
        if (!std::exchange(is_connected, true)) sink.on_connection(sink.router, {2}, 22);
    }
    static void flush() noexcept {}
    static void close() noexcept {}
    static result<void> announce_metadata(std::string_view) noexcept { return {}; }
    static std::string metadata_of(node_id) { return {}; }
    static std::string listening_at() { return {}; }
    bool is_connected = false;
};

struct fake_node {
    result<void> open() {
        identity who = settings.who;
        if (who.cluster == 0) who.cluster = 1;
        const result<recovered_log> found = log.open(who, {&box});
        if (!found) return found.why();
        self = found->self;
        return transport.open(self, {&box});
    }
    instant poll(instant now) noexcept {
        (void)box.take_wake();
        std::vector<event> ignored;
        (void)box.drain(ignored);
        polled->push_back(settings.who.group);
        if (is_closing) {
            transport.close();
            log.close();
            phase = node_phase::stopped;
        }
        if (due <= now && !stays_busy) due = never;
        return due;
    }
    void close(instant) noexcept { is_closing = true; }
    void override_options(u32 priority, duration apply_slice) noexcept {
        settings.priority = priority;
        settings.apply_slice = apply_slice;
    }
    mailbox& inbox() noexcept { return box; }
    const node_options& options() const noexcept { return settings; }
    const configuration* members() const noexcept {
        return settings.bootstrap ? &*settings.bootstrap : nullptr;
    }
    detail::brief_status brief_status() const noexcept { return {phase, {}, {}, {}}; }
    static node_status status() noexcept { return {}; }
    static void use_clocks(node_clocks) noexcept {}
    static void publish_status() noexcept {}
    static void wake_on_calls() noexcept {}

    node_options settings;
    hosting::group_log log;
    hosting::group_transport transport;
    std::vector<u64>* polled;
    mailbox box{};
    identity self{};
    node_phase phase = node_phase::serving;
    instant due = never;
    bool stays_busy = false, is_closing = false;
    hosting::hosted_node hosted{*this};
};

class test_host {
public:
    explicit test_host(test_disk& disk, u32 polls_max = 4096)
        : disk_(disk),
          log_(borrowed_storage{&disk}),
          host_(host_options().self(1).peer(2, "two:1"), log_, network, limits(polls_max)) {}

    hosting::scheduler* operator->() noexcept { return &host_; }
    hosting::scheduler& operator*() noexcept { return host_; }

    fake_node& build(const group_options& group) {
        const result<node_options> options = host_.prepare(group);
        REQUIRE(options);
        return *nodes_.emplace_back(new fake_node{*options, log_.log_of(group.id),
                                                  network.transport_of(group.id), &polled_});
    }
    fake_node& add(const group_options& group) {
        fake_node& node = build(group);
        REQUIRE(host_.add(node.hosted));
        return node;
    }
    fake_node& add(u64 group) { return add(group_options(group).members({1, 2})); }

    /// Runs one iteration, and returns the groups that it polled.
    std::vector<u64> poll(instant now = {}) {
        deadline = host_.poll(now);
        return std::exchange(polled_, {});
    }
    /// Polls and completes writes until there is nothing left to do.
    void settle() {
        for (int round = 0; round < 8; ++round) {
            while (poll(), deadline == instant{}) continue;
            disk_.log.complete(disk_.log.accepted());
        }
    }
    void close(fake_node& node) {
        hosting::scheduler::close(node.hosted, {});
        settle();
        REQUIRE(node.hosted.closed());
    }
    void remove(u64 group) {
        operation durable([](operation&, error why, byte_span) noexcept { CHECK_FALSE(why); });
        REQUIRE(host_.remove(group, durable));
        settle();
    }

    hosting::router network{silent_link{}};
    instant deadline;

private:
    static hosting::scheduler_options limits(u32 polls_max) {
        hosting::scheduler_options options;
        options.polls_max = polls_max;
        options.drain_time_max = seconds(10);
        return options;
    }

    test_disk& disk_;
    hosting::shared_log log_;
    hosting::scheduler host_;
    std::vector<u64> polled_;
    std::vector<std::unique_ptr<fake_node>> nodes_;
};

using ids = std::vector<u64>;

TEST_CASE("ready groups are polled in order, and a busy group goes to the back of the queue") {
    test_disk disk;
    test_host host(disk, 2);
    REQUIRE(host->open());
    fake_node &first = host.add(1), &second = host.add(2), &third = host.add(3);
    host.add(4);
    host.settle();
    CHECK(host.poll().empty());

    third.due = {};
    third.stays_busy = true;
    for (fake_node* node : {&third, &first, &third, &second}) node->box.wake();
    CHECK_FALSE(host->inbox().may_sleep());
    CHECK(host.poll() == ids{3, 1});
    CHECK(host.poll() == ids{2, 3});
    CHECK(host.poll() == ids{3});
    CHECK(host.deadline == instant{});
}

TEST_CASE("a group is polled exactly when its latest deadline has passed") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    std::vector<fake_node*> nodes;
    for (u64 group = 1; group <= 50; ++group) nodes.push_back(&host.add(group));
    host.settle();
    prng random(1);
    for (instant now{1}; now.ns < 2000; ++now.ns) {
        fake_node& changed = *nodes[random.below(nodes.size())];
        changed.due =
            random.below(5) == 0 ? never : now + duration{1 + static_cast<i64>(random.below(60))};
        changed.box.wake();
        ids expected;
        for (const fake_node* node : nodes) {
            if (node == &changed || node->due <= now) expected.push_back(node->self.group);
        }
        ids polled = host.poll(now);
        std::sort(polled.begin(), polled.end());
        REQUIRE(polled == expected);
        for (const fake_node* node : nodes) REQUIRE(host.deadline <= node->due);
    }
}

TEST_CASE("the apply slice shrinks so that all ready groups fit into a heartbeat interval") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    fake_node& node = host.add(1);
    for (u64 group = 2; group <= 400; ++group) host.add(group);
    host.poll();
    CHECK(node.settings.apply_slice == microseconds(250));
    host.settle();
    node.box.wake();
    host.poll();
    CHECK(node.settings.apply_slice == milliseconds(1));
}

TEST_CASE("the priority follows the membership, unless the application has lowered it") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    fake_node& node = host.add(1);
    const auto priority_after_poll = [&] {
        node.box.wake();
        host.poll();
        return node.settings.priority;
    };
    CHECK(priority_after_poll() == 99);
    node.settings.priority = 10;
    CHECK(priority_after_poll() == 10);
    CHECK(priority_after_poll() == 10);
    node.settings.priority = 100;
    CHECK(priority_after_poll() == 99);
    node.settings.bootstrap->members.pop_back();
    CHECK(priority_after_poll() == 100);
}

TEST_CASE("a new replica sends nothing until its identity is durable") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    fake_node& node = host.add(1);
    node.transport.members(*node.settings.bootstrap);
    const auto frames_after_sending = [&] {
        envelope mail;
        mail.peer = {2};
        mail.body = introduce{};
        const u64 before = host.network.counters().frames_sent;
        node.transport.send(mail);
        host.poll();
        return host.network.counters().frames_sent - before;
    };
    host.poll();
    CHECK(frames_after_sending() == 0);
    host.settle();
    CHECK(frames_after_sending() > 0);
}

TEST_CASE("a group counts as closed only when its last vote is durable") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    fake_node& node = host.add(1);
    host.settle();
    const hard_state vote{{3}, {2}, {}};
    persist_batch batch;
    batch.id = {1};
    batch.hard = &vote;
    (void)node.log.persist(batch);
    hosting::scheduler::close(node.hosted, {});
    for (int round = 0; round < 5; ++round) host.poll();
    REQUIRE(node.phase == node_phase::stopped);
    CHECK_FALSE(node.hosted.closed());
    CHECK(host->prepare(group_options(1)).why().code == errc::busy);

    host.settle();
    CHECK(node.hosted.closed());
    CHECK(host->counts().open == 0);
}

TEST_CASE("a group closes even if its disk completes no write, but cannot reopen until it does") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    fake_node& node = host.add(1);
    hosting::scheduler::close(node.hosted, {});
    for (int round = 0; round < 5; ++round) host.poll();
    const instant limit = instant{} + seconds(10);
    host.poll(limit - milliseconds(1));
    CHECK_FALSE(node.hosted.closed());
    CHECK(host.deadline <= limit);

    host.poll(limit);
    CHECK(node.hosted.closed());
    CHECK(host->add(host.build(group_options(1)).hosted).why().code == errc::busy);
    host.settle();
    CHECK(host->add(host.build(group_options(1)).hosted));
}

TEST_CASE("a host stops even if its disk completes no write") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    fake_node& node = host.add(1);
    host->stop({});
    for (int round = 0; round < 5; ++round) host.poll();
    CHECK(node.hosted.closed());
    CHECK(host->stopped());
}

TEST_CASE("a removal between prepare() and add() still prevents a second founding") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    host.close(host.add(1));
    fake_node& late = host.build(group_options(1).members({1, 2}));
    host.remove(1);
    CHECK(host->add(late.hosted).why().code == errc::not_member);
}

std::string plant_snapshot(testing::sim_disk& files, const identity& replica) {
    std::string path = "snap/" + hosting::snapshot_directory_name(replica) + "/snap-1/manifest";
    files.plant(path, as_bytes("content"));
    return path;
}

TEST_CASE("a start deletes only the snapshots of replicas that the log knows to be gone") {
    test_disk disk;
    testing::sim_disk files(1);
    std::map<std::string, bool> is_kept;
    {
        test_host host(disk);
        REQUIRE(hosting::open_with_snapshots(*host, files.files(), "snap"));
        identity repaired = host.add(1).self;
        ++repaired.incarnation;
        is_kept[plant_snapshot(files, repaired)] = true;
        for (const u64 group : {u64{2}, u64{3}}) {
            fake_node& removed = host.add(group);
            is_kept[plant_snapshot(files, removed.self)] = false;
            host.close(removed);
            host.remove(group);
        }
        is_kept[plant_snapshot(files, host.add(group_options(3).join(1)).self)] = true;
        is_kept[plant_snapshot(files, {1, 4, {1}, u64{7} << 16})] = true;
        files.plant("snap/2-notes", as_bytes("of an operator"));
        is_kept["snap/2-notes"] = true;
        host.settle();
    }
    test_host host(disk);
    REQUIRE(hosting::open_with_snapshots(*host, files.files(), "snap"));
    for (const auto& each : is_kept)
        CHECK_MESSAGE(files.exists(each.first) == each.second, each.first);
}

TEST_CASE("snapshots without a log stop the start before it creates a log") {
    test_disk disk;
    testing::sim_disk files(1);
    plant_snapshot(files, {1, 4, {1}, u64{7} << 16});
    test_host host(disk);
    CHECK(hosting::open_with_snapshots(*host, files.files(), "snap").why().code == errc::corrupt);
    CHECK(disk.is_missing);
}

TEST_CASE("a host limits the lines about transfers, and reports how many it has omitted") {
    test_disk disk;
    test_host host(disk);
    REQUIRE(host->open());
    const testing_support::stderr_capture log;
    hosting::monitor monitor(host_options().self(1), []() noexcept { return instant{}; });
    const auto lines_for_transfers = [&](u64 groups) {
        for (u64 group = 1; group <= groups; ++group)
            monitor.log_transfer(group, {core::transfer_reason::closing, {2}});
        const std::string text = log.text();
        return std::count(text.begin(), text.end(), '\n');
    };
    const auto lines_at = [&](duration elapsed) {
        (void)monitor.advance(instant{} + elapsed, *host);
        return testing_support::new_log_lines(log);
    };

    // The default level hides transfers, so they do not count as omitted.
    CHECK(lines_for_transfers(100) == 0);
    monitor.lines().shows = presets::log_lines::level::all;
    CHECK(lines_for_transfers(25) == 10);
    CHECK(lines_at(seconds(1)).empty());
    CHECK(lines_for_transfers(3) == 1);
    monitor.log_for_group(7, "a problem");
    CHECK(testing_support::new_log_lines(log) == "raftkit[1] group=7 a problem\n");

    CHECK(lines_at(seconds(10)).empty());
    CHECK(lines_at(seconds(11)) ==
          "raftkit[1] omitted 17 log lines about groups; the metrics count their events\n");
    CHECK(lines_at(seconds(12)).empty());
    CHECK(lines_at(seconds(30)).empty());
}

TEST_CASE("a host logs each limitation once, and still logs the next problem") {
    const testing_support::stderr_capture log;
    hosting::monitor monitor(host_options().self(1), []() noexcept { return instant{}; });
    using enum node_components::limitation;
    for (u64 group = 1; group <= 100; ++group) {
        hosting::group_observer observer(monitor, group);
        tell(observer, node_components::limitation_found{no_host_log_salvage});
        tell(observer, node_components::limitation_found{no_log_space_check});
    }
    monitor.log_for_group(7, "a problem");
    const std::string lines = testing_support::new_log_lines(log);
    CHECK(std::count(lines.begin(), lines.end(), '\n') == 3);
    CHECK(lines.ends_with("group=7 a problem\n"));
}

TEST_CASE("a host merges the overload of 1,000 groups into a few lines and one set of metrics") {
    const testing_support::stderr_capture log;
    hosting::monitor monitor(host_options().self(1), []() noexcept { return instant{}; });
    for (const bool overloaded : {true, false}) {
        for (u64 group = 1; group <= 1000; ++group) {
            hosting::group_observer observer(monitor, group);
            tell(observer, node_load::overload_changed{.overloaded = overloaded});
            tell(observer, node_load::commands_failed{5, 2, 1});
        }
    }
    const std::string lines = testing_support::new_log_lines(log);
    CHECK(std::count(lines.begin(), lines.end(), '\n') <= 12);  // Two, unless the test stalls.
    CHECK(lines.starts_with("raftkit[1] group=1 overload began"));
    CHECK(lines.find("group=1 the session table") != std::string::npos);

    hosting::host_readings readings;
    readings.totals.overloaded = 1000;
    readings.totals.load = {milliseconds(250), node_load::bottleneck::disk, true};
    std::string text;
    monitor.write_metrics(text, readings);
    const auto has = [&](const std::string& name, const char* value) {
        return text.find("raftkit_" + name + R"({group="0",node="1"} )" + value + "\n") !=
               text.npos;
    };
    CHECK(has("host_overloaded_groups", "1000"));
    CHECK(has("overloaded", "1"));
    CHECK(has("predicted_delay_seconds", "0.25"));
    CHECK(has("bottleneck", "2"));
    CHECK(has("rejected_commands_total", "10000"));
    CHECK(has("expired_commands_total", "4000"));
    CHECK(has("session_table_rejections_total", "2000"));
}

}  // namespace hosting_scheduler_tests
