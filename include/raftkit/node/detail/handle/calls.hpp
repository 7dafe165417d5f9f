#pragma once
// The calls of the handle that open() returns. Each one builds an operation from its arguments, and
// a result from the operation's outcome. call_forms.hpp runs them. The functions that are not
// templates are defined in node/impl/replicated.hpp.

#include <cstring>
#include <string>
#include <string_view>

#include <raftkit/node/detail/driver/listener_list.hpp>
#include <raftkit/node/detail/handle/call_forms.hpp>
#include <raftkit/node/detail/membership/request.hpp>
#include <raftkit/port/detail/machine_call.hpp>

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

// Has the interface of command_codec, for a command that is already text. It borrows that text.
template <class Reply>
class text_codec {
public:
    explicit text_codec(std::string_view command) : text_(command) {}
    std::string_view text() const noexcept { return text_; }
    static result<Reply> decode(error failure, byte_span bytes) {
        return decode_reply<Reply>(failure, bytes);
    }

private:
    std::string_view text_;
};

// A command is never retried here, because a retry would let later commands overtake it. The node
// holds the command until it knows a leader.
template <class Codec, class Request = proposal>
class command_call : public basic_call<Request, single_attempt> {
public:
    template <class Command>
    explicit command_call(const Command& unencoded, bool waits = true,
                          operation::kind first = operation::kind::propose)
        : command_call::basic_call(first), encoded_(unencoded) {
        this->command = as_bytes(encoded_.text());
        this->waits_for_leader = waits;
    }
    static auto outcome(error why, byte_span bytes) { return Codec::decode(why, bytes); }

private:
    Codec encoded_;
};

// A copy of a request id that owns its session. The buffer has one spare byte, so that a session
// that is too long is still too long after truncation, and is rejected.
class owned_request_key {
public:
    explicit owned_request_key(const any_member::request_key& key) noexcept
        : key_(key), size_(key.session.copy(session_, sizeof session_)) {}
    any_member::request_key view() const noexcept {
        any_member::request_key key = key_;
        key.session = {session_, size_};
        return key;
    }

private:
    any_member::request_key key_;
    char session_[any_member::key_bytes_max + 1] = {};
    std::size_t size_;
};

template <class Codec>
class keyed_command_call : public command_call<Codec, any_member::write> {
public:
    template <class Command>
    keyed_command_call(const owned_request_key& id, const Command& unencoded)
        : keyed_command_call::command_call(unencoded, true, operation::kind::propose_keyed),
          id_(id) {
        this->key = id_.view();
    }

private:
    owned_request_key id_;
};

template <class F, class State>
concept reads_from = requires(F& function, State& state) { function(state); };

// Checks the function of a read. If the function is invalid, `type` is a guess that avoids further
// compiler errors.
template <class F, class Machine>
struct read_value {
    static constexpr bool valid = false;
    using type = void;
};
template <class F, class Machine>
    requires reads_from<F, const Machine> || reads_from<F, Machine>
struct read_value<F, Machine> {
    using state = std::conditional_t<reads_from<F, const Machine>, const Machine, Machine>;
    using returned = decltype(std::declval<F&>()(std::declval<state&>()));
    using value =
        std::conditional_t<std::is_reference_v<returned>, std::decay_t<returned>, returned>;
    static constexpr bool fits =
        std::is_move_constructible_v<value> && !std::is_same_v<std::remove_cv_t<value>, error>;
    static constexpr bool valid =
        std::is_const_v<state> && !std::is_reference_v<returned> && (fits || std::is_void_v<value>);
    using type = std::conditional_t<fits, value, void>;
};

// The deduced return type makes the compiler report the mistake before any follow-up error.
template <class F, class Machine>
constexpr auto diagnose_read() noexcept {
    if constexpr (!reads_from<F, const Machine>) {
        static_assert(reads_from<F, Machine>,
                      "raftkit: a read function must take one parameter, a const reference to the "
                      "state machine; see docs/guides/reads.md");
        static_assert(!reads_from<F, Machine>,
                      "raftkit: a read function must not modify the state machine, so declare its "
                      "parameter as a const reference; see docs/guides/reads.md");
    } else if constexpr (std::is_reference_v<typename read_value<F, Machine>::returned>) {
        static_assert(read_value<F, Machine>::valid,
                      "raftkit: a read function must return a copy instead of a reference, because "
                      "the state machine changes after the read; see docs/guides/reads.md");
    } else {
        static_assert(read_value<F, Machine>::valid,
                      "raftkit: a read function must return void or a movable type other than "
                      "raftkit::error; to report an error, return a result<T>");
    }
}

// `F` is a reference in the blocking form. `first` is read_anywhere or read_stale.
template <class F, class Machine>
class read_call : public basic_call<any_member::read> {
public:
    template <class Function>
    read_call(Function&& function, const Machine* machine, kind first, duration bound)
        : basic_call(first), function_(std::forward<Function>(function)), machine_(machine) {
        staleness_max = bound;
        waits_for_leader = first == kind::read_anywhere;
    }
    bool continues(error& why) noexcept { return attempts.retry_if(is_not_ready(why), why); }
    result<typename read_value<F, Machine>::type> outcome(error why, byte_span) {
        using value = typename read_value<F, Machine>::type;
        if (why) return why;
        return call_checked([&]() -> result<value> {
            if constexpr (!read_value<F, Machine>::valid) {
                return why;
            } else if constexpr (std::is_void_v<value>) {
                function_(*machine_);
                return {};
            } else {
                return value(function_(*machine_));
            }
        });
    }

private:
    F function_;
    const Machine* machine_;
};

struct members_call : basic_call<operation> {
    members_call() noexcept;
    bool continues(error& why) noexcept;
    result<configuration> outcome(error why, byte_span);
};
struct change_members_call : basic_call<membership_change> {
    change_members_call(configuration wanted, bool forced) noexcept;
};
struct replace_member_call : basic_call<member_care::replacement> {
    replace_member_call(node_id old_id, node_id new_id, std::string_view new_address);
};
struct transfer_call : basic_call<leadership_transfer> {
    explicit transfer_call(node_id target) noexcept;
};
struct snapshot_call : basic_call<snapshot_ticket> {
    snapshot_call() noexcept;
    result<snapshot_id> outcome(error why, byte_span) const noexcept;
};

// Passes the cause of the node's stop to `Done`, and then deletes itself.
template <class Done>
struct stop_listener : listener {
    stop_listener(node_ref& observed, Done&& callback)
        : node(&observed), done(std::move(callback)) {
        on_stop = [](listener& self, error cause) noexcept {
            static_cast<stop_listener&>(self).done(cause);
            delete &static_cast<stop_listener&>(self);
        };
        // The operation finishes only if the node had stopped before it was submitted.
        finish = [](operation& rejected, error, byte_span) noexcept {
            auto& self = static_cast<stop_listener&>(rejected);
            const error cause = self.node->status().stop_cause;
            self.on_stop(self, cause.code == errc::stopped ? error{} : cause);
        };
    }

    node_ref* node;
    Done done;
};

// admin.hpp defines the specialization that is used. This primary template only reports that the
// header was not included.
template <class Machine>
struct administration {
    static_assert(sizeof(Machine) == 0,
                  "raftkit: open_snapshot(), export_snapshot(), replace_state() and "
                  "update_policy() need #include <raftkit/admin.hpp>");
};

// Adds, promotes or removes one member. Each attempt first confirms leadership with ReadIndex, so
// that a deposed leader cannot report that there is nothing to do. It then edits the configuration.
class edit_member_call : public basic_call<membership_change> {
public:
    edit_member_call(member_edit edit, node_id id, std::string_view address = {});
    bool continues(error& why) noexcept;

private:
    member_request request_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
