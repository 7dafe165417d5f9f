#pragma once
// An earlier name: send_job is now declared in snapshot/sender.hpp.

#include <raftkit/snapshot/sender.hpp>
