#pragma once
// An earlier name of snapshot/jobs/store_queue.hpp.

#include <raftkit/snapshot/jobs/store_queue.hpp>
