// Tests the log lines and errors that users see before all members of a new cluster have started.

#include <doctest/doctest.h>

#include <sstream>

#include <raftkit/open.hpp>

#include <node/support/loop_cluster.hpp>
#include <support/stderr_capture.hpp>

using namespace node_tests;
using testing_support::new_log_lines;

namespace {

struct word_list {
    std::string all;
    std::string apply(std::string_view word) { return all += std::string(word) + " "; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};

open_options single_node_options(const std::string& path) {
    open_options made;
    made.node.who.self = {1};
    made.node.heartbeat_interval = milliseconds(10);
    use_long_election_timeouts(made.node);
    made.node.apply_slice = milliseconds(5);
    made.directory = path;
    made.addresses = {{{1}, free_address()}};
    return made;
}

// Returns the new lines of the log without the warnings that only a slow host causes.
std::string new_lines(const testing_support::stderr_capture& errors) {
    std::istringstream all(new_log_lines(errors));
    std::string kept;
    for (std::string line; std::getline(all, line);) {
        if (line.find("] the disk took ") == line.npos && line.find("] apply took ") == line.npos)
            kept += line + "\n";
    }
    return kept;
}

}  // namespace

TEST_CASE("at the first start, the log and errors name the member that the node is waiting for") {
    const testing_support::stderr_capture errors;
    directory files;
    open_options one = single_node_options(files.path + "/one"),
                 two = single_node_options(files.path + "/two");
    two.node.who.self = {2};
    two.log = false;
    prefer_node_1(one.node);
    prefer_node_1(two.node);
    one.addresses = {{{1}, free_address()}, {{2}, free_address()}};
    two.addresses = one.addresses;
    const std::string waits =
        "first start: waiting for node 2. A new cluster forms only after every member has started";
    {
        auto first = open<word_list>(one);
        REQUIRE(first);
        std::string log;
        const auto logged = [&](const std::string& text) {
            return loop_cluster::eventually([&] {
                log += new_lines(errors);
                return log.find(text) != log.npos;
            });
        };
        CHECK(logged(waits));
        const error why = first->call("word", expiring_timeout).why();
        CHECK(why.code == errc::not_leader);
        CHECK(why.detail == 0);
        CHECK(why.where ==
              std::string("first start: waits for node 2: every member must be started once"));
        CHECK(to_string(why) == waits);
        auto second = open<word_list>(two);
        REQUIRE(second);
        CHECK(first->call("word", seconds(20)));
        CHECK(logged("all members have joined"));
        CHECK(log == "raftkit[1] first start: " + files.path +
                         "/one is new. Set open_options::log = false to turn off this log\n"
                         "raftkit[1] " +
                         waits + "\nraftkit[1] all members have joined\n");
    }
    auto again = open<word_list>(one);
    CHECK(open<word_list>(two));
    CHECK(new_lines(errors) == "");
}

TEST_CASE(
    "a joining node reports that it is waiting to be added, and becomes ready once it has been") {
    const testing_support::stderr_capture errors;
    directory files;
    open_options one = single_node_options(files.path + "/one"),
                 two = single_node_options(files.path + "/two");
    auto first = open<word_list>(one);
    REQUIRE((first && first->call("word", seconds(20))));
    const std::string address = free_address();
    two.node.who.self = {2};
    two.node.who.cluster = first->status().cluster;
    two.addresses = one.addresses;
    two.addresses.push_back({{2}, address});
    auto second = open<word_list>(two);
    REQUIRE(second);
    const std::string waits = "first start: node 2 is waiting to be added to cluster ";
    const error why = second->call("word", expiring_timeout).why();
    CHECK(why.code == errc::not_leader);
    CHECK(to_string(why).starts_with(waits));
    CHECK(second->status().readiness == node_readiness::state::not_added);
    CHECK(loop_cluster::eventually(
        [&] { return new_log_lines(errors).find(waits) != std::string::npos; }));

    configuration next = first->members(seconds(20)).value();
    next.members.push_back({{2}, member_role::learner, member_role::none, 0, address});
    REQUIRE(first->change_members(next, seconds(20)));
    CHECK(loop_cluster::eventually([&] { return second->status().ready(); }));
}

TEST_CASE(
    "a node that was started with a different configuration is reported with its member count") {
    const testing_support::stderr_capture errors;
    directory files;
    open_options one = single_node_options(files.path + "/one"),
                 three = single_node_options(files.path + "/three");
    one.addresses = {{{1}, free_address()}, {{2}, free_address()}, {{3}, free_address()}};
    three.addresses = one.addresses;
    three.addresses.push_back({{4}, free_address()});
    three.node.who.self = {3};
    auto first = open<word_list>(one), other = open<word_list>(three);
    REQUIRE((first && other));
    const std::string wrong = "Node 3 was started with other members (4 instead of 3)";
    CHECK(loop_cluster::eventually([&] { return first->status().members_there == 4; }));
    const error why = first->call("word", expiring_timeout).why();
    CHECK(why.code == errc::not_leader);
    CHECK(to_string(why).find(wrong + ": keep its data") != std::string::npos);
    std::ostringstream hex;
    hex << std::hex << other->status().cluster;
    const std::string join = "0x" + hex.str();
    CHECK(to_string(why).find("who.cluster = " + join) != std::string::npos);
    std::string log;
    CHECK(loop_cluster::eventually([&] {
        log += new_log_lines(errors);
        return log.find(wrong) != log.npos &&
               log.find("Node 1 was started with other members (3 instead of 4)") != log.npos;
    }));
}
