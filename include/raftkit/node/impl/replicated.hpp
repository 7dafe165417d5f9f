#pragma once
// The functions of replicated<Machine> and of its calls that do not depend on the type of the state
// machine. They are declared in node/detail/handle/.

#include <raftkit/io/detail/job_scope.hpp>
#include <raftkit/node/detail/membership/edit.hpp>
#include <raftkit/node/detail/startup/first_start.hpp>
#include <raftkit/node/replicated.hpp>
#include <raftkit/port/detail/reject_submitted.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE void node_ref::submit(operation& request, operation::kind kind) noexcept {
    RAFTKIT_ASSERT(request.finish != nullptr);
    const bool needs_request_id = deduplicates && kind == operation::kind::propose;
    request.what = needs_request_id ? operation::kind::propose_once : kind;
    // The mailbox is shared, so another thread could take the request from it and run its callback.
    if (inbox->is_abandoned()) return rejection_frame::reject(request, node_errors.closed);
    inbox->submit(request);
    if (inbox->is_abandoned()) calls->reject_if_stopped(*this);
}

RAFTKIT_INLINE bool node_ref::on_loop() noexcept {
    // A job may be a step of the applier, or may have halted the loop in exit() (exit_halt.hpp).
    return (inbox->reader().may_be_current() || job_scope::is_active()) && calls->on_loop(*this);
}

// Polls the status instead of submitting a request, so the limit holds even if the event loop is
// waiting for a lock that the caller holds.
RAFTKIT_INLINE void node_ref::wait_until_current(duration tolerance) noexcept {
    using node_readiness::state;
    if (on_loop()) return;
    const instant deadline = monotonic_now() + seconds(5);
    for (;; sleep_until(monotonic_now() + milliseconds(1))) {
        const node_status now = status();
        if (monotonic_now() < now.outdated_since + tolerance) return gave_up_waiting.store(false);
        if (now.readiness == state::stopped || gave_up_waiting.load()) return;
        if (monotonic_now() >= deadline) return gave_up_waiting.store(true);
    }
}

// Returns whether `why` says only that the request's deadline has passed.
RAFTKIT_INLINE bool is_expiry(error why) noexcept {
    return why.code == errc::timed_out ||
           (why.code == errc::busy && std::string_view(why.where) == node_errors.timed_out.where);
}

// Commands from a node's own callbacks share the clock reading with which the node begins them.
[[gnu::flatten]] RAFTKIT_INLINE void single_attempt::start(node_ref& node, operation& request,
                                                           duration timeout) noexcept {
    node_ = &node;
    const bool is_relative = timeout.ns > 0 && node.inbox->is_read_next();
    request.deadline = is_relative ? instant{timeout.ns} : monotonic_now() + timeout;
    request.has_relative_deadline = is_relative;
    node.submit(request, first_);
}

RAFTKIT_INLINE void call_attempts::start(node_ref& node, operation& request,
                                         duration timeout) noexcept {
    node_ = &node;
    request_ = &request;
    request.deadline = monotonic_now() + timeout;
    node.submit(request, first_);
}

RAFTKIT_INLINE bool call_attempts::retry_if(bool temporary, error& why) noexcept {
    if (previous_ && is_expiry(why)) {
        why = previous_;
        return false;
    }
    if (!temporary || gave_up_) return false;
    previous_ = why;
    finish = &on_pause_end;
    at = {~u64{0}};
    // `busy` can last as long as a learner needs to catch up, and each attempt sends heartbeats.
    const duration pause = milliseconds(why.code == errc::busy ? 50 : 10);
    deadline = earliest(monotonic_now() + pause, request_->deadline);
    node_->submit(*this, why.code == errc::not_started ? kind::serving : kind::wait_applied);
    return true;
}

RAFTKIT_INLINE void call_attempts::on_pause_end(operation& self, error why, byte_span) noexcept {
    auto& attempts = static_cast<call_attempts&>(self);
    operation& request = *attempts.request_;
    const bool paused = !why || why.code == errc::timed_out;
    attempts.gave_up_ = !paused || monotonic_now() >= request.deadline;
    if (attempts.gave_up_) return request.finish(request, paused ? attempts.previous_ : why, {});
    if (!why) attempts.previous_ = {};  // The node has recovered, so that error no longer applies.
    attempts.node_->submit(request, attempts.first_);
}

RAFTKIT_INLINE error single_attempt::explain(error why) const noexcept {
    return why.code == errc::not_leader ? explain_first_start(why, node_->status()) : why;
}

RAFTKIT_INLINE members_call::members_call() noexcept : basic_call(kind::exclusive_job) {}

RAFTKIT_INLINE bool members_call::continues(error& why) noexcept {
    if (!why && attempts.node().members() == nullptr)
        why = {errc::not_started, 0, node_errors.no_configuration};
    return attempts.retry_if(is_not_ready(why), why);
}

RAFTKIT_INLINE result<configuration> members_call::outcome(error why, byte_span) {
    if (why) return why;
    return *attempts.node().members();
}

RAFTKIT_INLINE change_members_call::change_members_call(configuration wanted, bool forced) noexcept
    : basic_call(kind::change) {
    next = std::move(wanted);
    force = forced;
}

RAFTKIT_INLINE replace_member_call::replace_member_call(node_id old_id, node_id new_id,
                                                        std::string_view new_address)
    : basic_call(kind::replace_member) {
    gone = old_id;
    fresh = new_id;
    address = new_address;
}

RAFTKIT_INLINE transfer_call::transfer_call(node_id target) noexcept : basic_call(kind::transfer) {
    to = target;
}

RAFTKIT_INLINE edit_member_call::edit_member_call(member_edit edit, node_id id,
                                                  std::string_view address)
    : basic_call(kind::read), request_{edit, id, std::string(address)} {
    waits_for_leader = true;
}

RAFTKIT_INLINE bool has_changed_directory(const node_status& status, node_id id) noexcept {
    for (u32 i = 0; i < status.peer_count; ++i) {
        if (status.peers[i].id == id) return status.peers[i].directory_changed;
    }
    return false;
}

RAFTKIT_INLINE bool edit_member_call::continues(error& why) noexcept {
    if (!why && what == kind::read) {
        // A read may complete on an apply thread, but the configuration belongs to the event loop.
        attempts.node().submit(*this, kind::exclusive_job);
        return true;
    }
    if (!why && what == kind::exclusive_job) {
        node_ref& node = attempts.node();
        const configuration& latest = *node.members();
        next = latest;
        // A configuration that is not committed may yet be discarded, even if it shows the edit.
        const bool settled = !latest.joint && latest.index <= node.status().commit;
        request_.allows_any_address = node.has_custom_transport;
        request_.was_wiped = has_changed_directory(node.status(), request_.id);
        why = settled ? edit_members(next, request_).why()
                      : error{errc::change_in_progress, 0, "core.change_members"};
        if (!why && next != latest) {
            node.submit(*this, kind::change);
            return true;
        }
    }
    const bool outdated = std::string_view(why.where) == core_errors.stale_configuration.where;
    const bool temporary = is_not_ready(why) || outdated || why.code == errc::busy ||
                           why.code == errc::change_in_progress || why.code == errc::leader_changed;
    return attempts.retry_if(temporary, why);
}

struct wait_for_leader_call : basic_call<operation> {
    wait_for_leader_call() noexcept : basic_call(kind::serving) { waits_for_leader = true; }
    bool continues(error& why) noexcept {
        if (!why && !attempts.node().status().leader)
            why = {errc::not_leader, 0, request_errors.request};
        return attempts.retry_if(is_not_ready(why), why);
    }
    // With a very short timeout, the node rejects the request as expired even if it knows a leader.
    // After a timeout, the result is therefore also taken from the node's status.
    result<node_id> outcome(error why, byte_span) const noexcept {
        if (why && why.code != errc::timed_out) return why;
        const node_status now = attempts.node().status();
        if (now.leader && (!why || now.phase == node_phase::serving)) return now.leader;
        why = {now.leader ? errc::not_started : errc::not_leader, 0, request_errors.request};
        return explain_first_start(why, now);
    }
};

RAFTKIT_INLINE snapshot_call::snapshot_call() noexcept : basic_call(kind::snapshot) {}

RAFTKIT_INLINE result<snapshot_id> snapshot_call::outcome(error why, byte_span) const noexcept {
    if (why) return why;
    return id;
}

RAFTKIT_INLINE result<std::string> node_handle::call(std::string_view command, duration timeout) {
    return run_blocking<command_call<text_codec<std::string>>>(*node_, timeout, command);
}

RAFTKIT_INLINE result<node_id> node_handle::wait_for_leader(any_duration timeout) {
    return run_blocking<wait_for_leader_call>(*node_, timeout);
}

RAFTKIT_INLINE result<configuration> node_handle::members(duration timeout) {
    return run_blocking<members_call>(*node_, timeout);
}

RAFTKIT_INLINE result<void> node_handle::change_members(configuration next, duration timeout,
                                                        bool force) {
    return run_blocking<change_members_call>(*node_, timeout, std::move(next), force);
}

RAFTKIT_INLINE result<void> node_handle::add_learner(node_id id, std::string_view address,
                                                     any_duration timeout) {
    return run_blocking<edit_member_call>(*node_, timeout, member_edit::add, id, address);
}

RAFTKIT_INLINE result<void> node_handle::promote_learner(node_id id, any_duration timeout) {
    return run_blocking<edit_member_call>(*node_, timeout, member_edit::promote, id);
}

RAFTKIT_INLINE result<void> node_handle::remove_member(node_id id, any_duration timeout) {
    return run_blocking<edit_member_call>(*node_, timeout, member_edit::remove, id);
}

RAFTKIT_INLINE result<void> node_handle::replace_member(node_id old_id, node_id new_id,
                                                        std::string_view address,
                                                        any_duration timeout) {
    return run_blocking<replace_member_call>(*node_, timeout, old_id, new_id, address);
}

RAFTKIT_INLINE result<void> node_handle::raise_level(any_duration timeout) {
    return run_blocking<basic_call<operation>>(*node_, timeout, operation::kind::raise_level);
}

RAFTKIT_INLINE result<void> node_handle::transfer(node_id to, duration timeout) {
    return run_blocking<transfer_call>(*node_, timeout, to);
}

RAFTKIT_INLINE result<snapshot_id> node_handle::snapshot(duration timeout) {
    return run_blocking<snapshot_call>(*node_, timeout);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
