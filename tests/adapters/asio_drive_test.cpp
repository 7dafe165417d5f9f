// Tests of a node driven by an io_context. The heartbeat interval is one minute, so a timer cannot
// hide a missing wake-up.

#include <raftkit/adapters/asio_drive.hpp>

#include <doctest/doctest.h>

#include <sys/epoll.h>
#include <unistd.h>

#include <filesystem>
#include <thread>
#include <vector>

#include <raftkit/parts.hpp>

namespace {

using namespace raftkit;
using namespace std::chrono_literals;
namespace net = drive::asio_names;

struct counter {
    long value = 0;
    void apply(std::string_view) { ++value; }
    std::string snapshot() const { return std::to_string(value); }
    void restore(std::string&& copy) { value = std::stol(copy); }
};
// A state machine whose apply() fails for the command "fail".
struct failing_counter : simple_adapter<counter> {
    result<void> apply(const command& asked, reply_sink& replies) {
        if (as_text(asked.body) == "fail") return error{errc::io, EIO, "on purpose"};
        simple_adapter::apply(asked, replies);
        return {};
    }
};
using test_node = node<wal, tcp_transport, failing_counter, file_snapshots>;

template <class Request = proposal>
struct request : Request {
    request() : Request(&request::end) {}
    static void end(operation& self, error why, byte_span) noexcept {
        auto& mine = static_cast<request&>(self);
        mine.how = why;
        ++mine.ends;
        if (mine.then) mine.then();
    }
    std::function<void()> then;
    error how;
    std::atomic<int> ends{0};
};

struct node_host {
    explicit node_host(u64 self = 1) {
        node_options options;
        options.who.self = {self};
        options.bootstrap.emplace().members = {{.id = {1}, .address = ""}};
        options.heartbeat_interval = minutes(1);
        options.election_timeout_min = minutes(5);
        options.election_timeout_max = minutes(6);
        options.snapshot_lease = minutes(20);
        tcp_options wire;
        wire.listen = "127.0.0.1:0";
        here.emplace(
            options,
            wal({.directory = directory, .segment_bytes = 1u << 18, .sync = wal_sync::none_unsafe}),
            tcp_transport(wire), failing_counter(), file_snapshots(directory + "/snap"));
        driver.emplace(io, *here);
    }
    ~node_host() {
        destroy();
        std::filesystem::remove_all(directory);
    }
    void destroy() {
        driver.reset();
        here.reset();
    }
    void run_until(const std::function<bool()>& done) {
        while (!done()) REQUIRE(io.run_one_for(30s) == 1);
    }
    void start(std::function<void(error)> on_closed = {}) {
        REQUIRE(driver->open(std::move(on_closed)));
        run_until([&] { return here->status().serving_reads; });
        io.poll();
    }
    std::vector<std::jthread> threads() {
        std::vector<std::jthread> all(3);
        for (std::jthread& each : all) each = std::jthread([this] { io.run(); });
        return all;
    }

    std::string directory =
        std::filesystem::temp_directory_path() / ("raftkit-asio-" + std::to_string(::getpid()));
    net::io_context io;
    std::optional<test_node> here;
    std::optional<drive::asio_drive<test_node>> driver;
};

}  // namespace

TEST_CASE("a proposal from a handler is executed, and after stop() the context runs out of work") {
    node_host h;
    int closings = 0;
    h.start([&](error why) { closings += why ? 100 : 1; });
    request<> asked;
    net::post(h.driver->get_executor(), [&] { h.here->propose(as_bytes("a"), asked); });
    h.run_until([&] { return asked.ends == 1; });
    CHECK(!asked.how);

    request<applied_wait> waiting;
    waiting.at = {1000};
    h.here->wait_applied(waiting);
    h.driver->stop(std::chrono::hours::max());
    h.driver->stop(seconds(60));
    h.io.run();
    CHECK(waiting.how.code == errc::stopped);

    h.here->propose(asked);
    REQUIRE(h.driver->ended());
    h.driver->refuse_late();
    h.io.restart();
    h.io.run();
    CHECK(asked.how.code == errc::stopped);
    CHECK(closings == 1);
}

TEST_CASE("an earlier deadline moves the timer") {
    node_host h;
    h.start();
    request<applied_wait> waiting;
    waiting.at = {1000};
    waiting.deadline = monotonic_now() + 20ms;
    h.here->wait_applied(waiting);
    h.run_until([&] { return waiting.ends == 1; });
    CHECK(waiting.how.code == errc::timed_out);
}

// Checks a behaviour of Asio itself that asio_drive relies on.
TEST_CASE("a wait completes for a descriptor that stayed readable, without a new edge") {
    net::io_context io;
    int ends[2];
    REQUIRE(::pipe(ends) == 0);
    const net::posix::stream_descriptor reading(io, ends[0]), writing(io, ends[1]);
    net::posix::stream_descriptor nested(io, ::epoll_create1(0));
    epoll_event wanted{.events = EPOLLIN, .data = {}};
    REQUIRE(::epoll_ctl(nested.native_handle(), EPOLL_CTL_ADD, ends[0], &wanted) == 0);
    REQUIRE(::write(ends[1], "x", 1) == 1);
    for (int round = 0; round < 3; ++round) {
        bool completed = false;
        nested.async_wait(net::posix::descriptor_base::wait_read,
                          [&](auto why) { completed = !why; });
        io.restart();
        io.run_for(30s);
        REQUIRE(completed);
    }
}

TEST_CASE("with several threads callbacks run on the host's strand, and any handler may submit") {
    node_host h;
    const auto strand = net::make_strand(h.io);
    h.driver.emplace(strand, *h.here);
    h.start();
    request<> clients[4];
    int finished = 0, wrong = 0;
    for (request<>& each : clients) {
        each.then = [&] {
            if (each.how || !strand.running_in_this_thread()) ++wrong;
            if (++finished == 800) h.driver->stop(0s);
            if (each.ends == 200) return;
            net::post(h.io, [&] {
                h.here->propose(each);
                (void)h.here->status();
            });
        };
        h.here->propose(each);
    }
    h.threads();
    CHECK(wrong == 0);
    CHECK(h.here->machine().machine().value == 800);
}

TEST_CASE("between polls status() is the published copy, also on the thread that polled") {
    node_host h;
    h.start();
    request<> asked;
    h.here->propose(as_bytes("a"), asked);
    CHECK(h.here->status().operations == 0);
    h.run_until([&] { return asked.ends == 1; });
}

TEST_CASE("a failing node calls on_closed, which may destroy the node") {
    node_host h;
    error cause;
    h.start([&](error why) {
        // This call schedules a handler that runs after the driver and the node have been
        // destroyed.
        h.driver->refuse_late();
        h.destroy();
        cause = why;
    });
    request<> asked;
    h.here->propose(as_bytes("fail"), asked);
    h.io.run();
    CHECK(cause.os == EIO);
}

TEST_CASE("a drive that failed to open leaves no work in the context") {
    node_host h(2);
    CHECK(h.driver->open().why().code == errc::invalid_option);
    h.driver->stop(1s);
    h.io.run();
    CHECK(!h.driver->ended());
}

TEST_CASE("a drive may be destroyed while its handlers are pending") {
    request<> asked;
    node_host h;
    bool told = false;
    h.start([&](error) { told = true; });
    asked.then = [&] { h.here->propose(asked); };
    h.here->propose(asked);

    SUBCASE("and they never run") { h.driver->stop(1s); }
    SUBCASE("and they run later") {
        h.driver->stop(1s);
        h.destroy();
        h.io.run();
    }
    SUBCASE("and other threads are running them") {
        const auto running = h.threads();
        while (asked.ends < 20) std::this_thread::yield();
        h.destroy();
    }
    CHECK(!told);
}
