#pragma once
// Translates the body of a request in rqlite's dialect into sqlited's list of statements.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace sqlited::rqlite {

/// A request whose statements are in sqlited's own format (statements.hpp).
struct batch {
    std::string error;  ///< Why the request is malformed. If it is set, ignore the other fields.
    std::string statements;
    /// For each of the client's statements, the number of statements that it was split into.
    std::vector<std::size_t> group_sizes;
    /// Whether each statement succeeds or fails by itself.
    bool independent = false;
    /// Whether all statements appear to be queries. This only selects the connection: a write that
    /// is mistaken for a query fails on the read-only connection.
    bool read_only = true;
    /// Whether the statements come from a dump that switches foreign keys off.
    bool without_foreign_keys = false;
};

/// Returns whether `body` starts like SQL rather than like JSON or a database file.
bool is_plain_sql(std::string_view body);

/// Translates `body`, which is a JSON list or plain SQL. `transaction` is the URL parameter.
batch translate_request(std::string body, bool transaction);

/// Translates the SQL script of a /db/load request into one transaction.
batch translate_script(std::string_view script);

}  // namespace sqlited::rqlite
