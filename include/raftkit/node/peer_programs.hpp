#pragma once
// What the programs of peers have said of themselves. Volatile: the transport says it again when a
// peer is another process. Raft context only.

#include <raftkit/base/lean_vector.hpp>
#include <raftkit/core/note.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class peer_programs {
public:
    // Anybody who knows the cluster may speak under any id: strangers make room, the oldest first.
    void heard(node_id peer, const core::about& program, const configuration* members) {
        known_.erase_if([&](const entry& each) { return each.peer == peer; });
        if (known_.size() == known_max) {
            const entry* goes = known_.begin();
            while (members != nullptr && members->find(goes->peer) != nullptr) ++goes;
            known_.erase(goes);
        }
        known_.push_back({peer, program});
    }
    // Null: not heard yet.
    const core::about* of(node_id peer) const noexcept {
        for (const entry& each : known_) {
            if (each.peer == peer) return &each.program;
        }
        return nullptr;
    }
    u8 speaks(node_id peer) const noexcept {
        const core::about* program = of(peer);
        return program != nullptr ? program->speaks_max : u8{0};
    }

private:
    static constexpr std::size_t known_max = 2 * peers_max;
    struct entry {
        node_id peer;
        core::about program;
    };
    lean_vector<entry> known_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
