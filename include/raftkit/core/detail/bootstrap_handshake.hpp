#pragma once
// Owns the introductions with which a node founds a cluster (rule M2 in node/README.md). An empty
// data directory cannot tell whether it is new, or whether it was wiped after it had voted. The
// node therefore asks the other voters to register its directory. A voter that knows an earlier
// directory rejects the request.
//
// Invariant: unless the first start is trusted, a node becomes a founder only after every other
// voter has registered it. A majority might not include the one voter that knows the earlier
// directory, and a term could then have two leaders.

#include <algorithm>
#include <vector>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/options.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class bootstrap_handshake {
public:
    /// Records that another voter has campaigned, which proves that the cluster is being founded.
    void on_campaign_seen() noexcept { campaign_seen_ = true; }
    /// Returns whether this node, or another voter, was told to found the cluster.
    bool is_requested(const core::options& options) const noexcept {
        return options.founds_cluster || campaign_seen_;
    }

    /// Records that `voter`, whose term is `term`, has durably registered this node's directory.
    /// Returns false if the voter had answered before.
    bool on_registered(node_id voter, term_t term, const configuration& founders) noexcept {
        RAFTKIT_ASSERT(founders.votes(voter));
        highest_term_ = std::max(highest_term_, term);
        if (is_among(voter, registered_by_)) return false;
        registered_by_.push_back(voter);
        return true;
    }
    /// Returns the other voters that have not registered this node's directory yet.
    std::vector<node_id> missing(node_id self, const configuration& founders) const {
        RAFTKIT_ASSERT(founders.votes(self));
        std::vector<node_id> voters;
        for (const member& each : founders.members) {
            if (each.id != self && founders.votes(each.id) && !is_among(each.id, registered_by_))
                voters.push_back(each.id);
        }
        return voters;
    }
    bool may_found(node_id self, const configuration& founders,
                   const core::options& options) const noexcept {
        if (!is_requested(options)) return false;
        return options.first_start_trusted || missing(self, founders).empty();
    }
    /// Returns the highest term in any answer. An earlier directory may have voted in that term.
    term_t highest_term() const noexcept { return highest_term_; }

    // ---- pacing, which also applies to the introductions of a node that is being repaired

    instant next_round_at() const noexcept { return next_round_at_; }
    /// Returns true if introductions are due, and then schedules the next ones.
    bool begin_round(instant now, const core::options& options) noexcept {
        if (now < next_round_at_) return false;
        next_round_at_ = now + options.heartbeat_interval / (quick_rounds_ != 0 ? 4 : 1);
        if (quick_rounds_ != 0) --quick_rounds_;
        return true;
    }
    /// Doubles the pause before the next round, up to one election timeout.
    void back_off(instant now, const core::options& options) noexcept {
        pause_ = std::clamp(pause_ * 2, options.heartbeat_interval, options.election_timeout_min);
        next_round_at_ = now + pause_;
    }
    /// Makes the next round due, and ends any backoff. A few rounds follow at short intervals,
    /// because a peer that has just started drops messages until it has opened its files.
    void on_peer_connected(instant now) noexcept {
        next_round_at_ = now;
        pause_ = {};
        quick_rounds_ = 4;
    }

private:
    lean_vector<node_id> registered_by_;
    term_t highest_term_;
    instant next_round_at_{};
    duration pause_{};
    u8 quick_rounds_ = 0;
    bool campaign_seen_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
