#pragma once
// A host that keeps its replicas in step with the groups' memberships: it reopens the stored
// groups, joins a group whose leader adds it, and deletes a replica that has been moved away.
// See docs/operations/hosts.md.

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include <raftkit/groups.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/node/detail/machines/storage_hooks.hpp>
#include <raftkit/node/hosting/detail/replica_steps.hpp>
#include <raftkit/policy/observe/log_lines.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// Opens a replica with a default-constructed state machine and the default policies.
template <class Machine>
struct default_opener {
    result<replicated<Machine>> operator()(group_host& host, const group_options& options) const {
        return host.open<Machine>(options);
    }
};

/// Owns a host and the handles of its replicas, which it opens by calling an `Opener`. If that has
/// a member `discard(group)`, the set calls it to delete the state machine's own files.
///
/// The member functions other than start() and stop() are thread-safe once start() has succeeded.
/// A callback of the host or of a group may call only host() and find(), and neither a callback
/// nor a forked child may destroy the set.
template <class Machine, class Opener = default_opener<Machine>>
class replica_set {
public:
    using handle = std::shared_ptr<replicated<Machine>>;

    explicit replica_set(Opener opener = {}) : opener_(std::move(opener)) {}
    replica_set(replica_set&&) = delete;
    ~replica_set() { stop(); }

    /// Calls open_host() with `options`, which may be the result of host_options::with(), and
    /// reopens the stored groups. A group that fails to open is logged, and the host is not ready
    /// until that group is opened or removed. Call it once. Fails as open_host() does.
    template <class Options>
    result<void> start(Options options) {
        RAFTKIT_ASSERT(!host_);
        if constexpr (std::is_same_v<Options, host_options>) {
            observe(options);
        } else {
            observe(options.options);
        }
        result<group_host> opened = open_host(std::move(options));
        if (!opened) return opened.why();
        host_.emplace(std::move(*opened));
        for (const group_info& stored : host_->groups())
            log_failure(stored.group, open(group_options(stored.group)));
        return thread_.start([](void* self) noexcept { static_cast<replica_set*>(self)->run(); },
                             this);
    }

    group_host& host() noexcept { return *host_; }

    /// Opens a group unless it is running. Fails as group_host::open() does.
    result<void> open(const group_options& options) {
        const std::lock_guard changing(change_mutex_);
        if (detail::next_replica_step({.is_open = is_running(options.id), .is_wanted = true}) !=
            detail::replica_step::open)
            return {};
        close(options.id);
        if constexpr (can_discard) {
            // A crash may have separated the removal of an earlier replica from its discard().
            if (options.cluster &&
                std::ranges::count(host_->groups(), options.id, &group_info::group) == 0)
                opener_.discard(options.id);
        }
        result<replicated<Machine>> opened = opener_(*host_, options);
        if (!opened) detail::host_access::loop_of(*host_)->report_open_failure(options.id);
        if (!opened) return opened.why();
        handle replica = std::make_shared<replicated<Machine>>(std::move(*opened));
        if (server_ != nullptr) add_to_server_(server_.get(), *replica);
        const std::lock_guard hold(mutex_);
        handles_[options.id].swap(replica);
        return {};
    }

    /// Returns this host's replica of `group`, or null.
    handle find(u64 group) const {
        const std::lock_guard hold(mutex_);
        const auto found = handles_.find(group);
        return found == handles_.end() ? nullptr : found->second;
    }

    /// Closes a replica and deletes its data, even if it is a member. Fails as group_host::remove()
    /// does.
    result<void> remove(u64 group, detail::any_duration timeout) {
        const std::lock_guard changing(change_mutex_);
        close(group);
        return delete_closed(group, timeout);
    }

    /// Takes over `server`, which replaces any earlier one, and calls its `add(replica)` for each
    /// replica that is open now or opens later.
    template <class Server>
    void serve_with(Server server) {
        const std::lock_guard changing(change_mutex_);
        server_ = std::make_shared<Server>(std::move(server));
        add_to_server_ = [](void* to, replicated<Machine>& replica) {
            static_cast<Server*>(to)->add(replica);
        };
        for (const auto& each : handles_) add_to_server_(server_.get(), *each.second);
    }

    /// Stops the host and all replicas, and waits for them. Idempotent.
    void stop() noexcept {
        if (host_) host_->stop();
        thread_.join();
    }

private:
    static constexpr bool can_discard = requires(Opener& opener) { opener.discard(u64{}); };

    // The host's observer. It runs on the event loop, where open() is not allowed.
    struct event_relay {
        template <class Event>
        void on(const Event& event) noexcept {
            if constexpr (std::is_same_v<Event, group_wanted>) {
                const std::lock_guard hold(set->mutex_);
                set->wanted_[event.group] = event.cluster;
                set->has_work_.notify_one();
            } else if constexpr (std::is_same_v<Event, stopped>) {
                const std::lock_guard hold(set->mutex_);
                set->has_stopped_ = true;
                set->has_work_.notify_one();
            }
            next.on(event);
        }
        replica_set* set;
        host_observer next;
    };

    void observe(host_options& options) noexcept {
        events_.next = std::exchange(options.observer, host_observer(events_));
        logs_ = options.log;
    }

    void run() {
        using clock = std::chrono::steady_clock;
        for (clock::time_point sweep_at = clock::now();;) {
            std::unique_lock hold(mutex_);
            has_work_.wait_until(hold, sweep_at, [&] { return has_stopped_ || !wanted_.empty(); });
            if (has_stopped_) return;
            const std::map<u64, u64> wanted = std::exchange(wanted_, {});
            hold.unlock();
            for (const auto& [group, cluster] : wanted)
                log_failure(group, open(group_options(group).join(cluster)));
            if (clock::now() < sweep_at) continue;
            for (const group_info& each : host_->groups())
                log_failure(each.group, delete_if_removed(each.group));
            sweep_at = clock::now() + std::chrono::seconds(1);
        }
    }

    bool is_running(u64 group) const {
        const handle known = find(group);
        return known && known->status().phase != node_phase::stopped;
    }

    result<void> delete_if_removed(u64 group) {
        std::unique_lock changing(change_mutex_);
        handle replica = find(group);
        const auto next_step = [&](bool is_open) {
            return detail::next_replica_step({is_open, replica->status().removed, true});
        };
        if (!replica || next_step(true) != detail::replica_step::close) return {};
        close(group);
        const detail::replica_step step = next_step(false);
        replica = nullptr;
        if (step == detail::replica_step::erase) return delete_closed(group, seconds(10));
        changing.unlock();
        return open(group_options(group));
    }

    result<void> delete_closed(u64 group, duration timeout) {
        const result<void> removed = host_->remove(group, timeout);
        if constexpr (can_discard) {
            if (removed) opener_.discard(group);
        }
        return removed;
    }

    void close(u64 group) {
        const handle replica = find(group);
        if (replica) {
            replica->stop();
            // The application may keep its handle, and with it the state machine, for any time.
            using adapted = detail::adapted_machine<Machine>;
            const detail::storage_hooks hooks = detail::storage_hooks_of(
                *static_cast<const adapted*>(detail::ref_of(*replica).machine));
            if (hooks.close_storage != nullptr && replica->status().stopped)
                hooks.close_storage(hooks.machine);
        }
        const std::lock_guard hold(mutex_);
        handles_.erase(group);
        wanted_.erase(group);
    }

    // A leader repeats its request with every heartbeat, so each cause is logged only once.
    void log_failure(u64 group, const result<void>& outcome) {
        const errc code = outcome.why().code;
        if (outcome || !logs_ || code == errc::stopped) return;
        if (std::exchange(logged_[group], code) == code) return;
        presets::log_lines lines;
        lines.id = host_->node_defaults().who.self;
        lines.group = group;
        lines.line("cannot open or delete the replica: %s", to_string(outcome.why()).c_str());
    }

    std::mutex change_mutex_;  // Held while a replica opens or closes. Protects this paragraph.
    Opener opener_;
    std::shared_ptr<void> server_;
    void (*add_to_server_)(void*, replicated<Machine>&) = nullptr;

    mutable std::mutex mutex_;  // Never held while waiting for the host. Protects this paragraph.
    std::condition_variable has_work_;
    std::map<u64, handle> handles_;
    std::map<u64, u64> wanted_;  // The cluster id of each wanted group.
    bool has_stopped_ = false;

    event_relay events_{this, {}};
    std::optional<group_host> host_;
    std::map<u64, errc> logged_;
    bool logs_ = true;
    thread thread_;
};

}  // namespace hosting

RAFTKIT_NAMESPACE_END
