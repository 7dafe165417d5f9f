#pragma once
// Detects the file system properties that matter for the write-ahead log. Network file systems, and
// all file systems on operating systems other than Linux, are classified as `other`.

#include <raftkit/config.hpp>

#if RAFTKIT_DETAIL_LINUX
#include <linux/magic.h>
#include <sys/vfs.h>
#endif

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

enum class file_system_kind : unsigned char { other, overwrites_in_place, copies_on_write };

inline file_system_kind file_system_at(const char* path) noexcept {
#if RAFTKIT_DETAIL_LINUX
    constexpr unsigned zfs_magic = 0x2fc12fc1;  // OpenZFS is not in the kernel's headers
    struct statfs seen {};
    if (::statfs(path, &seen) != 0) return file_system_kind::other;
    const auto magic = static_cast<unsigned>(seen.f_type);
    if (magic == EXT4_SUPER_MAGIC || magic == XFS_SUPER_MAGIC)
        return file_system_kind::overwrites_in_place;
    if (magic == BTRFS_SUPER_MAGIC || magic == NILFS_SUPER_MAGIC || magic == zfs_magic)
        return file_system_kind::copies_on_write;
#else
    (void)path;
#endif
    return file_system_kind::other;
}

// Returns whether overwriting a file at `path` allocates new blocks, as on btrfs, OpenZFS and
// NILFS. On those file systems, filling a file in advance reserves no space for later writes.
// According to their documentation, fallocate does not reserve it either.
inline bool copies_on_write(const char* path) noexcept {
    return file_system_at(path) == file_system_kind::copies_on_write;
}

// Returns whether `path` is on a file system that benefits from O_DIRECT. ext4 and XFS do, because
// they overwrite blocks in place directly from the caller's memory. Other file systems copy on
// write, cache the file anyway, or leave the caching to a file server.
inline bool suits_direct_writes(const char* path) noexcept {
    return file_system_at(path) == file_system_kind::overwrites_in_place;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
