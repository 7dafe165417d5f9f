#pragma once
// Announces what this node's software supports, records the announcements of its peers, and sends
// extension messages (protocol version 2).
//
// Invariant: no extension message goes to a peer that is known to use protocol version 1. If the
// transport does not support extension messages, every peer counts as using version 1. Event loop
// only.

#include <raftkit/base/detail/load/announced_latency.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/concepts/transport.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/status.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Transport>
class peer_capabilities {
public:
    static constexpr bool has_extensions = need::transport_notes<Transport>;

    peer_capabilities(node_state& state, Transport& transport) noexcept
        : state_(state), transport_(transport) {}

    const core::about& own() const noexcept { return own_; }
    const core::peer_programs& others() const noexcept { return others_; }

    /// Announces this node's capabilities for the first time. A witness executes no commands, so it
    /// claims to support every command version and state machine feature.
    void introduce(const auto& machine, prng& random) noexcept {
        own_.level_max = core::level_newest;
        own_.commands_max = state_.is_witness ? ~u32{0} : detail::capabilities_of(machine).commands;
        own_.traits = detail::capabilities_of(machine).takes_request_ids
                          ? core::traits_of_exactly_once
                          : u16{0};
        own_.traits |= core::trait_typed_deltas;
        own_.command_bits = detail::capabilities_of(machine).command_bits;
        if (state_.machine_has_timers) own_.traits |= core::trait_timers;
        if (state_.is_witness) own_.traits = witness_traits;
        if constexpr (has_extensions) {
            own_.priority = 0;
            own_.speaks_max = core::wire_newest;
            own_.process = random.next() | 1;
            own_.accepts_large_notes = need::transport_large_notes<Transport>;
            own_.accepts_request_ranges = true;
            own_.has_diverged = state_.troubles.has_diverged;
            own_.compares_digests = state_.compares_digests();
            own_.digest_kind = state_.digest_kind;
            own_.takes_no_lease = !state_.options.lease_reads;
            transport_.announce_program(own_);
        }
    }

    /// Announces this node's capabilities to its peers again if they have changed. A node that
    /// should not lead announces priority 0.
    void announce(const auto& duties) noexcept {
        RAFTKIT_ASSERT(state_.transport_open);
        const health_verdict verdict = state_.verdict();
        const bool is_fit = verdict.to_lead == node_health::obstacle::none;
        core::about next = own_;
        next.priority = static_cast<u8>(is_fit ? state_.options.priority : 0);
        next.dependable = verdict.is_dependable && next.priority == 0;
        next.on_probation = verdict.to_lead == node_health::obstacle::recently_failed;
        next.has_backlog = state_.troubles.has_backlog;
        next.wants_vote = state_.options.care.stands_by && state_.phase == node_phase::serving;
        const duration latency = state_.leads() ? state_.inbox.commit_latency() : duration{};
        next.commit_latency_ms = latency_.update(latency, state_.now);
        duties.announce(next);
        next.stalled = verdict.is_stalled;
        if (std::exchange(own_, next) != next) transport_.announce_program(own_);
    }

    /// Announces at once that a capture is about to block the event loop, or has ended.
    void announce_capture([[maybe_unused]] bool capturing) noexcept {
        if constexpr (has_extensions) {
            if (!state_.transport_open) return;
            own_.capturing = capturing;
            transport_.announce_program(own_);
            flush();
        }
    }
    /// Keeps the core from treating a pause for a capture as a failure.
    void excuse_pauses() noexcept {
        if (state_.pauses().empty() || !state_.core) return;
        state_.pauses().for_each_recent(
            state_.now, state_.options.for_core(),
            [this](node_id paused, instant until) { state_.core->excuse_silence(paused, until); });
    }

    void on_announcement(node_id peer, const core::about& announced) noexcept {
        others_.heard(peer, announced, state_.now, state_.core ? &state_.core->members() : nullptr);
        share_with_core();
        if (!announced.capturing) return state_.pauses().end(peer, state_.self.group, state_.now);
        if (state_.core && state_.core->members().find(peer) != nullptr)
            state_.pauses().begin(peer, state_.self.group, state_.now, state_.options.for_core());
    }
    void on_disconnected(node_id peer) noexcept {
        others_.disconnected(peer);
        state_.pauses().end(peer, state_.self.group, state_.now);
    }
    /// Handles the transport's report that a peer's process seems to have exited. The report is
    /// ignored unless the peer's last announcement came from that process.
    void on_process_exit(node_id peer, u64 process) noexcept {
        const core::peer_programs::entry* last = others_.find(peer);
        if (!state_.core || last == nullptr || last->program.process != process) return;
        state_.core->peer_exited(peer, last->program);
    }
    /// Gives the core access to the peers' announced capabilities, but only after the first
    /// announcement has arrived. Until then, the transport may be dropping extension messages, and
    /// the core would wait for them forever.
    void share_with_core() noexcept {
        if (state_.core && !others_.empty()) state_.core->programs_are(others_);
    }

    /// Returns 0 if the peer's version is not known yet.
    u8 protocol_version(node_id peer) const noexcept {
        if (peer == state_.self.self) return own_.speaks_max;
        return has_extensions ? others_.speaks(peer) : u8{1};
    }
    /// Returns true if a forwarded command or reply for `peer` may exceed `passed_bytes_max`.
    bool can_send_large_notes(node_id peer) const noexcept {
        const core::peer_programs::entry* last = others_.find(peer);
        return own_.accepts_large_notes && last != nullptr && last->program.accepts_large_notes;
    }
    /// Returns true if `peer` is connected, and reads the requests of a range_writer.
    bool can_send_ranges(node_id peer) const noexcept {
        const core::about* running = others_.running_at(peer);
        return running != nullptr && running->accepts_request_ranges;
    }
    void send([[maybe_unused]] node_id to, [[maybe_unused]] const core::note& body) noexcept {
        if constexpr (has_extensions) {
            if (protocol_version(to) != 1)
                transport_.send_note({to, state_.self.incarnation, body});
        }
    }
    /// Sends the extension messages that the transport has gathered, without waiting for more.
    void flush() noexcept {
        if constexpr (need::transport_flush<Transport>) {
            if (state_.transport_open) transport_.flush();
        }
    }

    void describe(node_status& into) const noexcept {
        into.speaks = own_.speaks_max;
        // Without extension messages, no peer can announce its version.
        const auto version_of = [this](node_id peer) {
            return has_extensions || peer == state_.self.self ? protocol_version(peer) : u8{0};
        };
        if (into.leader) into.leader_speaks = version_of(into.leader);
        for (u32 i = 0; i < into.peer_count; ++i) {
            core::peer_status& peer = into.peers[i];
            peer.speaks = version_of(peer.id);
            peer.unfit_to_lead = state_.succession.fitness_of(peer.id) < fitness::unknown;
            peer.has_diverged = state_.core->has_diverged(peer.id);
        }
    }

private:
    node_state& state_;
    Transport& transport_;
    core::about own_;
    announced_latency latency_;
    core::peer_programs others_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
