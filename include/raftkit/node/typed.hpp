#pragma once
// Include this header in precompiled mode (RAFTKIT_COMPILED) if a node has no_snapshots or a custom
// Storage or Transport. It provides the definitions of the node's templates, so the including
// translation unit compiles the whole node. Header-only mode does not need it.

#include <raftkit/node/drive/impl/loop.hpp>
#include <raftkit/node/drive/impl/manual.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/node/drive/manual.hpp>
#include <raftkit/node/impl/node.hpp>
#include <raftkit/node/node.hpp>
#include <raftkit/snapshot/store/impl/file.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/storage/wal/impl/wal.hpp>
#include <raftkit/transport/impl/tcp_transport.hpp>
