#pragma once
// What the components of one node share: its parts, the core and the machine queue. The driver, the
// start, snapshots and what runs in the background hold a reference to this.

#include <memory>
#include <optional>
#include <utility>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/concepts/transport.hpp>
#include <raftkit/core/consensus.hpp>
#include <raftkit/node/applier.hpp>
#include <raftkit/node/clocks.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
struct node_parts {
    using storage_type = Storage;
    using transport_type = Transport;
    using machine_type = StateMachine;
    using store_type = SnapshotStore;
    using policies_type = Policies;

    node_parts(node_options numbers, Storage log, Transport wire, StateMachine state,
               SnapshotStore store, Policies& rules)
        : options(std::move(numbers)),
          storage(std::move(log)),
          transport(std::move(wire)),
          machine(std::move(state)),
          snapshots(std::move(store)),
          policies(rules) {}

    completion_port port() noexcept { return {&inbox}; }
    // Every operation of the node ends by this, once, and finishes in the apply context.
    void end(operation& who, error how, buffer reply = {}) {
        RAFTKIT_ASSERT(operations > 0);
        --operations;
        queue.finish(who, how, std::move(reply));
    }
    auto ender() noexcept {
        return [this](operation& who, error how) { end(who, how); };
    }
    // When the throttle lets bulk work go on that has just moved so many bytes.
    instant admitted(bulk_use use, u64 bytes) noexcept {
        const u32 bounded = static_cast<u32>(std::min<u64>(bytes, 1u << 30));
        return policies.throttle.admit({use, bounded, log_busy()}, now);
    }
    static constexpr bool tells_throttle =
        log_watching_throttle<bare<decltype((std::declval<Policies&>().throttle))>>;
    bool log_busy() const noexcept { return now - appended_at < milliseconds(50); }
    template <class Event>
    void notify(const Event& what) noexcept {
        raftkit::tell(policies.observer, what);
    }

    result<void> check(const node_options& numbers) const noexcept {
        if (numbers.digest_interval.ns != 0 && !detail::can_digest(machine))
            return error{errc::invalid_option, 0, "digest_interval: StateMachine has no digest()"};
        return numbers.validate();
    }
    void limit_batches() noexcept {
        if constexpr (requires { storage.batches_max(u32{}); })
            storage.batches_max(options.persist_batches_max);
    }
    void announce_frames() noexcept {
        if constexpr (need::transport_expect_frames<Transport>) {
            transport.expect_frames(need::frame_sizes::for_payload(
                std::max(options.message_bytes_max, options.command_bytes_max)));
        }
    }

    node_options options;
    node_clocks clocks;
    mailbox inbox;
    Storage storage;
    Transport transport;
    StateMachine machine;
    SnapshotStore snapshots;
    Policies& policies;
    applier<StateMachine> queue{machine, chaining_store<SnapshotStore>};
    std::optional<core::consensus> core;  // from the end of recovering on
    identity self;                        // as stored
    node_phase phase = node_phase::recovering;
    bool closing = false;
    bool storage_open = false;
    instant now{};
    u64 operations = 0;  // begun and not ended
    u64 log_bytes = 0;
    instant appended_at{-1'000'000'000};  // the last persist with entries
    u64 appended_entries = 0, appended_bytes = 0;
    std::optional<index_t> archived;  // the log up to there; none: there is no archive
};

RAFTKIT_NAMESPACE_END
