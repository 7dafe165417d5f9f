#include <raftkit/core/detail/durability_gate.hpp>

#include <doctest/doctest.h>

#include <vector>

using namespace raftkit;

namespace {

struct gate_fixture {
    detail::durability_gate gate{hard_state{{3}, {}, {}}};
    std::vector<envelope> sent;

    void submit(u64 to) { gate.submit({node_id{to}, 0, vote_reply{}}, sent); }
    void persist(u64 upto) {
        gate.on_persisted({upto});
        gate.release(sent);
    }
};

}  // namespace

TEST_CASE_FIXTURE(gate_fixture, "a message waits for neither the fence nor the commit hint") {
    gate.set_commit_hint({7});
    gate.on_fence_changed();
    submit(2);
    CHECK(sent.size() == 1);
    CHECK(gate.issue_log_batch({1}).fence);
    CHECK_FALSE(gate.has_changes());
}

TEST_CASE_FIXTURE(gate_fixture,
                  "a vote waits for its own batch, and not just for that of its term") {
    gate.adopt_term({4});
    gate.issue_log_batch({1});
    gate.vote_for({2});
    submit(2);
    REQUIRE(gate.has_changes());
    gate.issue_log_batch({2});
    persist(1);
    CHECK(sent.empty());
    CHECK_FALSE(gate.term_and_vote_are_durable());
    persist(2);
    CHECK(sent.size() == 1);
    CHECK(gate.term_and_vote_are_durable());
}

TEST_CASE_FIXTURE(gate_fixture, "a new term clears the vote and drops the held messages") {
    gate.begin_election({1});
    CHECK(gate.hard() == hard_state{{4}, {1}, {}});
    submit(2);
    gate.adopt_term({5});
    CHECK_FALSE(gate.voted_for());
    gate.issue_log_batch({1});
    persist(1);
    CHECK(sent.empty());
    CHECK_FALSE(gate.holds_messages());
}

TEST_CASE_FIXTURE(gate_fixture,
                  "a message waits for earlier resets and peer books, but not later ones") {
    gate.on_log_reset();
    submit(2);
    gate.on_book_changed();
    submit(3);
    CHECK(sent.empty());
    CHECK(gate.issue_log_batch({1}).reset);
    gate.issue_book_batch({2});
    persist(1);
    CHECK(sent.size() == 1);
    CHECK_FALSE(gate.book_is_durable());
    persist(2);
    CHECK(sent.size() == 2);
    CHECK(gate.book_is_durable());
}

TEST_CASE_FIXTURE(gate_fixture, "held messages to one peer do not displace those to another") {
    gate.vote_for({2});
    submit(2);
    for (int count = 0; count < 1000; ++count) submit(3);
    gate.issue_log_batch({1});
    persist(1);
    REQUIRE(sent.size() == detail::durability_gate::held_messages_max);
    CHECK(sent.front().peer == node_id{2});
}
