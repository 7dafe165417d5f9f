#pragma once
// Remembers what a node has rejected for lack of space, and decides from that whether it may lead.
//
// Invariant: a node that has stepped down for space claims no fitness until the rejected command
// would fit. Each parameter `fits` is a function that returns whether the log has space for a
// number of bytes. Event loop only.

#include <algorithm>

#include <raftkit/core/progress.hpp>
#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class space_rejections {
public:
    /// Borrows the node's options and its current time.
    space_rejections(const node_options& options, const instant& now) noexcept
        : options_(options), now_(now) {}

    /// Records that this leader has failed a proposal of `bytes`.
    void on_proposal_rejected(u64 bytes) noexcept {
        RAFTKIT_ASSERT(bytes != 0);
        if (smallest_rejected_ == 0) recheck_at_ = now_ + seconds(1);
        smallest_rejected_ = smallest_rejected_ == 0 ? bytes : std::min(smallest_rejected_, bytes);
        if (bytes <= options_.command_bytes_max) rejected_at_ = now_;
    }
    /// Records that this follower has dropped the entries of an AppendEntries.
    void on_entries_dropped() noexcept {
        drops_until_ = now_ + options_.heartbeat_interval;
        rejected_at_ = now_;
    }
    void forget_rejections() noexcept {
        smallest_rejected_ = 0;
        rejected_at_ = core::long_ago;
    }
    /// Returns the size of the smallest proposal that has failed for lack of space, or 0.
    u64 missing_bytes() const noexcept { return smallest_rejected_; }
    /// Returns true if this follower has dropped entries in the last heartbeat interval.
    bool drops_entries() const noexcept { return now_ < drops_until_; }
    bool has_rejected_within(duration time) const noexcept { return now_ < rejected_at_ + time; }
    bool has_just_rejected() const noexcept { return has_rejected_within(seconds(1)); }

    // ---- May the node lead? ----

    /// Returns true if this leader has had no space for its smallest rejected proposal for a
    /// second. It calls `fits` at most once per heartbeat interval.
    bool must_step_down(auto fits) noexcept {
        if (smallest_rejected_ == 0 || now_ < recheck_at_) return blocks_leader_;
        recheck_at_ = now_ + options_.heartbeat_interval;
        blocks_leader_ = !fits(smallest_rejected_);
        if (blocks_leader_) return true;
        forget_rejections();
        transfer_pause_ = {};
        return false;
    }
    /// Returns true if leadership may move to a voter whose log may be full too. That must be rare,
    /// because each election uses up some of the space that the logs reserve for votes.
    bool may_risk_transfer() const noexcept { return now_ >= transferred_at_ + transfer_pause_; }
    /// Records a transfer of leadership for lack of space.
    void on_transfer() noexcept {
        if (!may_risk_transfer()) return;
        transferred_at_ = now_;
        transfer_pause_ = std::clamp(transfer_pause_ * 2, minutes(10), minutes(24 * 60));
    }
    void on_role_change(bool stepped_down_for_space) noexcept {
        if (stepped_down_for_space) {
            const u64 command = std::min<u64>(smallest_rejected_, options_.command_bytes_max);
            needed_to_lead_ = std::max<u64>(command, options_.message_bytes_max);
            may_lead_ = false;
            next_lead_check_ = now_ + options_.election_timeout_min;
        }
        forget_rejections();
        blocks_leader_ = false;
    }
    /// Returns false from stepping down for lack of space until the rejected command would fit.
    bool may_lead(auto fits) noexcept {
        if (needed_to_lead_ == 0 || now_ < next_lead_check_) return may_lead_;
        next_lead_check_ = now_ + options_.election_timeout_min;
        may_lead_ = fits(needed_to_lead_);
        // Space that returns only briefly must not allow another risky transfer.
        if (!may_lead_ || now_ < transferred_at_ + minutes(1)) return may_lead_;
        needed_to_lead_ = 0;
        transfer_pause_ = {};
        return true;
    }

protected:
    const node_options& options_;
    const instant& now_;

private:
    u64 smallest_rejected_ = 0;  // A leader stays as long as a proposal of this size fits.
    instant rejected_at_ = core::long_ago, drops_until_;
    bool blocks_leader_ = false, may_lead_ = true;
    u64 needed_to_lead_ = 0;
    instant recheck_at_, next_lead_check_, transferred_at_;
    duration transfer_pause_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
