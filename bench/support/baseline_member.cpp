// Compiles raftkit_member.hpp against the headers of another version of raftkit. CMake renames the
// namespaces in this translation unit, so that the linker does not merge the two versions.

#include "baseline_member.hpp"

#include "raftkit_member.hpp"

namespace bench::baseline {

void member(seat& self) { kit::member<kit::counter>(self); }

}  // namespace bench::baseline
