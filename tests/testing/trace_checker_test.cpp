// The reader of trace lines, and short traces by hand for rules that a good trace can't be bent
// against.

#include <doctest/doctest.h>

#include <raftkit/testing/trace/checker.hpp>
#include <raftkit/testing/trace/tracer_checker.hpp>

#include <string>
#include <string_view>
#include <vector>

using namespace raftkit;
using namespace raftkit::testing;

namespace {

trace_verdict judged(std::string_view text) {
    trace_checker check;
    check.take_all(text);
    return check.violation();
}

std::string state(u64 node, const char* role, u64 term, u64 leader, u64 last, u64 commit) {
    trace_line line("state");
    line.number("node", node).word("role", role).number("term", term).number("leader", leader);
    line.number("first", u64{1}).number("last", last).number("commit", commit);
    return line.number("applied", u64{0}).text() + "\n";
}
std::string durable(u64 node, u64 ticket) {
    return trace_line("durable").number("node", node).number("ticket", ticket).text() + "\n";
}
std::string vote(u64 node, u64 ticket, u64 term, u64 whom) {
    trace_line line("persist");
    line.number("node", node).number("ticket", ticket).number("term", term).number("vote", whom);
    return line.text() + "\n" + durable(node, ticket);
}
std::string entry(u64 node, u64 ticket, u64 index, u64 term) {
    trace_line line("persist");
    line.number("node", node).number("ticket", ticket).number("first", index);
    line.list("terms", {term}).list("kinds", {0}).list("sums", {5});
    return line.text() + "\n" + durable(node, ticket);
}

// Node 1 leads term 1 by the votes of 1 and 2, and both have its one entry.
std::string one_entry() {
    trace_line boot("boot");
    std::string text = boot.list("voters", {1, 2, 3}).list("old", {}).list("learners", {}).text();
    text += "\n";
    for (u64 node = 1; node <= 3; ++node) {
        text += trace_line("start").number("node", node).text() + "\n";
        text += state(node, "follower", 0, 0, 0, 0);
    }
    return text + vote(1, 1, 1, 1) + vote(2, 1, 1, 1) + state(1, "leader", 1, 1, 0, 0) +
           entry(1, 2, 1, 1) + entry(2, 2, 1, 1);
}

}  // namespace

TEST_CASE("a line is read back as it was written") {
    trace_line line("persist");
    line.number("node", u64{3}).list("terms", {1, 2, 18446744073709551615U}).list("sums", {});
    line.word("role", "leader");
    const std::string text = line.text();
    CHECK(text == R"({"event":"persist","node":3,"terms":[1,2,18446744073709551615],"sums":[],)"
                  R"("role":"leader"})");
    const result<trace_line> read = trace_line::parse(text);
    REQUIRE(read);
    CHECK(read->text() == text);
}

TEST_CASE("every line that is not a flat object of numbers, words and lists is refused") {
    for (const char* bad : {
             "{",
             "{}",
             "[]",
             "x",
             R"({"event":"a"} x)",
             R"({"event":"a")",
             R"({"event":1})",
             R"({"event":"a","n":-1})",
             R"({"event":"a","n":01})",
             R"({"event":"a","n":1.5})",
             R"({"event":"a","n":18446744073709551616})",
             R"({"event":"a","n":1,"n":2})",
             R"({"event":"a","n":[1,]})",
             R"({"event":"a","n":[1 2]})",
             R"({"event":"a","n":{}})",
             R"({"event":"a","n":"b c"})",
             R"({"event":"a","n":""})",
             R"({"event":"a",})",
             R"({"event":"a" "n":1})",
             R"({"event":"a","n":true})",
             R"({'event':'a'})",
         }) {
        CAPTURE(bad);
        CHECK_FALSE(trace_line::parse(bad));
        const trace_verdict seen = judged(bad);
        REQUIRE(seen.rule != nullptr);
        CHECK(std::string(seen.rule) == trace_rule::syntax);
    }
    CHECK_FALSE(trace_line::parse(""));
    CHECK(judged("\n").line == 1);
}

TEST_CASE("a verdict names the first bad line") {
    trace_checker check;
    REQUIRE(check.take_all(one_entry()));
    CHECK(check.lines() == 16);
    CHECK_FALSE(check.take("nonsense"));
    CHECK(check.violation().line == 17);
    CHECK_FALSE(check.take(durable(1, 1)));  // the first one stays
    CHECK(check.violation().line == 17);
    CHECK(check.violation().text().starts_with("line 17: "));
}

TEST_CASE("a trace begins with the members, once") {
    CHECK(std::string(judged(R"({"event":"start","node":1})").rule) == trace_rule::syntax);
    CHECK(judged(one_entry() + one_entry()).line == 17);
}

TEST_CASE("an entry that a majority has is committed by its leader") {
    const trace_verdict seen = judged(one_entry() + state(1, "leader", 1, 1, 1, 1));
    CHECK_MESSAGE(seen.rule == nullptr, seen.text());
}

TEST_CASE("an entry of an older term is not committed by counting") {  // Raft §5.4.2
    const trace_verdict seen =
        judged(one_entry() + state(1, "follower", 1, 0, 1, 0) + state(1, "candidate", 2, 0, 1, 0) +
               vote(1, 3, 2, 1) + vote(3, 1, 2, 1) + state(1, "leader", 2, 1, 1, 0) +
               state(1, "leader", 2, 1, 1, 1));
    REQUIRE(seen.rule != nullptr);
    CHECK(std::string(seen.rule) == trace_rule::own_term);
}

TEST_CASE("who lacks a committed entry must not lead") {  // Raft §5.4.3
    const trace_verdict seen =
        judged(one_entry() + state(1, "leader", 1, 1, 1, 1) + state(3, "candidate", 2, 0, 0, 0) +
               vote(3, 1, 2, 3) + vote(2, 3, 2, 3) + state(3, "leader", 2, 3, 0, 0));
    REQUIRE(seen.rule != nullptr);
    CHECK(std::string(seen.rule) == trace_rule::complete);
}

// Node 2 has the entry of term 1, and then that of term 2 in its place.
TEST_CASE("a repair leaves a log that its node once had, and nothing that it gave up before") {
    const auto life = [](const char* event) {
        return trace_line(event).number("node", u64{2}).text() + "\n";
    };
    const auto repaired = [&](u64 last_term) {
        trace_line line("repair");
        line.number("node", u64{2}).number("term", u64{2}).number("vote", u64{3});
        line.number("base", u64{0}).number("base_term", u64{0});
        line.number("last", u64{1}).number("last_term", last_term);
        return life("crash") + life("damage") + line.text() + "\n" +
               state(2, "follower", 2, 0, 1, 0);
    };
    const std::string superseded =
        one_entry() + state(3, "candidate", 2, 0, 0, 0) + vote(3, 1, 2, 3) + vote(2, 3, 2, 3) +
        state(3, "leader", 2, 3, 0, 0) + entry(3, 2, 1, 2) + entry(2, 4, 1, 2);
    CHECK(judged(superseded + repaired(2) + repaired(2)).text() == "");
    CHECK(judged(superseded + repaired(1)).text() == "");
    const trace_verdict seen = judged(superseded + repaired(1) + repaired(2));
    REQUIRE(seen.rule != nullptr);
    CHECK(std::string(seen.rule) == trace_rule::durable);
}

// Rules that once only simulated runs had, and two steps that once only they were allowed.
TEST_CASE("a trace is judged by the rules of simulated runs") {
    const auto of = [](const char* event, u64 node) {
        return trace_line(event).number("node", node);
    };
    const auto promise = [&](const char* event, u64 node, u64 to, u64 term) {
        return of(event, node).number("to", to).number("term", term);
    };
    const auto broken_by = [](const std::string& text) {
        const trace_verdict seen = judged(text);
        return seen.rule == nullptr ? std::string() : seen.text();
    };
    const std::string third_elected =
        one_entry() + state(3, "candidate", 2, 0, 0, 0) + vote(3, 1, 2, 3) + vote(2, 3, 2, 3);
    const std::string other = third_elected + state(3, "leader", 2, 3, 0, 0) + entry(3, 2, 1, 2);
    CHECK(broken_by(other + promise("ack", 2, 3, 2).number("match", u64{1}).text()) ==
          "line 25: I-5 a promise names what is durable: "
          "node 2: acknowledges entries that the leader does not have at index 1");

    std::string twice = one_entry() + promise("grant", 2, 1, 1).text() + "\n";
    for (const char* event : {"crash", "empty", "start"}) twice += of(event, 2).text() + "\n";
    twice += vote(2, 1, 1, 3) + promise("grant", 2, 3, 1).text();
    CHECK(broken_by(twice) ==
          "line 23: I-1 a node votes once a term: "
          "node 2: votes twice, for nodes 1 and 3 (term 1)");

    trace_line saved = of("publish", 2).number("index", u64{1}).number("term", u64{1});
    saved.number("nonce", u64{5}).word("origin", "received");
    trace_line reset = of("persist", 2).number("ticket", u64{3});
    reset.number("reset", u64{1}).number("reset_term", u64{1});
    CHECK(broken_by(one_entry() + state(1, "leader", 1, 1, 1, 1) + saved.text() + "\n" +
                    reset.text()) ==
          "line 19: I-5 only uncommitted entries that differ are superseded: "
          "node 2: a reset discards a log that matches the snapshot at index 1");

    trace_line nowhere = of("publish", 2).number("index", u64{0}).number("term", u64{5});
    nowhere.number("nonce", u64{5}).word("origin", "received");
    CHECK(broken_by(one_entry() + nowhere.text()).find("a snapshot has the wrong term 5") !=
          std::string::npos);

    // Elected, deposed and gone before anybody looked; what it made as a leader is there.
    CHECK(broken_by(third_elected + entry(3, 2, 1, 2) + state(3, "follower", 3, 0, 1, 0)) == "");
    // The same with an entry committed that it lacks.
    CHECK(broken_by(one_entry() + state(1, "leader", 1, 1, 1, 1) +
                    state(3, "candidate", 2, 0, 0, 0) + vote(3, 1, 2, 3) + vote(2, 3, 2, 3) +
                    entry(3, 2, 1, 2) + state(3, "follower", 3, 0, 1, 0))
              .find("a leader lacks a committed entry") != std::string::npos);
    CHECK(broken_by(one_entry() + entry(3, 1, 1, 1)).find("a higher term than the node") !=
          std::string::npos);
}

TEST_CASE("members that stand twice in a line, or nowhere, are refused") {
    trace_line boot("boot");
    boot.list("voters", {1, 2}).list("old", {}).list("learners", {2});
    CHECK(judged(boot.text()).what == "member 2 is listed twice");
    trace_line change("persist");
    change.number("node", u64{1}).number("ticket", u64{3}).number("first", u64{2});
    change.list("terms", {1}).list("kinds", {1}).list("sums", {5});
    CHECK(judged(one_entry() + change.text()).what ==
          "node 1: no members line precedes the membership entry 2/1");
    change.fields()[5].list = {257};
    CHECK(judged(one_entry() + change.text()).what == "node 1: unknown entry kind 257");
}

// What real nodes tell of themselves: two lives of node 1, and node 2 that hears of its leader.
TEST_CASE("the lines of a node's tracer are judged by what can be read off a node") {
    const auto line = [](u64 node, const char* event) {
        trace_line made(event);
        return made.number("at", u64{5}).number("group", u64{1}).number("node", node);
    };
    const auto phase = [&](u64 node, const char* from, const char* to) {
        return line(node, "phase").word("from", from).word("to", to).text();
    };
    const auto role = [&](u64 node, const char* what, u64 term, u64 leader) {
        return line(node, "role")
            .word("role", what)
            .number("term", term)
            .number("leader", leader)
            .text();
    };
    const auto applied = [&](u64 first, u64 last) {
        trace_line made = line(1, "span").word("name", "apply").number("took_ns", u64{3});
        return made.number("first", first).number("last", last).text();
    };
    const auto rises = [&](const char* event, const char* name, u64 to) {
        return line(1, event).number(name, to).text();
    };
    const std::vector<std::string> good = {line(1, "start").text(),
                                           line(2, "start").text(),
                                           phase(1, "recovering", "replaying"),
                                           role(1, "leader", 3, 1),
                                           role(2, "follower", 3, 1),
                                           applied(1, 4),
                                           rises("commit", "upto", 4),
                                           rises("compact", "first", 3),
                                           phase(1, "replaying", "serving")};
    const auto broken_by = [&](const std::string& last) {
        tracer_checker check;
        for (const std::string& each : good) REQUIRE(check.take(each));
        return check.take(last) ? std::string() : std::string(check.violation().rule);
    };
    CHECK(broken_by(applied(5, 9)) == "");
    CHECK(broken_by(line(1, "start").text()) == "");
    CHECK(broken_by(line(3, "commit").number("upto", u64{1}).text()) == trace_rule::life);
    CHECK(broken_by(role(2, "leader", 4, 2)) == "");
    CHECK(broken_by("{}") == trace_rule::syntax);
    CHECK(broken_by(line(1, "commit").text()) == trace_rule::syntax);
    CHECK(broken_by(phase(1, "replaying", "serving")) == trace_rule::life);
    CHECK(broken_by(role(2, "leader", 3, 2)) == trace_rule::one_leader);
    CHECK(broken_by(role(2, "follower", 2, 0)) == trace_rule::term_rises);
    CHECK(broken_by(role(1, "leader", 4, 1)) == trace_rule::roles);
    CHECK(broken_by(role(2, "leader", 4, 1)) == trace_rule::roles);
    CHECK(broken_by(rises("commit", "upto", 3)) == trace_rule::rises);
    CHECK(broken_by(rises("compact", "first", 2)) == trace_rule::rises);
    CHECK(broken_by(applied(6, 9)) == trace_rule::machine);
    CHECK(broken_by(line(1, "snapshot").word("step", "saved").number("index", u64{5}).text()) ==
          trace_rule::snapshots);
}
