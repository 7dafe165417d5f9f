#pragma once
// The counterpart of shared_code.hpp for the programs that use precompiled mode.

#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <iostream>
#include <map>
#include <set>

#include <raftkit/admin.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/groups.hpp>
#include <raftkit/open.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/remote/status.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>
#include <raftkit/watch.hpp>
