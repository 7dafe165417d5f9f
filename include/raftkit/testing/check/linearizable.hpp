#pragma once
// Is a history of concurrent operations linearizable? The search of Wing and Gong (1993): take an
// operation that nothing unfinished precedes, see whether the model allows its answer now, go on,
// and step back where it does not; with the memory of Lowe (2017), which never visits the same set
// of operations in the same state twice. Registers and maps are checked key by key (Herlihy and
// Wing 1990, locality), which is what makes long histories quick.
//
// A model is a type with `state`, `input`, `output` and
//   static state initial();
//   static bool step(const state&, const input&, const output*, state& into);
//       // may this happen now, with this answer (null: any)? If so, `into` is what it leads to
//   static u64 hash(const state&) noexcept;  // and operator== of state.
//
// An operation whose outcome is unknown may take effect at any time after it began, or never.

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/base/prng.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

template <class Model>
struct operation_record {
    u64 client = 0, key = 0;
    typename Model::input input;
    std::optional<typename Model::output> output;  // none: the outcome is unknown
    instant began, ended = never;
};

template <class Model>
using history = std::vector<operation_record<Model>>;

enum class verdict : u8 { linearizable, violated, undecided };

struct linearizability {
    verdict is = verdict::linearizable;
    u64 key = 0;  // of the violation, or the first that is undecided
    // Positions in the history: the longest order that was found, and what could not follow it or
    // another one as long.
    std::vector<std::size_t> order, stuck;
    u64 steps = 0;   // how often an operation was tried
    u64 copied = 0;  // positions written into `order`: never more than steps
};

namespace detail {

// The operations of one key: a list of their begins and ends in time, out of which those are lifted
// that already have their place in the order. It can be left undecided and taken up again.
template <class Model>
class order_search {
    using record = operation_record<Model>;
    using state = typename Model::state;

public:
    order_search(const history<Model>& all, std::vector<std::size_t> positions)
        : all_(&all), positions_(std::move(positions)) {
        struct moment {
            instant at;
            bool ends;
            u32 who;
        };
        std::vector<moment> moments;
        for (u32 who = 0; who < positions_.size(); ++who) {
            const record& each = of(who);
            moments.push_back({each.began, false, who});
            // Nothing follows an operation of which nobody knows whether it happened.
            if (each.output) moments.push_back({each.ended, true, who});
            known_ += each.output.has_value();
        }
        // What ends in the instant in which another begins may be concurrent with it.
        std::stable_sort(moments.begin(), moments.end(), [](const moment& a, const moment& b) {
            return a.at != b.at ? a.at < b.at : a.ends < b.ends;
        });
        links_.resize(moments.size() + 1);
        begin_of_.resize(positions_.size());
        end_of_.resize(positions_.size(), none);
        for (u32 k = 0; k < moments.size(); ++k) {
            link& here = links_[k + 1];
            here = {k, k + 2 < links_.size() ? k + 2 : none, moments[k].who, moments[k].ends};
            (here.ends ? end_of_ : begin_of_)[here.who] = k + 1;
        }
        links_[0].next = at_ = links_.size() > 1 ? 1 : none;
        prng random(0x6c696e);
        for (u32 who = 0; who < positions_.size(); ++who) {
            marks_.push_back({random.next(), random.next()});
        }
    }

    // Until it is decided, this search has taken `own_max` steps, or all searches `steps_max`.
    verdict run(u64 own_max, u64 steps_max, linearizability& found) {
        while (placed_known_ < known_) {
            RAFTKIT_ASSERT(at_ != none);
            const link here = links_[at_];
            if (here.ends) {
                // It has ended, and found no place: the last choice was wrong.
                remember_longest(here.who, found.copied);
                if (chosen_.empty()) return verdict::violated;
                step_back();
                continue;
            }
            if (steps_ >= own_max || found.steps >= steps_max) return verdict::undecided;
            ++steps_;
            ++found.steps;
            const record& each = of(here.who);
            state after = now_;
            if (Model::step(now_, each.input, each.output ? &*each.output : nullptr, after) &&
                first_visit(here.who, after)) {
                chosen_.push_back({here.who, std::move(now_)});
                now_ = std::move(after);
                placed_known_ += each.output.has_value();
                lift(here.who);
                at_ = links_[0].next;
                continue;
            }
            at_ = here.next;
        }
        return verdict::linearizable;
    }
    std::size_t size() const noexcept { return positions_.size(); }
    void report(u64 key, linearizability& found) {
        found.key = key;
        found.order = std::move(longest_);
        found.stuck = std::move(stuck_);
    }

private:
    static constexpr u32 none = ~u32{0};
    struct link {
        u32 before = none, next = none, who = none;
        bool ends = false;
    };
    struct choice {
        u32 who;
        state before;
    };
    // A set of operations as the sum of their marks: 128 random bits each, so that two different
    // sets are taken for one with a chance that no history will ever meet.
    struct mark {
        u64 low = 0, high = 0;
        friend bool operator==(const mark&, const mark&) = default;
    };
    struct hash_mark {
        std::size_t operator()(const mark& of) const noexcept { return of.low; }
    };

    const record& of(u32 who) const noexcept { return (*all_)[positions_[who]]; }
    bool first_visit(u32 who, const state& after) {
        const u64 hash = Model::hash(after);
        const mark set{placed_.low ^ marks_[who].low, placed_.high ^ marks_[who].high};
        std::vector<state>& seen = visited_[{set.low ^ hash, set.high + hash}];
        if (std::find(seen.begin(), seen.end(), after) != seen.end()) return false;
        seen.push_back(after);
        return true;
    }
    void unlink(u32 at) noexcept {
        const link& here = links_[at];
        links_[here.before].next = here.next;
        if (here.next != none) links_[here.next].before = here.before;
    }
    void relink(u32 at) noexcept {
        const link& here = links_[at];
        links_[here.before].next = at;
        if (here.next != none) links_[here.next].before = at;
    }
    void lift(u32 who) noexcept {
        unlink(begin_of_[who]);
        if (end_of_[who] != none) unlink(end_of_[who]);
        toggle(who);
    }
    void put_back(u32 who) noexcept {  // the other way round
        if (end_of_[who] != none) relink(end_of_[who]);
        relink(begin_of_[who]);
        toggle(who);
    }
    void toggle(u32 who) noexcept {
        placed_.low ^= marks_[who].low;
        placed_.high ^= marks_[who].high;
    }
    void step_back() {
        choice& last = chosen_.back();
        placed_known_ -= of(last.who).output.has_value();
        now_ = std::move(last.before);
        put_back(last.who);
        at_ = links_[begin_of_[last.who]].next;
        chosen_.pop_back();
        copied_until_ = std::min(copied_until_, chosen_.size());
    }
    // Only choices made since the last copy are copied, so that all copies together cost no more
    // than the choices did. A whole copy at each dead end would be quadratic.
    void remember_longest(u32 stuck, u64& copied) {
        if (chosen_.size() < longest_.size()) return;
        if (chosen_.size() > longest_.size()) stuck_.clear();
        longest_.resize(copied_until_);
        for (; copied_until_ < chosen_.size(); ++copied_until_, ++copied) {
            longest_.push_back(positions_[chosen_[copied_until_].who]);
        }
        const std::size_t position = positions_[stuck];
        if (std::find(stuck_.begin(), stuck_.end(), position) == stuck_.end()) {
            stuck_.push_back(position);
        }
    }

    const history<Model>* all_;
    std::vector<std::size_t> positions_;
    std::vector<link> links_;  // [0] is the head
    std::vector<u32> begin_of_, end_of_;
    std::vector<mark> marks_;
    mark placed_;
    std::vector<choice> chosen_;
    std::unordered_map<mark, std::vector<state>, hash_mark> visited_;
    std::size_t known_ = 0, placed_known_ = 0;  // operations with a known outcome
    state now_ = Model::initial();
    u32 at_ = none;  // what to look at next
    u64 steps_ = 0;
    std::vector<std::size_t> longest_, stuck_;
    std::size_t copied_until_ = 0;  // so many choices are still those of `longest_`
};

}  // namespace detail

// The question is NP-complete (Gibbons and Korach 1997), but real histories are easy: once sorted,
// they take steps in proportion to their length, one or two an operation where few overlap. The
// factor grows exponentially with the number of operations on one key at a time: some fifteen for
// five clients that write half of the time, hundreds for twenty. `steps_max` bounds the steps of
// all keys together, and with them the memory.
//
// Nobody knows beforehand which key is hard, and a violation must not wait for another key. So each
// may take what an easy one needs and a share, which doubles from round to round: a violation that
// takes n steps is found before any other key has had more than a share of 2n (or 1024).
template <class Model>
linearizability check_linearizable(const history<Model>& all, u64 steps_max = ~u64{0}) {
    std::map<u64, std::vector<std::size_t>> keys;
    for (std::size_t at = 0; at < all.size(); ++at) keys[all[at].key].push_back(at);
    std::map<u64, detail::order_search<Model>> open;
    for (auto& [key, positions] : keys) open.try_emplace(key, all, std::move(positions));

    linearizability found;
    for (u64 share = 1024; !open.empty() && found.steps < steps_max; share *= 2) {
        for (auto each = open.begin(); each != open.end();) {
            auto& [key, search] = *each;
            found.is = search.run(16 * search.size() + share, steps_max, found);
            if (found.is == verdict::violated) {
                search.report(key, found);
                return found;
            }
            each = found.is == verdict::linearizable ? open.erase(each) : std::next(each);
        }
    }
    if (!open.empty()) {
        found.is = verdict::undecided;
        open.begin()->second.report(open.begin()->first, found);
    }
    return found;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
