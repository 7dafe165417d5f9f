// Tests upgrades and rollbacks between versions of a typed state machine.

#include <doctest/doctest.h>

#include <raftkit/exactly_once.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

#include <compiled/support/group.hpp>
#include <support/waiting.hpp>

using namespace node_tests;

namespace {

struct deposit {
    u32 amount;
};
struct deposit_with_fee {
    u32 amount, fee;
};

template <class Balance, class Deposit = deposit>
struct account {
    using command_set = typed::commands<typed::id<1, Deposit>>;
    u32 apply(const Deposit& request) { return static_cast<u32>(balance += request.amount); }
    Balance snapshot() const { return balance; }
    void restore(Balance saved) { balance = saved; }
    Balance balance = 0;
};
using old_account = account<u64>;

// The bytes of the unsigned balance 101 also decode as the signed balance -51.
struct new_account : account<i64> {
    static constexpr u32 schema = 2;
    static bool reads(u32 written) noexcept { return written <= 2; }
    using snapshot_schemas = typed::schemas<typed::state_in<0, u64>>;
    using account::restore;
    void restore(u64 old) { balance = static_cast<i64>(old); }
};
struct timed_account : new_account {
    static instant next_due() { return never; }
    static void on_due(const command&) {}
};

template <class Machine>
u32 deposit_and_save(const open_options& options, u32 amount) {
    auto node = open<Machine>(options).value();
    const u32 balance = node.execute(deposit{amount}, hang_timeout).value();
    REQUIRE(node.snapshot(hang_timeout));
    return balance;
}

}  // namespace

TEST_CASE("a restarted node decodes its snapshot as the type of the snapshot's schema") {
    const group one(1);
    CHECK(deposit_and_save<old_account>(one.options(1), 101) == 101);
    CHECK(deposit_and_save<new_account>(one.options(1), 2) == 103);
    CHECK(deposit_and_save<new_account>(one.options(1), 2) == 105);
}

TEST_CASE("an upgraded learner migrates the snapshot that it installs") {
    const group one(1);
    auto leader = open<old_account>(one.options(1).with(compaction::trailing{0, 0})).value();
    REQUIRE(leader.execute(deposit{101}, hang_timeout));
    REQUIRE(leader.snapshot(hang_timeout));
    REQUIRE(loop_cluster::eventually([&] { return leader.status().first > index_t{1}; }));
    const std::string address = free_address();
    auto learner = open<new_account>(one.joining(2, leader.status().cluster, address)).value();
    REQUIRE(leader.add_learner({2}, address, hang_timeout));
    REQUIRE(loop_cluster::eventually([&] { return learner.status().snapshots_installed == 1; }));
    const auto balance = [](const new_account& state) { return state.balance; };
    CHECK(learner.read(balance, hang_timeout).value() == 101);
}

TEST_CASE("a snapshot whose state type is unknown is rejected, also inside other adapters") {
    using wrapped = exactly_once<timed_account>;
    wrapped machine;
    snapshot_manifest manifest;
    CHECK_FALSE(machine.restore(manifest.meta));
    for (manifest.schema = 0; manifest.schema <= 3; ++manifest.schema) {
        const bool known = manifest.schema == 0 || manifest.schema == 2;
        CHECK(wrapped::reads(manifest.schema) == known);
        CHECK(machine.restore(manifest.meta_for_restore()).has_value() == known);
    }
}

TEST_CASE("a version that cannot decode its log commits nothing, so a rollback works") {
    const group one(1);
    open_options options = one.options(1);
    options.node.close_timeout = {};  // Without a final snapshot, the command is only in the log.
    REQUIRE(open<old_account>(options).value().execute(deposit{5}, hang_timeout));
    if (auto faulty = open<account<u64, deposit_with_fee>>(options))
        CHECK_FALSE(faulty->execute(deposit_with_fee{5, 1}, hang_timeout));
    CHECK(deposit_and_save<old_account>(options, 1) == 6);
}
