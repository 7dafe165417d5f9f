#pragma once
// The former name of snapshots.hpp.

#include <raftkit/node/detail/snapshots.hpp>
