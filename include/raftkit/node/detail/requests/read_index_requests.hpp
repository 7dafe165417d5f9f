#pragma once
// Tracks the ReadIndex requests that this node sends for read_anywhere(), and the reads that wait
// for them.
//
//   read ─▶ a reply within its staleness bound has been applied ─▶ served
//     └─▶ collected ─▶ request n ─▶ reply to n or to a later request ─▶ served at the read index
//                          └─ timeout or new leader: send the next request
//
// Two requests may be in flight at any time. On a long round trip, further requests are spread over
// that round trip, so that a new read does not have to wait for the reply to an earlier request.
//
// Invariants: a request covers every read collected before it was sent, so a reply also covers the
// reads of all earlier requests, whichever leader sends it. The staleness of a reply is measured on
// this node's clock from the time its request was sent, so the clocks of different nodes are never
// compared. Event loop only.

#include <algorithm>
#include <optional>
#include <utility>

#include <raftkit/base/assert.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/detail/window_pacing.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Unlinks each operation of a list, and passes it to `take`.
template <class Take>
void unlink_each(operation& chain, Take&& take) {
    for (operation* rest = &chain; rest != nullptr;) {
        operation& next = *rest;
        rest = std::exchange(next.next, nullptr);
        take(next);
    }
}

class read_index_requests {
public:
    /// Sets the number of the first request. The caller chooses it at random, so that a reply meant
    /// for an earlier run of this node cannot match a request.
    void set_first_number(u64 first) noexcept { next_number_ = first; }
    bool idle() const noexcept {
        return bounded_reads_ == nullptr && collected_reads_ == nullptr && open_.empty();
    }
    bool has_bounded() const noexcept { return bounded_reads_ != nullptr; }

    void collect(any_member::read& asked) noexcept {
        asked.staleness = {};
        push(asked.staleness_max.ns > 0 ? bounded_reads_ : collected_reads_, asked);
        deadline_ = earliest(deadline_, asked.deadline);
    }
    /// Calls `serve(reads, index)` for the reads that accept stale data, if an earlier ReadIndex
    /// reply is recent enough for them. The other reads wait for the next request. `now` is `never`
    /// if the current time is unknown.
    template <class Serve>
    void serve_bounded(instant now, index_t applied, Serve&& serve);
    /// Discards all timing information, because the clock stopped while the host was suspended.
    void forget_freshness() noexcept {
        replies_.clear();
        for (request& each : open_) each.sent_at_valid = false;
        last_sent_at_ = long_ago;
    }

    /// Returns the number of a request to send to `leader` now, if one is needed. A request counts
    /// as lost after `timeout` without a reply.
    std::optional<u64> next(node_id leader, instant now, duration timeout);
    /// Marks the requests to `peer` as lost, because its connection has been re-established.
    void mark_lost(node_id peer) noexcept {
        for (request& each : open_) each.lost_at = each.to == peer ? long_ago : each.lost_at;
    }
    bool has_lost(instant now) const noexcept {
        return some_of(open_, [now](const request& each) { return each.lost_at <= now; });
    }
    bool is_open(u64 number, node_id to) const noexcept {
        return some_of(open_,
                       [&](const request& each) { return each.number == number && each.to == to; });
    }
    /// Closes the request `number` and all earlier ones, and calls `take(reads)` for the reads that
    /// waited for them. `at` is the read index, or 0 if the request was rejected.
    template <class Take>
    void close(u64 number, index_t at, Take&& take);
    template <class Take>
    void close_all(Take&& take);

    instant deadline() const noexcept;
    /// Calls `end(read, error)` for each read that has timed out or has been cancelled.
    template <class End>
    void sweep(instant now, End&& end);
    bool deadline_passed(instant now) const noexcept { return now >= deadline_; }

private:
    static constexpr instant long_ago{-(i64{1} << 62)};
    static constexpr u32 unpaced_max = 2;
    // A paced request is sent only while fewer requests are open. A leader accepts this many.
    static constexpr std::size_t paced_max = 32;
    // On a local network, this interval lets many reads share each request.
    static constexpr duration paced_interval_min = milliseconds(1);
    // The maximum size of `replies_`.
    static constexpr std::size_t remembered_max = 16;
    // The reply to a forgotten request is useless, so retries need places beyond `paced_max`.
    static constexpr std::size_t open_max = paced_max + remembered_max;

    struct request {
        u64 number;
        node_id to;
        instant sent_at, lost_at;
        bool sent_at_valid;  // The clock has not stopped since `sent_at`.
        operation* chain;
    };
    struct reply {
        index_t at;
        instant sent_at;
    };

    static void push(operation*& chain, operation& one) noexcept {
        one.next = std::exchange(chain, &one);
    }
    bool has_waiting_reads() const noexcept {
        return some_of(open_, [](const request& each) { return each.chain != nullptr; });
    }
    // Returns the time at which another request may be sent although `unpaced_max` are in flight.
    instant next_paced_at() const noexcept {
        if (open_.empty() || open_.size() >= paced_max) return never;
        const instant newest = open_.back().sent_at;
        return std::max(newest + paced_interval_min,
                        paced_send_time(open_.front().sent_at, newest, paced_max - open_.size()));
    }
    void forget_oldest() noexcept;

    operation* bounded_reads_ = nullptr;    // Reads whose staleness bound has not been checked yet.
    operation* collected_reads_ = nullptr;  // Reads that wait for the next request.
    // The unanswered requests. Both `open_` and `replies_` are ordered oldest first.
    lean_vector<request> open_;
    lean_vector<reply> replies_;
    u64 next_number_ = 0;
    // True if a request should be sent although no read waits for it, so that later reads with a
    // staleness bound find a recent reply.
    bool wants_refresh_ = false;
    instant last_sent_at_ = long_ago;
    instant deadline_ = never;  // No read times out before this.
};

template <class Serve>
void read_index_requests::serve_bounded(instant now, index_t applied, Serve&& serve) {
    while (replies_.size() > 1 && replies_[1].at <= applied) replies_.erase(replies_.begin());
    const reply* fresh = !replies_.empty() && replies_[0].at <= applied ? &replies_[0] : nullptr;
    operation* served = nullptr;
    while (bounded_reads_ != nullptr) {
        auto& asked =
            static_cast<any_member::read&>(*std::exchange(bounded_reads_, bounded_reads_->next));
        if (fresh == nullptr || now == never || now - fresh->sent_at > asked.staleness_max) {
            push(collected_reads_, asked);
            continue;
        }
        asked.staleness = now - fresh->sent_at;
        wants_refresh_ |= now - last_sent_at_ >= asked.staleness_max / 2;
        push(served, asked);
    }
    if (served != nullptr) serve(*served, fresh->at);
}

inline std::optional<u64> read_index_requests::next(node_id leader, instant now, duration timeout) {
    u32 in_flight = 0;
    for (request& each : open_) {
        if (each.to != leader || each.lost_at <= now) each.lost_at = long_ago;
        in_flight += each.lost_at != long_ago;
    }
    const bool wanted = std::exchange(wants_refresh_, false) || collected_reads_ != nullptr ||
                        (in_flight == 0 && has_waiting_reads());
    if (!wanted && in_flight == 0) open_.clear();
    if (!wanted || (in_flight >= unpaced_max && now < next_paced_at())) return std::nullopt;
    if (open_.size() == open_max) forget_oldest();
    open_.push_back(
        {next_number_, leader, now, now + timeout, true, std::exchange(collected_reads_, nullptr)});
    last_sent_at_ = now;
    return next_number_++;
}

inline void read_index_requests::forget_oldest() noexcept {
    for (operation*& chain = open_[0].chain; chain != nullptr;)
        push(open_[1].chain, *std::exchange(chain, chain->next));
    open_.erase(open_.begin());
}

template <class Take>
void read_index_requests::close(u64 number, index_t at, Take&& take) {
    RAFTKIT_ASSERT(!open_.empty());
    for (bool last = false; !last;) {
        const request first = open_.front();
        open_.erase(open_.begin());
        if (first.chain != nullptr) take(*first.chain);
        last = first.number == number;
        if (!last || !at || !first.sent_at_valid) continue;
        // Keep the oldest replies, because a lagging state machine reaches their indexes first.
        if (replies_.size() == remembered_max)
            replies_.erase(replies_.begin() + remembered_max / 2);
        while (!replies_.empty() && replies_.back().at >= at) replies_.pop_back();
        replies_.push_back({at, first.sent_at});
    }
}

template <class Take>
void read_index_requests::close_all(Take&& take) {
    if (!open_.empty()) close(open_.back().number, {}, take);
    if (operation* chain = std::exchange(collected_reads_, nullptr)) take(*chain);
    if (operation* chain = std::exchange(bounded_reads_, nullptr)) take(*chain);
    wants_refresh_ = false;
}

inline instant read_index_requests::deadline() const noexcept {
    if (idle()) return never;
    instant due = deadline_;
    if (collected_reads_ == nullptr && !has_waiting_reads()) return due;
    if (collected_reads_ != nullptr) due = earliest(due, next_paced_at());
    for (const request& each : open_) {
        if (each.lost_at != long_ago) due = earliest(due, each.lost_at);
    }
    return due;
}

template <class End>
void read_index_requests::sweep(instant now, End&& end) {
    deadline_ = never;
    const auto prune = [&](operation*& chain) {
        for (operation* rest = std::exchange(chain, nullptr); rest != nullptr;) {
            operation& each = *std::exchange(rest, rest->next);
            const bool late = each.deadline <= now;
            if (late || each.cancel_asked.load(std::memory_order_relaxed)) {
                each.next = nullptr;
                end(each, error{late ? errc::timed_out : errc::cancelled, 0, "read"});
            } else {
                deadline_ = earliest(deadline_, each.deadline);
                push(chain, each);
            }
        }
    };
    prune(bounded_reads_);
    prune(collected_reads_);
    for (request& each : open_) prune(each.chain);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
