#pragma once
// Serves linearizable reads with ReadIndex (Thesis §6.4) or a leader lease, on the leader and on
// followers. A leader handles its own read_anywhere() like a follower's, without the network.
//
//   read() ─────────────────────────────────────────▶ core.read ─▶ read_ready ─▶ applier
//   read_anywhere() ─▶ ReadIndex request (read_ask) ─▶ core.read ─▶ reply (read_tell) ─▶ applier
//
// Invariants: every read index comes from the leader's core. A read index never advances the local
// commit index, because the local log may hold a different entry at that index. The applier runs a
// read only after it has applied the read index. Event loop only.

#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/detail/requests/read_index_requests.hpp>
#include <raftkit/node/requests.hpp>
#include <raftkit/node/sleep_watch.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Applier, class Peers>
class read_coordinator {
public:
    read_coordinator(node_state& state, Applier& applier, Peers& peers, requests& waiting) noexcept
        : state_(state), applier_(applier), peers_(peers), waiting_(waiting) {}

    /// The reads of read_anywhere() that wait for a read index.
    read_index_requests outgoing;

    void read_stale(operation& request) noexcept {
        request.next = nullptr;
        serve(request, {});
    }

    /// Starts to confirm leadership for all reads collected since the last call, which share one
    /// round of heartbeats. `time_is_fresh` means that no read has arrived since the clock was
    /// read.
    void flush(bool time_is_fresh) noexcept {
        RAFTKIT_ASSERT(state_.core.has_value());
        if (!outgoing.idle()) request_read_index(time_is_fresh);
        if (!incoming_.empty()) confirm_incoming(time_is_fresh);
        if (!waiting_.has_collected()) return;
        const result<void> begun =
            state_.core->read(waiting_.next_round(), may_use_lease(time_is_fresh));
        operation* reads = waiting_.take_collected();
        begun ? waiting_.asked(reads) : fail(*reads, begun.why());
    }

    /// Serves or fails the reads that waited for a round of heartbeats to confirm leadership.
    void on_read_ready(const read_ready& ready) noexcept {
        if ((ready.id.value & incoming_round_bit) != 0) return reply_to_incoming(ready);
        if (operation* reads = waiting_.confirmed(ready.id))
            ready.status ? fail(*reads, ready.status) : serve(*reads, ready.at);
    }

    /// Handles a ReadIndex request. A node outside the configuration is rejected, because it
    /// receives no entries and would wait for its read index forever.
    void on_read_index_request(node_id from, const core::read_ask& request) noexcept {
        const auto reject = [&](errc why) {
            reply(from, {request.number, {}, state_.leader(), why});
        };
        if (!state_.leads()) return reject(errc::not_leader);
        if (from != state_.self.self && state_.core->members().find(from) == nullptr)
            return reject(errc::not_member);
        u32 waiting = 0;
        for (const incoming_request& other : incoming_) waiting += other.from == from;
        if (waiting >= incoming_per_peer_max) return reject(errc::busy);
        incoming_.push_back({from, request, {}});
    }

    void on_read_index_reply(node_id from, const core::read_tell& reply) noexcept {
        if (!outgoing.is_open(reply.number, from)) return;
        const bool deposed = reply.status == errc::not_leader;
        if (std::exchange(deposed_leader_, deposed ? from : node_id{}) != from)
            deposed_since_ = state_.now;
        if (reply.status == errc::ok && reply.index) {
            return outgoing.close(reply.number, reply.index,
                                  [&](operation& reads) { serve(reads, reply.index); });
        }
        // The request stays open and is retried if the leader was busy, or if it was deposed so
        // recently that a new leader may soon be known.
        const bool no_successor =
            deposed && state_.now - deposed_since_ >= state_.options.election_timeout_max;
        if (!no_successor && reply.status != errc::not_member) return;
        deposed_leader_ = {};
        const error why = no_successor ? error{errc::not_leader, 0, "core.read", reply.leader.value}
                                       : error{errc::not_member, 0, request_errors.read_not_member};
        outgoing.close(reply.number, {}, [&](operation& reads) {
            unlink_each(reads, [&](operation& read) { state_.complete(read, why); });
        });
    }

    /// Fails all reads that wait for a read index from the leader.
    void fail_outgoing(error why) noexcept {
        outgoing.close_all([&](operation& reads) { fail(reads, why); });
    }

private:
    // This bit is set in the ids of the heartbeat rounds that confirm ReadIndex requests, to
    // distinguish them from the rounds that confirm a local read().
    static constexpr u64 incoming_round_bit = u64{1} << 63;
    static constexpr u32 incoming_per_peer_max = 32;

    struct incoming_request {
        node_id from;
        core::read_ask request;
        request_id round;  // 0 until the request has been passed to the core.
    };

    void serve(operation& reads, index_t at) noexcept {
        for (operation* read = &reads; read != nullptr; read = read->next) --state_.operations;
        applier_.read(reads, at);
    }
    void fail(operation& reads, error why) noexcept {
        unlink_each(reads, [&](operation& read) { state_.reject(read, why); });
    }
    void reply(node_id to, const core::read_tell& message) noexcept {
        to == state_.self.self ? on_read_index_reply(to, message) : peers_.send(to, message);
    }

    // Returns true if the current time is reliable enough to check leases and staleness bounds.
    // Without a clock, the time passed to poll() says nothing about a read that arrived later.
    bool check_clock(bool time_is_fresh) noexcept {
        if (!time_is_fresh && state_.clocks.monotonic == nullptr) return false;
        if (state_.clocks.slept != nullptr && suspension_.slept(state_.clocks.slept)) {
            state_.core->slept();
            outgoing.forget_freshness();
        }
        return true;
    }
    // Returns true if a read may be served from the leader lease. If reconfigure() has enabled
    // leases, they take effect only after a restart, because this process has told its followers
    // that it uses none.
    bool may_use_lease(bool time_is_fresh) noexcept {
        state_.refresh_time();
        return state_.options.lease_reads && !peers_.own().takes_no_lease &&
               check_clock(time_is_fresh);
    }

    [[gnu::noinline]] void request_read_index(bool time_is_fresh) noexcept {
        if (outgoing.has_bounded()) {
            const auto clock = state_.clocks.monotonic;
            const instant now = clock != nullptr ? std::max(state_.now, clock()) : state_.now;
            outgoing.serve_bounded(check_clock(time_is_fresh) ? now : never, state_.core->applied(),
                                   [this](operation& reads, index_t at) { serve(reads, at); });
        }
        const node_id leader = state_.leader();
        if (!leader) return outgoing.close_all([this](operation& reads) { hold_or_fail(reads); });
        const bool remote = leader != state_.self.self;
        if (remote && !may_support_read_index(leader)) {
            const char* where =
                Peers::has_extensions ? request_errors.read_needs_protocol_2 : "core.read";
            return fail_outgoing({errc::not_leader, 0, where, leader.value});
        }
        // A removed node fails its reads itself when a request goes unanswered. The members may be
        // rejecting its connections, so their `not_member` reply might never arrive.
        if (remote && outgoing.has_lost(state_.now) && removal_is_applied())
            return fail_outgoing({errc::not_member, 0, node_errors.removed});
        const auto number =
            outgoing.next(leader, state_.now, state_.options.heartbeat_interval * 2);
        if (!number) return;
        const core::read_ask request{*number, state_.options.lease_reads};
        if (!remote) return on_read_index_request(leader, request);
        peers_.send(leader, request);
        peers_.flush();
    }

    void hold_or_fail(operation& reads) noexcept {
        unlink_each(reads, [this](operation& read) {
            if (state_.should_wait_for_leader(read)) return waiting_.hold(read);
            state_.complete(read, {errc::not_leader, 0, "core.read"});
        });
    }

    bool removal_is_applied() const noexcept {
        const configuration& latest = state_.core->members();
        return !latest.members.empty() && latest.find(state_.self.self) == nullptr &&
               latest.index <= state_.core->applied();
    }

    // Returns true if `leader` supports ReadIndex requests, or may yet announce that it does. A
    // leader announces its protocol version right after connecting. If no announcement arrives
    // within an election timeout, something between the two nodes drops extension messages.
    bool may_support_read_index(node_id leader) noexcept {
        if (const u8 version = peers_.protocol_version(leader)) return version >= 2;
        if (std::exchange(unannounced_leader_, leader) != leader) unannounced_since_ = state_.now;
        return state_.now - unannounced_since_ < state_.options.election_timeout_min;
    }

    [[gnu::noinline]] void confirm_incoming(bool time_is_fresh) noexcept {
        if (incoming_.back().round) return;
        const bool lease = may_use_lease(time_is_fresh);
        incoming_.erase_if([&](incoming_request& each) {
            if (each.round) return false;
            each.round = {incoming_round_bit | ++incoming_rounds_};
            if (state_.core->read(each.round, lease && each.request.lease_allowed)) return false;
            reply(each.from, {each.request.number, {}, state_.leader(), errc::not_leader});
            return true;
        });
    }

    void reply_to_incoming(const read_ready& ready) noexcept {
        const incoming_request* found = first_where(
            incoming_, [&](const incoming_request& each) { return each.round == ready.id; });
        RAFTKIT_ASSERT(found != incoming_.end());
        const incoming_request confirmed = *found;
        incoming_.erase(found);
        const node_id successor = ready.status && !state_.leads() ? state_.leader() : node_id{};
        reply(confirmed.from, {confirmed.request.number, ready.at, successor, ready.status.code});
        if (!ready.status) state_.core->tell_commit(confirmed.from);
    }

    node_state& state_;
    Applier& applier_;
    Peers& peers_;
    requests& waiting_;
    lean_vector<incoming_request> incoming_;
    u64 incoming_rounds_ = 0;
    node_id deposed_leader_;      // The node that answered the last request with `not_leader`.
    node_id unannounced_leader_;  // A leader whose protocol version is still unknown.
    instant deposed_since_{}, unannounced_since_{};
    suspension::watch suspension_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
