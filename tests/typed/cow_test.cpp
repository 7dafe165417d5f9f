// Checks typed::cow_map and typed::cow_set against the standard containers.
#include <raftkit/typed/cow.hpp>

#include <raftkit/base/prng.hpp>
#include <raftkit/typed/binary.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <ranges>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <support/child_process.hpp>
#include <typed/sample_values.hpp>

using namespace raftkit;

namespace {

using numbers = typed::cow_map<u64, u64>;
static_assert(std::ranges::bidirectional_range<numbers> && std::regular<numbers>);
static_assert(std::is_nothrow_copy_constructible_v<numbers>);
static_assert(std::is_nothrow_move_assignable_v<numbers>);
static_assert(!std::is_assignable_v<decltype((numbers().begin()->second)), u64>);

numbers sorted_numbers(u64 count) {
    numbers made;
    for (u64 key = 0; key < count; ++key) made.emplace(key, key);
    return made;
}

// Applies each operation to a cow_map and to a std::map, and compares the results.
struct mirrored {
    using model_iterator = std::map<u64, u64>::iterator;

    void agree(numbers::iterator got, model_iterator wanted) const {
        REQUIRE((got == map.end()) == (wanted == model.end()));
        if (got != map.end()) REQUIRE((*got == *wanted && got == map.find(wanted->first)));
    }
    void agree(std::pair<numbers::iterator, bool> got,
               std::pair<model_iterator, bool> wanted) const {
        REQUIRE(got.second == wanted.second);
        agree(got.first, wanted.first);
    }
    void write(u64 key, u64 value) {
        const auto add = [&](u64& held) { return held += value; };
        switch (value % 6) {
            case 0: return agree(map.insert({key, value}), model.insert({key, value}));
            case 1: return agree(map.emplace(key, value), model.emplace(key, value));
            case 2: return agree(map.try_emplace(key, value), model.try_emplace(key, value));
            case 3:
                return agree(map.insert_or_assign(key, value), model.insert_or_assign(key, value));
            case 4: REQUIRE(map.update(key, add) == add(model[key])); return;
            default:
                REQUIRE(map.update_if_present(key, add) == model.contains(key));
                if (model.contains(key)) add(model[key]);
        }
    }
    void erase(u64 key, u64 span) {
        if (span == 0) {
            REQUIRE(map.erase(key) == model.erase(key));
        } else {
            agree(map.erase(map.lower_bound(key), map.upper_bound(key + span)),
                  model.erase(model.lower_bound(key), model.upper_bound(key + span)));
        }
    }
    void look_up(u64 key) {
        agree(map.find(key), model.find(key));
        agree(map.equal_range(key).first, model.lower_bound(key));
        agree(map.equal_range(key).second, model.upper_bound(key));
        REQUIRE(map.count(key) == model.count(key));
        if (model.lower_bound(key) == model.begin()) return;
        auto next = map.lower_bound(key), previous = next;
        agree(previous--, model.lower_bound(key));
        agree(previous++, std::prev(model.lower_bound(key)));
        REQUIRE((previous == next));
    }
    void compare_all() const {
        REQUIRE(map.size() == model.size());
        REQUIRE(std::equal(map.begin(), map.end(), model.begin(), model.end()));
        REQUIRE(std::equal(map.rbegin(), map.rend(), model.rbegin(), model.rend()));
    }

    numbers map;
    std::map<u64, u64> model;
};

struct throwing_copy {
    throwing_copy() = default;
    throwing_copy(const throwing_copy& /*other*/) { throw std::runtime_error("copy"); }
    throwing_copy& operator=(const throwing_copy&) = default;
};

struct directory {
    typed::cow_map<std::string, directory> children;
    bool operator==(const directory&) const = default;
};

}  // namespace

TEST_CASE("a cow_map and its copies agree with std::map under random operations") {
    for (u64 seed = 0; seed < 12; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        const u64 keys = u64{48} << (seed % 4 * 2);
        std::vector<mirrored> copies(3);
        mirrored live;
        for (u64 step = 0; step < keys * 8; ++step) {
            // The map grows and shrinks twice, at random, ascending or descending keys.
            const bool grows = step / (keys * 2) % 2 == 0;
            const u64 ascending = step / 2 % keys;
            const u64 key = std::array{random.below(keys), ascending, keys - ascending}[seed % 3];
            if (random.chance(grows ? 970'000 : 50'000)) {
                live.write(key, random.next());
            } else {
                live.erase(key, random.below(4));
            }
            live.look_up(random.below(keys));
            if (random.below(keys / 8) != 0) continue;
            mirrored& copy = copies[random.below(copies.size())];
            copy.compare_all();
            copy = live;
            copy.write(random.below(keys), random.next());
            if (random.chance(500'000)) std::swap(copy, live);
        }
        live.compare_all();
    }
}

TEST_CASE("a cow_map of every size near a split can be emptied from either end") {
    for (const u64 size : {1U, 32U, 33U, 63U, 933U, 934U, 935U, 963U, 30'000U}) {
        const numbers original = sorted_numbers(size);
        numbers from_front = original, from_back = original;
        for (u64 step = 0; step < size; ++step) {
            REQUIRE(from_front.begin()->first == step);
            from_front.erase(from_front.begin());
            REQUIRE(from_back.erase(size - 1 - step) == 1);
        }
        CHECK((from_front.empty() && from_back.begin() == from_back.end()));
        CHECK((original == sorted_numbers(size)));
    }
}

TEST_CASE("copies of a cow_map share every element that was not written, and free them all") {
    const auto counted = std::make_shared<int>();
    typed::cow_map<int, std::shared_ptr<int>> map;
    for (int key = 0; key < 2000; ++key) map.emplace(key, counted);
    auto copy = map;
    const auto* neighbour = &map.at(8);
    map.update(7, [](auto&) {});
    map.update(7, [](auto&) {});
    CHECK(erase_if(map, [](const auto& each) { return each.first >= 1000; }) == 1000);
    CHECK(counted.use_count() == 2002);
    copy.clear();
    CHECK(counted.use_count() == 1001);
    CHECK(neighbour == &map.at(8));
    map = {};
    CHECK(counted.use_count() == 1);
}

TEST_CASE("iterators survive updates of a cow_map while a copy comes and goes") {
    numbers map = sorted_numbers(100);
    for (auto at = map.begin(); at != map.end(); ++at) {
        numbers copy = map;
        map.update(at->first, [](u64& value) { ++value; });
        REQUIRE(at->second == at->first + 1);
        copy.clear();
    }
    CHECK(map.at(99) == 100);
}

TEST_CASE("sorted insertion into a cow_set takes one comparison per element") {
    int comparisons = 0;
    const auto less = [&](int a, int b) { return ++comparisons, a < b; };
    typed::cow_set<int, decltype(less)> set(less);
    for (int key = 0; key <= 2000; ++key) set.insert(key);
    CHECK(comparisons == 2000);
}

TEST_CASE("a cow_map is unchanged when copying a value throws") {
    typed::cow_map<int, throwing_copy> map;
    map.try_emplace(1);
    const auto copy = map;
    CHECK_THROWS(map.update(1, [](throwing_copy&) {}));
    CHECK_THROWS(map.insert_or_assign(1, {}));
    CHECK_THROWS(map.insert_or_assign(2, {}));
    CHECK(map.size() == 1);
    CHECK(&map.at(1) == &copy.at(1));
}

TEST_CASE("copy-on-write containers support transparent lookups, inserters and comparisons") {
    using words = typed::cow_set<std::string, std::greater<>>;
    const words set{"a", "c", "b", "a"};
    const std::string_view key = "b";
    CHECK((set.contains(key) && set.count(key) == 1 && set.find(key) == set.lower_bound(key)));
    CHECK((*set.upper_bound(key) == "a" && *set.equal_range(key).first == "b"));
    words copy, other{"d"};
    std::copy(set.cbegin(), set.cend(), std::inserter(copy, copy.end()));
    copy.swap(other);
    CHECK((other == set && copy != set && set < copy));
    CHECK((numbers{{1, 2}} < numbers{{1, 3}}));
    CHECK((numbers{{1, 2}} != numbers{{1, 2}, {2, 2}} && numbers{{1, 2}} != numbers{{1, 3}}));
    CHECK((set.value_comp()(2, 1) && numbers().value_comp()({1, 9}, {2, 0})));
}

TEST_CASE("a cow_set takes its comparator along in a swap, and orders keys that have only <") {
    struct number {
        int value;
        bool operator<(const number& other) const { return value < other.value; }
    };
    const typed::cow_set<number> one{{1}}, two{{2}};
    CHECK((std::is_lt(one <=> two) && std::is_gt(two <=> one) && std::is_eq(one <=> one)));

    using ordered = typed::cow_set<int, std::function<bool(int, int)>>;
    ordered first({1, 2}, std::less<>()), second({3, 4}, std::greater<>());
    first.swap(second);
    CHECK((first.key_comp()(2, 1) && second.key_comp()(1, 2) && *first.begin() == 4));
}

TEST_CASE("copy-on-write containers have the encoding of the standard ones") {
    const auto check = []<class Cow>(Cow decoded, const auto& standard) {
        REQUIRE(typed::binary::decode(sample::encoded(standard), decoded));
        CHECK((decoded == Cow(standard.begin(), standard.end())));
        CHECK(sample::encoded(decoded) == sample::encoded(standard));
        CHECK(typed::binary::check(decoded));
    };
    const numbers many = sorted_numbers(2000);
    check(numbers{{5000, 1}}, std::map<u64, u64>(many.begin(), many.end()));
    check(typed::cow_set<std::string>{}, std::set<std::string>{"", "b", "a"});
    check(typed::cow_set<char>{}, std::set<char>{'a', '\xff', '\0'});

    typed::cow_set<int> set;
    CHECK_FALSE(typed::binary::decode(sample::encoded(std::vector{2, 1}), set));
    CHECK_FALSE(typed::binary::decode(sample::encoded(std::vector{1, 1}), set));
}

TEST_CASE("a value that is assigned to a cow_map may contain the map or belong to the old value") {
    for (const bool is_shared : {false, true}) {
        directory root;
        root.children.try_emplace("a");
        const directory snapshot = is_shared ? root : directory{};
        root.children.insert_or_assign("a", root);
        REQUIRE(root.children.at("a").children.at("a").children.empty());
        root.children.insert_or_assign("a", root.children.at("a").children.at("a"));
        CHECK(root.children.at("a").children.empty());
    }
}

TEST_CASE("a type can contain itself through a cow_map") {
    directory root, decoded;
    root.children.update("a", [](directory& inner) { inner.children.try_emplace("b"); });
    REQUIRE(typed::binary::decode(sample::encoded(root), decoded));
    CHECK((decoded == root));
    root = root.children.at("a");
    CHECK(root.children.contains("b"));
}

TEST_CASE("a misused iterator, key or update of a cow_map fails an assertion") {
    numbers map = sorted_numbers(100), other;
    const auto kept = map.find(50);
    const auto fails = [](std::string_view condition, const std::function<void()>& misuse) {
        const child_process::exit_report report = child_process::run_in_child_process(misuse);
        return report.aborted && report.error_output.find(condition) != std::string::npos;
    };
    const std::function<void()> invalidations[] = {
        [&] { map.emplace(100U, 0U); }, [&] { map.erase(99); },   [&] { map = numbers(map); },
        [&] { map.swap(other); },       [&] { other.swap(map); }, [&] { map.clear(); }};
    for (const auto& invalidate : invalidations)
        CHECK(fails("after_last_insert_or_erase", [&] { invalidate(), (void)*kept; }));
    CHECK(fails("after_last_insert", [&] { map.erase(99), (void)(kept == map.begin()); }));
    CHECK(fails("after_last_insert", [&] { map.erase(99), (void)(map.begin() == kept); }));
    CHECK(fails("after_last_insert", [&] { map.erase(99), map.erase(kept); }));
    CHECK(fails("iterator_is_not_end", [&] { (void)*map.end(); }));
    CHECK(fails("map_contains_key", [&] { (void)map.at(100); }));
    CHECK(fails("not_copied_during_update", [&] { map.update(1, [&](u64&) { other = map; }); }));
}

TEST_CASE("an unshared element is written in place, except under AddressSanitizer") {
    numbers map = sorted_numbers(3);
    const auto address = [&] { return reinterpret_cast<std::uintptr_t>(&map.at(1)); };
    const std::uintptr_t original = address();
    SUBCASE("an update") {
        map.update(1, [](u64& value) { value += 6; });
    }
    SUBCASE("an assignment") { map.insert_or_assign(1, u64{7}); }
    CHECK(map.at(1) == 7);
    CHECK((address() == original) == detail::cow::writes_in_place);
    if (detail::cow::writes_in_place) return;
    const child_process::exit_report report = child_process::run_in_child_process([&] {
        const volatile u64& kept = map.at(1);
        map.update(1, [](u64& value) { ++value; });
        map.insert_or_assign(2, u64{kept});
    });
    CHECK(report.error_output.find("heap-use-after-free") != std::string::npos);
}
