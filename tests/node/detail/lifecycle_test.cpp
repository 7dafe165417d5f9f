// Tests the log writer, the shutdown sequence, option updates and a leader duty, each without a
// cluster.
#include <doctest/doctest.h>

#include <raftkit/node/detail/driver/log_writer.hpp>
#include <raftkit/node/detail/driver/option_updates.hpp>
#include <raftkit/node/detail/driver/shutdown_sequence.hpp>
#include <raftkit/node/detail/leader/witness_transfer.hpp>

#include <node/support/lone_node.hpp>

using namespace raftkit;
using namespace lone_tests;

namespace {

struct blocking_storage {
    static bool flush_waits() noexcept { return true; }
};
struct unused_policies {
    struct {
    } observer, throttle;
};

void let_transfer_expire(lone_node& node) {
    while (node.core->status().transfer_target) {
        node.pass(node.options.heartbeat_interval);
        node.acknowledge_all();
    }
}

}  // namespace

TEST_CASE("the core's tickets follow those of the bootstrap records") {
    detail::node_state state;
    blocking_storage storage;
    unused_policies policies;
    detail::log_writer log(state, storage, policies);
    log.reserve_bootstrap_tickets({2});
    persisted done;
    for (const u64 upto : {1U, 2U}) {
        CHECK_FALSE(log.bootstrap_is_durable());
        done.upto = {upto};
        log.record(done);
        CHECK(log.to_core_ticket(done.upto) == ticket{});
    }
    CHECK(log.bootstrap_is_durable());
    CHECK(log.to_storage_ticket({1}) == ticket{3});
    CHECK(log.to_core_ticket({3}) == ticket{1});
}

TEST_CASE("only a leader defers a flush that blocks") {
    lone_node node;
    blocking_storage storage;
    unused_policies policies;
    detail::log_writer log(node, storage, policies);
    CHECK_FALSE(log.try_defer_flush());
    node.become_leader();
    CHECK(log.try_defer_flush());
}

TEST_CASE("a shutdown waits for the leadership transfer, and for a snapshot until its deadline") {
    lone_node node;
    node.become_leader();
    fake_snapshots snapshots{.saving = save_phase::saving, .busy = true};
    detail::shutdown_sequence shutdown(node);
    const instant deadline = shutdown.limit_to(node.now + seconds(10));
    CHECK(shutdown.limit_to(never) == deadline);
    node.closing = true;
    shutdown.transfer_leadership();
    CHECK(shutdown.deadline() <= node.now + seconds(1));
    CHECK_FALSE(shutdown.advance(static_cast<fake_snapshots*>(nullptr)));

    shutdown.on_transfer_completed();
    CHECK_FALSE(shutdown.advance(&snapshots));
    CHECK(snapshots.cancellations == 0);
    node.now = deadline;
    CHECK_FALSE(shutdown.advance(&snapshots));
    snapshots.busy = false;
    CHECK(shutdown.advance(&snapshots));
    CHECK(snapshots.cancellations == 1);
}

TEST_CASE("the newest option update wins, and one that changes the identity is rejected") {
    node_options current;
    detail::option_updates updates(current);
    const auto accept = [](const node_options&) { return result<void>(); };
    node_options next = current;
    for (const u32 limit : {5U, 6U}) {
        next.operations_max = limit;
        REQUIRE(updates.submit(next, accept));
    }
    next.who.self = {9};
    CHECK(updates.submit(next, accept).why().code == errc::invalid_option);
    CHECK(updates.take(current));
    CHECK(current.operations_max == 6);
    CHECK_FALSE(updates.take(current));
}

TEST_CASE("a witness that leads transfers leadership to a voter other than the previous leader") {
    lone_node node;
    node.become_leader();
    const struct {
        detail::node_state& state;
    } context{node};
    detail::witness_transfer duty(context);
    duty.advance();
    CHECK_FALSE(node.core->status().transfer_target);

    node.is_witness = true;
    role_change followed;
    followed.role = role_kind::follower;
    followed.leader = {2};
    // A change of role also makes the witness forget its last target.
    for (int attempt = 0; attempt < 2; ++attempt) {
        node.succession.on_role_change(followed);
        duty.advance();
        CHECK(node.core->status().transfer_target == node_id{3});
        let_transfer_expire(node);
    }
}

TEST_CASE("a witness tries the reachable voters in turn while its transfers fail") {
    lone_node node;
    node.become_leader();
    node.is_witness = true;
    const struct {
        detail::node_state& state;
    } context{node};
    detail::witness_transfer duty(context);
    for (const u64 expected : {2U, 3U, 2U}) {
        duty.advance();
        REQUIRE(node.core->status().transfer_target == node_id{expected});
        let_transfer_expire(node);
    }
    node.core->peer_changed({3}, false);
    duty.advance();
    CHECK(node.core->status().transfer_target == node_id{2});
}
