#pragma once
// Handles request bodies that people have saved or pasted. Unambiguous mistakes in the JSON around
// the SQL are corrected. The SQL itself is never changed, but an error about the SQL names any
// look-alike character in it: a Unicode character that resembles an ASCII one.

#include <string>
#include <string_view>

namespace sqlited {

/// Normalizes `body` to a JSON list of statements, and returns "" on success. On failure, returns
/// an error message and leaves `body` unchanged.
std::string normalize_statements(std::string& body);

/// Turns the SQL in `text` into a JSON list of one statement, and returns "" on success. On
/// failure, returns an error message and leaves `text` unchanged.
std::string wrap_plain_sql(std::string& text);

/// Returns `answer`. If it reports an error that was caused by Unicode characters that only look
/// like ASCII ones, an explanation is added.
std::string explain_lookalikes(std::string answer);

/// Returns why `body` cannot be the start of an SQLite database, or "" if it may be.
std::string check_database_header(std::string_view body);

}  // namespace sqlited
