#pragma once
// Reports each optional member that a component lacks. C++ cannot enumerate the members of a type,
// so this report is the only sign of a member that is private or misspelled in an unforeseen way.

#include <raftkit/concepts/diagnose/optional.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Part, class Report, class... Members>
void report_absent(Report& report, raftkit::detail::optional_members<Members...>) {
    ((Members::template found<Part> ? void() : void(report(Members::absent, true, ""))), ...);
}

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
