#pragma once
// Remembers the peers at whose address a node with a different data directory has answered, and
// reports them as peer_status::directory_changed. Event loop only.

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/status.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class changed_directories {
public:
    /// Records that the transport has rejected the data directory `incarnation` of `peer`. Does
    /// nothing if `incarnation` is 0. That value marks an incoming connection, which need not come
    /// from the peer's address.
    void record(node_id peer, u64 incarnation) noexcept {
        if (incarnation == 0) return;
        forget(peer);
        rejected_.push_back({peer, incarnation});
    }
    void forget(node_id peer) noexcept {
        rejected_.erase_if([peer](const rejection& each) { return each.peer == peer; });
    }

    void describe(const node_state& state, node_status& into) const noexcept {
        if (!state.core) return;
        for (const rejection& each : rejected_) {
            // A rejection no longer applies once the member has been removed and added again.
            const member* const listed = state.core->members().find(each.peer);
            if (listed == nullptr) continue;
            const u64 recorded = state.core->peers().find(each.peer);
            const u64 expected = recorded != 0 ? recorded : listed->incarnation;
            if (expected == 0 || same_directory(expected, each.incarnation)) continue;
            for (u32 i = 0; i < into.peer_count; ++i) {
                if (into.peers[i].id == each.peer) into.peers[i].directory_changed = true;
            }
        }
    }

private:
    struct rejection {
        node_id peer;
        u64 incarnation = 0;
    };
    lean_vector<rejection> rejected_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
