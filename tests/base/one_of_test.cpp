#include <raftkit/base/detail/one_of.hpp>

#include <memory>
#include <string>
#include <vector>

#include <doctest/doctest.h>

using raftkit::detail::one_of;

namespace {

struct counted {
    static inline int alive = 0;
    int value = 0;
    counted() noexcept { ++alive; }
    counted(counted&& other) noexcept : value(other.value) { ++alive; }
    ~counted() { --alive; }
};
struct nothing {};
using variant_type = one_of<nothing, counted, std::string, std::unique_ptr<int>>;
static_assert(!std::is_copy_constructible_v<variant_type> &&
              !std::is_constructible_v<variant_type, int>);
static_assert(std::is_nothrow_move_constructible_v<variant_type> && sizeof(variant_type) == 40);

}  // namespace

TEST_CASE("get_if returns the value only for the type that is held") {
    variant_type some(std::string("words"));
    CHECK(some.index() == 2);
    CHECK(some.is<std::string>());
    CHECK(*some.get_if<std::string>() == "words");
    CHECK(some.get_if<nothing>() == nullptr);
    const variant_type& seen = some;
    CHECK(*seen.get_if<std::string>() == "words");
    CHECK(seen.get_if<counted>() == nullptr);
}

TEST_CASE("a replaced value is destroyed, and a moved value arrives intact") {
    {
        variant_type some{nothing{}};
        some.emplace<counted>().value = 7;
        CHECK(counted::alive == 1);
        variant_type other(std::move(some));
        CHECK(other.get_if<counted>()->value == 7);
        CHECK(counted::alive == 2);
        other = variant_type(std::string(50, 'a'));
        CHECK(*other.get_if<std::string>() == std::string(50, 'a'));
        CHECK(counted::alive == 1);
        variant_type& same = other;
        other = std::move(same);
        CHECK(*other.get_if<std::string>() == std::string(50, 'a'));
    }
    CHECK(counted::alive == 0);
}

TEST_CASE("visit calls the visitor once, even if the visitor replaces the value") {
    variant_type some{nothing{}};
    int visits = 0;
    some.visit([&](auto& each) {
        ++visits;
        if constexpr (std::is_same_v<nothing&, decltype(each)>)
            some.emplace<std::string>() = "next";
    });
    CHECK(visits == 1);
    CHECK(*some.get_if<std::string>() == "next");
}

TEST_CASE("one_of values survive the reallocation of a vector") {
    std::vector<variant_type> all;
    for (int i = 0; i < 20; ++i) all.emplace_back(std::make_unique<int>(i));
    for (int i = 0; i < 20; ++i) CHECK(**all[std::size_t(i)].get_if<std::unique_ptr<int>>() == i);
}
