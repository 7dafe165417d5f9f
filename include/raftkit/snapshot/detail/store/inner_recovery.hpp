#pragma once
// A store recovers once. One that wraps it and fails in a later step of its own recover() is tried
// again, as an archive is until its bucket answers or its key has come: the first step is not.

#include <optional>

#include <raftkit/concepts/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class inner_recovery {
public:
    template <class Recover>
    result<store_report> by(Recover recover) {
        if (kept_) return *kept_;
        result<store_report> report = recover();
        if (report) kept_ = *report;
        return report;
    }
    // All steps are done: another recover() is the inner store's to refuse.
    void end() noexcept { kept_.reset(); }

private:
    std::optional<store_report> kept_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
