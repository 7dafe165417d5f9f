#pragma once
// Loads a snapshot into a state machine in one blocking call, outside of a running node.

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Asks `writer` for memory that holds the chunk at `at`. Returns an empty span if there is none.
template <class Writer, class Reader>
mutable_byte_span next_destination(Writer& writer, const Reader& reader, const read_place& at,
                                   u32 chunk_bytes) {
    const u64 left = reader.manifest().sections[at.section].bytes - at.offset;
    const u32 bytes = static_cast<u32>(std::min<u64>(left, chunk_bytes));
    if (bytes == 0) return {};
    const mutable_byte_span into = detail::chunk_destination(writer, at.section, at.offset, bytes);
    return into.first(into.size() < bytes ? 0 : bytes);
}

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
    const u32 chunk_bytes = snapshot.manifest().chunk_bytes;
    for (read_place at; !at.ended;) {
        const mutable_byte_span into = detail::next_destination(*writer, snapshot, at, chunk_bytes);
        const result<chunk> next = next_chunk(snapshot, at, chunk_bytes, into);
        if (!next) return next.why();
        if (const error why = writer->write(*next).why()) return why;
    }
    return writer;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
