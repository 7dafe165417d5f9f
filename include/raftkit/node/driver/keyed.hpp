#pragma once
// An earlier name of node/driver.hpp.

#include <raftkit/node/driver.hpp>
