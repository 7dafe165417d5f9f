#pragma once
// An earlier name of snapshot/jobs/work_job.hpp.

#include <raftkit/snapshot/jobs/work_job.hpp>
