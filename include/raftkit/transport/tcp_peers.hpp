#pragma once
// An earlier name of transport/tcp/peers.hpp.

#include <raftkit/transport/tcp/peers.hpp>
