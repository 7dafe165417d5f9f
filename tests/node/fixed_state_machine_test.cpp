// Tests the remedy that the crash message recommends: deploy a version whose apply handles the
// command.

#include <doctest/doctest.h>

#include <stdexcept>

#include <raftkit/open.hpp>

#include <node/support/loop_cluster.hpp>
#include <support/child_process.hpp>

using namespace node_tests;

namespace {

struct word_list {
    std::string all;
    std::string apply(std::string_view word) {
        if (word == "bad") throw std::runtime_error("boom");
        return all += std::string(word) + " ";
    }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};
struct fixed_word_list : word_list {
    std::string apply(std::string_view word) {
        try {
            return word_list::apply(word);
        } catch (const std::exception& why) {
            return std::string("failed: ") + why.what();
        }
    }
};

open_options single_node_options(const directory& files) {
    open_options made;
    made.node.who.self = {1};
    made.directory = files.path;
    made.addresses = {{{1}, free_address()}};
    return made;
}

}  // namespace

TEST_CASE("a command that crashes the node at every start is applied by a fixed state machine") {
    directory files;
    for (const bool first : {true, false}) {
        const child_process::exit_report seen = child_process::run_in_child_process([&] {
            auto node = open<word_list>(single_node_options(files));
            if (!node) return;
            if (first) {
                for (const char* word : {"good", "bad"}) (void)node->call(word, seconds(20));
            } else {
                (void)node->read([](const word_list& here) { return here.all; }, seconds(20));
            }
        });
        CAPTURE(seen.error_output);
        CHECK(seen.aborted);
        CHECK(seen.last_line().find("apply threw at entry 3 (3 bytes): boom. ") !=
              std::string::npos);
    }
    auto node = open<fixed_word_list>(single_node_options(files));
    REQUIRE(node);
    const auto reply = node->call("after", seconds(20));
    REQUIRE(reply);
    CHECK(*reply == "good after ");
    CHECK(*node->call("bad", seconds(20)) == "failed: boom");
}
