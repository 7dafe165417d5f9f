#pragma once
// Identifies a type without RTTI, across shared libraries and across g++ and clang.

#include <string>
#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// Returns "... [with T = NAME; ...]" with g++, and "... [T = NAME]" with clang.
template <class T>
constexpr std::string_view type_name() noexcept {
    return __PRETTY_FUNCTION__;
}

// The token of a type `T` is `&type_name<T>`.
using type_token = std::string_view (*)() noexcept;

#define RAFTKIT_TOKEN_TEXT(token) #token
#define RAFTKIT_EXPANDED_TEXT(macro) RAFTKIT_TOKEN_TEXT(macro)
// Returns the type's name without spaces and inline namespaces, and with clang's names for
// integers.
inline std::string portable_name(type_token type) {
    const std::string_view text = type();
    const std::size_t begin = text.find("T = ") + 4, end = text.rfind("; ");
    std::string name(
        text.substr(begin, (end != std::string_view::npos ? end : text.size() - 1) - begin));
    constexpr std::string_view spellings[][2] = {
        {"::" RAFTKIT_EXPANDED_TEXT(RAFTKIT_ABI_NAMESPACE) "::", "::"},
        {"::__cxx11::", "::"},
        {"long long unsigned int", "unsigned long long"},
        {"long unsigned int", "unsigned long"},
        {"short unsigned int", "unsigned short"},
        {"long int", "long"},
        {"short int", "short"},
        {" ", ""}};
    for (const auto& [from, to] : spellings) {
        for (std::size_t at = name.find(from); at != std::string::npos; at = name.find(from, at))
            name.replace(at, from.size(), to);
    }
    return name;
}
#undef RAFTKIT_EXPANDED_TEXT
#undef RAFTKIT_TOKEN_TEXT

// Both compilers give type_name<T> the same symbol. The names are needed only if a shared library
// has its own copy of that function, as it does with hidden visibility.
inline bool is_same_type(type_token first, type_token second) noexcept {
    return first == second || portable_name(first) == portable_name(second);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
