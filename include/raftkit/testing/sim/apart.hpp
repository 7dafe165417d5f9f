#pragma once
// A run in a process of its own: an assertion that fails there, or a crash, is an outcome like any
// other, and not the end of whoever wanted to know.
//
//      run_apart([&] { return cluster(swarm, plan, false).run(); })  ->  ok, why, tail, ended_at

#include <cstring>
#include <string>

#include <raftkit/base/assert.hpp>
#include <raftkit/io/apart.hpp>
#include <raftkit/testing/sim/core_cluster.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

namespace detail {

inline int apart_answers_to = -1;  // of a copy

[[noreturn]] inline void answer_apart(const run_outcome& ended) {
    std::string text(1 + sizeof ended.ended_at.ns, ended.ok ? '+' : '-');
    std::memcpy(text.data() + 1, &ended.ended_at.ns, sizeof ended.ended_at.ns);
    answer_and_end(apart_answers_to, text + ended.why + '\0' + ended.tail);
}

inline void end_apart(const char* fact, const char* file, int line) {
    run_outcome ended;
    ended.ok = false;
    ended.why = assertion_in_words(fact, file, line);
    ended.ended_at = never;
    if (running_now.log != nullptr) ended.tail = running_now.log->tail(150);
    answer_apart(ended);
}

}  // namespace detail

template <class Run>
run_outcome run_apart(Run run) {
    const std::string text = answer_of_copy([&](int to) {
        detail::apart_answers_to = to;
        set_assert_handler(&detail::end_apart);
        detail::answer_apart(run());
    });
    run_outcome ended;
    ended.ok = false;
    ended.ended_at = never;
    constexpr std::size_t head = 1 + sizeof ended.ended_at.ns;
    if (text.size() <= head) {
        ended.why = "the simulation's process exited without a result";
        return ended;
    }
    ended.ok = text[0] == '+';
    std::memcpy(&ended.ended_at.ns, text.data() + 1, sizeof ended.ended_at.ns);
    ended.why = text.c_str() + head;
    ended.tail = text.substr(head + ended.why.size() + 1);
    return ended;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
