#pragma once
// An observer that keeps the latest progress report of each snapshot that this node is sending.

#include <algorithm>
#include <vector>

#include <raftkit/concepts/observer.hpp>

namespace serving {

class snapshot_sends {
public:
    void on(const raftkit::snapshot_progress& now) noexcept {
        if (now.use != raftkit::bulk_use::send) return;
        forget(now.peer);
        all_.push_back(now);
    }
    void on(const raftkit::snapshot_shipped& now) noexcept { forget(now.to); }
    void on(const raftkit::snapshot_failed& now) noexcept {
        if (now.use == raftkit::bulk_use::send) forget(now.peer);
    }

    /// Returns the latest report for `peer`, or null if there is none yet.
    const raftkit::snapshot_progress* find(raftkit::node_id peer) const {
        const auto at = std::find_if(all_.begin(), all_.end(),
                                     [peer](const auto& each) { return each.peer == peer; });
        return at != all_.end() ? &*at : nullptr;
    }

private:
    void forget(raftkit::node_id peer) {
        std::erase_if(all_, [peer](const auto& each) { return each.peer == peer; });
    }
    std::vector<raftkit::snapshot_progress> all_;
};

}  // namespace serving
