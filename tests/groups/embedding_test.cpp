// Single nodes and hosted groups inside an application that forks, exits and shuts down.

#include <doctest/doctest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <functional>
#include <memory>
#include <optional>

#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/snapshot/capture/fork.hpp>
#include <raftkit/watch.hpp>

#include <groups/support/hosts.hpp>
#include <support/sanitizer.hpp>
#include <support/stderr_capture.hpp>

using namespace group_tests;

namespace {

open_options single_node_options(const hosts& site, u64 id) {
    open_options options;
    options.node = site.common.node;
    options.addresses = site.common.addresses;
    options.storage = &site.disk;
    options.log = site.common.log;
    return options.self(id).data_in(site.directory(id));
}

// A sole voter. A test that creates one runs twice: with a single node, and with a hosted group.
template <class Machine>
struct application {
    application() {
        site.use_long_election_timeouts();
        SUBCASE("single node") { is_hosted = false; }
        SUBCASE("hosted group") { is_hosted = true; }
    }
    result<void> start(Machine machine = {}) {
        if (is_hosted && !host) {
            result<group_host> opened = open_host(site.options(1));
            if (!opened) return opened.why();
            host.emplace(std::move(*opened));
        }
        auto opened = is_hosted ? host->open(group_options(1).members({1}), std::move(machine))
                                : raftkit::open(single_node_options(site, 1), std::move(machine));
        if (!opened) return opened.why();
        node.emplace(std::move(*opened));
        return node->execute("word", hang_timeout).why();
    }
    void start_when_released() {
        result<void> started;
        REQUIRE(eventually([&] {
            started = start();
            return started.why().code != errc::busy && started.why().os != EADDRINUSE;
        }));
        must(started);
    }
    void destroy_handles() {
        node.reset();
        host.reset();
    }

    hosts site{1};
    bool is_hosted = false;
    std::optional<group_host> host;
    std::optional<replicated<Machine>> node;
};

// A state machine that calls a function of the test while it writes a snapshot.
struct hooked {
    using hook = std::function<void(byte_sink&)>;
    void apply(std::string_view) {}
    hook snapshot() const { return on_write; }
    void restore(hook&&) {}
    static result<void> write(const hook& copy, byte_sink& into) {
        if (copy) copy(into);
        return {};
    }
    static result<hook> read(byte_source& from) {
        if (from.left() != 0) return error{errc::corrupt};
        return hook();
    }

    hook on_write;
};

struct stuck_in_fork {
    void apply(const command&, reply_sink&) {}
    result<fork_image> capture() const {
        return fork_image::of([](child_input&) { return ::sleep(30) == 0; });
    }
    result<copy_restore<std::string>> restore(const snapshot_meta&) { return copy_restore(state); }

    std::string state;
};

template <class Machine>
void check_stop_abandons_snapshot(Machine machine) {
    application<Machine> app;
    app.site.common.node.close_timeout = milliseconds(300);
    must(app.start(std::move(machine)));
    const instant began = monotonic_now();
    app.node->stop();
    CHECK(app.node->status().snapshots_saved == 0);
    app.destroy_handles();
    CHECK(monotonic_now() - began < hang_timeout);
}

}  // namespace

TEST_CASE("a forked child destroys its handles, and holds neither the directory nor the port") {
    application<words> app;
    must(app.start());
    // The child inherits the mutex of this callback in the locked state.
    std::atomic<bool> in_callback{false}, forked{false};
    auto watching = app.node->watch([&](const auto&) {
        in_callback = true;
        (void)eventually([&] { return forked.load(); });
    });
    REQUIRE(eventually([&] { return in_callback.load(); }));
    const pid_t child = ::fork();
    if (child == 0) {
        ::alarm(30);
        if (app.node->snapshot(hang_timeout).why().code != errc::stopped) ::_exit(1);
        if (app.host && app.host->remove(1, hang_timeout).why().code != errc::stopped) ::_exit(1);
        watching.cancel();
        app.node->stop();
        if (app.host) app.host->stop();
        app.destroy_handles();
        ::_exit(::raise(SIGSTOP));
    }
    forked = true;
    REQUIRE(child > 0);
    int status = 0;
    REQUIRE(::waitpid(child, &status, WUNTRACED) == child);
    REQUIRE(WIFSTOPPED(status));

    CHECK(app.node->execute("more", hang_timeout));
    app.destroy_handles();
    const result<void> restarted = app.start();
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    must(restarted);
}

// A sanitizer's allocator can stay locked in the child if the starting hosts were using it.
TEST_CASE("a forked child cannot open a group, and leaves a host without groups connected" *
          doctest::skip(RAFTKIT_TEST_SANITIZED != 0)) {
    hosts site(2);
    site.start_all();
    const group_options options = group_options(1).members({1, 2});
    const pid_t child = ::fork();
    if (child == 0) {
        ::alarm(30);
        for (const u64 id : {1U, 2U}) {
            group_host inherited = std::move(site[id]);
            if (inherited.open<words>(options).why().code != errc::stopped) ::_exit(1);
        }
        ::_exit(::raise(SIGKILL));  // A sanitizer could replace the status of a normal exit.
    }
    REQUIRE(child > 0);
    int status = 0;
    REQUIRE(::waitpid(child, &status, 0) == child);
    REQUIRE(WIFSIGNALED(status));
    REQUIRE(WTERMSIG(status) == SIGKILL);
    site.create(1, {1, 2}).add("word");
}

TEST_CASE("a callback can destroy the handles, as exit() does") {
    application<hooked> app;
    auto token = std::make_shared<int>();
    must(app.start({[token](byte_sink&) {}}));
    std::atomic<bool> submitted{false}, destroyed{false};
    app.node->execute("quit", hang_timeout, [&](result<void>) {
        if (eventually([&] { return submitted.load(); })) app.destroy_handles();
        destroyed = true;
    });
    submitted = true;
    REQUIRE(eventually([&] { return destroyed && token.use_count() == 1; }));
    app.start_when_released();
}

TEST_CASE("a function that writes a snapshot can destroy the handles, as exit() does") {
    application<hooked> app;
    app.site.common.node.close_timeout = hang_timeout;
    auto token = std::make_shared<int>();
    std::atomic<bool> submitted{false}, destroyed{false};
    must(app.start({[&, token](byte_sink&) {
        if (eventually([&] { return submitted.load(); })) app.destroy_handles();
        destroyed = true;
    }}));
    app.node->execute("quit", hang_timeout, [&](result<void>) { app.node->stop(); });
    submitted = true;
    REQUIRE(eventually([&] { return destroyed && token.use_count() == 1; }));
    app.start_when_released();
}

TEST_CASE("stop() kills a snapshot process that is stuck") {
    check_stop_abandons_snapshot(stuck_in_fork{});
}

TEST_CASE("stop() cancels a slow write(), and discards its partial output") {
    check_stop_abandons_snapshot(
        hooked{[](byte_sink& into) { (void)eventually([&] { return into.cancelled(); }); }});
}

TEST_CASE("a node with an unlimited close_timeout saves its final snapshot") {
    application<words> app;
    app.site.common.node.close_timeout = std::chrono::hours::max();
    must(app.start());
    app.host ? app.host->stop() : app.node->stop();
    CHECK(app.node->status().snapshots_saved == 1);
}

TEST_CASE("a host's stop() limits each group by that group's close_timeout") {
    hosts site(1);
    site.use_long_election_timeouts();
    site.common.node.close_timeout = std::chrono::hours::max();
    group_host& host = site.start(1);
    const hooked stuck{[](byte_sink& into) { (void)eventually([&] { return into.cancelled(); }); }};
    auto hurried = must(host.open(group_options(1).members({1}), stuck));
    auto unlimited = must(host.open(group_options(2).members({1}), hooked{}));
    must(hurried.execute("word", hang_timeout));
    must(unlimited.execute("word", hang_timeout));
    node_options changed = host.node_defaults();
    changed.close_timeout = milliseconds(300);
    must(hurried.reconfigure(changed));

    host.stop();
    CHECK(hurried.status().snapshots_saved == 0);
    CHECK(unlimited.status().snapshots_saved == 1);
}

TEST_CASE("callbacks that retry on a stopped node do not nest, and may make blocking calls") {
    application<words> app;
    must(app.start());
    app.node->stop();
    int attempts = 0;
    bool running = false;
    std::function<void(result<std::string>)> retry = [&](const result<std::string>& reply) {
        CHECK(reply.why().code == errc::stopped);
        CHECK_FALSE(std::exchange(running, true));
        if (++attempts <= 3) {
            app.node->execute("first", hang_timeout, retry);
            app.node->execute("second", hang_timeout, retry);
        }
        CHECK(app.node->execute("blocking", hang_timeout).why().code == errc::stopped);
        running = false;
    };
    app.node->execute("word", hang_timeout, retry);
    CHECK(attempts == 7);
}

TEST_CASE("latest_until() waits once after a restart, and not in a new cluster or a short outage") {
    using machine = exactly_once<words>;
    hosts site(2);
    bool is_hosted = false;
    SUBCASE("single node") {}
    SUBCASE("hosted group") {
        is_hosted = true;
        site.start(1);
        site.start(2);
    }
    replicas<machine> nodes;
    const auto start = [&](u64 id) {
        const auto options = single_node_options(site, id).with(trigger::entries{1000});
        nodes.put(id, is_hosted ? site[id].open<machine>(group_options(1).members({1, 2}))
                                : open<machine>(options));
    };
    const auto call_waits = [&] {
        const instant began = monotonic_now();
        (void)nodes[1].latest_until();
        return monotonic_now() - began >= seconds(5);
    };
    start(1);
    CHECK_FALSE(call_waits());

    start(2);
    nodes.add("word");
    REQUIRE(eventually([&] { return nodes[1].status().ready(); }));
    nodes.erase(2);
    REQUIRE(eventually([&] { return nodes[1].status().outdated_since != never; }));
    CHECK_FALSE(call_waits());

    nodes.erase(1);
    start(1);
    CHECK(call_waits());
    CHECK_FALSE(call_waits());
}

TEST_CASE("latest_until() of a restarted node reflects the entries that it has yet to apply") {
    application<exactly_once<words>> app;
    app.site.common.node.close_timeout = {};
    must(app.start());
    const instant initial = app.node->latest_until();
    REQUIRE(eventually([&] {
        must(app.node->execute("more", hang_timeout));
        return app.node->latest_until() > initial;
    }));
    const instant before = app.node->latest_until();
    app.node.reset();
    auto node = must(app.host ? app.host->open<exactly_once<words>>(group_options(1))
                              : open<exactly_once<words>>(single_node_options(app.site, 1)));
    const instant began = monotonic_now(), after = node.latest_until();
    CHECK((after == before || monotonic_now() - began >= seconds(5)));
}

TEST_CASE("a snapshot that the state machine rejects is not blamed on its checksum") {
    application<hooked> app;
    app.site.common.node.close_timeout = hang_timeout;
    app.site.common.log = true;
    const testing_support::stderr_capture log;
    must(app.start({[](byte_sink& into) { into.write("unreadable"); }}));
    app.destroy_handles();
    must(app.start());
    app.destroy_handles();
    const std::string text = log.text();
    CHECK_MESSAGE(text.find("the state machine rejected") != std::string::npos, text);
    CHECK_MESSAGE(text.find("checksum") == std::string::npos, text);
}
