#pragma once
// The handle that open() returns. A command takes this path:
//
//   replicated::execute ─▶ node_handle::call ─▶ host_base::submit ─▶ mailbox ─▶ request_router
//   decode_reply ◀──────── waited::wait ◀────── operation::finish, after the command is applied
//
// The functions that are not templates are defined in node/impl/replicated.hpp.

#include <concepts>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/detail/requests/reply.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/port/completion_port.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Converts the outcome of a command to the return type of the state machine's `apply`. This
// reverses the encoding that simple_adapter performs.
template <class Reply>
result<Reply> decode_reply(error failure, byte_span bytes) {
    if constexpr (std::is_void_v<Reply>) {
        // `reply_lost` means that the command was executed, and a void reply has nothing to lose.
        return failure.code == errc::reply_lost ? error{} : failure;
    } else if constexpr (std::is_same_v<Reply, std::string>) {
        if (failure) return failure;
        return std::string(as_text(bytes));
    } else {
        if (failure) return failure;
        // The reply to a forwarded request may come from a leader that runs another version of the
        // application, whose reply type has another size.
        if (bytes.size() != sizeof(Reply))
            return error{errc::reply_lost, 0, request_errors.reply_type_differs};
        unsigned char copy[sizeof(Reply)];
        std::memcpy(copy, bytes.data(), sizeof(Reply));
        return __builtin_bit_cast(Reply, copy);
    }
}

struct host_base;
// The functions that depend on the concrete node type. They operate on the `host`, the object that
// owns a node and its event loop. impl/host.hpp defines them.
struct host_calls {
    void (*stop)(host_base&) noexcept;
    void (*destroy)(host_base&) noexcept;
    // If the event loop has exited, fails the requests that are still in the mailbox.
    void (*reject_if_stopped)(host_base&) noexcept;
    node_status (*status)(host_base&) noexcept;
    const configuration* (*members)(host_base&) noexcept;  // Call this only on the event loop.
    bool (*on_loop)(host_base&) noexcept;
    result<void> (*reconfigure)(host_base&, const node_options& next) noexcept;
};

// The type-independent base of `host` (impl/host.hpp), the object that owns a node and its event
// loop. replicated<Machine> points to it. Its members do not change after open().
struct host_base {
    // Queues `request` for the event loop, which passes it to the request_router. Thread-safe.
    void submit(operation& request, operation::kind kind) noexcept;
    node_status status() noexcept { return calls->status(*this); }

    const host_calls* calls;
    mailbox* inbox = nullptr;
    const void* machine = nullptr;  // Points to an adapted_machine<Machine>.
    bool deduplicates = false;      // The state machine is wrapped in exactly_once.
    bool begin_with_ignored = false;
};

// A command whose caller does not block. It owns a copy of the command's bytes. It points to the
// host_base, which owns the node, rather than to the replicated<Machine> handle, because the handle
// may be moved while the command is in progress.
class async_command : public proposal {
public:
    async_command(finish_fn callback, host_base& host, std::string_view text);
    // Requires: `other` has not been submitted.
    async_command(async_command&& other) noexcept;

    void submit(duration timeout) noexcept;
    // Returns `why`. If there is no leader because this node is still waiting in its first start,
    // the returned error also says what the node is waiting for.
    error explain(error why) const noexcept;

private:
    host_base* host_;
    std::string text_;
};

// The awaitable that async_execute() returns. It is defined in coroutine.hpp.
template <class Reply, class Scheduler>
class awaited_command;

// The members of replicated<Machine> that do not depend on the type of the state machine.
class node_handle {
public:
    explicit node_handle(host_base& host) noexcept : host_(&host) {}
    node_handle(node_handle&& other) noexcept : host_(lean_exchange(other.host_, nullptr)) {}
    node_handle& operator=(node_handle&& other) noexcept {
        lean_swap(host_, other.host_);
        return *this;
    }
    /// Calls stop() and destroys the node. Must not be called on the event loop.
    ~node_handle() {
        if (host_ != nullptr) host_->calls->destroy(*host_);
    }

    /// Replicates `command` as execute() does, but returns the reply as raw bytes.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop.
    result<std::string> call(std::string_view command, duration timeout);

    /// Returns the id of the leader that this node knows, or 0 if it knows none. Thread-safe.
    node_id leader() const { return status().leader; }
    /// Waits until this node has recovered its state and knows a leader, and returns the leader's
    /// id.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` if no leader was found in time, or with `not_started` if a leader is known
    /// but this node is still recovering.
    result<node_id> wait_for_leader(any_duration timeout);

    /// Returns the newest configuration in this node's log, which might not be committed yet. Works
    /// on any node.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop.
    result<configuration> members(duration timeout);
    /// Changes the membership by joint consensus, and waits until this node has applied the final
    /// configuration. `next` is an edited copy of the configuration that members() returned.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, and with `invalid_change` if the membership has changed
    /// since `next` was read, or if the reachable voters are not a quorum of `next`. `force` skips
    /// the quorum check. After `outcome_unknown`, the change may still take effect. See
    /// docs/guides/membership.md.
    result<void> change_members(configuration next, duration timeout, bool force = false);
    /// Adds `new_id` at `address` as a learner, waits until it has caught up, and then gives it the
    /// role of `old_id`, which is removed. Repeating an interrupted call resumes the replacement.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, with `invalid_change` if the replacement is impossible, and
    /// with `outcome_unknown` if it was interrupted after it had changed the configuration. See
    /// docs/guides/membership.md.
    result<void> replace_member(node_id old_id, node_id new_id, std::string_view address,
                                any_duration timeout);
    /// Raises the cluster's feature level (the library's version) and command version (the
    /// application's version) to the highest values that all members support. The change is
    /// irreversible.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, with `busy` if a member is not connected, and with
    /// `invalid_change` if a member runs an older version. See docs/operations/upgrading.md.
    result<void> raise_level(any_duration timeout);
    /// Transfers leadership to the voter `to`, and waits until this node has stepped down. If `to`
    /// is `{}`, the leader chooses the reachable voter with the most up-to-date log.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, with `not_member` if there is no such voter, and with
    /// `timed_out` if the transfer does not finish in time.
    result<void> transfer(node_id to, duration timeout);
    /// Saves a snapshot of this node's state, waits until it is durable, and returns its id.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `busy` while the node installs a snapshot, with `timed_out`, or with the error that
    /// prevented the snapshot from being written.
    result<snapshot_id> snapshot(duration timeout);
    /// Replaces all options of this node from its next event-loop iteration on. `next` is an edited
    /// copy of open_options::node. The change is neither replicated nor stored.
    ///
    /// Thread-safe, and does not block. Fails with `invalid_option`, which names the option, if an
    /// option is out of range or cannot be changed.
    result<void> reconfigure(const node_options& next) noexcept {
        return host_->calls->reconfigure(*host_, next);
    }
    /// Returns a copy of this node's status. Thread-safe.
    node_status status() const { return host_->status(); }
    /// Returns whether open() ignored open_options::begin_with because the data directory already
    /// held a state. Thread-safe.
    bool begin_with_ignored() const noexcept { return host_->begin_with_ignored; }
    /// Stops the node. A leader first tries to transfer leadership, and the node saves a final
    /// snapshot if its snapshot trigger policy asks for one. Both steps together take at most
    /// `close_timeout` + `election_timeout_min`. Pending commands then fail with `outcome_unknown`,
    /// and other pending requests with `stopped`.
    ///
    /// Thread-safe and idempotent. Waits until the node has stopped, except on the event loop.
    void stop() noexcept { host_->calls->stop(*host_); }

    /// Replicates `command` as execute() does, but returns the reply as raw bytes.
    result<std::string> call(std::string_view command, chrono_duration auto timeout) {
        return call(command, duration::from(timeout));
    }
    /// Calls members() with a std::chrono timeout.
    auto members(chrono_duration auto timeout) { return members(duration::from(timeout)); }
    /// Calls change_members() with a std::chrono timeout.
    result<void> change_members(configuration next, chrono_duration auto timeout,
                                bool force = false) {
        return change_members(std::move(next), duration::from(timeout), force);
    }
    /// Calls transfer() with a std::chrono timeout.
    result<void> transfer(node_id to, chrono_duration auto timeout) {
        return transfer(to, duration::from(timeout));
    }
    /// Calls snapshot() with a std::chrono timeout.
    auto snapshot(chrono_duration auto timeout) { return snapshot(duration::from(timeout)); }

protected:
    result<std::string> call_with_key(const any_member::request_key& key, std::string_view command,
                                      duration timeout);
    using waited_read = waited<any_member::read>;
    // Waits until the state machine is recent enough to be read. `at_end` runs on the event loop
    // after each attempt, and can retrieve `context` from the field `waited_read::with`.
    error wait_for_read(duration staleness_max, duration timeout,
                        void (*at_end)(waited_read&, byte_span) noexcept, void* context);

    host_base* host_;

private:
    template <class Request>
    error submit_and_wait(waited<Request>& request, operation::kind kind) noexcept;
    // Submits `request` and blocks until it completes. `on_finish(byte_span reply)` runs on the
    // event loop at completion, and may overwrite the request's error, `request.how`.
    template <class Request, class Callback>
    error submit_and_wait(waited<Request>& request, operation::kind kind,
                          Callback on_finish) noexcept;
    template <class Request, class Prepare>
    result<std::string> call_as(operation::kind kind, std::string_view command, duration timeout,
                                Prepare prepare);
    error wait_until_serving(instant deadline, node_id& leader) noexcept;
    template <class Attempt>
    static error retry_until(instant deadline, Attempt attempt);
};

}  // namespace detail

/// The handle of a node that open() started. It owns the node and its threads, and can be moved but
/// not copied.
///
/// All member functions are thread-safe, but moving or destroying the handle must not overlap with
/// another call. Callbacks run on the node's event loop. A callback must not destroy the handle,
/// and a blocking function that it calls fails with `invalid_option`.
///
/// Every function that takes a timeout can also fail with `stopped`, `not_started` or `busy`. See
/// docs/reference/open.md.
template <class Machine>
class replicated : public detail::node_handle {
public:
    using node_handle::call;
    using node_handle::node_handle;

    /// The return type of the state machine's `apply`. It is std::string if `apply` returns any
    /// kind of text, or if `Machine` implements the full state_machine concept.
    using reply = detail::reply_of<Machine>;

    /// Replicates `command`, waits until this node has applied it, and returns the result of
    /// `apply` as a result<reply>. If no leader is known, the call first waits for an election.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. A
    /// follower fails with `not_leader`, and puts the leader's id into `detail`. With
    /// exactly_once<Machine>, any member instead forwards the command to the leader, and retries
    /// until `timeout` expires.
    ///
    /// Fails with `outcome_unknown` if `timeout` expired after the command had entered the log. For
    /// any error, outcome_of(code) tells whether the command was executed.
    auto execute(std::string_view command, detail::any_duration timeout) {
        return decode(call(command, timeout));
    }
    /// Executes `command` at most once under the request id `key`, which the client supplies. A
    /// client can repeat the call with the same id on any member, and receives the stored reply.
    /// Exists only for exactly_once<Machine>.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails as
    /// execute() does, or with `invalid_option` if `key` is malformed. An error describes only this
    /// call, so an earlier call with the same id may still have executed the command.
    auto execute_once(const any_member::request_key& key, std::string_view command,
                      detail::any_duration timeout)
        requires detail::keyed_machine<Machine>
    {
        return decode(call_with_key(key, command, timeout));
    }
    /// Returns the expiry time to store in request_key::until for a new request. Thread-safe.
    /// Exists only for exactly_once<Machine>.
    instant latest_until() const noexcept
        requires detail::keyed_machine<Machine>
    {
        return user_machine().latest_until();
    }
    /// Copies and submits `command`, and returns without waiting. Commands that one thread submits
    /// enter the log in the order of the calls.
    ///
    /// May be called on any thread, including the event loop. `done(result<reply>)` is called
    /// exactly once, with the result that the blocking execute() would return. It runs on the event
    /// loop, or on the calling thread if the node has stopped, and must not block or throw.
    template <class Done>
    void execute(std::string_view command, detail::any_duration timeout, Done done);
    /// Returns an awaitable that yields the result of execute(). Requires <raftkit/coroutine.hpp>.
    /// This call copies `command`, and `co_await` submits it.
    ///
    /// Thread-safe. The coroutine resumes on the event loop, unless the result was available before
    /// it suspended. To resume it elsewhere, pass `resume_on`, which the event loop then calls with
    /// the coroutine's handle.
    template <class Scheduler = void>
    auto async_execute(std::string_view command, detail::any_duration timeout,
                       Scheduler* resume_on = nullptr) {
        using awaited = detail::awaited_command<reply, Scheduler>;
        static_assert(
            requires { sizeof(awaited); },
            "raftkit: async_execute() needs #include <raftkit/coroutine.hpp>");
        return awaited(*host_, command, timeout, resume_on);
    }

    /// Copies and submits `command`, and returns without waiting. Unlike execute(), this function
    /// does not wait for an election.
    ///
    /// May be called on any thread. `done(error, std::string_view reply)` is called exactly once,
    /// at the latest when `timeout` expires. It runs on the event loop, or on the calling thread if
    /// the node has stopped. `reply` is valid only during that call.
    template <class Done>
        requires std::invocable<Done&, error, std::string_view>
    void call(std::string_view command, duration timeout, Done done);
    /// Performs a linearizable read: calls `f(const Machine&)` on the event loop, and returns its
    /// result. `f` sees every command that completed before this call, on any member. `f` must not
    /// block or throw, and its result must not point into the state machine.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Works on
    /// any member except a witness. Fails with `not_leader` if no leader was found in time or the
    /// leader does not support protocol version 2, and with `timed_out` if the leader could not
    /// reach a quorum or this node is lagging.
    template <class F>
    auto read(F&& f, duration timeout) -> result<std::invoke_result_t<F, const Machine&>> {
        return read_recent(std::forward<F>(f), duration{}, timeout);
    }
    /// Reads as read() does, but `f` is only guaranteed to see the commands that completed at least
    /// `staleness_max` before this call. Such a read usually does not have to contact the leader.
    template <class F>
    auto read_recent(F&& f, detail::any_duration staleness_max, detail::any_duration timeout)
        -> result<std::invoke_result_t<F, const Machine&>>;

    /// Calls the non-blocking call() with a std::chrono timeout.
    template <std::invocable<error, std::string_view> Done>
    void call(std::string_view command, detail::chrono_duration auto timeout, Done done) {
        call(command, duration::from(timeout), std::move(done));
    }
    /// Performs a linearizable read: calls read() with a std::chrono timeout.
    template <class F>
    auto read(F&& f, detail::chrono_duration auto timeout) {
        return read(std::forward<F>(f), duration::from(timeout));
    }

private:
    static auto decode(result<std::string> bytes) {
        if constexpr (std::is_same_v<reply, std::string>) {
            return bytes;
        } else {
            return detail::decode_reply<reply>(bytes.why(), bytes ? as_bytes(*bytes) : byte_span());
        }
    }
    const Machine& user_machine() const noexcept {
        const auto& adapted = *static_cast<const detail::adapted_machine<Machine>*>(host_->machine);
        if constexpr (state_machine<Machine>) {
            return adapted;
        } else {
            return adapted.machine();
        }
    }
    // Allocates a command that, when it completes, calls done(error, byte_span reply) and deletes
    // itself.
    template <class Done>
    detail::async_command& new_command(std::string_view text, Done done);
};

template <class Machine>
template <class Done>
detail::async_command& replicated<Machine>::new_command(std::string_view text, Done done) {
    struct callback_command : detail::async_command {
        callback_command(replicated& node, std::string_view bytes, Done&& at_end)
            : async_command(&callback_command::complete, *node.host_, bytes),
              done_(std::move(at_end)) {}
        static void complete(operation& self, error failure, byte_span bytes) noexcept {
            const std::unique_ptr<callback_command> owner(static_cast<callback_command*>(&self));
            owner->done_(owner->explain(failure), bytes);
        }
        Done done_;
    };
    return *new callback_command(*this, text, std::move(done));
}

template <class Machine>
template <class Done>
void replicated<Machine>::execute(std::string_view command, detail::any_duration timeout,
                                  Done done) {
    static_assert(std::invocable<Done&, result<reply>>,
                  "raftkit: the callback of execute() must accept a result<R>, where R is the "
                  "reply type of the state machine's `apply`");
    detail::async_command& request =
        new_command(command, [f = std::move(done)](error failure, byte_span bytes) mutable {
            f(detail::decode_reply<reply>(failure, bytes));
        });
    request.waits_for_leader = true;
    request.submit(timeout);
}

template <class Machine>
template <class Done>
    requires std::invocable<Done&, error, std::string_view>
void replicated<Machine>::call(std::string_view command, duration timeout, Done done) {
    new_command(command, [f = std::move(done)](error failure, byte_span bytes) mutable {
        f(failure, as_text(bytes));
    }).submit(timeout);
}

template <class Machine>
template <class F>
auto replicated<Machine>::read_recent(F&& f, detail::any_duration staleness_max,
                                      detail::any_duration timeout)
    -> result<std::invoke_result_t<F, const Machine&>> {
    using value_type = std::invoke_result_t<F, const Machine&>;
    struct read_context {
        F& function;
        const Machine* machine;
        std::optional<std::conditional_t<std::is_void_v<value_type>, char, value_type>> value;
    } context{f, &user_machine(), {}};
    const error why = wait_for_read(
        staleness_max, timeout,
        [](waited_read& self, byte_span) noexcept {
            if (self.how) return;
            read_context& query = *static_cast<read_context*>(self.with);
            if constexpr (std::is_void_v<value_type>) {
                query.function(*query.machine);
            } else {
                query.value.emplace(query.function(*query.machine));
            }
        },
        &context);
    if (why) return why;
    if constexpr (std::is_void_v<value_type>) {
        return {};
    } else {
        return std::move(*context.value);
    }
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/replicated.hpp>
#endif
