#pragma once
// Serializes JSON for responses.

#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

namespace sqlited {

/// Returns `value` as compact JSON. SQLite's text, file names and addresses need not be valid
/// UTF-8, on which a plain `dump()` throws; invalid bytes become U+FFFD instead.
inline std::string json_text(const nlohmann::json& value) {
    return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

/// Returns whether `text` is valid UTF-8, so that `json_text` represents it exactly.
inline bool is_valid_utf8(std::string_view text) {
    // Replacing and dropping invalid bytes give the same result only if there are none.
    const nlohmann::json value(text);
    return json_text(value) == value.dump(-1, ' ', false, nlohmann::json::error_handler_t::ignore);
}

}  // namespace sqlited
