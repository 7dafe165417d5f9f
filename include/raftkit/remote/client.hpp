#pragma once
// The client of a service that remote::serve_commands() serves. It needs only the definition of the
// service (remote/service.hpp), and contains no node. See docs/reference/remote.md.

#include <algorithm>
#include <concepts>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/base/detail/awaited_temporary.hpp>
#include <raftkit/remote/detail/client_calls.hpp>
#include <raftkit/remote/detail/service_thread.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote {

/// Calls one group of a service. It can be copied, and is valid until its client is destroyed. All
/// member functions are thread-safe.
template <class Service>
class group_client {
public:
    /// Sends a command or a query to the group's leader, and waits for the reply. A query is a
    /// linearizable read. Temporary failures are retried until `timeout` expires, but a command
    /// that may have been executed is repeated only if the state machine uses exactly_once.
    ///
    /// For any error, outcome_of(code) tells whether the command was executed. The call blocks, so
    /// it fails with `invalid_option` in a callback of this client.
    template <class Request>
    result<reply_to<Request>> execute(const Request& request,
                                      raftkit::detail::any_duration timeout) const {
        if (!loop_->may_block())
            return error{errc::invalid_option, 0, raftkit::detail::remote_errors.cannot_block};
        raftkit::detail::command_protocol::blocking_call<Service, Request> call(group_, request);
        loop_->submit(call, timeout);
        call.ready.wait();
        return std::move(*call.value);
    }
    /// Starts execute(), and passes its result to `done` exactly once. `done` runs on the client's
    /// thread, and must not block or throw. It may start further calls, except after `stopped`.
    template <class Request, class Done>
    void execute(const Request& request, raftkit::detail::any_duration timeout, Done done) const {
        static_assert(std::invocable<Done&, result<reply_to<Request>>>,
                      "raftkit: the callback must accept the result<T> that execute() returns");
        using call = raftkit::detail::command_protocol::callback_call<Service, Request, Done>;
        loop_->submit(*new call(group_, request, std::move(done)), timeout);
    }
    /// Returns an awaitable that yields the result of execute(). If the coroutine suspends, the
    /// client's thread resumes it, or passes its handle to `resume_on`.
    template <class Request, class Scheduler = void>
    auto async_execute(Request&& request, raftkit::detail::any_duration timeout,
                       Scheduler* resume_on = nullptr) const {
        if constexpr (std::is_aggregate_v<Request>)
            raftkit::detail::check_awaited_temporary<Request>();
        using raftkit::detail::command_protocol::awaitable_call;
        return awaitable_call<Service, std::remove_cvref_t<Request>, Scheduler>(
            *loop_, group_, request, timeout, resume_on);
    }

    /// Returns an object that calls the group `id` of a host, over the same connections.
    group_client group(u64 id) const noexcept { return {*loop_, id}; }

protected:
    using loop_type = raftkit::detail::command_protocol::client_loop;
    group_client(loop_type& loop, u64 id) noexcept : loop_(&loop), group_(id) {}

private:
    loop_type* loop_;
    u64 group_;
};

/// Owns a thread and the connections to a cluster. Its own calls go to group 1, which is the group
/// of a node that open() started. The destructor completes the pending calls with `stopped` or
/// `outcome_unknown`, and waits up to 200 ms to release the client's sessions. It may run in a
/// callback, but must not overlap with another thread's call.
template <class Service>
class client : public group_client<Service> {
public:
    /// For internal use. Call connect() to create a client.
    explicit client(raftkit::detail::service_thread<typename client::loop_type> started) noexcept
        : group_client<Service>(*started, 1), thread_(std::move(started)) {}

    /// Returns how often a command was sent without a request id, because its group lacks
    /// exactly_once or has not enabled request ids yet. Such a command is not retried once its
    /// outcome is unknown. Thread-safe.
    u64 sent_without_request_id() const noexcept { return thread_->sent_without_id(); }

private:
    raftkit::detail::service_thread<typename client::loop_type> thread_;
};

/// Creates a client from the "host:port" of at least one command server of the cluster.
///
/// Thread-safe, and does not wait for a connection. Fails with `invalid_option` for a bad address
/// or option, and with `io` if the process has run out of threads or file descriptors.
template <class Service>
result<client<Service>> connect(const std::vector<std::string>& addresses,
                                const client_options& options = {}) {
    namespace internal = raftkit::detail;
    using internal::remote_errors, internal::command_protocol::client_loop;
    if (addresses.empty()) return error{errc::invalid_option, 0, remote_errors.no_addresses};
    for (const std::string& each : addresses) {
        if (!internal::may_be_address(each))
            return internal::about(
                {errc::invalid_option, 0, raftkit::detail::io_errors.bad_address}, each);
    }
    if (options.silence_timeout < seconds(1) || options.calls_max == 0)
        return error{errc::invalid_option, 0, remote_errors.client_limits};
    if (const error why = options.tls.validate()) return why;
    auto loop =
        std::make_unique<client_loop>(internal::service_id_of<Service>(), addresses, options);
    if (const error why = loop->open().why()) return why;
    auto started = internal::service_thread<client_loop>::start(std::move(loop));
    if (!started) return started.why();
    return client<Service>(*std::move(started));
}
/// Calls connect() with a list of addresses that commas or white space separate.
template <class Service, std::convertible_to<std::string_view> Text>
result<client<Service>> connect(const Text& list, const client_options& options = {}) {
    std::vector<std::string> addresses;
    for (std::string_view rest = list; !rest.empty();) {
        const std::string_view first = rest.substr(0, rest.find_first_of(", \t\r\n"));
        if (!first.empty()) addresses.emplace_back(first);
        rest.remove_prefix(std::min(first.size() + 1, rest.size()));
    }
    return connect<Service>(addresses, options);
}

}  // namespace remote
RAFTKIT_NAMESPACE_END
