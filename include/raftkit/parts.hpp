#pragma once
// The only header needed for a node with a custom Storage, Transport or SnapshotStore. It provides
// the concepts, the events and encodings that such components use, the built-in components, the
// node, and the drives (the event loops that poll a node). It works in both header-only and
// precompiled mode. See docs/guides/custom-components.md.

#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/node/typed.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/port/mailbox.hpp>
#include <raftkit/raftkit.hpp>
#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/frame_builder.hpp>
#include <raftkit/snapshot/store/none.hpp>
#include <raftkit/storage/byte_log.hpp>
#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/inproc.hpp>
#include <raftkit/transport/tcp_transport.hpp>
#include <raftkit/transport/wire.hpp>
