#pragma once
// Handles text that people type and paste. Word processors, web pages and spreadsheets insert
// invisible or look-alike characters: no-break spaces, typographic quotes and dashes, and byte
// order marks.

#include <string>
#include <string_view>
#include <vector>

#include <raftkit/core/types.hpp>

namespace serving {

enum class character_kind : raftkit::u8 {
    other,
    blank,
    invisible,
    double_quote,
    single_quote,
    dash,
    not_utf8
};

struct character {
    std::string_view bytes;  ///< A view into the original text.
    character_kind kind;

    bool is_quote() const {
        return kind == character_kind::double_quote || kind == character_kind::single_quote;
    }
    bool is_space() const {
        return kind == character_kind::blank || kind == character_kind::invisible;
    }
};

std::vector<character> split_characters(std::string_view text);

/// Replaces each dash by "-" and each no-break space by " ", and removes invisible characters.
std::string normalize_punctuation(std::string_view text);

/// Prepares text for a message: truncates it to 200 characters and escapes control characters.
std::string escape_for_message(std::string_view text);

/// Describes the first look-alike or invisible character in `text`, or returns "" if there is none.
std::string describe_lookalike(std::string_view text);

}  // namespace serving
