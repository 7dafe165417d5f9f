#pragma once
// Runs a call of the handle in its blocking, callback or awaitable form. A call (calls.hpp) is an
// operation that knows when to retry and how to build its result. All of that happens on the event
// loop, so the three forms have the same results, and differ only in how they deliver them.
//
//   start ─▶ mailbox ─▶ finish ─▶ Call::continues? ─▶ Call::outcome ─▶ waiter, callback, coroutine
//               ▲                       │ yes
//               └──────── pause ◀───────┘

#include <concepts>
#include <string_view>
#include <utility>

#include <raftkit/base/detail/awaited_temporary.hpp>
#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/io/detail/completion_flag.hpp>
#include <raftkit/node/detail/handle/call_memory.hpp>
#include <raftkit/node/detail/handle/node_ref.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Submits a call that is never retried.
class single_attempt {
public:
    explicit single_attempt(operation::kind first) noexcept : first_(first) {}

    void start(node_ref& node, operation& request, duration timeout) noexcept;
    // Returns `why`. If there is no leader because this node is still waiting in its first start,
    // the returned error also says what the node is waiting for.
    error explain(error why) const noexcept;
    node_ref& node() const noexcept { return *node_; }

protected:
    node_ref* node_ = nullptr;
    operation::kind first_;
};

// Submits the attempts of one call. To pause between two attempts, it submits itself as a wait that
// expires, so a retry needs neither a thread nor a timer.
class call_attempts : public single_attempt, applied_wait {
public:
    using single_attempt::single_attempt;

    void start(node_ref& node, operation& request, duration timeout) noexcept;
    // If `temporary` is true, schedules another attempt and returns true. Otherwise, if `why` says
    // only that the timeout expired, replaces it with the error of the previous attempt.
    bool retry_if(bool temporary, error& why) noexcept;

private:
    static void on_pause_end(operation& self, error why, byte_span) noexcept;

    operation* request_ = nullptr;
    error previous_;
    bool gave_up_ = false;
};

// Returns whether `why` means that the node is still recovering or knows no leader. The node itself
// delays most requests until it can serve them, but not all. For example, it rejects a read if the
// leader steps down while the read is in progress.
constexpr bool is_not_ready(error why) noexcept {
    return why.code == errc::not_started || (why.code == errc::not_leader && why.detail == 0);
}

// The base of all calls. A call hides continues() if it retries, and outcome() if it has a value.
template <class Request, class Attempts = call_attempts>
struct basic_call : Request {
    explicit basic_call(operation::kind first) noexcept : attempts(first) {}

    // Runs after each attempt, and may change its error. Returns true if the call is not complete.
    static bool continues(error&) noexcept { return false; }
    static result<void> outcome(error why, byte_span) noexcept { return why; }

    Attempts attempts;
};

template <class Call>
using call_result = decltype(std::declval<Call&>().outcome(error{}, byte_span{}));

// A call that passes its result to `Done`. If `IsCallback` is true, the call then deletes itself.
// Otherwise `Done` stores the result, and its wake() continues the caller, which owns the call.
template <class Call, class Done, bool IsCallback = false>
class running_call : Call {
public:
    template <class... Arguments>
    explicit running_call(Done&& done, Arguments&&... arguments)
        : Call(std::forward<Arguments>(arguments)...), done_(std::forward<Done>(done)) {}

    void start(node_ref& node, duration timeout) noexcept {
        this->finish = &complete;
        this->attempts.start(node, *this, timeout);
    }

private:
    static void complete(operation& self, error why, byte_span bytes) noexcept {
        auto& call = static_cast<running_call&>(self);
        if (call.continues(why)) return;
        call.done_(call.outcome(why ? call.attempts.explain(why) : why, bytes));
        // The result's destructor may use the caller's data, so it must run before wake().
        if constexpr (IsCallback) {
            call.~running_call();
            call_memory::deallocate(&call);
        } else {
            call.done_.wake();
        }
    }

    Done done_;
};

template <class Result>
struct result_waiter {
    void operator()(Result&& arrived) noexcept { value.emplace(std::move(arrived)); }
    void wake() noexcept { ready.set(); }
    lean_optional<Result> value;
    completion_flag ready;
};

template <class Call, class... Arguments>
call_result<Call> run_blocking(node_ref& node, duration timeout, Arguments&&... arguments) {
    if (!node.process.is_current()) return error{errc::stopped, 0, node_errors.forked};
    if (node.on_loop()) return error{errc::invalid_option, 0, node_errors.blocking_on_loop};
    result_waiter<call_result<Call>> waiter;
    running_call<Call, decltype(waiter)&> call(waiter, std::forward<Arguments>(arguments)...);
    call.start(node, timeout);
    waiter.ready.wait();
    return std::move(*waiter.value);
}

// An argument of run_with_callback(). The call receives a view of a copy in its own memory.
struct copied_text {
    std::string_view text;
};
constexpr std::size_t bytes_to_copy(const auto&) noexcept { return 0; }
constexpr std::size_t bytes_to_copy(copied_text argument) noexcept { return argument.text.size(); }
template <class Argument>
Argument&& pass_argument(Argument&& argument, std::byte*) noexcept {
    return std::forward<Argument>(argument);
}
inline std::string_view pass_argument(copied_text&& argument, std::byte* space) noexcept {
    if (!argument.text.empty()) std::memcpy(space, argument.text.data(), argument.text.size());
    return as_text(byte_span(space, argument.text.size()));
}

// At most one of `arguments` may be a copied_text.
template <class Call, class Done, class... Arguments>
void run_with_callback(node_ref& node, duration timeout, Done& done, Arguments&&... arguments) {
    constexpr bool accepts_result = std::invocable<Done&, call_result<Call>>;
    static_assert(accepts_result,
                  "raftkit: the callback must accept the result<T> that the same function returns "
                  "when it is called without a callback");
    if constexpr (accepts_result) {
        using running = running_call<Call, Done, true>;
        call_memory memory((sizeof(running) + ... + bytes_to_copy(arguments)), alignof(running));
        auto* const call = new (memory.get()) running(
            std::move(done),
            pass_argument(std::forward<Arguments>(arguments), memory.get() + sizeof(running))...);
        memory.release();
        call->start(node, timeout);
    }
}

// The awaitable form. It is defined in coroutine.hpp.
template <class Call, class Scheduler, class... Arguments>
class awaited_call;

// The awaitable keeps `arguments` until it is awaited, so they must own their data.
template <class Call, class Scheduler, class... Arguments>
auto make_awaitable(node_ref& node, duration timeout, Scheduler* scheduler,
                    Arguments... arguments) {
    using awaited = awaited_call<Call, Scheduler, Arguments...>;
    static_assert(
        requires { sizeof(awaited); },
        "raftkit: async_execute() and the other async_ functions need #include "
        "<raftkit/coroutine.hpp>");
    return awaited(node, timeout, scheduler, std::move(arguments)...);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
