#pragma once
// Validates the names of the URL parameters of the /db endpoints. If an unknown parameter were
// ignored, a misspelled `level` would silently weaken a read.

#include <string>
#include <string_view>

namespace sqlited {

/// The dialect of the HTTP API, which `--api` selects.
enum class api_dialect { native, rqlite };

/// Returns whether the query string of `target` contains `name`, with or without a value.
bool has_parameter(std::string_view target, std::string_view name);

/// Returns why the parameters in `target` are rejected, or "". Paths outside /db accept any
/// parameter, because probes and browsers add their own.
std::string check_url_parameters(std::string_view target, api_dialect dialect);

}  // namespace sqlited
