#include <raftkit/base/detail/lean_vector.hpp>

#include <memory>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include <raftkit/base/prng.hpp>

using raftkit::detail::lean_vector;

namespace {

// The string is long enough to allocate, so a sanitizer detects a leak or a double free.
std::string text(std::size_t number) { return std::string(30, '.') + std::to_string(number); }

template <class T>
T make_element(std::size_t number) {
    if constexpr (std::is_same_v<T, std::string>) {
        return text(number);
    } else {
        return static_cast<T>(number);
    }
}

template <class T>
std::vector<T> to_std_vector(const lean_vector<T>& from) {
    return {from.begin(), from.end()};
}

// Applies the same random operation to both vectors.
template <class T>
void apply_random_edit(lean_vector<T>& lean, std::vector<T>& real, raftkit::prng& random) {
    const T value = make_element<T>(random.below(1000));
    auto from = static_cast<std::ptrdiff_t>(random.below(real.size() + 1));
    auto end = static_cast<std::ptrdiff_t>(random.below(real.size() + 1));
    if (from > end) std::swap(from, end);
    switch (random.below(10)) {
        case 0: {
            CHECK(lean.erase(lean.begin() + from, lean.begin() + end) == lean.begin() + from);
            real.erase(real.begin() + from, real.begin() + end);
            break;
        }
        case 1: {
            const auto goes = [&](const T& each) { return each < value; };
            CHECK(lean.erase_if(goes) == std::erase_if(real, goes));
            break;
        }
        case 2:
            lean.resize(static_cast<std::size_t>(end));
            real.resize(static_cast<std::size_t>(end));
            break;
        case 3:
        case 4:
        case 5:
            CHECK(*lean.insert(lean.begin() + from, value) == value);
            real.insert(real.begin() + from, value);
            break;
        default:
            lean.push_back(value);
            real.push_back(value);
            break;
    }
}

struct counted {
    static inline int alive = 0;
    static inline int copies_left = 0;
    counted() { ++alive; }
    counted(counted&&) noexcept { ++alive; }
    counted(const counted&) {
        if (copies_left-- == 0) throw 1;
        ++alive;
    }
    ~counted() { --alive; }
};

struct alignas(32) over_aligned {
    int value = 0;
};

}  // namespace

TEST_CASE_TEMPLATE("random operations give the same contents as std::vector", T, int, std::string) {
    raftkit::prng random(7);
    lean_vector<T> lean;
    std::vector<T> real;
    for (int step = 0; step < 5000; ++step) {
        apply_random_edit(lean, real, random);
        REQUIRE(to_std_vector(lean) == real);
    }
}

TEST_CASE("copies are independent, and self-assignment keeps the contents") {
    lean_vector<std::string> one;
    for (std::size_t k = 0; k < 9; ++k) one.push_back(text(k));
    const std::vector<std::string> before = to_std_vector(one);
    lean_vector<std::string> other(one);
    other[3] = "changed";
    CHECK(to_std_vector(one) == before);
    const lean_vector<std::string>& same = one;
    one = same;
    CHECK(to_std_vector(one) == before);
    lean_vector<std::string> moved(std::move(one));
    CHECK(to_std_vector(moved) == before);
    other = std::move(moved);
    CHECK(to_std_vector(other) == before);
}

TEST_CASE("push_back of the vector's own element is safe during reallocation") {
    lean_vector<std::string> all;
    all.push_back(text(0));
    for (std::size_t k = 1; k < 40; ++k) {
        all.push_back(all.front());
        REQUIRE(all.back() == text(0));
    }
}

TEST_CASE("move-only elements survive reallocation and erasure") {
    lean_vector<std::unique_ptr<int>> all;
    for (int k = 0; k < 20; ++k) all.emplace_back(std::make_unique<int>(k));
    all.erase(all.begin());
    CHECK(*all.front() == 1);
    CHECK(*all.back() == 19);
    CHECK(all.size() == 19);
}

TEST_CASE("a copy that throws leaks no elements") {
    {
        lean_vector<counted> all;
        all.resize(5);
        counted::copies_left = 3;
        CHECK_THROWS(lean_vector<counted>(all));
        CHECK(counted::alive == 5);
    }
    CHECK(counted::alive == 0);
}

TEST_CASE("elements are correctly aligned, and clear() keeps the capacity") {
    lean_vector<over_aligned> all;
    for (int k = 0; k < 9; ++k) {
        all.emplace_back().value = k;
        REQUIRE(reinterpret_cast<std::uintptr_t>(&all.back()) % 32 == 0);
    }
    const std::size_t capacity = all.capacity();
    all.clear();
    CHECK(all.empty());
    CHECK(all.capacity() == capacity);
}
