#pragma once
// `co_await node.async_execute(command, 5s)` yields the result of execute(), in any coroutine type
// that accepts plain awaiters. The handle's other async_ functions work in the same way. The call
// copies its arguments, and `co_await` submits the request.
//
// The coroutine resumes on the node's event loop, or continues on its current thread if the result
// arrived before it suspended. It therefore must neither block nor call a blocking
// function. To resume the coroutine elsewhere, pass `&scheduler` as the last argument. The
// event loop then calls `scheduler(std::coroutine_handle<>)`. A suspended coroutine must not be
// destroyed. stop() completes all requests, and so resumes all coroutines.
//
// g++ 12 destroys a temporary aggregate or capturing lambda twice if it appears in a `co_await`
// expression. That is why the awaiter has constructors, and the scheduler is passed by address.

#include <atomic>
#include <coroutine>
#include <optional>
#include <tuple>

#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Call, class Scheduler, class... Arguments>
class [[nodiscard(
    "raftkit: the request is not submitted until you co_await this object")]] awaited_call {
public:
    awaited_call(node_ref& node, duration timeout, Scheduler* scheduler, Arguments&&... arguments)
        : node_(&node),
          timeout_(timeout),
          scheduler_(scheduler),
          arguments_(std::move(arguments)...) {}
    // Coroutine libraries move awaiters into their own wrappers. Requires: `other` has not been
    // awaited.
    awaited_call(awaited_call&& other) noexcept
        : node_(other.node_),
          timeout_(other.timeout_),
          scheduler_(other.scheduler_),
          arguments_(std::move(other.arguments_)) {}

    bool await_ready() const noexcept { return false; }
    // Requires: this object has not been awaited before.
    bool await_suspend(std::coroutine_handle<> waiter) noexcept {
        RAFTKIT_ASSERT(!waiter_);
        waiter_ = waiter;
        std::apply([this](Arguments&... each) { call_.emplace(resumer{this}, std::move(each)...); },
                   arguments_);
        call_->start(*node_, timeout_);
        return arrives_first();
    }
    call_result<Call> await_resume() { return std::move(*result_); }

private:
    struct resumer {
        void operator()(call_result<Call>&& outcome) const noexcept {
            owner->result_.emplace(std::move(outcome));
        }
        void wake() const noexcept { owner->resume_if_suspended(); }
        awaited_call* owner;
    };

    // Returns true for the first of its two callers, await_suspend() and resume_if_suspended(). The
    // second caller continues the coroutine. This matters because a stopped node completes the call
    // inside start(), and resuming the coroutine there would deepen the stack with every call.
    bool arrives_first() noexcept { return !arrived_.exchange(true, std::memory_order_acq_rel); }

    void resume_if_suspended() noexcept {
        if (arrives_first()) return;
        const std::coroutine_handle<> waiter = waiter_;
        if constexpr (!std::is_void_v<Scheduler>) {
            if (scheduler_ != nullptr) return void((*scheduler_)(waiter));
        }
        waiter.resume();
    }

    node_ref* node_;
    duration timeout_;
    Scheduler* scheduler_;
    std::tuple<Arguments...> arguments_;
    std::coroutine_handle<> waiter_;
    lean_optional<running_call<Call, resumer>> call_;
    lean_optional<call_result<Call>> result_;
    std::atomic<bool> arrived_{false};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
