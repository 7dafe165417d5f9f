#pragma once
// Splits SQL into tokens, so that a statement can be inspected without a database schema. Comments,
// quoted text and parameters have the same boundaries as in SQLite. Operators and numbers may be
// split further than SQLite splits them.

#include <string_view>

namespace sqlited {

/// Iterates over the tokens of `sql`, which must outlive this object and contain no NUL byte.
class sql_tokens {
public:
    explicit sql_tokens(std::string_view sql) noexcept : rest_(sql) {}

    /// Returns the next token that is neither whitespace nor a comment, as a view into the SQL.
    /// Returns an empty view at the end.
    std::string_view next() noexcept;

private:
    std::string_view rest_;
};

/// Returns whether `token` spells `name`, ignoring ASCII case and SQL's four kinds of quotes.
bool token_equals(std::string_view token, std::string_view name) noexcept;

}  // namespace sqlited
