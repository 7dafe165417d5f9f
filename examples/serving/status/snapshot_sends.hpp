#pragma once
// An observer that keeps the latest progress report of each snapshot that this node is sending.

#include <algorithm>
#include <vector>

#include <raftkit/concepts/observer.hpp>

namespace serving {

class snapshot_sends {
public:
    void on(const raftkit::snapshot_progress& event) noexcept {
        if (event.use != raftkit::bulk_use::send) return;
        forget(event.peer);
        latest_.push_back(event);
    }
    void on(const raftkit::snapshot_shipped& event) noexcept { forget(event.to); }
    void on(const raftkit::snapshot_failed& event) noexcept {
        if (event.use == raftkit::bulk_use::send) forget(event.peer);
    }

    /// Returns the latest report for `peer`, or null if there is none yet.
    const raftkit::snapshot_progress* find(raftkit::node_id peer) const {
        const auto at = std::find_if(latest_.begin(), latest_.end(),
                                     [peer](const auto& each) { return each.peer == peer; });
        return at != latest_.end() ? &*at : nullptr;
    }

private:
    void forget(raftkit::node_id peer) {
        std::erase_if(latest_, [peer](const auto& each) { return each.peer == peer; });
    }
    std::vector<raftkit::snapshot_progress> latest_;
};

}  // namespace serving
