#pragma once
// Reports each optional member that a part lacks. C++ can't list the members of a type, so this
// line is what shows a member that is private, or misspelt in a way that nobody foresaw.

#include <raftkit/concepts/diagnose/optional.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Part, class Report, class... Members>
void report_absent(Report& report, raftkit::detail::optional_members<Members...>) {
    ((Members::template found<Part> ? void() : void(report(Members::absent, true, ""))), ...);
}

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
