#pragma once
// Damage, and what the policy `corruption` says to it: whoever watches the node hears of both.

#include <optional>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/port/damage.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class damage_verdicts {
public:
    explicit damage_verdicts(Parts& parts) noexcept : parts_(parts) {}

    bool wants_repair(const damage& seen) const {
        return parts_.policies.corruption.decide(seen) == damage_verdict::repair;
    }
    void repaired(const damage& seen) {
        parts_.notify(damage_found{seen, damage_verdict::repair});
        found_ = seen;
    }
    // The node does not start, or ends; its log is as it was found. `remedy`: what helps, if not a
    // better disk; null: a person has to see what was found.
    error refuse(const damage& seen, const char* remedy) {
        parts_.notify(damage_found{seen, damage_verdict::refuse});
        found_ = seen;
        return about_numbered({errc::corrupt, 0, remedy != nullptr ? remedy : seen.where,
                               seen.offset != 0 ? seen.offset : seen.first.value},
                              seen.file);
    }
    const damage* found() const noexcept { return found_ ? &*found_ : nullptr; }

private:
    Parts& parts_;
    std::optional<damage> found_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
