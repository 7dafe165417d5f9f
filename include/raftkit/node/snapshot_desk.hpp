#pragma once
// An earlier name of the header below, kept so that existing includes still compile.

#include <raftkit/node/detail/snapshots.hpp>
