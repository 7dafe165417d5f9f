#pragma once
// Lets a wrapping store retry its recover(), although the inner store may be recovered only once. A
// later step can fail after the inner store has recovered, for example while an archive's bucket is
// unreachable or its encryption key has not arrived. The retry then skips the inner store.

#include <optional>

#include <raftkit/concepts/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class inner_recovery {
public:
    // Calls `recover` unless an earlier call succeeded, and returns the inner store's report.
    template <class Recover>
    result<store_report> by(Recover recover) {
        if (report_) return *report_;
        result<store_report> report = recover();
        if (report) report_ = *report;
        return report;
    }
    // Marks the wrapping store's recover() as complete. A further recover() is then forwarded to
    // the inner store, which decides whether to reject the call.
    void end() noexcept { report_.reset(); }

private:
    std::optional<store_report> report_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
