#pragma once
// Classifies the types that typed::binary can serialize. Most containers and the types of <chrono>
// are recognized by their members, so that their headers need not be included.

#include <algorithm>
#include <array>
#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <raftkit/base/detail/warning.hpp>
#include <raftkit/base/instant.hpp>
#include <raftkit/base/ordinal.hpp>
#include <raftkit/typed/detail/fields.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::binary_format {

__extension__ using i128 = __int128;
__extension__ using u128 = unsigned __int128;

/// The limit on nested containers. A type can contain itself only through a container, so this
/// also bounds the decoder's recursion.
inline constexpr u32 depth_max = 128;

/// The limit on the size of a container's element in memory, divided by its shortest encoding.
inline constexpr std::size_t expansion_max = 1024;

template <class T, class... Each>
concept among = (std::is_same_v<T, Each> || ...);

template <class T, template <class...> class Template>
inline constexpr bool is_instance = false;
template <class... Argument, template <class...> class Template>
inline constexpr bool is_instance<Template<Argument...>, Template> = true;

/// The version of a typed::added field, and 0 for any other type. binary.hpp specializes it, so
/// that the encoder and the decoder do not declare the namespace `typed`.
template <class T>
inline constexpr u32 added_in = 0;

template <class T>
inline constexpr bool is_fixed_array = std::is_bounded_array_v<T>;
template <class T, std::size_t Size>
inline constexpr bool is_fixed_array<std::array<T, Size>> = true;

// A class that derives from a container does not match, because its own members would be lost.
template <class T>
inline constexpr bool has_allocator_argument = false;
template <class... Argument, template <class...> class Template>
inline constexpr bool has_allocator_argument<Template<Argument...>> =
    requires { requires among<typename Template<Argument...>::allocator_type, Argument...>; };

/// True for typed::cow_map and typed::cow_set, whose header specializes it.
template <class T>
inline constexpr bool is_copy_on_write = false;

template <class T>
concept raw_byte = among<T, char, signed char, unsigned char, char8_t, std::byte>;
// wchar_t is excluded because it is signed on some platforms and unsigned on others.
template <class T>
concept integer = std::is_integral_v<T> && sizeof(T) <= 8 && !std::is_same_v<T, wchar_t>;
// Only an enum with a fixed underlying type can hold every value that the decoder may read.
template <class T>
concept fixed_enum = std::is_enum_v<T> && requires { T{std::underlying_type_t<T>{}}; };
template <class T>
concept standard_duration =
    !std::is_aggregate_v<T> && chrono_duration<T> && requires { T::zero(); };
template <class T>
concept time_point = !std::is_aggregate_v<T> && requires(T time) { T(time.time_since_epoch()); };
template <class T>
concept sequence = has_allocator_argument<T> &&
                   requires(T all, typename T::value_type one) { all.push_back(std::move(one)); };
template <class T>
concept associative =
    is_copy_on_write<T> || (has_allocator_argument<T> && requires { typename T::key_type; });
template <class T>
concept map = associative<T> && requires { typename T::mapped_type; };
template <class T>
concept unordered = associative<T> && requires { typename T::hasher; };
template <class T>
concept tuple = is_instance<T, std::tuple> || is_instance<T, std::pair>;
template <class T>
concept byte_string =
    requires(T all) { requires raw_byte<std::remove_cvref_t<decltype(*std::data(all))>>; };

/// A container such as boost::circular_buffer, whose behaviour depends on a capacity that is not
/// stored. It is restored correctly only if a default member initializer sets that capacity.
template <class T>
concept bounded = sequence<T> && requires(T all) { all.set_capacity(all.capacity()); };
/// A key that is decoded exactly as it was, and whose usual order is a strict weak order.
template <class T>
inline constexpr bool is_exact_key =
    integer<T> || fixed_enum<T> || among<T, std::string, duration, instant> ||
    is_instance<T, ordinal>;
template <class... Each, template <class...> class Tuple>
    requires tuple<Tuple<Each...>>
inline constexpr bool is_exact_key<Tuple<Each...>> = (is_exact_key<Each> && ...);
/// A custom comparator may be inconsistent, so that inserting the same keys gives another result.
template <class T>
concept has_standard_comparator = is_instance<typename T::key_compare, std::less> ||
                                  is_instance<typename T::key_compare, std::greater> ||
                                  is_instance<typename T::key_equal, std::equal_to>;
/// A container that the decoder is known to rebuild. Any other container may drop elements, or have
/// keys that compare differently after decoding, so binary::check() decodes it to find out.
template <class T>
concept always_rebuilt = is_instance<T, std::vector> || is_instance<T, std::deque> ||
                         is_instance<T, std::basic_string> ||
                         ((is_copy_on_write<T> || requires { typename T::node_type; }) &&
                          is_exact_key<typename T::key_type> && has_standard_comparator<T>);

template <class Member>
inline constexpr std::size_t container_size_of = ~std::size_t{0};
template <class Function, class Owner>
    requires has_allocator_argument<Owner>
inline constexpr std::size_t container_size_of<Function Owner::*> = sizeof(Owner);
/// A class template that derives from a container and adds data members.
template <class T>
concept extends_container = (container_size_of<decltype(&T::size)> < sizeof(T));

RAFTKIT_WARNING(capacity_not_stored,
                "typed::binary does not store the capacity of a circular buffer, so a state that "
                "has one directly inside another container cannot be saved. Use std::deque; see "
                "docs/reference/serialization.md");
RAFTKIT_WARNING(members_not_stored,
                "typed::binary stores only the elements of a class that derives from a container, "
                "so its other members are lost. Use a struct that contains the container; see "
                "docs/reference/serialization.md");

/// The nanoseconds in one tick of a duration that is stored in nanoseconds, and 0 for a duration
/// that is stored as its count.
template <class T, class Period = typename T::period>
inline constexpr i128 tick_ns =
    integer<typename T::rep> && 1'000'000'000 % Period::den == 0 && Period::num <= 1'000'000'000
        ? i128{Period::num} * (1'000'000'000 / Period::den)
        : 0;

/// Returns `visit(fields...)` for a struct, a pair or a tuple.
template <class T, class Visitor>
auto visit_record(T& value, Visitor visit) {
    if constexpr (tuple<std::remove_const_t<T>>) {
        return std::apply(visit, value);
    } else {
        return visit_fields(value, visit);
    }
}

template <class... Field>
constexpr bool versions_ascend() noexcept {
    [[maybe_unused]] u32 previous = 0;
    return ((std::exchange(previous, added_in<Field>) <= added_in<Field>)&&...);
}

template <class... Field>
void check_field_order() noexcept {
    static_assert(versions_ascend<Field...>(),
                  "raftkit: typed::added fields must come last in their struct, in the order of "
                  "their versions");
}

/// Returns false for a typed::added field without a value, and true for any other field.
template <class Field>
bool is_set(const Field& field) noexcept {
    if constexpr (added_in<Field> != 0) return field.has_value();
    return true;
}

/// Returns true if T contains a plain `char` outside a string. The order of such keys depends on
/// whether the platform's `char` is signed. `Outer` lists the types that are being inspected.
template <class T, class... Outer>
constexpr bool contains_char() noexcept {
    if constexpr (among<T, Outer...> || requires { typename T::traits_type; }) {
        return false;
    } else if constexpr (std::is_enum_v<T>) {
        return std::is_same_v<std::underlying_type_t<T>, char>;
    } else if constexpr (std::is_array_v<T>) {
        return contains_char<std::remove_extent_t<T>, Outer...>();
    } else if constexpr (tuple<T> || is_instance<T, std::variant> || is_instance<T, type_list>) {
        return []<template <class...> class List, class... Each>(List<Each...>*) {
            return (contains_char<std::remove_const_t<Each>, Outer...>() || ...);
        }(static_cast<T*>(nullptr));
    } else if constexpr (requires { requires !is_fixed_array<T> && plain_struct<T>; }) {
        return contains_char<field_types<T>, T, Outer...>();
    } else if constexpr (requires { typename T::value_type; }) {
        return contains_char<typename T::value_type, Outer...>();
    } else {
        return std::is_same_v<T, char>;
    }
}

/// True if a container's own order differs between platforms or runs, so that its elements are
/// stored in the order of their bytes.
template <class T>
concept sorted_by_bytes = unordered<T> || (associative<T> && contains_char<typename T::key_type>());

/// Returns a lower bound on the number of bytes that encode a T.
template <class T>
constexpr std::size_t encoded_size_min() noexcept {
    if constexpr (added_in<T> != 0) {
        return 0;
    } else if constexpr (among<T, duration, instant> || is_instance<T, ordinal>) {
        return 1;
    } else if constexpr (std::is_bounded_array_v<T>) {
        return 1 + std::extent_v<T> * encoded_size_min<std::remove_extent_t<T>>();
    } else if constexpr (is_fixed_array<T>) {
        return 1 + std::tuple_size_v<T> * encoded_size_min<typename T::value_type>();
    } else if constexpr (is_instance<T, std::variant>) {
        return []<class... Each>(std::variant<Each...>*) {
            return 1 + std::min({encoded_size_min<Each>()...});
        }(static_cast<T*>(nullptr));
    } else if constexpr (tuple<T> || is_instance<T, type_list>) {
        return []<template <class...> class List, class... Each>(List<Each...>*) {
            return (std::size_t{1} + ... + encoded_size_min<std::remove_const_t<Each>>());
        }(static_cast<T*>(nullptr));
    } else if constexpr (plain_struct<T>) {
        return encoded_size_min<field_types<T>>();
    } else {
        return std::is_floating_point_v<T> ? sizeof(T) : 1;
    }
}

/// Fails to compile if the decoder could not rebuild the container T, or if a short input could
/// make it allocate too much memory.
template <class T>
void check_container() noexcept {
    using element = typename T::value_type;
    constexpr bool holds_bounded =
        bounded<element> || requires { requires bounded<typename T::mapped_type>; };
    warn_if<capacity_not_stored, T, holds_bounded>();
    warn_if<members_not_stored, T, extends_container<T>>();
    // The entry of a map is a pair, but is stored without the number of fields.
    static_assert(
        sizeof(element) <= expansion_max * (encoded_size_min<element>() - (map<T> ? 1 : 0)),
        "raftkit: typed::binary needs a container's element to be at most 1024 times as "
        "large as its shortest encoding; replace the large array or struct inside its "
        "optional, variant or typed::added with a std::vector");
    if constexpr (unordered<T>) {
        static_assert(std::is_empty_v<typename T::key_equal>,
                      "raftkit: typed::binary needs a key_equal without state, because it does not "
                      "store that state");
        // A hasher may hold a key, because the bytes do not depend on the hashes.
        static_assert(std::is_empty_v<typename T::hasher> ||
                          !std::is_constructible_v<bool, typename T::hasher>,
                      "raftkit: typed::binary needs a hasher that works when default-constructed, "
                      "unlike a function pointer or a std::function");
    } else if constexpr (associative<T>) {
        static_assert(std::is_empty_v<typename T::key_compare>,
                      "raftkit: typed::binary needs a comparator without state, because it does "
                      "not store that state");
    }
}

/// Fails to compile, with one message for each unsupported type.
template <class T>
void reject_type() noexcept {
    if constexpr (std::is_const_v<T>) {
        static_assert(!std::is_const_v<T>, "raftkit: typed::binary cannot decode a const field");
    } else if constexpr (std::is_enum_v<T>) {
        static_assert(fixed_enum<T>,
                      "raftkit: typed::binary needs an enum class, or an enum with a fixed "
                      "underlying type such as `enum color : int`");
    } else if constexpr (added_in<T> != 0) {
        static_assert(added_in<T> == 0, "raftkit: typed::added must be a field of a struct");
    } else if constexpr (std::is_class_v<T> && std::is_aggregate_v<T>) {
        static_assert(plain_struct<T>,
                      "raftkit: typed::binary needs a struct with at most 32 fields, and without "
                      "base classes, bit-fields, references or fields that lack a default value; "
                      "with g++, the struct must not be packed");
    } else {
        static_assert(std::is_void_v<T*>,
                      "raftkit: typed::binary cannot serialize this type; use numbers, enums, "
                      "strings, durations, optional, variant, standard containers, or structs of "
                      "those with public fields and no constructors");
    }
}

}  // namespace detail::binary_format

RAFTKIT_NAMESPACE_END
