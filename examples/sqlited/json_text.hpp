#pragma once
// Serializes JSON for responses.

#include <string>

#include <nlohmann/json.hpp>

namespace sqlited {

/// Returns `value` as compact JSON. SQLite's text, file names and addresses need not be valid
/// UTF-8, on which a plain `dump()` throws; invalid bytes become U+FFFD instead.
inline std::string json_text(const nlohmann::json& value) {
    return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace sqlited
