#pragma once
// The writer of a file store.

#include <string>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

template <class Files>
class staged_snapshot;

/// Writes one snapshot into a file store. All calls block, and must be made on the store's work
/// thread.
///
/// The writer fills a temporary staging directory, and publish() renames it to its final name. The
/// snapshot is invisible until publish() returns, and durable from then on. To ensure this,
/// publish() syncs the section files, the manifest and the directory before the rename, and syncs
/// the rename before it returns (known bugs 43 and 44 in tests/scenarios.md).
///
/// An error or the destructor deletes the staging directory. After suspend() or a crash, however,
/// the directory of an install remains, so that a later writer of the same snapshot can resume.
/// That writer finds out which chunks are present by reading them back and verifying their
/// checksums, which also cover each chunk's position. Chunks that a power failure destroyed are
/// fetched again.
template <class Files>
class file_snapshot_writer {
public:
    explicit file_snapshot_writer(detail::owned<staged_snapshot<Files>> of) noexcept;
    file_snapshot_writer(file_snapshot_writer&&) noexcept;
    file_snapshot_writer& operator=(file_snapshot_writer&&) noexcept;
    ~file_snapshot_writer();

    /// Starts the next section of a snapshot that this node is saving.
    result<void> begin_section(const section_meta& of) noexcept;
    /// Stores a chunk. Chunks must be in order when this node saves a snapshot, but may be in any
    /// order when it installs a received one.
    result<void> write(const chunk& piece) noexcept;
    /// Makes the snapshot durable and visible, and returns its complete manifest. Fails with
    /// `corrupt` if the data of an install does not match its manifest.
    result<snapshot_manifest> publish() noexcept;
    /// Records in the manifest how long the save took.
    void took(duration time) noexcept;
    /// Fills `into` with bytes that were already written to section `number` at `offset`.
    result<void> read_back(u32 number, u64 offset, mutable_byte_span into) noexcept;
    /// Verifies about 1 MiB of the data that an earlier writer left or that arrived out of order.
    /// Returns the number of bytes examined, or 0 when none remain.
    result<u64> recheck() noexcept;
    /// Returns whether the writer already has the given range of `section`.
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept;
    /// Closes the writer of an install, and keeps its data so that a later writer can resume. If
    /// the writer is saving a local snapshot instead, this deletes the data and fails with
    /// `invalid_option`.
    result<void> suspend() noexcept;

    using file_sharing_type = file_snapshot_writer;
    /// Links the file at `path`, if possible, as the immutable file whose section a save has just
    /// begun. Returns true if the store knows the file's checksums. The caller then writes only an
    /// empty chunk at the section's end, instead of all of its bytes.
    result<bool> link_file(const std::string& path) noexcept;
    /// Completes section `number` of an install by linking an identical file of the snapshot
    /// `base`, which the caller must have verified. Returns false if the bytes must be written.
    result<bool> link_section(u32 number, snapshot_id base, u32 base_section) noexcept;

private:
    detail::owned<staged_snapshot<Files>> snapshot_;  // null in a moved-from writer
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/snapshot/store/file/impl/writer.hpp>
#endif
