#pragma once
// The handle that open() returns. A command takes this path:
//
//   replicated::execute ─▶ command_call ─▶ node_ref::submit ─▶ mailbox ─▶ request_router
//   result ◀────────────── running_call ◀─ operation::finish, after the command is applied
//
// node/detail/handle/node_handle.hpp has the functions that are the same for all state machines.

#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/io/clock.hpp>
#include <raftkit/node/detail/handle/initial_watch.hpp>
#include <raftkit/node/detail/handle/node_handle.hpp>
#include <raftkit/node/detail/requests/reply.hpp>
#include <raftkit/node/waited.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The handle of a node that open() started. It owns the node and its threads, and can be moved but
/// not copied.
///
/// All member functions are thread-safe, but moving or destroying the handle must not overlap with
/// another call. Callbacks run one at a time on the node's event loop, or on its apply thread with
/// `apply_off_loop`. A blocking function that a callback calls fails with `invalid_option`.
///
/// Commands, reads and membership calls have two more forms, which do not block and may be called
/// on the event loop. Both copy their arguments, and have the results of the blocking form.
///  - With a callback after the timeout, `done(result<T>)` is called exactly once. It runs on the
///    event loop, or on the calling thread if the node has stopped, and must not block or throw.
///  - With the prefix `async_`, the function returns an awaitable, and `co_await` submits the
///    request. Include <raftkit/coroutine.hpp>. The coroutine resumes on the event loop, unless the
///    result was available before it suspended. To resume it elsewhere, pass `resume_on`, which the
///    event loop then calls with the coroutine's handle.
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
        if constexpr (std::is_same_v<reply, std::string>) {
            return call(command, timeout);
        } else {
            return detail::run_blocking<detail::command_call<borrowed_text>>(*node_, timeout,
                                                                             command);
        }
    }
    /// Starts execute(), and passes its result to `done`. Commands that one thread submits enter
    /// the log in the order of the calls.
    template <class Done>
    void execute(std::string_view command, detail::any_duration timeout, Done done) {
        detail::run_with_callback<detail::command_call<borrowed_text>>(
            *node_, timeout, done, detail::copied_text{command});
    }
    /// Returns an awaitable that yields the result of execute().
    template <class Scheduler = void>
    auto async_execute(std::string_view command, detail::any_duration timeout,
                       Scheduler* resume_on = nullptr) {
        return detail::make_awaitable<detail::command_call<borrowed_text>>(
            *node_, timeout, resume_on, std::string(command));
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
        return detail::run_blocking<detail::keyed_command_call<borrowed_text>>(
            *node_, timeout, detail::owned_request_key(key), command);
    }
    /// Starts execute_once(), and passes its result to `done`.
    template <class Done>
    void execute_once(const any_member::request_key& key, std::string_view command,
                      detail::any_duration timeout, Done done)
        requires detail::keyed_machine<Machine>
    {
        detail::run_with_callback<detail::keyed_command_call<borrowed_text>>(
            *node_, timeout, done, detail::owned_request_key(key), detail::copied_text{command});
    }
    /// Returns an awaitable that yields the result of execute_once().
    template <class Scheduler = void>
    auto async_execute_once(const any_member::request_key& key, std::string_view command,
                            detail::any_duration timeout, Scheduler* resume_on = nullptr)
        requires detail::keyed_machine<Machine>
    {
        return detail::make_awaitable<detail::keyed_command_call<borrowed_text>>(
            *node_, timeout, resume_on, detail::owned_request_key(key), std::string(command));
    }

    /// Replicates a typed command (typed_commands.hpp) as execute() does for bytes, and returns the
    /// result of that command's `apply`. Also fails with `incompatible` if the command needs a
    /// command version that the cluster has not agreed on.
    template <class Command>
        requires detail::typed_command_of<Machine, Command>
    auto execute(const Command& command, detail::any_duration timeout) {
        return detail::run_blocking<detail::command_call<codec<Command>>>(*node_, timeout, command);
    }
    /// Starts execute() for a typed command, and passes its result to `done`.
    template <class Command, class Done>
        requires detail::typed_command_of<Machine, Command>
    void execute(const Command& command, detail::any_duration timeout, Done done) {
        detail::run_with_callback<detail::command_call<codec<Command>>>(*node_, timeout, done,
                                                                        command);
    }
    /// Returns an awaitable that yields the result of execute() for a typed command.
    template <class Command, class Scheduler = void>
        requires detail::typed_command_of<Machine, Command>
    auto async_execute(Command&& command, detail::any_duration timeout,
                       Scheduler* resume_on = nullptr) {
        if constexpr (std::is_aggregate_v<Command>) detail::check_awaited_temporary<Command>();
        return detail::make_awaitable<detail::command_call<codec<Command>>>(
            *node_, timeout, resume_on, std::forward<Command>(command));
    }
    /// Executes a typed command at most once, as execute_once() does for bytes.
    template <class Command>
        requires detail::typed_command_of<Machine, Command>
    auto execute_once(const any_member::request_key& key, const Command& command,
                      detail::any_duration timeout)
        requires detail::keyed_machine<Machine>
    {
        return detail::run_blocking<detail::keyed_command_call<codec<Command>>>(
            *node_, timeout, detail::owned_request_key(key), command);
    }
    /// Starts execute_once() for a typed command, and passes its result to `done`.
    template <class Command, class Done>
        requires detail::typed_command_of<Machine, Command>
    void execute_once(const any_member::request_key& key, const Command& command,
                      detail::any_duration timeout, Done done)
        requires detail::keyed_machine<Machine>
    {
        detail::run_with_callback<detail::keyed_command_call<codec<Command>>>(
            *node_, timeout, done, detail::owned_request_key(key), command);
    }
    /// Returns an awaitable that yields the result of execute_once() for a typed command.
    template <class Command, class Scheduler = void>
        requires detail::typed_command_of<Machine, Command>
    auto async_execute_once(const any_member::request_key& key, Command&& command,
                            detail::any_duration timeout, Scheduler* resume_on = nullptr)
        requires detail::keyed_machine<Machine>
    {
        if constexpr (std::is_aggregate_v<Command>) detail::check_awaited_temporary<Command>();
        return detail::make_awaitable<detail::keyed_command_call<codec<Command>>>(
            *node_, timeout, resume_on, detail::owned_request_key(key),
            std::forward<Command>(command));
    }

    /// Returns the expiry time to store in request_key::until for a new request. Thread-safe.
    /// Exists only for exactly_once<Machine>.
    ///
    /// A node that has restarted, is joining, or has been out of contact for half of bounds::window
    /// could return a time that has passed. Except on the event loop, the call waits up to 5
    /// seconds for such a node to catch up, once per outage. It does not wait for an ordinary
    /// election.
    instant latest_until() const noexcept
        requires detail::keyed_machine<Machine>
    {
        if constexpr (requires { Machine::request_window; })
            node_->wait_until_current(Machine::request_window / 2);
        return user_machine().latest_until();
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
    /// Calls the non-blocking call() with a std::chrono timeout.
    template <std::invocable<error, std::string_view> Done>
    void call(std::string_view command, detail::chrono_duration auto timeout, Done done) {
        call(command, duration::from(timeout), std::move(done));
    }

    /// Performs a linearizable read: calls `f(const Machine&)` on the event loop, and returns its
    /// result. `f` sees every command that completed before this call, on any member. `f` must not
    /// block or throw, and its result must not point into the state machine.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Works on
    /// any member except a witness. Fails with `not_leader` if no leader was found in time or the
    /// leader does not support protocol version 2, and with `timed_out` if the leader could not
    /// reach a quorum or this node is lagging.
    template <class F>
    auto read(F&& f, duration timeout) {
        detail::diagnose_read<F, Machine>();
        return detail::run_blocking<read_call<F&>>(*node_, timeout, f, &user_machine(), anywhere,
                                                   duration{});
    }
    /// Performs a linearizable read: calls read() with a std::chrono timeout.
    template <class F>
    auto read(F&& f, detail::chrono_duration auto timeout) {
        return read(f, duration::from(timeout));
    }
    /// Starts read(), and passes its result to `done`.
    template <class F, class Done>
    void read(F f, detail::any_duration timeout, Done done) {
        detail::diagnose_read<F, Machine>();
        detail::run_with_callback<read_call<F>>(*node_, timeout, done, std::move(f),
                                                &user_machine(), anywhere, duration{});
    }
    /// Returns an awaitable that yields the result of read().
    template <class F, class Scheduler = void>
    auto async_read(F&& f, detail::any_duration timeout, Scheduler* resume_on = nullptr) {
        detail::diagnose_read<F, Machine>();
        detail::check_awaited_temporary<F>();
        return detail::make_awaitable<read_call<std::decay_t<F>>>(
            *node_, timeout, resume_on, std::forward<F>(f), &user_machine(), anywhere, duration{});
    }

    /// Reads as read() does, but `f` is only guaranteed to see the commands that completed at least
    /// `staleness_max` before this call. Such a read usually does not have to contact the leader.
    template <class F>
    auto read_recent(F&& f, detail::any_duration staleness_max, detail::any_duration timeout) {
        detail::diagnose_read<F, Machine>();
        return detail::run_blocking<read_call<F&>>(*node_, timeout, f, &user_machine(), anywhere,
                                                   staleness_max);
    }
    /// Starts read_recent(), and passes its result to `done`.
    template <class F, class Done>
    void read_recent(F f, detail::any_duration staleness_max, detail::any_duration timeout,
                     Done done) {
        detail::diagnose_read<F, Machine>();
        detail::run_with_callback<read_call<F>>(*node_, timeout, done, std::move(f),
                                                &user_machine(), anywhere, staleness_max);
    }
    /// Returns an awaitable that yields the result of read_recent().
    template <class F, class Scheduler = void>
    auto async_read_recent(F&& f, detail::any_duration staleness_max, detail::any_duration timeout,
                           Scheduler* resume_on = nullptr) {
        detail::diagnose_read<F, Machine>();
        detail::check_awaited_temporary<F>();
        return detail::make_awaitable<read_call<std::decay_t<F>>>(
            *node_, timeout, resume_on, std::forward<F>(f), &user_machine(), anywhere,
            staleness_max);
    }

    /// Reads as read() does, but contacts no other node, and so works without a leader or a quorum.
    /// `f` sees the commands that this node has applied, which may be arbitrarily stale. The call
    /// waits only for the node to recover its state, and fails with `not_started` if it does not.
    template <class F>
    auto read_local(F&& f, detail::any_duration timeout) {
        detail::diagnose_read<F, Machine>();
        return detail::run_blocking<read_call<F&>>(*node_, timeout, f, &user_machine(), local,
                                                   duration{});
    }
    /// Starts read_local(), and passes its result to `done`.
    template <class F, class Done>
    void read_local(F f, detail::any_duration timeout, Done done) {
        detail::diagnose_read<F, Machine>();
        detail::run_with_callback<read_call<F>>(*node_, timeout, done, std::move(f),
                                                &user_machine(), local, duration{});
    }
    /// Returns an awaitable that yields the result of read_local().
    template <class F, class Scheduler = void>
    auto async_read_local(F&& f, detail::any_duration timeout, Scheduler* resume_on = nullptr) {
        detail::diagnose_read<F, Machine>();
        detail::check_awaited_temporary<F>();
        return detail::make_awaitable<read_call<std::decay_t<F>>>(
            *node_, timeout, resume_on, std::forward<F>(f), &user_machine(), local, duration{});
    }

    /// Calls `callback(const watch::event<Machine>&)` after each command and each timer that this
    /// node applies from now on. The first event has the cause `skipped` and shows the current
    /// state, unless nothing has been applied yet. Requires <raftkit/watch.hpp>.
    ///
    /// Thread-safe, and does not block. The callback runs on the event loop until the returned
    /// watch::subscription is destroyed. It must not block or throw. A batch state machine keeps
    /// its batches if the callback takes a watch::batched_event instead.
    template <class Callback>
    [[nodiscard]] auto watch(Callback callback) {
        return detail::subscriber<Machine, Callback>::watch_entries(*node_, std::move(callback));
    }
    /// Calls `callback(watch::leadership)` whenever this node gains or loses leadership, starting
    /// with a gain, which is reported at once if the node already leads. Requires
    /// <raftkit/watch.hpp>.
    ///
    /// Thread-safe, and does not block. The callback runs on the event loop until the returned
    /// watch::subscription is destroyed. It may submit commands, but must not block or throw.
    template <class Callback>
    [[nodiscard]] auto on_leadership(Callback callback) {
        return detail::subscriber<Machine, Callback>::watch_leadership(*node_, std::move(callback));
    }

    // The following functions require <raftkit/admin.hpp>. They are thread-safe. Their blocking
    // forms fail with `invalid_option` on the event loop.

    /// Saves a snapshot as snapshot() does, and returns its reader as a result<pinned_snapshot>.
    /// Also fails with `not_found` if the node has applied nothing or its store keeps no snapshots.
    /// Requires <raftkit/admin.hpp>.
    auto open_snapshot(auto timeout) { return admin_functions::open_snapshot(*node_, timeout); }
    /// Starts open_snapshot(), and passes its result to `done`.
    template <class Done>
    void open_snapshot(detail::any_duration timeout, Done done) {
        admin_functions::open_snapshot(*node_, timeout, done);
    }
    /// Returns an awaitable that yields the result of open_snapshot().
    template <class Scheduler = void>
    auto async_open_snapshot(detail::any_duration timeout, Scheduler* resume_on = nullptr) {
        return admin_functions::async_open_snapshot(*node_, timeout, resume_on);
    }
    /// Calls open_snapshot(), and then copies the snapshot into the new or empty `directory`, on
    /// the calling thread. Returns the path of the durable copy, for `begin_with` or open_backup().
    /// The copy is neither compressed nor encrypted. Requires <raftkit/admin.hpp>.
    result<std::string> export_snapshot(const std::string& directory, auto timeout) {
        return admin_functions::export_snapshot(*node_, directory, timeout);
    }
    /// Replaces the state of the whole cluster with the snapshot that `reader` reads, and waits
    /// until this node has the new state. Requires <raftkit/admin.hpp>.
    ///
    /// Fails with `not_leader` on a follower. After `outcome_unknown`, the replacement may still
    /// take effect. After any other error, no member will apply it.
    template <class Reader>
    result<void> replace_state(Reader reader, detail::any_duration timeout) {
        return admin_functions::replace_state(*node_, reader, timeout);
    }
    /// Starts replace_state(), and passes its result to `done`.
    template <class Reader, class Done>
    void replace_state(Reader reader, detail::any_duration timeout, Done done) {
        admin_functions::replace_state(*node_, reader, timeout, done);
    }
    /// Returns an awaitable that yields the result of replace_state().
    template <class Reader, class Scheduler = void>
    auto async_replace_state(Reader reader, detail::any_duration timeout,
                             Scheduler* resume_on = nullptr) {
        return admin_functions::async_replace_state(*node_, reader, timeout, resume_on);
    }
    /// Calls `edit(Policy&)` on the event loop to change this node's policy of type `Policy`. The
    /// change is neither replicated nor stored. Requires <raftkit/admin.hpp>.
    ///
    /// Fails with `invalid_option`, and changes nothing, if the node has no such policy or the new
    /// settings are invalid.
    template <class Policy, class Edit>
    result<void> update_policy(Edit edit, detail::any_duration timeout) {
        return admin_functions::template update_policy<Policy>(*node_, edit, timeout);
    }
    /// Starts update_policy(), and passes its result to `done`.
    template <class Policy, class Edit, class Done>
    void update_policy(Edit edit, detail::any_duration timeout, Done done) {
        admin_functions::template update_policy<Policy>(*node_, edit, timeout, done);
    }
    /// Returns an awaitable that yields the result of update_policy().
    template <class Policy, class Edit, class Scheduler = void>
    auto async_update_policy(Edit&& edit, detail::any_duration timeout,
                             Scheduler* resume_on = nullptr) {
        detail::check_awaited_temporary<Edit>();
        return admin_functions::template async_update_policy<Policy>(
            *node_, std::forward<Edit>(edit), timeout, resume_on);
    }

private:
    using admin_functions = detail::administration<Machine>;
    using borrowed_text = detail::text_codec<reply>;
    template <class Command>
    using codec = detail::command_codec<Machine, std::remove_cvref_t<Command>>;
    template <class F>
    using read_call = detail::read_call<F, Machine>;
    static constexpr operation::kind anywhere = operation::kind::read_anywhere;
    static constexpr operation::kind local = operation::kind::read_stale;

    const Machine& user_machine() const noexcept {
        const auto& adapted = *static_cast<const detail::adapted_machine<Machine>*>(node_->machine);
        return detail::unwrap_machine<Machine>(adapted);
    }
};

template <class Machine>
template <class Done>
    requires std::invocable<Done&, error, std::string_view>
void replicated<Machine>::call(std::string_view command, duration timeout, Done done) {
    struct undecoded : borrowed_text {
        using borrowed_text::borrowed_text;
        static auto decode(error why, byte_span bytes) { return std::pair(why, as_text(bytes)); }
    };
    auto unpack = [f = std::move(done)](std::pair<error, std::string_view> outcome) mutable {
        f(outcome.first, outcome.second);
    };
    detail::run_with_callback<detail::command_call<undecoded>>(*node_, timeout, unpack,
                                                               detail::copied_text{command}, false);
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/replicated.hpp>
#endif
