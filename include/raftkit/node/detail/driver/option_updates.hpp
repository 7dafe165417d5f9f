#pragma once
// Carries new options from the thread that calls reconfigure() to the event loop.
//
// Invariants: only valid options are queued, they agree with the initial options in every field
// that cannot change, and a newer update replaces one that the event loop has not taken yet.

#include <atomic>
#include <memory>
#include <new>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/hosting/fixed_options.hpp>
#include <raftkit/node/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class option_updates {
public:
    explicit option_updates(node_options initial) : initial_(std::move(initial)) {}
    ~option_updates() { delete queued_.load(); }

    const node_options& initial() const noexcept { return initial_; }

    /// Queues `next` if `validate(options)` accepts it. Thread-safe.
    result<void> submit(const node_options& next, auto&& validate) noexcept {
        owned<node_options> copy(new (std::nothrow) node_options(next));
        if (!copy) return error{errc::busy, 0, "reconfigure: out of memory"};
        // open() may have derived the bootstrap configuration from the peers' addresses, so the
        // caller may not know it. If `next` has none, the initial one is kept.
        if (!copy->bootstrap) copy->bootstrap = initial_.bootstrap;
        if (result<void> valid = validate(*copy); !valid) return valid.why();
        const auto cannot_change = [](const char* where) {
            return error{errc::invalid_option, 0, where};
        };
        if (next.who.self != initial_.who.self || next.who.cluster != initial_.who.cluster ||
            next.who.group != initial_.who.group)
            return cannot_change(option_errors.who_changed);
        if (next.cluster_name != initial_.cluster_name)
            return option_errors.cluster_name_changed.with(next.cluster_name);
        if (next.snapshot_chunk_bytes != initial_.snapshot_chunk_bytes)
            return option_errors.chunk_bytes_changed.with(next.snapshot_chunk_bytes);
        if (initial_.resources != nullptr) {
            if (const error why = hosting::check_fixed_options(initial_, next)) return why;
        }
        delete queued_.exchange(copy.release(), std::memory_order_acq_rel);
        return {};
    }

    /// Moves the queued update into `current`. Returns false if there is none. Event loop only.
    bool take(node_options& current) noexcept {
        const owned<node_options> next(queued_.exchange(nullptr, std::memory_order_acquire));
        if (!next) return false;
        RAFTKIT_ASSERT(next->who.self == current.who.self);
        next->who = current.who;
        next->resources = current.resources;
        current = std::move(*next);
        return true;
    }

private:
    const node_options initial_;
    std::atomic<node_options*> queued_{nullptr};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
