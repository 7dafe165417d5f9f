#pragma once
// The vocabulary of a typed delta, which holds the differences between two values of a state.
// docs/reference/containers.md specifies the format.

#include <string_view>
#include <type_traits>

#include <raftkit/typed/detail/misreading.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::binary_format {

inline constexpr std::string_view delta_magic = "\x89raftkit delta\x01";
/// The limit on nested patches of sets and maps, which bounds the reader's recursion.
inline constexpr u32 delta_depth_max = 32;

enum class patch_kind : u8 { value, fields, optional, elements };
enum class change_kind : u8 { end, erase, put, patch };

/// Returns true if T is a copy-on-write container, or has one in its fields, arrays or optionals.
template <class T>
constexpr bool holds_copy_on_write() noexcept {
    if constexpr (optional_value<T> || is_fixed_array<T> || record<T>) {
        return []<class... Part>(type_list<Part...> /*parts*/) {
            return (holds_copy_on_write<Part>() || ...);
        }(parts_of<T>());
    } else {
        return is_copy_on_write<T>;
    }
}

/// Returns the std::optional inside a typed::added, and any other field unchanged.
template <class Field>
auto& stored_form(Field& field) noexcept {
    if constexpr (added_in<std::remove_const_t<Field>> != 0) {
        return field.as_optional();
    } else {
        return field;
    }
}

}  // namespace detail::binary_format
RAFTKIT_NAMESPACE_END
