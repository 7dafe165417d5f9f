#pragma once
// An earlier name of snapshot/jobs/archive_job.hpp.

#include <raftkit/snapshot/jobs/archive_job.hpp>
