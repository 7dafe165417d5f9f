#pragma once
// Reads one stored snapshot. Every frame is checked before a byte of it leaves: a flipped bit is
// `corrupt`, never wrong bytes (scenario D50). A reader is a pin: removal hides the snapshot, and
// its files stay until the last reader closed.

#include <span>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

template <class Files>
class published_snapshot;

template <class Files>
class file_snapshot_reader {
public:
    explicit file_snapshot_reader(detail::owned<published_snapshot<Files>> of) noexcept;
    file_snapshot_reader(file_snapshot_reader&&) noexcept;
    file_snapshot_reader& operator=(file_snapshot_reader&&) noexcept;
    // Any thread. Gives no space back itself: the store's next call does, on the work thread.
    ~file_snapshot_reader();

    const snapshot_manifest& manifest() const noexcept;
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) noexcept;
    // For who checks the disk: memory may still have what the disk lost. Begins with the manifest.
    result<void> read_from_disk() noexcept;
    // digesting_reader
    result<void> digests(u32 section, u64 first, std::span<digest128> into) noexcept;

private:
    detail::owned<published_snapshot<Files>> of_;
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/snapshot/store/file/impl/reader.hpp>
#endif
