#pragma once
// The server's side of the command protocol. It does no I/O and reads no clock: `Network` is a
// connection_set, or a simulation of one.
//
//   on_change ─▶ served_call ─▶ the node's mailbox ─▶ served_port::completed ─▶ advance ─▶ reply
//
// A query may also return as postponed, from its lane or the wait_table, and is submitted again.
//
// Invariant: a call that the dispatcher rejects has not been submitted to a node.

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <raftkit/port/mailbox.hpp>
#include <raftkit/remote/command_options.hpp>
#include <raftkit/remote/detail/served_call.hpp>
#include <raftkit/remote/detail/served_clients.hpp>
#include <raftkit/remote/service.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

template <class Network>
class dispatcher {
public:
    dispatcher(Network& network, service_id offered, remote::command_options options)
        : network_(network), service_(offered), options_(std::move(options)) {
        port_->key = std::string(offered.name) + (options_.tls ? "+tls" : "+plain");
        port_->address = options_.advertise;
    }
    ~dispatcher() {
        port_->waiting.close();
        for (const served_call* each : port_->completed.take(true)) delete each;
        for (const auto& each : busy_lanes_) each->discard_queued();
    }
    served_port& port() const noexcept { return *port_; }

    /// Starts to serve the group of `node`. Thread-safe.
    void add(node_ref& node, const service_calls& calls) const {
        const auto group = std::make_shared<served_group>(node, calls, port_);
        group_listener::attach(node, group);
        submit_refresh(group);
    }

    /// Handles a connection that wait() has reported.
    void on_change(auto& link, instant now) {
        now_ = now;
        if (link.is_closed()) return clients_.remove(link.id());
        if (!clients_.all().contains(link.id()) && !greet(link)) return;
        const std::shared_ptr<served_client>& sender = clients_.all().at(link.id());
        clients_.count_unsent(*sender, link.unsent_bytes());
        const auto is_full = [&] {
            return clients_.is_full(*sender) || link.unsent_bytes() >= unsent_bytes_max;
        };
        std::string_view rest = link.input();
        bool is_delayed = false;
        while (!is_full()) {
            const result<frame> next = first_frame(rest, options_.request_bytes_max);
            if (next && next->start == nullptr) break;
            is_delayed = next && clients_.must_delay_commands(*sender) && is_command(*next);
            if (is_delayed) break;
            if (!next || !accept(*next, sender, link)) return link.close(malformed);
            rest.remove_prefix(next->head.frame_bytes());
        }
        link.consume(link.input().size() - rest.size());
        link.pause_reading(is_delayed || is_full());
    }

    /// Submits the accepted calls and answers the completed ones. Returns when to call it again.
    instant advance(instant now) {
        now_ = now;
        release_held();
        submit_accepted();
        for (served_call* each : port_->completed.take()) {
            if (each != nullptr) on_returned(call_ptr(each));
        }
        begin_turns();
        if (std::exchange(members_changed_, false)) publish_directory();
        if (clients_.all().empty() && held_.empty() && !clients_.has_waiting_queries())
            return never;
        if (now >= next_tick_) tick();
        return held_.empty() ? next_tick_ : now + milliseconds(1);
    }

private:
    using purpose = served_call::purpose;
    using call_ptr = std::unique_ptr<served_call>;
    static constexpr u64 unsent_bytes_max = 1U << 20;
    static constexpr std::size_t spare_calls_max = 4096, refreshes_per_tick = 16;
    static constexpr error not_served{errc::not_member, 0, remote_errors.no_group};

    // Returns true once the client is admitted.
    bool greet(auto& link) {
        const result<frame> first = first_frame(link.input(), service_name_bytes_max);
        if (first && first->start == nullptr) return false;
        hello greeting;
        errc code = errc::ok;
        if (!first || !first->read(greeting) || as_text(greeting.name.bytes()) != service_.name ||
            greeting.service_version != service_.version)
            code = errc::incompatible;
        const auto is_peer = [&](const std::string& name) { return link.has_name(name); };
        if (!options_.clients.empty() && std::ranges::none_of(options_.clients, is_peer))
            code = errc::unauthentic;
        if (code == errc::ok &&
            (link.is_surplus() || clients_.all().size() >= options_.connections_max)) {
            ++clients_of_process.rejected_connections;
            code = errc::busy;
        }
        // A client of 0.4 would take `busy` for another service, and fail its calls.
        if (code != errc::busy ||
            begins_with_marker(link.input().substr(first->head.frame_bytes())))
            append(link.output(), welcome{service_.version, options_.request_bytes_max, code,
                                          view_of(service_.name)});
        if (code != errc::ok) {
            link.close_after_sending();
            return false;
        }
        link.consume(first->head.frame_bytes());
        link.deadline = never;
        link.output() += directory_frame_;
        clients_.add(link.id(), greeting);
        return true;
    }
    static bool begins_with_marker(std::string_view input) {
        std::string marker;
        append(marker, extension_marker);
        return input.starts_with(marker);
    }
    static bool is_command(const frame& received) noexcept {
        request asked;
        return received.read(asked) && !asked.is_query && asked.number != release_number;
    }
    // Returns false if the frame is invalid.
    bool accept(const frame& received, const std::shared_ptr<served_client>& sender, auto& link) {
        request asked;
        locate search;
        const bool locates = received.read(search);
        if (!locates && (!received.read(asked) || asked.tag == 0)) return false;
        if (search.group == 0 && search.unreachable == extension_marker.unreachable) {
            sender->accepts_extensions = true;
            return true;
        }
        if (search.group == 0 && search.unreachable == gapless_marker.unreachable) {
            sender->leaves_no_gaps = true;
            return true;
        }
        if (const u64 count = search.unreachable.value - rejection_report;
            count <= reported_rejections_max) {
            answer_report(search.group, count, link.output());
            return true;
        }
        if (spare_.empty()) spare_.push_back(std::make_unique<served_call>());
        call_ptr call = std::move(spare_.back());
        spare_.pop_back();
        call->task = locates ? purpose::locate : asked.is_query ? purpose::query : purpose::command;
        call->sender = sender;
        call->group_id = locates ? search.group : asked.group;
        call->tag = asked.tag;
        call->place = 0;
        call->unreachable = search.unreachable;
        call->bytes = as_text(asked.body.bytes());
        call->command = as_bytes(call->bytes);
        call->key = {as_text(sender->session), asked.number, asked.answered, asked.until, true};
        call->deadline =
            now_ +
            (locates ? locate_hold_max : milliseconds(std::min(asked.timeout_ms, timeout_ms_max)));
        call->counted_bytes = call->expected_bytes = 0;
        call->may_wait = false;
        call->failure = {};
        if (call->task == purpose::command && asked.number == release_number) begin_release(*call);
        if (const error why = reject_after_gap(*call, admit(*call))) {
            call->fail(why);
            respond(std::move(call));
        } else {
            (locates ? held_ : accepted_).push_back(std::move(call));
        }
        return true;
    }
    void answer_report(u64 group, u64 count, std::string& output) const {
        const auto found = groups_.find(group);
        if (found == groups_.end()) return;
        latency_report answer{group};
        found->second->link.with([&](node_ref& node) {
            node.inbox->add_rejections(count);
            answer.latency = node.inbox->commit_latency();
        });
        append(output, answer);
    }
    // The client waits only for a receipt. A follower accepts a release too, and forwards it.
    void begin_release(served_call& call) {
        call.task = purpose::release;
        call.key = release_key(call.key.session);
        call.command = {};
        append(network_.find(call.sender->connection_id)->output(), reply{call.group_id, call.tag});
    }
    error admit(served_call& call) {
        const auto found = groups_.find(call.group_id);
        if (found == groups_.end()) return not_served;
        served_group& group = *(call.group = found->second);
        if (const error why = clients_.reserve_bytes(call)) return why;
        if (!call.is_write()) return {};
        if (call.key.number != 0 && group.calls.request_window.ns == 0)
            return {errc::incompatible, 0, remote_errors.no_request_ids};
        if (call.task == purpose::release) return {};
        // With exactly_once, a follower would forward the command, and the client would stay here.
        update_status(group);
        if (group.leader && group.leader != self_)
            return {errc::not_leader, 0, request_errors.request, group.leader.value};
        return group.calls.check_command(call.command);
    }
    // The deduplication table would reject the successors of a rejected command, but only after
    // they were logged. A command that the node will probably reject still gets the node's verdict.
    static error reject_after_gap(const served_call& call, error why) {
        if (call.task != purpose::command || call.key.number == 0 || why.code == errc::not_member)
            return why;
        const served_group& group = *call.group;
        served_client::last_command& last = call.sender->last_commands[call.group_id];
        const u64 number = call.key.number;
        const bool is_next = number == last.number + 1 || call.sender->leaves_no_gaps;
        const bool may_follow = last.number == 0 ||
                                number <= std::max(last.number, call.key.answered) ||
                                (is_next && !last.was_rejected);
        const bool is_doomed = why || call.command.size() > group.command_bytes_max ||
                               group.calls.is_too_new(call.command, group.agreed_commands);
        last = {number, is_doomed || !may_follow};
        return is_doomed || may_follow ? why
                                       : error{errc::busy, 0, request_errors.previous_pending};
    }

    void update_status(served_group& group) {
        if (std::exchange(group.status_at, now_) == now_) return;
        group.leader = {};
        group.is_member = group.leads_with_backlog = false;
        group.link.with([&](node_ref& node) {
            using node_readiness::state;
            const node_status status = node.status();
            group.leader = status.leader;
            group.agreed_commands = status.commands;
            group.leads_with_backlog = status.leader == self_ && status.ready() &&
                                       status.load.limited_by != node_load::bottleneck::none;
            group.is_member = !status.removed && status.readiness != state::not_added &&
                              status.readiness != state::not_member;
        });
    }

    // Holding a `locate` during an election tells the client of the new leader at once, however
    // long its back-off would be.
    void release_held() {
        for (call_ptr& call : held_) {
            served_group& group = *call->group;
            update_status(group);
            const bool has_news =
                group.leader == self_ || (group.leader && group.leader != call->unreachable);
            if (!has_news && group.is_member && now_ < call->deadline) continue;
            // The client may know no other server, and this one may stop before the next tick.
            refresh(call->group);
            call->deadline = now_ + seconds(10);
            accepted_.push_back(std::move(call));
        }
        std::erase(held_, nullptr);
    }
    // Submitting the calls together lets the node append them as one batch. A `locate` is a read,
    // so it succeeds only on a confirmed leader whose log time is current. That read would wait
    // behind a backlog until the client took the server for silent, so a busy leader skips it.
    void submit_accepted() {
        using kind = operation::kind;
        for (auto next = accepted_.begin(); next != accepted_.end();) {
            const served_group* const group = (*next)->group.get();
            const bool is_running = group->link.with([&](node_ref& node) {
                for (; next != accepted_.end() && (*next)->group.get() == group; ++next) {
                    served_call& call = *next->release();
                    const kind write = call.key.number != 0 ? kind::propose_keyed : kind::propose;
                    const bool skips_backlog =
                        call.task == purpose::locate && group->leads_with_backlog;
                    const kind read =
                        call.turn != 0 || skips_backlog ? kind::read_stale : kind::read;
                    node.submit(call, call.is_write() ? write : read);
                }
            });
            if (!is_running) reject(std::move(*next++), not_served);
        }
        accepted_.clear();
    }

    void on_returned(call_ptr call) {
        if (call->task == purpose::refresh) return on_refreshed(*call);
        if (!call->is_postponed) return respond(std::move(call));
        served_lane& lane = call->group->lane();
        if (!lane.has_queued()) busy_lanes_.emplace_back(call->group, &lane);
        lane.enqueue(std::move(call));
    }
    void begin_turns() {
        std::erase_if(busy_lanes_, [this](const auto& lane) {
            lane->begin_turn(accepted_);
            return !lane->has_queued();
        });
        // A follower may hold a read while it restores a snapshot, which would hold up the turn.
        for (call_ptr& each : accepted_) {
            if (const error why = check_leads(*each->group)) reject(std::move(each), why);
        }
        std::erase(accepted_, nullptr);
        submit_accepted();
    }
    static void reject(call_ptr call, error why) {
        served_call& released = *call.release();
        released.finish(released, why, {});
    }
    error check_leads(served_group& group) {
        update_status(group);
        if (group.leader == self_) return {};
        return {errc::not_leader, 0, request_errors.request, group.leader.value};
    }

    void respond(call_ptr call) {
        served_client& sender = *call->sender;
        clients_.release_bytes(*call);
        if (auto* const link = network_.find(sender.connection_id); link && !link->is_closed()) {
            append_response(link->output(), *call);
            clients_.count_unsent(sender, link->unsent_bytes());
        }
        if (!call->failure &&
            call->task == purpose::command) {  // reconfigure() can raise the limit.
            u64& limit = call->group->command_bytes_max;
            limit = std::max<u64>(limit, call->command.size());
        }
        if (call->failure.code == errc::not_leader && !addresses_.contains(call->failure.detail))
            refresh(call->group);
        if (spare_.size() < spare_calls_max &&
            call->bytes.capacity() <= served_call::small_bytes_max)
            spare_.push_back(std::move(call));
    }
    static void append_response(std::string& output, const served_call& call) {
        if (call.task == purpose::release) return;
        if (const error& why = call.failure) {
            std::string text = why.where;
            if (call.sender->accepts_extensions && !call.bytes.empty()) text += '\0' + call.bytes;
            append(output, reply{call.group_id, call.tag, number_in(why), why.code, view_of(text)});
        } else if (call.task == purpose::locate) {
            const node_status status = status_of(*call.group);
            append(output, located{call.group_id, status.cluster, status.history, call.until,
                                   call.group->calls.request_window});
        } else {
            append(output, reply{call.group_id, call.tag, static_cast<u64>(call.until.ns), errc::ok,
                                 view_of(call.bytes)});
        }
    }
    static node_status status_of(const served_group& group) {
        node_status status;
        group.link.with([&](node_ref& node) { status = node.status(); });
        return status;
    }

    void tick() {
        next_tick_ = now_ + heartbeat_period;
        for (const auto& each : clients_.all()) {
            auto& link = *network_.find(each.first);
            if (link.unsent_bytes() == 0) append(link.output(), heartbeat{});
            clients_.count_unsent(*each.second, link.unsent_bytes());
        }
        report_slow_query(port_->loop_lane.long_running());
        for (const auto& each : groups_) report_slow_query(each.second->own_lane.long_running());
        end_obsolete_waits();
        for (std::size_t left = std::min(groups_.size(), refreshes_per_tick); left > 0; --left) {
            auto next = groups_.upper_bound(last_refreshed_);
            if (next == groups_.end()) next = groups_.begin();
            last_refreshed_ = next->first;
            if (!refresh(next->second)) groups_.erase(next);
        }
    }
    // The client would otherwise carry the query to the next leader, and block that one too.
    void report_slow_query(const served_call* call) {
        if (call == nullptr) return;
        auto* const link = network_.find(call->sender->connection_id);
        if (link != nullptr && call->sender->accepts_extensions)
            append(link->output(),
                   reply{call->group_id, call->tag, 0, errc::busy, view_of(still_running)});
    }
    void end_obsolete_waits() {
        port_->waiting.release_if([this](served_call& call) {
            if (const error why = check_leads(*call.group)) call.fail(why);
            if (call.deadline <= now_ || call.sender->is_gone)
                call.fail({errc::timed_out, 0, remote_errors.wait_expired});
            return bool(call.failure);
        });
    }

    // Returns false if the group has stopped.
    static bool refresh(const std::shared_ptr<served_group>& group) {
        if (group->is_refreshing) return true;
        return group->is_refreshing = submit_refresh(group);
    }
    static bool submit_refresh(const std::shared_ptr<served_group>& group) {
        return group->link.with([&](node_ref& node) {
            auto* const call = new served_call;
            call->task = purpose::refresh;
            call->group = group;
            node.submit(*call, operation::kind::job);
        });
    }
    void on_refreshed(const served_call& call) {
        served_group& group = *call.group;
        group.is_refreshing = false;
        if (call.failure) return;
        if (!std::exchange(group.is_registered, true)) {
            const node_status status = status_of(group);
            if (!status.self) return;  // The node has stopped.
            self_ = status.self;
            groups_[status.group] = call.group;
        } else if (group.refreshed == group.members) {
            return;
        }
        group.members = group.refreshed;
        for (const auto& [id, address] : group.members) addresses_[id] = address;
        members_changed_ = true;
    }
    void publish_directory() {
        std::erase_if(addresses_, [&](const auto& entry) {
            return std::ranges::none_of(groups_, [&](const auto& each) {
                return each.second->members.contains(entry.first);
            });
        });
        std::string encoded, latest;
        serialize_into<void>(encoded, addresses_, 0);
        append(latest, directory{self_, view_of(encoded)});
        if (std::exchange(directory_frame_, latest) == latest) return;
        for (const auto& each : clients_.all()) network_.find(each.first)->output() += latest;
    }

    Network& network_;
    const service_id service_;
    const remote::command_options options_;
    const std::shared_ptr<served_port> port_ = std::make_shared<served_port>();
    std::map<u64, std::shared_ptr<served_group>> groups_;
    served_clients clients_{*port_, options_.buffered_bytes_max};
    std::vector<call_ptr> accepted_, held_, spare_;
    address_map addresses_;
    std::string directory_frame_;
    node_id self_;
    instant now_{}, next_tick_{};
    std::vector<std::shared_ptr<served_lane>> busy_lanes_;
    u64 last_refreshed_ = 0;
    bool members_changed_ = false;
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
