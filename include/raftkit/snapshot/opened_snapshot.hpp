#pragma once
// A request for a snapshot that ends with a reader of exactly that snapshot: for backups, and for
// whoever wants to look at a state in peace. The reader is a pin. Retention may remove the snapshot
// at once; it is read to its end all the same, on any thread, also after its node has closed, but
// not after the store was opened again: a start knows no readers, and gives back what was removed.

#include <optional>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
struct opened_snapshot : snapshot_ticket {
    using snapshot_ticket::snapshot_ticket;
    std::optional<typename Store::reader> reader;  // result; none if there is no snapshot at all
};

RAFTKIT_NAMESPACE_END
