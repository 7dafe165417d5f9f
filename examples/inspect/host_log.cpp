#include "host_log.hpp"

#include <cstdio>

#include <raftkit/snapshot/store/file.hpp>

#include "log_state.hpp"

namespace inspect {

std::unique_ptr<host_log> read_host_log(const std::string& directory) {
    // A running host changes its files during the scan, which can look like corruption. A problem
    // is therefore reported only if three scans in a row fail.
    for (int scans = 1;; ++scans) {
        auto log = std::make_unique<host_log>(posix_files(), directory);
        const error why = log->read().why();
        if (!why && !log->found()) return log;
        if (scans < 3) continue;
        if (const auto& found = log->found()) complain(found->file, found->offset, found->where);
        if (!why) {
            std::printf(
                "    every term and vote is intact, and the host salvages the log when it "
                "starts\n");
            return log;
        }
        if (log->found()) {
            std::printf("    %s\n", to_string(why).c_str());
        } else if (why.code == errc::corrupt) {
            complain_in_words(log->directory(), to_string(why));
        } else {
            complain(log->directory(), why);
        }
        return nullptr;
    }
}

std::string snapshots_of(const std::string& directory, const identity& replica) {
    return directory + "/snap/" + hosting::snapshot_directory_name(replica);
}

bool report_lost_entries(const recovered_log& log) {
    if (!log.found) return false;
    const std::string lost =
        "group " + std::to_string(log.self.group) + " has lost entries from index " +
        std::to_string(log.found->first.value) + " to " + std::to_string(log.found->last.value);
    complain_in_words(log.found->file, lost);
    return true;
}

std::optional<recovered_log> usable_log_of(const host_log& host, const std::string& directory,
                                           u64 group) {
    std::optional<recovered_log> log = host.log_of(group);
    if (!report_lost_entries(*log)) return log;
    posix_files files;
    const auto newest = find_newest_snapshot(files, snapshots_of(directory, log->self));
    const log_base snapshot = newest ? log_base{newest->id.at, newest->members} : log_base{};
    if (newest && !newest->installing) log = host.log_after(group, snapshot);
    if (log->found) log = host.repaired_log_of(group, newest ? &snapshot : nullptr);
    if (log->found) log.reset();
    return log;
}

std::string member_ids(const configuration& members) {
    std::string ids;
    for (const member& each : members.members)
        ids += (ids.empty() ? "" : ",") + std::to_string(each.id.value);
    return ids.empty() ? "-" : ids;
}

}  // namespace inspect
