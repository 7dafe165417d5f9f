#pragma once
// What open() returns. The handle owns node and loop and can be moved; its calls may come from any
// thread. Callbacks run on the loop's thread. There a call that waits would wait for itself, and is
// refused (`invalid_option`); nor may the handle be destroyed there.

#include <concepts>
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

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// What the handle knows of a host whose policies it does not name.
struct host_calls {
    void (*submit)(void* host, operation&, operation::kind) noexcept;
    node_status (*status)(void* host);
    const void* (*machine)(void* host) noexcept;
    const configuration* (*members)(void* host) noexcept;  // on the loop
    bool (*on_loop)(void* host) noexcept;
    void (*stop)(void* host) noexcept;
    void (*destroy)(void* host) noexcept;
    bool (*begin_with_ignored)(void* host) noexcept;
    result<void> (*reconfigure)(void* host, const node_options& next) noexcept;
};

// A command on its way, for a caller that does not wait. It does not point to the handle, which may
// be moved meanwhile.
class async_command : public proposal {
public:
    async_command(finish_fn end, void* host, const host_calls& calls, std::string_view text);
    // Requires: not submitted.
    async_command(async_command&& other) noexcept;

    void submit(duration patience) noexcept;
    // With whom a first start waits for, if that is why nobody leads.
    error explained(error why) const noexcept;

private:
    void* host_;
    const host_calls* calls_;
    std::string text_;
};

// In coroutine.hpp.
template <class Reply, class Scheduler>
class awaited_command;

// What a handle does for every machine.
class node_handle {
public:
    node_handle(void* host, const host_calls& calls) noexcept : host_(host), calls_(&calls) {}
    node_handle(node_handle&& other) noexcept
        : host_(lean_exchange(other.host_, nullptr)), calls_(other.calls_) {}
    node_handle& operator=(node_handle&& other) noexcept {
        lean_swap(host_, other.host_);
        lean_swap(calls_, other.calls_);
        return *this;
    }
    ~node_handle() {
        if (host_ != nullptr) calls_->destroy(host_);
    }

    // As execute(), with the reply as bytes.
    result<std::string> call(std::string_view command, duration patience);

    // Who leads, as far as this node knows; 0: nobody.
    node_id leader() const { return status().leader; }
    // Waits until this node serves and knows a leader.
    result<node_id> wait_for_leader(any_duration patience);

    // As this node knows them; from any node.
    result<configuration> members(duration patience);
    // The rest of them is done by the leader. `next`: what members() said, with some of it changed:
    // refused (`invalid_change`) if the members changed meanwhile, or if those of the new list that
    // answer are no majority, unless it is forced. docs/guides/membership.md.
    result<void> change_members(configuration next, duration patience, bool force = false);
    // `fresh` catches up as a learner, and takes the place of `gone`: docs/guides/membership.md.
    result<void> replace_member(node_id gone, node_id fresh, std::string_view address,
                                any_duration patience);
    result<void> raise_level(any_duration patience);       // docs/operations/upgrading.md
    result<void> transfer(node_id to, duration patience);  // {}: to the follower that knows most
    result<snapshot_id> snapshot(duration patience);       // of this node, durable when it returns
    // `next`: those of open_options::node, with some numbers changed. Refused if one of them can't
    // be changed or is out of its range: the error names it. In force at the next decision.
    result<void> reconfigure(const node_options& next) noexcept {
        return calls_->reconfigure(host_, next);
    }
    node_status status() const { return calls_->status(host_); }
    // open_options::begin_with was named, and the directory had a state: that one counts.
    bool begin_with_ignored() const noexcept { return calls_->begin_with_ignored(host_); }
    // Waits until the node has ended: close_timeout and an election timeout at most.
    void stop() noexcept { calls_->stop(host_); }

    result<std::string> call(std::string_view command, chrono_duration auto patience) {
        return call(command, duration::from(patience));
    }
    auto members(chrono_duration auto patience) { return members(duration::from(patience)); }
    result<void> change_members(configuration next, chrono_duration auto patience,
                                bool force = false) {
        return change_members(std::move(next), duration::from(patience), force);
    }
    result<void> transfer(node_id to, chrono_duration auto patience) {
        return transfer(to, duration::from(patience));
    }
    auto snapshot(chrono_duration auto patience) { return snapshot(duration::from(patience)); }

protected:
    result<std::string> call_keyed(const any_member::request_key& key, std::string_view command,
                                   duration patience);
    // `at_end` runs on the loop, after a read barrier.
    using waited_read = waited<any_member::read>;
    error wait_for_read(duration staleness_max, duration patience,
                        void (*at_end)(waited_read&, byte_span) noexcept, void* with);

    void* host_;
    const host_calls* calls_;

private:
    template <class Request>
    error wait_for(waited<Request>& asked, operation::kind what) noexcept;
    template <class Request, class Prepare>
    result<std::string> call_as(operation::kind what, std::string_view command, duration patience,
                                Prepare prepare);
    error wait_until_serving(instant deadline, node_id& leader) noexcept;
    template <class Once>
    static error try_until(instant deadline, Once once);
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
    auto execute(std::string_view command, detail::any_duration patience) {
        if constexpr (std::is_same_v<reply, std::string>) {
            return call(command, patience);
        } else {
            const result<std::string> bytes = call(command, patience);
            return detail::decode_reply<reply>(bytes.why(), bytes ? as_bytes(*bytes) : byte_span());
        }
    }
    // With exactly_once<Machine>, for a client that has a session of its own and asks again by
    // itself. latest_until() is the `until` of a request that begins now.
    auto execute_once(const any_member::request_key& key, std::string_view command,
                      detail::any_duration patience)
        requires detail::keyed_machine<Machine>
    {
        const result<std::string> bytes = call_keyed(key, command, patience);
        return detail::decode_reply<reply>(bytes.why(), bytes ? as_bytes(*bytes) : byte_span());
    }
    instant latest_until() const noexcept
        requires detail::keyed_machine<Machine>
    {
        return static_cast<const Machine*>(calls_->machine(host_))->latest_until();
    }
    // As execute(), without a wait: done(result<reply>) runs once, on the loop, or on this thread
    // if the node has stopped. Commands of one thread enter the log in the order of their calls.
    template <class Done>
    void execute(std::string_view command, detail::any_duration patience, Done done);
    // The same for co_await: see <raftkit/coroutine.hpp>.
    template <class Scheduler = void>
    auto async_execute(std::string_view command, detail::any_duration patience,
                       Scheduler* resume_on = nullptr) {
        using awaited = detail::awaited_command<reply, Scheduler>;
        static_assert(
            requires { sizeof(awaited); },
            "raftkit: async_execute() needs #include <raftkit/coroutine.hpp>");
        return awaited(host_, *calls_, command, patience, resume_on);
    }

    // done(error, std::string_view reply), on the loop: once, after `patience` at the latest. It
    // does not wait for an election.
    template <class Done>
        requires std::invocable<Done&, error, std::string_view>
    void call(std::string_view command, duration patience, Done done);
    // f(const Machine&) runs on the loop after a barrier: it sees every call that ended before, on
    // whichever member. Any member answers, if its leader speaks wire 2; else `not_leader`.
    template <class F>
    auto read(F&& f, duration patience) -> result<std::invoke_result_t<F, const Machine&>> {
        return read_recent(std::forward<F>(f), duration{}, patience);
    }
    // The same for every call that ended `staleness_max` before: mostly without a message.
    template <class F>
    auto read_recent(F&& f, detail::any_duration staleness_max, detail::any_duration patience)
        -> result<std::invoke_result_t<F, const Machine&>>;

    template <std::invocable<error, std::string_view> Done>
    void call(std::string_view command, detail::chrono_duration auto patience, Done done) {
        call(command, duration::from(patience), std::move(done));
    }
    template <class F>
    auto read(F&& f, detail::chrono_duration auto patience) {
        return read(std::forward<F>(f), duration::from(patience));
    }

private:
    // A command that calls done(error, byte_span reply) and deletes itself.
    template <class Done>
    detail::async_command& new_command(std::string_view text, Done done);
};

template <class Machine>
template <class Done>
detail::async_command& replicated<Machine>::new_command(std::string_view text, Done done) {
    struct request : detail::async_command {
        request(replicated& node, std::string_view bytes, Done&& at_end)
            : async_command(&request::end, node.host_, *node.calls_, bytes),
              done_(std::move(at_end)) {}
        static void end(operation& self, error how, byte_span bytes) noexcept {
            const std::unique_ptr<request> mine(static_cast<request*>(&self));
            mine->done_(mine->explained(how), bytes);
        }
        Done done_;
    };
    return *new request(*this, text, std::move(done));
}

template <class Machine>
template <class Done>
void replicated<Machine>::execute(std::string_view command, detail::any_duration patience,
                                  Done done) {
    static_assert(std::invocable<Done&, result<reply>>,
                  "raftkit: the callback of execute() must accept a result<R>, where R is the "
                  "reply type of the state machine's `apply`");
    detail::async_command& asked =
        new_command(command, [f = std::move(done)](error how, byte_span bytes) mutable {
            f(detail::decode_reply<reply>(how, bytes));
        });
    asked.waits_for_leader = true;
    asked.submit(patience);
}

template <class Machine>
template <class Done>
    requires std::invocable<Done&, error, std::string_view>
void replicated<Machine>::call(std::string_view command, duration patience, Done done) {
    new_command(command, [f = std::move(done)](error how, byte_span bytes) mutable {
        f(how, as_text(bytes));
    }).submit(patience);
}

template <class Machine>
template <class F>
auto replicated<Machine>::read_recent(F&& f, detail::any_duration staleness_max,
                                      detail::any_duration patience)
    -> result<std::invoke_result_t<F, const Machine&>> {
    using answer = std::invoke_result_t<F, const Machine&>;
    struct question {
        F& ask;
        const Machine* machine;
        std::optional<std::conditional_t<std::is_void_v<answer>, char, answer>> said;
    } with{f, static_cast<const Machine*>(calls_->machine(host_)), {}};
    const error why = wait_for_read(
        staleness_max, patience,
        [](waited_read& self, byte_span) noexcept {
            if (self.how) return;
            question& mine = *static_cast<question*>(self.with);
            if constexpr (std::is_void_v<answer>) {
                mine.ask(*mine.machine);
            } else {
                mine.said.emplace(mine.ask(*mine.machine));
            }
        },
        &with);
    if (why) return why;
    if constexpr (std::is_void_v<answer>) {
        return {};
    } else {
        return std::move(*with.said);
    }
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/replicated.hpp>
#endif
