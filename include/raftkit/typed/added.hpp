#pragma once
// typed::added, which marks a field that a later command version appended to a struct.

#include <compare>
#include <optional>
#include <type_traits>
#include <utility>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace typed {

/// An optional value for a field that was appended to a struct in command version `Version`.
///
/// While the field is unset, typed::binary writes the same bytes as for the struct without it, and
/// such bytes decode with the field unset. These fields must follow all other fields of their
/// struct, in the order of their versions.
template <u32 Version, class T>
class added {
    static_assert(Version >= 1, "raftkit: the version of a typed::added field must be at least 1");

public:
    using value_type = T;

    constexpr added() noexcept = default;
    /// Converts from a value, a std::optional or std::nullopt.
    template <class From = T>
        requires(!std::is_same_v<std::remove_cvref_t<From>, added> &&
                 std::is_convertible_v<From, std::optional<T>>)
    // NOLINTNEXTLINE(bugprone-forwarding-reference-overload): the constraint excludes copies.
    constexpr added(From&& from) : value_(std::forward<From>(from)) {}

    /// Returns the std::optional that holds the value.
    constexpr std::optional<T>& as_optional() noexcept { return value_; }
    constexpr const std::optional<T>& as_optional() const noexcept { return value_; }
    constexpr operator const std::optional<T>&() const noexcept { return value_; }

    /// These members behave like those of std::optional.
    constexpr bool has_value() const noexcept { return value_.has_value(); }
    constexpr explicit operator bool() const noexcept { return has_value(); }
    constexpr T& operator*() noexcept { return *value_; }
    constexpr const T& operator*() const noexcept { return *value_; }
    constexpr T* operator->() noexcept { return value_.operator->(); }
    constexpr const T* operator->() const noexcept { return value_.operator->(); }
    constexpr T& value() { return value_.value(); }
    constexpr const T& value() const { return value_.value(); }
    template <class Other = T>
    constexpr T value_or(Other&& other) const {
        return value_.value_or(std::forward<Other>(other));
    }
    template <class... Argument>
    constexpr T& emplace(Argument&&... arguments) {
        return value_.emplace(std::forward<Argument>(arguments)...);
    }
    constexpr void reset() noexcept { value_.reset(); }

    // The overloads for std::optional keep its own operators from treating an `added` as a plain
    // value. Deriving from std::optional would make <=> ambiguous.
    friend constexpr bool operator==(const added& a, const std::optional<T>& b) {
        return a.value_ == b;
    }
    friend constexpr auto operator<=>(const added& a, const std::optional<T>& b) {
        return a.value_ <=> b;
    }
    friend constexpr auto operator<=>(const added& a, const added& b) {
        return a.value_ <=> b.value_;
    }
    template <class Other>
    friend constexpr bool operator==(const added& a, const Other& b) {
        return a.value_ == b;
    }
    template <class Other>
    friend constexpr auto operator<=>(const added& a, const Other& b) {
        return a.value_ <=> b;
    }

private:
    std::optional<T> value_;
};

}  // namespace typed

RAFTKIT_NAMESPACE_END
