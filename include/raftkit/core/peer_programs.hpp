#pragma once
// What the programs of peers have said of themselves. Volatile: a transport says it again on each
// connection. The host fills it, also before there is a core, and lends it to that.

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/note.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

class peer_programs {
public:
    struct entry {
        node_id peer;
        about program;
        instant since;  // connected to that process; `never`: not now, and the next may be another
    };

    // Anybody who knows the cluster may speak under any id: strangers make room, the oldest first.
    void heard(node_id peer, const about& program, instant now, const configuration* members) {
        const entry* before = find(peer);
        const bool same = before != nullptr && before->program.process == program.process;
        const instant since = same ? earliest(before->since, now) : now;
        if (before != nullptr) known_.erase(before);
        if (known_.size() == known_max) {
            const entry* goes = known_.begin();
            while (members != nullptr && members->find(goes->peer) != nullptr) ++goes;
            known_.erase(goes);
        }
        known_.push_back({peer, program, since});
    }
    void disconnected(node_id peer) noexcept {
        for (entry& each : known_) each.since = each.peer == peer ? never : each.since;
    }

    bool empty() const noexcept { return known_.empty(); }
    // Null: not heard yet.
    const entry* find(node_id peer) const noexcept {
        for (const entry& each : known_) {
            if (each.peer == peer) return &each;
        }
        return nullptr;
    }
    // Null unless it is connected.
    const about* running_at(node_id peer) const noexcept {
        const entry* known = find(peer);
        return known != nullptr && known->since != never ? &known->program : nullptr;
    }
    u8 speaks(node_id peer) const noexcept {
        const entry* known = find(peer);
        return known != nullptr ? known->program.speaks_max : u8{0};
    }

private:
    static constexpr std::size_t known_max = 2 * peers_max;
    detail::lean_vector<entry> known_;
};

}  // namespace core

RAFTKIT_NAMESPACE_END
