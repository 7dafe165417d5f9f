#pragma once
// Requests with a key, on the side of the leader: a try becomes a proposal like any other, and its
// end goes back to who asked. Included by driver.hpp alone.
//
//   keyed_requests ─▶ pass_on ─▶ (pass_ask) ─▶ append_try ─▶ the machine's table decides
//         ▲                                                        │ apply context
//         └──────────────────── (pass_tell) ◀── try_ended ◀────────┘

#include <string>

#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
bool driver<Parts>::keys_may_come() noexcept {
    wants_traits_ = true;
    return level_.raises_on_demand();
}

template <class Parts>
void driver<Parts>::begin_plain(proposal& request) noexcept {
    request.what = operation::kind::propose;
    --parts_.operations;
    begin(request);
}

template <class Parts>
void driver<Parts>::pass_on(node_id leader, u64 number, byte_span frame, byte_span command,
                            instant deadline) noexcept {
    if (leader == parts_.self.self) return append_try(leader, number, frame, command, deadline);
    detail::lean_vector<std::byte>& entry = keyed_.entry;
    entry.clear();
    entry.append(frame.data(), frame.data() + frame.size());
    entry.append(command.data(), command.data() + command.size());
    const i64 left_ms = deadline == never ? 0 : (deadline - parts_.now).ns / 1'000'000 + 1;
    const auto patience_ms = static_cast<u32>(std::min<i64>(left_ms, ~u32{0}));
    send_note(leader,
              core::pass_ask{
                  number, patience_ms, {bytes_view::of(byte_span(entry.data(), entry.size()))}});
}

// One hop: who does not lead passes nothing on. What has no key would have no right next try.
template <class Parts>
void driver<Parts>::on_pass_ask(node_id by, bool known, const core::pass_ask& asked) noexcept {
    const auto refuse = [&](errc why) {
        send_note(by, core::pass_tell{asked.number, {}, leader(), why, {}});
    };
    if (!parts_.core || !parts_.core->leads() || is_witness()) return refuse(errc::not_leader);
    if (!known || parts_.core->members().find(by) == nullptr) return refuse(errc::not_member);
    any_member::request_key key;
    const byte_span entry = asked.entry.bytes();
    if (!detail::read_command_frame(entry, key) || key.session.empty())
        return refuse(errc::invalid_option);
    if (!frames_commands()) return refuse(errc::not_started);
    const byte_span command = detail::behind_frame(entry);
    const instant deadline =
        asked.patience_ms == 0 ? never : parts_.now + milliseconds(asked.patience_ms);
    append_try(by, asked.number, entry.first(entry.size() - command.size()), command, deadline);
}

template <class Parts>
void driver<Parts>::append_try(node_id by, u64 number, byte_span frame, byte_span command,
                               instant deadline) noexcept {
    if (keyed_.spare == nullptr) {
        keyed_.spare = keyed_.tries.push_back(detail::make_owned<keyed_try>()).get();
        keyed_.spare->of = this;
    }
    keyed_try& one = *keyed_.spare;
    keyed_.spare = static_cast<keyed_try*>(std::exchange(one.next, nullptr));
    one.finish = &try_applied;
    one.what = operation::kind::propose;
    one.deadline = deadline;
    one.by = by;
    one.number = number;
    one.at = {};
    ++parts_.operations;
    const u64 bytes = frame.size() + command.size();
    if (!admits(one, bytes)) {
        if (const error why = judge_proposal(one, bytes)) return refuse(one, why, bytes);
    }
    taken_bytes_ += record_bytes(static_cast<u32>(bytes + record_stamp_bytes));
    const result<log_id> where = parts_.core->propose_framed(frame, command, stamp_for_keys());
    if (where) one.at = where->index;
    appended(one, where);
}

// Exempt from operations_max: its request is counted already, and only a try can end that.
template <class Parts>
bool driver<Parts>::is_own_try(const operation& request) const noexcept {
    if constexpr (maybe_keyed) {
        return request.finish == &try_applied &&
               static_cast<const keyed_try&>(request).by == parts_.self.self;
    }
    return false;
}

// Apply context. If that is another thread, the end goes back as a job.
template <class Parts>
void driver<Parts>::try_applied(operation& self, error how, byte_span reply) noexcept {
    keyed_try& one = static_cast<keyed_try&>(self);
    Parts& parts = one.of->parts_;
    if (detail::applies_in_poll(parts.policies.apply_on))
        return one.of->try_ended(one, how, reply, true);
    one.reply = reply.empty() ? buffer() : buffer::copy_of(reply);
    one.how = one.reply.size() == reply.size()
                  ? how
                  : unknown_outcome(errc::busy, "once: no memory for it");
    one.what = operation::kind::job;
    one.finish = [](operation& job, error, byte_span) noexcept {
        keyed_try& ended = static_cast<keyed_try&>(job);
        const buffer kept = std::move(ended.reply);
        ended.of->try_ended(ended, ended.how, kept.bytes(), false);
    };
    parts.inbox.submit(one);
}

template <class Parts>
void driver<Parts>::try_ended(keyed_try& one, error how, byte_span reply, bool in_apply) noexcept {
    const node_id by = one.by;
    const u64 number = one.number;
    // A snapshot took the entry's place: the next try finds the reply in the table.
    const bool hidden = how.code == errc::reply_lost && how.where == pending::covered_by_snapshot;
    if (hidden) how = unknown_outcome(errc::compacted, how.where);
    const bool forgotten =
        how.code == errc::outcome_unknown && how.detail == u64(errc::stale_session);
    const index_t at = detail::is_final(how.code) || forgotten ? one.at : index_t{};
    one.next = std::exchange(keyed_.spare, &one);
    if (by == parts_.self.self) return keyed_.requests.told(by, number, how, at, reply, in_apply);
    if (!transport_open_) return;
    std::string portable;
    const detail::reply_codec* codec = detail::reply_codec_of(parts_.machine);
    if (codec != nullptr && !how) {
        portable = as_text(reply);
        if (!codec->to_portable(portable)) how = detail::reply_has_pointer;
        reply = how ? byte_span() : as_bytes(portable);
    }
    const bool fits = reply.size() <= core::passed_bytes_max;
    send_note(by, core::pass_tell{number,
                                  at,
                                  leader(),
                                  fits ? how.code : errc::reply_lost,
                                  {bytes_view::of(fits ? reply : byte_span())}});
    if (at) parts_.core->tell_commit(by);
}

// Of an unknown outcome with an index the table has said that it forgot.
template <class Parts>
void driver<Parts>::on_pass_tell(node_id by, const core::pass_tell& answer) noexcept {
    error how{answer.status, 0, "propose"};
    if (how.code == errc::not_leader) how.detail = answer.leader.value;
    if (how.code == errc::outcome_unknown && answer.index)
        how = unknown_outcome(errc::stale_session, "once: forgotten");
    if (how.code == errc::stale_session) how.where = "once: never";
    byte_span reply = answer.reply.bytes();
    std::string local;
    const detail::reply_codec* codec = detail::reply_codec_of(parts_.machine);
    if (codec != nullptr && !how) {
        local = as_text(reply);
        if (!codec->to_local(local)) how = detail::reply_has_pointer;
        reply = how ? byte_span() : as_bytes(local);
    }
    keyed_.requests.told(by, answer.number, how, answer.index, reply, false);
}

// Log time needs no more than one reading a turn.
template <class Parts>
i64 driver<Parts>::stamp_for_keys() noexcept {
    if (const i64 own = stamp()) return own;
    if (std::exchange(keyed_.stamped_at, parts_.now) != parts_.now)
        keyed_.stamp = parts_.clocks.unix_ns();
    return keyed_.stamp;
}

RAFTKIT_NAMESPACE_END
