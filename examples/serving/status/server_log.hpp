#pragma once
// The observer that writes a server's diagnostic log. The node reports snapshot progress every
// second for the status page, but this observer logs the progress only every ten seconds.

#include <algorithm>
#include <vector>

#include <raftkit/policy/observe/log_lines.hpp>

namespace serving {

class server_log : public raftkit::presets::log_lines {
public:
    using log_lines::on;
    void on(const raftkit::snapshot_progress& event) noexcept {
        // The base class already rate-limits the reports of a snapshot that is waiting to start.
        if (event.waits) return log_lines::on(event);
        const auto same = [&](const raftkit::snapshot_progress& each) {
            return each.use == event.use && each.peer == event.peer;
        };
        const auto last = std::find_if(last_logged_.begin(), last_logged_.end(), same);
        const bool continues =
            last != last_logged_.end() && last->id == event.id && last->took < event.took;
        const bool complete = event.bytes == event.bytes_total;
        if (!complete && event.took - (continues ? last->took : raftkit::duration{}) < log_interval)
            return;
        std::erase_if(last_logged_, same);
        if (!complete) last_logged_.push_back(event);
        log_lines::on(event);
    }

private:
    static constexpr raftkit::duration log_interval = raftkit::seconds(10);
    // The last logged progress report of each running snapshot job.
    std::vector<raftkit::snapshot_progress> last_logged_;
};

}  // namespace serving
