#pragma once
// An archive in a bucket that is a folder, as `backup` writes one. Each data directory has a past
// there, and each of its snapshots and pieces of log goes by the path of its manifest:
//
//   BUCKET/PREFIX/CLUSTER-GROUP-NODE-DIRECTORY/manifest/ID

#include <optional>
#include <string>
#include <vector>

#include "reader.hpp"

namespace inspect {

struct archived {
    std::string path;
    result<snapshot_reader_t> stored;  // sealed, if it is; an error: it is damaged
};

// What is in or below `place`: a bucket, a prefix, a past, or one manifest. Each past by itself,
// newest first. None: it is nothing of an archive.
std::optional<result<std::vector<archived>>> archived_in(const std::string& place);
bool is_piece_of_log(const snapshot_manifest& of);

}  // namespace inspect
