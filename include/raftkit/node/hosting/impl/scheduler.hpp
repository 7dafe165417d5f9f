#pragma once
// The member functions of hosting::scheduler.
//
// The log posts to a group's mailbox while it holds its own mutex, and that mailbox's callback
// takes the scheduler's mutex. The scheduler therefore never calls the log while it holds `mutex_`.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/errors/hosts.hpp>
#include <raftkit/node/detail/handle/stop_timeout.hpp>
#include <raftkit/node/hosting/scheduler.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

// ---- the host ----

RAFTKIT_INLINE scheduler::scheduler(host_options options, shared_log& log, router& network,
                                    const scheduler_options& limits)
    : options_(std::move(options)),
      limits_(limits),
      log_(log),
      network_(network),
      resources_(limits.memory, limits.sends_per_peer_max),
      addresses_(options_.addresses.begin(), options_.addresses.end()) {}

RAFTKIT_INLINE result<void> scheduler::open() {
    if (const error why = check_host_options(options_)) return why;
    const identity host = identity_of(options_);
    if (const error why = log_.open(host, {&inbox_}).why()) {
        if (options_.found != nullptr && log_.found() != nullptr) *options_.found = *log_.found();
        return why;
    }
    is_open_ = true;
    detail::deployment& own = resources_.deployment;
    own.allowed = options_.allowed_deployments;
    for (const stored_group& each : log_.groups()) {
        own.has_groups = true;
        if (!own.yields_to(each.deployment)) continue;
        own.id = each.deployment;
        own.stored_in = each.self.group;
    }
    if (limits_.knows_rivals) network_.use_deployment(own);
    observe_network();
    if (const error why = network_.open(host, {&inbox_}).why()) return why;
    for (const auto& [id, address] : options_.addresses) {
        if (id != host.self) network_.add_peer(id, address);
    }
    return {};
}

RAFTKIT_INLINE void scheduler::observe_network() noexcept {
    router_observer reports;
    reports.context = this;
    reports.group_wanted = [](void* context, u64 group, u64 cluster, node_id from) noexcept {
        const scheduler& self = *static_cast<scheduler*>(context);
        const auto removed = self.unwanted_until_.find(group);
        if (removed != self.unwanted_until_.end() && self.now_ < removed->second) return;
        if (!self.log_.find(group)) self.options_.observer.on(group_wanted{group, cluster, from});
    };
    reports.peer_changed = [](void* self, node_id peer, bool connected, const error& why) noexcept {
        static_cast<scheduler*>(self)->options_.observer.on(peer_changed{peer, connected, why});
    };
    reports.peer_rejected = [](void* self, const peer_refused& report) noexcept {
        const rejected rejection{report.peer, report.why, 1, report.text};
        static_cast<scheduler*>(self)->options_.observer.on(rejection);
    };
    network_.observe(reports);
}

RAFTKIT_INLINE result<void> scheduler::add_peer(node_id id, std::string_view address) {
    if (const error why = check_peer_of(options_, id, address)) return why;
    {
        const std::lock_guard hold(mutex_);
        addresses_[id] = address;
        if (id != options_.node.who.self) new_addresses_[id] = address;
    }
    has_requests_.store(true);
    inbox_.wake();
    return {};
}

RAFTKIT_INLINE void scheduler::run(operation& job) noexcept {
    job.what = operation::kind::job;
    inbox_.submit(job);
    if (stopped()) detail::reject_submitted(inbox_, detail::host_errors.stopped);
}

RAFTKIT_INLINE void scheduler::stop(duration timeout) noexcept {
    {
        const std::lock_guard hold(mutex_);
        is_stopping_ = true;
        stop_timeout_ = std::min(stop_timeout_.value_or(timeout), timeout);
    }
    has_requests_.store(true);
    inbox_.wake();
}

RAFTKIT_INLINE void scheduler::fail(error why) noexcept {
    if (has_loop_failed_.load()) return;
    loop_failure_ = why;
    has_loop_failed_.store(true);
    stop({});
}

RAFTKIT_INLINE error scheduler::failure() const noexcept {
    if (const error why = log_.failure()) return why;
    return has_loop_failed_.load() ? loop_failure_ : error{};
}

RAFTKIT_INLINE void scheduler::shut_down() noexcept {
    if (!std::exchange(is_open_, false)) return;
    network_.close();
    log_.close();
    // Unread events may hold buffers of the log.
    (void)inbox_.drain(events_);
    events_.clear();
}

RAFTKIT_INLINE error scheduler::why_stopped() const noexcept {
    if (const error why = failure()) return why;
    return {errc::stopped, 0, detail::host_errors.stopped};
}

// ---- opening, closing and removing a group ----

RAFTKIT_INLINE result<node_options> scheduler::prepare(const group_options& group) const {
    group_history history;
    const std::optional<stored_group> stored = log_.find(group.id);
    if (stored) history.cluster = stored->self.cluster;
    history.was_removed = log_.was_removed(group.id);
    std::unique_lock hold(mutex_);
    const bool is_stopping = is_stopping_, is_open = open_.contains(group.id);
    result<node_options> options = options_for_group(options_.node, addresses_, group, history);
    hold.unlock();
    if (is_stopping) return why_stopped();
    if (is_open) return error{errc::busy, 0, detail::host_errors.is_open, group.id};
    if (!options) return options;
    options->resources = &resources_;
    // An application may pass the cluster id from before the recovery to join() at every start.
    if (group.cluster && stored && stored->was_recovered)
        options->who.cluster = stored->self.cluster;
    return options;
}

RAFTKIT_INLINE result<void> scheduler::add(hosted_node& node) {
    if (const error why = node.calls_->open(node.node_, limits_.clocks).why()) return why;
    const node_options& options = node.calls_->options(node.node_);
    RAFTKIT_ASSERT(options.resources == &resources_);
    const u64 group = options.who.group;
    // A removal may have completed since prepare(). None can begin now that the group is open, and
    // the log has held back everything that the node wrote.
    if (options.bootstrap && log_.was_removed(group))
        return error{errc::not_member, 0, detail::host_errors.was_removed, group};

    node.calls_->before_sleep(node.node_);
    node.info_ = {group, node.status().cluster, node_phase::recovering, role_kind::follower, {},
                  {}};
    node.configured_priority_ = node.current_priority_ = options.priority;
    node.host_ = this;
    node.inbox_->on_wake(&wake, &node);
    {
        std::unique_lock hold(mutex_);
        if (is_stopping_) return hold.unlock(), why_stopped();
        if (!open_.emplace(group, &node).second)
            return error{errc::busy, 0, detail::host_errors.is_open, group};
        count(node.info_, true);
        node.is_polled_ = true;
        enqueue(node);
    }
    inbox_.wake();
    return {};
}

RAFTKIT_INLINE void scheduler::close(hosted_node& node, duration timeout) noexcept {
    node.close_timeout_ns_.store(std::max<i64>(timeout.ns, 0));
    node.inbox_->wake();
}

RAFTKIT_INLINE result<identity> scheduler::remove(u64 group, operation& durable) noexcept {
    std::unique_lock hold(mutex_);
    const bool is_stopping = is_stopping_, is_open = open_.contains(group);
    hold.unlock();
    if (is_stopping) return why_stopped();
    if (is_open) return error{errc::busy, 0, detail::host_errors.is_open, group};
    const std::optional<stored_group> stored = log_.find(group);
    if (!stored && !log_.was_removed(group))
        return error{errc::not_found, 0, detail::host_errors.not_stored, group};
    if (const error why = log_.remove(group, durable).why()) return why;
    detail::deployment& own = resources_.deployment;
    own.has_groups = log_.counters().groups != 0;
    if (own.stored_in == group) own.stored_in = 0;
    // A leader addresses a former member for up to an election timeout after the removal commits.
    std::erase_if(unwanted_until_, [this](const auto& each) { return each.second <= now_; });
    if (stored) unwanted_until_[group] = now_ + options_.node.election_timeout_max * 2;
    inbox_.wake();
    return stored ? stored->self : identity{0, group, {}, 0};
}

RAFTKIT_INLINE void scheduler::stop_polling(hosted_node& node) noexcept {
    {
        const std::lock_guard hold(mutex_);
        node.is_polled_ = false;
        if (std::exchange(node.is_ready_, false)) std::erase(ready_, &node);
    }
    timers_.set(node, never);
    node.drain_deadline_ = now_ + limits_.drain_time_max;
    draining_.push_back(&node);
    node.polling_ended_.store(true);
    node.reject_if_stopped();
}

// The log rejects a group whose last record is not durable, because the replica could act on a vote
// that a power failure still erases. A group therefore counts as closed only when that record is
// durable, or when a full or stalled disk has delayed it for `drain_time_max`.
RAFTKIT_INLINE void scheduler::release_durable_groups() noexcept {
    if (draining_.empty()) return;
    // A host that is stopping opens no group again, and must not wait for space on a full disk.
    std::unique_lock stopping(mutex_);
    const bool is_stopping = is_stopping_;
    stopping.unlock();
    std::erase_if(draining_, [&](hosted_node* node) {
        const bool may_wait = !is_stopping && now_ < node->drain_deadline_;
        if (may_wait && !log_.is_durable(node->info_.group)) return false;
        {
            const std::lock_guard hold(mutex_);
            open_.erase(node->info_.group);
            count(node->info_, false);
        }
        ++closed_count_;
        const auto callback = node->on_closed_;
        void* const context = node->on_closed_context_;
        node->closed_.store(true);  // Another thread may destroy the node from here on.
        if (callback != nullptr) callback(context);
        return true;
    });
}

// ---- one iteration ----

RAFTKIT_INLINE instant scheduler::poll(instant now) noexcept {
    if (stopped()) return never;
    now_ = std::max(now_, now);
    {
        const std::lock_guard hold(mutex_);
        is_polling_ = true;
    }
    take_input();
    network_.receive(now_);
    poll_ready_groups();
    // Messages leave before the commit starts, so that the followers write at the same time.
    const instant network_due = network_.advance(now_);
    const instant log_due = log_.advance(now_);
    release_durable_groups();
    if (finish_iteration()) return now_;
    const instant drain_due = draining_.empty() ? never : draining_.front()->drain_deadline_;
    return std::min({network_due, log_due, drain_due, timers_.earliest()});
}

RAFTKIT_INLINE void scheduler::take_input() noexcept {
    (void)inbox_.take_wake();
    if (!std::exchange(has_been_polled_, true) && log_.found() != nullptr)
        options_.observer.on(damage_found{*log_.found(), damage_verdict::repair});
    (void)inbox_.drain(events_);
    for (event& arrived : events_) {
        if (const auto* done = std::get_if<persisted>(&arrived)) {
            options_.observer.on(log_persisted{done->upto, done->log_bytes, done->write, done->sync,
                                               done->status, done->compact});
        }
        log_.on_event(arrived);
    }
    events_.clear();

    operation* oldest = nullptr;
    for (operation* newest = inbox_.take_submitted(); newest != nullptr;) {
        operation& job = *std::exchange(newest, newest->next);
        job.next = std::exchange(oldest, &job);
    }
    while (oldest != nullptr) {
        operation& job = *std::exchange(oldest, oldest->next);
        job.finish(job, {}, {});
    }
    if (has_requests_.load() && has_requests_.exchange(false)) take_requests();
}

// Carries out the calls of add_peer() and stop().
RAFTKIT_INLINE void scheduler::take_requests() noexcept {
    std::unique_lock hold(mutex_);
    const address_book addresses = std::exchange(new_addresses_, {});
    const std::optional<duration> timeout = std::exchange(stop_timeout_, std::nullopt);
    const auto closing = timeout ? open_ : decltype(open_){};
    hold.unlock();
    for (const auto& [id, address] : addresses) network_.add_peer(id, address);
    for (const auto& [group, node] : closing) close(*node, *timeout);
}

// The callback of each group's mailbox. It runs on any thread.
RAFTKIT_INLINE void scheduler::wake(void* node) noexcept {
    hosted_node& woken = *static_cast<hosted_node*>(node);
    scheduler& self = *woken.host_;
    std::unique_lock hold(self.mutex_);
    self.enqueue(woken);
    const bool is_polling = self.is_polling_;
    hold.unlock();
    // A running iteration finds the group in finish_iteration() at the latest.
    if (!is_polling) self.inbox_.wake();
}

// Requires: `mutex_` is held.
RAFTKIT_INLINE void scheduler::enqueue(hosted_node& node) noexcept {
    if (node.is_polled_ && !std::exchange(node.is_ready_, true)) ready_.push_back(&node);
}

RAFTKIT_INLINE void scheduler::poll_ready_groups() noexcept {
    const clock_fn clock = limits_.clocks.monotonic;
    if (clock != nullptr) now_ = std::max(now_, clock());
    const instant until = now_ + limits_.poll_time_max;
    std::unique_lock hold(mutex_);
    while (hosted_node* const due = timers_.take_due(now_)) enqueue(*due);
    if (ready_.empty()) return;

    // One pass through the queue should take about a heartbeat interval. Otherwise the leaders that
    // wait for their turn would be deposed by groups that have much to apply.
    const auto waiting = static_cast<i64>(ready_.size());
    const duration share{options_.node.heartbeat_interval.ns / waiting};
    const duration apply_slice =
        std::min(options_.node.apply_slice, std::max(share, microseconds(10)));
    for (i64 left = std::min<i64>(waiting, limits_.polls_max); left > 0; --left) {
        hosted_node& node = *ready_.front();
        ready_.pop_front();
        node.is_ready_ = false;
        hold.unlock();
        poll_group(node, apply_slice);
        if (clock != nullptr) now_ = std::max(now_, clock());
        if (now_ >= until) return;
        hold.lock();
    }
}

RAFTKIT_INLINE void scheduler::poll_group(hosted_node& node, duration apply_slice) noexcept {
    const hosted_node::calls& calls = *node.calls_;
    const u64 group = node.info_.group;
    if (!std::exchange(node.log_has_adopted_, true)) log_.adopt(group);
    resources_.deployment.has_groups = true;
    // Peers must not learn an incarnation, or the outcome of a repair, that a crash could undo.
    if (!node.router_has_adopted_ && log_.is_durable(group)) {
        node.router_has_adopted_ = true;
        network_.adopt(group);
    }
    node.inbox_->woke(false);
    override_options(node, apply_slice);
    instant deadline = calls.poll(node.node_, now_);
    // close() comes after poll(), because the node of an idle group has an outdated time until
    // then.
    if (node.close_timeout_ns_.load() >= 0) {
        const duration timeout{node.close_timeout_ns_.exchange(-1)};
        calls.close(node.node_, now_ + timeout);
        // The first call has applied any reconfigured options, and a second one shortens the
        // deadline.
        if (timeout == detail::configured_stop_timeout)
            calls.close(node.node_, now_ + detail::stop_timeout_of(node.options()));
        deadline = now_;
    }

    const detail::brief_status status = calls.brief_status(node.node_);
    const u64 cluster = status.cluster != 0 ? status.cluster : node.info_.cluster;
    if (cluster != node.info_.cluster) {  // An empty replica has joined a recovered group.
        log_.set_cluster(group, cluster);
        network_.set_cluster(group, cluster);
    }
    const group_info info{group, cluster, status.phase, status.role, status.term, status.leader};
    if (info != node.info_) update_info(node, info);
    if (status.phase == node_phase::stopped) return stop_polling(node);
    if (deadline > now_ && node.inbox_->may_sleep()) {
        calls.before_sleep(node.node_);
        return timers_.set(node, deadline);
    }
    const std::lock_guard hold(mutex_);
    enqueue(node);
}

RAFTKIT_INLINE void scheduler::override_options(hosted_node& node, duration apply_slice) noexcept {
    // A priority that the scheduler did not set has come from reconfigure().
    u32 priority = node.calls_->options(node.node_).priority;
    if (priority != node.current_priority_) node.configured_priority_ = priority;
    priority = node.configured_priority_;
    const configuration* const members = node.members();
    if (options_.spread_leaders && priority == 100 && members != nullptr)
        priority = leader_priority(node.info_.group, *members, options_.node.who.self);
    node.current_priority_ = priority;
    node.calls_->override_options(node.node_, priority, apply_slice);
}

// Returns true if the next iteration must follow at once.
RAFTKIT_INLINE bool scheduler::finish_iteration() noexcept {
    const error cause = failure();
    std::unique_lock hold(mutex_);
    is_polling_ = false;
    if (cause && !is_stopping_) {
        hold.unlock();
        stop({});
        return true;
    }
    if (!is_stopping_ || !open_.empty()) return !ready_.empty();
    hold.unlock();
    stopped_.store(true);
    detail::reject_submitted(inbox_, detail::host_errors.stopped);
    options_.observer.on(raftkit::stopped{cause});
    return false;
}

// ---- the list of groups ----

RAFTKIT_INLINE void scheduler::update_info(hosted_node& node, const group_info& next) noexcept {
    const group_info before = node.info_;
    {
        const std::lock_guard hold(mutex_);
        count(before, false);
        node.info_ = next;
        count(next, true);
    }
    if (next.role != before.role || next.term != before.term || next.leader != before.leader)
        options_.observer.on(group_role{next.group, next.role, next.term, next.leader});
}

// Requires: `mutex_` is held.
RAFTKIT_INLINE void scheduler::count(const group_info& group, bool added) noexcept {
    const auto adjust = [added](u64& number) { added ? ++number : --number; };
    adjust(counts_.open);
    if (group.role == role_kind::leader) adjust(counts_.leading);
    if (!group.leader) adjust(counts_.leaderless);
}

RAFTKIT_INLINE group_counts scheduler::counts() const noexcept {
    const std::lock_guard hold(mutex_);
    return counts_;
}

RAFTKIT_INLINE std::vector<group_info> scheduler::groups() const {
    std::vector<group_info> all;
    const std::vector<stored_group> stored = log_.groups();
    {
        const std::lock_guard hold(mutex_);
        for (const auto& [group, node] : open_) all.push_back(node->info_);
    }
    const auto open_count = static_cast<std::ptrdiff_t>(all.size());
    for (const stored_group& each : stored) {
        all.push_back({each.self.group,
                       each.self.cluster,
                       node_phase::stopped,
                       role_kind::follower,
                       each.hard.term,
                       {}});
    }
    // The merge is stable, so the entry of an open group precedes its stored entry and is kept.
    std::inplace_merge(all.begin(), all.begin() + open_count, all.end(),
                       [](const group_info& a, const group_info& b) { return a.group < b.group; });
    const auto same = [](const group_info& a, const group_info& b) { return a.group == b.group; };
    all.erase(std::unique(all.begin(), all.end(), same), all.end());
    return all;
}

RAFTKIT_INLINE std::optional<node_status> scheduler::next_status(u64& group) const {
    const std::lock_guard hold(mutex_);  // Keeps the node from being closed and destroyed.
    const auto next = open_.upper_bound(group);
    if (next == open_.end()) return std::nullopt;
    group = next->first;
    return next->second->status();
}

RAFTKIT_INLINE std::optional<node_status> scheduler::first_leaderless() const {
    std::unique_lock hold(mutex_);
    const auto found = std::find_if(open_.begin(), open_.end(),
                                    [](const auto& each) { return !each.second->info_.leader; });
    if (found == open_.end()) return std::nullopt;
    const hosted_node& node = *found->second;
    hold.unlock();
    return node.status();
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
