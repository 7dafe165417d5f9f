#pragma once
// Decides whether typed::binary can decode the bytes of one type as a wrong value of another. The
// rules follow "Changing a type" in docs/reference/serialization.md.

#include <cstddef>
#include <optional>
#include <type_traits>
#include <variant>

#include <raftkit/typed/binary.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::binary_format {

template <class T>
concept varint = integer<T> && sizeof(T) > 1;
template <class T>
concept optional_value = is_instance<T, std::optional> || added_in<T> != 0;
template <class T>
concept collection = sequence<T> || associative<T> || is_fixed_array<T>;
template <class T>
concept record = tuple<T> || (!is_fixed_array<T> && !among<T, duration, instant> &&
                              !is_instance<T, ordinal> && plain_struct<T>);
template <class T>
concept nanosecond_count = std::is_same_v<T, duration> || (standard_duration<T> && tick_ns<T> != 0);

/// Returns a type_list of the fields, the alternatives or the element type of T.
template <class T>
constexpr auto parts_of() noexcept {
    if constexpr (tuple<T> || is_instance<T, std::variant>) {
        return []<template <class...> class List, class... Each>(List<Each...>*) {
            return type_list<std::remove_const_t<Each>...>{};
        }(static_cast<T*>(nullptr));
    } else if constexpr (std::is_array_v<T>) {
        return type_list<std::remove_extent_t<T>>{};
    } else if constexpr (record<T>) {
        return field_types<T>{};
    } else {
        return type_list<typename T::value_type>{};
    }
}

template <class... Old, class... New>
constexpr bool accepts_field_count(type_list<Old...>, type_list<New...>) noexcept {
    return (std::size_t{0} + ... + (added_in<Old> == 0)) <= sizeof...(New) &&
           (std::size_t{0} + ... + (added_in<New> == 0)) <= sizeof...(Old);
}

/// `Outer` lists the pairs of types that are being compared, which ends the recursion for a type
/// that contains itself.
template <class... Outer>
struct misreading {
    /// Returns false if the bytes of every `Old` keep their meaning or are rejected when they
    /// are decoded as a `New`. Returns true if that is not known.
    template <class Old, class New>
    static constexpr bool is_possible() noexcept {
        using inner = misreading<type_list<Old, New>, Outer...>;
        if constexpr (std::is_same_v<Old, New> || among<type_list<Old, New>, Outer...> ||
                      (nanosecond_count<Old> && nanosecond_count<New>)) {
            return false;
        } else if constexpr (varint<Old> && varint<New>) {
            return std::is_signed_v<Old> != std::is_signed_v<New>;
        } else if constexpr (std::is_enum_v<Old> && std::is_enum_v<New>) {
            return is_possible<std::underlying_type_t<Old>, std::underlying_type_t<New>>();
        } else if constexpr (time_point<Old> && time_point<New>) {
            return is_possible<typename Old::duration, typename New::duration>();
        } else if constexpr (record<Old> && record<New>) {
            return accepts_field_count(parts_of<Old>(), parts_of<New>()) &&
                   inner::in_any_part(parts_of<Old>(), parts_of<New>());
        } else if constexpr ((collection<Old> && collection<New> && map<Old> == map<New>) ||
                             (optional_value<Old> && optional_value<New>) ||
                             (is_instance<Old, std::variant> && is_instance<New, std::variant>)) {
            return inner::in_any_part(parts_of<Old>(), parts_of<New>());
        } else {
            return true;
        }
    }

    /// Compares the two lists by position, up to the end of the shorter one.
    template <class Old, class... Olds, class New, class... News>
    static constexpr bool in_any_part(type_list<Old, Olds...>, type_list<New, News...>) noexcept {
        return is_possible<Old, New>() || in_any_part(type_list<Olds...>{}, type_list<News...>{});
    }
    static constexpr bool in_any_part(auto, auto) noexcept { return false; }
};

}  // namespace detail::binary_format

RAFTKIT_NAMESPACE_END
