#pragma once
// Reports each optional member that a component lacks. A member that is private, or misspelled in a
// way that raftkit does not anticipate, is silently treated as absent. C++ cannot enumerate the
// members of a type, so this report is the only sign of such a mistake.

#include <raftkit/concepts/diagnose/optional.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Part, class Report, class... Members>
void report_absent(Report& report, raftkit::detail::optional_members<Members...>) {
    ((Members::template found<Part> ? void() : void(report(Members::absent, true, ""))), ...);
}

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
