// Tests the typed overloads of execute() and execute_once(), and counts their allocations.

#include <doctest/doctest.h>

#include <array>
#include <cstdlib>

#include <raftkit/exactly_once.hpp>
#include <raftkit/typed_commands.hpp>

#include <compiled/support/group.hpp>
#include <support/heap.hpp>

using namespace node_tests;
using namespace std::chrono_literals;

namespace {

[[maybe_unused]] thread_local long allocations = 0;

struct add {
    std::array<u64, 12> terms{};
};
struct rename_to {
    std::string name;
};
struct clear {};

struct running_sum {
    struct state {
        std::array<u64, 12> sums{};
        std::string name;
    };
    using command_set =
        typed::commands<typed::id<1, add>, typed::id<2, rename_to>, typed::id<3, clear>>;

    std::array<u64, 12> apply(const add& command) {
        for (std::size_t i = 0; i < now.sums.size(); ++i) now.sums[i] += command.terms[i];
        return now.sums;
    }
    std::string apply(const rename_to& command) { return std::exchange(now.name, command.name); }
    void apply(const clear&) { now = {}; }
    state snapshot() const { return now; }
    void restore(state&& saved) { now = std::move(saved); }

    state now;
};
using sums = std::array<u64, 12>;

}  // namespace

// A sanitizer replaces the allocator itself.
#if !RAFTKIT_TEST_SANITIZED
[[gnu::noinline]] void* operator new(std::size_t bytes) {
    ++allocations;
    void* const memory = std::malloc(bytes == 0 ? 1 : bytes);
    if (memory == nullptr) throw std::bad_alloc();
    return memory;
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }

TEST_CASE("a fixed-size command allocates nothing, except one operation for a callback") {
    const group one(1);
    auto node = open<running_sum>(one.options(1)).value();
    std::promise<u64> third;
    const long before = allocations;
    const result<sums> first = node.execute(add{{1}}, 20s);
    auto second = node.async_execute(add{{2}}, 20s);
    const long without_callback = allocations - before;
    node.execute(add{{4}}, 20s, [&](result<sums> reply) { third.set_value(reply.value()[0]); });
    const long with_callback = allocations - before;
    CHECK(without_callback == 0);
    CHECK(with_callback == 1);
    CHECK(first.value()[0] == 1);
    CHECK(third.get_future().get() == 5);
    CHECK(by_coroutine(std::move(second)).value()[0] == 7);
}
#endif

TEST_CASE("each typed command returns the reply of its own apply, in all three forms") {
    const group one(1);
    auto node = open<running_sum>(one.options(1)).value();
    const std::string long_name(300, 'a');
    rename_to command{long_name};
    auto awaitable = node.async_execute(command, 20s);
    command.name = "b";
    CHECK(by_coroutine(std::move(awaitable)).value().empty());
    const auto rename = [&](auto done) { node.execute(command, 20s, done); };
    CHECK(by_callback<std::string>(rename).value() == long_name);
    CHECK(node.read([](const running_sum& state) { return state.now.name; }, 20s).value() == "b");
    const result<void> cleared = node.execute(clear{}, 20s);
    CHECK(cleared);
    CHECK(node.execute(command, 20s).value().empty());
    CHECK(node.execute("not a typed command", 20s).why().code == errc::incompatible);
}

TEST_CASE("a typed command is executed once, in all three forms and at any member") {
    const group two(2);
    auto leader = open<exactly_once<running_sum>>(two.options(1)).value();
    auto node = open<exactly_once<running_sum>>(two.options(2)).value();
    const add five{{5}};
    CHECK(node.execute(five, 20s).value()[0] == 5);
    const once::request_key key{"client", 1, 1, node.latest_until()};
    CHECK(node.execute_once(key, five, 20s).value()[0] == 10);
    const auto repeat = [&](auto done) { leader.execute_once(key, five, 20s, done); };
    CHECK(by_callback<sums>(repeat).value()[0] == 10);
    CHECK(by_coroutine(node.async_execute_once(key, five, 20s)).value()[0] == 10);
    CHECK(node.read([](const running_sum& state) { return state.now.sums[0]; }, 20s).value() == 10);
}
