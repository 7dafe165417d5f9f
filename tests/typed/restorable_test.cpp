// Tests that typed::binary decodes every value that its check() accepts.

#include <doctest/doctest.h>

#include <bit>
#include <cmath>
#include <memory>

#include <raftkit/typed/binary.hpp>
#include <raftkit/typed/cow.hpp>

#include "sample_values.hpp"
#include "snapshot_bytes.hpp"

using namespace raftkit;
using typed::binary;

namespace {

// Keeps its newest elements, as boost::circular_buffer does.
template <class T, class Allocator = std::allocator<T>>
class newest {
public:
    using value_type = T;
    using allocator_type = Allocator;
    newest() = default;
    explicit newest(std::size_t capacity) : capacity_(capacity) {}
    void push_back(T value) {
        all_.push_back(value);
        if (all_.size() > capacity_) all_.pop_front();
    }
    void clear() { all_.clear(); }
    void set_capacity(std::size_t capacity) { capacity_ = capacity; }
    std::size_t capacity() const { return capacity_; }
    std::size_t size() const { return all_.size(); }
    auto begin() const { return all_.begin(); }
    auto end() const { return all_.end(); }
    bool operator==(const newest&) const = default;

private:
    std::deque<T> all_;
    std::size_t capacity_ = 0;
};

// Distinguishes NaNs, which are all stored alike.
struct by_bits {
    bool operator()(double a, double b) const {
        return std::bit_cast<u64>(a) < std::bit_cast<u64>(b);
    }
};

struct fragile {
    newest<int> events{3};
    std::set<double, by_bits> scores;
    sample::tree root;
};

fragile generate_fragile(prng& random) {
    fragile made;
    if (random.below(3) == 0) made.events.set_capacity(random.below(6));
    for (u64 left = random.below(6); left != 0; --left) made.events.push_back(int(left));
    const double scores[] = {1, -1, 0, std::nan("1"), std::nan("2"), -std::nan("")};
    for (u64 left = random.below(4); left != 0; --left) made.scores.insert(scores[random.below(6)]);
    sample::tree* leaf = &made.root;
    for (u64 left = random.between(120, 130); left != 0; --left)
        leaf = &leaf->children.emplace_back();
    return made;
}

}  // namespace

TEST_CASE("check() accepts exactly the generated values that survive a round trip") {
    std::set<std::string> outcomes;
    for (u64 seed = 0; seed < 300; ++seed) {
        CAPTURE(seed);
        REQUIRE(binary::check(sample::generator(seed).next()).has_value());
        prng random(seed);
        const fragile value = generate_fragile(random);
        fragile decoded;
        const bool survives =
            binary::decode(sample::encoded(value), decoded) && decoded.events == value.events;
        const error why = binary::check(value).why();
        REQUIRE(survives == !why);
        REQUIRE(sample::saved(value).why().code == why.code);
        outcomes.insert(why ? why.where : "accepted");
    }
    CHECK(outcomes.size() == 4);
}

TEST_CASE("a set whose comparator is not a strict weak order is not saved") {
    using point = std::pair<int, int>;
    struct either_less {
        bool operator()(point a, point b) const { return a.first < b.first || a.second < b.second; }
    };
    static_assert(detail::binary_format::always_rebuilt<std::set<point>>);
    static_assert(detail::binary_format::always_rebuilt<std::unordered_map<int, int>>);
    std::multiset<point, either_less> points;
    points.emplace(1, 2);
    points.emplace(2, 1);
    CHECK(sample::saved(points).why().code == errc::incompatible);
}

TEST_CASE("the decoder fails if a container drops an element") {
    const auto bytes = sample::encoded(std::deque{1, 2, 3});
    newest<int> enough(3), too_small(2);
    CHECK(binary::decode(bytes, enough).has_value());
    CHECK(binary::decode(bytes, too_small).why().code == errc::incompatible);
}

TEST_CASE("the decoder handles nested values that are larger than the stack") {
    using page = std::array<char, 9'000'000>;
    struct pages {
        std::optional<page> optional;
        std::variant<int, page> variant;
        std::list<page> list;
        std::map<int, page> map;
    };
    const auto written = std::make_unique<pages>(), read = std::make_unique<pages>();
    written->optional.emplace().back() = 1;
    written->variant.emplace<1>().back() = 2;
    written->list.emplace_back().back() = 3;
    written->map[0].back() = 4;
    REQUIRE(binary::decode(sample::encoded(*written), *read).has_value());
    CHECK(read->optional->back() == 1);
    CHECK(std::get<1>(read->variant).back() == 2);
    CHECK(read->list.back().back() == 3);
    CHECK(read->map[0].back() == 4);
}

TEST_CASE("a state with a circular buffer is never saved as a delta, which checks no capacity") {
    struct state {
        typed::cow_set<u8> keys{1, 2};
        newest<int> events{4};
    };
    const auto shared = std::make_shared<const state>();
    CHECK(detail::binary_format::delta_image<state>(shared, shared, true).section().origin !=
          section_origin::delta);
}
