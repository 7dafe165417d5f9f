#pragma once
// Reads the lines of a small file that was edited by hand, and ignores the invisible characters
// that editors add. The functions return views and copy nothing, because the file may hold secrets.

#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Removes the first line from `text` and returns it. A line ends with LF, CR or CRLF.
inline std::string_view take_line(std::string_view& text) noexcept {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(line.size());
    if (text.starts_with('\r')) text.remove_prefix(1);
    if (text.starts_with('\n')) text.remove_prefix(1);
    return line;
}

inline std::string_view trimmed(std::string_view text) noexcept {
    // These invisible characters are trimmed. Concatenated files contain byte order marks, text
    // from web pages contains no-break and zero-width spaces, and the Windows `copy` command
    // appends Ctrl-Z to a file.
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

// Removes the first line from `text`, and returns it trimmed and without its `#` comment.
inline std::string_view take_entry(std::string_view& text) noexcept {
    const std::string_view line = take_line(text);
    return trimmed(line.substr(0, line.find('#')));
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
