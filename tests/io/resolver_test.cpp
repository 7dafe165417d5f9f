#include <raftkit/io/detail/resolver.hpp>

#include <poll.h>

#include <atomic>
#include <string>

#include <doctest/doctest.h>

#include <support/waiting.hpp>

using namespace raftkit;
using detail::resolver;
using testing_support::eventually;

namespace {

std::atomic<bool> slow_lookups_released{false};
std::atomic<int> slow_threads_exited{0};

void block_until_released() {
    thread_local const struct exit_counter {
        ~exit_counter() { ++slow_threads_exited; }
    } counter;
    (void)eventually([] { return slow_lookups_released.load(); });
}

std::vector<std::string> hosts(const std::string& name) {
    if (name == "slow") block_until_released();
    if (name == "nobody") return {};
    return {"10.0.0.1", "fd00::1", "no address"};
}

auto wait_for_answers(resolver& of) {
    pollfd one{of.fd(), POLLIN, 0};
    REQUIRE(::poll(&one, 1, testing_support::hang_timeout_ms) == 1);
    return of.take();
}

}  // namespace

TEST_CASE("a lookup returns every address with its port, or an error that names the host") {
    resolver names(hosts);
    CHECK(names.fd() < 0);
    CHECK(names.take().empty());
    REQUIRE(names.ask(7, "db1:7001"));
    auto got = wait_for_answers(names);
    REQUIRE(got.size() == 1);
    CHECK(got[0]->key == 7);
    CHECK(got[0]->address == "db1:7001");
    REQUIRE(got[0]->found.size() == 2);
    CHECK(text_of(got[0]->found[0]) == "10.0.0.1:7001");
    CHECK(text_of(got[0]->found[1]) == "[fd00::1]:7001");
    REQUIRE(names.ask(8, "nobody:1"));
    got = wait_for_answers(names);
    REQUIRE(got.size() == 1);
    CHECK(got[0]->why.code == errc::not_found);
    CHECK(detail::subject_of(got[0]->why) == "nobody:1");
}

TEST_CASE("the system resolver is used by default") {
    resolver names;
    // Only getaddrinfo() accepts this short form of an address, and it needs no name server for it.
    REQUIRE_FALSE(parse_address("127.1:7001"));
    REQUIRE(names.ask(1, "127.1:7001"));
    const auto got = wait_for_answers(names);
    REQUIRE(got.size() == 1);
    REQUIRE(got[0]->found.size() == 1);
    CHECK(text_of(got[0]->found[0]) == "127.0.0.1:7001");
}

TEST_CASE("a slow lookup blocks neither ask() nor destruction, and pending lookups are limited") {
    {
        resolver names(hosts);
        u64 asked = 0;
        while (asked < 100 && names.ask(asked, "slow:1")) ++asked;
        CHECK(asked == 16);
        CHECK(names.ask(1, "db1:1").why().code == errc::busy);
    }
    CHECK(slow_threads_exited == 0);
    slow_lookups_released = true;
    CHECK(eventually([] { return slow_threads_exited == 16; }));
}
