#pragma once
// Asks the corruption policy what to do about corrupt data, and reports the decision to the
// observer. The last finding is kept for node::found().
//
// Invariant: last() returns the finding that was last reported to the observer.

#include <optional>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/port/damage.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Policies>
class corruption_handler {
public:
    corruption_handler(Policies& policies, notifier<Policies> notify) noexcept
        : policies_(policies), notify_(notify) {}

    bool wants_repair(const damage& found) const {
        return policies_.corruption.decide(found) == damage_verdict::repair;
    }
    void report_repair(const damage& found) {
        notify_(damage_found{found, damage_verdict::repair});
        last_ = found;
    }
    /// Reports that the corruption will not be repaired, and returns the error that stops the node.
    /// The log stays unchanged. The error's text is `remedy`, or a description of the corruption if
    /// `remedy` is null.
    error reject(const damage& found, const char* remedy) {
        notify_(damage_found{found, damage_verdict::refuse});
        last_ = found;
        return about_numbered({errc::corrupt, 0, remedy != nullptr ? remedy : found.where,
                               found.offset != 0 ? found.offset : found.first.value},
                              found.file);
    }
    const damage* last() const noexcept { return last_ ? &*last_ : nullptr; }

private:
    Policies& policies_;
    notifier<Policies> notify_;
    std::optional<damage> last_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
