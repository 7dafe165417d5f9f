#pragma once
// A snapshot from one store into another: exports, imports, backups.
//
//   node.snapshot_now(opened_snapshot) -> reader --copy_snapshot--> writer <- store.create(
//   store.open(id) ---------------------^ to_import(manifest))
//
// One chunk lives at a time, whatever the snapshot's size. A reader is a pin, so a node saves and
// removes meanwhile as it likes. The writer compares every length and digest with the manifest that
// it was made with: what it publishes is the same snapshot, or it publishes nothing.

#include <utility>

#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

// What a store is asked for to take a snapshot in that was made elsewhere. It keeps its id.
inline snapshot_manifest to_import(snapshot_manifest made) {
    made.meta.origin = snapshot_origin::imported;
    made.meta.installing = false;
    return made;
}

// Blocks until it is published, on any thread on which both may be used. `goes_on(bytes, total)` is
// asked after each chunk; false: `cancelled`. After an error the writer's store has nothing of it:
// that of the reader (`corrupt`, `io`) or of the writer (`no_space`, and `corrupt` for bytes that
// are not what the manifest says).
template <class Reader, class Writer, class GoesOn>
result<snapshot_manifest> copy_snapshot(Reader& from, Writer into, GoesOn&& goes_on) noexcept {
    static_assert(snapshot_reader<Reader>,
                  "raftkit: the source of copy_snapshot() must be a snapshot reader, as returned "
                  "by SnapshotStore::open()");
    static_assert(snapshot_writer<Writer>,
                  "raftkit: the destination of copy_snapshot() must be a snapshot writer, as "
                  "returned by SnapshotStore::create()");
    const snapshot_manifest& whole = from.manifest();
    if (const error why = check_manifest(whole)) return why;
    if (whole.sections.empty())
        return error{errc::corrupt, 0, detail::snapshot_errors.copy_no_sections};
    u64 bytes = 0;
    for (read_place at; !at.ended;) {
        if (at.offset == 0) {
            const result<void> begun = into.begin_section(whole.sections[at.section]);
            if (!begun) return begun.why();
        }
        const result<chunk> next = next_chunk(from, at, whole.chunk_bytes);
        if (!next) return next.why();
        const result<void> written = into.write(*next);
        if (!written) return written.why();
        bytes += next->bytes.size();
        if (!goes_on(bytes, whole.meta.bytes)) return error{errc::cancelled, 0, "copy_snapshot"};
    }
    return into.publish();
}
template <class Reader, class Writer>
result<snapshot_manifest> copy_snapshot(Reader& from, Writer into) noexcept {
    return copy_snapshot(from, std::move(into), [](u64, u64) noexcept { return true; });
}

RAFTKIT_NAMESPACE_END
