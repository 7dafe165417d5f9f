#pragma once
// Finds the usable data of a group in the directory of a stopped host, for recovery.

#include <algorithm>
#include <functional>

#include "host_log.hpp"
#include "log_state.hpp"

namespace inspect {

struct survivor {
    std::string directory;
    posix_files::handle lock;
    std::unique_ptr<host_log> log;
};

// The data that one survivor has for one group.
struct group_data {
    const survivor* source = nullptr;
    recovered_log log;
    path_list snapshot;  // The links of the snapshot's chain, starting with the full one.
    snapshot_meta snapshot_info;
    bool replaces_log = false;  // The log ends before the snapshot, whose install was interrupted.
    configuration members;
    // An encrypted snapshot may be a delta, so the older snapshots are kept too, oldest first.
    path_list possible_bases{};

    log_base base() const {
        return replaces_log ? log_base{snapshot_info.id.at, snapshot_info.members} : log.base;
    }
    log_id last() const { return replaces_log ? snapshot_info.id.at : log.last; }
    index_t committed() const {
        const index_t known =
            std::max({log.hard.commit_hint, log.base.at.index, snapshot_info.id.at.index});
        return std::min(known, last().index);
    }
};

/// Locks the directory of a stopped host, and reads its log.
result<survivor> open_survivor(const std::string& directory);
/// Returns nothing, and reports the reason, if `host` has no usable state of the stored `group`.
std::optional<group_data> examine_group(const survivor& host, u64 group, const request& req);
/// Copies the snapshots of `data` to the replica `group` in the host's `directory`.
error write_snapshots(const identity& group, const group_data& data, const std::string& directory,
                      const std::function<bool(u64, u64)>& on_progress);

}  // namespace inspect
