#pragma once
// File and directory operations with which the disk-based stores survive a power failure.

#include <errno.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/io/detail/file_status.hpp>
#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

// Files are shrunk in steps of this size, because freeing much space at once stalls the log's
// syncs.
inline constexpr u64 shrink_step_bytes = 1u << 20;

inline std::string directory_above(const std::string& path) {
    const std::size_t slash = path.find_last_of('/');
    return slash == std::string::npos ? "." : path.substr(0, std::max<std::size_t>(slash, 1));
}

// Writes and syncs a small file. Its name is durable only after the caller syncs the directory.
template <class Files>
result<void> write_file(Files& files, const std::string& path, byte_span bytes,
                        file_mode mode) noexcept {
    auto file = files.open(path, mode);
    if (!file) return file.why();
    const std::array<byte_span, 1> pieces{bytes};
    const result<void> written = files.write_at(*file, 0, pieces);
    if (!written) return written;
    return files.sync_data(*file);
}

// Returns `corrupt` if the read at `offset` has failed with `why` because of an unreadable sector,
// and otherwise `why`. A failure of the whole disk may pass, so it must not count as corruption.
// `reread` must therefore keep failing while the disk delivers the first byte of `other_file`.
template <class Files>
error classify_read_error(Files& files, error why, u64 offset, const std::string& other_file,
                          const auto& reread) noexcept {
    if (!detail::is_unreadable(why)) return why;
    auto other = files.open(other_file, {});
    const auto is_disk_readable = [&] {
        if constexpr (requires { files.forget_cached(*other); }) files.forget_cached(*other);
        std::array<std::byte, 1> first;
        return files.read_at(*other, 0, first).value_or(0U) == first.size();
    };
    if (!other || !is_disk_readable()) return why;
    for (int retries = 0; retries < 3; ++retries) {
        if (!detail::is_unreadable(reread().why()) || !is_disk_readable()) return why;
    }
    return {errc::corrupt, 0, detail::store_errors.sector_unreadable, offset};
}

// Renames a directory. A rename that reports an error but took effect is treated as a success.
template <class Files>
result<void> move_directory(Files& files, const std::string& from, const std::string& to) noexcept {
    const result<void> renamed = files.rename(from, to);
    if (renamed || files.list(from).why().code != errc::not_found) return renamed;
    return files.list(to) ? result<void>() : renamed;
}

// Frees a file's space in small steps before the caller removes it. Errors are ignored, because the
// removal frees any space that remains. A file with a second link is left alone, because it may be
// an operator's copy.
template <class Files>
void shrink_file(Files& files, const std::string& path) noexcept {
    if constexpr (detail::links_files<Files>) {
        if (files.link_count(path).value_or(0U) != 1) return;
    }
    auto file = files.open(path, {.write = true});
    if (!file) return;
    const result<u64> size = files.size(*file);
    if (!size) return;
    for (u64 left = *size; left > shrink_step_bytes;) {
        left -= shrink_step_bytes;
        if (!files.truncate(*file, left)) return;
    }
}

// Creates a directory, and syncs its parent so that the new directory survives a power failure. The
// parent must already exist.
template <class Files>
result<void> make_durable_directory(Files& files, const std::string& path) noexcept {
    const result<void> made = files.make_directory(path);
    if (!made) return made;
    const std::size_t slash = path.find_last_of('/');
    return files.sync_directory(slash == std::string::npos ? std::string(".")
                                                           : path.substr(0, slash + 1));
}

template <class Files>
result<void> remove_if_present(Files& files, const std::string& path) noexcept {
    const error why = files.remove(path).why();
    return why.code == errc::not_found ? error{} : why;
}

// Removes a directory and everything in it, without following the symbolic links in it. A missing
// file or directory is not an error.
template <class Files>
result<void> remove_tree(Files& files, const std::string& directory) noexcept {
    std::vector<std::string> directories{directory};
    for (std::size_t next = 0; next < directories.size(); ++next) {
        const result<std::vector<std::string>> names = files.list(directories[next]);
        if (!names) continue;  // It may be a plain file.
        for (const std::string& each : *names) {
            const std::string path = directories[next] + "/" + each;
            const error why = remove_if_present(files, path).why();
            if (why && why.os != ENOTEMPTY && why.os != EEXIST) return why;
            if (why) directories.push_back(path);
        }
    }
    for (; !directories.empty(); directories.pop_back()) {
        if (const error why = remove_if_present(files, directories.back()).why()) return why;
    }
    return {};
}

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
