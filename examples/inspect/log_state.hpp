#pragma once
// What a node would start with, as its data directory says. The judgement is that of a start: the
// same functions, without its lock and its changes.

#include <optional>
#include <string>
#include <vector>

#include <raftkit/core/recovered.hpp>
#include <raftkit/port/damage.hpp>
#include <raftkit/storage/wal/segment.hpp>

#include "commands.hpp"

namespace inspect {

using places = std::vector<std::string>;

struct log_state {
    std::optional<damage> refused;  // for what no node would start with it
    identity owner;
    bool joined = false;  // it has met all members of its first start
    core::recovered log;
    std::vector<u64> stale;     // segments that nothing is read from
    std::string contradicts{};  // the snapshot that does not fit the log, if that is the damage
};

// `names`: of the files there.
result<log_state> look_at_log(posix_files& files, const std::string& directory,
                              const places& names);
// Says why a start would be refused, or what it needs of a durable machine. False: it is refused.
bool report_start(const log_state& seen, const request& asked);
// Of a segment; none if it is not valid.
std::optional<wal_disk::segment_header> head_of(posix_files& files, const std::string& segment);
// Newest first; none if there is no such directory.
places snapshots_of(posix_files& files, const std::string& place);

}  // namespace inspect
