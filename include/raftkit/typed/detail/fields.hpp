#pragma once
// Visits the fields of an aggregate through structured bindings.
//
// The fields are counted by initializing each from `{}`. Unlike the probes of reply_layout.hpp,
// which must see every element of a C array, braces count such an array as one field.

#include <type_traits>
#include <utility>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::binary_format {

template <class... Each>
struct type_list {};

/// Converts to any type. It appears only in unevaluated expressions.
struct any_field {
    template <class Field>
    operator Field() const;
};

/// Converts to the base classes of T. It appears only in unevaluated expressions.
template <class T>
struct any_base_of {
    template <class Base>
        requires(std::is_base_of_v<Base, T> && !std::is_same_v<Base, T>)
    operator Base() const;
    // Keeps a first field such as std::any from accepting this object as its value.
    any_base_of() = default;
    any_base_of(const any_base_of&) = delete;
};

/// Stands for the fields of a struct that cannot be visited.
struct unsupported_fields {};

// RAFTKIT_DETAIL_N3(item) expands to item(1), item(2), item(3).
// clang-format off
#define RAFTKIT_DETAIL_N1(item) item(1)
#define RAFTKIT_DETAIL_N2(item) item(1), item(2)
#define RAFTKIT_DETAIL_N3(item) item(1), item(2), item(3)
#define RAFTKIT_DETAIL_N4(item) RAFTKIT_DETAIL_N3(item), item(4)
#define RAFTKIT_DETAIL_N5(item) RAFTKIT_DETAIL_N4(item), item(5)
#define RAFTKIT_DETAIL_N6(item) RAFTKIT_DETAIL_N5(item), item(6)
#define RAFTKIT_DETAIL_N7(item) RAFTKIT_DETAIL_N6(item), item(7)
#define RAFTKIT_DETAIL_N8(item) RAFTKIT_DETAIL_N7(item), item(8)
#define RAFTKIT_DETAIL_N9(item) RAFTKIT_DETAIL_N8(item), item(9)
#define RAFTKIT_DETAIL_N10(item) RAFTKIT_DETAIL_N9(item), item(10)
#define RAFTKIT_DETAIL_N11(item) RAFTKIT_DETAIL_N10(item), item(11)
#define RAFTKIT_DETAIL_N12(item) RAFTKIT_DETAIL_N11(item), item(12)
#define RAFTKIT_DETAIL_N13(item) RAFTKIT_DETAIL_N12(item), item(13)
#define RAFTKIT_DETAIL_N14(item) RAFTKIT_DETAIL_N13(item), item(14)
#define RAFTKIT_DETAIL_N15(item) RAFTKIT_DETAIL_N14(item), item(15)
#define RAFTKIT_DETAIL_N16(item) RAFTKIT_DETAIL_N15(item), item(16)
#define RAFTKIT_DETAIL_N17(item) RAFTKIT_DETAIL_N16(item), item(17)
#define RAFTKIT_DETAIL_N18(item) RAFTKIT_DETAIL_N17(item), item(18)
#define RAFTKIT_DETAIL_N19(item) RAFTKIT_DETAIL_N18(item), item(19)
#define RAFTKIT_DETAIL_N20(item) RAFTKIT_DETAIL_N19(item), item(20)
#define RAFTKIT_DETAIL_N21(item) RAFTKIT_DETAIL_N20(item), item(21)
#define RAFTKIT_DETAIL_N22(item) RAFTKIT_DETAIL_N21(item), item(22)
#define RAFTKIT_DETAIL_N23(item) RAFTKIT_DETAIL_N22(item), item(23)
#define RAFTKIT_DETAIL_N24(item) RAFTKIT_DETAIL_N23(item), item(24)
#define RAFTKIT_DETAIL_N25(item) RAFTKIT_DETAIL_N24(item), item(25)
#define RAFTKIT_DETAIL_N26(item) RAFTKIT_DETAIL_N25(item), item(26)
#define RAFTKIT_DETAIL_N27(item) RAFTKIT_DETAIL_N26(item), item(27)
#define RAFTKIT_DETAIL_N28(item) RAFTKIT_DETAIL_N27(item), item(28)
#define RAFTKIT_DETAIL_N29(item) RAFTKIT_DETAIL_N28(item), item(29)
#define RAFTKIT_DETAIL_N30(item) RAFTKIT_DETAIL_N29(item), item(30)
#define RAFTKIT_DETAIL_N31(item) RAFTKIT_DETAIL_N30(item), item(31)
#define RAFTKIT_DETAIL_N32(item) RAFTKIT_DETAIL_N31(item), item(32)
#define RAFTKIT_BRACES(number) {}
#define RAFTKIT_FIELD(number) field_##number
#define RAFTKIT_VISIT(count)                                                                       \
    else if constexpr (!requires { T{RAFTKIT_DETAIL_N##count(RAFTKIT_BRACES)}; }) {                \
        return unsupported_fields{};                                                               \
    } else if constexpr (!requires { T{RAFTKIT_DETAIL_N##count(RAFTKIT_BRACES), {}}; } &&          \
                         !requires { T{RAFTKIT_DETAIL_N##count(RAFTKIT_BRACES), any_field{}}; }) { \
        auto& [RAFTKIT_DETAIL_N##count(RAFTKIT_FIELD)] = value;                                    \
        if constexpr (requires { visit(RAFTKIT_DETAIL_N##count(RAFTKIT_FIELD)); }) {               \
            return visit(RAFTKIT_DETAIL_N##count(RAFTKIT_FIELD));                                  \
        } else {                                                                                   \
            return unsupported_fields{};                                                           \
        }                                                                                          \
    }

/// Returns `visit(fields...)`. Returns `unsupported_fields` if the aggregate has more than 32
/// fields, a bit-field, or a field without a default constructor.
template <class Aggregate, class Visitor, class T = std::remove_const_t<Aggregate>>
auto visit_fields(Aggregate& value, Visitor visit) {
    if constexpr (std::is_empty_v<T> && !requires { T{{}}; }) { return visit(); }
    // NOLINTBEGIN(bugprone-branch-clone): each count can end the search in the same way.
    RAFTKIT_VISIT(1) RAFTKIT_VISIT(2) RAFTKIT_VISIT(3) RAFTKIT_VISIT(4) RAFTKIT_VISIT(5)
    RAFTKIT_VISIT(6) RAFTKIT_VISIT(7) RAFTKIT_VISIT(8) RAFTKIT_VISIT(9) RAFTKIT_VISIT(10)
    RAFTKIT_VISIT(11) RAFTKIT_VISIT(12) RAFTKIT_VISIT(13) RAFTKIT_VISIT(14) RAFTKIT_VISIT(15)
    RAFTKIT_VISIT(16) RAFTKIT_VISIT(17) RAFTKIT_VISIT(18) RAFTKIT_VISIT(19) RAFTKIT_VISIT(20)
    RAFTKIT_VISIT(21) RAFTKIT_VISIT(22) RAFTKIT_VISIT(23) RAFTKIT_VISIT(24) RAFTKIT_VISIT(25)
    RAFTKIT_VISIT(26) RAFTKIT_VISIT(27) RAFTKIT_VISIT(28) RAFTKIT_VISIT(29) RAFTKIT_VISIT(30)
    RAFTKIT_VISIT(31) RAFTKIT_VISIT(32)
    else { return unsupported_fields{}; }
    // NOLINTEND(bugprone-branch-clone)
}
// clang-format on

#undef RAFTKIT_BRACES
#undef RAFTKIT_FIELD
#undef RAFTKIT_VISIT

struct list_field_types {
    template <class... Field>
    type_list<Field...> operator()(Field&... /*fields*/) const {
        return {};
    }
};

/// A type_list of the fields of the aggregate T, or `unsupported_fields`.
template <class T>
using field_types = decltype(visit_fields(std::declval<T&>(), list_field_types{}));

/// A struct without base classes whose fields visit_fields() can visit.
template <class T>
concept plain_struct = std::is_class_v<T> && std::is_aggregate_v<T> && requires {
    T{};
} && !requires { T{any_base_of<T>{}}; } && !std::is_same_v<field_types<T>, unsupported_fields>;

}  // namespace detail::binary_format

RAFTKIT_NAMESPACE_END
