#pragma once
// Reads the shared log in a host's directory, and reports its corruption.

#include <memory>
#include <string>

#include <raftkit/node/recover_host.hpp>
#include <raftkit/storage/shared/offline.hpp>

#include "words.hpp"

namespace inspect {

namespace recovery = server_tools::recovery;
using recovery::snapshots_of;

using host_log = hosting::offline_log<posix_files>;

/// Reads the host's log and reports its corruption. Returns null if the host would not open.
std::unique_ptr<host_log> read_host_log(const std::string& directory);
/// Returns whether the group has lost entries, and reports them.
bool report_lost_entries(const recovered_log& log);
/// Returns the ids of the members, separated by commas, or "-" if there are none.
std::string member_ids(const configuration& members);

}  // namespace inspect
