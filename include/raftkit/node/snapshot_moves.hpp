#pragma once
// The former place of what snapshots.hpp knows of snapshots on their way.

#include <raftkit/node/detail/snapshots.hpp>
