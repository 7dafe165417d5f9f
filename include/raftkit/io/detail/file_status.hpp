#pragma once
// The optional members with which a `Files` type supports hard links.

#include <compare>
#include <concepts>
#include <string>

#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Identifies a file while it exists. A new file may get the id of a deleted one.
struct file_id {
    u64 device = 0, inode = 0;
    friend auto operator<=>(const file_id&, const file_id&) noexcept = default;
};

struct file_status {
    bool is_file = false, is_directory = false;  ///< A symbolic link is neither.
    file_id id;
    u64 bytes = 0;
    i64 modified_ns = 0;  ///< The time of the last write, or 0 if it is unknown.
};

template <class Files>
concept links_files = requires(Files& files, const std::string& path) {
    { files.hard_link(path, path) } -> std::same_as<result<void>>;
    { files.status_of(path) } -> std::same_as<result<file_status>>;
    { files.link_count(path) } -> std::same_as<result<u64>>;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
