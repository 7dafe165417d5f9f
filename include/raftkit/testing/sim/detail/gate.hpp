#pragma once
// Executors that can stall the jobs of one replica, like a thread that blocks in application code.

#include <utility>
#include <vector>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/policy/execute.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// Passes jobs to `Executor`, except that it holds them back while it is stalled.
template <class Executor>
class job_gate {
public:
    /// Replaces the executor, and drops the jobs that the gate holds.
    void reset(Executor inner) {
        inner_ = std::move(inner);
        held_.clear();
    }
    void run(operation& job) noexcept { stalled_ ? held_.push_back(&job) : inner_.run(job); }
    void stall() noexcept { stalled_ = true; }
    /// Ends the stall. Returns true if it has delayed a job.
    bool resume() noexcept {
        stalled_ = false;
        const std::vector<operation*> delayed = std::exchange(held_, {});
        for (operation* const job : delayed) inner_.run(*job);
        return !delayed.empty();
    }

private:
    Executor inner_;
    std::vector<operation*> held_;
    bool stalled_ = false;
};

/// The executor policy that refers to a job_gate. As `apply_on`, it may have no gate, and the node
/// then applies commands on the event loop.
template <class Executor>
struct gated_executor : raftkit::detail::type_erased_proxy {
    job_gate<Executor>* gate = nullptr;

    void run(operation& job) noexcept { gate->run(job); }
    bool runs_in_poll() const noexcept { return gate == nullptr; }
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
