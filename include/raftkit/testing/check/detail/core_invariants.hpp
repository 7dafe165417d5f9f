#pragma once
// Runs core::invariants on the consensus core of a simulated node, across the node's restarts.

#include <optional>

#include <raftkit/core/invariants.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::detail {

class core_invariants {
public:
    /// Returns the name of an invariant that `now` violates, or null. `now` is null until the node
    /// has created its core. `process` must change whenever the node restarts.
    const char* check(const core::consensus* now, u64 process) noexcept {
        if (now == nullptr) return nullptr;
        const char* broken = core::invariants::check(*now);
        if (broken == nullptr && process_ == process)
            broken = core::invariants::check_delta(before_, *now);
        process_ = process;
        before_ = core::invariants::remember(*now);
        return broken;
    }

private:
    std::optional<u64> process_;
    core::invariants::memory before_{};
};

}  // namespace testing::detail

RAFTKIT_NAMESPACE_END
