#pragma once
// The member functions of shared_log.

#include <raftkit/storage/shared/detail/engine.hpp>
#include <raftkit/storage/shared/log.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace hosting {

RAFTKIT_INLINE shared_log::shared_log(wal_options disk, shared_log_options options)
    : shared_log(std::move(disk), posix_files{}, adaptive_runner{}, options) {}
RAFTKIT_INLINE shared_log::shared_log(detail::shared_disk::inner_storage inner,
                                      const shared_log_options& options)
    : engine_(new detail::shared_disk::engine(std::move(inner), options)) {}
RAFTKIT_INLINE shared_log::shared_log(shared_log&&) noexcept = default;
RAFTKIT_INLINE shared_log::~shared_log() = default;

RAFTKIT_INLINE result<bool> shared_log::exists() noexcept { return engine_->inner.exists(); }
RAFTKIT_INLINE result<void> shared_log::open(const identity& host, completion_port port) noexcept {
    return engine_->open(host, port);
}
RAFTKIT_INLINE const damage* shared_log::found() const noexcept {
    return engine_->report.found ? &*engine_->report.found : nullptr;
}
RAFTKIT_INLINE const std::string& shared_log::set_aside_in() const noexcept {
    return engine_->report.set_aside_in;
}
RAFTKIT_INLINE void shared_log::close() noexcept { engine_->close(); }

RAFTKIT_INLINE group_log shared_log::log_of(u64 group) noexcept { return {*engine_, group}; }
RAFTKIT_INLINE void shared_log::adopt(u64 group) noexcept { engine_->adopt(group); }
RAFTKIT_INLINE result<void> shared_log::remove(u64 group, operation& done) noexcept {
    return engine_->remove(group, done);
}
RAFTKIT_INLINE result<void> shared_log::replace(const identity& self, const log_base& base,
                                                const run_view& last) noexcept {
    return replace_with_peers(self, base, last, {});
}
RAFTKIT_INLINE result<void> shared_log::replace_with_peers(const identity& self,
                                                           const log_base& base,
                                                           const run_view& last,
                                                           const peer_book& peers) noexcept {
    const std::lock_guard hold(engine_->mutex);
    if (!engine_->is_open) return error{errc::stopped, 0, detail::shared_log_errors.not_open};
    return engine_->groups.replace(self, base, last, peers);
}
RAFTKIT_INLINE void shared_log::set_cluster(u64 group, u64 cluster) noexcept {
    const std::lock_guard hold(engine_->mutex);
    const auto found = engine_->groups.open.find(group);
    if (found == engine_->groups.open.end() || found->second.state == nullptr) return;
    engine_->groups.set_cluster(found->second, cluster);
    engine_->on_group_write();
}
RAFTKIT_INLINE void shared_log::on_event(event& arrived) noexcept { engine_->on_event(arrived); }
RAFTKIT_INLINE instant shared_log::advance(instant now) noexcept { return engine_->advance(now); }
RAFTKIT_INLINE result<log_scrubbed> shared_log::scrub_step() noexcept {
    return engine_->scrub_step();
}

RAFTKIT_INLINE bool shared_log::is_durable(u64 group) const noexcept {
    const std::lock_guard hold(engine_->mutex);
    const detail::shared_disk::group_state* const state = engine_->log.contents.find(group);
    return state == nullptr || state->last_write <= engine_->log.durable;
}

RAFTKIT_INLINE std::vector<stored_group> shared_log::groups() const {
    const std::lock_guard hold(engine_->mutex);
    std::vector<stored_group> stored;
    stored.reserve(engine_->log.contents.stored_groups);
    for (const auto& [id, group] : engine_->log.contents.groups) {
        if (group.stored) stored.push_back(group.summary(engine_->groups.open.contains(id)));
    }
    return stored;
}

RAFTKIT_INLINE std::optional<stored_group> shared_log::find(u64 group) const {
    const std::lock_guard hold(engine_->mutex);
    const detail::shared_disk::group_state* const state = engine_->log.contents.find(group);
    if (state == nullptr || !state->stored) return std::nullopt;
    return state->summary(engine_->groups.open.contains(group));
}

RAFTKIT_INLINE bool shared_log::was_removed(u64 group) const noexcept {
    const std::lock_guard hold(engine_->mutex);
    const detail::shared_disk::group_state* const state = engine_->log.contents.find(group);
    return state != nullptr && state->meta.was_removed;
}

RAFTKIT_INLINE error shared_log::failure() const noexcept {
    const std::lock_guard hold(engine_->mutex);
    return engine_->log.failure;
}

RAFTKIT_INLINE shared_log_counters shared_log::counters() const noexcept {
    const std::lock_guard hold(engine_->mutex);
    const detail::shared_disk::log_contents& contents = engine_->log.contents;
    shared_log_counters counters = engine_->log.counters;
    counters.groups = contents.stored_groups;
    counters.live_bytes = contents.extents.live_bytes();
    counters.log_bytes = contents.extents.bytes();
    return counters;
}

}  // namespace hosting
RAFTKIT_NAMESPACE_END
