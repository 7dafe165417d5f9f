#pragma once
// What a node says of itself in text: INFO and the RAFT container.

#include <string>
#include <vector>

#include "commands.hpp"

namespace kvd {

class server;
class session;

// All sections, or those named; `# Raft` is the last.
std::string info_text(session& by, words sections);
std::string raft_section(session& by);
/// Returns the reply to RAFT STATUS with --groups: a summary, and one line for each group.
std::string groups_section(session& by);
std::vector<std::string> member_lines(session& by);  // "id role peer client", and "silent"

}  // namespace kvd
