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

RAFTKIT_NAMESPACE_BEGIN
namespace remote::monitoring {

class cluster_view {
public:
    void on(const peer_changed& report) noexcept {
        std::erase(connected_, report.peer);
        if (report.reachable) connected_.push_back(report.peer);
    }
    void on(const rejected& report) noexcept {
        const std::string_view why = report.why.where;
        if (why.ends_with("hangs up on large entries")) small_limit_member_ = report.peer;
        if (!why.starts_with("transport") || !why.ends_with("with another directory")) return;
        self_wiped_ = why.find("refused") != why.npos;
        // If the member is still connected, the rejected node only uses the same id.
        if (std::ranges::find(connected_, report.peer) == connected_.end())
            wiped_member_ = report.peer;
    }
    void on(const role_changed& report) noexcept {
        if (leader_ != report.leader) leader_since_ = monotonic_now();
        leader_ = report.leader;
    }

    /// Returns the id of a member, possibly this node, that has restarted without its data. Returns
    /// 0 if there is none. It also returns 0 instead of the same id twice in a row, so that the
    /// caller warns only once.
    node_id take_wiped_member(node_id self) {
        const node_id who = self_wiped_ ? self : wiped_member_;
        wiped_member_ = {};
        self_wiped_ = false;
        return who == std::exchange(wiped_reported_, who ? who : wiped_reported_) ? node_id{} : who;
    }
    /// Returns the id of a member that disconnects because this node's entries exceed that member's
    /// size limit. Returns 0 if there is none. It also returns 0 instead of the same id twice in a
    /// row, so that the caller warns only once.
    node_id take_member_with_small_limit() {
        const node_id who = std::exchange(small_limit_member_, {});
        return who == std::exchange(small_limit_reported_, who ? who : small_limit_reported_)
                   ? node_id{}
                   : who;
    }
    /// Returns whether this node was removed from the cluster. A node that is catching up can
    /// replay old configurations that omit it. A node therefore counts as removed only after its
    /// log has also stopped growing for two election timeouts. A leader that has committed its own
    /// removal does not have to wait.
    bool is_removed(const configuration* members, const node_status& now, instant clock) {
        const bool absent = members != nullptr && !members->members.empty() && !members->joint &&
                            members->find(now.self) == nullptr && !now.installing;
        if (!absent || absent_at_index_ != now.last) absent_since_ = clock;
        absent_at_index_ = absent ? now.last : index_t{};
        if (now.role == role_kind::leader) term_led_ = now.term;
        const bool removed_itself =
            absent && term_led_ && now.last_term == term_led_ && members->index <= now.commit;
        return now.removed || removed_itself ||
               (absent && clock - absent_since_ > election_timeout * 2);
    }
    /// Returns the time since the current leader became known, or since the last one was lost.
    duration since_leader_changed() const { return monotonic_now() - leader_since_; }
    bool is_unresponsive(node_id id, const node_status& now) const {
        if (id == now.self || id == now.leader) return false;
        for (u32 at = 0; at < now.peer_count; ++at) {
            const auto& peer = now.peers[at];
            // A new leader has not yet received replies from all members. During its first election
            // timeout, it reports only disconnected members as silent.
            if (peer.id == id && since_leader_changed() > election_timeout)
                return !peer.reachable || !peer.active;
        }
        return !now.limitations.contains(node_components::limitation::no_peer_state) &&
               std::find(connected_.begin(), connected_.end(), id) == connected_.end();
    }
    /// Returns true if this node cannot tell whether the member `id` is up.
    static bool is_unknown(node_id id, const node_status& now) {
        return now.limitations.contains(node_components::limitation::no_peer_state) &&
               id != now.self && id != now.leader && now.role != role_kind::leader;
    }

    duration election_timeout{};  ///< The maximum election timeout.

private:
    std::vector<node_id> connected_;
    node_id leader_, wiped_member_, wiped_reported_, small_limit_member_, small_limit_reported_;
    bool self_wiped_ = false;
    term_t term_led_;  // the last term in which this node was the leader
    instant leader_since_ = monotonic_now(), absent_since_{};
    index_t absent_at_index_;  // the last log index at `absent_since_`
};

}  // namespace remote::monitoring
RAFTKIT_NAMESPACE_END
