#pragma once
// An earlier name of transport/wire/decode.hpp.

#include <raftkit/transport/wire/decode.hpp>
