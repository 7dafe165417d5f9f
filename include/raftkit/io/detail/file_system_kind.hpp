#pragma once
// What the kind of a file system means for a log. Another system than Linux, and a server behind a
// network, says nothing of it.

#if defined(__linux__)
#include <linux/magic.h>
#include <sys/vfs.h>
#endif

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

enum class file_system_kind : unsigned char { other, overwrites_in_place, copies_on_write };

inline file_system_kind file_system_at(const char* path) noexcept {
#if defined(__linux__)
    constexpr unsigned zfs_magic = 0x2fc12fc1;  // of OpenZFS: not in the kernel's own list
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

// What a file has is written again into new blocks: a file that was filled ahead holds no room then
// (btrfs, OpenZFS and NILFS; their documents say so of fallocate, too).
inline bool copies_on_write(const char* path) noexcept {
    return file_system_at(path) == file_system_kind::copies_on_write;
}

// ext4 and XFS overwrite a file's blocks in place, straight from the caller's memory. The others
// copy on write, keep the file in memory anyway, or leave the matter to a server.
inline bool suits_direct_writes(const char* path) noexcept {
    return file_system_at(path) == file_system_kind::overwrites_in_place;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
