#pragma once
// Three members and their callers in virtual time. The callers send at a fixed rate, whatever the
// replies are, and every attempt is recorded together with the members that executed it.

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include <support/goodput/load.hpp>
#include <support/goodput/member.hpp>
#include <support/goodput/remote_access.hpp>

namespace goodput_tests {

enum class caller_place : u8 { leader, follower, clients };

// The sizes of everything that could grow during an overload.
struct queue_sizes {
    u64 unapplied_entries = 0, operations = 0, open_attempts = 0, link_bytes = 0;
};

class loaded_cluster {
public:
    static constexpr u64 client_count = 4;

    // Starts the members, and waits until each caller has executed a command in each group.
    loaded_cluster(const cluster_plan& plan, caller_place place) : in_(plan) {
        in_.on_execute = [this](node_id by, u64 id) { on_execute(by, id); };
        for (u64 id = 1; id <= member_count; ++id) members_.emplace_back(in_, node_id{id});
        if (place == caller_place::clients) remote_.emplace(in_, members_, client_count);
        run(seconds(5));
        for (u64 group = 1; group <= plan.groups(); ++group) {
            REQUIRE(leader(group));
            const u64 next = leader(group).value % member_count + 1;
            local_callers_[group] = place == caller_place::leader ? leader(group) : node_id{next};
            const load& first =
                send_at_once({.timeout = seconds(10), .group = group}, client_count);
            finish(first);
            REQUIRE(first.between({}, never).timely == client_count);
        }
        campaigns_before_ = campaigns();
    }
    // Closing the members completes, and thereby frees, the calls that are still open.
    ~loaded_cluster() {
        is_stopping_ = true;
        if (remote_) callers_.run([&] { remote_->stop_clients(); });
        for (u64 id = 1; id <= member_count; ++id) crash({id});
        in_.time.run_until(now() + minutes(60));
    }

    instant now() const { return in_.time.now(); }
    // Advances the time, and checks every 100 ms whether the leader is ready.
    void run(duration time) {
        for (const instant end = now() + time; now() < end;) {
            in_.time.run_until(std::min(end, now() + milliseconds(100)));
            for (const auto& each : local_callers_) {
                const node_id id = leader(each.first);
                times_unready += !id || !status(id, each.first).ready();
            }
        }
    }
    // Runs until all attempts of `sent` have ended, but for at most `most`.
    void finish(const load& sent, duration most = seconds(60)) {
        for (const instant end = now() + most; sent.open != 0 && now() < end;)
            run(milliseconds(10));
    }

    // Starts a load that lasts for `time`. Its commands go to the remote clients in turn.
    const load& offer(const load_plan& plan, duration time) {
        load& added = loads_.emplace_back(load{plan});
        send_due(added, nullptr, now(), now() + time);
        return added;
    }
    // Starts two loads that differ only in their timeouts, and whose commands alternate.
    std::pair<const load&, const load&> offer_pair(load_plan plan, duration second_timeout,
                                                   duration time) {
        load& first = loads_.emplace_back(load{plan});
        plan.timeout = second_timeout;
        load& second = loads_.emplace_back(load{plan});
        send_due(first, &second, now(), now() + time);
        return {first, second};
    }
    const load& send_at_once(const load_plan& plan, u64 count) {
        load& added = loads_.emplace_back(load{plan});
        while (added.commands < count) send_next(added);
        return added;
    }
    // Returns how many commands of the average cost the cluster completes per second, if it is
    // offered `upper_bound` per second for two seconds.
    double measure_capacity(const command_mix& commands, double upper_bound) {
        const instant began = now();
        const load_plan plan{{commands.cost, commands.padding}, upper_bound, seconds(30), 0};
        const load& probe = offer(plan, seconds(2));
        run(seconds(2));
        finish(probe);
        REQUIRE(probe.between({}, never).timely == probe.commands);
        instant last = began;
        for (const attempt* each : probe.attempts) last = std::max(last, each->ended);
        run(seconds(1));
        return static_cast<double>(probe.commands) / in_seconds(last - began);
    }

    disk_speed& disks() { return in_.plan.disk; }
    void stall_disks(duration time) { in_.plan.disk.stalled_until = now() + time; }
    // Drops all messages between `id` and the other members.
    void isolate(node_id id) { in_.net.partition({{1}, {2}, {3}}, {id}); }
    // Silences a member, and resets the connections of its clients.
    void crash(node_id id) {
        for (u64 other = 1; other <= member_count; ++other) {
            in_.net.cut(id, {other});
            in_.net.cut({other}, id);
        }
        if (remote_) remote_->stop_server(id);
        members_[id.value - 1].close();
    }

    node_status status(node_id id, u64 group = 1) const {
        return members_[id.value - 1].group(group).status();
    }
    // Returns the leader with the highest term, or 0.
    node_id leader(u64 group = 1) const {
        node_id found;
        term_t highest;
        for (u64 id = 1; id <= member_count; ++id) {
            const node_status seen = status({id}, group);
            if (seen.role != role_kind::leader || seen.term < highest) continue;
            found = {id};
            highest = seen.term;
        }
        return found;
    }
    // Returns how often members have campaigned since the start, including PreVote rounds.
    u64 elections() const { return campaigns() - campaigns_before_; }
    queue_sizes queues() const {
        queue_sizes sizes{.link_bytes = remote_ ? remote_->queued_bytes() : 0};
        for (const load& each : loads_) sizes.open_attempts += each.open;
        for (u64 id = 1; id <= member_count; ++id) {
            const node_status seen = status({id});
            sizes.unapplied_entries += seen.last.value - seen.applied.value;
            sizes.operations += seen.operations;
            for (u64 to = 1; to <= member_count; ++to)
                sizes.link_bytes += to != id ? in_.net.link({id}, {to})->queued_bytes() : 0;
        }
        return sizes;
    }
    const std::deque<attempt>& attempts() const { return attempts_; }
    // Without exactly_once, a remote client may let a command overtake a rejected one.
    bool promises_order() const { return !remote_ || in_.plan.uses_exactly_once; }

    u64 times_unready = 0, repeated_executions = 0, reordered_executions = 0;

private:
    static constexpr duration send_interval = milliseconds(2);

    struct open_call : proposal, protocol::client_call {
        loaded_cluster* owner = nullptr;
        load* of = nullptr;
        attempt* record = nullptr;
        u32 retries = 0;
    };

    u64 campaigns() const {
        u64 count = 0;
        for (u64 group = 1; group <= in_.plan.groups(); ++group) {
            for (u64 id = 1; id <= member_count; ++id) count += status({id}, group).elections;
        }
        return count;
    }

    void send_due(load& of, load* paired, instant start, instant end) {
        if (is_stopping_) return;
        const double due = in_seconds(now() - start) * of.plan.per_second;
        while (static_cast<double>(of.commands) < due) {
            send_next(of);
            if (paired != nullptr) send_next(*paired);
        }
        if (now() >= end) return;
        in_.time.after(send_interval, 0, [=, this, &of] { send_due(of, paired, start, end); });
    }
    void send_next(load& of) {
        const u32 one_in = of.plan.commands.costly_one_in;
        const auto in_turn = static_cast<u8>(remote_ ? of.commands % client_count : 0);
        ++of.commands;
        ++of.open;
        send(of, random_.below(one_in) == 0 ? one_in : 0, of.plan.caller.value_or(in_turn),
             of.plan.retries);
    }
    void send(load& of, u32 weight, u8 caller, u32 retries) {
        const load_plan& plan = of.plan;
        auto& call = *new open_call;
        call.body = typed::encode<worker>(work{attempts_.size(), (plan.commands.cost * weight).ns,
                                               std::string(plan.commands.padding, 'x')});
        call.owner = this;
        call.of = &of;
        call.record = &attempts_.emplace_back(attempt{.began = now(),
                                                      .weight = weight,
                                                      .group = static_cast<u8>(plan.group),
                                                      .caller = caller});
        call.retries = retries;
        of.attempts.push_back(call.record);
        if (remote_) {
            protocol::client_call& remote_call = call;
            remote_call.group = plan.group;
            remote_call.deadline = now() + plan.timeout;
            remote_call.finish = [](protocol::client_call& ended, error why, byte_span) noexcept {
                static_cast<open_call&>(ended).owner->on_reply(static_cast<open_call&>(ended), why);
            };
            return callers_.run([&] { remote_->submit(caller, remote_call); });
        }
        proposal& request = call;
        request.what =
            in_.plan.uses_exactly_once ? operation::kind::propose_once : operation::kind::propose;
        request.command = as_bytes(call.body);
        request.deadline = now() + plan.timeout;
        request.waits_for_leader = true;
        request.finish = [](operation& ended, error why, byte_span) noexcept {
            static_cast<open_call&>(ended).owner->on_reply(static_cast<open_call&>(ended), why);
        };
        const u64 member = (local_callers_[plan.group].value - 1 + caller) % member_count;
        members_[member].group(plan.group).submit(request);
    }
    void on_reply(open_call& ended, error why) {
        const std::unique_ptr<open_call> call(&ended);
        if (is_stopping_) return;
        attempt& record = *call->record;
        record.code = why.code;
        record.ended = virtual_thread::current_time();
        in_.time.at(record.ended, 0, [this, &of = *call->of, &record, left = call->retries] {
            if (record.code == errc::ok || left == 0 || is_stopping_) return void(--of.open);
            send(of, record.weight, record.caller, left - 1);
        });
    }
    void on_execute(node_id by, u64 id) {
        attempt& record = attempts_[id];
        const auto bit = static_cast<u8>(1U << by.value);
        repeated_executions += (record.executed_by & bit) != 0;
        record.executed_by |= bit;
        u64& previous = last_executed_[{by.value, record.group, record.caller}];
        reordered_executions += std::exchange(previous, id) > id;
    }

    simulation in_;
    prng random_{1};
    virtual_thread callers_{in_.time};
    std::deque<attempt> attempts_;
    std::deque<load> loads_;
    std::map<u64, node_id> local_callers_;
    std::map<std::tuple<u64, u8, u8>, u64> last_executed_;  // By member, group and caller.
    std::deque<member_process> members_;
    std::optional<remote_access> remote_;
    u64 campaigns_before_ = 0;
    bool is_stopping_ = false;
};

}  // namespace goodput_tests
