#pragma once
// An earlier name of snapshot/jobs/chunk_reuse.hpp.

#include <raftkit/snapshot/jobs/chunk_reuse.hpp>
