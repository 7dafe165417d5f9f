#pragma once
// Guards the calls into the application's state machine that must not throw. An exception
// terminates the process, because the state may be partly modified. The guard first replaces the
// exception with one that names the call, the log entry and the remedy, because the default handler
// of std::terminate prints the active exception as the last output of the process.
//
//   machine.apply(...) ── throws ──▶ call_machine ──▶ terminate_with() ──▶ std::terminate()
//
// Reads, queries and validations change no state, so call_checked() fails only their call.
//
// The guard costs nothing if the call returns. With exceptions disabled, it is a plain call.

#include <cstdio>
#include <exception>
#include <new>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/base/error.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Identifies a call into the state machine for an error message.
struct machine_call {
    const char* name = "";  // the member function that was called
    const char* advice = "";
    index_t first{}, last{};  // the range of log entries, or 0 if there is none
    u64 bytes = 0;            // the total size of their commands
    index_t replied{};        // in a batch, the last entry that received a reply, or 0
};

// Describes a call that works on the state as of index `state`, rather than on a log entry.
constexpr machine_call call_at(index_t state, const char* name, const char* advice) noexcept {
    return {name, advice, state, state, 0, {}};
}

// The remedies that the error messages suggest to the operator.
namespace advice {

inline constexpr const char* apply =
    "The entry is committed, so every node will stop at this entry, and again after each restart. "
    "Deploy a version on all members whose apply leaves the state unchanged for this command and "
    "replies with an error. Do not skip the entry on only one member, because its state would then "
    "diverge.";
inline constexpr const char* incompatible =
    "This version of the application cannot read the entry. Start the node with the version that "
    "wrote the entry, or with a later one that can read it. Do not skip the entry, because its "
    "command may have been acknowledged.";
inline constexpr const char* members =
    "The entry is committed, so every node will stop at this entry, and again after each restart. "
    "Deploy a version on all members whose on_membership accepts every configuration.";
inline constexpr const char* timers =
    "The entry is committed, so every node will stop at this entry, and again after each restart. "
    "Deploy a version on all members whose next_due and on_due do not throw.";
inline constexpr const char* replacement =
    "The entry is part of a state that replace_state() is replicating. Deploy a version on all "
    "members that can restore that state.";
inline constexpr const char* save =
    "Return an error instead of throwing. The node then keeps running and retries the snapshot "
    "later.";
inline constexpr const char* restore =
    "Return an error instead of throwing. The node then tries another snapshot, if it has one.";
inline constexpr const char* commit =
    "This step must not throw. Do any work that can fail in the state machine's read function.";
inline constexpr char database[] =
    "Check the state machine's own storage. The node resumes from durable_index() when it "
    "restarts.";
inline constexpr const char* memory =
    "If the process ran out of memory, give it more and restart it. Otherwise: ";
inline constexpr const char* machine =
    "If the cause is local to this host, fix it and restart the node. Otherwise: ";

}  // namespace advice

// Formats the message about a failed call as one line, without a newline.
struct failure_message {
    failure_message(const machine_call& in, const char* how, const char* why,
                    const char* first_advice = "") noexcept {
        char at[160] = "";
        if (in.first && in.first == in.last) {
            const int size = std::snprintf(at, sizeof at, " at entry %llu", number(in.first.value));
            if (in.bytes) {
                std::snprintf(at + size, sizeof at - static_cast<std::size_t>(size),
                              " (%llu bytes)", number(in.bytes));
            }
        } else if (in.first) {
            const int size =
                std::snprintf(at, sizeof at, " in entries %llu to %llu (%llu bytes)",
                              number(in.first.value), number(in.last.value), number(in.bytes));
            if (in.replied) {
                std::snprintf(at + size, sizeof at - static_cast<std::size_t>(size),
                              ", after the reply to %llu", number(in.replied.value));
            }
        }
        std::snprintf(text, sizeof text, "raftkit: the state machine's %s %s%s: %.200s. %s%s",
                      in.name, how, at, why, first_advice, in.advice);
    }
    static unsigned long long number(u64 value) noexcept { return value; }
    char text[1000];
};

// Describes a call that has returned the error `why` for a committed entry.
[[gnu::cold]] inline failure_message describe_failure(machine_call call, error why) noexcept {
    if (call.advice == advice::database) return {call, "failed", why.where};
    if (why.code != errc::incompatible) return {call, "failed", why.where, advice::machine};
    call.advice = advice::incompatible;
    return {call, "failed", why.where};
}

// Prints `message` to stderr. It is used for a state machine failure that stops the node but not
// necessarily the process.
[[gnu::cold, gnu::noinline]] inline void print_failure_message(
    const failure_message& message) noexcept {
    std::fprintf(stderr, "%s\n", message.text);
}

#if defined(__cpp_exceptions)

// The exception that replaces one thrown by the state machine. It stores its message without
// allocating, because the process may have run out of memory.
class machine_threw : public std::exception {
public:
    explicit machine_threw(const failure_message& message) noexcept : message_(message) {}
    const char* what() const noexcept override { return message_.text; }

private:
    failure_message message_;
};

[[noreturn, gnu::cold, gnu::noinline]] inline void terminate_with(
    const failure_message& message) noexcept {
    try {
        throw machine_threw(message);
    } catch (...) {
        std::terminate();
    }
}

// Returns `call()`, or terminates the process if it throws. `describe_call()` returns the
// machine_call for the message, and is evaluated only after an exception.
template <class Call, class DescribeCall>
[[gnu::always_inline]] inline decltype(auto) call_machine(Call&& call,
                                                          const DescribeCall& describe_call) {
    try {
        return call();
    } catch (const std::bad_alloc& why) {
        terminate_with({describe_call(), "threw", why.what(), advice::memory});
    } catch (const std::exception& why) {
        terminate_with({describe_call(), "threw", why.what()});
    } catch (...) {
        terminate_with({describe_call(), "threw", "not a std::exception"});
    }
}
// Returns `call()`. If it throws, calls `record_failure()` to record which call failed, and
// rethrows.
template <class Call, class RecordFailure>
[[gnu::always_inline]] inline decltype(auto) call_recording_failure(
    Call&& call, const RecordFailure& record_failure) {
    try {
        return call();
    } catch (...) {
        record_failure();
        throw;
    }
}

[[gnu::cold]] inline error exception_error(std::string_view text) noexcept {
    return about({errc::invalid_option, 0, service_errors.threw},
                 text.substr(0, subject_bytes_max));
}

// Returns `call()`, which is an error or a result. If it throws, returns the exception's message.
template <class Call>
auto call_checked(const Call& call) noexcept -> decltype(call()) {
    try {
        return call();
    } catch (const std::exception& why) {
        return exception_error(why.what());
    } catch (...) {
        return exception_error("not a std::exception");
    }
}

// Runs `call()` on behalf of a log entry, and returns the message of its exception. A lack of
// memory is rethrown, because the other members would reach another result.
template <class Call>
[[gnu::always_inline]] inline error call_checked_on_every_member(const Call& call) {
    try {
        call();
        return {};
    } catch (const std::bad_alloc&) {
        throw;
    } catch (...) {
        return call_checked([]() -> error { throw; });
    }
}

#else

template <class Call>
[[gnu::always_inline]] inline error call_checked_on_every_member(const Call& call) {
    call();
    return {};
}
template <class Call>
auto call_checked(const Call& call) noexcept -> decltype(call()) {
    return call();
}

template <class Call, class DescribeCall>
[[gnu::always_inline]] inline decltype(auto) call_machine(Call&& call, const DescribeCall&) {
    return call();
}
template <class Call, class RecordFailure>
[[gnu::always_inline]] inline decltype(auto) call_recording_failure(Call&& call,
                                                                    const RecordFailure&) {
    return call();
}

#endif

// Converts the result of call_checked() for a command that has been executed.
constexpr error reply_lost_to(error exception) noexcept {
    return {errc::reply_lost, 0, service_errors.reply_threw, exception.detail};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
