#include "host_log.hpp"

#include <cstdio>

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

bool report_lost_entries(const recovered_log& log) {
    if (!log.found) return false;
    const std::string lost =
        "group " + std::to_string(log.self.group) + " has lost entries from index " +
        std::to_string(log.found->first.value) + " to " + std::to_string(log.found->last.value);
    complain_in_words(log.found->file, lost);
    return true;
}

std::string member_ids(const configuration& members) {
    std::string ids;
    for (const member& each : members.members)
        ids += (ids.empty() ? "" : ",") + std::to_string(each.id.value);
    return ids.empty() ? "-" : ids;
}

}  // namespace inspect
