// Tests the features of protocol version 2 through open(): reads at every member, and command
// versions.

#include <doctest/doctest.h>

#include <unistd.h>

#include <filesystem>
#include <string>
#include <vector>

#include <raftkit/open.hpp>

#include <support/reserved_port.hpp>
#include <support/retrying.hpp>
#include <support/waiting.hpp>

using namespace raftkit;

namespace {

template <u32 Knows>
struct tally {
    static constexpr int commands = Knows;
    long count = 0;
    long apply(std::string_view) { return ++count; }
    std::string snapshot() const { return std::to_string(count); }
    void restore(std::string&& saved) { count = std::stol(saved); }
};
struct counts_its_commands {
    u32 commands = 7;
};
static_assert(detail::commands_of<tally<3>> == 3 && detail::commands_of<counts_its_commands> == 0);

struct test_site {
    explicit test_site(u64 count) {
        path = std::filesystem::temp_directory_path() / "raftkit-upgrade-XXXXXX";
        REQUIRE(::mkdtemp(path.data()) != nullptr);
        for (u64 id = 1; id <= count; ++id) addresses.push_back(testing_support::reserve_address());
    }
    ~test_site() { std::filesystem::remove_all(path); }
    open_options of(u64 id) const {
        open_options made = open_options().self(id).data_in(path + "/" + std::to_string(id));
        for (u64 each = 1; each <= addresses.size(); ++each) made.member(each, addresses[each - 1]);
        return made;
    }
    std::string path;
    std::vector<std::string> addresses;
};

template <class Node>
bool reaches_command_version(Node& node, u32 commands) {
    return testing_support::eventually([&] { return node.status().commands == commands; });
}

}  // namespace

TEST_CASE(
    "every member of a new cluster serves reads, and the oldest member sets the command version") {
    const test_site place(3);
    auto one = open<tally<3>>(place.of(1)), two = open<tally<3>>(place.of(2));
    auto three = open<tally<2>>(place.of(3));
    REQUIRE((one && two && three));
    CHECK(reaches_command_version(*three, 2));
    detail::node_handle* const all[] = {&*one, &*two, &*three};
    const auto count = [](const auto& machine) { return machine.count; };
    for (long turn = 1; turn <= 20; ++turn) {
        REQUIRE(testing_support::retry_on(testing_support::election_errors, [&] {
            const result<node_id> leader = one->wait_for_leader(seconds(20));
            REQUIRE(leader);
            return all[leader->value - 1]->call("count", seconds(20));
        }));
        CHECK(one->read(count, seconds(20)).value_or(0) == turn);
        CHECK(two->read(count, seconds(20)).value_or(0) == turn);
        CHECK(three->read(count, seconds(20)).value_or(0) == turn);
    }
    // The first read_recent() cannot know whether the host was suspended, so it contacts the
    // leader.
    CHECK(three->read_recent(count, minutes(1), seconds(20)).value_or(0) == 20);
    one->stop();
    two->stop();
    CHECK(three->read_recent(count, minutes(1), seconds(20)).value_or(0) == 20);
    CHECK_FALSE(three->read(count, milliseconds(50)));
}

TEST_CASE(
    "raise_level() raises the command version, after which an older application does not start") {
    const test_site place(1);
    {
        auto node = open<tally<2>>(place.of(1));
        REQUIRE(node);
        CHECK(reaches_command_version(*node, 2));
    }
    {
        auto node = open<tally<3>>(place.of(1));
        REQUIRE(node);
        REQUIRE(node->execute("count", seconds(20)));
        CHECK(node->status().commands == 2);
        CHECK(node->status().commands_next == 3);
        CHECK(node->raise_level(seconds(20)));
        CHECK(reaches_command_version(*node, 3));
    }
    const auto older = open<tally<2>>(place.of(1));
    REQUIRE_FALSE(older);
    CHECK(older.why().code == errc::incompatible);
    CHECK(to_string(older.why()).find("command version 3") != std::string::npos);
    CHECK(open<tally<3>>(place.of(1))->execute("count", seconds(20)).value_or(0) == 2);
}
