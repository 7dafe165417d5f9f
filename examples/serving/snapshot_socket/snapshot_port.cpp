#include "snapshot_port.hpp"

#include <raftkit/base/error_text.hpp>

namespace serving {

namespace {

std::string node_label(raftkit::node_id id) { return "node " + std::to_string(id.value); }

}  // namespace

std::string snapshot_failure_text(const raftkit::error& why) {
    using raftkit::errc;
    switch (why.code) {
        case errc::not_started:
            return "the node is starting: try again when its log says phase=serving";
        case errc::stopped: return "the node is stopping: try again when it has exited";
        case errc::no_space:
            return "there is no space for a snapshot: free some space on the node's disk";
        default: break;
    }
    return "the snapshot failed: " + to_string(why) + " (see the server's log)";
}

std::string stale_snapshot_warning(raftkit::node_id self, raftkit::node_id leader) {
    if (leader && leader != self) {
        return node_label(self) + " is a follower of " + node_label(leader) +
               ", so the most recent acknowledged writes may be missing; export from " +
               node_label(leader) + " to include them";
    }
    return node_label(self) +
           " cannot reach a quorum, so writes that the other nodes have acknowledged in the "
           "meantime are missing";
}

}  // namespace serving
