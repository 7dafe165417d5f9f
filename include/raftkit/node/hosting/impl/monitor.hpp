#pragma once
// The log lines of hosting::monitor, and the functions through which the groups reach it.

#include <algorithm>
#include <utility>

#include <raftkit/node/hosting/metric_table.hpp>
#include <raftkit/node/hosting/monitor.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

RAFTKIT_INLINE monitor::monitor(const host_options& options, clock_fn clock)
    : self_(options.node.who.self),
      clock_(clock),
      application_(options.observer),
      leaderless_pause_min_(options.node.election_timeout_max * 3),
      leaderless_pause_(leaderless_pause_min_) {
    using level = presets::log_lines::level;
    lines_.id = self_;
    lines_.shows = options.log ? level::problems : level::nothing;
    lines_.turned_off = "Set host_options::log = false to turn off this log";
}

RAFTKIT_INLINE void monitor::record_sync(const log_persisted& done) noexcept {
    if (done.sync.ns == 0) return;
    const instant now = clock_();
    throttle_.synced_at.store(now);
    throttle_.pace.log_synced(done.write + done.sync, now);
}

RAFTKIT_INLINE void monitor::log_corruption(const damage& found) noexcept {
    lines_.line(
        "corruption found in the host's log file=%s offset=%llu. The host keeps the intact data, "
        "and each group that has lost entries reports them. Check the disk",
        found.file.c_str(), static_cast<unsigned long long>(found.offset));
}

// A group logs only problems. The logger passes each of them to its `keep` callback, even if it
// shows nothing, so that callback can count the lines that were written or omitted.
RAFTKIT_INLINE void monitor::begin_group_lines(u64 group) noexcept {
    using level = presets::log_lines::level;
    application_settings_ = {lines_.shows, lines_.keep, lines_.keep_with};
    lines_.group = group;
    lines_.shows = std::min(lines_.shows, lines_allowed_ != 0 ? level::problems : level::nothing);
    lines_.keep_with = this;
    lines_.keep = [](void* context, std::string_view line) noexcept {
        monitor& self = *static_cast<monitor*>(context);
        if (self.lines_allowed_ == 0) return void(++self.lines_omitted_);
        --self.lines_allowed_;
        const logger_settings& application = self.application_settings_;
        if (application.keep != nullptr) application.keep(application.keep_with, line);
    };
}

RAFTKIT_INLINE void monitor::end_group_lines() noexcept {
    lines_.group = 0;
    lines_.shows = application_settings_.shows;
    lines_.keep = application_settings_.keep;
    lines_.keep_with = application_settings_.keep_with;
}

RAFTKIT_INLINE instant monitor::advance(instant now, const scheduler& host) {
    const std::lock_guard hold(mutex_);
    if (lines_allowed_ == burst_lines) {
        refill_at_ = now + seconds(1);
    } else if (now >= refill_at_) {
        refill_at_ = now + seconds(1);
        ++lines_allowed_;
    }
    if (lines_omitted_ != 0 && summary_at_ == never) summary_at_ = now + seconds(10);
    if (now >= summary_at_ || (lines_omitted_ != 0 && host.stopped())) {
        summary_at_ = never;
        lines_.line("omitted %llu log lines about groups; the metrics count their events",
                    static_cast<unsigned long long>(std::exchange(lines_omitted_, 0)));
    }
    if (now >= flush_repeats_at_) {
        flush_repeats_at_ = now + minutes(1);
        lines_.on(disk_measured{});  // The logger writes its pending repeats on this event.
    }

    if (host.counts().leaderless == 0) {
        leaderless_report_at_ = never;
        leaderless_pause_ = leaderless_pause_min_;
    } else if (leaderless_report_at_ == never) {
        leaderless_report_at_ = now + leaderless_pause_;
    } else if (now >= leaderless_report_at_) {
        log_leaderless_groups(host);
        leaderless_pause_ = std::min(leaderless_pause_ * 2, minutes(10));
        leaderless_report_at_ = now + leaderless_pause_;
    }
    return std::min({lines_allowed_ < burst_lines ? refill_at_ : never, summary_at_,
                     flush_repeats_at_, leaderless_report_at_});
}

RAFTKIT_INLINE void monitor::log_leaderless_groups(const scheduler& host) {
    const std::optional<node_status> example = host.first_leaderless();
    if (!example) return;
    std::string reason = detail::first_start_text(*example, join_steps_);
    if (example->care.waits_for == member_care::wait::taken_back)
        reason =
            "this replica was wiped and asks to be taken back, and its leader will add it again";
    if (reason.empty()) reason = "check that a quorum of its members is running and has opened it";
    const group_counts counts = host.counts();
    lines_.line("%llu of %llu open groups have no leader, for example group %llu: %s",
                static_cast<unsigned long long>(counts.leaderless),
                static_cast<unsigned long long>(counts.open),
                static_cast<unsigned long long>(example->group), reason.c_str());
}

// The locks are released after each group, so that a survey does not hold up the event loop.
RAFTKIT_INLINE detail::group_totals monitor::survey(const scheduler& host) {
    detail::group_totals totals;
    const instant now = clock_();
    for (u64 group = 0; const std::optional<node_status> status = host.next_status(group);) {
        const std::lock_guard hold(mutex_);
        survey_.count(*status, now, totals);
    }
    const std::lock_guard hold(mutex_);
    totals.failed += survey_.closed_by_failure();
    return totals;
}

RAFTKIT_INLINE void monitor::write_metrics(std::string& text, const host_readings& readings) const {
    // A counter that grows between two attempts can make the text longer.
    for (std::size_t size = text.capacity();;) {
        text.resize(size);
        size = detail::write_host_metrics(text, self_, counters_, readings);
        if (size <= text.size()) return text.resize(size);
    }
}

RAFTKIT_INLINE void group_observer::warn(const char* text) noexcept {
    host_->log_for_group(group_, text);
}
RAFTKIT_INLINE void group_observer::on(const role_changed& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const apply_batch& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const snapshot_begun& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const snapshot_progress& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const snapshot_published& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const snapshot_failed& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const snapshot_shipped& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const snapshot_restored& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const snapshot_removed& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const compacted& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const rejected& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const log_archived& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const damage_found& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const divergence_found& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const core::member_cared& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const core::transfer_begun& event) noexcept {
    host_->log_transfer(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const node_load::overload_changed& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const node_load::commands_failed& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const node_components::limitation_found& event) noexcept {
    host_->on_group_event(group_, event);
}
RAFTKIT_INLINE void group_observer::on(const node_space::disk_forecast& event) noexcept {
    host_->on_disk_forecast(event);
}
RAFTKIT_INLINE void group_observer::on(const stopped& event) noexcept {
    host_->on_group_event(group_, event);
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END
