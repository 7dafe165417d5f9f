// A node inside a foreign loop: a descriptor and a deadline are all that the loop gets.

#include <doctest/doctest.h>

#include <poll.h>

#include <atomic>
#include <thread>

#include <node/support/cluster.hpp>

using namespace node_tests;

#if !RAFTKIT_DETAIL_LINUX
TEST_CASE("without epoll, a node does not open with a descriptor that would never be readable") {
    test_hub hub;
    plain_disk disk;
    recorder heard;
    test_policies rules;
    rules.observer.to = &heard;
    node_options options;
    options.who.self = {1};
    options.bootstrap = voters({1});
    test_node alone(options, plain_storage(disk), recording_transport(hub, heard),
                    testing::register_map{}, memory_snapshots(), std::move(rules));
    drive::manual<test_node> drive(alone);
    const error why = drive.open_with_descriptor().why();
    CHECK(why.code == errc::invalid_option);
    CHECK(to_string(why).find("Use drive::loop") != std::string::npos);
    CHECK(drive.open());
}
#else
TEST_CASE("the descriptor becomes readable when another thread submits") {
    test_hub hub;
    plain_disk disk;
    recorder heard;
    test_policies rules;
    rules.observer.to = &heard;
    node_options options;
    options.who.self = {1};
    options.bootstrap = voters({1});
    options.election_timeout_min = milliseconds(500);
    options.election_timeout_max = milliseconds(501);
    test_node alone(options, plain_storage(disk), recording_transport(hub, heard),
                    testing::register_map{}, memory_snapshots(), std::move(rules));
    drive::manual<test_node> drive(alone);
    REQUIRE(drive.open_with_descriptor());
    REQUIRE(drive.fd() >= 0);
    const auto turn = [&](instant deadline) {
        const instant now = monotonic_now();
        const i64 wait = deadline == never ? 1000 : (deadline - now).ns / 1'000'000 + 1;
        pollfd one{drive.fd(), POLLIN, 0};
        ::poll(&one, 1, static_cast<int>(std::max<i64>(0, std::min<i64>(wait, 1000))));
        return drive.poll(monotonic_now());
    };
    instant deadline = drive.poll(monotonic_now());
    while (!alone.status().serving_reads) deadline = turn(deadline);

    // The next deadline of a quiet single node is a while away; a submission is served at once.
    asked<operation> read;
    std::atomic<bool> submitted{false};
    std::thread other([&] {
        std::this_thread::sleep_for(std::chrono::milliseconds(20));
        alone.read(read);
        submitted = true;
    });
    u32 turns = 0;
    while (!read.done() && turns < 200) {
        deadline = turn(deadline);
        ++turns;
    }
    other.join();
    CHECK(submitted);
    CHECK(read.ok());
    CHECK(turns < 200);
}

TEST_CASE("a call between two polls makes the descriptor readable") {
    test_hub hub;
    plain_disk disk;
    recorder heard;
    test_policies rules;
    rules.observer.to = &heard;
    node_options options;
    options.who.self = {1};
    options.bootstrap = voters({1});
    test_node alone(options, plain_storage(disk), recording_transport(hub, heard),
                    testing::register_map{}, memory_snapshots(), std::move(rules));
    drive::manual<test_node> drive(alone);
    REQUIRE(drive.open_with_descriptor());
    const auto readable = [&] {
        pollfd one{drive.fd(), POLLIN, 0};
        return ::poll(&one, 1, 0) == 1;
    };
    // Time stands still, so no deadline can do the descriptor's work.
    const instant now = monotonic_now() + minutes(10);
    const auto settle = [&] {
        for (int turn = 0; drive.poll(now) <= now || readable(); ++turn) REQUIRE(turn < 100);
    };
    settle();
    REQUIRE(alone.status().serving_reads);
    set_command command(1, 2);

    SUBCASE("propose, after which other threads see the new status") {
        alone.propose(command.command, command);
        CHECK(readable());
        settle();
        CHECK(command.ok());
        index_t applied;
        std::thread([&] { applied = alone.status().applied; }).join();
        CHECK(applied == alone.status().applied);
    }
    SUBCASE("replace_state") {
        asked<opened_snapshot<memory_snapshots>> saved;
        alone.snapshot_now(saved);
        settle();
        REQUIRE(saved.ok());
        alone.replace_state(*saved.reader, command);
        CHECK(readable());
        settle();
        CHECK(command.ok());
    }
    SUBCASE("close, and requests after it") {
        alone.close(now);
        CHECK(readable());
        settle();
        CHECK(alone.closed());
        alone.propose(command.command, command);
        CHECK(readable());
        alone.cancel(command);
        alone.inbox().post(peer_state{});
        settle();
        CHECK(command.how.code == errc::stopped);
    }
}

TEST_CASE(
    "who polls at the deadlines alone has nothing to do for an idle node but its heartbeats") {
    cluster c(1);
    c.start_all();
    c.elect();
    c.run(seconds(2));
    u32 polls = 0;
    for (const instant end = c.now + seconds(10); c.now < end; ++polls) {
        const instant next = c.at(1).drive->poll(c.now);
        REQUIRE(next > c.now);
        c.now = std::min(next, end);
    }
    CHECK(polls <= 101);
}
#endif
