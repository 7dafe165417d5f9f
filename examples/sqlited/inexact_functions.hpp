#pragma once
// Detects SQL functions whose results can differ between nodes. For example, the last bit of exp()
// depends on the C library and the processor. A log entry that calls one is always executed, but an
// operator can have such statements rejected before they enter the log.

#include <string>
#include <string_view>

#include "connection.hpp"

namespace sqlited {

struct sql_function {
    const char* name;
    int arguments;
};
/// SQLite's mathematical functions whose results are approximations. The list omits those that IEEE
/// 754 makes reproducible: sqrt(), mod(), ceil(), floor(), trunc(), pi(), degrees() and radians().
inline constexpr sql_function approximate_functions[] = {
    {"acos", 1}, {"acosh", 1}, {"asin", 1},  {"asinh", 1}, {"atan", 1}, {"atan2", 2}, {"atanh", 1},
    {"cos", 1},  {"cosh", 1},  {"exp", 1},   {"ln", 1},    {"log", 1},  {"log", 2},   {"log10", 1},
    {"log2", 1}, {"pow", 2},   {"power", 2}, {"sin", 1},   {"sinh", 1}, {"tan", 1},   {"tanh", 1}};

/// Returns the JSON error for statements that call an inexact function, or "" if none does. Calls
/// through the schema count too: defaults, checks, generated columns, indexes, views and triggers.
/// Reads only the schema of `state`. Requires that check_statements() found nothing.
raftkit::result<std::string> check_inexact_calls(const connection& state, std::string_view json);

}  // namespace sqlited
