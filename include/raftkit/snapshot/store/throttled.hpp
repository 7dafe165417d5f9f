#pragma once
// A store whose bytes keep to a pace of their own: for one that shares its disk or its link with
// others than this node, whose policy `throttle` asks between the steps of a job.
//
//   throttled store(file_snapshots("/mnt/shared/snap"),
//                   throttle::token_bucket{.bytes_per_second = 50u << 20});
//
// Deprecated: a node's policy `throttle` does this with each save, transfer and restore, and knows
// which of them it is.
//
// The calling thread sleeps until its chunk may go. A store does not know what its bytes are for:
// all that is written is a `save`, all that is read a `restore`, and the log may be busy.

#include <mutex>

#include <raftkit/snapshot/store/decorator.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Throttle>
class paced_calls {
    static_assert(detail::diagnose_throttle<Throttle>::checked);

public:
    paced_calls(Throttle rule, store_clock clock) noexcept
        : rule_(std::move(rule)), clock_(clock) {}

    template <class Call>
    auto operator()(store_call what, u64 bytes, Call&& call) {
        if (bytes != 0) clock_.sleep_until(departure(what, static_cast<u32>(bytes)));
        return call();
    }

private:
    instant departure(store_call what, u32 bytes) noexcept {
        const bulk_use use = what == store_call::read ? bulk_use::restore : bulk_use::save;
        const std::lock_guard hold(lock_);  // readers ask on their own threads
        return rule_.admit({.use = use, .bytes = bytes, .log_busy = true}, clock_.now());
    }

    std::mutex lock_;
    Throttle rule_;
    store_clock clock_;
};

template <class Store, class Throttle>
class throttled : public store_decorator<Store, paced_calls<Throttle>> {
public:
    [[deprecated(
        "use the node's `throttle` policy instead; see "
        "docs/guides/snapshots.md")]]  // works as before
    throttled(Store inner, Throttle rule, store_clock clock = {})
        : store_decorator<Store, paced_calls<Throttle>>(std::move(inner), std::move(rule), clock) {}
};

RAFTKIT_NAMESPACE_END
