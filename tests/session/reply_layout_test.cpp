// Tests of the detection of pointers and padding in reply types. Nodes built by different compilers
// must detect the same pointers and padding, and the detection must compile for every type.

#include <raftkit/session/detail/reply_layout.hpp>

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <functional>
#include <span>
#include <string>

using namespace raftkit;
using detail::contains_pointer;
using detail::known_layout;

namespace {

template <class T>
struct struct_with {
    bool first;
    T value;
    u64 last;
};
struct padded {
    bool ok;
    u64 token;
};
struct derived : padded {
    char more;
};
struct derived_from_view : struct_with<std::string_view> {
    int more;
};
struct with_reference {
    const long& value;
};
struct with_mutable_reference {
    int first;
    long& value;
};
struct with_arrays {
    char name[300];
    const char* texts[2];
};
struct with_anonymous_union {
    char kind;
    union {
        int number;
        char letter;
    };
};
struct with_bit_fields {
    unsigned char low : 3;
    u64 token;
};
struct bit_fields_and_pointer {
    unsigned low : 3;
    const char* text;
};
struct [[gnu::packed]] packed {
    char small;
    u64 large;
};
struct aligned {
    char first;
    alignas(4) char second;
};
struct empty {};
class private_members {
public:
    constexpr private_members(char small, u32 large) : small_(small), large_(large) {}
    u32 sum() const { return static_cast<u32>(small_) + large_; }

private:
    char small_;
    u32 large_;
};
// The Itanium ABI places `more` in the tail padding of the base class.
struct with_constructor {
    constexpr with_constructor() : large(0), small(0) {}
    u32 large;
    char small;
};
struct reuses_padding : with_constructor {
    char more;
};
class private_pointer {
public:
    private_pointer(const char* text) : text_(text) {}
    const char* text() const { return text_; }

private:
    const char* text_;
};
struct accepts_anything {
    template <class Number>
    constexpr accepts_anything(Number&& units)  // NOLINT(bugprone-forwarding-reference-overload)
        : cents(units * 100) {}
    long cents;
};
struct copies_text {
    copies_text(const char* text) noexcept : first(*text) {}
    char first;
};
// The default constructor of this template does not compile if T has no default constructor. That
// is legal as long as nothing instantiates it.
template <class T>
struct strong_type {
    constexpr strong_type() : value() {}
    constexpr explicit strong_type(T from) : value(from) {}
    T value;
};
struct incomplete;
struct cyclic;
struct refers_to_others {
    explicit refers_to_others(const incomplete&);
    explicit refers_to_others(cyclic);
    int number;
};
struct cyclic {
    std::optional<refers_to_others> value;
};

template <class... Each>
constexpr bool all_contain_pointers =
    ((contains_pointer<Each>() && contains_pointer<struct_with<Each>>()) && ...);
template <class... Each>
constexpr bool none_contains_pointers =
    ((!contains_pointer<Each>() && !contains_pointer<struct_with<Each>>()) && ...);

// Returns 'x' for each byte that clear_padding() keeps and '.' for each byte that it clears.
template <class T>
std::string non_padding_mask() {
    std::string bytes(sizeof(T), '\xff');
    detail::clear_padding<T>(bytes.data());
    for (char& each : bytes) each = each == 0 ? '.' : 'x';
    return bytes;
}

}  // namespace

TEST_CASE("pointers and views are found at any depth of an aggregate") {
    CHECK(all_contain_pointers<const char*, void (*)(), std::string_view, std::span<const int>>);
    CHECK(all_contain_pointers<error, result<void>, result<long>, std::error_code>);
    CHECK(all_contain_pointers<with_reference, with_mutable_reference>);
    CHECK(contains_pointer<std::optional<std::reference_wrapper<int>>>());
    CHECK(all_contain_pointers<std::optional<std::string_view>, std::variant<int, const char*>>);
    CHECK(all_contain_pointers<std::array<struct_with<int*>, 3>, derived_from_view>);
    CHECK(all_contain_pointers<with_arrays, bit_fields_and_pointer>);
    CHECK(all_contain_pointers<std::optional<struct_with<std::optional<const char*>>>>);
}

TEST_CASE("inspecting a type does not instantiate the default constructors of its members") {
    using no_default = strong_type<private_members>;
    struct with_pointer {
        const char* text;
        no_default value;
    };
    CHECK(none_contains_pointers<no_default, std::array<no_default, 3>>);
    CHECK(all_contain_pointers<with_pointer>);
}

TEST_CASE("no pointer is reported for a type that has none or cannot be inspected") {
    CHECK(none_contains_pointers<int, double, errc, padded, derived, empty, packed>);
    CHECK(none_contains_pointers<std::optional<long>, std::variant<int, padded>>);
    CHECK(none_contains_pointers<with_anonymous_union, with_bit_fields, std::chrono::seconds>);
    CHECK(none_contains_pointers<private_members, private_pointer, cyclic>);
    CHECK(none_contains_pointers<std::optional<padded>, std::optional<private_members>>);
    CHECK(none_contains_pointers<std::optional<copies_text>, std::variant<copies_text, int>>);
    struct union_and_template {
        with_anonymous_union first;
        accepts_anything second;
    };
    CHECK(none_contains_pointers<union_and_template>);
}

TEST_CASE("clear_padding clears exactly the padding bytes") {
    CHECK(non_padding_mask<padded>() == "x.......xxxxxxxx");
    CHECK(non_padding_mask<derived>() == "x.......xxxxxxxxx.......");
    CHECK(non_padding_mask<std::array<private_members, 2>>() == "x...xxxxx...xxxx");
    CHECK(non_padding_mask<struct_with<float>>() == "x...xxxxxxxxxxxx");
    CHECK(non_padding_mask<reuses_padding>() == "xxxxxx..");
    CHECK(non_padding_mask<packed>() == "xxxxxxxxx");
    CHECK(non_padding_mask<aligned>() == "x...x...");
    CHECK(non_padding_mask<empty>() == ".");
}

TEST_CASE("a byte that a bit-field partly fills is never cleared") {
    const auto check = []<class T>(T) {
        if constexpr (known_layout<T>) CHECK(non_padding_mask<T>() == "x.......xxxxxxxx");
    };
    check(with_bit_fields{});
    CHECK(!known_layout<with_anonymous_union>);
    CHECK(!known_layout<struct_with<std::optional<int>>>);
}
