#pragma once
// The monitor turns the events of a host and of its groups into one set of metrics and one log.
//
//   scheduler ─────────────────────▶ monitor ─▶ counters, log lines, the application's observer
//   group_observer of each group ──▶
//
// A failure often hits all groups at once. The logger merges lines that recur, whichever group they
// name, and the monitor limits the rate of the remaining lines about groups.

#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/node/detail/driver/event_feed.hpp>
#include <raftkit/node/detail/startup/first_start.hpp>
#include <raftkit/node/hosting/metric_table.hpp>
#include <raftkit/node/hosting/policies.hpp>
#include <raftkit/node/hosting/scheduler.hpp>
#include <raftkit/policy/observe/counters.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// A monitor is thread-safe, because a node reports events on the thread that opens it. Only the
/// event loop may call advance().
class monitor {
public:
    /// The groups may write this many lines at once, and afterwards one line per second.
    static constexpr u32 burst_lines = 20;

    monitor(const host_options& options, clock_fn clock);
    monitor(monitor&&) = delete;

    /// Handles an event of the scheduler.
    template <class Event>
    void on(const Event& event) noexcept {
        if constexpr (std::is_same_v<Event, log_persisted>) record_sync(event);
        std::unique_lock hold(mutex_);
        raftkit::tell(counters_, event);
        if constexpr (std::is_same_v<Event, damage_found>) {
            log_corruption(event.what);
        } else {
            raftkit::tell(lines_, event);
        }
        if constexpr (hears<counters, Event>) feed_.publish(event);
        hold.unlock();
        application_.on(event);
    }
    /// Handles an event of the node of `group`.
    template <class Event>
    void on_group_event(u64 group, const Event& event) noexcept {
        const std::lock_guard hold(mutex_);
        if constexpr (std::is_same_v<Event, node_components::limitation_found>) {
            // One line for each group would leave no lines for the problems of a start.
            if (logged_limitations_.contains(event.what)) return;
            logged_limitations_.add_if(true, event.what);
        }
        raftkit::tell(counters_, event);
        feed_.publish(event, group);
        if constexpr (requires { survey_.on(group, event, instant{}); })
            survey_.on(group, event, clock_());
        begin_group_lines(group);
        raftkit::tell(lines_, event);
        end_group_lines();
    }
    /// Logs a problem of `group`.
    void log_for_group(u64 group, const char* text) noexcept {
        const std::lock_guard hold(mutex_);
        begin_group_lines(group);
        lines_.line("%s", text);
        feed_.publish(detail::host_warning{text}, group);
        end_group_lines();
    }
    /// Logs a transfer of leadership at the level `all`. Half of the lines remain for problems.
    void log_transfer(u64 group, const core::transfer_begun& event) noexcept {
        const std::lock_guard hold(mutex_);
        if (lines_.shows != presets::log_lines::level::all) return;
        if (lines_allowed_ <= burst_lines / 2) {
            ++lines_omitted_;
            return;
        }
        --lines_allowed_;
        lines_.group = group;
        lines_.on(event);
        lines_.group = 0;
    }
    /// Logs the forecast as a line of the host, which the groups' limit on lines never omits.
    void on_disk_forecast(const node_space::disk_forecast& event) noexcept {
        const std::lock_guard hold(mutex_);
        lines_.on(event);
        feed_.publish(event);
    }
    /// Logs a problem of the host.
    void log(const std::string& text) noexcept {
        const std::lock_guard hold(mutex_);
        lines_.line("%s", text.c_str());
        feed_.publish(detail::host_warning{text.c_str()});
    }
    void subscribe(detail::event_subscriber& added) noexcept {
        const std::lock_guard hold(mutex_);
        feed_.subscribe(added);
    }
    std::vector<u64> failed_groups() {
        const std::lock_guard hold(mutex_);
        return survey_.failed_groups();
    }
    void set_join_steps(const detail::join_steps& steps) {
        const std::lock_guard hold(mutex_);
        join_steps_ = steps;
    }
    /// Sets the free space on the host's disk, which may be `unmeasured`.
    void set_free_bytes(u64 bytes) noexcept {
        const std::lock_guard hold(mutex_);
        counters_.on(disk_measured{bytes});
        feed_.publish(disk_measured{bytes});
    }
    void on_open_failed(u64 group) {
        const std::lock_guard hold(mutex_);
        survey_.on_open_failed(group, clock_());
    }
    /// Stops counting `group` as failed, unless it has failed after `time`.
    void forget_failure(u64 group, instant time) noexcept {
        const std::lock_guard hold(mutex_);
        survey_.forget_failure(group, time);
    }
    /// Counts the groups of `host` by their condition. The time grows with the number of groups.
    detail::group_totals survey(const scheduler& host);
    /// Writes the log lines that are due, and returns when to call it again.
    instant advance(instant now, const scheduler& host);

    /// Replaces the content of `text` with the metrics.
    void write_metrics(std::string& text, const host_readings& readings) const;

    /// Returns the logger, which is not locked for the caller.
    presets::log_lines& lines() noexcept { return lines_; }
    host_throttle::state& throttle() noexcept { return throttle_; }

private:
    struct logger_settings {
        presets::log_lines::level shows;
        decltype(presets::log_lines::keep) keep;
        void* keep_with;
    };

    void record_sync(const log_persisted& done) noexcept;
    void log_corruption(const damage& found) noexcept;
    void begin_group_lines(u64 group) noexcept;
    void end_group_lines() noexcept;
    void log_leaderless_groups(const scheduler& host);

    const node_id self_;
    const clock_fn clock_;
    const host_observer application_;
    const duration leaderless_pause_min_;
    host_throttle::state throttle_;

    std::mutex mutex_;  // Protects the remaining members. Reading `counters_` needs no lock.
    counters counters_;
    detail::event_feed feed_;
    detail::group_survey survey_;
    presets::log_lines lines_;
    detail::join_steps join_steps_;
    logger_settings application_settings_{};  // Valid while a group's event is being logged.
    node_components::limitation_set logged_limitations_;
    u32 lines_allowed_ = burst_lines;
    u64 lines_omitted_ = 0;
    instant refill_at_{}, summary_at_ = never;
    instant leaderless_report_at_ = never, flush_repeats_at_{};
    duration leaderless_pause_;
};

}  // namespace hosting

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/hosting/impl/monitor.hpp>
#endif
