#pragma once
// Runs a node in an application's asio::io_context. The node gets its own strand, so any number of
// threads may run the context. See docs/reference/assembling.md. Define RAFTKIT_BOOST_ASIO to use
// Boost.Asio.
//
// asio_drive follows the rules of node/drive/manual.hpp. It polls the node at startup, when the
// node's file descriptor is readable, and at the deadline that the previous poll returned. Two
// polls never run concurrently. The application must follow these rules:
//
// - Never call the node's open() or poll(). Every request wakes the drive automatically.
// - Thread-safe functions of node.hpp may be called anywhere. Functions that must run on the thread
//   of poll(), such as propose(command, operation), machine() and members(), must run on
//   get_executor().
// - `apply` and callbacks run on the strand unless `apply_on` names another executor. They must not
//   block, throw, or destroy the drive.
// - To shut down, call stop() and keep the context running. Pending operations complete, on_closed
//   is called, and the drive leaves no work in the context.
// - Destroy the drive before the node and the context. Any thread may do so, even without stop().
//   The destructor waits for a running poll, and handlers that are still queued do nothing. Pending
//   operations then never complete, and must outlive the node.

#if defined(RAFTKIT_BOOST_ASIO)
#define RAFTKIT_ASIO_NAMESPACE on_boost_asio
#include <utility>  // Boost 1.74 uses this header without including it

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#elif __has_include(<asio/io_context.hpp>)
#define RAFTKIT_ASIO_NAMESPACE on_asio
#include <asio/any_io_executor.hpp>
#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <asio/strand.hpp>
#else
#error "raftkit: asio_drive.hpp needs Asio (apt install libasio-dev), or -DRAFTKIT_BOOST_ASIO"
#endif

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <raftkit/base/detail/errors/io.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/drive/manual.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace drive {
// The inline namespace lets an application mix translation units that use Asio and Boost.Asio.
inline namespace RAFTKIT_ASIO_NAMESPACE {

#if defined(RAFTKIT_BOOST_ASIO)
namespace asio_names = ::boost::asio;
namespace asio_errors = ::boost::system;
#else
namespace asio_names = ::asio;
namespace asio_errors = ::asio;
#endif

/// Runs the event loop of a node on an Asio strand. The comment at the top of asio_drive.hpp lists
/// the threading and shutdown rules that the application must follow.
template <class Node>
class asio_drive {
public:
    using executor_type = asio_names::strand<asio_names::any_io_executor>;

    /// Attaches `driven` to an executor. If `on` is a strand, the node runs inside that strand.
    asio_drive(const asio_names::any_io_executor& on, Node& driven)
        : state_(std::make_shared<state>(on, driven)) {}
    asio_drive(asio_names::io_context& on, Node& driven) : asio_drive(on.get_executor(), driven) {}
    asio_drive(asio_drive&&) = delete;
    ~asio_drive() { state_->detach(); }

    /// Recovers the node on the calling thread, and starts its event loop. Call it only once.
    /// `on_closed` runs on the strand after the node has closed, and receives the error that
    /// stopped the node, if any. It may destroy the drive and the node.
    result<void> open(std::function<void(error)> on_closed = {}) {
        return state_->open(std::move(on_closed));
    }
    /// Returns the strand on which the node runs. Thread-safe.
    executor_type get_executor() const noexcept { return state_->strand; }

    /// Starts to close the node, and returns immediately. The leadership transfer and the final
    /// snapshot may take at most `patience`. Thread-safe; call it after open().
    void stop(duration patience) { state_->post_poll(monotonic_now() + patience); }
    template <class Rep, class Period>
    void stop(std::chrono::duration<Rep, Period> patience) {
        stop(duration::from(patience));
    }
    /// Returns whether the node has closed and is no longer polled. Thread-safe.
    bool ended() const noexcept { return state_->ended; }
    /// Schedules one more poll on the strand, in which the operations that were submitted after the
    /// node closed fail with errc::stopped. Call it if ended() is true after submitting an
    /// operation. Thread-safe.
    void refuse_late() { state_->post_poll(); }

private:
    class state;
    std::shared_ptr<state> state_;
};

// The drive's state is shared with its Asio handlers, which may outlive the drive.
template <class Node>
class asio_drive<Node>::state : public std::enable_shared_from_this<state> {
public:
    state(const asio_names::any_io_executor& on, Node& driven)
        : strand(on), node_(driven), manual_(std::in_place, driven) {}

    result<void> open(std::function<void(error)> on_closed) {
        const std::lock_guard hold(mutex_);
        if (result<void> opened = manual_->open_with_descriptor(); !opened) return opened;
        try {
            timer_.emplace(strand);
            descriptor_.emplace(strand, manual_->fd());
        } catch (const asio_errors::system_error& failed) {
            return wait_error(failed.code());
        }
        on_closed_ = std::move(on_closed);
        post_poll();
        return {};
    }
    void post_poll(std::optional<instant> close_by = {}) {
        asio_names::post(
            strand, [self = this->shared_from_this(), close_by] { self->poll_and_wait(close_by); });
    }
    void detach() noexcept {
        const bool destroyed_by_a_callback = polled_by_ == std::this_thread::get_id();
        RAFTKIT_ASSERT(!destroyed_by_a_callback);
        const std::lock_guard hold(mutex_);
        stop_waiting();
        manual_.reset();
        on_closed_ = nullptr;
    }

    const executor_type strand;
    std::atomic<bool> ended{false};

private:
    static error wait_error(const asio_errors::error_code& why) noexcept {
        return {errc::io, why.value(), detail::io_errors.asio_watch};
    }

    void poll_and_wait(std::optional<instant> close_by = {}) {
        std::unique_lock hold(mutex_);
        // The drive may have been destroyed, or never opened.
        if (!manual_ || (!descriptor_ && !ended)) return;
        instant next = poll();
        if (close_by && !node_.closed()) {  // poll first, so the node's clock is current
            node_.close(*close_by);
            next = poll();
        }
        if (!node_.closed()) return schedule_next_poll(next);
        if (ended.exchange(true)) return;
        poll();  // rejects operations that were submitted before ended() became true
        stop_waiting();
        const error cause = node_.status().stop_cause;
        const error why = cause && cause.code != errc::stopped ? cause : wait_failed_;
        const std::function<void(error)> notify_closed = std::exchange(on_closed_, nullptr);
        hold.unlock();
        if (notify_closed) notify_closed(why);
    }
    instant poll() noexcept {
        polled_by_ = std::this_thread::get_id();
        const instant next = manual_->poll(monotonic_now());
        node_.release_thread();
        polled_by_ = std::thread::id();
        return next;
    }

    void schedule_next_poll(instant next) {
        const auto self = this->shared_from_this();
        // Asio's epoll is edge-triggered, but each async_wait rearms the descriptor. Events that
        // poll() left unread therefore complete the next wait.
        if (!std::exchange(watching_, true)) {
            descriptor_->async_wait(
                asio_names::posix::descriptor_base::wait_read,
                [self](const asio_errors::error_code& why) { self->on_readable(why); });
        }
        const instant now = monotonic_now();
        if (next <= now) {  // post, so that the application's handlers can run in between
            if (std::exchange(posted_, true)) return;
            asio_names::post(strand, [self] {
                self->posted_ = false;
                self->poll_and_wait();
            });
            // The timer is only ever moved to an earlier time. If the deadline has moved later, one
            // needless poll is cheaper than resetting the timer after every poll.
        } else if (next < timer_at_) {
            timer_at_ = next;
            timer_->expires_after(std::chrono::nanoseconds((next - now).ns));
            timer_->async_wait([self](const asio_errors::error_code& cancelled) {
                if (cancelled) return;
                self->timer_at_ = never;
                self->poll_and_wait();
            });
        }
    }
    void on_readable(const asio_errors::error_code& why) {
        watching_ = false;
        if (!why) return poll_and_wait();
        if (why == asio_names::error::operation_aborted) return;
        wait_failed_ = wait_error(why);
        poll_and_wait(monotonic_now());
    }
    void stop_waiting() noexcept {
        // Release the file descriptor without closing it, because `manual_` owns it.
        if (descriptor_) descriptor_->release();
        descriptor_.reset();
        timer_.reset();
    }

    // The strand serializes the polls. The lock covers open() and the destructor, which run outside
    // the strand.
    std::mutex mutex_;
    Node& node_;
    std::optional<manual<Node>> manual_;
    std::optional<asio_names::posix::stream_descriptor> descriptor_;
    std::optional<asio_names::steady_timer> timer_;
    std::function<void(error)> on_closed_;

    std::atomic<std::thread::id> polled_by_{};
    instant timer_at_ = never;
    bool watching_ = false, posted_ = false;
    error wait_failed_;
};

}  // namespace RAFTKIT_ASIO_NAMESPACE
}  // namespace drive

RAFTKIT_NAMESPACE_END

#undef RAFTKIT_ASIO_NAMESPACE
