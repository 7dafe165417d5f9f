#pragma once
// Compaction policies made of compaction policies. There is no latest_of: two reasons to keep log
// are both reasons.

#include <tuple>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/policy/detail/parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace compaction {

// Whether a policy wants to keep a log that has no room, too: it says so by `for_ever`.
template <class Policy>
constexpr bool keeps_for_ever() noexcept {
    if constexpr (requires { Policy::for_ever; }) return Policy::for_ever;
    return false;
}
template <class Policy>
constexpr bool keeps_for_ever(const Policy& policy) noexcept {
    if constexpr (raftkit::detail::is_proxy<Policy>) {
        return policy.keeps_for_ever();
    } else {
        return keeps_for_ever<Policy>();
    }
}

// Keeps what any part wants to keep.
template <compaction_policy... Parts>
struct min_of {
    static_assert(sizeof...(Parts) > 0,
                  "raftkit: compaction::min_of needs at least one compaction policy");
    static constexpr bool for_ever = (keeps_for_ever<Parts>() || ...);
    std::tuple<Parts...> parts{};

    result<void> validate() const noexcept {
        return std::apply([](const auto&... part) { return detail::validate_all(part...); }, parts);
    }
    constexpr index_t keep_from(const log_shape& log) noexcept {
        index_t least{~u64{0}};
        const auto ask = [&](auto& part) {
            const index_t wanted = part.keep_from(log);
            if (wanted < least) least = wanted;
        };
        std::apply([&](auto&... part) { (ask(part), ...); }, parts);
        return least;
    }
    instant wake_at(const log_shape& log) const noexcept {
        return std::apply([&](const auto&... part) { return detail::least_wake(log, part...); },
                          parts);
    }
};

// Lets go what its part does, but `by` later: time for whoever reads the log's files, and for a
// follower that was told of an entry just before. What the part lets go meanwhile waits for the
// next turn, so that frequent saves delay it by up to twice as long, and never for ever. A restart
// begins the wait anew.
template <compaction_policy Part>
struct delayed {
    static constexpr bool for_ever = keeps_for_ever<Part>();
    Part part{};
    duration by = seconds(60);
    index_t released{}, leaving{};  // state: kept from; what it will be at `due`
    instant due = never;

    result<void> validate() const noexcept {
        if (by.ns < 0) return detail::option_errors.delayed_by.with(by);
        return detail::validate_all(part);
    }
    index_t keep_from(const log_shape& log) noexcept {
        const index_t wanted = part.keep_from(log);
        release(log.now);
        if (due == never && wanted > released) {
            leaving = wanted;
            due = log.now + by;
            release(log.now);
        }
        return released;
    }
    instant wake_at(const log_shape& log) const noexcept {
        return earliest(due, detail::least_wake(log, part));
    }

private:
    void release(instant now) noexcept {
        if (now < due) return;
        released = leaving;
        due = never;
    }
};

}  // namespace compaction

RAFTKIT_NAMESPACE_END
