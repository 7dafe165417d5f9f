#pragma once
// Executors without a thread. An executor runs a job by calling its `finish` with no error, once,
// in the order in which jobs came; an executor that can't run a job calls `finish` with the reason.

#include <raftkit/concepts/refinements.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Inside the call. For the manual drive and the simulator, where one thread is the whole world.
struct inline_executor {
    void run(operation& job) noexcept { job.finish(job, {}, {}); }
};

// On the raft context, in a later turn: the job travels through the node's own submission list.
class on_loop {
public:
    void bind(completion_port to) noexcept { to_ = to; }
    // Requires: bound, by node.open().
    void run(operation& job) noexcept;

private:
    completion_port to_;
};

namespace detail {

// Whether what it runs is done within a turn of the node.
template <class Executor>
inline constexpr bool runs_in_poll =
    std::is_same_v<std::remove_cvref_t<Executor>, inline_executor> ||
    std::is_same_v<std::remove_cvref_t<Executor>, on_loop>;
template <class Executor>
constexpr bool applies_in_poll(const Executor& executor) noexcept {
    if constexpr (is_proxy<Executor>) {
        return executor.runs_in_poll();
    } else {
        return runs_in_poll<Executor>;
    }
}

template <class Policies>
struct diagnose_loop {
    static_assert(
        !std::is_same_v<std::remove_cvref_t<decltype((std::declval<Policies&>().work_on))>,
                        inline_executor>,
        "raftkit: with drive::loop, `work_on` must not be inline_executor, because snapshot work "
        "would block the event loop; see docs/guides/threading.md");
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/policy/impl/execute.hpp>
#endif
