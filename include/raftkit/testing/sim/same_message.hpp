#pragma once
// Whether two messages say the same, wherever what they point to lies. Fields are taken by their
// place: a message that gets one more does not compile here until it is compared as well, and then
// a codec that leaves it out is noticed.

#include <algorithm>
#include <tuple>
#include <variant>

#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

namespace detail {

inline auto fields_of(const vote_request& of) noexcept {
    const auto& [a, b, c, d, e] = of;
    return std::tie(a, b, c, d, e);
}
inline auto fields_of(const vote_reply& of) noexcept {
    const auto& [a, b, c, d] = of;
    return std::tie(a, b, c, d);
}
inline auto fields_of(const append_request& of) noexcept {
    const auto& [a, b, c, d, e, f] = of;
    return std::tie(a, b, c, d, e, f);
}
inline auto fields_of(const append_reply& of) noexcept {
    const auto& [a, b, c, d, e] = of;
    return std::tie(a, b, c, d, e);
}
inline auto fields_of(const timeout_now& of) noexcept {
    const auto& [a] = of;
    return std::tie(a);
}
inline auto fields_of(const introduce& of) noexcept {
    const auto& [a, b, c, d, e] = of;
    return std::tie(a, b, c, d, e);
}
inline auto fields_of(const snapshot_offer& of) noexcept {
    const auto& [a, b, c, d, e, f] = of;
    return std::tie(a, b, c, d, e, f);
}
inline auto fields_of(const snapshot_done& of) noexcept {
    const auto& [a, b, c, d, e] = of;
    return std::tie(a, b, c, d, e);
}
inline auto fields_of(const snapshot_want& of) noexcept {
    const auto& [a, b, c, d, e, f] = of;
    return std::tie(a, b, c, d, e, f);
}
inline auto fields_of(const snapshot_piece& of) noexcept {
    const auto& [a, b, c, d, e, f, g] = of;
    return std::tie(a, b, c, d, e, f, g);
}

template <class Field>
bool same_field(const Field& one, const Field& other) noexcept {
    return one == other;
}
inline bool same_field(const bytes_view& one, const bytes_view& other) noexcept {
    return as_text(one.bytes()) == as_text(other.bytes());
}
inline bool same_field(const run_view& one, const run_view& other) noexcept {
    return one.first == other.first && one.term == other.term && one.count == other.count &&
           as_text(one.span()) == as_text(other.span());
}

}  // namespace detail

template <class... Kinds>
bool same_message(const std::variant<Kinds...>& one, const std::variant<Kinds...>& other) noexcept {
    if (one.index() != other.index()) return false;
    return std::visit(
        [&other](const auto& mine) {
            const auto& its = std::get<std::decay_t<decltype(mine)>>(other);
            return std::apply(
                [&its](const auto&... of_one) {
                    return std::apply(
                        [&](const auto&... of_other) {
                            return (detail::same_field(of_one, of_other) && ...);
                        },
                        detail::fields_of(its));
                },
                detail::fields_of(mine));
        },
        one);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
