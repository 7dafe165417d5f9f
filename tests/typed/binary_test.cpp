// Tests typed::binary. The hexadecimal strings pin a format that logs and snapshots depend on.

#include <doctest/doctest.h>

#include <cmath>
#include <functional>
#include <limits>
#include <tuple>

#include <raftkit/core/types.hpp>
#include <raftkit/typed/binary.hpp>

#include "sample_values.hpp"

using namespace raftkit;
using namespace std::chrono_literals;
using sample::encoded;
using typed::added;
using typed::binary;

namespace {

std::string hex_of(byte_span bytes) {
    std::string text;
    for (const std::byte each : bytes) {
        if (!text.empty()) text += ' ';
        text += "0123456789abcdef"[static_cast<int>(each) >> 4];
        text += "0123456789abcdef"[static_cast<int>(each) & 15];
    }
    return text;
}

std::vector<std::byte> bytes_of(const std::string& hex) {
    std::vector<std::byte> bytes;
    for (std::size_t at = 0; at < hex.size(); at += 3) {
        bytes.push_back(static_cast<std::byte>(std::stoi(hex.substr(at, 2), nullptr, 16)));
    }
    return bytes;
}

/// Returns the bytes of `value` in hexadecimal, after checking that they decode to the same value.
template <class T>
std::string round_trip(const T& value) {
    const auto bytes = encoded(value);
    T decoded{};
    const bool same = binary::decode(bytes, decoded) && decoded == value;
    return same ? hex_of(bytes) : "a different value was decoded from " + hex_of(bytes);
}

std::string reason_of(error why) {
    if (why.code != errc::incompatible) return name_of(why.code);
    return std::string(why.where).substr(std::string_view("typed/binary: ").size());
}

/// Returns the reason why the bytes are not a T, or "ok".
template <class T>
std::string rejection(const std::string& hex) {
    T value{};
    return reason_of(binary::decode(bytes_of(hex), value).error());
}

struct empty {
    bool operator==(const empty&) const = default;
};

struct padded {
    u8 small;
    u64 large;
    empty nested;
    bool operator==(const padded&) const = default;
};

struct with_arrays {
    int grid[2][2];
    char name[3];
    bool operator==(const with_arrays&) const = default;
};

struct widest {
    u8 a1, a2, a3, a4, a5, a6, a7, a8, b1, b2, b3, b4, b5, b6, b7, b8;
    u8 c1, c2, c3, c4, c5, c6, c7, c8, d1, d2, d3, d4, d5, d6, d7, d8;
    bool operator==(const widest&) const = default;
};

struct order_v0 {
    int id;
    bool operator==(const order_v0&) const = default;
};
struct order_v1 {
    int id;
    added<1, std::string> note = {};
    bool operator==(const order_v1&) const = default;
};
struct order_v3 {
    int id;
    added<1, std::string> note = {};
    added<3, bool> urgent = {};
    auto operator<=>(const order_v3&) const = default;
};

sample::tree chain_of(int containers) {
    sample::tree root;
    sample::tree* last = &root;
    while (--containers != 0) last = &last->children.emplace_back();
    return root;
}

}  // namespace

TEST_CASE("bytes are stored as they are, and wider integers as varints") {
    CHECK(round_trip(true) == "01");
    CHECK(round_trip('\xe9') == "e9");
    CHECK(round_trip(std::int8_t{-1}) == "ff");
    CHECK(round_trip(u8{200}) == "c8");
    CHECK(round_trip(std::byte{0x80}) == "80");
    CHECK(round_trip(u16{127}) == "7f");
    CHECK(round_trip(128U) == "80 01");
    CHECK(round_trip(u'\xffff') == "ff ff 03");
    CHECK(round_trip(~u64{0}) == "ff ff ff ff ff ff ff ff ff 01");
    CHECK(round_trip(short{-1}) == "01");
    CHECK(round_trip(64) == "80 01");
    CHECK(round_trip(64LL) == "80 01");
    CHECK(round_trip(std::numeric_limits<i64>::min()) == "ff ff ff ff ff ff ff ff ff 01");
    CHECK(round_trip(sample::color::green) == "90 03");
    CHECK(round_trip(node_id{3}) == "03");
    CHECK(round_trip(index_t{300}) == "ac 02");
}

TEST_CASE("floating-point numbers keep their bits, except that all NaNs are stored alike") {
    CHECK(round_trip(1.5F) == "00 00 c0 3f");
    CHECK(round_trip(-0.0) == "00 00 00 00 00 00 00 80");
    CHECK(round_trip(-std::numeric_limits<float>::infinity()) == "00 00 80 ff");
    CHECK(hex_of(encoded(-std::nanf("7"))) == "00 00 c0 7f");
    CHECK(hex_of(encoded(-std::nan("7"))) == "00 00 00 00 00 00 f8 7f");
    CHECK(rejection<float>("00 00 c0 7f") == "ok");
    CHECK(rejection<float>("00 00 c0 ff") == "not canonical");
}

TEST_CASE("a duration is stored in nanoseconds, so its unit can change") {
    using std::chrono::sys_time;
    const std::string five_seconds = "80 c8 af a0 25";
    CHECK(round_trip(5s) == five_seconds);
    CHECK(round_trip(5000ms) == five_seconds);
    CHECK(round_trip(seconds(5)) == five_seconds);
    CHECK(round_trip(instant{} + 5s) == five_seconds);
    CHECK(round_trip(sys_time<std::chrono::microseconds>(5s)) == five_seconds);
    CHECK(round_trip(-1us) == "cf 0f");
    CHECK(round_trip(std::chrono::duration<i64, std::ratio<3600>>::min()) ==
          "ff ff ff ff ff ff ff ff ff ff ff c4 8b c6 d1 01");
    CHECK(rejection<std::chrono::minutes>(five_seconds) == "out of range");
    CHECK(rejection<std::chrono::duration<short, std::micro>>(five_seconds) == "out of range");
}

TEST_CASE("a duration that is not a whole number of nanoseconds is stored as its count") {
    CHECK(round_trip(std::chrono::duration<float>(1.5F)) == "00 00 c0 3f");
    CHECK(round_trip(std::chrono::duration<int, std::ratio<1, 60>>(2)) == "04");
}

TEST_CASE("structs, pairs and tuples start with their number of fields") {
    CHECK(round_trip(empty{}) == "00");
    CHECK(round_trip(std::monostate{}) == "00");
    CHECK(round_trip(padded{1, 2, {}}) == "03 01 02 00");
    CHECK(round_trip(std::tuple<u8, u64, std::tuple<>>{1, 2, {}}) == "03 01 02 00");
    CHECK(round_trip(std::pair{1, true}) == "02 02 01");
    CHECK(round_trip(with_arrays{{{1, 2}, {3, 4}}, "ab"}) == "02 02 02 02 04 02 06 08 03 61 62 00");
    widest wide{};
    wide.a1 = 1;
    wide.d8 = 2;
    CHECK(round_trip(wide) == "20 01 " + hex_of(std::vector<std::byte>(30)) + " 02");
}

TEST_CASE("an optional starts with a flag, and a variant with its index") {
    CHECK(round_trip(std::optional<int>{}) == "00");
    CHECK(round_trip(std::optional<int>{1}) == "01 02");
    CHECK(round_trip(std::optional<std::optional<int>>{std::in_place}) == "01 00");
    CHECK(round_trip(std::variant<int, int>{std::in_place_index<1>, 2}) == "01 04");
}

TEST_CASE("strings, arrays and containers start with their number of elements") {
    CHECK(round_trip(std::string("a\0b", 3)) == "03 61 00 62");
    CHECK(round_trip(std::vector<std::byte>{}) == "00");
    CHECK(round_trip(std::deque<u8>{1, 255}) == "02 01 ff");
    CHECK(round_trip(std::vector<bool>{true, false}) == "02 01 00");
    CHECK(round_trip(std::list<int>{1, -1}) == "02 02 01");
    CHECK(round_trip(std::array<int, 2>{1, -1}) == "02 02 01");
    CHECK(round_trip(std::array<char, 0>{}) == "00");
    CHECK(round_trip(std::set<int, std::greater<>>{-2, 1}) == "02 02 03");
    CHECK(round_trip(std::map<std::string, bool>{{"b", true}, {"aa", false}}) ==
          "02 02 61 61 00 01 62 01");
}

TEST_CASE("unordered containers are stored in the order of their elements' bytes") {
    std::unordered_set<u64> ascending, descending(5000);
    for (u64 id = 0; id < 1000; ++id) {
        ascending.insert(id);
        descending.insert(999 - id);
    }
    CHECK(encoded(ascending) == encoded(descending));
    CHECK(round_trip(std::unordered_set<u64>{129, 256, 1}) == "03 01 80 02 81 01");
    CHECK(round_trip(std::unordered_multimap<u8, int>{{1, 2}, {1, 1}, {0, 4}, {1, 3}}) ==
          "04 00 08 01 02 01 04 01 06");
}

TEST_CASE("the order of keys does not depend on whether char is signed") {
    CHECK(round_trip(std::set<char>{'\xe9', 'e'}) == "02 65 e9");
    CHECK(round_trip(std::set<std::pair<std::vector<char>, u8>>{{{'\xe9'}, 0}, {{'e'}, 0}}) ==
          "02 02 01 65 00 02 01 e9 00");
    CHECK(round_trip(std::multimap<char, int>{{'\xe9', 0}, {'e', 2}, {'e', 1}}) ==
          "03 65 04 65 02 e9 00");
    static_assert(detail::binary_format::contains_char<with_arrays>());
    static_assert(!detail::binary_format::contains_char<sample::tree>());
}

TEST_CASE("generated values survive a round trip, and no prefix of their bytes decodes") {
    sample::everything reused;
    for (u64 seed = 0; seed < 200; ++seed) {
        CAPTURE(seed);
        const sample::everything value = sample::generator(seed).next();
        const auto bytes = encoded(value);
        REQUIRE(binary::decode(bytes, reused).has_value());
        REQUIRE((reused == value));
        REQUIRE(encoded(reused) == bytes);
        for (std::size_t size = seed % 16; size < bytes.size(); size += 16) {
            const error why = binary::decode(byte_span(bytes).first(size), reused).error();
            REQUIRE(reason_of(why) == "truncated");
        }
    }
}

TEST_CASE("a struct whose added fields are unset has the bytes of the older struct") {
    CHECK(round_trip(order_v0{1}) == "01 02");
    CHECK(round_trip(order_v1{1}) == "01 02");
    CHECK(round_trip(order_v3{1}) == "01 02");
    CHECK(round_trip(order_v1{1, "a"}) == "02 02 01 01 61");
    CHECK(round_trip(order_v3{1, "a"}) == "02 02 01 01 61");
    CHECK(round_trip(order_v3{1, {}, false}) == "03 02 00 01 00");
}

TEST_CASE("older bytes leave the added fields unset") {
    order_v3 order{7, "stale", true};
    REQUIRE(binary::decode(encoded(order_v0{1}), order).has_value());
    CHECK((order == order_v3{1}));
}

TEST_CASE("an older struct rejects a field that it does not know, at any depth") {
    CHECK(rejection<order_v0>(round_trip(order_v1{1, ""})) == "unknown field");
    const std::vector<order_v3> orders{{1}, {2, {}, false}};
    CHECK(rejection<std::vector<order_v1>>(round_trip(orders)) == "unknown field");
}

TEST_CASE("the version of a value is that of its newest field that is set, at any depth") {
    CHECK(binary::version(order_v3{1}) == 0);
    CHECK(binary::version(order_v3{1, ""}) == 1);
    CHECK(binary::version(std::vector<order_v3>{{1, {}, false}, {2, ""}}) == 3);
    sample::tree root = chain_of(3);
    root.weight = 1;
    root.children[0].children[0].label = "leaf";
    CHECK(binary::version(root) == 2);
}

TEST_CASE("an added field converts and compares like std::optional") {
    const added<1, int> unset, one = 1, two = std::optional<int>(2);
    const std::optional<int> none, plain_one = one;
    CHECK((unset == added<2, int>() && unset == none && none == unset && unset == std::nullopt));
    CHECK_FALSE((unset != added<2, int>() || unset != none || none != unset));
    CHECK((one == 1 && one == plain_one && one != two && one != unset && one != none));
    CHECK((unset < one && one < two && one < 2 && two >= one && none < one && unset < plain_one));
    CHECK_FALSE((unset < added<1, int>() || unset < none || none > unset));
    CHECK((order_v3{1} < order_v3{1, ""}));
    added<1, std::string> note = "a";
    CHECK((note == "a" && note->size() == 1 && note.value() == *note));
    CHECK(note.emplace(2U, 'b') == "bb");
    note = {};
    CHECK(note.value_or("unset") == "unset");
}

TEST_CASE("the decoder rejects a number that is out of range or longer than necessary") {
    CHECK(rejection<bool>("02") == "out of range");
    CHECK(rejection<u16>("80 80 04") == "out of range");
    CHECK(rejection<short>("ff ff 03") == "ok");
    CHECK(rejection<short>("81 80 04") == "out of range");
    CHECK(rejection<u64>("ff ff ff ff ff ff ff ff ff 02") == "out of range");
    CHECK(rejection<u64>("80 80 80 80 80 80 80 80 80 81 00") == "out of range");
    CHECK(rejection<u64>("81 00") == "not canonical");
}

TEST_CASE("the decoder rejects bytes of another shape") {
    CHECK(rejection<int>("") == "truncated");
    CHECK(rejection<int>("00 00") == "trailing bytes");
    CHECK(rejection<padded>("02 01 02") == "missing field");
    CHECK(rejection<order_v1>("02 02 00") == "not canonical");
    CHECK(rejection<std::optional<int>>("02 00") == "out of range");
    CHECK(rejection<std::variant<int, int>>("02 00") == "unknown alternative");
    CHECK(rejection<std::array<int, 2>>("01 00") == "wrong length");
}

TEST_CASE("the decoder rejects keys that are repeated or out of order") {
    CHECK(rejection<std::map<std::string, bool>>("02 00 00 00 01") == "duplicate key");
    CHECK(rejection<std::unordered_set<u64>>("02 01 01") == "duplicate key");
    CHECK(rejection<std::unordered_set<u64>>("02 02 01") == "not canonical");
    CHECK(rejection<std::multiset<int>>("02 04 02") == "not canonical");
    CHECK(rejection<std::unordered_multimap<u8, int>>("02 01 04 01 02") == "not canonical");
}

TEST_CASE("the decoder rejects a count that exceeds the input before it allocates") {
    std::string text;
    const error why = binary::decode(bytes_of("80 80 80 80 80 80 80 80 40 61"), text).error();
    CHECK(reason_of(why) == "truncated");
    CHECK(why.detail == 9);
    CHECK(text.capacity() == std::string().capacity());
}

TEST_CASE("the shortest encoding that limits an element's size is that of its emptiest value") {
    const auto check_shortest = []<class T>(const T& emptiest) {
        CHECK(detail::binary_format::encoded_size_min<T>() == binary::size(emptiest));
    };
    struct with_array {
        double samples[3];
        instant at;
        node_id by;
    };
    using page = std::array<char, 100>;
    check_shortest(with_array{});
    check_shortest(sample::tree{});
    check_shortest(std::tuple<page, std::optional<page>, std::string>{});
    check_shortest(std::variant<page, std::monostate>(std::monostate{}));
}

TEST_CASE("an unordered container can be decoded with a hasher that has another key") {
    struct keyed_hash {
        std::size_t key = 1;
        std::size_t operator()(u32 value) const { return value * key; }
    };
    const std::unordered_set<u32, keyed_hash> written({1, 2, 3}, 0, keyed_hash{77});
    std::unordered_set<u32, keyed_hash> read;
    CHECK(binary::decode(sample::encoded(written), read).has_value());
    CHECK(std::set(read.begin(), read.end()) == std::set<u32>{1, 2, 3});
}

TEST_CASE("a value may have 128 nested containers, and check() finds a deeper one") {
    const std::string deepest = round_trip(chain_of(128));
    CHECK(rejection<sample::tree>(deepest) == "ok");
    CHECK(binary::check(chain_of(128)).has_value());
    CHECK(rejection<sample::tree>("01 01 " + deepest) == "too deep");
    CHECK(binary::check(chain_of(129)).error().code == errc::too_large);
    // The encoder does not descend beyond the limit.
    CHECK(binary::size(chain_of(300)) == binary::size(chain_of(129)));

    const sample::tree broad{std::vector<sample::tree>(200)};
    CHECK(rejection<sample::tree>(round_trip(broad)) == "ok");
    CHECK(binary::check(broad).has_value());
}

TEST_CASE("a type whose data would be lost is not mistaken for a struct or a container") {
    struct derived : order_v0 {
        int more;
    };
    struct longer_list : std::vector<int> {
        longer_list() : more(1) {}
        int more;
    };
    struct packed_bits {
        unsigned bits : 3;
    };
    struct needs_argument {
        int id;
        std::reference_wrapper<const int> limit = std::cref(id);
    };
    using detail::binary_format::plain_struct;
    CHECK_FALSE(plain_struct<derived>);
    CHECK_FALSE(plain_struct<packed_bits>);
    CHECK_FALSE(plain_struct<needs_argument>);
    CHECK_FALSE(detail::binary_format::sequence<longer_list>);
}
