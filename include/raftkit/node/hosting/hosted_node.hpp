#pragma once
// The scheduler's view of one node, whatever the node's type is.
//
//   created ──scheduler::add()──▶ open ──the node closes──▶ draining ──all durable──▶ closed

#include <atomic>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/node/clocks.hpp>
#include <raftkit/node/hosting/events.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/port/detail/reject_submitted.hpp>
#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
struct node_ref;
}

namespace hosting {

class scheduler;

/// A type-erased reference to a node whose components come from scheduler::prepare(), together with
/// the scheduler's state for that node. After scheduler::add() has succeeded, neither this object
/// nor the node may be destroyed until closed() returns true, unless the scheduler is never polled
/// again.
class hosted_node {
public:
    /// `Node` is a raftkit::node, or a type with the same member functions.
    template <class Node>
    explicit hosted_node(Node& node) noexcept
        : node_(&node), calls_(&calls_of<Node>), inbox_(&node.inbox()) {}
    hosted_node(hosted_node&&) = delete;

    /// Returns whether the node has closed, its last record is durable, and the scheduler no longer
    /// uses it. The group can then be opened again or removed. Thread-safe.
    ///
    /// The last record need not be durable if the whole host is stopping, or if
    /// scheduler_options::drain_time_max has passed. Opening the group then fails with `busy` until
    /// that record is durable.
    bool closed() const noexcept { return closed_.load(); }
    /// Fails the requests in the node's mailbox with `stopped` if the scheduler no longer polls the
    /// node. Call it after submitting a request to a node that may have closed. Thread-safe.
    void reject_if_stopped() noexcept {
        if (polling_ended_.load()) detail::reject_submitted(*inbox_, detail::node_errors.closed);
    }
    /// Makes the scheduler call `callback(context)` as soon as closed() is true. The callback may
    /// destroy the node and this object. Call it on the event loop, or before scheduler::add().
    void on_closed(void (*callback)(void*) noexcept, void* context) noexcept {
        on_closed_ = callback;
        on_closed_context_ = context;
    }
    /// Returns node::status(). Thread-safe.
    node_status status() const noexcept { return calls_->status(node_); }
    /// Returns node::options(). Call it on the event loop, or before scheduler::add().
    const node_options& options() const noexcept { return calls_->options(node_); }
    /// Returns node::members(). Call it on the event loop.
    const configuration* members() const noexcept { return calls_->members(node_); }

    /// For internal use: the object through which the remote layer reaches the node, or null.
    raftkit::detail::node_ref* handle = nullptr;

private:
    friend class scheduler;
    friend class timer_heap;

    struct calls {
        result<void> (*open)(void*, node_clocks);
        instant (*poll)(void*, instant now) noexcept;
        void (*close)(void*, instant deadline) noexcept;
        void (*before_sleep)(void*) noexcept;
        void (*override_options)(void*, u32 priority, duration apply_slice) noexcept;
        detail::brief_status (*brief_status)(void*) noexcept;
        node_status (*status)(void*) noexcept;
        const node_options& (*options)(void*) noexcept;
        const configuration* (*members)(void*) noexcept;
    };
    template <class Node>
    static constexpr calls calls_of{
        [](void* node, node_clocks clocks) {
            static_cast<Node*>(node)->use_clocks(clocks);
            return static_cast<Node*>(node)->open();
        },
        [](void* node, instant now) noexcept { return static_cast<Node*>(node)->poll(now); },
        [](void* node, instant deadline) noexcept { static_cast<Node*>(node)->close(deadline); },
        [](void* node) noexcept {
            static_cast<Node*>(node)->publish_status();
            static_cast<Node*>(node)->wake_on_calls();
        },
        [](void* node, u32 priority, duration apply_slice) noexcept {
            static_cast<Node*>(node)->override_options(priority, apply_slice);
        },
        [](void* node) noexcept { return static_cast<Node*>(node)->brief_status(); },
        [](void* node) noexcept { return static_cast<Node*>(node)->status(); },
        [](void* node) noexcept -> const node_options& {
            return static_cast<Node*>(node)->options();
        },
        [](void* node) noexcept { return static_cast<Node*>(node)->members(); }};

    static constexpr u32 no_timer = ~u32{0};

    void* node_;
    const calls* calls_;
    mailbox* inbox_;
    scheduler* host_ = nullptr;
    void (*on_closed_)(void*) noexcept = nullptr;
    void* on_closed_context_ = nullptr;
    std::atomic<bool> polling_ended_{false}, closed_{false};
    std::atomic<i64> close_timeout_ns_{-1};  // Negative unless a request to close is waiting.

    // The scheduler's mutex protects these. Only the event loop changes `info_` after add().
    group_info info_;
    bool is_ready_ = false, is_polled_ = false;

    // Only the event loop uses these.
    bool log_has_adopted_ = false, router_has_adopted_ = false;
    u32 timer_slot_ = no_timer;
    instant drain_deadline_ = never;
    u32 configured_priority_ = 100, current_priority_ = 100;
};

}  // namespace hosting

RAFTKIT_NAMESPACE_END
