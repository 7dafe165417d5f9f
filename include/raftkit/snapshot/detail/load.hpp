#pragma once
// Loads a snapshot into a state machine in one blocking call, outside of a running node.

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Checks the snapshot, and writes all of it to the writer that `machine.restore(meta)` returns.
/// The caller commits that writer, or drops it to keep the current state.
template <class Machine, class Reader>
result<restore_writer_of<Machine>> load_snapshot(Machine& machine, Reader& snapshot,
                                                 const snapshot_meta& meta) {
    if (const error why = detail::capabilities_of(machine).check_snapshot(snapshot.manifest()))
        return why;
    result<restore_writer_of<Machine>> writer = machine.restore(meta);
    if (!writer) return writer;
    if (const error why = detail::announce_manifest(*writer, snapshot.manifest()).why()) return why;
    for (read_place at; !at.ended;) {
        const result<chunk> next = next_chunk(snapshot, at, snapshot.manifest().chunk_bytes);
        if (!next) return next.why();
        if (const error why = writer->write(*next).why()) return why;
    }
    return writer;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
