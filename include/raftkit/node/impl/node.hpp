#pragma once
// The implementation of raftkit::node when the types of all components are known. It owns the
// components, the policies and the driver. node/node.hpp documents the member functions.

#include <utility>
#include <vector>

#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
class typed_node {
public:
    typed_node(node_options options, Storage storage, Transport transport, StateMachine machine,
               SnapshotStore snapshots, Policies policies)
        : parts_(std::move(options), std::move(storage), std::move(transport), std::move(machine),
                 std::move(snapshots), policies_),
          driver_(parts_),
          policies_(std::move(policies)) {}
    typed_node(typed_node&&) = delete;
    ~typed_node();

    template <class Reader>
    result<bool> bootstrap_from(Reader& snapshot) {
        return driver_.bootstrap_from(snapshot);
    }
    template <class Open>
    result<bool> bootstrap_if_new(Open& open_snapshot) {
        return driver_.bootstrap_if_new(open_snapshot);
    }
    template <class Reader>
    void replace_state(Reader& snapshot, operation& request) noexcept {
        driver_.replace_state(snapshot, request);
        wake_if_requested();
    }

    result<void> open() { return driver_.open(); }
    instant poll(instant now) noexcept {
        wakes_on_calls_ = false;
        return driver_.poll(now);
    }
    instant deadline() const noexcept { return driver_.deadline(); }
    void close(instant deadline) noexcept {
        driver_.close(deadline);
        wake_if_requested();
    }
    bool closed() const noexcept { return driver_.stopped(); }

    void submit(operation& request) noexcept { parts_.inbox.submit(request); }
    void wake() noexcept { parts_.inbox.nudge(); }
    void propose(byte_span command, operation& request) noexcept {
        driver_.propose(command, request);
        wake_if_requested();
    }
    result<void> reconfigure(const node_options& next) noexcept {
        return driver_.reconfigure(next);
    }
    node_status status() const noexcept { return driver_.status(); }
    void publish_status() noexcept { driver_.publish_before_sleep(); }
    void wake_on_calls() noexcept { wakes_on_calls_ = true; }
    void release_thread() noexcept { driver_.release_thread(); }
    detail::brief_status brief_status() const noexcept {
        if (!parts_.core) return {parts_.phase, role_kind::follower, {}, {}};
        const core::status& now = parts_.core->status();
        if (now.stopped) return {parts_.phase, role_kind::follower, now.term, {}};
        return {parts_.phase, now.role, now.term, now.leader, parts_.self.cluster};
    }
    void override_options(u32 priority, duration apply_slice) noexcept {
        parts_.options.apply_slice = apply_slice;
        if (std::exchange(parts_.options.priority, priority) != priority && parts_.core)
            (void)parts_.core->reconfigure(parts_.options.for_core());
    }

    StateMachine& machine() noexcept { return parts_.machine; }
    const StateMachine& machine() const noexcept { return parts_.machine; }
    Policies& policies() noexcept { return policies_; }
    Storage& storage() noexcept { return parts_.storage; }
    Transport& transport() noexcept { return parts_.transport; }
    mailbox& inbox() noexcept { return parts_.inbox; }
    const node_options& options() const noexcept { return parts_.options; }
    const configuration* members() const noexcept {
        return parts_.core ? &parts_.core->members() : nullptr;
    }
    /// Returns the core, or null before it has started. The simulators check its invariants.
    const core::consensus* consensus() const noexcept {
        return parts_.core ? &*parts_.core : nullptr;
    }
    const damage* found() const noexcept { return driver_.found(); }

    void use_clocks(node_clocks clocks) noexcept {
        if (clocks.slept == nullptr) clocks.slept = parts_.clocks.slept;
        parts_.clocks = clocks;
        if (clocks.monotonic != nullptr) watch_sleep();
    }
    void watch_sleep() noexcept {
        if (parts_.clocks.slept == nullptr) parts_.clocks.slept = &suspension::so_far;
    }
    void before_wait(void (*callback)(void*) noexcept, void* context) noexcept {
        driver_.before_wait(callback, context);
    }

private:
    using parts_type = node_parts<Storage, Transport, StateMachine, SnapshotStore, Policies>;

    // Wakes the drive, which calls poll(), if it has asked for that with wake_on_calls().
    // drive::loop never asks, because it polls after every call into the node anyway.
    void wake_if_requested() noexcept {
        if (!wakes_on_calls_) [[likely]]
            return;
        wakes_on_calls_ = false;
        parts_.inbox.wake();
    }

    bool wakes_on_calls_ = false;
    // The policies come last and are therefore destroyed first, so that the executors join their
    // threads while the objects that their jobs use still exist.
    parts_type parts_;
    driver<parts_type> driver_;
    [[no_unique_address]] Policies policies_;
};

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
typed_node<Storage, Transport, StateMachine, SnapshotStore, Policies>::~typed_node() {
    driver_.shut_down();
    // Events that are still in the mailbox may hold buffers of the storage or the transport, so
    // they must be destroyed before those components.
    detail::lean_vector<event> unhandled;
    (void)parts_.inbox.drain(unhandled);
}

template <class Storage, class Transport, class SnapshotStore>
struct diagnose_typed_parts {
    static_assert(diagnose_storage<Storage>::checked);
    static_assert(diagnose_transport<Transport>::checked);
    static_assert(diagnose_snapshot_store<SnapshotStore>::checked);
    static_assert(diagnose_owned_store<SnapshotStore>::checked);
    static constexpr bool checked = true;
};

#if RAFTKIT_BODIES
template <class Storage, class Transport, class SnapshotStore>
using diagnose_parts = diagnose_typed_parts<Storage, Transport, SnapshotStore>;
template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
using node_impl = typed_node<Storage, Transport, StateMachine, SnapshotStore, Policies>;
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
