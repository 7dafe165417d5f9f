#pragma once
// A store that counts its calls, how many failed, their bytes and their time. Wrapped around
// another decorator it tells what that one costs.
//
//   metered store(file_snapshots("data/snap"));
//   const auto meter = store.meter();               // the node gets the store, you keep the meter
//   const duration slowest = meter->of(store_call::publish).slowest;
//
// Deprecated: the node's policy `observer` hears of every save, transfer and restore, with its
// bytes and its time; `raftkit::counters` counts them.

#include <array>
#include <atomic>

#include <raftkit/snapshot/store/decorator.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct call_figures {
    u64 calls = 0, failed = 0;
    u64 bytes = 0;  // written or read by those that did not fail
    duration took, slowest;
};

// Written by whoever calls the store, read by any thread.
class store_meter {
public:
    explicit store_meter(store_clock clock) noexcept : clock_(clock) {}

    template <class Call>
    auto operator()(store_call what, u64 bytes, Call&& call) {
        const instant begun = clock_.now();
        auto made = call();
        cell& of = cells_[std::size_t(what)];
        const i64 took = (clock_.now() - begun).ns;
        of.calls.fetch_add(1, std::memory_order_relaxed);
        (made ? of.bytes : of.failed).fetch_add(made ? bytes : 1, std::memory_order_relaxed);
        of.took.fetch_add(took, std::memory_order_relaxed);
        i64 slowest = of.slowest.load(std::memory_order_relaxed);
        while (slowest < took && !of.slowest.compare_exchange_weak(slowest, took)) continue;
        return made;
    }
    // Each number by itself is right; together they may be of different moments.
    call_figures of(store_call what) const noexcept {
        const cell& seen = cells_[std::size_t(what)];
        return {seen.calls, seen.failed, seen.bytes, {seen.took}, {seen.slowest}};
    }

private:
    struct cell {
        std::atomic<u64> calls{0}, failed{0}, bytes{0};
        std::atomic<i64> took{0}, slowest{0};
    };
    std::array<cell, store_calls> cells_;
    store_clock clock_;
};

template <class Store>
class metered : public store_decorator<Store, store_meter> {
public:
    [[deprecated(
        "use raftkit::counters as the node's `observer` policy instead; see "
        "docs/guides/observability.md")]]  // works as before
    explicit metered(Store inner, store_clock clock = {})
        : store_decorator<Store, store_meter>(std::move(inner), clock) {}

    // Outlives the store.
    std::shared_ptr<const store_meter> meter() const noexcept {
        return {this->home_, &this->home_->how};
    }
};

RAFTKIT_NAMESPACE_END
