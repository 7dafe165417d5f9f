#pragma once
// The observer that writes a server's diagnostic log. The node reports snapshot progress every
// second for the status page, but this observer logs the progress only every ten seconds.

#include <algorithm>
#include <vector>

#include <raftkit/policy/observe/log_lines.hpp>

namespace serving {

class server_lines : public raftkit::presets::log_lines {
public:
    using log_lines::on;
    void on(const raftkit::snapshot_progress& now) noexcept {
        // The base class already rate-limits the reports of a snapshot that is waiting to start.
        if (now.waits) return log_lines::on(now);
        const auto same = [&](const raftkit::snapshot_progress& each) {
            return each.use == now.use && each.peer == now.peer;
        };
        const auto last = std::find_if(written_.begin(), written_.end(), same);
        const bool goes_on = last != written_.end() && last->id == now.id && last->took < now.took;
        const bool ended = now.bytes == now.bytes_total;
        if (!ended && now.took - (goes_on ? last->took : raftkit::duration{}) < pause) return;
        std::erase_if(written_, same);
        if (!ended) written_.push_back(now);
        log_lines::on(now);
    }

private:
    static constexpr raftkit::duration pause = raftkit::seconds(10);
    // The last logged progress report of each running snapshot job.
    std::vector<raftkit::snapshot_progress> written_;
};

}  // namespace serving
