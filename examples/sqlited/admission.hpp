#pragma once
// Rejects or normalizes statements before they enter the log or run as a query.
//
// A stored entry must always execute as it did when it was written, and members of different
// releases must execute a new entry alike. New rules for statements therefore belong here, never in
// `database::apply`. The rules read only the SQL text, because the schema may change between this
// check and the execution.

#include <string>

namespace sqlited {

/// Distinguishes statements that will enter the log from those that run on a read-only connection.
enum class statement_use { write, query };

/// Normalizes the JSON list of statements in `body` and returns an empty string, or returns the
/// JSON error that rejects the request. Requires that `check_statements(body)` found nothing.
std::string admit_statements(std::string& body, statement_use use);

}  // namespace sqlited
