#pragma once
// The reader of a file store.

#include <span>
#include <string>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

template <class Files>
class published_snapshot;

/// Reads one published snapshot. The checksum of every stored chunk is verified before any of its
/// bytes are returned, so a flipped bit yields `corrupt`, never wrong data (scenario D50 in
/// tests/scenarios.md). Removing a snapshot takes it off the store's list at once, but its files
/// remain until its last reader is destroyed.
template <class Files>
class file_snapshot_reader {
public:
    explicit file_snapshot_reader(detail::owned<published_snapshot<Files>> of) noexcept;
    file_snapshot_reader(file_snapshot_reader&&) noexcept;
    file_snapshot_reader& operator=(file_snapshot_reader&&) noexcept;
    /// The destructor may run on any thread. If the snapshot has been removed, its disk space is
    /// freed later, by the store's next call on the work thread.
    ~file_snapshot_reader();

    /// Returns the manifest of the snapshot.
    const snapshot_manifest& manifest() const noexcept;
    /// Returns up to `bytes_max` bytes of `section`, starting at `offset`. Blocks on the disk.
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) noexcept;
    /// Fills `into` with bytes of `section`, starting at `offset`. Returns false if one read()
    /// would return fewer bytes. After an error, `into` may hold unverified bytes.
    result<bool> read_into(u32 section, u64 offset, mutable_byte_span into) noexcept;
    /// Verifies the manifest on disk, and makes later reads bypass cached data. An integrity check
    /// needs this, because the page cache may still hold data that the disk has lost.
    result<void> read_from_disk() noexcept;
    /// Fills `into` with the stored digests of consecutive chunks, starting at chunk number
    /// `first`.
    result<void> digests(u32 section, u64 first, std::span<digest128> into) noexcept;

    using file_sharing_type = file_snapshot_reader;
    /// Returns the path of a section that is stored as a shared file (shared_files.hpp).
    std::string shared_file(u32 section) const;

private:
    detail::owned<published_snapshot<Files>> snapshot_;
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/snapshot/store/file/impl/reader.hpp>
#endif
