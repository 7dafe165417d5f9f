#pragma once
// Reads a file of secrets, and rejects it if other users can read it. Like PostgreSQL, it allows
// mode 0600, or 0640 if root owns the file, which is how Kubernetes and systemd provide secrets.
// The mode is checked on the open descriptor, so the file cannot be swapped after the check.

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <string>

#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct private_contents {
    std::size_t bytes = 0;
    bool repeatable = false;  // false for a pipe, where a second read is empty or blocks forever
};

enum class readers : u8 { owner, anybody };

constexpr bool is_private(u32 mode, u32 owner) noexcept {
    return (mode & (owner == 0 ? 037u : 077u)) == 0;
}

// Reads the file directly into `into`, so that no other buffer keeps a copy. The call blocks. If
// the bytes read fill `into`, the file may be longer. `readers::anybody` skips the check of the
// file's permissions.
inline result<private_contents> read_private_file(const std::string& path, mutable_byte_span into,
                                                  readers who = readers::owner) {
    const posix_file file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
    if (!file.is_open()) return path_error(io_errors.open, errno, path);
    struct stat status {};
    if (::fstat(file.fd(), &status) != 0) return path_error(io_errors.open, errno, path);
    if (S_ISDIR(status.st_mode))
        return about({errc::invalid_option, 0, io_errors.is_directory}, path);
    private_contents made{0, S_ISREG(status.st_mode)};
    // Permissions are not checked for a pipe, which stores nothing, or for a file without a name
    // (memfd_create), which cannot be opened by path.
    const bool checks_permissions =
        who == readers::owner && made.repeatable && status.st_nlink != 0;
    if (checks_permissions && !is_private(status.st_mode, status.st_uid)) {
        std::array<char, 16> mode{};
        std::snprintf(mode.data(), mode.size(), " (mode %04o)", status.st_mode & 0777u);
        return about({errc::invalid_option, 0, io_errors.file_not_private}, path + mode.data());
    }
    while (made.bytes < into.size()) {
        const auto got = ::read(file.fd(), into.data() + made.bytes, into.size() - made.bytes);
        if (got == 0) break;
        if (got > 0) made.bytes += static_cast<std::size_t>(got);
        if (got < 0 && errno != EINTR)
            return about_numbered(file_error(io_errors.read, errno, made.bytes), path);
    }
    return made;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
