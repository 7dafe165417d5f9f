#pragma once
// The thread of a remote::client, and the typed calls that the application submits to it.

#include <atomic>
#include <coroutine>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <raftkit/io/detail/completion_flag.hpp>
#include <raftkit/io/detail/owning_process.hpp>
#include <raftkit/remote/detail/call_router.hpp>
#include <raftkit/remote/detail/handoff_queue.hpp>
#include <raftkit/remote/detail/session_release.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

// Runs a call_router on real sockets, as the service of a service_thread.
class client_loop {
public:
    client_loop(service_id service, const std::vector<std::string>& addresses,
                const remote::client_options& options)
        : sockets_({.input_bytes_max = 2 * reply_bytes_max, .buffered_bytes_max = ~u64{0}}),
          router_(sockets_, addresses,
                  {os_random(), os_random(), service.version, view_of(service.name)}, options) {}
    result<void> open() { return sockets_.open(); }

    /// Thread-safe.
    void submit(client_call& call, duration timeout) {
        if (forks_ != forks_at_start_)
            return call.finish(call, {errc::stopped, 0, remote_errors.forked}, {});
        call.deadline = monotonic_now() + timeout;
        if (!submitted_.push(&call)) call.finish(call, destroyed, {});
    }
    /// Returns whether the client's thread can run while the caller waits. Thread-safe.
    bool may_block() const noexcept {
        return thread_.load() != std::this_thread::get_id() && process_.is_current();
    }

    void step() {
        thread_.store(std::this_thread::get_id(), std::memory_order_relaxed);
        for (connection* each : submitted_.wait(sockets_, due_))
            router_.on_change(*each, monotonic_now());
        for (client_call* each : submitted_.take()) router_.submit(*each);
        due_ = router_.advance(monotonic_now());
        sent_without_id_.store(router_.sent_without_id(), std::memory_order_relaxed);
    }
    /// Thread-safe.
    u64 sent_without_id() const noexcept { return sent_without_id_; }
    void wake() const noexcept { sockets_.wake(); }
    void finish() {
        for (client_call* each : submitted_.take(true)) router_.submit(*each);
        router_.fail_all(destroyed);
        session_release release(router_);
        const instant deadline = monotonic_now() + session_release::wait_max;
        while (!release.is_finished() && monotonic_now() < deadline) {
            for (connection* each : sockets_.wait(deadline)) release.on_change(*each);
        }
    }

private:
    static constexpr error destroyed{errc::stopped, 0, remote_errors.client_destroyed};

    const std::atomic<unsigned>& forks_ = fork_count();
    const unsigned forks_at_start_ = forks_;
    std::atomic<u64> sent_without_id_{0};
    connection_set sockets_;
    call_router<connection_set> router_;
    handoff_queue<client_call> submitted_;
    std::atomic<std::thread::id> thread_{std::thread::id()};
    owning_process process_;
    instant due_{};
};

/// Encodes a command or a query, and passes the decoded result to `Derived::deliver`.
template <class Service, class Request, class Derived>
struct typed_call : client_call {
    using value_type = remote::reply_to<Request>;
    static constexpr bool reads = lists_command<queries_of<Service>, Request>;
    static_assert(reads != lists_command<Service, Request>,
                  "raftkit: this type must be in either the `command_set` or the `query_set` of "
                  "the service; see docs/reference/remote.md");

    typed_call(u64 receiver, const Request& typed) {
        using list = typename std::conditional_t<reads, queries_of<Service>, Service>::command_set;
        group = receiver;
        is_query = reads;
        may_wait = reads && waiting_query<Request>;
        invalid = call_checked([&] {
            store_le(serialize_into<Service>(body, typed, command_id_bytes).data(),
                     detail::id_in<Request>(list{}));
            return validate_request<Service>(typed);
        });
        finish = [](client_call& self, error why, byte_span bytes) noexcept {
            static_cast<Derived&>(self).deliver(result_of(why, bytes));
        };
    }

    static result<value_type> result_of(error why, [[maybe_unused]] byte_span bytes) {
        if constexpr (std::is_void_v<value_type>) {
            // `reply_lost` means that the command was executed, and a void reply loses nothing.
            return why.code == errc::reply_lost ? error{} : why;
        } else {
            if (why) return why;
            value_type value{};
            why = call_checked([&] { return serializer_of<Service>::decode(bytes, value).why(); });
            if (!why) return value;
            if (is_caused_by(why, service_errors.threw)) return reads ? why : reply_lost_to(why);
            if (reads) return error{errc::incompatible, 0, remote_errors.undecodable_answer};
            return error{errc::reply_lost, 0, service_errors.undecodable_reply};
        }
    }
};

template <class Service, class Request>
struct blocking_call : typed_call<Service, Request, blocking_call<Service, Request>> {
    using blocking_call::typed_call::typed_call;
    void deliver(result<remote::reply_to<Request>>&& arrived) {
        value.emplace(std::move(arrived));
        ready.set();
    }

    std::optional<result<remote::reply_to<Request>>> value;
    completion_flag ready;
};

template <class Service, class Request, class Done>
struct callback_call : typed_call<Service, Request, callback_call<Service, Request, Done>> {
    callback_call(u64 receiver, const Request& typed, Done&& callback)
        : callback_call::typed_call(receiver, typed), done(std::move(callback)) {}
    void deliver(result<remote::reply_to<Request>>&& arrived) {
        done(std::move(arrived));
        delete this;
    }

    Done done;
};

template <class Service, class Request, class Scheduler>
class [[nodiscard(
    "raftkit: the request is not sent until you co_await this object")]] awaitable_call
    : public typed_call<Service, Request, awaitable_call<Service, Request, Scheduler>> {
    using base = typed_call<Service, Request, awaitable_call>;
    using result_type = result<remote::reply_to<Request>>;

public:
    awaitable_call(client_loop& loop, u64 receiver, const Request& typed, duration timeout,
                   Scheduler* scheduler)
        : base(receiver, typed), loop_(loop), timeout_(timeout), scheduler_(scheduler) {}
    /// Requires: `other` has not been awaited.
    awaitable_call(awaitable_call&& other) noexcept
        : base(static_cast<base&&>(other)),
          loop_(other.loop_),
          timeout_(other.timeout_),
          scheduler_(other.scheduler_) {}

    bool await_ready() const noexcept { return false; }
    // Of await_suspend() and deliver(), the one that arrives second continues the coroutine.
    bool await_suspend(std::coroutine_handle<> waiter) {
        RAFTKIT_ASSERT(!waiter_);
        waiter_ = waiter;
        loop_.submit(*this, timeout_);
        return !has_arrived_.exchange(true);
    }
    void deliver(result_type&& arrived) {
        result_.emplace(std::move(arrived));
        if (!has_arrived_.exchange(true)) return;
        const std::coroutine_handle<> waiter = waiter_;
        if constexpr (!std::is_void_v<Scheduler>) {
            if (scheduler_ != nullptr) return void((*scheduler_)(waiter));
        }
        waiter.resume();
    }
    result_type await_resume() { return std::move(*result_); }

private:
    client_loop& loop_;
    duration timeout_;
    Scheduler* scheduler_;
    std::coroutine_handle<> waiter_;
    std::optional<result_type> result_;
    std::atomic<bool> has_arrived_{false};
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
