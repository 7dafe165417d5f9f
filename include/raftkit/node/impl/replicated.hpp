#pragma once
// The functions of replicated<Machine> that do not depend on the type of the state machine. A
// blocking function puts a request into the node's mailbox, and waits until the event loop
// completes it.

#include <raftkit/node/detail/startup/first_start.hpp>
#include <raftkit/node/replicated.hpp>
#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE void host_base::submit(operation& request, operation::kind kind) noexcept {
    RAFTKIT_ASSERT(request.finish != nullptr);
    const bool needs_request_id = deduplicates && kind == operation::kind::propose;
    request.what = needs_request_id ? operation::kind::propose_once : kind;
    inbox->submit(request);
    calls->reject_if_stopped(*this);
}

RAFTKIT_INLINE async_command::async_command(finish_fn callback, host_base& host,
                                            std::string_view text)
    : proposal(callback), host_(&host), text_(text) {}
RAFTKIT_INLINE async_command::async_command(async_command&& other) noexcept
    : proposal(other.finish), host_(other.host_), text_(std::move(other.text_)) {}

RAFTKIT_INLINE void async_command::submit(duration timeout) noexcept {
    command = as_bytes(text_);
    deadline = monotonic_now() + timeout;
    host_->submit(*this, kind::propose);
}

RAFTKIT_INLINE error async_command::explain(error why) const noexcept {
    return why.code == errc::not_leader ? explain_first_start(why, host_->status()) : why;
}

template <class Request>
error node_handle::submit_and_wait(waited<Request>& request, operation::kind kind) noexcept {
    if (host_->calls->on_loop(*host_))
        return {errc::invalid_option, 0, node_errors.blocking_on_loop};
    host_->submit(request, kind);
    return request.wait();
}

template <class Request, class Callback>
error node_handle::submit_and_wait(waited<Request>& request, operation::kind kind,
                                   Callback on_finish) noexcept {
    request.with = &on_finish;
    request.at_end = [](waited<Request>& self, byte_span reply) noexcept {
        (*static_cast<Callback*>(self.with))(reply);
    };
    return submit_and_wait(request, kind);
}

// Repeats `attempt` until `deadline` while it fails because the node is still recovering or knows
// no leader. The node itself delays most requests until it can serve them, but not all. For
// example, it rejects a read if the leader steps down while the read is in progress.
template <class Attempt>
error node_handle::retry_until(instant deadline, Attempt attempt) {
    for (error previous;;) {
        const error why = attempt();
        const bool retryable =
            why.code == errc::not_started || (why.code == errc::not_leader && why.detail == 0);
        if (!retryable) return previous && why.code == errc::timed_out ? previous : why;
        previous = why;
        sleep_until(monotonic_now() + milliseconds(10));
        if (monotonic_now() >= deadline) return why;
    }
}

template <class Request, class Prepare>
result<std::string> node_handle::call_as(operation::kind kind, std::string_view command,
                                         duration timeout, Prepare prepare) {
    const instant deadline = monotonic_now() + timeout;
    std::string reply;
    const error why = retry_until(deadline, [&] {
        waited<Request> request;
        prepare(request);
        request.command = as_bytes(command);
        request.deadline = deadline;
        request.waits_for_leader = true;
        return submit_and_wait(request, kind, [&](byte_span bytes) { reply = as_text(bytes); });
    });
    if (why) return explain_first_start(why, status());
    return reply;
}

RAFTKIT_INLINE result<std::string> node_handle::call(std::string_view command, duration timeout) {
    return call_as<proposal>(operation::kind::propose, command, timeout, [](proposal&) {});
}

RAFTKIT_INLINE result<std::string> node_handle::call_with_key(const any_member::request_key& key,
                                                              std::string_view command,
                                                              duration timeout) {
    return call_as<any_member::write>(operation::kind::propose_keyed, command, timeout,
                                      [&key](any_member::write& request) { request.key = key; });
}

RAFTKIT_INLINE error node_handle::wait_until_serving(instant deadline, node_id& leader) noexcept {
    waited<operation> request;
    request.deadline = deadline;
    request.waits_for_leader = true;
    return submit_and_wait(request, operation::kind::serving, [&](byte_span) {
        leader = this->leader();
        if (!request.how && !leader) request.how = {errc::not_leader, 0, request_errors.request};
    });
}

RAFTKIT_INLINE result<node_id> node_handle::wait_for_leader(any_duration timeout) {
    const instant deadline = monotonic_now() + timeout;
    node_id found;
    error why = retry_until(deadline, [&] { return wait_until_serving(deadline, found); });
    if (!why) return found;
    const node_status now = status();
    // With a very short timeout, the node rejects the request as expired even if it knows a leader.
    // After a timeout, the result is therefore taken from the node's status.
    if (why.code == errc::timed_out) {
        if (now.leader && now.phase == node_phase::serving) return now.leader;
        why = {now.leader ? errc::not_started : errc::not_leader, 0, request_errors.request};
    }
    return explain_first_start(why, now);
}

RAFTKIT_INLINE error node_handle::wait_for_read(duration staleness_max, duration timeout,
                                                void (*at_end)(waited_read&, byte_span) noexcept,
                                                void* context) {
    const instant deadline = monotonic_now() + timeout;
    const auto read = [&] {
        waited_read request;
        request.staleness_max = staleness_max;
        request.deadline = deadline;
        request.waits_for_leader = true;
        request.with = context;
        request.at_end = at_end;
        return submit_and_wait(request, operation::kind::read_anywhere);
    };
    const error why = retry_until(deadline, [&] {
        const error first = read();
        node_id unused;
        return first.code != errc::not_started || wait_until_serving(deadline, unused) ? first
                                                                                       : read();
    });
    return why ? explain_first_start(why, status()) : why;
}

RAFTKIT_INLINE result<configuration> node_handle::members(duration timeout) {
    configuration copy;
    const error why = retry_until(monotonic_now() + timeout, [&] {
        waited<operation> request;
        return submit_and_wait(request, operation::kind::job, [&](byte_span) {
            if (request.how) return;
            if (const configuration* current = host_->calls->members(*host_)) {
                copy = *current;
            } else {
                request.how = {errc::not_started, 0, node_errors.no_configuration};
            }
        });
    });
    if (why) return why;
    return copy;
}

RAFTKIT_INLINE result<void> node_handle::change_members(configuration next, duration timeout,
                                                        bool force) {
    waited<membership_change> request;
    request.force = force;
    request.deadline = monotonic_now() + timeout;
    request.next = std::move(next);
    const error why = submit_and_wait(request, operation::kind::change);
    return explain_first_start(why, status());
}

RAFTKIT_INLINE result<void> node_handle::replace_member(node_id old_id, node_id new_id,
                                                        std::string_view address,
                                                        any_duration timeout) {
    waited<member_care::replacement> request;
    request.deadline = monotonic_now() + timeout;
    request.gone = old_id;
    request.fresh = new_id;
    request.address = address;
    const error why = submit_and_wait(request, operation::kind::replace_member);
    return explain_first_start(why, status());
}

RAFTKIT_INLINE result<void> node_handle::raise_level(any_duration timeout) {
    waited<operation> request;
    request.deadline = monotonic_now() + timeout;
    const error why = submit_and_wait(request, operation::kind::raise_level);
    return explain_first_start(why, status());
}

RAFTKIT_INLINE result<void> node_handle::transfer(node_id to, duration timeout) {
    waited<leadership_transfer> request;
    request.deadline = monotonic_now() + timeout;
    request.to = to;
    const error why = submit_and_wait(request, operation::kind::transfer);
    return explain_first_start(why, status());
}

RAFTKIT_INLINE result<snapshot_id> node_handle::snapshot(duration timeout) {
    waited<snapshot_ticket> request;
    request.deadline = monotonic_now() + timeout;
    if (const error why = submit_and_wait(request, operation::kind::snapshot)) return why;
    return request.id;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
