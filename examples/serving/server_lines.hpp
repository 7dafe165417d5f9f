#pragma once
// The log of a server. Its node reports every second how far a snapshot is, for the status page;
// the log has a line of that every ten.

#include <algorithm>
#include <vector>

#include <raftkit/policy/observe/log_lines.hpp>

namespace serving {

class server_lines : public raftkit::presets::log_lines {
public:
    using log_lines::on;
    void on(const raftkit::snapshot_progress& now) noexcept {
        if (now.waits) return log_lines::on(now);  // such lines back off by themselves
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
    std::vector<raftkit::snapshot_progress> written_;  // the last line of each that is on its way
};

}  // namespace serving
