#pragma once
// Translates sqlited's results into rqlite's dialect.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace sqlited::rqlite {

/// Describes the request that a reply belongs to.
struct result_options {
    std::vector<std::size_t> group_sizes;  ///< See `batch::group_sizes`.
    bool independent = false;
    bool associative = false;  ///< Whether rows are objects instead of lists.
    bool blob_array = false;   ///< Whether blobs are lists of bytes instead of base64 text.
};

/// Translates `reply`, the compact JSON of sqlited's results or of an error. Returns a JSON object
/// with the field `results`.
std::string translate_reply(std::string_view reply, const result_options& options);

/// Returns the response to a request that failed as a whole. Some clients read only the top-level
/// `error`, and others only `results`, so both contain `message`.
std::string request_error_json(std::string_view message);

}  // namespace sqlited::rqlite
