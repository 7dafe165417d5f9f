#pragma once
// Owns a leader's pending ReadIndex reads and its heartbeat rounds. consensus/read.hpp explains why
// the reads are linearizable.
//
// Invariant: a read is confirmed only by a round that began after the read arrived. The leader
// numbers the rounds itself, so a delayed reply cannot confirm a newer read.

#include <algorithm>

#include <raftkit/base/ring.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

class read_queue {
public:
    struct waiting {
        request_id id;
        index_t at;
        u64 round = 0;  // 0 until the next round begins.
    };

    u64 round() const noexcept { return round_; }
    u64 confirmed() const noexcept { return confirmed_; }
    bool empty() const noexcept { return waiting_.empty(); }
    bool wants_round() const noexcept { return !waiting_.empty() && waiting_.back().round == 0; }

    void add(request_id id, index_t at) noexcept { waiting_.push_back({id, at, 0}); }

    /// Begins a heartbeat round for all reads that have none yet, and returns its number.
    u64 begin_round(instant now) noexcept {
        ++round_;
        for (u64 at = waiting_.end(); at != waiting_.first() && waiting_[at - 1].round == 0; --at) {
            waiting_[at - 1].round = round_;
        }
        sent_at_[round_ % rounds_kept] = now;
        return round_;
    }
    /// Records that a quorum has replied to `round` or to a later one.
    void confirm(u64 round) noexcept {
        if (round > confirmed_ && round <= round_) confirmed_ = round;
    }
    /// Returns when the newest confirmed round began, or `never` if it is not among the last 64.
    instant confirmed_round_start() const noexcept {
        if (confirmed_ == 0 || round_ - confirmed_ >= rounds_kept) return never;
        return sent_at_[confirmed_ % rounds_kept];
    }
    /// Returns when the first round after `answered` began, or `never` if there is none. Only the
    /// last 64 rounds are considered.
    instant unanswered_since(u64 answered) const noexcept {
        const u64 unanswered = std::min(round_ - answered, rounds_kept);
        return unanswered == 0 ? never : sent_at_[(round_ + 1 - unanswered) % rounds_kept];
    }

    /// Removes the oldest read if its round is confirmed. Returns false otherwise.
    bool take_confirmed(waiting& into) noexcept {
        if (waiting_.empty() || waiting_.front().round == 0 ||
            waiting_.front().round > confirmed_) {
            return false;
        }
        into = waiting_.front();
        waiting_.pop_front();
        return true;
    }
    bool take_any(waiting& into) noexcept {
        if (waiting_.empty()) return false;
        into = waiting_.front();
        waiting_.pop_front();
        return true;
    }

private:
    static constexpr u64 rounds_kept = 64;

    ring<waiting> waiting_;
    u64 round_ = 0, confirmed_ = 0;
    instant sent_at_[rounds_kept]{};
};

}  // namespace core

RAFTKIT_NAMESPACE_END
