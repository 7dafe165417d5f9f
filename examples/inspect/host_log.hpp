#pragma once
// Reads the shared log in a host's directory, and reports its corruption.

#include <memory>
#include <optional>
#include <string>

#include <raftkit/storage/shared/offline.hpp>

#include "words.hpp"

namespace inspect {

using host_log = hosting::offline_log<posix_files>;

/// Reads the host's log and reports its corruption. Returns null if the host would not open.
std::unique_ptr<host_log> read_host_log(const std::string& directory);
/// Returns the directory of the snapshots of `replica`, in the host's `directory`.
std::string snapshots_of(const std::string& directory, const identity& replica);
/// Returns whether the group has lost entries, and reports them.
bool report_lost_entries(const recovered_log& log);
/// Returns the log of `group`, which must be stored. If the group has lost entries, reports them
/// and returns the log after a snapshot that covers them, or else the shortened log that a repair
/// would leave. Returns nothing if no usable log remains.
std::optional<recovered_log> usable_log_of(const host_log& host, const std::string& directory,
                                           u64 group);
/// Returns the ids of the members, separated by commas, or "-" if there are none.
std::string member_ids(const configuration& members);

}  // namespace inspect
