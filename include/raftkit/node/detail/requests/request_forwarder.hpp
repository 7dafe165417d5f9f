#pragma once
// Delivers one attempt of an idempotent request to the leader, and returns its result. On the
// leader, an attempt becomes an ordinary proposal.
//
//   send() ─▶ (pass_ask) ─▶ propose_attempt ─▶ the session table executes or deduplicates it
//   Listener::on_attempt_result ◀─ (pass_tell) ◀─ report_result ◀────────────┘
//
// Invariants: an attempt travels at most one hop, because a follower never forwards it again. A
// result carries a log index only if it is the session table's decision. Event loop only.

#include <algorithm>
#include <string>

#include <raftkit/base/detail/call_expected.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/core/note.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/pending.hpp>
#include <raftkit/port/detail/reply_codec.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Returns true if `status` comes from the session table, which deduplicates requests. Such a
/// result is final for every attempt of the request, even if it only says that the table has
/// forgotten the outcome.
constexpr bool is_table_decision(error status) noexcept {
    const errc code = status.code;
    return code == errc::ok || code == errc::reply_lost || code == errc::stale_session ||
           (code == errc::outcome_unknown && status.detail == u64(errc::stale_session));
}

/// The reply codec of `Machine`. Its functions are null unless they are known at compile time.
/// g++ 12 accepts them as template arguments only if each `nullptr` is written out.
template <class Machine>
inline constexpr reply_codec static_reply_codec{nullptr, nullptr, nullptr, false};
template <class Machine>
    requires requires { Machine::reply_conversion; }
inline constexpr reply_codec static_reply_codec<Machine> = Machine::reply_conversion;

template <class Machine, class Proposer, class Peers, class Listener>
class request_forwarder {
public:
    request_forwarder(node_state& state, Proposer& proposer, Peers& peers,
                      Listener& listener) noexcept
        : state_(state), proposer_(proposer), peers_(peers), listener_(listener) {}

    /// Returns the `finish` function of all attempts, so that the applier can call it directly.
    static constexpr operation::finish_fn attempt_finish() noexcept { return &on_applied; }

    void send(node_id leader, u64 number, byte_span frame, byte_span command,
              instant deadline) noexcept {
        if (leader == state_.self.self) return propose(leader, number, frame, command, deadline);
        const i64 left_ms = deadline == never ? 0 : (deadline - state_.now).ns / 1'000'000 + 1;
        const auto timeout_ms = static_cast<u32>(std::min<i64>(left_ms, ~u32{0}));
        const auto size = static_cast<u32>(frame.size() + command.size());
        if (!is_large_payload(size)) {
            if (number % requests_per_flush == 0) peers_.flush();
            entry_.clear();
            entry_.append(frame.data(), frame.data() + frame.size());
            entry_.append(command.data(), command.data() + command.size());
            const byte_span entry(entry_.data(), entry_.size());
            return peers_.send(leader, core::pass_ask{number, timeout_ms, {bytes_view::of(entry)}});
        }
        // The transport shares this buffer instead of copying it, and frees it once it is sent.
        buffer entry = buffer::allocate(size);
        if (!entry.valid()) return;  // The attempt is retried like a lost message.
        std::copy(command.begin(), command.end(),
                  std::copy(frame.begin(), frame.end(), entry.data()));
        peers_.send(leader, core::pass_ask{number, timeout_ms, {bytes_view::of(entry)}});
    }

    /// Handles an attempt from another node. A command without a request id is rejected, because
    /// the sender could not safely retry it.
    void on_forwarded_request(node_id from, bool known, const core::pass_ask& request) noexcept {
        const auto reject = [&](errc why) {
            peers_.send(from, core::pass_tell{request.number, {}, state_.leader(), why, {}});
        };
        if (!state_.leads() || state_.only_votes()) return reject(errc::not_leader);
        if (!known || state_.core->members().find(from) == nullptr) return reject(errc::not_member);
        any_member::request_key id;
        const byte_span entry = request.entry.bytes();
        if (!read_command_frame(entry, id) || id.session.empty())
            return reject(errc::invalid_option);
        if (!proposer_.frames_commands()) return reject(errc::not_started);
        const byte_span command = command_after_header(entry);
        const instant deadline =
            request.patience_ms == 0 ? never : state_.now + milliseconds(request.patience_ms);
        propose(from, request.number, entry.first(entry.size() - command.size()), command,
                deadline);
    }

    void on_forwarded_reply(node_id from, const core::pass_tell& message) noexcept {
        error status{message.status, 0, request_errors.propose};
        if (status.code == errc::not_leader) status.detail = message.leader.value;
        if (status.code == errc::outcome_unknown && message.index)
            status = unknown_outcome(errc::stale_session, request_errors.forgotten);
        if (status.code == errc::stale_session) status.where = request_errors.never_executed;
        byte_span reply = message.reply.bytes();
        std::string converted;
        if (state_.reply_converter != nullptr && !status) {
            converted = as_text(reply);
            if (!call_expected<expected_codec.to_local>(state_.reply_converter->to_local,
                                                        converted))
                status = reply_has_pointer;
            reply = status ? byte_span() : as_bytes(converted);
        }
        listener_.on_attempt_result(from, message.number, status, message.index, reply, false);
    }

protected:
    /// Sends the queued replies, which must not wait while the leader blocks on its next log write.
    void flush_replies() noexcept {
        if (std::exchange(has_queued_replies_, false)) peers_.flush();
    }

    bool applies_inline_ = true;  // Entries are applied on the event loop.

private:
    static constexpr reply_codec expected_codec = static_reply_codec<Machine>;
    // A burst is sent in parts, so that the peer works on one part while this node prepares the
    // next. The parts of requests are larger, because each may cost the leader a log write.
    static constexpr u64 requests_per_flush = 256, replies_per_flush = 128;

    struct attempt : operation {
        request_forwarder* owner = nullptr;
        node_id from;
        u64 number = 0;
        index_t at;
        // `status` and `reply` carry the result from the thread that applies entries to the event
        // loop.
        error status;
        buffer reply;
    };

    void propose(node_id from, u64 number, byte_span frame, byte_span command,
                 instant deadline) noexcept {
        if (free_ == nullptr) free_ = attempts_.push_back(make_owned<attempt>()).get();
        attempt& next = *free_;
        free_ = static_cast<attempt*>(std::exchange(next.next, nullptr));
        next.owner = this;
        next.finish = &on_applied;
        next.what = operation::kind::propose;
        next.deadline = deadline;
        next.from = from;
        next.number = number;
        ++state_.operations;
        next.at = proposer_.propose_attempt(frame, command, next, from == state_.self.self);
        if (next.at && from != state_.self.self) state_.core->expedite_commits(from, next.at);
    }

    // Runs on the thread that applies entries. If that is not the event loop, the result is sent
    // back to the event loop as a job.
    static void on_applied(operation& completed, error status, byte_span reply) noexcept {
        auto& done = static_cast<attempt&>(completed);
        if (done.owner->applies_inline_)
            return done.owner->report_result(done, status, reply, true);
        done.reply = reply.empty() ? buffer() : buffer::copy_of(reply);
        const bool copied = done.reply.size() == reply.size();
        done.status =
            copied ? status : unknown_outcome(errc::busy, request_errors.no_memory_for_reply);
        done.what = operation::kind::job;
        done.finish = [](operation& job, error, byte_span) noexcept {
            auto& returned = static_cast<attempt&>(job);
            const buffer kept = std::move(returned.reply);
            returned.owner->report_result(returned, returned.status, kept.bytes(), false);
        };
        done.owner->state_.inbox.submit(done);
    }

    void report_result(attempt& done, error status, byte_span reply, bool inside_apply) noexcept {
        RAFTKIT_ASSERT(done.owner == this);
        const node_id from = done.from;
        const u64 number = done.number;
        // An installed snapshot covers the attempt's entry, so this node never applied it. The next
        // attempt finds the reply in the session table.
        if (status.code == errc::reply_lost && status.where == pending::covered_by_snapshot)
            status = unknown_outcome(errc::compacted, status.where);
        const index_t at = is_table_decision(status) ? done.at : index_t{};
        done.next = std::exchange(free_, &done);
        if (from == state_.self.self)
            return listener_.on_attempt_result(from, number, status, at, reply, inside_apply);
        if (!state_.transport_open) return;
        std::string converted;
        if (state_.reply_converter != nullptr && !status) {
            converted = as_text(reply);
            if (!call_expected<expected_codec.to_portable>(state_.reply_converter->to_portable,
                                                           converted))
                status = reply_has_pointer;
            reply = status ? byte_span() : as_bytes(converted);
        }
        const bool fits =
            !is_large_payload(reply.size()) ||
            (reply.size() <= state_.options.command_bytes_max && peers_.can_send_large_notes(from));
        const errc code = fits ? status.code : errc::reply_lost;
        const bytes_view sent = bytes_view::of(fits ? reply : byte_span());
        peers_.send(from, core::pass_tell{number, at, state_.leader(), code, {sent}});
        has_queued_replies_ = true;
        if (number % replies_per_flush == 0) flush_replies();
    }

    node_state& state_;
    Proposer& proposer_;
    Peers& peers_;
    Listener& listener_;
    lean_vector<owned<attempt>> attempts_;
    attempt* free_ = nullptr;  // The list of attempts that are not in flight.
    lean_vector<std::byte> entry_;
    bool has_queued_replies_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
