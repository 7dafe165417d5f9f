#pragma once
// Handles text that people type and paste. Word processors, web pages and spreadsheets insert
// invisible or look-alike characters: no-break spaces, typographic quotes and dashes, and byte
// order marks.

#include <string>
#include <string_view>
#include <vector>

#include <raftkit/core/types.hpp>

namespace serving {

enum class letter_kind : raftkit::u8 {
    other,
    blank,
    invisible,
    double_quote,
    single_quote,
    dash,
    not_utf8
};

struct letter {
    std::string_view bytes;  ///< A view into the original text.
    letter_kind kind;

    bool is_quote() const {
        return kind == letter_kind::double_quote || kind == letter_kind::single_quote;
    }
    bool is_space() const { return kind == letter_kind::blank || kind == letter_kind::invisible; }
};

std::vector<letter> letters_of(std::string_view text);

/// Replaces each dash by "-" and each no-break space by " ", and removes invisible characters.
std::string plain(std::string_view text);

/// Prepares text for a message: truncates it to 200 characters and escapes control characters.
std::string shown(std::string_view text);

/// Describes the first look-alike or invisible character in `text`, or returns "" if there is none.
std::string misleading(std::string_view text);

}  // namespace serving
