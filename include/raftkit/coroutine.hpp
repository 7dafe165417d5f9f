#pragma once
// `co_await node.async_execute(command, 5s)` gives what execute() returns, in any coroutine type
// that takes plain awaiters. The command is copied at the call and submitted at the co_await.
//
// The coroutine goes on on the node's loop, or where it was if the answer came before it was
// suspended. So it must not block, call what waits, or destroy the handle. To go on elsewhere pass
// `&scheduler` as the third argument: the loop then calls `scheduler(std::coroutine_handle<>)`. A
// suspended coroutine must not be destroyed; stop() ends all commands, and so resumes it.
//
// g++ 12 destroys a temporary aggregate or capturing lambda twice if it stands in a co_await
// expression. That is why the awaiter has constructors, and the scheduler is passed by its address.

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
    // Requires: not awaited yet. Libraries move awaiters into wrappers of their own.
    awaited_command(awaited_command&& other) noexcept
        : async_command(static_cast<async_command&&>(other)),
          timeout_(other.timeout_),
          scheduler_(other.scheduler_) {}

    bool await_ready() const noexcept { return false; }
    // Requires: once.
    bool await_suspend(std::coroutine_handle<> waiter) noexcept {
        RAFTKIT_ASSERT(!waiter_);
        waiter_ = waiter;
        waits_for_leader = true;
        submit(timeout_);
        return arrives_first();
    }
    result<Reply> await_resume() { return std::move(*reply_); }

private:
    // Of await_suspend() and end(), the later one continues the coroutine. A stopped node answers
    // inside submit(): to resume there would deepen the stack with every command.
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
