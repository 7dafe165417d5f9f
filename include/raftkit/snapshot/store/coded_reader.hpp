#pragma once
// An earlier name of snapshot/store/coded/reader.hpp.

#include <raftkit/snapshot/store/coded/reader.hpp>
