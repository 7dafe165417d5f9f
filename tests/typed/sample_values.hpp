#pragma once
// A struct with a field of every kind that typed::binary supports, and a generator of its values.

#include <array>
#include <chrono>
#include <deque>
#include <list>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/typed/binary.hpp>

namespace sample {

enum class color : short { red = -1, green = 200 };

struct tree {
    std::vector<tree> children;
    raftkit::typed::added<1, int> weight = {};
    raftkit::typed::added<2, std::string> label = {};
    bool operator==(const tree&) const = default;
};

struct everything {
    bool flag = false;
    short small = 0;
    raftkit::u64 large = 0;
    double real = 0;
    color shade = color::red;
    std::string text = "replaced by the decoder";
    std::optional<std::chrono::milliseconds> lease = std::chrono::seconds(1);
    std::variant<std::monostate, raftkit::i64, std::pair<char, float>> choice;
    std::array<raftkit::u32, 2> pair{};
    std::vector<bool> bits;
    std::deque<std::list<int>> rows;
    std::map<std::string, raftkit::instant> deadlines;
    std::multimap<char, int> letters;
    std::multiset<int> numbers;
    std::unordered_set<raftkit::u64> ids;
    std::unordered_multimap<raftkit::u8, int> buckets;
    tree root;
    bool operator==(const everything&) const = default;
};

template <class T>
std::vector<std::byte> encoded(const T& value) {
    std::vector<std::byte> bytes(raftkit::typed::binary::size(value));
    raftkit::typed::binary::encode(value, bytes);
    return bytes;
}

class generator {
public:
    explicit generator(raftkit::u64 seed) : random_(seed) {}

    everything next() {
        everything made;
        made.flag = coin();
        made.small = number<short>();
        made.large = number<raftkit::u64>();
        made.real = number<int>() / 8.0;
        made.shade = coin() ? color::green : color::red;
        made.text = text();
        made.lease.reset();
        if (coin()) made.lease = std::chrono::milliseconds(number<raftkit::i64>());
        if (coin()) made.choice = number<raftkit::i64>();
        if (coin()) made.choice = std::pair{number<char>(), 0.5F};
        made.pair = {number<raftkit::u32>(), number<raftkit::u32>()};
        for (auto count = random_.below(6); count != 0; --count) {
            made.bits.push_back(coin());
            made.rows.push_back({number<int>(), number<int>()});
            const raftkit::instant deadline{number<raftkit::i64>()};
            made.deadlines.emplace(text(), deadline);
            const int value = number<int>();
            made.letters.emplace(coin() ? '\xe9' : 'e', value);
            made.numbers.insert(value % 3);
            made.ids.insert(number<raftkit::u64>());
            made.buckets.emplace(raftkit::u8{coin()}, value);
        }
        made.root = subtree(3);
        return made;
    }

private:
    bool coin() { return random_.below(2) == 0; }

    // Every length of a varint is about equally likely.
    template <class Integer>
    Integer number() {
        const raftkit::u64 bits = random_.next();
        const raftkit::u64 magnitude = bits >> random_.below(64);
        return static_cast<Integer>(coin() ? magnitude : ~magnitude);
    }

    std::string text() {
        std::string made(random_.below(4), '\0');
        for (char& each : made) each = number<char>();
        return made;
    }

    tree subtree(raftkit::u64 children_max) {
        tree made;
        for (auto count = random_.below(children_max + 1); count != 0; --count) {
            made.children.push_back(subtree(children_max - 1));
        }
        if (coin()) made.weight = number<int>();
        if (coin()) made.label = text();
        return made;
    }

    raftkit::prng random_;
};

}  // namespace sample
