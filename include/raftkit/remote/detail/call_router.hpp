#pragma once
// The client's retry logic. It does no I/O and reads no clock: `Network` is a connection_set, or a
// simulation of one.
//
// Each group has a route, which sends calls only to a confirmed leader. After a temporary failure,
// its leader_search finds the leader for all waiting calls, which are then sent in their original
// order.
//
// A route_admission admits each command before the session_stream numbers it, because a later
// rejection would fail its successors too.
//
// Invariants: a call waits for at most one attempt. A command that may have been executed is
// sent again only with its request id, and fails only with `outcome_unknown` or with the verdict of
// the deduplication table.

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <raftkit/remote/detail/leader_search.hpp>
#include <raftkit/remote/detail/pending_calls.hpp>
#include <raftkit/remote/detail/route_admission.hpp>
#include <raftkit/session/detail/stream.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

template <class Network>
class call_router {
public:
    /// Requires: `addresses` is not empty, and the session in `greeting` is random.
    call_router(Network& network, const std::vector<std::string>& addresses, const hello& greeting,
                const remote::client_options& options)
        : servers_(network, greeting, options),
          random_(greeting.session_low),
          calls_left_(options.calls_max),
          follows_new_history_(options.follows_new_history) {
        for (const std::string& each : addresses) servers_.add(each, {});
    }

    call_router(call_router&&) = delete;
    ~call_router() {
        for (client_call* each : copies_) delete each;
    }

    void submit(client_call& call) {
        if (calls_left_ == 0) call.invalid = {errc::busy, 0, remote_errors.too_many_calls};
        if (call.invalid) return call.finish(call, call.invalid, {});
        --calls_left_;
        // A new group's history is unknown, but another group's leader is in the right cluster.
        route& path =
            routes_.try_emplace(call.group, servers_, random_, last_leader_).first->second;
        path.calls.push_back(call);
        path.expiry = earliest(path.expiry, call.deadline);
    }

    /// Handles a connection that wait() has reported.
    void on_change(auto& link, instant now) {
        now_ = now;
        known_server* const server = servers_.find_if(
            [&](const known_server& each) { return each.connection_id == link.id(); });
        if (server == nullptr) return;
        std::string_view rest = link.input();
        if (rest.size() != server->partial_bytes) server->silence = {};
        error why;
        while (!why) {
            const result<frame> next = first_frame(rest, reply_bytes_max);
            if (next && next->start == nullptr) break;
            why = next ? on_frame(*server, *next) : next.why();
            if (next) rest.remove_prefix(next->head.frame_bytes());
        }
        server->partial_bytes = rest.size();
        link.consume(link.input().size() - rest.size());
        if (why && server->is_ready) why = {errc::io, 0, remote_errors.disconnected};
        if (why && why.detail == 0) why = about(why, server->address);
        if (why) link.close(why);
        if (link.is_closed()) on_closed(*server, why ? why : link.failure());
    }

    /// Sends what can be sent, and fails the expired calls. Returns when to call it again.
    instant advance(instant now) {
        now_ = now;
        if (now >= next_tick_) {
            next_tick_ = now + servers_.tick_period;
            servers_.tick();
        }
        instant due = next_tick_;
        for (auto& [group, path] : routes_) {
            if (now >= path.expiry) expire(path);
            admit_new_commands(path);
            path.next_unsent = std::max(path.next_unsent, path.calls.first());
            if (path.search.has_leader() && now >= path.awaited_since + stall_timeout) {
                path.is_stalled = true;
                path.search.retarget(timed_out, now_);
            }
            if (path.search.has_leader() && now >= path.abandon_at)
                abandon_other_servers(path, true);
            if (path.search.has_leader() && path.calls.waiting() != 0) probe(group, path);
            if (path.search.has_leader()) report_rejections(group, path);
            if (path.next_unsent != path.calls.end() || (path.is_stalled && path.in_flight != 0) ||
                (!path.search.has_leader() && path.calls.waiting() != 0)) {
                // Other clients may have advanced the log's time beyond the `until` of this route.
                if (path.until.ns != 0 && now >= path.until_at + path.window / 4)
                    path.search.forget_leader();
                due = earliest(
                    due, path.search.has_leader() ? send_calls(path) : find_leader(group, path));
            }
            due = earliest(due, path.expiry);
        }
        return due;
    }

    u64 sent_without_id() const noexcept { return sent_without_id_; }

    void fail_all(error why) {
        for (auto& each : routes_) fail_all(each.second, why);
    }

    /// Calls `visit(group, link)` for each group in which a request id has been used, if a server
    /// is connected. `link` leads to the last known leader, or else to another server.
    void for_each_session(const auto& visit) {
        for (auto& [group, path] : routes_) {
            known_server* const server = servers_.ready_server(path.search.last_leader());
            if (path.session.answered() > 1 && server != nullptr)
                visit(group, servers_.connect(*server));
        }
    }

private:
    // By default, the deduplication table stores this many replies for a session.
    static constexpr u64 in_flight_max = 16'384;
    static constexpr u64 unsent_bytes_max = 4U << 20;
    // A server keeps sending heartbeats if its node hangs or is cut off from the other members.
    // After this time without a reply, the route therefore checks whether another member leads.
    static constexpr duration stall_timeout = seconds(1);
    static constexpr duration redial_period = seconds(4);  // Longer than a usual election.
    static constexpr error timed_out{errc::timed_out, 0, remote_errors.timed_out};
    static constexpr error never_sent{errc::timed_out, 0, remote_errors.never_sent};
    static constexpr error wait_expired{errc::timed_out, 0, remote_errors.wait_expired};

    struct route {
        route(server_list<Network>& servers, prng& random, u64 first) noexcept
            : search(servers, random, first) {}

        leader_search<Network> search;
        pending_calls calls;
        u64 next_unsent = 1, in_flight = 0;  // Without waiting queries.
        u64 next_query = 1;                  // No unsent query has a lower tag.
        instant expiry = never;              // No call has an earlier deadline.
        session_stream session;
        route_admission admission;
        u64 next_new = 1;  // No call from this tag on has been considered for admission.
        instant awaited_since = never;  // Since when a reply to any attempt is outstanding.
        bool is_stalled = false;
        // The leader's replies would hide the silence of a former leader, so the attempts at other
        // servers are abandoned `stall_timeout` after the route has moved.
        instant abandon_at = never;
        instant until{}, until_at{};  // `until` is 0 if the group takes no request ids.
        duration window{};
    };

    // ---- finding the leader

    // A waiting query gets no reply that would show whether its server still leads.
    void probe(u64 group, route& path) {
        if (path.awaited_since != never || now_ < path.until_at + stall_timeout) return;
        append(servers_.connect(path.search.server()).output(), locate{group});
        path.awaited_since = now_;
    }

    instant find_leader(u64 group, route& path) {
        return path.search.advance(group, now_, [this](instant searching_since) {
            if (now_ >= std::max(searching_since, redialled_at_) + redial_period) redial();
        });
    }
    // A connection may lead to another cluster, at an address that is correct again by now.
    void redial() {
        redialled_at_ = now_;
        std::set<u64> in_use;
        for (auto& [group, path] : routes_) {
            if (path.search.has_leader()) in_use.insert(path.search.target());
            path.calls.for_each([&](u64, const client_call& call) { in_use.insert(call.server); });
        }
        servers_.disconnect_except(in_use);
    }

    // An answer counts even if the search has moved on, or else a distant leader is never found.
    void on_located(route& path, known_server& server, const located& leader) {
        const bool ends_probe = path.search.target() == server.id && path.in_flight == 0;
        if ((path.search.has_leader() && !ends_probe) || leader.cluster == 0) return;
        if (const error why = path.search.check_history(server, leader, follows_new_history_))
            return path.search.retarget(why, now_);
        const bool had_leader = path.search.has_leader();
        const bool has_moved = path.search.last_leader() != server.id;
        // A cluster that was restored has forgotten requests, and its log has another time.
        if (path.search.confirm(server, leader)) {
            path.calls.for_each([&](u64 tag, const client_call& call) {
                if (path.session.holds(call.number))
                    fail(path, tag, {errc::foreign, 0, remote_errors.restored});
            });
        }
        if (has_moved) {
            path.abandon_at = now_ + stall_timeout;
            path.session.on_new_leader();
            path.admission.forget_capacity();
            // New commands wait for the numbered ones, which are safe to repeat at once.
            path.calls.for_each([&](u64 tag, const client_call& call) {
                if (call.server != server.id && path.session.is_in_flight(call.number))
                    on_attempt_failed(path, tag, unknown_after(path, call, {errc::leader_changed}));
            });
        }
        const bool was_stalled = std::exchange(path.is_stalled, false);
        if (was_stalled || (!had_leader && path.calls.waiting() != 0))
            abandon_other_servers(path, was_stalled);
        path.awaited_since = path.in_flight != 0 ? now_ : never;
        last_leader_ = server.id;
        path.until = leader.until;
        path.until_at = now_;
        path.window = leader.window;
    }

    // ---- admission

    void admit_new_commands(route& path) {
        path.admission.update(path.search.has_leader(), now_);
        const u64 first = std::max(path.next_new, path.calls.first());
        for (u64 tag = first; tag != path.calls.end(); ++tag) {
            client_call* const call = path.calls.find(tag);
            if (call == nullptr || call->is_query) continue;
            call->is_admitted = path.admission.admit(now_, call->deadline);
            if (!call->is_admitted) fail(path, tag, overload_error);
        }
        path.next_new = path.calls.end();
        path.admission.update(path.search.has_leader(), now_);
    }
    void report_rejections(u64 group, route& path) {
        if (const u64 count = path.admission.take_report(now_))
            append(servers_.connect(path.search.server()).output(),
                   locate{group, {rejection_report + count}});
    }

    // ---- attempts

    // Fails the attempts at servers other than the target: all of them, or only waiting queries.
    void abandon_other_servers(route& path, bool all) {
        if (all) path.abandon_at = never;
        path.calls.for_each([&](u64 tag, const client_call& call) {
            if (call.server != 0 && call.server != path.search.target() && !call.is_running &&
                (all || call.may_wait))
                on_attempt_failed(path, tag, unknown_after(path, call, {errc::leader_changed}));
        });
        if (path.in_flight == 0) path.awaited_since = never;
    }

    instant send_calls(route& path) {
        if (now_ < path.search.resumes_at()) return path.search.resumes_at();
        const instant due = send_from(path, path.next_unsent, false);
        // Commands may be waiting for one that cannot commit, while the leader still serves reads.
        path.next_query = std::max(path.next_query, path.next_unsent);
        return earliest(due, send_from(path, path.next_query, true));
    }
    // Advances `tag` to the first call that cannot be sent yet.
    instant send_from(route& path, u64& tag, bool only_queries) {
        known_server& server = path.search.server();
        auto& link = servers_.connect(server);
        for (; tag != path.calls.end(); ++tag) {
            client_call* call = path.calls.find(tag);
            if (call == nullptr || call->server != 0) continue;
            if (only_queries && !call->is_query) continue;
            if (expire_if_due(path, tag)) call = path.calls.find(tag);
            if (call == nullptr) continue;
            if (path.in_flight >= in_flight_max || link.is_closed()) return never;
            if (!call->is_query && !path.session.may_send(call->number)) return never;
            if (link.unsent_bytes() >= unsent_bytes_max) return now_ + milliseconds(1);
            const bool is_first = !call->is_query && !path.session.holds(call->number);
            if (is_first && !path.admission.admit_again(path.in_flight, now_, call->deadline)) {
                fail(path, tag, overload_error);
            } else if (call->body.size() <= server.request_bytes_max) {
                append(link.output(), begin_attempt(path, tag, *call));
            } else {
                fail(path, tag,
                     {errc::too_large, 0, remote_errors.request_too_large,
                      server.request_bytes_max});
            }
        }
        return never;
    }
    request begin_attempt(route& path, u64 tag, client_call& call) {
        session_stream& session = path.session;
        instant deadline = call.deadline;
        if (call.is_query) {
            RAFTKIT_ASSERT(call.number == 0);
        } else if (path.until.ns == 0 && !call.may_have_executed) {
            session.abandon(std::exchange(call.number, 0));
            ++sent_without_id_;
        } else if (session.holds(call.number)) {
            session.on_resent(call.number);
            if (call.may_have_executed)
                deadline = std::max(deadline, session.needed_until(call.number));
        } else {
            call.number = session.add(deadline);
            call.until = path.until;
        }
        call.server = path.search.target();
        call.is_running = false;
        if (call.may_wait) {
            path.calls.set_aside(tag);
        } else {
            path.awaited_since = earliest(path.awaited_since, now_);
            ++path.in_flight;
        }
        const duration timeout = std::min(deadline - now_, milliseconds(timeout_ms_max));
        const auto timeout_ms = static_cast<u32>((timeout.ns + 999'999) / 1'000'000);
        return {call.group, tag,        call.number,   session.answered(),
                call.until, timeout_ms, call.is_query, view_of(call.body)};
    }
    static void end_attempt(route& path, client_call& call) noexcept {
        if (std::exchange(call.server, 0) != 0 && !call.may_wait) --path.in_flight;
    }
    static bool is_repeatable(const client_call& call) noexcept {
        return call.is_query || call.number != 0;
    }

    error on_frame(known_server& server, const frame& received) {
        if (reply answer; server.is_ready && received.read(answer)) {
            if (const auto found = routes_.find(answer.group); found != routes_.end())
                on_reply(found->second, server, answer);
        } else if (located leader; server.is_ready && received.read(leader)) {
            if (const auto found = routes_.find(leader.group); found != routes_.end())
                on_located(found->second, server, leader);
        } else if (latency_report report; server.is_ready && received.read(report)) {
            const auto found = routes_.find(report.group);
            if (found != routes_.end() && found->second.search.target() == server.id)
                found->second.admission.on_leaders_latency(report.latency);
        } else {
            return servers_.on_frame(server, received);
        }
        return {};
    }
    void on_reply(route& path, const known_server& server, const reply& answer) {
        const bool from_target = path.search.target() == server.id;
        client_call* const call = path.calls.find(answer.tag);
        const bool ends_locate = answer.tag == 0 && from_target && path.search.is_locating();
        if (!ends_locate && (call == nullptr || call->server != server.id)) return;
        if (!ends_locate && answer.code == errc::busy &&
            as_text(answer.body.bytes()) == still_running) {
            call->is_running = true;
            return;
        }
        if (!ends_locate && !call->may_wait) path.awaited_since = path.in_flight > 1 ? now_ : never;
        if (answer.code == errc::ok && !ends_locate) {
            if (from_target && path.search.has_leader()) {
                path.search.on_success(!call->is_query || path.admission.open_commands() == 0);
                path.until = {static_cast<i64>(answer.value)};
                path.until_at = now_;
            }
            return complete(path, answer.tag, {}, answer.body.bytes());
        }
        const error why = error_in(answer);
        if (ends_locate) return path.search.retarget(why, now_);
        // A retry would have even less time, and no other server would do better.
        const bool is_overload = is_caused_by(why, request_errors.overloaded);
        if (is_overload && !call->may_have_executed) {
            end_attempt(path, *call);
            return fail(path, answer.tag, why);
        }
        // These failures call for neither a pause nor another server. A command that has timed out
        // in the leader's log shows a backlog, behind which a search would have to wait too.
        const bool is_harmless =
            is_caused_by(why, request_errors.previous_pending) ||
            is_caused_by(why, remote_errors.wait_expired) ||
            (why.detail == u64(errc::timed_out) && why.code == errc::outcome_unknown &&
             call->deadline <= now_ + milliseconds(50));
        if (is_rejected_for_space(why)) path.admission.forget_capacity();
        if (why.code == errc::busy && !is_harmless && path.session.holds(call->number))
            path.session.slow_down();
        if (!on_attempt_failed(path, answer.tag, why) || !from_target ||
            !path.search.has_leader() || is_harmless)
            return;
        why.code == errc::busy ? path.search.pause(why, now_) : path.search.retarget(why, now_);
    }
    static error error_in(const reply& answer) {
        const std::string_view text = as_text(answer.body.bytes());
        const std::size_t end = text.find('\0');
        const error why{answer.code, 0, intern_text(text.substr(0, end)), answer.value};
        return end != text.npos ? about(why, text.substr(end + 1)) : why;
    }

    // Completes the call or queues it again. Returns true if the failure is temporary.
    bool on_attempt_failed(route& path, u64 tag, error why) {
        client_call& call = *path.calls.find(tag);
        end_attempt(path, call);
        const bool is_temporary = !client::caller({{1}}, never, true, 0).answered(why, now_).ended;
        const bool is_unknown = why.code == errc::outcome_unknown;
        if (why.code == errc::reply_lost || why.code == errc::stale_session ||
            (is_unknown && !(is_temporary && is_repeatable(call)))) {
            complete(path, tag, why, {});
        } else if (!is_temporary) {
            fail(path, tag, why);
        } else if (call.may_wait) {
            path.calls.push_back(path.calls.remove(tag));
        } else {
            call.may_have_executed |= is_unknown && !call.is_query;
            path.next_unsent = std::min(path.next_unsent, tag);
            if (call.is_query) path.next_query = std::min(path.next_query, tag);
            path.session.on_attempt_failed(call.number, call.may_have_executed);
        }
        return is_temporary;
    }
    void on_closed(known_server& server, error why) {
        servers_.on_closed(server, why);
        const bool all_refuse = !servers_.find_if([](const known_server& each) {
            return !is_refusal(each.failure) && (!each.is_extra || each.is_ready);
        });
        for (auto& each : routes_) {
            route& path = each.second;
            path.calls.for_each([&](u64 tag, const client_call& call) {
                if (call.server == server.id)
                    on_attempt_failed(path, tag, unknown_after(path, call, why));
            });
            if (all_refuse) fail_all(path, why);
            path.search.on_closed(server, why, now_);
        }
    }

    // ---- completion

    void expire(route& path) {
        path.expiry = never;
        i64 open = 0;
        path.calls.for_each([&](u64 tag, const client_call& call) {
            if (expire_if_due(path, tag)) return;
            path.expiry = earliest(path.expiry, call.deadline);
            ++open;
        });
        // Calls expire one after another, and must not cause a scan each. The period is about ten
        // times the duration of a scan, which also passes over the tags of completed calls.
        const auto tags = static_cast<i64>(path.calls.end() - path.calls.first());
        const duration scan_period =
            microseconds(2) * static_cast<i64>(path.calls.waiting()) +
            (tags > 1000 ? nanoseconds(200) * open + nanoseconds(20) * tags : duration{});
        path.expiry = std::max(path.expiry, now_ + scan_period);
    }
    // Returns true if the call with `tag` has completed. A copy may then have taken its place.
    bool expire_if_due(route& path, u64 tag) {
        client_call& call = *path.calls.find(tag);
        if (call.deadline > now_) return false;
        const bool is_blocked = call.server == 0 && path.search.obstacle();
        const bool has_waited = call.may_wait && path.search.has_leader();
        const bool is_queued = call.server == 0 && path.search.has_leader();
        const instant needed_until =
            is_in_doubt(call) ? path.session.needed_until(call.number) : instant{};
        if (needed_until > now_) {
            leave_copy(path, tag, needed_until);
        } else {
            fail(path, tag,
                 is_blocked && !call.may_have_executed ? path.search.obstacle()
                 : has_waited                          ? wait_expired
                 : is_queued                           ? never_sent
                                                       : timed_out);
        }
        return true;
    }
    // Completes a command whose successors may need it to be sent again. The copy counts towards
    // `calls_max`, and its completion is reported to nobody.
    void leave_copy(route& path, u64 tag, instant deadline) {
        client_call& call = *path.calls.find(tag);
        const error why = unknown_after(path, call, timed_out);
        auto* const copy = new client_call(std::move(call));
        copies_.insert(copy);
        copy->finish = nullptr;
        copy->deadline = deadline;
        copy->may_have_executed = true;
        path.calls.replace(tag, *copy);
        path.expiry = earliest(path.expiry, deadline);
        call.finish(call, why, {});  // NOLINT(bugprone-use-after-move): only `body` has moved.
    }
    static bool is_in_doubt(const client_call& call) noexcept {
        return call.may_have_executed || (call.server != 0 && !call.is_query);
    }
    static error unknown_after(const route& path, const client_call& call, error cause) noexcept {
        const bool lacks_id = call.number == 0 && path.window.ns != 0;
        return {errc::outcome_unknown, 0,
                lacks_id ? remote_errors.no_reply_without_id : remote_errors.no_reply,
                u64(cause.code)};
    }
    void fail_all(route& path, error why) {
        path.calls.for_each([&](u64 tag, const client_call&) { fail(path, tag, why); });
    }
    void fail(route& path, u64 tag, error why) {
        const client_call& call = *path.calls.find(tag);
        complete(path, tag, is_in_doubt(call) ? unknown_after(path, call, why) : why, {});
    }
    void complete(route& path, u64 tag, error why, byte_span bytes) {
        end_attempt(path, *path.calls.find(tag));
        client_call& call = path.calls.remove(tag);
        ++calls_left_;
        const bool was_executed = outcome_of(why.code) == outcome::done;
        was_executed ? path.session.on_executed(call.number) : path.session.abandon(call.number);
        if (call.is_admitted) path.admission.on_completed(was_executed);
        if (call.finish != nullptr) return call.finish(call, why, bytes);
        copies_.erase(&call);
        delete &call;
    }

    server_list<Network> servers_;
    std::map<u64, route> routes_;    // By group.
    std::set<client_call*> copies_;  // Owns the results of leave_copy().
    prng random_;
    u64 calls_left_, last_leader_ = 1, sent_without_id_ = 0;
    bool follows_new_history_;
    instant now_{}, next_tick_{}, redialled_at_{};
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
