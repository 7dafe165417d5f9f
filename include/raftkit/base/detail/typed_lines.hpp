#pragma once
// Lines of a small file as people save it: what editors add to them means nothing. No byte is
// copied, for any may be one of a secret.

#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The first one, which ends as on any system; `text` is what follows.
inline std::string_view take_line(std::string_view& text) noexcept {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(line.size());
    if (text.starts_with('\r')) text.remove_prefix(1);
    if (text.starts_with('\n')) text.remove_prefix(1);
    return line;
}

inline std::string_view trimmed(std::string_view text) noexcept {
    // Files that were joined have byte order marks inside; web pages give spaces that don't break
    // or have no width; `copy` of Windows ends a file with Ctrl-Z.
    constexpr std::string_view invisible[] = {" ",        "\t",           "\xef\xbb\xbf",
                                              "\xc2\xa0", "\xe2\x80\x8b", "\x1a"};
    for (std::size_t before = text.npos; text.size() != before;) {
        before = text.size();
        for (const std::string_view each : invisible) {
            if (text.starts_with(each)) text.remove_prefix(each.size());
            if (text.ends_with(each)) text.remove_suffix(each.size());
        }
    }
    return text;
}

// Without a comment from `#` on.
inline std::string_view take_entry(std::string_view& text) noexcept {
    const std::string_view line = take_line(text);
    return trimmed(line.substr(0, line.find('#')));
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
