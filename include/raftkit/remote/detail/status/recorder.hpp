#pragma once
// Keeps the facts about a node or a host that only its event loop knows. The status server reads
// them on its own thread, so it can answer while that loop is blocked and after it has ended.

#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include <raftkit/node/detail/driver/event_feed.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/policy/observe/prometheus.hpp>
#include <raftkit/remote/monitoring/cluster_view.hpp>
#include <raftkit/remote/monitoring/overview.hpp>
#include <raftkit/remote/monitoring/recent_warnings.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

namespace monitoring = remote::monitoring;

using configurations_by_group = std::map<u64, configuration>;

struct recorded_facts {
    prometheus metrics;
    monitoring::cluster_view cluster;
    monitoring::recent_warnings warnings;
    std::map<u64, monitoring::snapshot_sends> sends;  // By group. A single node uses the key 0.
    std::shared_ptr<const configurations_by_group> members =
        std::make_shared<configurations_by_group>();
    std::string cluster_name;
    error stop_cause;
};

/// Thread-safe. The status server and the event_feed share the ownership of a recorder.
class status_recorder : public event_subscriber,
                        public std::enable_shared_from_this<status_recorder> {
public:
    explicit status_recorder(node_id self) : event_subscriber{&start, &receive, &release} {
        log_.id = self;
        log_.shows = presets::log_lines::level::nothing;
        log_.keep = &monitoring::recent_warnings::append;
        log_.keep_with = &facts_.warnings;
    }

    recorded_facts facts() {
        const std::lock_guard hold(mutex_);
        return facts_;
    }

    /// Calls `request()`, which must make the event loop call complete_sample(), and waits briefly
    /// for that call. Does nothing while a sample is pending or the last one is recent.
    void sample(const auto& request, std::chrono::milliseconds timeout) {
        std::unique_lock hold(mutex_);
        if (monotonic_now() < next_sample_at_) return;
        next_sample_at_ = never;
        hold.unlock();
        request();
        hold.lock();
        sampled_.wait_for(hold, timeout, [this] { return next_sample_at_ != never; });
    }
    void complete_sample(const node_options& options, configurations_by_group members) {
        const std::lock_guard hold(mutex_);
        facts_.cluster_name = options.cluster_name;
        facts_.cluster.election_timeout = options.election_timeout_max;
        // The pause limits the event loop's work, however often clients request the page.
        next_sample_at_ = monotonic_now() + microseconds(100) * static_cast<i64>(members.size());
        facts_.members = std::make_shared<configurations_by_group>(std::move(members));
        sampled_.notify_one();
    }

    /// Records an event. Requires: the mutex is held.
    template <class Event>
    void on(const Event& what) noexcept
        requires(hears<counters, Event> || hears<presets::log_lines, Event>)
    {
        raftkit::tell(facts_.metrics, what);
        raftkit::tell(facts_.cluster, what);
        raftkit::tell(log_, what);
        if constexpr (std::is_same_v<Event, stopped>) facts_.stop_cause = what.why;
        if constexpr (hears<monitoring::snapshot_sends, Event>) {
            facts_.sends[log_.group].on(what);
            if (facts_.sends[log_.group].empty()) facts_.sends.erase(log_.group);
        }
    }

private:
    static void start(event_subscriber& base, const event_history& past) noexcept {
        auto& self = static_cast<status_recorder&>(base);
        const std::lock_guard hold(self.mutex_);
        self.owned_by_feed_ = self.shared_from_this();
        counters& counted = self.facts_.metrics.counted;
        counted.free_bytes.set(past.free_bytes);
        counted.wal_bytes.set(past.log_bytes);
        for (std::size_t phase = 0; phase < std::size(past.startup); ++phase)
            counted.on(phase_changed{static_cast<node_phase>(phase), {}, past.startup[phase]});
        self.facts_.cluster.on(role_changed{.leader = past.leader});
        for (const node_id peer : past.connected) self.on(peer_changed{peer, true});
        if (past.corruption) self.on(*past.corruption);
    }
    static void receive(event_subscriber& base, u64 group, u32 index, const void* what) noexcept {
        auto& self = static_cast<status_recorder&>(base);
        const std::lock_guard hold(self.mutex_);
        self.log_.group = group;
        if (index != event_index<host_warning>)
            return dispatch_event(observed_events{}, self, index, what);
        self.log_.line("%s", static_cast<const host_warning*>(what)->text);
    }
    static void release(event_subscriber& base) noexcept {
        static_cast<status_recorder&>(base).owned_by_feed_.reset();
    }

    std::shared_ptr<status_recorder> owned_by_feed_;
    std::mutex mutex_;  // Protects the remaining members.
    std::condition_variable sampled_;
    instant next_sample_at_{};
    recorded_facts facts_;
    presets::log_lines log_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
