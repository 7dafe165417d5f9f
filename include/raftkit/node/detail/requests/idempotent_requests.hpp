#pragma once
// Retries the idempotent requests that were submitted to this node until the session table, which
// deduplicates requests in the state machine, has determined their outcome. Each attempt goes to
// the current leader, which may be this node.
//
//   begin ─▶ wait for a leader ─▶ send an attempt ─▶ result ─▶ apply its index ─▶ complete
//                   ▲                   │
//                   └───────────────────┘ timeout, new leader, or temporary rejection
//
// Requests without a client-supplied id are numbered by the node's session_stream, which also says
// when each of them may be sent. The open_request_list holds the requests and completes them.
// Event loop only.

#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/node/detail/requests/open_request_list.hpp>
#include <raftkit/node/detail/requests/rejected_requests.hpp>
#include <raftkit/node/detail/requests/request_forwarder.hpp>
#include <raftkit/session/detail/stream.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// `Types` names the types of the objects that the constructor receives (see driver.hpp).
template <class Types, class Proposer>
class idempotent_requests
    : public request_forwarder<typename Types::machine, Proposer, typename Types::peers,
                               idempotent_requests<Types, Proposer>> {
public:
    idempotent_requests(node_state& state, typename Types::machine& machine,
                        typename Types::applier& applier, Proposer& proposer,
                        overload_control& overload, typename Types::peers& peers,
                        typename Types::levels& levels, typename Types::notify notify) noexcept
        : idempotent_requests::request_forwarder(state, proposer, peers, *this),
          state_(state),
          machine_(machine),
          proposer_(proposer),
          overload_(overload),
          peers_(peers),
          levels_(levels),
          open_(state, applier, overload, notify) {}

    /// Chooses a random session and request numbers, so that the requests and replies of an earlier
    /// process cannot be mistaken for this one's.
    void start(prng& random, bool applies_inline) noexcept {
        RAFTKIT_ASSERT(open_.empty());
        this->applies_inline_ = applies_inline;
        open_.restart(random.next() >> 2);  // The numbers stay below `range_bit`.
        store_le(session_, random.next());
    }

    /// Begins a propose_once() that has passed validation. If the client supplied no request id,
    /// the request gets one in this node's session.
    void begin(proposal& submitted) {
        const bool own_id = submitted.what == operation::kind::propose_once;
        if (!own_id && !is_valid_request_key(static_cast<any_member::write&>(submitted).key))
            return state_.complete(submitted, {errc::invalid_option, 0, request_errors.bad_id});
        advance_if_due();
        if (!leader_) return state_.complete(submitted, {errc::not_leader, 0, "core.propose"});
        if (const error why = own_id ? check_early(command_of(submitted)) : error{})
            return state_.complete(submitted, why);
        const u64 bytes = command_of(submitted).size() + own_frame_bytes;
        if (proposer_.hold_for_prediction(submitted, bytes)) return;
        if (const error why = admit(submitted, bytes)) return state_.complete(submitted, why);
        const u64 number = open_.end();
        open_request& request = open_.add(submitted);
        if (own_id && !open_.is_node_current()) request.must_apply = state_.core->leaders_commit();
        advance_request(number, request);
        open_.pop_completed();
    }

    /// If the first attempt of `previous` has just been appended or forwarded, sends the requests
    /// at the head of the list `rest` together with it, and unlinks them.
    void begin_range(const operation& previous, operation*& rest) {
        if (open_.empty() || open_.back().submitted != &previous || !is_idempotent(*rest) ||
            blocked_ || session_waits_ || stream_.is_limited())
            return;
        open_request& head = open_.back();
        const bool lags = state_.core->leaders_commit() > state_.core->applied();
        if (head.local_attempts != 0) {
            if (!lags && !id_of(head).settles) append_range(rest);
        } else if (head.forwarded.is_unanswered() && state_.knows_leader() &&
                   peers_.can_send_ranges(leader_)) {
            if (!lags || open_.is_node_current())
                forward_range(rest, head.forwarded, head.retry_at);
        }
    }

    /// Reports that the state machine has just been busy for `time`. The leader has probably spent
    /// that time on the same entries, so the wait for its answers does not count it.
    void on_long_step(duration time) {
        if (time >= state_.options.heartbeat_interval / 2) window_.excuse_until(state_.now + time);
        advance();
    }
    void advance() {
        advance_if_due();
        this->flush();
    }

    /// Handles the session table's decision, which the entry `at` has caused. `is_applying` means
    /// that the event loop is applying that entry now, so the request's callback can run at once.
    void on_decided(node_id from, u64 number, error status, index_t at, bytes_view reply,
                    bool is_applying) {
        if (!open_.contains(number)) return;
        open_request& request = open_[number];
        if (!record_response(from, request)) return;
        // If an attempt was only late, the answers to the following ones are about to arrive.
        if (request.forwarded.has_timed_out() && !stream_.is_in_flight(request.sequence))
            session_resumes_at_ = state_.now + state_.options.heartbeat_interval / 2;
        const bool was_executed = !status || status.code == errc::reply_lost;
        was_executed ? stream_.on_executed(request.sequence) : stream_.abandon(request.sequence);
        if (!is_applying && request.forwarded.any() && from == leader_)
            window_.on_decided(number, request.forwarded, state_.now, state_.options);
        if (request.copy) {
            open_.discard_copy(request, true);
            return open_.pop_completed();
        }
        // on_applied() pops the requests of a whole step.
        if (is_applying) return open_.complete_inside_apply(request, status, reply.bytes());
        open_.complete_after(at, number, from, status, reply);
    }

    /// Handles an attempt that was rejected, or whose outcome is unknown.
    [[gnu::noinline]] void on_attempt_failed(node_id from, u64 number, error status) {
        open_.pop_completed();
        if (!open_.contains(number)) return;
        open_request& request = open_[number];
        if (!record_response(from, request)) return;
        // If a snapshot or a leader change has hidden the outcome of the attempt, a retry learns
        // the outcome from the session table.
        const bool rejected = outcome_of(status.code) == outcome::not_done;
        request.may_have_executed |= !rejected;
        request.status = rejected ? status : error{};
        // This result is from an earlier leader. The retry with the new leader is already
        // scheduled.
        if (from != leader_) return;
        if (is_rejected_for_space(status)) overload_.on_leader_full();
        if (request.is_permanently_rejected(from == state_.self.self)) {
            fail(request, status);
            return open_.pop_completed();
        }
        const instant after_pause = state_.now + state_.options.heartbeat_interval / 2;
        due_ = earliest(due_, after_pause);
        if (!request.has_own_id()) {
            request.retry_at = after_pause;
        } else if (stream_.is_in_flight(request.sequence)) {
            // A gap is the fault of an earlier request, which has caused the pause if it needs one.
            if (!is_caused_by(status, request_errors.previous_pending)) {
                session_resumes_at_ = after_pause;
                if (rejected) stream_.slow_down();
            }
            end_own_attempt(request);
        }
        // A later attempt has reached the leader, so the oldest one is no longer being transferred.
        open_request& oldest = open_.front();
        if (window_.has_large_attempt() && oldest.forwarded.is_unanswered() &&
            oldest.forwarded.position < request.forwarded.position)
            oldest.retry_at = earliest(oldest.retry_at, state_.now + oldest.forwarded.timeout);
    }

    void on_congestion(core::peer_congested report) noexcept {
        if (blocked_ && !report.congested) due_ = earliest(due_, state_.now);
    }
    /// Schedules the retry of large attempts that were lost with the connection to `peer`, because
    /// their timeout is long.
    void on_disconnected(node_id peer) noexcept {
        if (peer == leader_ && window_.has_large_attempt()) forget_attempts();
    }
    void on_applied() {
        open_.on_applied();
        if (awaited_index_ != index_max && awaited_index_ <= state_.core->applied()) advance_all();
    }
    void check_cancellations() noexcept { due_ = earliest(due_, state_.now); }
    void fail_all(errc why) {
        for (; !open_.empty(); open_.pop_front()) {
            if (open_.front().submitted != nullptr)
                fail(open_.front(), {why, 0, request_errors.request});
        }
        RAFTKIT_ASSERT(window_.empty());
    }
    instant deadline() const noexcept { return open_.empty() ? never : due_; }

private:
    static constexpr u32 session_bytes = 8, own_frame_bytes = frame_bytes_for(session_bytes);

    error admit(const proposal& submitted, u64 bytes) {
        const error why =
            overload_.admits(bytes, submitted.deadline) ? error{} : overload_.reject(bytes);
        if (submitted.what == operation::kind::propose_once) return why;
        return gaps_.decide(static_cast<const any_member::write&>(submitted).key, why);
    }

    // Begins the requests at the head of `rest`, until one cannot join them. `send(submitted,
    // frame)` makes the first attempt and returns the request that it has added, or null.
    void take_range(operation*& rest, auto send) {
        const instant expiry = machine_.latest_until();
        command_frame own_frame(own_id_of(stream_.next_number(), expiry));
        while (rest != nullptr && is_idempotent(*rest)) {
            auto& submitted = static_cast<proposal&>(*rest);
            if (submitted.large.valid() || submitted.cancel_asked.load(std::memory_order_relaxed))
                return;
            const bool own_id = submitted.what == operation::kind::propose_once;
            lean_optional<command_frame> client_frame;
            if (own_id) {
                own_frame.set_number(stream_.next_number());
            } else {
                const auto& id = static_cast<any_member::write&>(submitted).key;
                if (id.settles || !is_valid_request_key(id)) return;
                client_frame.emplace(id);
            }
            open_request* const request =
                send(submitted, (own_id ? own_frame : *client_frame).bytes());
            if (request == nullptr) return;
            ++state_.operations;
            if (own_id) assign_id(*request, expiry);
            due_ = earliest(due_, submitted.deadline);
            rest = std::exchange(submitted.next, nullptr);
        }
    }
    void append_range(operation*& rest) {
        proposer_.propose_range([&](auto add) {
            take_range(rest, [&](proposal& submitted, byte_span frame) -> open_request* {
                if (!this->add_to_range(add, {leader_, open_.end()}, frame, submitted.command,
                                        submitted.deadline))
                    return nullptr;
                open_request& request = open_.add(submitted);
                request.retry_at = never;
                request.local_attempts = 1;
                return &request;
            });
        });
    }
    [[gnu::flatten]] void forward_range(operation*& rest, forwarding_window::attempts head,
                                        instant retry_at) {
        const u32 agreed = state_.core->members().commands;
        overload_control::range_budget budget = overload_.begin_range();
        take_range(rest, [&](proposal& submitted, byte_span frame) -> open_request* {
            const byte_span command = submitted.command;
            const u64 bytes = frame.size() + command.size();
            if (state_.operations >= state_.options.operations_max ||
                !budget.take(bytes, submitted.deadline) || check_size(command) ||
                is_large_payload(bytes) || !window_.has_space(bytes) ||
                proposer_.check_command(command, agreed))
                return nullptr;
            this->gather(leader_, open_.end(), frame, command, submitted.deadline);
            open_request& request = open_.add(submitted);
            request.forwarded = window_.add_to_range(head, bytes);
            request.may_have_executed = true;
            request.retry_at = retry_at;
            return &request;
        });
    }

    error check_size(byte_span command) const noexcept {
        if (command.size() <= state_.options.command_bytes_max) return {};
        return {errc::too_large, 0, core_errors.command_too_large, command.size()};
    }
    // A command that is rejected after it has got its number holds up its successors for a retry.
    error check_early(byte_span command) const noexcept {
        if (const error why = check_size(command)) return why;
        const configuration& members = state_.core->members();
        const bool is_upgrading =
            members.commands < peers_.own().commands_max || state_.unknown_command_bits != 0;
        // The configuration of a new cluster or a lagging follower is about to change.
        if (!is_upgrading || (members.traits & core::trait_keyed) == 0 ||
            state_.core->leaders_commit() > state_.core->commit())
            return {};
        return proposer_.check_command(command, members.commands);
    }

    bool needs_id(const open_request& request) const noexcept {
        return request.has_own_id() && !stream_.holds(request.sequence);
    }
    // A request gets its id with its first attempt, so that one that expires unsent leaves no gap.
    void assign_id(open_request& request, instant expiry) {
        request.sequence = stream_.add(request.submitted->deadline);
        request.expiry = expiry;
    }
    void end_own_attempt(open_request& request) noexcept {
        request.retry_at = {};
        stream_.on_attempt_failed(request.sequence, request.is_in_doubt());
        hold_session();
    }
    // Keeps new requests of the session from overtaking earlier ones until the next scan.
    void hold_session() noexcept {
        session_waits_ = true;
        schedule_scan();
    }
    void advance_if_due() {
        const bool new_leader = leader_ != state_.leader() || term_ != state_.core->term();
        if (new_leader) {
            leader_ = state_.leader();
            term_ = state_.core->term();
            disabled_since_ = never;
            stream_.on_new_leader();
            session_resumes_at_ = {};
            window_.on_new_leader();
            forget_attempts();
        }
        if (new_leader || state_.now >= due_) advance_all();
    }
    // Ends an attempt. Returns false if its request has already been decided or has completed.
    bool record_response(node_id from, open_request& request) noexcept {
        if (request.submitted == nullptr || request.decided_at) return false;
        request.local_attempts -= from == state_.self.self;
        if (request.forwarded.is_unanswered()) {
            if (blocked_) due_ = earliest(due_, state_.now);
            window_.remove(request.forwarded);
        }
        if (session_waits_ || request.copy) schedule_scan();
        return true;
    }

    any_member::request_key id_of(const open_request& request) noexcept {
        if (!request.has_own_id()) return static_cast<any_member::write*>(request.submitted)->key;
        if (needs_id(request)) return own_id_of(stream_.next_number(), machine_.latest_until());
        return own_id_of(request.sequence, request.expiry);
    }
    any_member::request_key own_id_of(u64 sequence, instant expiry) const noexcept {
        return {as_text(session_), sequence, stream_.answered(), expiry, true, false};
    }
    void forget_attempts() noexcept {
        for (u64 number = open_.first(); number != open_.end(); ++number) {
            open_request& request = open_[number];
            window_.remove(request.forwarded);
            request.retry_at = {};
            request.forwarded.timeout = {};
            if (stream_.is_in_flight(request.sequence)) end_own_attempt(request);
        }
        due_ = earliest(due_, state_.now);
    }

    // The scan waits for the next event-loop iteration, so that it serves a whole batch of results.
    void schedule_scan() noexcept { due_ = earliest(due_, state_.now + nanoseconds(1)); }

    [[gnu::noinline]] void advance_all() {
        due_ = never;
        awaited_index_ = index_max;
        blocked_ = session_waits_ = false;
        for (u64 number = open_.first(); number != open_.end(); ++number) {
            if (open_.contains(number) && open_[number].submitted != nullptr)
                advance_request(number, open_[number]);
        }
        open_.pop_completed();
        // Requests expire one after another, and must not cause a scan each.
        const auto count = static_cast<i64>(open_.size());
        if (count > 1000) due_ = std::max(due_, state_.now + nanoseconds(50) * count);
    }

    void advance_request(u64 number, open_request& request) {
        const configuration& members = state_.core->members();
        if (request.decided_at && request.decided_at <= state_.core->applied())
            return open_.complete_decided(request);
        if (!request.copy) expire_if_due(request);
        if (request.submitted == nullptr) return;
        // A removed node receives no more entries, and no leader accepts its requests.
        if (leader_ != state_.self.self && !members.members.empty() &&
            members.find(state_.self.self) == nullptr)
            return fail(request, {errc::not_member, 0, node_errors.removed});
        if (request.submitted->deadline > state_.now)
            due_ = earliest(due_, request.submitted->deadline);
        if (request.decided_at) return;
        if (request.retry_at <= state_.now)
            request.retry_at = window_.queued_until(number, request.forwarded, state_.options);
        if (request.retry_at <= state_.now) {
            window_.remove_for_retry(request.forwarded);
            if (stream_.is_in_flight(request.sequence)) {
                stream_.restart_slowly();
                end_own_attempt(request);
            }
        }
        if (request.copy && !request.forwarded.is_unanswered() &&
            stream_.needed_until(request.sequence) <= state_.now)
            return fail(request, {});
        if (request.retry_at <= state_.now) try_attempt(number, request);
        if (request.submitted != nullptr && request.retry_at > state_.now)
            due_ = earliest(due_, request.retry_at);
    }

    void try_attempt(u64 number, open_request& request) {
        if (request.has_own_id()) {
            if (!session_waits_ && state_.now < session_resumes_at_)
                due_ = earliest(due_, session_resumes_at_);
            session_waits_ = session_waits_ || state_.now < session_resumes_at_ ||
                             !stream_.may_send(request.sequence);
            if (session_waits_) return;
        }
        const bool enabled = (state_.core->members().traits & core::trait_keyed) != 0;
        if (enabled && request.must_apply > state_.core->applied()) {
            awaited_index_ = std::min(awaited_index_, request.must_apply);
            blocked_ = true;
            return;
        }
        const bool ready = leader_ && state_.phase == node_phase::serving && !blocked_ &&
                           !proposer_.waits_for_replay();
        if (!enabled) wait_or_fall_back(request);
        if (enabled && ready) send_attempt(number, request);
        if (request.submitted == nullptr || request.retry_at > state_.now) return;
        blocked_ = true;
        due_ = earliest(due_, state_.now + state_.options.heartbeat_interval / 10);
    }

    // An expired or cancelled request leaves a copy if later requests of the session may need it to
    // be sent again, or if its bytes are still on their way to the leader.
    void expire_if_due(open_request& request) {
        const error why = request.expiry_error(state_.now, leader_);
        if (!why) return;
        if (request.decided_at || !request.is_in_doubt()) return fail(request, why);
        const instant needed_until = stream_.needed_until(request.sequence);
        const bool needs_copy = needed_until > state_.now || request.forwarded.is_unanswered();
        if (!needs_copy || !open_.fail_and_keep_copy(request, why, needed_until))
            fail(request, why);
    }
    void fail(open_request& request, error why) {
        window_.remove(request.forwarded);
        if (stream_.holds(request.sequence)) {
            stream_.abandon(request.sequence);
            hold_session();
        }
        open_.fail(request, why);
    }

    // Handles a request while the cluster has not enabled request ids. A newly bootstrapped cluster
    // enables them within a moment, so the request waits. In any other cluster, a request without a
    // client-supplied id becomes an ordinary proposal, and a request with one fails.
    void wait_or_fall_back(open_request& request) {
        if (leader_) disabled_since_ = earliest(disabled_since_, state_.now);
        const bool in_time =
            !leader_ || state_.now - disabled_since_ < state_.options.election_timeout_max;
        if (levels_.request_traits() && in_time) return;
        // The fallback is unsafe once an attempt has been made. That attempt used
        // a configuration with request ids, which is overwritten on this node but may survive on
        // others.
        if (!needs_id(request)) return fail(request, {errc::busy, 0, request_errors.not_enabled});
        window_.remove(request.forwarded);
        proposal& plain = open_.release(request);
        plain.what = operation::kind::propose;
        proposer_.submit(plain);
    }

    bool can_still_succeed(u64 bytes, instant deadline) const noexcept {
        if (leader_ == state_.self.self) return overload_.admits_again(bytes, deadline);
        return overload_.may_forward(stream_.size(), stream_.is_limited(), deadline);
    }
    void send_attempt(u64 number, open_request& request) {
        const proposal& submitted = *request.submitted;
        const byte_span command = command_of(submitted);
        if (const error why = check_size(command)) return fail(request, why);
        const any_member::request_key id = id_of(request);
        const command_frame frame(id);
        const u64 bytes = frame.bytes().size() + command.size();
        // The request may have waited since it was admitted. After it has got its number, its
        // rejection would fail its successors too.
        const bool is_first = needs_id(request);
        if (is_first && !can_still_succeed(bytes, submitted.deadline))
            return fail(request, overload_.reject(bytes));
        instant deadline = submitted.deadline;
        if (!is_first && request.is_in_doubt())
            deadline = std::max(deadline, stream_.needed_until(request.sequence));
        if (leader_ == state_.self.self) {
            ++request.local_attempts;
            request.retry_at = never;
        } else {
            if (is_large_payload(bytes)) {
                // The request waits until the leader is connected and has announced its version.
                if (peers_.others().running_at(leader_) == nullptr) return;
                if (!peers_.can_send_large_notes(leader_)) {
                    return fail(request, {errc::not_leader, 0, request_errors.too_large_to_forward,
                                          leader_.value});
                }
                if (state_.core->is_congested(leader_)) return;
            }
            if (!window_.has_space(bytes)) return;
            // The leader validates typed commands too, but its rejection of a forwarded attempt
            // could be reported only as `outcome_unknown`.
            if (!id.settles) {
                const error why = proposer_.check_command(command, state_.core->members().commands);
                if (why) return fail(request, why);
            }
            request.may_have_executed = true;
            request.retry_at = window_.add(request.forwarded, bytes, state_.now, state_.options);
        }
        if (is_first) {
            assign_id(request, id.until);
        } else if (request.has_own_id()) {
            stream_.on_resent(request.sequence);
        }
        this->send(leader_, number, frame.bytes(), command, deadline);
    }

    node_state& state_;
    typename Types::machine& machine_;
    Proposer& proposer_;
    overload_control& overload_;
    typename Types::peers& peers_;
    typename Types::levels& levels_;
    open_request_list<typename Types::applier, typename Types::notify> open_;
    // The id of this node's session. It is generated from a 64-bit seed, so more bytes would not
    // make it more unique.
    std::byte session_[session_bytes]{};
    session_stream stream_;
    instant session_resumes_at_{};  // The end of the pause after a failed attempt.
    forwarding_window window_;
    rejected_requests gaps_;
    node_id leader_;
    term_t term_;
    instant due_ = never, disabled_since_ = never;
    // The lowest `must_apply` that a request is waiting for.
    index_t awaited_index_ = index_max;
    // True if a request cannot be sent yet. Later requests then wait too, to preserve their order.
    bool blocked_ = false;
    bool session_waits_ = false;  // Like `blocked_`, but only for the requests of this session.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
