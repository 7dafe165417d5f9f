#pragma once
// The results of one session's requests, stored as sorted runs of consecutive request numbers with
// the same result. A client that sends commands in sequence and always receives "OK" needs one run.
//
//   answered = 5        [5..7 reply lost] [8 "41"] [9 "42"]      [11 settled]
//   1 2 3 4: forgotten                                       10: not yet decided

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Equivalent to `a == b`, but avoids a call to memcmp in the common cases: an empty reply, and the
// 8-byte session id that a node generates.
inline bool same_text(std::string_view a, std::string_view b) noexcept {
    if (a.size() != b.size()) return false;
    return a.size() == 8 ? std::memcmp(a.data(), b.data(), 8) == 0 : a.empty() || a == b;
}

// The result of a request. `settled` means that it was cancelled and will never be executed.
enum class request_outcome : u8 { replied, reply_lost, settled };

struct request_run {
    u64 first = 0, last = 0;
    request_outcome end{};
    std::string reply;
};

class session_record {
public:
    // The numbers of bytes that a session and each of its runs of results count towards
    // bounds::table_bytes. They approximate the real memory use, but are constants so that every
    // member finds the table full at the same point. A session always counts as having at least
    // `runs_prepaid` runs, and a reply of up to `reply_bytes_prepaid` bytes adds nothing.
    static constexpr u64 base_bytes = 512, run_bytes = 64;
    static constexpr std::size_t runs_prepaid = 3, reply_bytes_prepaid = 15;
    static constexpr u64 cost_of(std::size_t reply_bytes) noexcept {
        return reply_bytes > reply_bytes_prepaid ? reply_bytes : 0;
    }

    instant expires{};
    // The table's copy-on-write generation when this record was created or copied. A record of an
    // earlier generation may be shared with a snapshot, and must be copied before it is changed.
    u64 generation = 0;

    u64 answered() const noexcept { return answered_; }
    std::span<const request_run> runs() const noexcept { return std::span(runs_).subspan(head_); }
    std::size_t replies() const noexcept { return replies_; }
    u64 bytes() const noexcept {
        return base_bytes + run_bytes * std::max(runs().size(), runs_prepaid) + reply_bytes_;
    }
    // Returns the highest request number that has a stored result or is below answered(), or 0 if
    // there is none.
    u64 highest() const noexcept { return runs().empty() ? answered_ - 1 : runs_.back().last; }
    const request_run* find(u64 number) const noexcept {
        const std::size_t at = run_index_of(number);
        return at != runs_.size() && runs_[at].first <= number ? &runs_[at] : nullptr;
    }

    // Raises answered() to `number`, and frees the results of all lower request numbers.
    void forget_below(u64 number) noexcept;
    // Records a result. `number` must be at least answered(), and must not have a result yet.
    void add(u64 number, request_outcome end, std::string_view reply);
    // A fast path for forget_below(answered) followed by add(). It applies if the session has one
    // run of results, `number` directly follows that run with the same reply, and bytes() stays the
    // same. Returns true if it applied. Otherwise it returns false and changes nothing.
    bool try_extend_run(u64 number, u64 answered, std::string_view reply) noexcept {
        if (runs_.size() != head_ + 1 || answered > number) return false;
        request_run& only = runs_.back();
        if (only.last + 1 != number || only.end != request_outcome::replied ||
            cost_of(reply.size()) != 0 || !same_text(only.reply, reply))
            return false;
        answered_ = std::max(answered_, answered);
        only.first = std::max(only.first, answered_);
        only.last = number;
        return true;
    }
    // Appends `run` after all other runs, without merging it.
    void append(request_run run) { insert(runs_.size(), std::move(run)); }
    // Discards the reply of the oldest run that still has one, and marks that run `reply_lost`.
    // replies() must be greater than 0.
    void discard_oldest_reply() noexcept;
    /// Implements table::rewrite_replies() for this session. Runs that become equal are merged.
    void rewrite_replies(bool (*rewrite)(std::string& reply));

private:
    // Returns the index of the first run whose `last` is at least `number`.
    std::size_t run_index_of(u64 number) const noexcept {
        if (number > highest()) return runs_.size();
        const auto before = [number](const request_run& each) { return each.last < number; };
        return head_ +
               static_cast<std::size_t>(std::partition_point(runs().begin(), runs().end(), before) -
                                        runs().begin());
    }
    void insert(std::size_t at, request_run run) {
        replies_ += run.end == request_outcome::replied;
        reply_bytes_ += cost_of(run.reply.size());
        runs_.insert(runs_.begin() + static_cast<std::ptrdiff_t>(at), std::move(run));
    }
    void discard_reply(request_run& of) noexcept {
        if (of.end != request_outcome::replied) return;
        --replies_;
        reply_bytes_ -= cost_of(of.reply.size());
        of.end = request_outcome::reply_lost;
        if (!of.reply.empty()) std::string().swap(of.reply);
    }
    void pop_front() noexcept {
        if (++head_ * 2 < runs_.size()) return;
        runs_.erase(runs_.begin(), runs_.begin() + static_cast<std::ptrdiff_t>(head_));
        head_ = 0;
        // Release the capacity left by a burst, because bytes() does not account for it.
        if (runs_.capacity() > 16 + 4 * runs_.size()) runs_.shrink_to_fit();
    }

    u64 answered_ = 1;
    std::vector<request_run> runs_;  // the elements before head_ have been removed
    std::size_t head_ = 0, replies_ = 0;
    u64 reply_bytes_ = 0;
};

inline void session_record::forget_below(u64 number) noexcept {
    if (number <= answered_) return;
    answered_ = number;
    while (!runs().empty() && runs_[head_].last < number) {
        discard_reply(runs_[head_]);
        pop_front();
    }
    if (!runs().empty()) runs_[head_].first = std::max(runs_[head_].first, number);
}

inline void session_record::add(u64 number, request_outcome end, std::string_view reply) {
    const std::size_t at = run_index_of(number);
    if (at > head_) {
        request_run& before = runs_[at - 1];
        if (before.last + 1 == number && before.end == end && before.reply == reply)
            return void(before.last = number);
    }
    insert(at, {number, number, end, std::string(reply)});
}

inline void session_record::discard_oldest_reply() noexcept {
    std::size_t at = head_;
    while (runs_[at].end != request_outcome::replied) ++at;
    discard_reply(runs_[at]);
    const bool joins = at > head_ && runs_[at - 1].end == request_outcome::reply_lost &&
                       runs_[at - 1].last + 1 == runs_[at].first;
    if (!joins) return;
    runs_[at].first = runs_[at - 1].first;
    for (--at; at > head_; --at) runs_[at] = std::move(runs_[at - 1]);
    pop_front();
}

inline void session_record::rewrite_replies(bool (*rewrite)(std::string& reply)) {
    std::vector<request_run> old = std::exchange(runs_, {});
    replies_ = 0;
    reply_bytes_ = 0;
    for (request_run& run : std::span(old).subspan(std::exchange(head_, 0))) {
        if (run.end == request_outcome::replied && !rewrite(run.reply))
            run = {run.first, run.last, request_outcome::reply_lost, {}};
        if (!runs_.empty() && runs_.back().last + 1 == run.first && runs_.back().end == run.end &&
            runs_.back().reply == run.reply) {
            runs_.back().last = run.last;
        } else {
            append(std::move(run));
        }
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
