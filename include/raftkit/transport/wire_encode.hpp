#pragma once
// An earlier name of transport/wire/encode.hpp.

#include <raftkit/transport/wire/encode.hpp>
