#pragma once
// Defines how a conformance suite reports a check that it had to skip. Every suite calls
// report(name, ok, why) once for each check. A skipped check is not a failure, so it is reported
// with `ok` set to true and a name such as "not checked: power cuts (no crash())".

#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

/// Returns true if `name` denotes a skipped check. A report function can use this to count skipped
/// checks separately or to treat them as failures.
constexpr bool is_not_checked(std::string_view name) noexcept {
    return name.starts_with("not checked: ");
}

}  // namespace conform

RAFTKIT_NAMESPACE_END

/// Reports a skipped check. `what` and `because` must be string literals. The resulting name is
/// also a literal, so the report function may keep the pointer.
#define RAFTKIT_NOT_CHECKED(report, what, because) \
    (report)("not checked: " what " (" because ")", true, "")
