#pragma once
// What a handle of open() does for every machine.

#include <raftkit/node/detail/startup/first_start.hpp>
#include <raftkit/node/replicated.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE async_command::async_command(finish_fn end, void* host, const host_calls& calls,
                                            std::string_view text)
    : proposal(end), host_(host), calls_(&calls), text_(text) {}
RAFTKIT_INLINE async_command::async_command(async_command&& other) noexcept
    : proposal(other.finish),
      host_(other.host_),
      calls_(other.calls_),
      text_(std::move(other.text_)) {}

RAFTKIT_INLINE void async_command::submit(duration patience) noexcept {
    command = as_bytes(text_);
    deadline = monotonic_now() + patience;
    calls_->submit(host_, *this, kind::propose);
}

RAFTKIT_INLINE error async_command::explained(error why) const noexcept {
    return why.code == errc::not_leader ? explain_first_start(why, calls_->status(host_)) : why;
}

template <class Request>
error node_handle::wait_for(waited<Request>& asked, operation::kind what) noexcept {
    if (calls_->on_loop(host_))
        return {errc::invalid_option, 0, "open: a call that waits, on the loop's own thread"};
    calls_->submit(host_, asked, what);
    return asked.wait();
}

// The node holds requests while no leader is known. What it refuses as too early all the same, such
// as a read whose leader stepped down meanwhile, is submitted again.
template <class Once>
error node_handle::try_until(instant deadline, Once once) {
    for (error before;;) {
        const error why = once();
        const bool early =
            why.code == errc::not_started || (why.code == errc::not_leader && why.detail == 0);
        if (!early) return before && why.code == errc::timed_out ? before : why;
        before = why;
        sleep_until(monotonic_now() + milliseconds(10));
        if (monotonic_now() >= deadline) return why;
    }
}

template <class Request, class Prepare>
result<std::string> node_handle::call_as(operation::kind what, std::string_view command,
                                         duration patience, Prepare prepare) {
    const instant deadline = monotonic_now() + patience;
    std::string reply;
    const error why = try_until(deadline, [&] {
        waited<Request> asked;
        prepare(asked);
        asked.command = as_bytes(command);
        asked.deadline = deadline;
        asked.waits_for_leader = true;
        asked.with = &reply;
        asked.at_end = [](waited<Request>& self, byte_span bytes) noexcept {
            *static_cast<std::string*>(self.with) = as_text(bytes);
        };
        return wait_for(asked, what);
    });
    if (why) return explain_first_start(why, status());
    return reply;
}

RAFTKIT_INLINE result<std::string> node_handle::call(std::string_view command, duration patience) {
    return call_as<proposal>(operation::kind::propose, command, patience, [](proposal&) {});
}

RAFTKIT_INLINE result<std::string> node_handle::call_keyed(const any_member::request_key& key,
                                                           std::string_view command,
                                                           duration patience) {
    return call_as<any_member::write>(operation::kind::propose_keyed, command, patience,
                                      [&key](any_member::write& asked) { asked.key = key; });
}

RAFTKIT_INLINE error node_handle::wait_until_serving(instant deadline, node_id& leader) noexcept {
    struct question {
        const node_handle* node;
        node_id* leader;
    } with{this, &leader};
    waited<operation> asked;
    asked.deadline = deadline;
    asked.waits_for_leader = true;
    asked.with = &with;
    asked.at_end = [](waited<operation>& self, byte_span) noexcept {
        const question& mine = *static_cast<question*>(self.with);
        *mine.leader = mine.node->leader();
        if (!self.how && !*mine.leader) self.how = {errc::not_leader, 0, "request"};
    };
    return wait_for(asked, operation::kind::serving);
}

RAFTKIT_INLINE result<node_id> node_handle::wait_for_leader(any_duration patience) {
    const instant deadline = monotonic_now() + patience;
    node_id found;
    error why = try_until(deadline, [&] { return wait_until_serving(deadline, found); });
    if (!why) return found;
    const node_status now = status();
    // With little patience the node refuses the wait as late, whatever it knows.
    if (why.code == errc::timed_out) {
        if (now.leader && now.phase == node_phase::serving) return now.leader;
        why = {now.leader ? errc::not_started : errc::not_leader, 0, "request"};
    }
    return explain_first_start(why, now);
}

RAFTKIT_INLINE error node_handle::wait_for_read(duration staleness_max, duration patience,
                                                void (*at_end)(waited_read&, byte_span) noexcept,
                                                void* with) {
    const instant deadline = monotonic_now() + patience;
    const auto read = [&] {
        waited_read asked;
        asked.staleness_max = staleness_max;
        asked.deadline = deadline;
        asked.waits_for_leader = true;
        asked.with = with;
        asked.at_end = at_end;
        return wait_for(asked, operation::kind::read_anywhere);
    };
    const error why = try_until(deadline, [&] {
        const error first = read();
        node_id unused;
        return first.code != errc::not_started || wait_until_serving(deadline, unused) ? first
                                                                                       : read();
    });
    return why ? explain_first_start(why, status()) : why;
}

RAFTKIT_INLINE result<configuration> node_handle::members(duration patience) {
    struct question {
        const host_calls* calls;
        void* host;
        configuration said;
    } with{calls_, host_, {}};
    const instant deadline = monotonic_now() + patience;
    const error why = try_until(deadline, [&] {
        waited<operation> asked;
        asked.with = &with;
        asked.at_end = [](waited<operation>& self, byte_span) noexcept {
            question& mine = *static_cast<question*>(self.with);
            const configuration* now = self.how ? nullptr : mine.calls->members(mine.host);
            if (now != nullptr) mine.said = *now;
            if (now == nullptr && !self.how)
                self.how = {errc::not_started, 0, "open: no members yet"};
        };
        return wait_for(asked, operation::kind::job);
    });
    if (why) return why;
    return std::move(with.said);
}

RAFTKIT_INLINE result<void> node_handle::change_members(configuration next, duration patience,
                                                        bool force) {
    waited<membership_change> asked;
    asked.force = force;
    asked.deadline = monotonic_now() + patience;
    asked.next = std::move(next);
    return explain_first_start(wait_for(asked, operation::kind::change), status());
}

RAFTKIT_INLINE result<void> node_handle::replace_member(node_id gone, node_id fresh,
                                                        std::string_view address,
                                                        any_duration patience) {
    waited<member_care::replacement> asked;
    asked.deadline = monotonic_now() + patience;
    asked.gone = gone;
    asked.fresh = fresh;
    asked.address = address;
    return explain_first_start(wait_for(asked, operation::kind::replace_member), status());
}

RAFTKIT_INLINE result<void> node_handle::raise_level(any_duration patience) {
    waited<operation> asked;
    asked.deadline = monotonic_now() + patience;
    return explain_first_start(wait_for(asked, operation::kind::raise_level), status());
}

RAFTKIT_INLINE result<void> node_handle::transfer(node_id to, duration patience) {
    waited<leadership_transfer> asked;
    asked.deadline = monotonic_now() + patience;
    asked.to = to;
    return explain_first_start(wait_for(asked, operation::kind::transfer), status());
}

RAFTKIT_INLINE result<snapshot_id> node_handle::snapshot(duration patience) {
    waited<snapshot_ticket> asked;
    asked.deadline = monotonic_now() + patience;
    if (const error why = wait_for(asked, operation::kind::snapshot)) return why;
    return asked.id;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
