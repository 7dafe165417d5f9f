#pragma once
// An earlier name of snapshot/jobs/consolidate_job.hpp.

#include <raftkit/snapshot/jobs/consolidate_job.hpp>
