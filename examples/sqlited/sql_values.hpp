#pragma once
// Converts the parameters of a statement and the cells of a result between JSON and SQLite.

#include <sqlite3.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

namespace sqlited {

/// Selects how parameters are bound and how results are written. The format decides whether a
/// statement fails, so a kind of log entry must always use the same format.
enum class value_format {
    /// The format of 0.2. Only `:name` parameters can be bound by name, infinity is written as
    /// null, and invalid UTF-8 is replaced.
    basic,
    /// Results list the column types. `@name` and `$name` can be bound, and every value can be
    /// represented: {"real": "Infinity"}, {"real": "-Infinity"}, and {"text": hex} for text that
    /// is not valid UTF-8.
    typed
};

/// The error for a parameter that SQLite has no type for.
inline constexpr const char* invalid_value_text =
    "a value must be a number, a string, a boolean, null or {\"blob\": hex}";

/// Returns `bytes` as lowercase hexadecimal digits.
std::string to_hex(std::string_view bytes);
/// Returns the bytes that `hex` spells, or nothing unless it is pairs of hexadecimal digits.
std::optional<std::string> from_hex(std::string_view hex);

/// Binds the values in `item`: a string of SQL, or a list of the SQL followed by positional
/// values or by one object of named values. Returns SQLite's result code. In the typed format, a
/// failure also sets `why` to a message that names the value.
int bind_parameters(sqlite3_stmt* target, const nlohmann::json& item, value_format format,
                    std::string& why);

/// Appends one cell of the current row to `out` as JSON.
void append_value(std::string& out, sqlite3_stmt* row, int column, value_format format);

/// Determines the `types` of a result. A column has its declared type, in lowercase. A column
/// without one has the storage class that all of its non-null values share, or else "".
class column_types {
public:
    explicit column_types(sqlite3_stmt* query) : query_(query) {}

    /// Records the storage classes of the current row.
    void observe_row();
    /// Returns the JSON list of types, or "" if it would be longer than `bytes_max`.
    std::string to_json(std::size_t bytes_max) const;

private:
    sqlite3_stmt* query_;
    std::vector<int> classes_;  // SQLITE_NULL before the first value, and 0 after a mismatch.
};

}  // namespace sqlited
