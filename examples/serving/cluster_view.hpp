#pragma once
// An observer that tracks what this node knows about the other members. Only a leader receives
// messages from all members. A follower knows only whether it is connected to them.

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/concepts/observer.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/status.hpp>

namespace serving {

class cluster_view {
public:
    void on(const raftkit::peer_changed& now) noexcept {
        std::erase(connected_, now.peer);
        if (now.reachable) connected_.push_back(now.peer);
    }
    void on(const raftkit::rejected& now) noexcept {
        const std::string_view why = now.why.where;
        if (why.ends_with("hangs up on large entries")) small_limit_ = now.peer;
        if (!why.starts_with("transport") || !why.ends_with("with another directory")) return;
        lost_data_ = now.peer;
        lost_here_ = why.find("refused") != why.npos;
    }
    void on(const raftkit::role_changed& now) noexcept {
        if (leader_ != now.leader) leader_since_ = raftkit::monotonic_now();
        leader_ = now.leader;
    }

    /// Returns the id of a member, possibly this node, that has restarted without its data. Returns
    /// 0 if there is none. It also returns 0 instead of the same id twice in a row, so that the
    /// caller warns only once.
    raftkit::node_id take_lost_member(raftkit::node_id self) {
        const raftkit::node_id who = lost_here_ ? self : lost_data_;
        lost_data_ = {};
        lost_here_ = false;
        return who == std::exchange(lost_told_, who ? who : lost_told_) ? raftkit::node_id{} : who;
    }
    /// Returns the id of a member that disconnects because this node's entries exceed that member's
    /// size limit. Returns 0 if there is none. It also returns 0 instead of the same id twice in a
    /// row, so that the caller warns only once.
    raftkit::node_id take_small_limit() {
        const raftkit::node_id who = std::exchange(small_limit_, {});
        return who == std::exchange(small_limit_told_, who ? who : small_limit_told_)
                   ? raftkit::node_id{}
                   : who;
    }
    /// Returns whether this node was removed from the cluster. A node that is catching up can
    /// replay old configurations that omit it. A node therefore counts as removed only after its
    /// log has also stopped growing for two election timeouts.
    bool is_removed(const raftkit::configuration* members, const raftkit::node_status& now,
                    raftkit::instant clock) {
        const bool outside = members != nullptr && !members->members.empty() && !members->joint &&
                             members->find(now.self) == nullptr && !now.installing;
        if (!outside || outside_at_ != now.last) outside_since_ = clock;
        outside_at_ = outside ? now.last : raftkit::index_t{};
        return outside && clock - outside_since_ > patience * 2;
    }
    /// Returns the time since the current leader became known, or since the last one was lost.
    raftkit::duration since_leader_changed() const {
        return raftkit::monotonic_now() - leader_since_;
    }
    bool is_silent(raftkit::node_id member, const raftkit::node_status& now) const {
        if (member == now.self || member == now.leader) return false;
        for (raftkit::u32 at = 0; at < now.peer_count; ++at) {
            const auto& peer = now.peers[at];
            // A new leader has not yet received replies from all members. During its first election
            // timeout, it reports only disconnected members as silent.
            if (peer.id == member && since_leader_changed() > patience)
                return !peer.reachable || !peer.active;
        }
        return std::find(connected_.begin(), connected_.end(), member) == connected_.end();
    }

    raftkit::duration patience{};  ///< The maximum election timeout.

private:
    std::vector<raftkit::node_id> connected_;
    raftkit::node_id leader_, lost_data_, lost_told_, small_limit_, small_limit_told_;
    bool lost_here_ = false;
    raftkit::instant leader_since_ = raftkit::monotonic_now(), outside_since_{};
    raftkit::index_t outside_at_;  // the last log index at `outside_since_`
};

}  // namespace serving
