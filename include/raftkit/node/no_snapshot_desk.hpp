#pragma once
// The former place of what snapshots.hpp has for a store that keeps nothing.

#include <raftkit/node/detail/snapshots.hpp>
