// Tests that reads, idempotent requests and membership calls have the same results in their
// blocking, callback and awaitable forms.

#include <doctest/doctest.h>

#include <raftkit/exactly_once.hpp>

#include <compiled/support/group.hpp>

using namespace node_tests;
using namespace std::chrono_literals;

namespace {

struct counter {
    long value = 0;
    long apply(std::string_view text) { return value += static_cast<long>(text.size()); }
    std::string snapshot() const { return std::to_string(value); }
    void restore(std::string&& saved) { value = std::stol(saved); }
};

long value_of(const counter& state) { return state.value; }

bool mentions(const error& why, std::string_view text) {
    return to_string(why).find(text) != std::string::npos;
}

member_role role_in(replicated<counter>& node, u64 id) {
    const configuration members = node.members(20s).value();
    const member* found = members.find({id});
    return found != nullptr ? found->role : member_role::none;
}

core::peer_status status_of_peer(const replicated<counter>& leader, u64 id) {
    const node_status status = leader.status();
    for (const core::peer_status& peer : status.peers) {
        if (peer.id.value == id) return peer;
    }
    return {};
}

struct counting_scheduler {
    void operator()(std::coroutine_handle<> waiter) {
        ++calls;
        waiter.resume();
    }
    std::atomic<int> calls{0};
};

// Counts its instances, including those that were moved from.
class counted {
public:
    explicit counted(std::atomic<int>& alive) : alive_(alive) { ++alive_; }
    counted(counted&& other) noexcept : counted(other.alive_) {}
    ~counted() { --alive_; }

private:
    std::atomic<int>& alive_;
};

template <class Argument>
constexpr bool selects_blocking_form = requires(replicated<counter>& node, Argument argument) {
    { node.change_members({}, 1s, argument) } -> std::same_as<result<void>>;
    { node.change_members({}, seconds(1), argument) } -> std::same_as<result<void>>;
};
template <class Force>
constexpr bool forces_callback_form =
    requires(replicated<counter>& node, void (*done)(result<void>), Force force) {
        node.change_members({}, 1s, done, force);
    };
template <class Force>
constexpr bool forces_awaitable_form =
    requires(replicated<counter>& node, Force force, counting_scheduler* scheduler) {
        node.async_change_members({}, 1s, force, scheduler);
    };

}  // namespace

TEST_CASE("every kind of read has three forms, which wait for the node to start and elect") {
    const group two(2);
    auto leader = open<counter>(two.options(1)).value();
    std::promise<result<long>> early;
    leader.read(value_of, 20s, [&](result<long> value) { early.set_value(value); });
    auto node = open<counter>(two.options(2)).value();
    CHECK(early.get_future().get().value() == 0);
    REQUIRE(leader.execute("abc", 20s));

    CHECK(by_callback<long>([&](auto done) { node.read(value_of, 20s, done); }).value() == 3);
    CHECK(by_coroutine(node.async_read(value_of, 20s)).value() == 3);
    const auto recent = [&](auto done) { node.read_recent(value_of, 1h, 20s, done); };
    CHECK(by_callback<long>(recent).value() == 3);
    CHECK(by_coroutine(node.async_read_recent(value_of, 1h, 20s)).value() == 3);

    leader.stop();  // Node 2 now has no quorum, so only reads that need no leader can succeed.
    CHECK(!node.read(value_of, expiring_timeout));
    CHECK(!by_coroutine(node.async_read(value_of, expiring_timeout)));
    CHECK(node.read_local(value_of, 20s).value() == 3);
    CHECK(by_callback<long>([&](auto done) { node.read_local(value_of, 20s, done); }).value() == 3);
    CHECK(by_coroutine(node.async_read_local(value_of, 20s)).value() == 3);
    node.stop();
    CHECK(by_coroutine(node.async_read_local(value_of, 20s)).why().code == errc::stopped);

    { const auto destroyed = std::move(node); }  // This unlocks the data directory.
    auto restarted = open<counter>(two.options(2)).value();
    CHECK(restarted.read_local(value_of, 20s).value() == 3);
}

TEST_CASE("a read function may be generic or mutable, and may return nothing or a move-only type") {
    const group one(1);
    auto node = open<counter>(one.options(1)).value();
    REQUIRE(node.execute("ab", 20s));
    CHECK(node.read([](auto& state) { return state.value; }, 20s).value() == 2);
    CHECK(node.read([n = 1](counter copy) mutable { return copy.value + n++; }, 20s).value() == 3);
    const auto boxed = [](const counter& state) { return std::make_unique<long>(state.value); };
    CHECK(*node.read(boxed, seconds(20)).value() == 2);
    CHECK(*by_coroutine(node.async_read(boxed, 20s)).value() == 2);
    const auto failing = [](const counter&) { return result<int>(error{errc::not_found}); };
    CHECK(node.read(failing, 20s).value().why().code == errc::not_found);
    long seen = 0;
    CHECK(by_callback<void>([&](auto done) {
        node.read([&seen, owned = std::make_unique<long>(5)](
                      const counter& state) { seen = state.value + *owned; },
                  20s, done);
    }));
    CHECK(seen == 7);
}

TEST_CASE("a callback can start further calls, but cannot block") {
    const group one(1);
    auto node = open<counter>(one.options(1)).value();
    error blocked;
    const auto chain = [&](auto done) {
        node.execute("abcd", 20s, [&, done](result<long>) {
            blocked = node.read_local(value_of, 20s).why();
            node.members(20s, [&, done](const result<configuration>& members) {
                node.remove_member({members.value().members.size() + 1}, 20s,
                                   [&, done](result<void>) { node.read(value_of, 20s, done); });
            });
        });
    };
    CHECK(by_callback<long>(chain).value() == 4);
    CHECK(blocked.code == errc::invalid_option);
}

TEST_CASE("the three forms of execute_once() share one request id, and copy it") {
    const group two(2);
    {
        // A new cluster fails the request unless it enables request ids within an election timeout.
        auto leader = open<exactly_once<counter>>(two.options(1)).value();
        const auto follower = open<exactly_once<counter>>(two.options(2)).value();
        REQUIRE(retry_on(change_errors, [&] { return leader.raise_level(20s); }));
    }
    auto node = open<exactly_once<counter>>(two.options(1)).value();
    std::string session(any_member::key_bytes_max, 's'), command(40, 'c');
    const once::request_key key{session, 1, 1, node.latest_until()};
    std::promise<result<long>> first;
    node.execute_once(key, command, 20s, [&](result<long> reply) { first.set_value(reply); });
    auto awaitable = node.async_execute_once(key, command, 20s);
    session.assign(session.size(), 'x');
    command.assign(command.size(), 'x');
    auto follower = open<exactly_once<counter>>(two.options(2)).value();
    CHECK(first.get_future().get().value() == 40);
    CHECK(by_coroutine(std::move(awaitable)).value() == 40);
    session.assign(session.size(), 's');
    CHECK(follower.execute_once(key, "", 20s).value() == 40);
    CHECK(node.read(value_of, 20s).value() == 40);

    session += "too long";
    const once::request_key overlong{session, 1, 1, key.until};
    CHECK(node.execute_once(overlong, "", 20s).why().code == errc::invalid_option);
}

TEST_CASE("a node joins, is promoted and is removed, and each call can be repeated") {
    const group one(1);
    auto leader = open<counter>(one.options(1)).value();
    REQUIRE(leader.execute("abc", 20s));
    const std::string address = free_address();

    CHECK(mentions(leader.promote_learner({2}, 20s).why(), "node 2 is not a member"));
    CHECK(mentions(leader.add_learner({2}, "db2", 20s).why(), "db2 is not of the form host:port"));
    CHECK(leader.add_learner({2}, free_address(), 20s));
    CHECK(leader.add_learner({2}, address, 20s));  // This corrects the address.
    CHECK(role_in(leader, 2) == member_role::learner);
    const error absent = leader.promote_learner({2}, expiring_timeout).why();
    CHECK(absent.code == errc::busy);
    CHECK(mentions(absent, "node 2 cannot be promoted yet"));

    std::promise<result<void>> promoted;
    leader.promote_learner({2}, 30s, [&](result<void> done) { promoted.set_value(done); });
    auto joiner = open<counter>(one.joining(2, leader.status().cluster, address)).value();
    CHECK(promoted.get_future().get());
    CHECK(joiner.read(value_of, 20s).value() == 3);

    const index_t unchanged = leader.members(20s).value().index;
    CHECK(by_coroutine(leader.async_promote_learner({2}, 20s)));
    CHECK(by_coroutine(leader.async_add_learner({2}, address, 20s)));
    CHECK(mentions(leader.add_learner({2}, free_address(), 20s).why(), address));
    CHECK(leader.members(20s).value().index == unchanged);
    CHECK(role_in(leader, 2) == member_role::voter);
    const error redirected = joiner.promote_learner({2}, 20s).why();
    CHECK((redirected.code == errc::not_leader && redirected.detail == 1));

    CHECK(by_coroutine(leader.async_remove_member({2}, 20s)));
    CHECK(role_in(leader, 2) == member_role::none);
    CHECK(leader.remove_member({2}, 20s));
    CHECK(mentions(leader.remove_member({1}, 20s).why(), "at least one voter"));
}

TEST_CASE("concurrent membership calls wait for each other") {
    const group one(1);
    auto leader = open<counter>(one.options(1)).value();
    std::promise<result<void>> added[4];
    for (u64 i = 0; i < 4; ++i) {
        leader.add_learner({i + 2}, free_address(), 30s,
                           [&added, i](result<void> done) { added[i].set_value(done); });
    }
    for (auto& each : added) CHECK(each.get_future().get());
    CHECK(by_coroutine(leader.async_members(20s)).value().members.size() == 5);

    std::promise<result<void>> waiting;
    leader.promote_learner({2}, 1h, [&](result<void> done) { waiting.set_value(done); });
    CHECK(leader.promote_learner({3}, expiring_timeout).has_value() == false);
    leader.stop();
    CHECK(waiting.get_future().get().why().code == errc::stopped);
}

TEST_CASE("a leader removes itself, and can still be read locally") {
    const group two(2);
    auto leader = open<counter>(two.options(1)).value();
    auto follower = open<counter>(two.options(2)).value();
    REQUIRE(leader.execute("abc", 20s));
    CHECK(leader.remove_member({1}, 20s));
    CHECK(role_in(leader, 1) == member_role::none);
    CHECK(leader.read_local(value_of, 20s).value() == 3);
}

TEST_CASE("a leader without a quorum does not report that a member is already removed") {
    const group two(2);
    auto leader = open<counter>(two.options(1)).value();
    auto follower = open<counter>(two.options(2)).value();
    CHECK(leader.remove_member({3}, 20s));
    follower.stop();
    CHECK(leader.remove_member({3}, expiring_timeout).why().code == errc::timed_out);
}

TEST_CASE("change_members(), replace_member() and transfer() have callback and awaitable forms") {
    const group one(1);
    auto leader = open<counter>(one.options(1)).value();
    REQUIRE(leader.execute("a", 20s));
    const std::string address = free_address();
    configuration next = leader.members(20s).value();
    next.members.push_back({{3}, member_role::learner, {}, 0, free_address()});
    CHECK(by_callback<void>([&](auto done) { leader.change_members(next, 20s, done); }));
    CHECK(by_coroutine(leader.async_change_members(next, 20s)).why().code == errc::invalid_change);
    const auto ignore = [](result<void>) {};  // It converts to bool, but must not mean `force`.
    static_assert(std::is_void_v<decltype(leader.change_members(next, seconds(1), ignore))>);
    static_assert(!std::is_void_v<decltype(leader.change_members(next, 1s, 1))>);

    auto joiner = open<counter>(one.joining(2, leader.status().cluster, address)).value();
    CHECK(by_coroutine(leader.async_replace_member({3}, {2}, address, 20s)));
    const auto same_id = [&](auto done) { leader.replace_member({2}, {2}, address, 20s, done); };
    CHECK(by_callback<void>(same_id).why().code == errc::invalid_change);
    CHECK(by_coroutine(leader.async_transfer({2}, 20s)).why().code == errc::not_member);
    REQUIRE(leader.promote_learner({2}, 20s));
    CHECK(loop_cluster::eventually([&] {
        const auto transfer = [&](auto done) { leader.transfer({2}, 20s, done); };
        succeeded(by_callback<void>(transfer).why(),
                  {errc::timed_out, errc::not_leader, errc::leader_changed, errc::busy});
        return leader.leader() == node_id{2};
    }));
}

TEST_CASE("join() without a cluster id is rejected, even if the options list members") {
    const group one(1);
    open_options listed = one.options(1);
    listed.join(0, listed.addresses[0].second);
    for (const open_options& options : {listed, one.joining(2, 0, free_address())}) {
        const auto node = open<counter>(options);
        CHECK(node.why().code == errc::invalid_option);
        CHECK(mentions(node.why(), "join() was called with the cluster id 0"));
    }
}

TEST_CASE("a scheduler after the timeout of async_change_members() does not force the change") {
    const group three(3);
    auto leader = open<counter>(three.options(1)).value();
    auto second = open<counter>(three.options(2)).value();
    auto third = open<counter>(three.options(3)).value();
    REQUIRE(leader.execute("a", 20s));
    third.stop();
    REQUIRE(loop_cluster::eventually([&] {
        const core::peer_status peer = status_of_peer(leader, 3);
        return !peer.reachable && !peer.active;
    }));
    configuration next = leader.members(20s).value();
    std::erase_if(next.members, [](const member& each) { return each.id.value == 2; });
    // During its first election timeout, a leader rejects this change with `busy` instead.
    const auto change = [&] { return leader.change_members(next, 20s); };
    REQUIRE(retry_on(change_errors, change).why().code == errc::invalid_change);
    // The event loop awaits the call, so the coroutine suspends before the result arrives.
    counting_scheduler scheduler;
    std::promise<result<void>> promise;
    auto outcome = promise.get_future();
    REQUIRE(leader.read_local(
        [&](const counter&) {
            await_into(leader.async_change_members(next, 5s, &scheduler), std::move(promise));
        },
        20s));
    CHECK(outcome.get().why().code == errc::invalid_change);
    CHECK(scheduler.calls == 1);
    auto forced = leader.async_change_members(next, expiring_timeout, true, &scheduler);
    CHECK(by_coroutine(std::move(forced)).why().code == errc::outcome_unknown);
}

TEST_CASE("change_members() does not mistake a callback for its force flag, or the reverse") {
    CHECK(selects_blocking_form<bool>);
    CHECK(selects_blocking_form<int>);
    CHECK(selects_blocking_form<std::true_type>);
    CHECK(!selects_blocking_form<void (*)(result<void>)>);
    CHECK(!selects_blocking_form<void (*)(error)>);
    CHECK(!selects_blocking_form<decltype([](error) {})>);
    CHECK(forces_callback_form<bool>);
    CHECK(!forces_callback_form<counting_scheduler*>);
    CHECK(forces_awaitable_form<bool>);
    CHECK(!forces_awaitable_form<counting_scheduler*>);
    CHECK(!forces_awaitable_form<int>);
}

TEST_CASE("a wiped voter must be removed before it is added or promoted again") {
    const group three(3);
    auto leader = open<counter>(three.options(1)).value();
    auto second = open<counter>(three.options(2)).value();
    const std::string address = three.options(3).addresses[2].second;
    {
        auto third = open<counter>(three.options(3)).value();
        keep_leadership(leader, three.options(1));
        REQUIRE(leader.execute("abc", 20s));
        REQUIRE(third.read(value_of, 20s));
    }
    const auto detected = [&] { return status_of_peer(leader, 3).directory_changed; };
    open_options wiped = three.joining(3, leader.status().cluster, address);
    wiped.directory += "-wiped";
    {
        auto third = open<counter>(wiped).value();
        REQUIRE(loop_cluster::eventually(detected));
    }
    {
        auto third = open<counter>(three.options(3)).value();  // The original disk is back.
        REQUIRE(loop_cluster::eventually([&] { return !detected(); }));
        CHECK(leader.add_learner({3}, address, 20s));
    }
    auto third = open<counter>(wiped).value();
    REQUIRE(loop_cluster::eventually(detected));
    for (const error why :
         {leader.add_learner({3}, address, 20s).why(), leader.promote_learner({3}, 20s).why()}) {
        CHECK(why.code == errc::invalid_change);
        CHECK(
            mentions(why, "node 3 has a different data directory than before. Remove the member"));
    }
    CHECK(leader.promote_learner({2}, 20s));

    REQUIRE(leader.remove_member({3}, 20s));
    CHECK(leader.add_learner({3}, address, 20s));
    CHECK(leader.promote_learner({3}, 20s));
    CHECK(third.read(value_of, 20s).value() == 3);
}

TEST_CASE("the event loop destroys its temporary results before the caller continues") {
    const group one(1);
    auto node = open<counter>(one.options(1)).value();
    std::atomic<int> alive{0};
    const auto make = [&alive](const counter&) { return counted(alive); };
    {
        const auto blocking = node.read(make, 20s);
        CHECK(alive == 1);
    }
    // The coroutine resumes on the event loop, where a remaining temporary is always visible.
    std::promise<int> seen;
    const auto count = [&]() -> detached {
        auto awaitable = node.async_read(make, 20s);
        const auto awaited = co_await awaitable;
        seen.set_value(alive);
    };
    REQUIRE(node.read_local([&](const counter&) { count(); }, 20s));
    CHECK(seen.get_future().get() == 2);  // The awaitable still holds the moved-from result.
    node.stop();
}
