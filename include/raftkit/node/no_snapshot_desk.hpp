#pragma once
// An earlier name of node/detail/snapshots.hpp, kept so that existing includes still compile.

#include <raftkit/node/detail/snapshots.hpp>
