#pragma once
// Tests whether the log of a new learner is empty. A learner of an older release cannot state its
// history, so a leader accepts it only with an empty log (rule H2 in node/README.md). Event loop
// only, and only on the leader.

#include <variant>

#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

enum class learner_log : u8 { unknown, empty, has_entries };

/// Sends an AppendEntries that an empty log must reject.
void probe_learner_log(node_id learner, const auto& state, auto& transport) noexcept {
    const core::status& now = state.core->status();
    const append_request probe{now.term, {now.last, now.last_term}, {}, now.last, 0, {}};
    if (state.transport_open) transport.send(envelope{learner, state.self.incarnation, probe});
}

/// Returns what a learner's message proves about its log, and answers an introduction. A log that
/// this leader's snapshot has replaced counts as empty.
learner_log examine_learner_log(const envelope& mail, const auto& state, auto& transport) noexcept {
    if (const auto* done = std::get_if<snapshot_done>(&mail.body))
        return done->status == install_status::installed ? learner_log::empty
                                                         : learner_log::unknown;
    // A would-be founder acknowledges nothing until it knows that the cluster exists.
    if (const auto* asked = std::get_if<introduce>(&mail.body);
        asked != nullptr && !asked->answer && state.transport_open) {
        transport.send(envelope{
            mail.peer, state.self.incarnation,
            core::answer_introduction(mail.incarnation, core::verdict::already_founded, {})});
    }
    const auto* reply = std::get_if<append_reply>(&mail.body);
    if (reply == nullptr || reply->term < state.core->term()) return learner_log::unknown;
    if (reply->term != state.core->term() || reply->match || reply->conflict.index)
        return learner_log::has_entries;
    return reply->rejected ? learner_log::empty : learner_log::unknown;
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
