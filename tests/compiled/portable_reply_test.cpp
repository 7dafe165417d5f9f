// Tests how replies that contain padding or pointers travel from apply on the leader to a caller on
// a follower.

#include <doctest/doctest.h>

#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>

#include <node/support/loop_cluster.hpp>

using namespace node_tests;

namespace {

struct greeting {
    u64 token;
    std::string_view text;
};
// Replies with an error to the command "fail", and with a view to every other command.
struct greeter {
    static constexpr const char* closed = "the office is closed";
    u64 last = 0;
    result<greeting> apply(std::string_view text) {
        ++last;
        if (text == "fail") return error{errc::busy, 0, closed, last};
        return greeting{last, "hello"};
    }
    std::string snapshot() const { return std::to_string(last); }
    void restore(std::string&& saved) { last = std::stoul(saved); }
};
using greeter_node = replicated<exactly_once<greeter>>;

}  // namespace

TEST_CASE("a follower gets the text of an error, and reply_lost instead of a view") {
    const directory files;
    const std::string addresses[] = {free_address(), free_address()};
    std::vector<greeter_node> nodes;
    for (u64 id = 1; id <= 2; ++id) {
        open_options options =
            open_options().self(id).data_in(files.path + "/" + std::to_string(id));
        options.member(1, addresses[0]).member(2, addresses[1]);
        prefer_node_1(options.node);
        nodes.push_back(open<exactly_once<greeter>>(std::move(options)).value());
    }
    const u64 leader_id = nodes[0].wait_for_leader(seconds(20)).value().value;
    greeter_node &leader = nodes[leader_id - 1], &follower = nodes[2 - leader_id];
    REQUIRE(retry_on(change_errors, [&] { return leader.raise_level(seconds(20)); }));
    REQUIRE(loop_cluster::eventually([&] { return follower.status().keyed; }));

    // Both nodes are in this process, so a pointer to the leader's error text would be valid at the
    // follower. The follower must nevertheless receive a copy of the text.
    const error why = follower.execute("fail", seconds(20)).value().why();
    CHECK(std::string_view(why.where) == greeter::closed);
    CHECK(static_cast<const void*>(why.where) != greeter::closed);

    const error lost = follower.execute("greet", seconds(20)).why();
    CHECK(lost.code == errc::reply_lost);
    CHECK(to_string(lost).find("Make apply return a std::string") != std::string::npos);

    // A reply that contains a view is returned only to the first attempt, made at the leader. A
    // retry fails with `reply_lost`.
    const once::request_key key{"client", 1, 0, leader.latest_until()};
    CHECK(leader.execute_once(key, "greet", seconds(20)).value().value().text == "hello");
    CHECK(to_string(leader.execute_once(key, "greet", seconds(20)).why()) == to_string(lost));
    CHECK(follower.read([](const greeter& now) { return now.last; }, seconds(20)).value() == 3);
}
