#pragma once
// Responses to requests that failed or whose outcome is unknown.

#include "session.hpp"

namespace sqlited {

/// Sends the response for `why`. Status 307, 413 or 503 means that the request was not executed.
/// 504 means that it may have been, so the client must check before it retries.
void answer_error(session& to, const request& asked, raftkit::error why);

/// Responds with 503 and Retry-After, for a request that was rejected because it would be late.
void answer_overloaded(session& to);

/// Responds that the request may have been executed, or was executed but has no results. The status
/// is 504, except for SQL in rqlite's dialect, whose clients would repeat the write after a 504.
void answer_without_results(session& to, const request& asked, const std::string& message);

}  // namespace sqlited
