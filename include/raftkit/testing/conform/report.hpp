#pragma once
// How a suite reports the checks that it could not make. Every suite calls report(name, ok, why)
// once a check. A skipped check is no failure, so it comes with `ok` set, under a name like
// "not checked: power cuts (no crash())".

#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

// For a report that counts skipped checks apart, or fails on them.
constexpr bool is_not_checked(std::string_view name) noexcept {
    return name.starts_with("not checked: ");
}

}  // namespace conform

RAFTKIT_NAMESPACE_END

// `what` and `because` are string literals, and so is the name: a report may keep the pointer.
#define RAFTKIT_NOT_CHECKED(report, what, because) \
    (report)("not checked: " what " (" because ")", true, "")
