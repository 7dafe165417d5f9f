#pragma once
// What open() returns. The handle owns node and loop and can be moved; its calls may come from any
// thread. Callbacks run on the loop's thread. There a call that waits would wait for itself, and is
// refused (`invalid_option`); nor may the handle be destroyed there.

#include <concepts>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/detail/requests/reply.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/port/completion_port.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Reply>
result<Reply> decode_reply(error failure, byte_span bytes) {
    if constexpr (std::is_void_v<Reply>) {
        // The command was executed, and there was no reply to lose.
        return failure.code == errc::reply_lost ? error{} : failure;
    } else if constexpr (std::is_same_v<Reply, std::string>) {
        if (failure) return failure;
        return std::string(as_text(bytes));
    } else {
        if (failure) return failure;
        // That of a request with a key may be of a leader whose program is another one.
        if (bytes.size() != sizeof(Reply))
            return error{errc::reply_lost, 0, "propose: a reply of another type"};
        unsigned char copy[sizeof(Reply)];
        std::memcpy(copy, bytes.data(), sizeof(Reply));
        return __builtin_bit_cast(Reply, copy);
    }
}

struct host_base;
// The functions of a host that depend on the type of its node. impl/host.hpp defines them.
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

// The part of a host (impl/host.hpp) that the handle uses. Its members do not change after open().
struct host_base {
    // Queues `request` for the event loop, which passes it to driver::begin(). Thread-safe.
    void submit(operation& request, operation::kind kind) noexcept;
    node_status status() noexcept { return calls->status(*this); }

    const host_calls* calls;
    mailbox* inbox = nullptr;
    const void* machine = nullptr;  // Points to an adapted_machine<Machine>.
    bool deduplicates = false;      // The state machine is wrapped in exactly_once.
    bool begin_with_ignored = false;
};

// A command on its way, for a caller that does not wait. It does not point to the handle, which may
// be moved meanwhile.
class async_command : public proposal {
public:
    async_command(finish_fn callback, host_base& host, std::string_view text);
    // Requires: not submitted.
    async_command(async_command&& other) noexcept;

    void submit(duration timeout) noexcept;
    // With whom a first start waits for, if that is why nobody leads.
    error explain(error why) const noexcept;

private:
    host_base* host_;
    std::string text_;
};

// In coroutine.hpp.
template <class Reply, class Scheduler>
class awaited_command;

// What a handle does for every machine.
class node_handle {
public:
    explicit node_handle(host_base& host) noexcept : host_(&host) {}
    node_handle(node_handle&& other) noexcept : host_(lean_exchange(other.host_, nullptr)) {}
    node_handle& operator=(node_handle&& other) noexcept {
        lean_swap(host_, other.host_);
        return *this;
    }
    ~node_handle() {
        if (host_ != nullptr) host_->calls->destroy(*host_);
    }

    // As execute(), with the reply as bytes.
    result<std::string> call(std::string_view command, duration timeout);

    // Who leads, as far as this node knows; 0: nobody.
    node_id leader() const { return status().leader; }
    // Waits until this node serves and knows a leader.
    result<node_id> wait_for_leader(any_duration timeout);

    // As this node knows them; from any node.
    result<configuration> members(duration timeout);
    // The rest of them is done by the leader. `next`: what members() said, with some of it changed:
    // refused (`invalid_change`) if the members changed meanwhile, or if those of the new list that
    // answer are no majority, unless it is forced. docs/guides/membership.md.
    result<void> change_members(configuration next, duration timeout, bool force = false);
    // `fresh` catches up as a learner, and takes the place of `gone`: docs/guides/membership.md.
    result<void> replace_member(node_id old_id, node_id new_id, std::string_view address,
                                any_duration timeout);
    result<void> raise_level(any_duration timeout);       // docs/operations/upgrading.md
    result<void> transfer(node_id to, duration timeout);  // {}: to the follower that knows most
    result<snapshot_id> snapshot(duration timeout);       // of this node, durable when it returns
    // `next`: those of open_options::node, with some numbers changed. Refused if one of them can't
    // be changed or is out of its range: the error names it. In force at the next decision.
    result<void> reconfigure(const node_options& next) noexcept {
        return host_->calls->reconfigure(*host_, next);
    }
    node_status status() const { return host_->status(); }
    // open_options::begin_with was named, and the directory had a state: that one counts.
    bool begin_with_ignored() const noexcept { return host_->begin_with_ignored; }
    // Waits until the node has ended: close_timeout and an election timeout at most.
    void stop() noexcept { host_->calls->stop(*host_); }

    result<std::string> call(std::string_view command, chrono_duration auto timeout) {
        return call(command, duration::from(timeout));
    }
    auto members(chrono_duration auto timeout) { return members(duration::from(timeout)); }
    result<void> change_members(configuration next, chrono_duration auto timeout,
                                bool force = false) {
        return change_members(std::move(next), duration::from(timeout), force);
    }
    result<void> transfer(node_id to, chrono_duration auto timeout) {
        return transfer(to, duration::from(timeout));
    }
    auto snapshot(chrono_duration auto timeout) { return snapshot(duration::from(timeout)); }

protected:
    result<std::string> call_with_key(const any_member::request_key& key, std::string_view command,
                                      duration timeout);
    // `at_end` runs on the loop, after a read barrier.
    using waited_read = waited<any_member::read>;
    error wait_for_read(duration staleness_max, duration timeout,
                        void (*at_end)(waited_read&, byte_span) noexcept, void* context);

    host_base* host_;

private:
    template <class Request>
    error submit_and_wait(waited<Request>& request, operation::kind kind) noexcept;
    // on_finish(byte_span reply) runs on the event loop, and may change the error `request.how`.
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

template <class Machine>
class replicated : public detail::node_handle {
public:
    using node_handle::call;
    using node_handle::node_handle;

    // What `apply` returns; std::string for all text, and for the replies of a state_machine.
    using reply = detail::reply_of<Machine>;

    // Replicates the command and waits until it is applied here; if need be, for an election.
    // A follower answers `not_leader`, with the leader's id in `detail`. Whether the command was
    // executed in spite of an error: outcome_of(why.code). With exactly_once<Machine> any member
    // takes it, and asks again until it is decided.
    auto execute(std::string_view command, detail::any_duration timeout) {
        return decode(call(command, timeout));
    }
    // With exactly_once<Machine>, for a client that has a session of its own and asks again by
    // itself. latest_until() is the `until` of a request that begins now.
    auto execute_once(const any_member::request_key& key, std::string_view command,
                      detail::any_duration timeout)
        requires detail::keyed_machine<Machine>
    {
        return decode(call_with_key(key, command, timeout));
    }
    instant latest_until() const noexcept
        requires detail::keyed_machine<Machine>
    {
        return user_machine().latest_until();
    }
    // As execute(), without a wait: done(result<reply>) runs once, on the loop, or on this thread
    // if the node has stopped. Commands of one thread enter the log in the order of their calls.
    template <class Done>
    void execute(std::string_view command, detail::any_duration timeout, Done done);
    // The same for co_await: see <raftkit/coroutine.hpp>.
    template <class Scheduler = void>
    auto async_execute(std::string_view command, detail::any_duration timeout,
                       Scheduler* resume_on = nullptr) {
        using awaited = detail::awaited_command<reply, Scheduler>;
        static_assert(
            requires { sizeof(awaited); },
            "raftkit: async_execute() needs #include <raftkit/coroutine.hpp>");
        return awaited(*host_, command, timeout, resume_on);
    }

    // done(error, std::string_view reply), on the loop: once, after `patience` at the latest. It
    // does not wait for an election.
    template <class Done>
        requires std::invocable<Done&, error, std::string_view>
    void call(std::string_view command, duration timeout, Done done);
    // f(const Machine&) runs on the loop after a barrier: it sees every call that ended before, on
    // whichever member. Any member answers, if its leader speaks wire 2; else `not_leader`.
    template <class F>
    auto read(F&& f, duration timeout) -> result<std::invoke_result_t<F, const Machine&>> {
        return read_recent(std::forward<F>(f), duration{}, timeout);
    }
    // The same for every call that ended `staleness_max` before: mostly without a message.
    template <class F>
    auto read_recent(F&& f, detail::any_duration staleness_max, detail::any_duration timeout)
        -> result<std::invoke_result_t<F, const Machine&>>;

    template <std::invocable<error, std::string_view> Done>
    void call(std::string_view command, detail::chrono_duration auto timeout, Done done) {
        call(command, duration::from(timeout), std::move(done));
    }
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
    // A command that calls done(error, byte_span reply) and deletes itself.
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
