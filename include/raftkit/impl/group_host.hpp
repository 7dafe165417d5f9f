#pragma once
// The functions of group_host, and those of hosted_group that do not depend on the node's type.

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <utility>

#include <raftkit/base/detail/errors/hosts.hpp>
#include <raftkit/groups.hpp>
#include <raftkit/io/detail/create_thread.hpp>
#include <raftkit/io/detail/job_scope.hpp>
#include <raftkit/node/detail/handle/exit_halt.hpp>
#include <raftkit/node/detail/handle/stop_timeout.hpp>
#include <raftkit/transport/shared/router.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE bool must_not_wait_for(const drive::shared_loop& loop) noexcept {
    return loop.here() || loop.steps().include_caller() || exit_halt::has_halted(&loop);
}

RAFTKIT_INLINE result<hosting::group_parts> prepare_group(drive::shared_loop& loop,
                                                          const group_options& options) {
    if (must_not_wait_for(loop))
        return error{errc::invalid_option, 0, node_errors.blocking_on_loop};
    return loop.prepare(options);
}

RAFTKIT_INLINE hosted_group::~hosted_group() = default;

RAFTKIT_INLINE result<void> hosted_group::start(const initial_watch& watcher) {
    // The watch enters the mailbox first, so that it sees the restored snapshot and the whole log.
    if (watcher.attach != nullptr) watcher.attach(*this, watcher.callback.get());
    const result<void> added = loop_->add(hosted_);
    if (!added) reject_submitted(*inbox, node_errors.closed);
    return added;
}

RAFTKIT_INLINE void hosted_group::stop() noexcept {
    if (exit_halt::halt_if_exiting(*loop_, loop_->steps())) return;
    loop_->stop(hosted_, configured_stop_timeout);
    loop_->join(hosted_);
}

RAFTKIT_INLINE void hosted_group::destroy() noexcept {
    if (exit_halt::halt_if_exiting(*loop_, loop_->steps())) return;
    if (job_scope::is_active()) {
        loop_->stop(hosted_, configured_stop_timeout);
        return destroy_in_background([this] { destroy(); });
    }
    stop();
    if (hosted_.closed()) return delete this;
    // A callback has destroyed the handle, and the event loop cannot wait.
    hosted_.on_closed([](void* self) noexcept { delete static_cast<hosted_group*>(self); }, this);
}

// `next` is a copy of the host's options, which do not name the group.
RAFTKIT_INLINE result<void> hosted_group::reconfigure(node_options next) noexcept {
    next.who.group = who_.group;
    next.who.cluster = who_.cluster;
    return reconfigure_node_(node_.get(), next);
}

RAFTKIT_INLINE const node_calls& hosted_group::table() noexcept {
    static constexpr node_calls calls{
        [](node_ref& self) noexcept { static_cast<hosted_group&>(self).stop(); },
        [](node_ref& self) noexcept { static_cast<hosted_group&>(self).destroy(); },
        [](node_ref& self) noexcept {
            static_cast<hosted_group&>(self).hosted_.reject_if_stopped();
        },
        [](node_ref& self) noexcept { return static_cast<hosted_group&>(self).hosted_.status(); },
        [](node_ref& self) noexcept { return static_cast<hosted_group&>(self).hosted_.members(); },
        [](node_ref& self) noexcept {
            return must_not_wait_for(*static_cast<hosted_group&>(self).loop_);
        },
        [](node_ref& self, const node_options& next) noexcept {
            return static_cast<hosted_group&>(self).reconfigure(next);
        },
        [](node_ref& self, const std::string& metadata) {
            (void)static_cast<hosted_group&>(self).loop_->network().announce_metadata(metadata);
        },
        [](node_ref& self, node_id id) {
            return static_cast<hosted_group&>(self).loop_->network().metadata_of(id);
        }};
    return calls;
}

RAFTKIT_INLINE result<group_host> start_host(std::shared_ptr<drive::shared_loop> loop) {
    if (const error why = loop->open().why()) return why;
    if (const error why = loop->start().why()) return why;
    return group_host(std::move(loop));
}

// A removal that can outlive the call that waits for it.
struct awaited_removal : operation {
    awaited_removal() noexcept : operation(&complete) {}

    static void complete(operation& request, error why, byte_span) noexcept {
        const auto self = std::move(static_cast<awaited_removal&>(request).keep_alive);
        const std::lock_guard hold(self->mutex);
        self->outcome = why;
        self->completed.notify_one();
    }

    std::shared_ptr<awaited_removal> keep_alive;
    std::mutex mutex;
    std::condition_variable completed;
    std::optional<error> outcome;
};

}  // namespace detail

RAFTKIT_INLINE result<group_host> open_host(const host_options& options) {
    return detail::start_host(std::make_shared<drive::shared_loop>(options));
}

RAFTKIT_INLINE group_host::group_host(std::shared_ptr<drive::shared_loop> loop) noexcept
    : loop_(std::move(loop)) {}
RAFTKIT_INLINE group_host::group_host(group_host&& other) noexcept = default;
RAFTKIT_INLINE group_host& group_host::operator=(group_host&& other) noexcept {
    loop_.swap(other.loop_);
    std::swap(process_, other.process_);
    return *this;
}
RAFTKIT_INLINE group_host::~group_host() {
    if (loop_ == nullptr) return;
    // Overwriting the reference without releasing it ensures that the loop is never destroyed.
    if (!process_.is_current() || detail::exit_halt::halt_if_exiting(*loop_, loop_->steps())) {
        std::construct_at(&loop_);
    } else if (loop_->here() || detail::job_scope::is_active()) {
        loop_->stop(detail::configured_stop_timeout);
        auto* const moved = new group_host(std::move(loop_));
        detail::destroy_in_background([moved] { delete moved; });
    } else {
        stop();
    }
}

RAFTKIT_INLINE std::vector<hosting::group_info> group_host::groups() const {
    return loop_->groups();
}

RAFTKIT_INLINE result<void> group_host::remove(u64 group, detail::any_duration timeout) {
    if (!process_.is_current()) return error{errc::stopped, 0, detail::node_errors.forked};
    if (detail::must_not_wait_for(*loop_))
        return error{errc::invalid_option, 0, detail::node_errors.blocking_on_loop};
    const auto removal = std::make_shared<detail::awaited_removal>();
    removal->keep_alive = removal;
    loop_->remove(group, *removal);
    // The limit keeps the sum of the clock and the timeout from overflowing.
    const std::chrono::nanoseconds limit(std::min<duration>(timeout, minutes(365 * 24 * 60)).ns);
    std::unique_lock hold(removal->mutex);
    if (removal->completed.wait_for(hold, limit, [&] { return removal->outcome.has_value(); }))
        return *removal->outcome;
    return error{errc::outcome_unknown, 0, detail::host_errors.removal_pending, group};
}

RAFTKIT_INLINE result<void> group_host::add_peer(u64 id, std::string_view address) {
    return loop_->add_peer({id}, address);
}
RAFTKIT_INLINE void group_host::metrics(std::string& text) const { loop_->metrics(text); }
RAFTKIT_INLINE const std::string& group_host::listening_at() const noexcept {
    return loop_->listening_at();
}
RAFTKIT_INLINE const node_options& group_host::node_defaults() const noexcept {
    return loop_->node_defaults();
}
RAFTKIT_INLINE error group_host::failure() const noexcept { return loop_->failure(); }

RAFTKIT_INLINE void group_host::stop() noexcept {
    if (!process_.is_current() || detail::exit_halt::halt_if_exiting(*loop_, loop_->steps()))
        return;
    loop_->stop(detail::configured_stop_timeout);
    loop_->join();
}

RAFTKIT_NAMESPACE_END
