#pragma once
// Answers to requests that the node did not carry out, or of which it does not know that.

#include "session.hpp"

namespace sqlited {

// 307, 413, 503: certainly not done. 504: done or not; ask before you repeat it.
void answer_error(session& to, const request& asked, raftkit::error why);

}  // namespace sqlited
