#pragma once
// Reads an archive that `backup` has written to a folder. The archive has one backup history per
// data directory. Each snapshot and each chunk of the log is identified by the path of its
// manifest:
//
//   BUCKET/PREFIX/CLUSTER-GROUP-NODE-DIRECTORY/manifest/ID

#include <optional>
#include <string>
#include <vector>

#include "reader.hpp"

namespace inspect {

struct archived_snapshot {
    std::string path;
    /// The reader of the stored data, which it does not decrypt. Holds an error if the snapshot is
    /// corrupt.
    result<snapshot_reader_t> stored;
};

/// Lists the snapshots and log chunks in or below `location`, which may be a bucket, a prefix, a
/// backup history or a manifest. The result is grouped by history, newest first. Returns nothing if
/// `location` is not part of an archive.
std::optional<result<std::vector<archived_snapshot>>> list_archive(const std::string& location);
bool is_log_chunk(const snapshot_manifest& manifest);

}  // namespace inspect
