#pragma once
// Finds the pointers and the padding in a trivially copyable type. C++20 has no reflection, so the
// functions here rely on two questions that can fail without breaking the build:
//
//   Can the type be bit_cast in a constant expression?   If so, it contains no union, and its
//                                                        padding is the same for every value.
//   Which values can initialize the aggregate?           This reveals the types of its members.
//
// The answers decide which bytes of a reply enter the session table, which must be identical on all
// members. A release that answers differently for any type therefore needs a new capability bit
// that the members agree on (a `trait_*` constant in core/types.hpp).

#include <cstdlib>
#include <cstring>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>
#include <variant>

#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// ---- padding ----

template <std::size_t Size>
struct object_bytes {
    unsigned char at[Size];
};

/// Returns the bytes of a T whose value is all zeros. In a constant expression, the padding bytes
/// of the result are indeterminate.
template <class T>
constexpr object_bytes<sizeof(T)> bytes_of_zeroed() noexcept {
    using bytes = object_bytes<sizeof(T)>;
    return __builtin_bit_cast(bytes, __builtin_bit_cast(T, bytes{}));
}

/// Types larger than this are not inspected. Replies of that size are never forwarded between
/// nodes, and compilers limit the work in a constant expression.
inline constexpr std::size_t inspected_bytes_max = 64U << 10;

template <class T>
concept constant_bit_castable = sizeof(T) <= inspected_bytes_max && requires {
    typename std::bool_constant<(bytes_of_zeroed<T>(), true)>;
};

#if __has_builtin(__builtin_clear_padding)

/// True if the padding of T can be located, so that clear_padding() can be used on a T.
template <class T>
concept known_layout = constant_bit_castable<T>;

/// Sets the padding in the bytes of a T to zero.
template <known_layout T>
void clear_padding(char* object) noexcept {
    alignas(T) unsigned char aligned[sizeof(T)];
    std::memcpy(aligned, object, sizeof(T));
    __builtin_clear_padding(reinterpret_cast<T*>(aligned));
    std::memcpy(object, aligned, sizeof(T));
}

#else

/// Returns 1 for each byte of a T that belongs to a value, and 0 for each byte of padding.
template <class T>
constexpr object_bytes<sizeof(T)> find_value_bytes() noexcept {
    const object_bytes<sizeof(T)> bytes = bytes_of_zeroed<T>();
    object_bytes<sizeof(T)> found{};
    for (std::size_t i = 0; i < sizeof(T); ++i) {
        if (__builtin_constant_p(+bytes.at[i]) != 0) found.at[i] = 1;
    }
    return found;
}

// A wrong answer from find_value_bytes() would erase data, so it is first tested on these sample
// types. The function cannot describe a byte that a bit-field fills only in part. It therefore
// relies on the compiler to reject a constant bit_cast of a type with bit-fields.
struct padded_sample {
    u8 small;
    u16 large;
};
struct bit_field_sample {
    u8 bits : 3;
};
inline constexpr auto sample_value_bytes = find_value_bytes<padded_sample>();

/// True if the padding of T can be located, so that clear_padding() can be used on a T.
template <class T>
concept known_layout = sample_value_bytes.at[0] == 1 && sample_value_bytes.at[1] == 0 &&
                       !constant_bit_castable<bit_field_sample> && constant_bit_castable<T>;

/// Sets the padding in the bytes of a T to zero.
template <known_layout T>
void clear_padding(char* object) noexcept {
    static constexpr object_bytes<sizeof(T)> is_value = find_value_bytes<T>();
    for (std::size_t i = 0; i < sizeof(T); ++i) {
        if (is_value.at[i] == 0) object[i] = 0;
    }
}

#endif

// ---- pointers ----

/// Returns true if T is known to contain a pointer, a reference or a view. `Outer` lists the types
/// whose inspection is in progress, so that constructors that refer to them cause no cycle.
template <class T, class... Outer>
constexpr bool contains_pointer() noexcept;

// A probe converts to any type, so it can initialize one member of an aggregate. Probes appear only
// in unevaluated expressions. If `Signals` is true, a conversion to a type that contains a pointer
// is not noexcept, which the caller can detect. Deleting that conversion would not work, because
// the compiler would look for another way to initialize the member.
template <bool Signals, class... Outer>
struct member_probe {
    std::size_t position;

    template <class Member>
    static constexpr bool is_signalled() noexcept {
        if constexpr (Signals) return contains_pointer<std::remove_cv_t<Member>, Outer...>();
        return false;
    }
    // This conversion is deliberately not const. Otherwise a member's constructor template that
    // accepts anything could be the better match, and its body might not compile for a probe.
    template <class Member>
    operator Member() && noexcept(!is_signalled<Member>()) {
        std::abort();
    }
    // Chosen only for a member that is a reference.
    template <class Member>
    operator Member&() const& noexcept(!Signals) {
        std::abort();
    }
    // The two deleted conversions keep the converting constructors of std::optional and
    // std::variant from accepting a probe, so that the probe sees the type of the member itself.
    template <class Member>
        requires true  // the constraint makes this overload the better match
    explicit operator Member() && = delete;
    template <class Member>
    explicit operator Member&() && = delete;
};
using silent_probe = member_probe<false>;

// Tests whether a list of probes could initialize a T, without performing the initialization.
// Initializing from too short a list would instantiate the default constructors of the remaining
// members, whose bodies might not compile. Instead, the list is passed to two overloads, one for T
// and one for probe_list. The call is ambiguous exactly if a T could be initialized from the list.
struct probe_list {
    probe_list(std::initializer_list<silent_probe> /*probes*/) noexcept {}
};
template <class T>
struct overloads_for {
    static void call(T);
    static void call(probe_list);
};
// `Probe` is a parameter because a fixed type makes clang-tidy take quadratic time.
template <class T, class Probe = silent_probe, std::size_t... Index>
auto call_with_probes(std::index_sequence<Index...>)
    -> decltype(overloads_for<T>::call({Probe{Index}...}));
template <class T, class Probe, std::size_t... Index>
auto never_throws(std::index_sequence<Index...>)
    -> std::bool_constant<noexcept(T{Probe{Index}...})>;

/// True if `Count` probes can initialize the aggregate T. Each element of an array takes one probe.
template <class T, std::size_t Count>
inline constexpr bool accepts_probes =
    !requires { call_with_probes<T>(std::make_index_sequence<Count>()); };

inline constexpr std::size_t required_members_max = 256, probed_members_max = 16'384;

/// Returns the number of members of T, given that it is at least `Low` and less than `High`.
template <class T, std::size_t Low, std::size_t High>
constexpr std::size_t count_members_between() noexcept {
    // Doubling first keeps the lists of probes short for a small struct.
    constexpr std::size_t guess = Low * 4 < High ? Low * 2 : (Low + High) / 2;
    if constexpr (guess == Low) {
        return Low;
    } else if constexpr (accepts_probes<T, guess>) {
        return count_members_between<T, guess, High>();
    } else {
        return count_members_between<T, Low, guess>();
    }
}

/// Returns the number of members of the aggregate T, or 0 if it cannot be determined.
template <class T, std::size_t Least = 1>
constexpr std::size_t count_members() noexcept {
    if constexpr (accepts_probes<T, Least>) {
        constexpr std::size_t count = count_members_between<T, Least, probed_members_max + 2>();
        return count <= probed_members_max ? count : 0;
    } else if constexpr (Least < required_members_max) {
        return count_members<T, Least + 1>();  // a later member may have no default value
    } else {
        return 0;
    }
}

// The members of a non-aggregate class cannot be probed, so common wrapper types are listed here.
template <class T, class... Outer>
inline constexpr bool wraps_pointer =
    std::ranges::enable_borrowed_range<T> || !std::is_same_v<std::unwrap_reference_t<T>, T> ||
    std::is_same_v<T, std::error_code> || std::is_same_v<T, std::error_condition>;
template <class T, class... Outer>
inline constexpr bool wraps_pointer<result<T>, Outer...> = true;  // error::where
template <class T, class... Outer>
inline constexpr bool wraps_pointer<std::optional<T>, Outer...> =
    contains_pointer<std::remove_cv_t<T>, Outer...>();
template <class... Each, class... Outer>
inline constexpr bool wraps_pointer<std::variant<Each...>, Outer...> =
    (contains_pointer<std::remove_cv_t<Each>, Outer...>() || ...);

// Filters out types that cannot be members of a trivially copyable aggregate. The compiler also
// tries to convert a probe to the parameter types of a member's constructors, which can be
// anything.
template <class T>
concept may_be_member = requires { sizeof(T); } && std::is_trivially_copyable_v<T>;

template <class T, class... Outer>
constexpr bool contains_pointer() noexcept {
    if constexpr (std::is_scalar_v<T>) {
        return std::is_pointer_v<T> || std::is_member_function_pointer_v<T>;
    } else if constexpr (!may_be_member<T> || (std::is_same_v<T, Outer> || ...)) {
        return false;
    } else if constexpr (std::is_aggregate_v<T>) {
        constexpr std::size_t count = count_members<T>();
        using members = std::make_index_sequence<count>;
        return requires {
            requires count != 0;
            requires decltype(never_throws<T, silent_probe>(members()))::value;
            requires !decltype(never_throws<T, member_probe<true, T, Outer...>>(members()))::value;
        };
    } else {
        return wraps_pointer<T, Outer...>;
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
