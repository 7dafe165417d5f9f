#pragma once
// Asks the corruption policy what to do about corrupt data, and reports the decision to the
// observer. The last finding is kept for node::found().
//
// Invariant: last() returns the finding that was last reported to the observer.

#include <optional>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/port/damage.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Policies>
class corruption_handler {
public:
    explicit corruption_handler(Policies& policies) noexcept : policies_(policies) {}

    bool wants_repair(const damage& found) const {
        return policies_.corruption.decide(found) == damage_verdict::repair;
    }
    void report_repair(const damage& found) {
        raftkit::tell(policies_.observer, damage_found{found, damage_verdict::repair});
        last_ = found;
    }
    /// Reports that the corruption will not be repaired, and returns the error that stops the node.
    /// The log stays unchanged. The error's text is `remedy`, or a description of the corruption if
    /// `remedy` is null.
    error reject(const damage& found, const char* remedy) {
        raftkit::tell(policies_.observer, damage_found{found, damage_verdict::refuse});
        last_ = found;
        return about_numbered({errc::corrupt, 0, remedy != nullptr ? remedy : found.where,
                               found.offset != 0 ? found.offset : found.first.value},
                              found.file);
    }
    const damage* last() const noexcept { return last_ ? &*last_ : nullptr; }

private:
    Policies& policies_;
    std::optional<damage> last_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
