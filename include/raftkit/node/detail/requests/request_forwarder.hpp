#pragma once
// Delivers one attempt of an idempotent request to the leader, and returns its result. On the
// leader, an attempt becomes an ordinary proposal.
//
//   send() ─▶ (pass_ask) ─▶ propose_attempt ─▶ the session table executes or deduplicates it
//   Listener ◀─ deliver ◀─ (pass_tell) ◀─ report_result ◀───────────────────┘
//
// Invariants: an attempt travels at most one hop, because a follower never forwards it again. A
// result carries a log index only if it is the session table's decision. Event loop only.

#include <algorithm>
#include <string>

#include <raftkit/base/detail/call_expected.hpp>
#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/core/note.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/node/detail/requests/forwarded_range.hpp>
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
        if (leader == state_.self.self)
            return void(propose({leader, number}, frame, command, deadline));
        const auto size = static_cast<u32>(frame.size() + command.size());
        if (is_large_payload(size) || !peers_.can_send_ranges(leader)) send_requests();
        if (!is_large_payload(size)) return gather(leader, number, frame, command, deadline);
        // The transport shares this buffer instead of copying it, and frees it once it is sent.
        buffer entry = buffer::allocate(size);
        if (!entry.valid()) return;  // The attempt is retried like a lost message.
        std::copy(command.begin(), command.end(),
                  std::copy(frame.begin(), frame.end(), entry.data()));
        peers_.send(leader, core::pass_ask{number, timeout_of(deadline), {bytes_view::of(entry)}});
    }

    /// Sends the gathered requests and replies. The replies must not wait while the leader blocks
    /// on its next log write.
    void flush() noexcept {
        if (unflushed_ != 0) send_gathered();
    }

    /// Handles one attempt from another node, or a range of them.
    void on_forwarded_request(node_id from, bool known, const core::pass_ask& message) noexcept {
        const byte_span payload = message.entry.bytes();
        if (!range_reader::is_range(payload)) {
            propose_forwarded({from, message.number}, known, message.patience_ms, payload);
            return;
        }
        for (range_reader rest(message.number, payload); rest.has_item();) {
            const bool is_appended =
                propose_forwarded({from, rest.number(), true}, known, rest.value(), rest.bytes());
            rest.next();
            if (is_appended && rest.has_item()) propose_forwarded_range(from, rest);
        }
    }

    [[gnu::flatten]] void on_forwarded_reply(node_id from,
                                             const core::pass_tell& message) noexcept {
        if ((message.number & range_bit) == 0) {
            error status{message.status, 0, request_errors.propose};
            if (status.code == errc::not_leader) status.detail = message.leader.value;
            if (status.code == errc::busy && as_text(message.reply.bytes()) == leader_is_full)
                status = {errc::busy, 0, request_errors.no_space, u64(errc::no_space)};
            if (status.code == errc::outcome_unknown && message.index)
                status = unknown_outcome(errc::stale_session, request_errors.forgotten);
            if (status.code == errc::stale_session) status.where = request_errors.never_executed;
            if (!message.index || !is_table_decision(status))
                return listener_.on_attempt_failed(from, message.number, status);
            return deliver(from, message.number, status, message.index,
                           bytes_view::of(message.reply.bytes()));
        }
        // A leader that has just restarted with an older version rejects a range, and sends no
        // index. Its requests are retried after their timeout, as they are if the copy fails.
        if (!message.index) return;
        const buffer all = buffer::copy_of(message.reply.bytes());
        for (range_reader rest(message.number, all.bytes()); rest.has_item(); rest.next()) {
            const byte_span reply = rest.bytes();
            deliver(from, rest.number(), {}, {message.index.value + rest.value()},
                    {all.owner(), reply.data(), static_cast<u32>(reply.size())});
        }
    }

protected:
    /// The node that has submitted a request, and its number for that request.
    struct origin {
        node_id from;
        u64 number = 0;
        bool reads_ranges = false;
    };

    /// Passes an attempt to the `add` of proposer::propose_range(), and returns its log index or 0.
    index_t add_to_range(auto& add, origin of, byte_span frame, byte_span command,
                         instant deadline) noexcept {
        attempt& next = take_attempt(of, deadline);
        next.at = add(next, frame, command);
        if (!next.at) next.next = std::exchange(free_, &next);
        return next.at;
    }

    /// Adds a small attempt to the range that flush() will send.
    void gather(node_id leader, u64 number, byte_span frame, byte_span command,
                instant deadline) noexcept {
        if (!requests_.accepts(leader, number, frame.size() + command.size())) send_requests();
        requests_.add(leader, number, timeout_of(deadline), frame, command);
        if (++unflushed_ >= items_per_flush) flush();
    }

    bool applies_inline_ = true;  // Entries are applied on the event loop.

private:
    static constexpr reply_codec expected_codec = static_reply_codec<Machine>;
    // A burst is sent in parts, so that the peer works on one part while this node prepares the
    // next. Smaller parts would cost every member more log writes.
    static constexpr u32 items_per_flush = 512;
    // A reply has no field for the cause of `busy`. Earlier releases ignore a rejection's bytes.
    static constexpr std::string_view leader_is_full = "no_space";

    struct attempt : operation {
        request_forwarder* owner = nullptr;
        origin of;
        index_t at;
        // `status` and `reply` carry the result from the thread that applies entries to the event
        // loop.
        error status;
        buffer reply;
    };

    attempt& take_attempt(origin of, instant deadline) noexcept {
        if (free_ == nullptr) free_ = attempts_.push_back(make_owned<attempt>()).get();
        attempt& next = *free_;
        free_ = static_cast<attempt*>(std::exchange(next.next, nullptr));
        next.owner = this;
        next.finish = &on_applied;
        next.what = operation::kind::propose;
        next.deadline = deadline;
        next.of = of;
        return next;
    }
    // Returns true if the attempt was appended to the log.
    bool propose(origin of, byte_span frame, byte_span command, instant deadline) noexcept {
        attempt& next = take_attempt(of, deadline);
        const bool is_local = of.from == state_.self.self;
        ++state_.operations;
        next.at = proposer_.propose_attempt(frame, command, next, is_local);
        if (next.at && !is_local) state_.core->expedite_commits(of.from, next.at);
        return bool(next.at);
    }

    u32 timeout_of(instant deadline) const noexcept {
        const i64 left_ms = deadline == never ? 0 : (deadline - state_.now).ns / 1'000'000 + 1;
        return static_cast<u32>(std::min<i64>(left_ms, ~u32{0}));
    }
    instant deadline_after(u32 timeout_ms) const noexcept {
        return timeout_ms == 0 ? never : state_.now + milliseconds(timeout_ms);
    }
    // A command without a request id is rejected, because the sender could not safely retry it.
    // Returns true if a command was appended to the log.
    bool propose_forwarded(origin of, bool known, u32 timeout_ms, byte_span entry) noexcept {
        const auto reject = [&](errc why) {
            peers_.send(of.from, core::pass_tell{of.number, {}, state_.leader(), why, {}});
            return false;
        };
        if (!state_.leads() || state_.only_votes()) return reject(errc::not_leader);
        if (!known || state_.core->members().find(of.from) == nullptr)
            return reject(errc::not_member);
        any_member::request_key id;
        if (!read_command_frame(entry, id) || id.session.empty())
            return reject(errc::invalid_option);
        if (!proposer_.frames_commands()) return reject(errc::not_started);
        const byte_span command = command_after_header(entry);
        return propose(of, entry.first(entry.size() - command.size()), command,
                       deadline_after(timeout_ms)) &&
               !id.settles;
    }
    void propose_forwarded_range(node_id from, range_reader& rest) noexcept {
        index_t last;
        proposer_.propose_range([&](auto add) {
            for (any_member::request_key id; rest.has_item(); rest.next()) {
                const byte_span entry = rest.bytes();
                if (!read_command_frame(entry, id) || id.session.empty() || id.settles) return;
                const byte_span command = command_after_header(entry);
                const index_t at = add_to_range(add, {from, rest.number(), true},
                                                entry.first(entry.size() - command.size()), command,
                                                deadline_after(rest.value()));
                if (!at) return;
                last = at;
            }
        });
        if (last) state_.core->expedite_commits(from, last);
    }

    void deliver(node_id from, u64 number, error status, index_t at, bytes_view reply) noexcept {
        std::string converted;
        if (state_.reply_converter != nullptr && !status) {
            converted = as_text(reply.bytes());
            if (!call_expected<expected_codec.to_local>(state_.reply_converter->to_local,
                                                        converted))
                status = reply_has_pointer;
            reply = bytes_view::of(status ? byte_span() : as_bytes(converted));
        }
        listener_.on_decided(from, number, status, at, reply, false);
    }

    // Without `noinline`, g++ would copy the whole transport into each flattened caller.
    [[gnu::noinline]] void send_gathered() noexcept {
        unflushed_ = 0;
        send_requests();
        send_replies();
        peers_.flush();
    }

    [[gnu::noinline]] void send_requests() noexcept {
        requests_.flush([this](node_id to, u64 number, u32 timeout_ms, core::passed_bytes payload) {
            if (state_.transport_open) peers_.send(to, core::pass_ask{number, timeout_ms, payload});
        });
    }
    [[gnu::noinline]] void send_replies() noexcept {
        replies_.flush([this](node_id to, u64 number, u32, core::passed_bytes payload) {
            if (!state_.transport_open) return;
            peers_.send(to,
                        core::pass_tell{number, replies_at_, state_.leader(), errc::ok, payload});
        });
    }

    // Runs on the thread that applies entries. If that is not the event loop, the result is sent
    // back to the event loop as a job.
    [[gnu::flatten]] static void on_applied(operation& completed, error status,
                                            byte_span reply) noexcept {
        auto& done = static_cast<attempt&>(completed);
        if (!done.owner->applies_inline_) return return_to_loop(done, status, reply);
        done.owner->report_result(done, status, reply, true);
    }
    [[gnu::noinline]] static void return_to_loop(attempt& done, error status,
                                                 byte_span reply) noexcept {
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
        const node_id from = done.of.from;
        const u64 number = done.of.number;
        // An installed snapshot covers the attempt's entry, so this node never applied it. The next
        // attempt finds the reply in the session table.
        if (status.code == errc::reply_lost && status.where == pending::covered_by_snapshot)
            [[unlikely]]
            status = unknown_outcome(errc::compacted, status.where);
        const index_t at = is_table_decision(status) ? done.at : index_t{};
        if (status.code == errc::busy && is_caused_by(status, request_errors.table_full))
            ++state_.load.session_table_rejections;
        done.next = std::exchange(free_, &done);
        if (from != state_.self.self) return send_result(done.of, status, at, reply);
        if (!at) return listener_.on_attempt_failed(from, number, status);
        listener_.on_decided(from, number, status, at, bytes_view::of(reply), inside_apply);
    }

    [[gnu::noinline]] void send_result(origin of, error status, index_t at,
                                       byte_span reply) noexcept {
        if (!state_.transport_open) return;
        std::string converted;
        if (state_.reply_converter != nullptr && !status) {
            converted = as_text(reply);
            if (!call_expected<expected_codec.to_portable>(state_.reply_converter->to_portable,
                                                           converted))
                status = reply_has_pointer;
            reply = status ? byte_span() : as_bytes(converted);
        }
        if (!at && is_rejected_for_space(status)) reply = as_bytes(leader_is_full);
        const bool joins_range = of.reads_ranges && !status && !is_large_payload(reply.size());
        if (!joins_range || !replies_.accepts(of.from, of.number, reply.size()) ||
            at.value - replies_at_.value > ~u32{0})
            send_replies();
        if (joins_range) {
            if (replies_.empty()) replies_at_ = at;
            replies_.add(of.from, of.number, static_cast<u32>(at.value - replies_at_.value), reply);
        } else {
            const bool fits = !is_large_payload(reply.size()) ||
                              (reply.size() <= state_.options.command_bytes_max &&
                               peers_.can_send_large_notes(of.from));
            const errc code = fits ? status.code : errc::reply_lost;
            const bytes_view sent = bytes_view::of(fits ? reply : byte_span());
            peers_.send(of.from, core::pass_tell{of.number, at, state_.leader(), code, {sent}});
        }
        if (++unflushed_ >= items_per_flush) flush();
    }

    node_state& state_;
    Proposer& proposer_;
    Peers& peers_;
    Listener& listener_;
    lean_vector<owned<attempt>> attempts_;
    attempt* free_ = nullptr;  // The list of attempts that are not in flight.
    range_writer requests_, replies_;
    index_t replies_at_;  // The log index of the first reply in `replies_`.
    u32 unflushed_ = 0;   // The number of requests and replies since the last flush().
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
