#pragma once
// node_parts extends the shared node_state with a node's components and its applier. The driver
// owns the objects that use the components, and gives each object only those that it needs.

#include <utility>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/node/applier.hpp>
#include <raftkit/node/detail/components/storage_adapter.hpp>
#include <raftkit/node/detail/components/transport_adapter.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/detail/health/corrupt_state.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
struct node_parts : detail::node_state {
    using storage_type = Storage;
    using transport_type = Transport;
    using machine_type = StateMachine;
    using store_type = SnapshotStore;
    using policies_type = Policies;

    /// Stores only a reference to `node_policies`, which need not be constructed yet.
    node_parts(const node_options& initial, Storage log, Transport network,
               StateMachine state_machine, SnapshotStore store, Policies& node_policies)
        : storage(std::move(log)),
          transport(std::move(network)),
          machine(std::move(state_machine)),
          snapshots(std::move(store)),
          policies(node_policies) {
        options = initial;
        const detail::machine_capabilities& declared = detail::capabilities_of(machine);
        options.apply_off_loop |= declared.applies_off_loop;
        is_witness = declared.keeps_no_state;
        keeps_snapshots = keeping_store<store_type> && !detail::keeps_metadata_only(snapshots);
        machine_needs_time = declared.needs_time;
        machine_has_timers = declared.keeps_clock;
        wants_typed_deltas = declared.captures_typed_deltas && saves_deltas();
        digest_kind = declared.digest_kind;
        check_command = declared.check_command;
        frees_space = declared.frees_space;
        awaits_agreement = machine_has_timers || check_command != nullptr;
        reply_converter = detail::reply_codec_of(machine);
        queue_completion = [](node_state& state, operation& request, error status,
                              buffer&& reply) noexcept {
            static_cast<node_parts&>(state).queue.finish(request, status, std::move(reply));
        };
    }
    // Destroys the core first, because it may hold buffers of the storage or the transport.
    ~node_parts() { core.reset(); }

    /// Reports to the throttle policy that background work, such as a snapshot transfer, has
    /// processed `bytes`. Returns the time at which that work may continue. With `ignores_log`, the
    /// policy is told that the log is idle.
    instant admitted(bulk_use use, u64 bytes, bool ignores_log = false) noexcept {
        const u32 bounded = static_cast<u32>(std::min<u64>(bytes, 1U << 30));
        return policies.throttle.admit({use, bounded, log_busy() && !ignores_log}, now);
    }
    bool saves_deltas() const noexcept {
        return detail::capabilities_of(machine).captures_deltas &&
               detail::store_capabilities_of(snapshots).keeps_deltas;
    }
    bool log_busy() const noexcept { return now - appended_at < milliseconds(50); }
    void notify(const auto& what) noexcept { detail::notifier<Policies>{policies, feed}(what); }

    /// Validates `candidate`, including the options that depend on the state machine.
    result<void> check_options(const node_options& candidate) const noexcept {
        if (candidate.digest_interval.ns != 0 && !detail::capabilities_of(machine).has_digest)
            return error{errc::invalid_option, 0, detail::option_errors.no_digest};
        return candidate.validate();
    }

    Storage storage;
    Transport transport;
    StateMachine machine;
    SnapshotStore snapshots;
    Policies& policies;
    applier<StateMachine> queue{machine, saves_deltas(), &listeners};
    detail::corrupt_state<node_parts> corruption{*this};
};

RAFTKIT_NAMESPACE_END
