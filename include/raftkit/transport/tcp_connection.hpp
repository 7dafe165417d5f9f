#pragma once
// An earlier name of transport/tcp/connection.hpp.

#include <raftkit/transport/tcp/connection.hpp>
