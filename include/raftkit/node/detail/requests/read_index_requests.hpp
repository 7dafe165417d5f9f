#pragma once
// Reads at any member, on the side of who asks. A question stands for all reads that were collected
// before it left, so its answer is good for those of earlier questions too, whoever gives it and in
// whatever term. Raft context only.
//
//   read ─▶ has a bound, and a question that left since is answered and applied ─▶ served
//     └─▶ collected ─▶ question n ─▶ answer to n or to a later one ─▶ served at its index
//                          └─ no answer, or another leader: the next question
//
// Freshness counts from when a question left, on this node's own clock: no clocks are compared.

#include <optional>
#include <utility>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Each operation of a chain, on its own.
template <class Take>
void take_each(operation& chain, Take&& take) {
    for (operation* rest = &chain; rest != nullptr;) {
        operation& next = *rest;
        rest = std::exchange(next.next, nullptr);
        take(next);
    }
}

class read_questions {
public:
    // Drawn at each start: else the answer to an earlier life's question might pass for ours.
    void number_from(u64 first) noexcept { next_number_ = first; }
    bool idle() const noexcept {
        return bounded_ == nullptr && collected_ == nullptr && open_.empty();
    }
    bool has_bounded() const noexcept { return bounded_ != nullptr; }

    void collect(any_member::read& asked) noexcept {
        asked.staleness = {};
        push(asked.staleness_max.ns > 0 ? bounded_ : collected_, asked);
        deadline_ = earliest(deadline_, asked.deadline);
    }
    // serve(chain, index) for those whose bound holds at `now`; the others are ordinary reads.
    // `never`: nobody knows what time it is.
    template <class Serve>
    void judge_bounded(instant now, index_t applied, Serve&& serve);
    // The clock stood still.
    void forget_freshness() noexcept {
        answers_.clear();
        for (question& each : open_) each.dated = false;
        renewed_at_ = long_ago;
    }

    // The number of a question that is to leave for `leader` now. Unanswered for `patience`, one is
    // taken for lost.
    std::optional<u64> next(node_id leader, instant now, duration patience);
    // What was sent there could not arrive.
    void lost_on_way_to(node_id peer) noexcept {
        for (question& each : open_) each.lost_at = each.to == peer ? long_ago : each.lost_at;
    }
    bool has_lost(instant now) const noexcept {
        return some_of(open_, [now](const question& each) { return each.lost_at <= now; });
    }
    bool is_open(u64 number, node_id to) const noexcept {
        return some_of(
            open_, [&](const question& each) { return each.number == number && each.to == to; });
    }
    // take(chain) for the reads that this question stands for. `at`: its answer; 0: it was refused.
    // Requires: is_open.
    template <class Take>
    void close(u64 number, index_t at, Take&& take);
    template <class Take>
    void close_all(Take&& take);

    instant deadline() const noexcept;
    // end(read, error) for those that are late at `now`, or cancelled.
    template <class End>
    void sweep(instant now, End&& end);
    bool is_late(instant now) const noexcept { return now >= deadline_; }

private:
    static constexpr instant long_ago{-(i64{1} << 62)};
    static constexpr u32 under_way_max = 2;
    static constexpr std::size_t remembered_max = 16;  // of questions, and of answers

    struct question {
        u64 number;
        node_id to;
        instant sent_at, lost_at;
        bool dated;  // the clock has run ever since
        operation* chain;
    };
    struct answer {
        index_t at;
        instant sent_at;
    };

    static void push(operation*& chain, operation& one) noexcept {
        one.next = std::exchange(chain, &one);
    }
    bool reads_wait() const noexcept {
        return some_of(open_, [](const question& each) { return each.chain != nullptr; });
    }
    void forget_oldest() noexcept;

    operation* bounded_ = nullptr;    // not judged yet
    operation* collected_ = nullptr;  // for the next question
    lean_vector<question> open_;      // oldest first, as the answers
    lean_vector<answer> answers_;
    u64 next_number_ = 0;
    bool renews_ = false;  // a question is to leave although no read waits
    instant renewed_at_ = long_ago;
    instant deadline_ = never;  // of the reads; may be too early
};

template <class Serve>
void read_questions::judge_bounded(instant now, index_t applied, Serve&& serve) {
    while (answers_.size() > 1 && answers_[1].at <= applied) answers_.erase(answers_.begin());
    const answer* fresh = !answers_.empty() && answers_[0].at <= applied ? &answers_[0] : nullptr;
    operation* served = nullptr;
    while (bounded_ != nullptr) {
        auto& asked = static_cast<any_member::read&>(*std::exchange(bounded_, bounded_->next));
        if (fresh == nullptr || now == never || now - fresh->sent_at > asked.staleness_max) {
            push(collected_, asked);
            continue;
        }
        asked.staleness = now - fresh->sent_at;
        renews_ |= now - renewed_at_ >= asked.staleness_max / 2;
        push(served, asked);
    }
    if (served != nullptr) serve(*served, fresh->at);
}

inline std::optional<u64> read_questions::next(node_id leader, instant now, duration patience) {
    u32 under_way = 0;
    for (question& each : open_) {
        if (each.to != leader || each.lost_at <= now) each.lost_at = long_ago;
        under_way += each.lost_at != long_ago;
    }
    const bool wanted =
        std::exchange(renews_, false) || collected_ != nullptr || (under_way == 0 && reads_wait());
    if (!wanted && under_way == 0) open_.clear();
    if (!wanted || under_way >= under_way_max) return std::nullopt;
    if (open_.size() == remembered_max) forget_oldest();
    open_.push_back(
        {next_number_, leader, now, now + patience, true, std::exchange(collected_, nullptr)});
    renewed_at_ = now;
    return next_number_++;
}

inline void read_questions::forget_oldest() noexcept {
    for (operation*& chain = open_[0].chain; chain != nullptr;)
        push(open_[1].chain, *std::exchange(chain, chain->next));
    open_.erase(open_.begin());
}

template <class Take>
void read_questions::close(u64 number, index_t at, Take&& take) {
    for (bool last = false; !last;) {
        const question first = open_.front();
        open_.erase(open_.begin());
        if (first.chain != nullptr) take(*first.chain);
        last = first.number == number;
        if (!last || !at || !first.dated) continue;
        // The oldest stay: a machine that lags reaches those first.
        if (answers_.size() == remembered_max)
            answers_.erase(answers_.begin() + remembered_max / 2);
        while (!answers_.empty() && answers_.back().at >= at) answers_.pop_back();
        answers_.push_back({at, first.sent_at});
    }
}

template <class Take>
void read_questions::close_all(Take&& take) {
    if (!open_.empty()) close(open_.back().number, {}, take);
    if (operation* chain = std::exchange(collected_, nullptr)) take(*chain);
    if (operation* chain = std::exchange(bounded_, nullptr)) take(*chain);
    renews_ = false;
}

inline instant read_questions::deadline() const noexcept {
    if (idle()) return never;
    instant due = deadline_;
    if (collected_ == nullptr && !reads_wait()) return due;
    for (const question& each : open_) {
        if (each.lost_at != long_ago) due = earliest(due, each.lost_at);
    }
    return due;
}

template <class End>
void read_questions::sweep(instant now, End&& end) {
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
    prune(bounded_);
    prune(collected_);
    for (question& each : open_) prune(each.chain);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
