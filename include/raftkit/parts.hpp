#pragma once
// The one include for a node that has a Storage, a Transport or a SnapshotStore of the program's
// own: the concepts, what such parts post and encode, the kit's parts beside them, node and
// drives. The same with and without the compiled part. See docs/guides/custom-components.md.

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
#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/inproc.hpp>
#include <raftkit/transport/tcp_transport.hpp>
#include <raftkit/transport/wire.hpp>
