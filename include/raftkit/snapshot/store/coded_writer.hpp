#pragma once
// An earlier name of snapshot/store/coded/writer.hpp.

#include <raftkit/snapshot/store/coded/writer.hpp>
