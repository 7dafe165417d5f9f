#pragma once
// Everything to build a node from parts, without the WAL, TCP and the testing kit: those are named
// where they are used. parts.hpp has the WAL and TCP, too.

// Programs found these here before there was a compiled part, which needs none of them.
#include <condition_variable>
#include <variant>

#include <raftkit/base/error_text.hpp>
#include <raftkit/fwd.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/node/drive/manual.hpp>
#include <raftkit/node/instantiate.hpp>
#include <raftkit/node/node.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/compaction/keep.hpp>
#include <raftkit/policy/defaults.hpp>
#include <raftkit/policy/trigger/combine.hpp>
#include <raftkit/policy/with.hpp>
#if RAFTKIT_BODIES
#include <raftkit/snapshot/store/memory.hpp>
#endif
