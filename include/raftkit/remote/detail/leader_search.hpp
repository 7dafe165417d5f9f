#pragma once
// Finds the leader of one group among a client's servers, and checks that it continues the history
// that the client has used. It knows nothing about calls, does no I/O and reads no clock.
//
//   searching: locate ─▶ redirect, or next server; client::caller paces these ─▶ located ─▶ found
//       ▲                                                                                    │
//       └──────────────────────── temporary failure, or lost connection ─────────────────────┘

#include <algorithm>
#include <cstdio>
#include <optional>
#include <vector>

#include <raftkit/core/detail/history.hpp>
#include <raftkit/remote/detail/server_list.hpp>
#include <raftkit/session/caller.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

template <class Network>
class leader_search {
public:
    /// The search begins at the server with the id `first`.
    leader_search(server_list<Network>& servers, prng& random, u64 first) noexcept
        : servers_(servers), random_(random), target_(first), rotation_(first) {}

    bool has_leader() const noexcept { return has_leader_; }
    bool is_locating() const noexcept { return is_locating_; }
    /// Returns the id of the server in use, which is the leader's if has_leader() is true.
    u64 target() const noexcept { return target_; }
    known_server& server() const { return servers_.at_or_after(target_); }
    /// Returns the id of the server that was last confirmed as the leader, or 0.
    u64 last_leader() const noexcept { return last_leader_; }
    /// Returns the end of a pause, or when to give up on the last `locate`.
    instant resumes_at() const noexcept { return resumes_at_; }
    /// Returns the best explanation for a call that expires before it is sent.
    error obstacle() const noexcept { return obstacle_; }

    /// Sends the next `locate` if it is due, and returns when to call again. It first calls
    /// `before_locate(since)` with the time at which the search began.
    instant advance(u64 group, instant now, const auto& before_locate) {
        if (is_locating_ && now >= resumes_at_) {
            const known_server& slow = server();
            unreachable_ = slow.node;
            const auto& cause =
                servers_.is_resolving(slow) ? remote_errors.slow_lookup : remote_errors.silent;
            retarget(about({errc::timed_out, 0, cause}, slow.address), now);
        }
        if (now < resumes_at_) return resumes_at_;
        searching_since_ = earliest(searching_since_, now);
        before_locate(searching_since_);
        known_server& next = server();
        append(servers_.connect(next).output(), locate{group, unreachable_});
        target_ = next.id;
        is_locating_ = true;
        return resumes_at_ = now + locate_timeout;
    }
    /// Makes the next search ask the current leader again.
    void forget_leader() noexcept { has_leader_ = false; }

    /// Chooses the next server and the pause, after the target has failed with `why`. A step to
    /// another server counts as a redirect, so the pause grows only once per round of all servers.
    void retarget(error why, instant now) {
        record_obstacle(why, now);
        if (!back_off_) {
            std::vector<node_id> ids{{server().id}};
            for (u64 id = 0; (id = servers_.at_or_after(ids.back().value + 1).id) != ids[0].value;)
                ids.push_back({id});
            back_off_.emplace(std::move(ids), never, true, random_.next());
        }
        u64 in_turn = 0;  // The next server of the rotation, if there is no hint.
        if (why.code != errc::busy || !server().is_ready) {
            const known_server* next =
                servers_.redirect_target(server(), {why.code == errc::not_leader ? why.detail : 0});
            if (next == nullptr) {
                next = &servers_.at_or_after(rotation_ + 1);
                if (next->id == target_) next = &servers_.at_or_after(next->id + 1);
                in_turn = next->id;
            }
            why.code = errc::not_leader;
            why.detail = next->id;
        }
        const client::next step = back_off_->answered(why, now);
        target_ = step.member.value;
        // A round may end before a server's turn. That server keeps its turn, or else the
        // redirects of another cluster could make every round skip it.
        if (in_turn != 0 && target_ == in_turn) rotation_ = in_turn;
        resumes_at_ = step.at;
        has_leader_ = is_locating_ = false;
    }
    /// A busy leader is still the leader, so the client sends to it again without a search. The
    /// rejections of one burst share a pause.
    void pause(error why, instant now) {
        record_obstacle(why, now);
        if (now < resumes_at_) return;
        retarget(why, now);
        has_leader_ = target_ == last_leader_;
    }
    /// Resumes the search if the connection to the target has closed.
    void on_closed(const known_server& closed, error why, instant now) {
        if (target_ != closed.id || !(has_leader_ || is_locating_)) return;
        // If only the connection was lost, the same server is still the leader.
        if (std::exchange(has_leader_, false) && why.code == errc::io && !back_off_)
            return record_obstacle(why, now);
        if (closed.node) unreachable_ = closed.node;
        retarget(why, now);
    }
    /// Records that the leader has answered a call.
    void on_success(bool clears_obstacle) noexcept {
        back_off_.reset();
        if (clears_obstacle) obstacle_ = {};
    }

    /// Returns an error unless `leader` continues the history that the client has used. The history
    /// may change if its id is provisional, or if `follows_new` is set.
    error check_history(known_server& source, const located& leader, bool follows_new) const {
        const error other_cluster{errc::foreign, 0, remote_errors.other_cluster};
        if (cluster_ == 0)
            return source.is_foreign ? about(other_cluster, source.address) : error{};
        if (leader.cluster == cluster_) {
            const bool may_change = follows_new || (history_ & final_history_bit) == 0;
            if (leader.history == history_ ||
                (may_change && std::ranges::count(former_histories_, leader.history) == 0))
                return {};
            // The recovery of one group changes the cluster id, and leaves the other groups valid.
            source.is_foreign = true;
        }
        char ids[80];
        (void)std::snprintf(ids, sizeof ids, ", with the history %012llx instead of %012llx,",
                            static_cast<unsigned long long>(leader.history),
                            static_cast<unsigned long long>(history_));
        return about(other_cluster, source.address + ids);
    }
    /// Accepts `source` as the leader, after check_history(). Returns true if the history is new.
    bool confirm(const known_server& source, const located& leader) {
        servers_.confirm(source);
        target_ = last_leader_ = source.id;
        has_leader_ = true;
        is_locating_ = false;
        resumes_at_ = {};
        searching_since_ = never;
        unreachable_ = {};
        if (obstacle_.code != errc::busy || is_caused_by(obstacle_, remote_errors.too_many_clients))
            obstacle_ = {};
        cluster_ = leader.cluster;
        if (leader.history == 0 || leader.history == history_) return false;
        if (history_ != 0) former_histories_.push_back(history_);
        history_ = leader.history;
        return true;
    }

private:
    static constexpr duration locate_timeout = locate_hold_max + milliseconds(300);

    // For a few seconds, a refusal outranks a member's answer, which outranks an absent server.
    void record_obstacle(error why, instant now) {
        const auto rank = [](error each) {
            if (is_refusal(each) || is_caused_by(each, remote_errors.too_many_clients)) return 3;
            if (each.code == errc::not_member) return 1;
            return each.code == errc::not_leader || each.code == errc::busy ? 2 : 0;
        };
        if (outcome_of(why.code) != outcome::not_done) return;
        if (rank(why) < rank(obstacle_) && now < obstacle_at_ + seconds(3)) return;
        if (why.code == errc::not_leader && why.detail != 0)
            why = {errc::not_leader, 0, remote_errors.leader_unreachable, why.detail};
        obstacle_ = why;
        obstacle_at_ = now;
    }

    server_list<Network>& servers_;
    prng& random_;
    u64 target_, last_leader_ = 0;
    u64 rotation_;  // The last server that was tried without a hint.
    bool has_leader_ = false, is_locating_ = false;
    instant resumes_at_{}, searching_since_ = never;
    std::optional<client::caller> back_off_;
    node_id unreachable_;
    error obstacle_;
    instant obstacle_at_{};

    u64 cluster_ = 0, history_ = 0;
    // The original of a restored cluster may still run, and the search must not return to it.
    std::vector<u64> former_histories_;
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
