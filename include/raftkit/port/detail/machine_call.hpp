#pragma once
// Calls into a user's state machine that must not throw. What they throw all the same ends the
// process: the state may be half changed. But its last words then say where it was and what to do.
// They are an exception in the place of the first one, because that is what the usual handler of
// std::terminate prints, and prints last.
//
//   machine.apply(...) ── throws ──▶ call_machine ──▶ end_with(words) ──▶ std::terminate()
//
// A call that returns pays nothing. Without exceptions this is a plain call.

#include <cstdio>
#include <exception>
#include <new>

#include <raftkit/base/error.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Which one it was, as exactly as is known.
struct machine_call {
    const char* name = "";  // of the member
    const char* advice = "";
    index_t first{}, last{};  // the entries; 0: none
    u64 bytes = 0;            // of their commands
    index_t replied{};        // of several the last one that had its reply; 0: none
};

// The state after an entry, and not the entry itself.
constexpr machine_call call_at(index_t state, const char* name, const char* advice) noexcept {
    return {name, advice, state, state, 0, {}};
}

// What a person can do about it.
namespace advice {

inline constexpr const char* apply =
    "The entry is committed, so every node will stop at this entry, and again after each restart. "
    "Deploy a version on all members whose apply leaves the state unchanged for this command and "
    "replies with an error. Do not skip the entry on only one member, because its state would then "
    "diverge.";
inline constexpr const char* members =
    "The entry is committed, so every node will stop at this entry, and again after each restart. "
    "Deploy a version on all members whose on_membership accepts every configuration.";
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
inline constexpr const char* memory =
    "If the process ran out of memory, give it more and restart it. Otherwise: ";
inline constexpr const char* machine =
    "If the cause is local to this host, fix it and restart the node. Otherwise: ";

}  // namespace advice

// One line without its end.
struct last_words {
    last_words(const machine_call& in, const char* how, const char* why,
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

// Of a node that stops, whose process may go on.
[[gnu::cold, gnu::noinline]] inline void say_last_words(const last_words& words) noexcept {
    std::fprintf(stderr, "%s\n", words.text);
}

#if defined(__cpp_exceptions)

// Needs no memory of its own: there may be none.
class machine_threw : public std::exception {
public:
    explicit machine_threw(const last_words& words) noexcept : words_(words) {}
    const char* what() const noexcept override { return words_.text; }

private:
    last_words words_;
};

[[noreturn, gnu::cold, gnu::noinline]] inline void end_with(const last_words& words) noexcept {
    try {
        throw machine_threw(words);
    } catch (...) {
        std::terminate();
    }
}

// `which()` gives the machine_call, and is asked only if it threw.
template <class Call, class Which>
[[gnu::always_inline]] inline decltype(auto) call_machine(Call&& call, const Which& which) {
    try {
        return call();
    } catch (const std::bad_alloc& why) {
        end_with({which(), "threw", why.what(), advice::memory});
    } catch (const std::exception& why) {
        end_with({which(), "threw", why.what()});
    } catch (...) {
        end_with({which(), "threw", "not a std::exception"});
    }
}
// For those whose callers may catch it: `note()` remembers which one it was.
template <class Call, class Note>
[[gnu::always_inline]] inline decltype(auto) call_noting(Call&& call, const Note& note) {
    try {
        return call();
    } catch (...) {
        note();
        throw;
    }
}

#else

template <class Call, class Which>
[[gnu::always_inline]] inline decltype(auto) call_machine(Call&& call, const Which&) {
    return call();
}
template <class Call, class Note>
[[gnu::always_inline]] inline decltype(auto) call_noting(Call&& call, const Note&) {
    return call();
}

#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
