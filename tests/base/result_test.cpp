#include <raftkit/base/result.hpp>

#include <memory>
#include <string>

#include <doctest/doctest.h>

#include <support/child_process.hpp>

using namespace raftkit;

TEST_CASE("a result holds its value and says ok") {
    result<std::string> held(std::string("value"));
    REQUIRE(held);
    CHECK(*held == "value");
    CHECK(held->size() == 5);
    CHECK(held.why().code == errc::ok);
    *held += "!";
    CHECK(*held == "value!");
}

TEST_CASE("a result holds its error with all the facts") {
    const result<std::string> held(error{errc::io, 5, "files.open", 42});
    CHECK_FALSE(held);
    CHECK(held.why().code == errc::io);
    CHECK(held.why().os == 5);
    CHECK(std::string(held.why().where) == "files.open");
    CHECK(held.why().detail == 42);
}

TEST_CASE("a value that only moves can be taken out") {
    result<std::unique_ptr<int>> held(std::make_unique<int>(7));
    const std::unique_ptr<int> taken = *std::move(held);
    CHECK(*taken == 7);
}

TEST_CASE("a result of nothing is fine unless it says why not") {
    const result<void> fine;
    const result<void> failed = error{errc::busy};
    CHECK(fine);
    CHECK_FALSE(failed);
    CHECK(failed.why().code == errc::busy);
}

namespace {

// Counts itself; making one throws when it is asked to.
struct counted {
    static inline int alive = 0;
    static inline bool throws = false;
    int value = 0;

    explicit counted(int of) : value(of) { ++alive; }
    counted(const counted& other) : value(other.value) {
        if (throws) throw 1;
        ++alive;
    }
    counted& operator=(const counted&) = default;
    ~counted() { --alive; }
};

struct fixed {  // can be made from another, and never changed
    const int value;
};
struct only_moved {
    std::unique_ptr<int> held;
};

template <class T>
constexpr bool as_plain_as_itself =
    std::is_trivially_copyable_v<result<T>> == std::is_trivially_copyable_v<T> &&
    std::is_copy_constructible_v<result<T>> == std::is_copy_constructible_v<T> &&
    std::is_copy_assignable_v<result<T>> == std::is_copy_assignable_v<T> &&
    std::is_move_assignable_v<result<T>> == std::is_move_assignable_v<T> &&
    std::is_nothrow_move_constructible_v<result<T>> == std::is_nothrow_move_constructible_v<T>;
static_assert(as_plain_as_itself<int> && as_plain_as_itself<std::string> &&
              as_plain_as_itself<fixed> && as_plain_as_itself<only_moved> &&
              as_plain_as_itself<counted>);
static_assert(sizeof(result<int>) == 32 && sizeof(result<std::string>) == 40);

}  // namespace

TEST_CASE("every assignment leaves what the other had, and as many values as there are") {
    const result<counted> one(counted(1)), two(counted(2)), busy(error{errc::busy});
    for (const result<counted>* before : {&one, &busy}) {
        for (const result<counted>* after : {&two, &busy}) {
            result<counted> copied(*before), moved(*before), source(*after);
            copied = *after;
            moved = std::move(source);
            for (const result<counted>* each : {&copied, &moved}) {
                REQUIRE(bool(*each) == bool(*after));
                CHECK(each->why().code == after->why().code);
                if (*each) CHECK((*each)->value == 2);
            }
        }
    }
    CHECK(counted::alive == 2);
}

TEST_CASE("a result assigned to itself keeps what it has") {
    result<std::string> held(std::string(40, 'a')), failed(error{errc::busy});
    const auto& same = held;
    const auto& same_failed = failed;
    held = same;
    failed = same_failed;
    CHECK(*held == std::string(40, 'a'));
    CHECK(failed.why().code == errc::busy);
}

TEST_CASE("an error stays when the value that should replace it throws") {
    result<counted> target(error{errc::io, 5, "files.open"}), source(counted(1));
    counted::throws = true;
    CHECK_THROWS(target = std::move(source));
    CHECK_THROWS(target = source);
    counted::throws = false;
    CHECK(target.why().code == errc::io);
    CHECK(std::string(target.why().where) == "files.open");
}

TEST_CASE("a result has the members of std::expected") {
    const error lost{errc::io, 5, "files.open", 42};
    const result<int> two(2), none(lost);
    CHECK((two.has_value() && !none.has_value()));
    CHECK(two.value() == 2);
    CHECK(none.error().detail == 42);
    CHECK(two.value_or(7) == 2);
    CHECK(none.value_or(7) == 7);
    const auto half = [](int n) { return n % 2 == 0 ? result<int>(n / 2) : error{errc::busy}; };
    CHECK(two.and_then(half).value() == 1);
    CHECK(two.and_then(half).and_then(half).error().code == errc::busy);
    CHECK(none.and_then(half).error().code == errc::io);
    CHECK(two.transform([](int n) { return std::to_string(n); }).value() == "2");
    int calls = 0;
    CHECK(two.transform([&](int) { ++calls; }).has_value());
    CHECK(none.transform([&](int) { ++calls; }).error().os == 5);
    CHECK(calls == 1);

    CHECK(result<void>().transform([] { return 3; }).value() == 3);
    CHECK(result<void>(lost).transform([] { return 3; }).error().code == errc::io);
    CHECK(result<void>().and_then([&] { return half(1); }).error().code == errc::busy);
    CHECK(result<void>(lost).and_then([&] { return half(2); }).error().code == errc::io);
}

TEST_CASE("a value that can only be moved passes through a chain") {
    using pointer = std::unique_ptr<int>;
    const pointer last = result<pointer>(std::make_unique<int>(4))
                             .and_then([](pointer p) { return result<pointer>(std::move(p)); })
                             .transform([](pointer p) { return p; })
                             .value_or(nullptr);
    REQUIRE(last != nullptr);
    CHECK(*last == 4);
}

TEST_CASE("value() of an error ends the process, and names the error") {
    const auto end = child_process::run_in_child_process([] {
        (void)result<int>(error{errc::busy, 0, "here"}).value();
    });
    CHECK(end.aborted);
    CHECK(end.error_output.find("holds the error busy (here)") != std::string::npos);
}
