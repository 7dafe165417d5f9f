#pragma once
// An observer that keeps the latest progress report of each snapshot that this node is sending.

#include <algorithm>
#include <vector>

#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::monitoring {

class snapshot_sends {
public:
    void on(const snapshot_progress& report) noexcept {
        if (report.use != bulk_use::send) return;
        forget(report.peer);
        latest_.push_back(report);
    }
    void on(const snapshot_shipped& report) noexcept { forget(report.to); }
    void on(const snapshot_failed& report) noexcept {
        if (report.use == bulk_use::send) forget(report.peer);
    }

    bool empty() const noexcept { return latest_.empty(); }
    /// Returns the latest report for `peer`, or null if there is none yet.
    const snapshot_progress* find(node_id peer) const {
        const auto at = std::find_if(latest_.begin(), latest_.end(),
                                     [peer](const auto& each) { return each.peer == peer; });
        return at != latest_.end() ? &*at : nullptr;
    }

private:
    void forget(node_id peer) {
        std::erase_if(latest_, [peer](const auto& each) { return each.peer == peer; });
    }
    std::vector<snapshot_progress> latest_;
};

}  // namespace remote::monitoring
RAFTKIT_NAMESPACE_END
