#pragma once
// Validates requests, appends proposals through the core, and tracks each one until its entry is
// committed or its outcome is decided otherwise (see pending.hpp).
//
// Invariant: a request that the proposer rejects was not executed and never will be, so a proposal
// is never rejected with `timed_out` or `cancelled`. Event loop only.

#include <raftkit/base/detail/call_expected.hpp>
#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/detail/requests/clock_writer.hpp>
#include <raftkit/node/detail/requests/overload_control.hpp>
#include <raftkit/node/pending.hpp>
#include <raftkit/node/requests.hpp>
#include <raftkit/snapshot/replacement.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// `MayFrame` is false if the state machine can never take request ids. Commands then never need
/// the header (frame) that carries such an id. `Machine` lets the proposer call the state machine's
/// command validator directly, and omit the code for timers.
template <class Admission, bool MayFrame, class Machine = void>
class proposer {
public:
    proposer(node_state& state, Admission& admission, requests& waiting,
             overload_control& overload) noexcept
        : state_(state), admission_(admission), waiting_(waiting), overload_(overload) {}

    pending& in_flight() noexcept { return in_flight_; }
    instant deadline() const noexcept { return earliest(in_flight_.deadline(), holds_until_); }

    /// Returns why `request`, which would append `bytes`, cannot begin, or no error. A `command`
    /// that is given may use an allowance on a full disk.
    error validate(const operation& request, u64 bytes, bool over_limit_allowed = false,
                   byte_span command = {}) noexcept {
        using enum operation::kind;
        RAFTKIT_ASSERT(state_.operations > 0);
        const operation::kind kind = request.what;
        if (state_.closing || state_.failure) return {errc::stopped, 0, "node: closing"};
        if (!state_.core && kind != serving && kind != wait_applied)
            return {errc::not_started, 0, node_errors.recovering};
        const bool idempotent = kind == propose_once || kind == propose_keyed;
        const bool appends = idempotent || kind == propose || kind == replace_member ||
                             kind == change || kind == raise_level;
        const bool reads = kind == read || kind == read_stale || kind == read_anywhere;
        if (state_.has_rival && (appends || reads))
            return {errc::not_leader, 0, node_errors.has_rival};
        if (state_.only_votes() && (appends || reads)) {
            const node_id other = state_.leads() ? node_id{} : state_.leader();
            if (state_.is_witness) return {errc::not_leader, 0, node_errors.witness, other.value};
            return {errc::not_leader, 0, node_errors.diverged, other.value};
        }
        if (kind == open_snapshot && state_.troubles.has_diverged)
            return {errc::corrupt, 0, node_errors.diverged};
        if (state_.operations > state_.options.operations_max && !over_limit_allowed)
            return {errc::busy, 0, node_errors.too_many_operations};
        if (request.cancel_asked.load(std::memory_order_relaxed)) {
            return {appends ? errc::busy : errc::cancelled, 0, node_errors.cancelled,
                    u64(errc::cancelled)};
        }
        if (request.deadline <= state_.now) {
            return {appends ? errc::busy : errc::timed_out, 0, node_errors.timed_out,
                    u64(errc::timed_out)};
        }
        if (appends && !idempotent && state_.leads() &&
            !(kind == propose ? admission_.admits_command(command, bytes)
                              : admission_.admits(entry_class::membership, bytes)))
            return {errc::busy, 0, admission_.shortage_cause(bytes, request_errors.no_space),
                    u64(errc::no_space)};
        if (reads && state_.phase != node_phase::serving)
            return {errc::not_started, 0, "node: not serving yet"};
        return {};
    }

    /// Returns an error unless every member can execute `command` at the command version `agreed`.
    error check_command(byte_span command, u32 agreed) const noexcept {
        if (state_.check_command == nullptr) return {};
        const error why =
            call_expected<command_check_of<Machine>>(state_.check_command, command, agreed);
        if (why || state_.unknown_command_bits == 0) return why;
        const u16 id = byte_reader(command).take_u16();
        if ((state_.unknown_command_bits >> id % 64 & 1) == 0) return {};
        return {errc::incompatible, 0, service_errors.command_not_common, id};
    }

    /// Returns why `request` cannot replace the cluster's state with `snapshot`, or no error.
    error validate_replacement(const operation& request,
                               const snapshot_manifest& snapshot) noexcept {
        if (const error why = validate(request, snapshot.meta.bytes)) return why;
        // A member without timers would read the clock's section as part of its state.
        if (state_.leads() && has_clock_section(snapshot) && !timers_enabled(state_))
            return {errc::incompatible, 0, service_errors.snapshot_timers};
        return {};
    }

    /// Completes `request` with the error that validate() returned.
    void reject(operation& request, error why, u64 bytes) noexcept {
        // A membership change counts as 0 bytes, which would mean that there is no shortage.
        if (is_rejected_for_space(why)) state_.space.on_proposal_rejected(std::max<u64>(bytes, 1));
        state_.complete(request, why);
    }

    /// Proposes `command`, which is copied before the call returns.
    void propose_bytes(byte_span command, operation& request) noexcept {
        // The command must not overtake those that the next poll will release.
        const bool must_wait =
            waits_for_replay() || (state_.leads() && awaits_prediction(request, command.size()));
        if (must_wait && hold_copy(command, request)) return;
        if (!admit(request, command) || !prepare(request, command)) return;
        admission_.add_to_batch(record_bytes(static_cast<u32>(command.size())));
        track(request, append_command(command));
    }

    /// Proposes a command whose bytes stay valid until the request completes. The request can
    /// therefore be held until a leader is known.
    void submit(proposal& request) noexcept {
        if (state_.should_wait_for_leader(request)) return waiting_.hold(request);
        if (leads_before_replay() && !validate(request, 0)) {
            holds_for_replay_ = true;
            return waiting_.hold(request);
        }
        const byte_span command = request.large.valid() ? request.large.bytes() : request.command;
        const u64 bytes = command.size();
        if (state_.leads() && hold_for_prediction(request, bytes)) return;
        if (!admit(request, command) || !prepare(request, command)) return;
        if (bytes != 0) admission_.add_to_batch(record_bytes(static_cast<u32>(bytes)));
        if (!request.large.valid()) return track(request, append_command(request.command));
        buffer large = std::move(request.large);
        if (frames_commands()) return track(request, append_command(large.bytes()));
        track(request, state_.core->propose(entry_kind::command, std::move(large), timestamp()));
    }

    /// Appends commands that arrived together with the one that was just appended. They share its
    /// validation, clock readings and log space. Calls `add_all(add)`.
    /// `add(request, frame, command)` counts and tracks `request`, and returns the
    /// index of its entry. It rejects nothing, but returns 0 if `request` must be submitted alone.
    template <class AddAll>
    [[gnu::flatten]] void propose_range(AddAll add_all) noexcept {
        overload_control::range_budget budget = overload_.begin_range();
        const term_t term = state_.core->term();
        const bool is_framed = frames_commands();
        const u32 stamp_bytes = is_framed ? record_stamp_bytes : 0;
        state_.core->propose_range(is_framed ? session_timestamp() : timestamp(), [&](auto append) {
            add_all([&](operation& request, byte_span frame, byte_span command) {
                const u64 bytes = frame.size() + command.size();
                if (state_.operations >= state_.options.operations_max ||
                    !admission_.is_reserved(bytes) || !budget.take(bytes, request.deadline) ||
                    request.cancel_asked.load(std::memory_order_relaxed) ||
                    check_command(command, state_.agreed_commands))
                    return index_t{};
                const index_t at = append(frame, command);
                if (!at) return at;
                ++state_.operations;
                admission_.add_to_batch(record_bytes(static_cast<u32>(bytes) + stamp_bytes));
                in_flight_.add({at, term}, request);
                return at;
            });
        });
    }
    /// Passes the proposals at the head of the list `rest` to propose_range(), and unlinks them.
    void submit_range(operation*& rest) noexcept {
        const command_frame without_id;
        const byte_span frame = frames_commands() ? without_id.bytes() : byte_span();
        propose_range([&](auto add) {
            while (rest != nullptr && rest->what == operation::kind::propose) {
                auto& request = static_cast<proposal&>(*rest);
                if (request.large.valid() || !add(request, frame, request.command)) return;
                rest = std::exchange(request.next, nullptr);
            }
        });
    }

    /// Holds `request` outside the log for a moment, and returns true, if it would be rejected on a
    /// premature prediction or would overtake such a command.
    bool hold_for_prediction(proposal& request, u64 bytes) noexcept {
        if (!awaits_prediction(request, bytes)) return false;
        waiting_.hold(request, {}, true);
        return true;
    }
    bool holds_for_prediction() const noexcept { return holds_until_ != never; }
    /// Returns true, once, when the held proposals must be submitted again: the prediction has had
    /// time to improve, or the replay of the log has completed, or leadership was lost during it.
    bool take_release() noexcept {
        if (state_.now < holds_until_ && (!holds_for_replay_ || leads_before_replay()))
            return false;
        holds_for_replay_ = false;
        holds_until_ = never;
        copied_bytes_ = 0;
        return true;
    }

    /// Proposes one attempt of an idempotent request. `frame` is the command's header, which holds
    /// the request id. Returns the index of the entry, or 0 if the attempt was rejected.
    ///
    /// `local` means that the request was submitted to this node. Its attempt is allowed to exceed
    /// `operations_max`, because the request is already counted and only an attempt can complete
    /// it.
    index_t propose_attempt(byte_span frame, byte_span command, operation& attempt,
                            bool local) noexcept {
        const u64 bytes = frame.size() + command.size();
        if (!has_resources(attempt, command, bytes, local)) return {};
        // The node to which the request was submitted has admitted it.
        if (state_.leads() && !overload_.admits_again(bytes, attempt.deadline)) {
            state_.reject(attempt, overload_.reject(bytes));
            return {};
        }
        // An attempt that only settles its request has no command to validate.
        if (!decode_request_key(frame).settles && !prepare(attempt, command)) return {};
        admission_.add_to_batch(record_bytes(static_cast<u32>(bytes + record_stamp_bytes)));
        const result<log_id> at = state_.core->propose_framed(frame, command, session_timestamp());
        track(attempt, at);
        return at ? at->index : index_t{};
    }

    /// Appends one log entry of a replace_state(). The small entry that aborts the replacement may
    /// use the log space reserved for votes, because no snapshot can free space until the
    /// replacement has ended.
    result<log_id> append_state_chunk(byte_span chunk) noexcept {
        if (chunk.size() > replacement_header_bytes &&
            !admission_.admits(entry_class::precedes_snapshot, chunk.size()))
            return error{errc::busy, 0,
                         admission_.shortage_cause(chunk.size(), snapshot_errors.replace_no_space),
                         u64(errc::no_space)};
        // The time before the replacement must not be added to the clock of the new state.
        if (chunk.size() > replacement_header_bytes) {
            if (const error why = update_clock()) return why;
        }
        admission_.add_to_batch(record_bytes(static_cast<u32>(chunk.size())));
        // The timestamp keeps a point-in-time restore to an earlier time from including this state.
        return state_.core->propose(entry_kind::replacement, chunk, timestamp());
    }

    /// Registers `request` to be completed when the entry `at` is committed. If `at` holds an
    /// error, nothing was appended and the request is rejected.
    void track(operation& request, const result<log_id>& at) noexcept {
        if (at) return in_flight_.add(*at, request);
        state_.reject(request, at.why());
    }

    /// Queues committed entries in `applier`, together with the operations that proposed them.
    /// Those operations are removed from `in_flight_` here, so the thread that applies entries
    /// never has to access `in_flight_`.
    void pass_to_applier(const run_view& entries, auto& applier) noexcept {
        if (state_.leads()) overload_.on_committed(entries.bytes);
        const bool has_proposals = in_flight_.concerns(entries.last(), entries.term);
        const bool digests = state_.options.digest_interval.ns != 0;
        operation** waiters = applier.range(entries, has_proposals, digests);
        if (!has_proposals) return;
        applier.watch_deadline(in_flight_.deadline());
        const auto on_committed = [this, waiters, first = entries.first](index_t at,
                                                                         operation& request) {
            if (request.what == operation::kind::change) return waiting_.wait_left(request, at);
            --state_.operations;
            waiters[at.value - first.value] = &request;
        };
        in_flight_.take(entries.first, entries.last(), entries.term, on_committed,
                        [this](operation& request) { on_overwritten(request); });
    }

    /// Completes the proposals that an installed snapshot ending at `last` covers or rules out.
    /// Call it before the core discards its log.
    void on_snapshot_installed(log_id last) noexcept {
        const bool log_matched = state_.core->term_at(last.index) == last.term;
        in_flight_.covered(last.index, log_matched, state_.completer());
        in_flight_.reject_before(last.term, [this](operation& each) { on_overwritten(each); });
    }

    /// Returns true if each command must start with a header (frame) that can hold a request id.
    /// The latest configuration decides, committed or not, because a state machine parses each
    /// command according to the configuration that precedes it in the log.
    bool frames_commands() const noexcept {
        return MayFrame && (state_.core->members().traits & core::trait_keyed) != 0;
    }

    /// Returns true while this node leads, but appends no command because it replays its log or has
    /// yet to release the proposals that it held meanwhile.
    bool waits_for_replay() const noexcept { return leads_before_replay() || holds_for_replay_; }

private:
    bool leads_before_replay() const noexcept { return state_.awaits_replay && state_.leads(); }
    void on_overwritten(operation& request) noexcept {
        state_.complete(request, {errc::leader_changed, 0, request_errors.overwritten});
    }

    bool awaits_prediction(const operation& request, u64 bytes) noexcept {
        if (!holds_for_prediction() && !overload_.should_hold(bytes, request.deadline))
            return false;
        if (validate(request, 0)) return false;
        holds_until_ = earliest(holds_until_, state_.now + milliseconds(2));
        return true;
    }
    // Holds `request` until take_release(). Returns false if it cannot be held.
    [[gnu::cold]] bool hold_copy(byte_span command, operation& request) noexcept {
        constexpr u64 copied_bytes_max = u64{64} << 20;
        if (validate(request, 0) || command.size() > copied_bytes_max - copied_bytes_) return false;
        buffer copy = buffer::copy_of(command);
        if (!copy.valid()) return false;
        copied_bytes_ += command.size();
        holds_for_replay_ = waits_for_replay();
        waiting_.hold(request, std::move(copy), !holds_for_replay_);
        return true;
    }

    // Returns true if `request` is still wanted, and fits into log space that an earlier proposal
    // of this batch has reserved. That proposal has passed the checks for the whole batch.
    bool is_covered(const operation& request, u64 bytes) const noexcept {
        return admission_.is_reserved(bytes) && request.deadline > state_.now &&
               !request.cancel_asked.load(std::memory_order_relaxed);
    }
    // Returns true if `request` may be appended. Otherwise rejects it and returns false.
    bool admit(operation& request, byte_span command) noexcept {
        const u64 bytes = command.size();
        if (!has_resources(request, command, bytes, false)) return false;
        if (!state_.leads()) return true;  // The core rejects the command with `not_leader`.
        // A command that could not be held must not overtake the held ones.
        if (!holds_for_prediction() && overload_.admits(bytes, request.deadline)) return true;
        state_.reject(request, overload_.reject(bytes));
        return false;
    }
    bool has_resources(operation& request, byte_span command, u64 bytes,
                       bool over_limit_allowed) noexcept {
        const bool fast = is_covered(request, bytes) && !state_.closing && !state_.failure &&
                          state_.operations <= state_.options.operations_max;
        return fast || admit_slowly(request, command, bytes, over_limit_allowed);
    }
    [[gnu::noinline]] bool admit_slowly(operation& request, byte_span command, u64 bytes,
                                        bool over_limit) noexcept {
        const error why = validate(request, bytes, over_limit, command);
        why ? reject(request, why, bytes) : admission_.reserve_ahead(bytes);
        return !why;
    }

    // Validates a typed command, and brings the replicated clock up to date if the state machine
    // has timers. Returns false if it has rejected `request`.
    bool prepare(operation& request, byte_span command) noexcept {
        const bool is_replaying = state_.awaits_replay || holds_for_replay_;
        if (state_.check_command == nullptr && !state_.machine_has_timers && !is_replaying)
            return true;
        if (!state_.leads()) return true;  // The core rejects the command with `not_leader`.
        error why = check_command(command, state_.agreed_commands);
        if (why && state_.awaits_agreement)
            why = {errc::not_started, 0, service_errors.agreement_pending};
        if (is_replaying) why = {errc::not_started, 0, node_errors.recovering};
        if (!why) why = update_clock();
        if (why) state_.reject(request, why);
        return !why;
    }

    error update_clock() noexcept {
        if constexpr (clocked_machine<Machine>) {
            if (timers_enabled(state_))
                return append_clock_entry(state_, admission_, clock_resolution);
        }
        return {};
    }

    result<log_id> append_command(byte_span command) noexcept {
        if constexpr (MayFrame) {
            if (frames_commands()) {
                admission_.add_to_batch(plain_frame_bytes + record_stamp_bytes);
                return state_.core->propose_framed(command_frame().bytes(), command,
                                                   session_timestamp());
            }
        }
        return state_.core->propose(entry_kind::command, command, timestamp());
    }

    i64 timestamp() const noexcept {
        const bool wanted = state_.options.stamp_time || state_.machine_needs_time;
        if (!wanted || state_.clocks.unix_ns == nullptr) return 0;
        return call_expected<&unix_ns>(state_.clocks.unix_ns);
    }
    // The session table needs a timestamp on every entry to expire sessions. Unless the node
    // timestamps commands anyway, one clock reading per event-loop iteration is precise enough.
    i64 session_timestamp() noexcept {
        if (const i64 exact = timestamp()) return exact;
        if (std::exchange(cached_at_, state_.now) != state_.now)
            cached_timestamp_ = state_.clocks.unix_ns();
        return cached_timestamp_;
    }

    node_state& state_;
    Admission& admission_;
    requests& waiting_;
    overload_control& overload_;
    pending in_flight_;
    instant cached_at_ = never, holds_until_ = never;
    i64 cached_timestamp_ = 0;
    u64 copied_bytes_ = 0;
    bool holds_for_replay_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
