#pragma once
// `co_await node.async_execute(command, 5s)` yields the result of execute(), in any coroutine type
// that accepts plain awaiters. The call copies the command, and `co_await` submits it.
//
// The coroutine resumes on the node's event loop, or continues on its current thread if the result
// arrived before it suspended. It therefore must not block, call a blocking function or destroy the
// node's handle. To resume the coroutine elsewhere, pass `&scheduler` as the third argument. The
// event loop then calls `scheduler(std::coroutine_handle<>)`. A suspended coroutine must not be
// destroyed. stop() completes all commands, and so resumes all coroutines.
//
// g++ 12 destroys a temporary aggregate or capturing lambda twice if it appears in a `co_await`
// expression. That is why the awaiter has constructors, and the scheduler is passed by address.

#include <atomic>
#include <coroutine>
#include <optional>

#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Reply, class Scheduler>
class [[nodiscard(
    "raftkit: the command is not submitted until you co_await this object")]] awaited_command
    : async_command {
public:
    awaited_command(host_base& host, std::string_view text, duration timeout, Scheduler* scheduler)
        : async_command(&awaited_command::complete, host, text),
          timeout_(timeout),
          scheduler_(scheduler) {}
    // Coroutine libraries move awaiters into their own wrappers. Requires: `other` has not been
    // awaited.
    awaited_command(awaited_command&& other) noexcept
        : async_command(static_cast<async_command&&>(other)),
          timeout_(other.timeout_),
          scheduler_(other.scheduler_) {}

    bool await_ready() const noexcept { return false; }
    // Requires: this object has not been awaited before.
    bool await_suspend(std::coroutine_handle<> waiter) noexcept {
        RAFTKIT_ASSERT(!waiter_);
        waiter_ = waiter;
        waits_for_leader = true;
        submit(timeout_);
        return arrives_first();
    }
    result<Reply> await_resume() { return std::move(*reply_); }

private:
    // Returns true for the first of its two callers, await_suspend() and complete(). The second
    // caller continues the coroutine. This matters because a stopped node completes the command
    // inside submit(), and resuming the coroutine there would deepen the stack with every command.
    bool arrives_first() noexcept { return !arrived_.exchange(true, std::memory_order_acq_rel); }

    static void complete(operation& self, error failure, byte_span bytes) noexcept {
        auto& awaiter = static_cast<awaited_command&>(self);
        awaiter.reply_.emplace(decode_reply<Reply>(awaiter.explain(failure), bytes));
        if (awaiter.arrives_first()) return;
        const std::coroutine_handle<> waiter = awaiter.waiter_;
        if constexpr (!std::is_void_v<Scheduler>) {
            if (awaiter.scheduler_ != nullptr) return void((*awaiter.scheduler_)(waiter));
        }
        waiter.resume();
    }

    duration timeout_;
    Scheduler* scheduler_;
    std::coroutine_handle<> waiter_;
    std::optional<result<Reply>> reply_;
    std::atomic<bool> arrived_{false};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
