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

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/instant.hpp>
#include <raftkit/session/detail/stored_reply.hpp>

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
    [[gnu::always_inline]] request_run(u64 from, u64 to, request_outcome how, std::string_view text)
        : first(from), last(to), end(how), reply(text) {}

    u64 first, last;
    request_outcome end;
    stored_reply reply;
};

class session_record {
public:
    // The numbers of bytes that a session and each of its runs of results count towards
    // bounds::table_bytes. They approximate the real memory use, but are constants so that every
    // member finds the table full at the same point. A session always counts as having at least
    // `runs_prepaid` runs, and a reply of up to `reply_bytes_prepaid` bytes adds nothing.
    static constexpr u64 base_bytes = 512, run_bytes = 64;
    static constexpr std::size_t runs_prepaid = 3, reply_bytes_prepaid = 15;
    static constexpr u64 bytes_min = base_bytes + run_bytes * runs_prepaid;
    static constexpr u64 cost_of(std::size_t reply_bytes) noexcept {
        return reply_bytes > reply_bytes_prepaid ? reply_bytes : 0;
    }

    instant expires{};
    // The table's copy-on-write generation when this record was created or copied. A record of an
    // earlier generation may be shared with a snapshot, and must be copied before it is changed.
    u64 generation = 0;

    u64 answered() const noexcept { return answered_; }
    std::span<const request_run> runs() const noexcept {
        return {runs_.data() + head_, runs_.size() - head_};
    }
    std::size_t replies() const noexcept { return replies_; }
    [[gnu::always_inline]] u64 bytes() const noexcept {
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
    // A faster form of add(), for a `number` above highest(). Returns the growth of bytes().
    [[gnu::always_inline]] u64 add_last(u64 number, request_outcome end, std::string_view reply) {
        const std::size_t earlier = runs().size();
        if (earlier != 0 && try_extend(runs_.back(), number, end, reply)) return 0;
        runs_.emplace_back(number, number, end, reply);
        count(end, reply.size());
        return (earlier < runs_prepaid ? 0 : run_bytes) + cost_of(reply.size());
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
    static bool try_extend(request_run& run, u64 number, request_outcome end,
                           std::string_view reply) noexcept {
        if (run.last + 1 != number || run.end != end || !same_text(run.reply.text(), reply))
            return false;
        run.last = number;
        return true;
    }
    void count(request_outcome end, std::size_t reply_bytes) noexcept {
        replies_ += end == request_outcome::replied;
        reply_bytes_ += cost_of(reply_bytes);
    }
    [[gnu::noinline]] void insert(std::size_t at, request_run run) {
        count(run.end, run.reply.size());
        runs_.insert(runs_.begin() + static_cast<std::ptrdiff_t>(at), std::move(run));
    }
    void discard_reply(request_run& of) noexcept {
        if (of.end != request_outcome::replied) return;
        --replies_;
        reply_bytes_ -= cost_of(of.reply.size());
        of.end = request_outcome::reply_lost;
        of.reply.clear();
    }
    // Makes the runs before `head` count as removed. Their replies must have been discarded.
    void remove_runs_before(std::size_t head) noexcept {
        head_ = head;
        if (head_ * 3 >= runs_.size() * 2) erase_removed();
    }
    [[gnu::noinline]] void erase_removed() noexcept {
        runs_.erase(runs_.begin(), runs_.begin() + static_cast<std::ptrdiff_t>(head_));
        head_ = 0;
        // Release the capacity left by a burst, because bytes() does not account for it.
        if (runs_.capacity() > 16 + 6 * runs_.size()) runs_ = lean_vector(runs_);
    }

    u64 answered_ = 1;
    lean_vector<request_run> runs_;  // the elements before head_ have been removed
    std::size_t head_ = 0, replies_ = 0;
    u64 reply_bytes_ = 0;
};

inline void session_record::forget_below(u64 number) noexcept {
    if (number <= answered_) return;
    answered_ = number;
    request_run* kept = runs_.begin() + head_;
    request_run* const end = runs_.end();
    for (; kept != end && kept->last < number; ++kept) discard_reply(*kept);
    if (kept != end) kept->first = std::max(kept->first, number);
    const auto head = static_cast<std::size_t>(kept - runs_.begin());
    if (head != head_) remove_runs_before(head);
}

inline void session_record::add(u64 number, request_outcome end, std::string_view reply) {
    const std::size_t at = run_index_of(number);
    if (at == runs_.size()) return void(add_last(number, end, reply));
    if (at == head_ || !try_extend(runs_[at - 1], number, end, reply))
        insert(at, {number, number, end, reply});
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
    remove_runs_before(head_ + 1);
}

inline void session_record::rewrite_replies(bool (*rewrite)(std::string& reply)) {
    lean_vector<request_run> old = std::exchange(runs_, {});
    replies_ = 0;
    reply_bytes_ = 0;
    for (request_run& run : std::span(old.data(), old.size()).subspan(std::exchange(head_, 0))) {
        if (run.end == request_outcome::replied) {
            std::string reply(run.reply.text());
            run = rewrite(reply)
                      ? request_run{run.first, run.last, run.end, reply}
                      : request_run{run.first, run.last, request_outcome::reply_lost, {}};
        }
        if (!runs_.empty() && runs_.back().last + 1 == run.first && runs_.back().end == run.end &&
            runs_.back().reply.text() == run.reply.text()) {
            runs_.back().last = run.last;
        } else {
            append(std::move(run));
        }
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
