// Tests when a node reports leadership to its listeners.
#include <raftkit/node/detail/leader/leadership_notifier.hpp>

#include <doctest/doctest.h>

#include <node/support/lone_node.hpp>

using namespace raftkit;

TEST_CASE("a leader reports a gain only after it has applied an entry of its term") {
    lone_tests::lone_node node;
    struct context {
        detail::node_state& state;
    };
    detail::leadership_notifier notifier(context{node});
    node.become_leader();
    notifier.advance();
    CHECK_FALSE(node.listeners.term_led());

    node.core->applied(node.core->commit());
    notifier.advance();
    CHECK(node.listeners.term_led() == node.core->term());
    notifier.on_role_change({role_kind::follower, node.core->term(), {}});
    CHECK_FALSE(node.listeners.term_led());
}
