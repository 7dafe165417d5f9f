#pragma once
// Handles request bodies that people have saved or pasted. Unambiguous mistakes in the JSON around
// the SQL are corrected. The SQL itself is never changed, but an error names any look-alike
// character in it.

#include <string>
#include <string_view>

namespace sqlited {

/// Normalizes `body` to a JSON list of statements and returns "". Otherwise returns an error
/// message and leaves `body` unchanged.
std::string take_statements(std::string& body);

/// Returns `answer`, with an explanation added if it is an error caused by look-alike characters.
std::string with_cause(std::string answer);

/// Returns why `body` cannot be the start of an SQLite database, or "" if it may be.
std::string why_no_database(std::string_view body);

}  // namespace sqlited
