// The release of a destroyed client's session, against real nodes in virtual time.
#include <raftkit/remote/detail/session_release.hpp>

#include <doctest/doctest.h>

#include <optional>
#include <string>

#include "remote/support/simulated_service.hpp"

namespace simulated_release_test {

using namespace remote_support;

struct leaving_clients : simulated_service {
    using simulated_service::simulated_service;

    // Does what the destructor of the newest client does. Returns how long that has waited.
    duration destroy_last_user() {
        user& leaving = users.back();
        leaving.router->fail_all({errc::stopped});
        protocol::session_release release(*leaving.router);
        // The fixture moves the bytes of a user's connections, but reports them to its router.
        memory_network network = std::move(leaving.network);
        users.pop_back();
        const instant began = now;
        while (!release.is_finished() && now < began + protocol::session_release::wait_max) {
            for (auto& [id, near] : network.links) {
                memory_network::link* const far = far_end_of(near);
                if (far == nullptr) continue;
                far->received += std::exchange(near.unsent, {});
                near.received += std::exchange(far->unsent, {});
                release.on_change(near);
            }
            run(tick_length);
        }
        for (auto& [id, near] : network.links) {
            if (memory_network::link* const far = far_end_of(near)) far->close({errc::io});
        }
        return now - began;
    }
    memory_network::link* far_end_of(const memory_network::link& near) {
        server& served = servers.at(static_cast<u64>(near.address[4] - '0'));
        return served.is_silent ? nullptr : served.network.find(near.other_end);
    }
    const once::table& table() { return node(elect()).machine().requests(); }
    bool is_released() {
        return run_until([&] { return table().sessions() == 0 && table().bytes() != 0; });
    }
};

TEST_CASE_FIXTURE(leaving_clients, "a destroyed client releases its session with one log entry") {
    write(add_user());
    const u64 before = status(leader()).last.value;
    CHECK(table().sessions() == 1);
    CHECK(destroy_last_user() < milliseconds(20));
    CHECK(is_released());
    run(seconds(1));
    CHECK(status(leader()).last.value == before + 1);
    CHECK(executed().size() == 1);
}

TEST_CASE("a client that has used no request id releases nothing") {
    for (const bool uses_ids : {false, true}) {
        leaving_clients site(uses_ids);
        site.await(site.begin(site.add_user(), uses_ids));
        CHECK(site.destroy_last_user().ns == 0);
    }
}

TEST_CASE_FIXTURE(leaving_clients, "an idle client releases its session after a leader change") {
    write(add_user());
    const u64 old = leader();
    SUBCASE("through the former leader") {
        cut_off(old);
        run(seconds(3));
        cut_off(old, false);
    }
    SUBCASE("through another member") {
        run(seconds(1));
        kill(old);
    }
    run(seconds(3));
    REQUIRE(leader() != old);
    destroy_last_user();
    CHECK(is_released());
}

TEST_CASE_FIXTURE(leaving_clients, "a client waits for a receipt, and not for the cluster") {
    write(add_user());
    SUBCASE("no server runs") {
        for (u64 id = 1; id <= 3; ++id) kill(id);
        run(milliseconds(10));
        CHECK(destroy_last_user().ns == 0);
    }
    SUBCASE("the node hangs") {
        servers[leader()].node_hangs = true;
        CHECK(destroy_last_user() < milliseconds(20));
    }
    SUBCASE("the server is silent") {
        servers[leader()].is_silent = true;
        CHECK(destroy_last_user() >= protocol::session_release::wait_max);
    }
}

TEST_CASE_FIXTURE(leaving_clients,
                  "a released client's attempt is not executed again, however late it arrives") {
    tick_length = milliseconds(10);
    // add_user() takes the session from this generator.
    const protocol::hello greeting{prng(random).next(), 0, 0, protocol::view_of("ledger")};
    const call& first = write(add_user());
    const instant until = first.until;
    destroy_last_user();
    REQUIRE(is_released());
    user& other = add_user();
    for (int second = 0; second < 45; ++second) {  // The window is 20 seconds.
        if (second % 15 == 1) restart(leader());
        memory_network::link& late = servers[elect()].network.dial("");
        protocol::append(late.received, greeting);
        protocol::append(late.received, protocol::request{1, 1, 1, 1, until, 1000, false,
                                                          protocol::view_of(first.body)});
        run(seconds(1));
        REQUIRE(write(other).why.code == errc::ok);
    }
    CHECK(std::ranges::count(executed(), first.value) == 1);
    CHECK(table().sessions() == 1);
}

TEST_CASE("a command that is in doubt when its client is destroyed executes at most once") {
    u64 executed_in_doubt = 0;
    for (u64 seed = 1; seed <= 12; ++seed) {
        CAPTURE(seed);
        leaving_clients site(true, seed);
        site.tick_length = milliseconds(5);
        auto& user = site.add_user();
        site.write(user);
        const u64 old = site.leader();
        const auto& doubtful = site.begin(user, false);
        // The old leader keeps the attempt in its mailbox or its log, and forwards it later.
        seed % 2 == 0 ? site.cut_off(old) : void(site.servers[old].node_hangs = true);
        const auto has_executed = [&](u64 id) {
            return site.node(id).machine()->state.values.size() == 2;
        };
        if (seed % 3 == 0) site.run(milliseconds(50));
        if (seed % 3 != 0) REQUIRE(site.run_until([&] { return has_executed(old % 3 + 1); }));
        site.destroy_last_user();
        site.run(milliseconds(500));
        site.cut_off(old, false);
        site.servers[old].node_hangs = false;
        site.run(seconds(5));
        CHECK(site.is_released());
        const auto count = std::ranges::count(site.executed(), doubtful.value);
        CHECK(count <= 1);
        executed_in_doubt += count == 1 && doubtful.why.code == errc::outcome_unknown;
    }
    CHECK(executed_in_doubt != 0);
}

}  // namespace simulated_release_test
