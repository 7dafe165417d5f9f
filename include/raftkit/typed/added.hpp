#pragma once
// typed::added, which marks a field that a later command version appended to a struct.

#include <compare>
#include <optional>
#include <utility>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace typed {

/// A std::optional<T> for a field that was appended to a struct in command version `Version`.
///
/// While the field is unset, typed::binary writes the same bytes as for the struct without it, and
/// such bytes decode with the field unset. These fields must follow all other fields of their
/// struct, in the order of their versions.
template <u32 Version, class T>
class added : public std::optional<T> {
    static_assert(Version >= 1, "raftkit: the version of a typed::added field must be at least 1");

public:
    using std::optional<T>::optional;
    constexpr added() noexcept = default;
    constexpr added(std::optional<T> value) : std::optional<T>(std::move(value)) {}

    /// Returns this field as a plain std::optional.
    constexpr const std::optional<T>& as_optional() const noexcept { return *this; }
};

// Without these overloads, the operators of std::optional would treat an `added` as a plain value,
// and two unset operands would be unequal.
template <u32 Version, class T, u32 OtherVersion, class Other>
constexpr bool operator==(const added<Version, T>& a, const added<OtherVersion, Other>& b) {
    return a.as_optional() == b.as_optional();
}
template <u32 Version, class T, class Other>
constexpr bool operator==(const added<Version, T>& a, const std::optional<Other>& b) {
    return a.as_optional() == b;
}
template <u32 Version, class T, class Other>
constexpr bool operator==(const std::optional<Other>& a, const added<Version, T>& b) {
    return a == b.as_optional();
}
template <u32 Version, class T, u32 OtherVersion, std::three_way_comparable_with<T> Other>
constexpr auto operator<=>(const added<Version, T>& a, const added<OtherVersion, Other>& b) {
    return a.as_optional() <=> b.as_optional();
}

}  // namespace typed

RAFTKIT_NAMESPACE_END
