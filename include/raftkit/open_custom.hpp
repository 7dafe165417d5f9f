#pragma once
// In precompiled mode, open() needs this header for no_snapshots or a custom Storage or Transport:
//
//   auto second = open<words>(options.with(my_storage(), my_transport(), my_store()));
//
// The translation unit that makes such a call compiles the whole node.

#include <raftkit/impl/owned_node.hpp>
#include <raftkit/incremental_snapshots.hpp>
#include <raftkit/node/typed.hpp>
#include <raftkit/open.hpp>
