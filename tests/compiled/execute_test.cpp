// Tests the handle that open() returns: typed replies, waiting for a leader, callbacks and
// coroutines. The tests use precompiled mode, where an additional state machine type does not
// compile the whole node again.

#include <doctest/doctest.h>

#include <atomic>
#include <future>
#include <thread>

#include <raftkit/coroutine.hpp>

#include <compiled/support/group.hpp>
#include <support/stderr_capture.hpp>

using namespace node_tests;
using namespace std::chrono_literals;

namespace {

struct text_state {
    std::string all;
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};
struct returns_view : text_state {
    std::string_view apply(std::string_view word) { return all += word; }
};
struct returns_size : text_state {
    std::size_t apply(std::string_view word) { return (all += word).size(); }
};
struct returns_void : text_state {
    void apply(std::string_view word) { all += word; }
};
struct receipt {
    explicit receipt(const command& entry) : index(entry.at.index.value), time(entry.unix_ns) {}
    u64 index;
    i64 time;
};
struct returns_receipt : text_state {
    receipt apply(std::string_view, const command& entry) {
        all += std::to_string(entry.unix_ns);
        return receipt(entry);
    }
};

using sized = result<std::size_t>;

detached repeat(replicated<returns_size>& node, int times, std::promise<sized> last) {
    sized reply = std::size_t{0};
    for (int i = 0; i < times; ++i) reply = co_await node.async_execute(std::string(40, 'x'), 20s);
    last.set_value(reply);
}
sized repeated(replicated<returns_size>& node, int times) {
    std::promise<sized> last;
    std::future<sized> end = last.get_future();
    repeat(node, times, std::move(last));
    return end.get();
}

struct manual_scheduler {
    std::promise<std::coroutine_handle<>> waiter;
    void operator()(std::coroutine_handle<> next) { waiter.set_value(next); }
};
detached resume_by(replicated<returns_size>& node, manual_scheduler& scheduler,
                   std::size_t& reply) {
    auto made = node.async_execute(std::string(40, 'x'), 20s, &scheduler);
    auto moved = std::move(made);
    reply = (co_await moved).value_or(1u);
}

}  // namespace

TEST_CASE("execute() returns the result of apply") {
    const group a(1), b(1), c(1);
    const result<std::string> text = open<returns_view>(a.options(1))->execute("word", 20s);
    CHECK(text.value() == "word");
    const sized number = open<returns_size>(b.options(1))->execute("word", seconds(20));
    CHECK(number.value() == 4);
    const auto opens = &open<returns_void>;  // Applications may take the address of open().
    auto node = opens(c.options(1), {}, {}).value();
    const result<void> nothing = node.execute("word", std::chrono::hours::max());
    CHECK(nothing.has_value());
    CHECK(node.read([](const text_state& now) { return now.all; }, 20s).value() == "word");
    node.stop();
    CHECK(node.execute("more", 20s).error().code == errc::stopped);
}

TEST_CASE("a lost reply is an error only if apply returns a value") {
    CHECK(raftkit::detail::decode_reply<void>({errc::reply_lost}, {}).has_value());
    CHECK(raftkit::detail::decode_reply<int>({errc::reply_lost}, {}).why().code ==
          errc::reply_lost);
}

TEST_CASE(
    "apply can take a command's index and time, and gets the same time when the log is replayed") {
    const group one(1);
    open_options options = one.options(1);
    options.node.close_timeout = 0s;  // Without a snapshot, the next start replays the log.
    const i64 before = unix_ns();
    std::string times;
    {
        auto node = open<returns_receipt>(options).value();
        const receipt first = node.execute("", 20s).value();
        REQUIRE(node.reconfigure(options.node));
        const receipt second = node.execute("", 20s).value();
        CHECK(second.index == first.index + 1);
        CHECK((before <= first.time && first.time <= second.time && second.time <= unix_ns()));
        times = std::to_string(first.time) + std::to_string(second.time);
    }
    auto node = open<returns_receipt>(options).value();
    CHECK(node.read([](const text_state& now) { return now.all; }, 20s).value() == times);
}

TEST_CASE("commands wait for the election, and keep their order") {
    const group two(2);
    std::vector<std::size_t> replies;
    auto first = open<returns_size>(two.options(1)).value();
    CHECK(!first.leader());
    for (const char* word : {"a", "bb", "cccc"})
        first.execute(word, 20s, [&](sized reply) { replies.push_back(reply.value_or(0u)); });
    REQUIRE(first.members(20s));  // The event loop has now received the three commands.
    auto second = open<returns_size>(two.options(2)).value();
    CHECK(second.wait_for_leader(20s).value() == node_id{1});
    CHECK(second.leader() == node_id{1});
    CHECK(first.execute("", 20s).value() == 7);
    CHECK(replies == std::vector<std::size_t>{1, 3, 7});
    const error refused = second.execute("d", 20s).error();
    CHECK((refused.code == errc::not_leader && refused.detail == 1));
}

TEST_CASE(
    "without a leader, a call fails at its deadline, at operations_max or when the node stops") {
    const group two(2);
    open_options options = two.options(1);
    options.node.operations_max = 1;
    std::promise<error> late, stopped, surplus;
    auto node = open<returns_size>(options).value();
    REQUIRE(node.members(20s));
    const error no_leader = node.wait_for_leader(300ms).error();
    CHECK(no_leader.code == errc::not_leader);
    CHECK(to_string(no_leader).find("waiting for node 2") != std::string::npos);
    CHECK(node.wait_for_leader(0s).error().code == errc::not_leader);
    node.execute("a", expiring_timeout, [&](sized reply) { late.set_value(reply.error()); });
    CHECK(to_string(late.get_future().get()) == to_string(no_leader));
    node.execute("b", 1h, [&](sized reply) { stopped.set_value(reply.error()); });
    node.execute("c", 1h, [&](sized reply) { surplus.set_value(reply.error()); });
    CHECK(surplus.get_future().get().code == errc::busy);
    node.stop();
    CHECK(stopped.get_future().get().code == errc::stopped);
}

TEST_CASE("every call of the handle takes a std::chrono duration") {
    const group two(2);
    std::promise<std::string> told;
    auto node = open<returns_view>(two.options(1)).value();
    auto other = open<returns_view>(two.options(2)).value();
    CHECK(node.call("a", 20s).value() == "a");
    node.call("b", 20s, [&](error, std::string_view reply) { told.set_value(std::string(reply)); });
    CHECK(told.get_future().get() == "ab");
    CHECK(node.wait_for_leader(0s).value() == node_id{1});
    CHECK(node.snapshot(20s).has_value());
    configuration outdated = node.members(20.5s).value();
    outdated.index = {99};
    CHECK(node.change_members(outdated, 1min).error().code == errc::invalid_change);
    CHECK(other.transfer({1}, 20s).error().code == errc::not_leader);
}

TEST_CASE("policies passed to with() take effect, and logging stays enabled") {
    const group one(1);
    open_options options = one.options(1);
    options.log = true;
    const testing_support::stderr_capture said;
    auto node = open<returns_size>(options.with(trigger::entries{1})).value();
    CHECK(loop_cluster::eventually([&] {
        REQUIRE(node.execute("a", 20s));
        return node.status().snapshots_saved > 0;
    }));
    CHECK(said.text().find("first start") != std::string::npos);
}

TEST_CASE("co_await returns the reply, and rejections by a stopped node do not grow the stack") {
    const group one(1);
    auto node = open<returns_size>(one.options(1)).value();
    CHECK(repeated(node, 50).value() == 2'000);
    node.stop();
    CHECK(repeated(node, 100'000).error().code == errc::stopped);
}

TEST_CASE("a stopped node runs each callback on the thread that made the call") {
    const group one(1);
    auto node = open<returns_size>(one.options(1)).value();
    node.stop();
    std::atomic<int> elsewhere{0};
    const auto call_often = [&] {
        for (int count = 0; count < 200'000; ++count) {
            node.execute("a", 20s, [&, caller = std::this_thread::get_id()](const sized&) {
                elsewhere += std::this_thread::get_id() != caller ? 1 : 0;
            });
        }
    };
    std::thread other(call_often);
    call_often();
    other.join();
    CHECK(elsewhere == 0);
}

TEST_CASE("a coroutine waits for the election, and resumes on its scheduler") {
    const group two(2);
    manual_scheduler scheduler;
    auto handed = scheduler.waiter.get_future();
    std::size_t reply = 0;
    auto first = open<returns_size>(two.options(1)).value();
    resume_by(first, scheduler, reply);
    auto second = open<returns_size>(two.options(2)).value();
    REQUIRE((handed.wait_for(30s) == std::future_status::ready));
    CHECK(reply == 0);
    handed.get().resume();
    CHECK(reply == 40);
}
