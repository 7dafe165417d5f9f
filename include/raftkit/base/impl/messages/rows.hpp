#pragma once
// The row types of the message tables in this folder. base/README.md explains how rows are chosen.

#include <string_view>

#include <raftkit/base/impl/code_phrases.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A complete message, which replaces the phrase of the error code. code_phrases.hpp lists the
// placeholders. An empty message stands for the `where` itself.
struct placed_phrase {
    std::string_view place;  // a prefix of `where`; a single word must match all of `where`
    phrase text;
    bool (*only_if)(const error&) noexcept = nullptr;  // for a `where` that has several meanings
};

// The text that follows the phrase of the error code, instead of `where`. It may be empty.
struct plain_cause {
    std::string_view where;
    const char* text;
};

constexpr bool is_corrupt(const error& why) noexcept { return why.code == errc::corrupt; }
constexpr bool is_not_member(const error& why) noexcept { return why.code == errc::not_member; }
constexpr bool is_reply_lost(const error& why) noexcept { return why.code == errc::reply_lost; }
constexpr bool is_invalid_change(const error& why) noexcept {
    return why.code == errc::invalid_change;
}
constexpr bool names_no_node(const error& why) noexcept { return why.detail == 0; }

}  // namespace detail

RAFTKIT_NAMESPACE_END
