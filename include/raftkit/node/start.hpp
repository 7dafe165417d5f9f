#pragma once
// An earlier name of node/detail/startup/plan.hpp.

#include <raftkit/node/detail/startup/plan.hpp>
