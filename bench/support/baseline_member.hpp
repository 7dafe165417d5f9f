#pragma once
// One member of a cluster that runs another version of raftkit. CMake compiles the definition only
// if RAFTKIT_BENCH_BASELINE names the include directory of that version.

#include "cluster.hpp"

namespace bench::baseline {

/// Runs the member in the calling process. Returns only if the node fails.
void member(seat& self);

}  // namespace bench::baseline
