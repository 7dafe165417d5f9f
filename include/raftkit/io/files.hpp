#pragma once
// The seam between the kit and a disk. The WAL and the file snapshots are templates over `Files`,
// so that the simulator runs the real ones on a disk that tears, loses, rots, fills up and crashes
// between any two calls. posix_files is the real one: plain libc calls, positional, nothing mapped
// (a bad sector would be a SIGBUS).

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <concepts>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/errors/io.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/io/detail/descriptor_reserve.hpp>
#include <raftkit/io/detail/direct_io.hpp>
#include <raftkit/io/detail/file_error.hpp>
#include <raftkit/io/detail/file_status.hpp>
#include <raftkit/io/detail/file_system_kind.hpp>
#include <raftkit/io/detail/piece_cursor.hpp>

#if defined(__APPLE__)
#include <sys/mount.h>
#endif

RAFTKIT_NAMESPACE_BEGIN

struct file_mode {
    bool write = false;      // read only otherwise
    bool create = false;     // if it is missing
    bool exclusive = false;  // it must be missing
    bool direct = false;     // past the page cache where the file system allows it; callers align
    u32 permissions = 0640;
};

// An open file; closes itself.
class posix_file {
public:
    posix_file() noexcept = default;
    explicit posix_file(int fd) noexcept : fd_(fd) {}
    posix_file(posix_file&& other) noexcept
        : fd_(std::exchange(other.fd_, -1)),
          lost_(other.lost_),
          behind_(other.behind_),
          locked_by_(other.locked_by_) {}
    posix_file& operator=(posix_file&& other) noexcept {
        std::swap(fd_, other.fd_);
        std::swap(lost_, other.lost_);
        std::swap(behind_, other.behind_);
        std::swap(locked_by_, other.locked_by_);
        return *this;
    }
    ~posix_file() {
        if (fd_ < 0) return;
        // close() would not release the lock while a forked child has a copy of the descriptor.
        if (locked_by_ != 0 && locked_by_ == ::getpid()) ::flock(fd_, LOCK_UN);
        ::close(fd_);
        detail::descriptors_for_files.refill();
    }

    bool is_open() const noexcept { return fd_ >= 0; }
    int fd() const noexcept { return fd_; }

private:
    friend class posix_files;

    int fd_ = -1;
    // The errno of a write-back that failed. Linux tells it once for each descriptor, and counts
    // the pages as clean: the next sync would say that all is well.
    int lost_ = 0;
    bool behind_ = false;  // write_behind() is there: it has worked
    pid_t locked_by_ = 0;  // The process that locked the file, if any.
};

// Blocking; every failure is an error that names its place, and `detail` the offset where there is
// one. Stateless: copies are alike, and several threads may use them at once.
class posix_files {
public:
    using handle = posix_file;

    result<handle> open(const std::string& path, file_mode mode) noexcept;
    // Bytes read; fewer than asked for only at the end of the file.
    result<u64> read_at(handle& file, u64 offset, mutable_byte_span into) noexcept;
    // All of the pieces, one after the other, or an error.
    result<void> write_at(handle& file, u64 offset, std::span<const byte_span> pieces) noexcept;
    // After an error of this or of write_behind() the handle has no other answer.
    result<void> sync_data(handle& file) noexcept;
    // What was written below `upto` starts on its way to the disk, and all but the last `behind`
    // bytes of it have arrived. Durable is none of it before sync_data().
    result<void> write_behind(handle& file, u64 upto, u64 behind) noexcept;
    // What is durable of it is read from the disk next, not from memory. A hint.
    void forget_cached(handle& file) noexcept;
    // These bytes will be read soon. A hint.
    void read_ahead(handle& file, u64 offset, u64 bytes) noexcept;
    result<u64> size(handle& file) noexcept;
    result<void> truncate(handle& file, u64 bytes) noexcept;
    result<void> rename(const std::string& from, const std::string& to) noexcept;
    result<void> remove(const std::string& path) noexcept;  // a file or an empty directory
    result<std::vector<std::string>> list(const std::string& directory) noexcept;  // names, sorted
    result<void> make_directory(const std::string& path) noexcept;  // 0750; an existing one is fine
    // Creations, renames and removals in it are durable only after this.
    result<void> sync_directory(const std::string& path) noexcept;
    // Exclusive against other processes and other handles, until the handle closes; `busy` if
    // somebody has it.
    result<handle> lock(const std::string& path) noexcept;
    /// Excludes lock() without write access. If the file is missing, no process holds the lock, and
    /// the result is a closed handle.
    result<handle> lock_read_only(const std::string& path) noexcept;
    /// Returns the largest u64 if the file system reports no size. A data directory's
    /// `directory_bytes_max` lowers the result for every path in it.
    result<u64> free_bytes(const std::string& directory) noexcept;
    bool copies_on_write(const std::string& directory) noexcept {
        return detail::copies_on_write(directory.c_str());
    }
    bool suits_direct_writes(const std::string& directory) noexcept {
        return detail::suits_direct_writes(directory.c_str());
    }
    /// Reserves the first `bytes` of a new file without writing them. They read as zeros.
    /// Returns false if the disk is full, or the system or the file system does not support this.
    bool allocate_blocks([[maybe_unused]] handle& file, [[maybe_unused]] u64 bytes) noexcept {
#if RAFTKIT_DETAIL_LINUX
        return ::fallocate(file.fd(), 0, 0, static_cast<off_t>(bytes)) == 0;
#else
        return false;
#endif
    }
    /// Returns true if `file`, which was named `path`, has been deleted while it was open.
    bool is_deleted(handle& file, const std::string& path) noexcept;
    /// Gives the file `from` the additional name `to`, which must not exist.
    result<void> hard_link(const std::string& from, const std::string& to) noexcept;
    /// Describes `path` itself, even if it is a symbolic link.
    result<detail::file_status> status_of(const std::string& path) noexcept;
    /// Returns the number of names that the file has.
    result<u64> link_count(const std::string& path) noexcept;
    // Some descriptors of the process are kept for these calls from now on.
    void keep_descriptors() noexcept { detail::descriptors_for_files.enable(); }

private:
    static error lost(handle& file, const char* where, u64 detail = 0) noexcept;
};

namespace need {
template <class F>
concept files_open = requires(F& f, const std::string& path, file_mode mode) {
    typename F::handle;
    { f.open(path, mode) } noexcept -> std::same_as<result<typename F::handle>>;
};
template <class F>
concept files_read = requires(F& f, typename F::handle& file, u64 offset, mutable_byte_span into) {
    { f.read_at(file, offset, into) } noexcept -> std::same_as<result<u64>>;
};
template <class F>
concept files_write =
    requires(F& f, typename F::handle& file, u64 offset, std::span<const byte_span> pieces) {
        { f.write_at(file, offset, pieces) } noexcept -> std::same_as<result<void>>;
    };
template <class F>
concept files_sync = requires(F& f, typename F::handle& file) {
    { f.sync_data(file) } noexcept -> std::same_as<result<void>>;
};
template <class F>
concept files_size = requires(F& f, typename F::handle& file) {
    { f.size(file) } noexcept -> std::same_as<result<u64>>;
};
template <class F>
concept files_truncate = requires(F& f, typename F::handle& file, u64 bytes) {
    { f.truncate(file, bytes) } noexcept -> std::same_as<result<void>>;
};
template <class F>
concept files_rename = requires(F& f, const std::string& from, const std::string& to) {
    { f.rename(from, to) } noexcept -> std::same_as<result<void>>;
};
template <class F>
concept files_remove = requires(F& f, const std::string& path) {
    { f.remove(path) } noexcept -> std::same_as<result<void>>;
};
template <class F>
concept files_list = requires(F& f, const std::string& directory) {
    { f.list(directory) } noexcept -> std::same_as<result<std::vector<std::string>>>;
};
template <class F>
concept files_make_directory = requires(F& f, const std::string& path) {
    { f.make_directory(path) } noexcept -> std::same_as<result<void>>;
};
template <class F>
concept files_sync_directory = requires(F& f, const std::string& path) {
    { f.sync_directory(path) } noexcept -> std::same_as<result<void>>;
};
template <class F>
concept files_lock = requires(F& f, const std::string& path) {
    { f.lock(path) } noexcept -> std::same_as<result<typename F::handle>>;
};
template <class F>
concept files_free_bytes = requires(F& f, const std::string& directory) {
    { f.free_bytes(directory) } noexcept -> std::same_as<result<u64>>;
};
}  // namespace need

// Files are copied into every engine and store that uses them, so a copy must be cheap and mean the
// same disk.
template <class F>
concept files = std::copyable<F> && need::files_open<F> && need::files_read<F> &&
                need::files_write<F> && need::files_sync<F> && need::files_size<F> &&
                need::files_truncate<F> && need::files_rename<F> && need::files_remove<F> &&
                need::files_list<F> && need::files_make_directory<F> &&
                need::files_sync_directory<F> && need::files_lock<F> && need::files_free_bytes<F>;
static_assert(files<posix_files>);

namespace detail {

// The first directory_limit sets the function. From then on, posix_files counts its writes.
inline std::atomic<u64 (*)(const std::string& directory, u64 free) noexcept> clamp_free_bytes{};
inline std::atomic<u64> bytes_written{0};

// No descriptor was free, in this process or in the system: the call did nothing, and the same one
// may succeed a moment later.
inline bool lacks_descriptor(const error& why) noexcept {
    return why.os == EMFILE || why.os == ENFILE;
}

// Of a first call: the system, the file system or a sandbox has none. Behind one that worked the
// same number is a failure of the disk.
inline bool says_no_such_call(int os) noexcept {
    return os == ENOSYS || os == EPERM || os == EINVAL || os == EOPNOTSUPP || os == ESPIPE;
}

// Syncs the data and the metadata of a file or a directory. Returns 0 on success.
//
// On macOS, fsync leaves the data in the drive's volatile cache. A file system that lacks
// F_FULLFSYNC therefore fails here, because falling back to fsync could lose acknowledged entries.
inline int full_sync(int fd) noexcept {
#if defined(__APPLE__)
    return ::fcntl(fd, F_FULLFSYNC) == -1 ? -1 : 0;
#else
    return ::fsync(fd);
#endif
}

inline int open_file(const char* path, int flags, u32 permissions = 0) noexcept {
    return detail::descriptors_for_files.open_with(
        [&] { return ::open(path, flags, static_cast<mode_t>(permissions)); });
}

}  // namespace detail

inline result<posix_file> posix_files::open(const std::string& path, file_mode mode) noexcept {
    int flags = O_CLOEXEC | (mode.write ? O_RDWR : O_RDONLY);
    if (mode.create) flags |= O_CREAT;
    if (mode.exclusive) flags |= O_CREAT | O_EXCL;
    int wanted = flags;
#if defined(O_DIRECT)
    if (mode.direct) wanted |= O_DIRECT;
#endif
    for (;;) {
        const int fd = detail::open_file(path.c_str(), wanted, mode.permissions);
        if (fd >= 0) return posix_file(fd);
        if (errno == EINTR) continue;
        if (errno == EINVAL && wanted != flags) {  // tmpfs and others have no direct access
            wanted = flags & ~O_EXCL;              // the refused open may have created it
            continue;
        }
        return detail::path_error(detail::io_errors.open, errno, path);
    }
}

inline result<u64> posix_files::read_at(handle& file, u64 offset, mutable_byte_span into) noexcept {
    u64 done = 0;
    while (done < into.size()) {
        const auto taken = ::pread(file.fd(), into.data() + done, into.size() - done,
                                   static_cast<off_t>(offset + done));
        if (taken < 0 && errno == EINTR) continue;
        if (taken < 0)
            return detail::handle_error(detail::io_errors.read, errno, file.fd(), offset + done);
        if (taken == 0) break;
        done += static_cast<u64>(taken);
    }
    return done;
}

inline result<void> posix_files::write_at(handle& file, u64 offset,
                                          std::span<const byte_span> pieces) noexcept {
    constexpr std::size_t vectors_max = 1024;  // IOV_MAX on Linux, macOS and FreeBSD
    std::array<iovec, vectors_max> vectors;
    detail::piece_cursor cursor(pieces);
    while (!cursor.at_end()) {
        const int count = cursor.fill(vectors);
        const auto taken = ::pwritev(file.fd(), vectors.data(), count, static_cast<off_t>(offset));
        if (taken < 0 && errno == EINTR) continue;
        if (taken < 0)
            return detail::handle_error(detail::io_errors.write, errno, file.fd(), offset);
        if (taken == 0)
            return detail::handle_error(detail::io_errors.write, EIO, file.fd(),
                                        offset);  // no progress, no reason
        if (detail::clamp_free_bytes.load(std::memory_order_relaxed) != nullptr)
            detail::bytes_written += static_cast<u64>(taken);
        offset += static_cast<u64>(taken);
        cursor.advance(static_cast<u64>(taken));
    }
    return {};
}

// No retry after EINTR or anything else: a failed sync may have dropped the pages, and a second one
// proves nothing.
inline result<void> posix_files::sync_data(handle& file) noexcept {
    if (file.lost_ != 0)
        return detail::handle_error(detail::io_errors.earlier_write_lost, file.lost_, file.fd());
#if RAFTKIT_DETAIL_LINUX
    const int failed = ::fdatasync(file.fd());
#else
    // On FreeBSD, fdatasync need not store the metadata that is needed to read the data back.
    const int failed = detail::full_sync(file.fd());
#endif
    return failed != 0 ? lost(file, detail::io_errors.sync) : error{};
}

[[gnu::cold, gnu::noinline]] inline error posix_files::lost(handle& file, const char* where,
                                                            u64 detail) noexcept {
    file.lost_ = errno;
    return detail::handle_error(where, file.lost_, file.fd(), detail);
}

inline result<void> posix_files::write_behind(handle& file, u64 upto, u64 behind) noexcept {
#if RAFTKIT_DETAIL_LINUX && defined(SYNC_FILE_RANGE_WRITE)
    const auto settled = static_cast<off_t>(upto - std::min(upto, behind));
    const auto fresh = static_cast<off_t>(upto) - settled;
    // Nothing is waited for here, so no error is taken away from sync_data().
    if (::sync_file_range(file.fd(), settled, fresh, SYNC_FILE_RANGE_WRITE) != 0) {
        if (!file.behind_ && detail::says_no_such_call(errno)) return sync_data(file);
        return lost(file, detail::io_errors.write_behind, upto);
    }
    file.behind_ = true;
    const auto wait = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE;
    if (settled == 0 || ::sync_file_range(file.fd(), 0, settled, wait) == 0) return {};
    return lost(file, detail::io_errors.write_behind, upto);
#else
    // This call promises no durability, so it avoids F_FULLFSYNC, which would stall the whole
    // drive.
    (void)behind;
    if (file.lost_ != 0) return sync_data(file);
    return ::fsync(file.fd()) != 0 ? lost(file, detail::io_errors.write_behind, upto) : error{};
#endif
}

inline void posix_files::forget_cached(handle& file) noexcept {
#if defined(POSIX_FADV_DONTNEED)
    (void)::posix_fadvise(file.fd(), 0, 0, POSIX_FADV_DONTNEED);
#else
    (void)file;
#endif
}

inline void posix_files::read_ahead(handle& file, u64 offset, u64 bytes) noexcept {
#if defined(POSIX_FADV_WILLNEED)
    (void)::posix_fadvise(file.fd(), static_cast<off_t>(offset), static_cast<off_t>(bytes),
                          POSIX_FADV_WILLNEED);
#else
    (void)file, (void)offset, (void)bytes;
#endif
}

inline result<u64> posix_files::size(handle& file) noexcept {
    struct stat seen {};
    if (::fstat(file.fd(), &seen) != 0)
        return detail::handle_error(detail::io_errors.size, errno, file.fd());
    return static_cast<u64>(seen.st_size);
}

// The path confirms the result, in case a file system does not maintain link counts.
inline bool posix_files::is_deleted(handle& file, const std::string& path) noexcept {
    struct stat opened {};
    if (::fstat(file.fd(), &opened) != 0 || opened.st_nlink != 0) return false;
    struct stat named {};
    return ::stat(path.c_str(), &named) != 0 ? errno == ENOENT : named.st_ino != opened.st_ino;
}

inline result<void> posix_files::truncate(handle& file, u64 bytes) noexcept {
    while (::ftruncate(file.fd(), static_cast<off_t>(bytes)) != 0) {
        if (errno != EINTR)
            return detail::handle_error(detail::io_errors.truncate, errno, file.fd(), bytes);
    }
    return {};
}

inline result<void> posix_files::rename(const std::string& from, const std::string& to) noexcept {
    if (::rename(from.c_str(), to.c_str()) == 0) return {};
    const int failed = errno;
    return detail::path_error(detail::io_errors.rename, failed, from + " to " + to);
}

inline result<void> posix_files::hard_link(const std::string& from,
                                           const std::string& to) noexcept {
    if (::linkat(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), AT_SYMLINK_FOLLOW) == 0) return {};
    return detail::path_error(detail::io_errors.hard_link, errno, to);
}

inline result<detail::file_status> posix_files::status_of(const std::string& path) noexcept {
    struct stat seen {};
    if (::lstat(path.c_str(), &seen) != 0)
        return detail::path_error(detail::io_errors.status, errno, path);
    const detail::file_id id{static_cast<u64>(seen.st_dev), static_cast<u64>(seen.st_ino)};
#if defined(__APPLE__)
    const timespec modified = seen.st_mtimespec;
#else
    const timespec modified = seen.st_mtim;
#endif
    return detail::file_status{
        S_ISREG(seen.st_mode), S_ISDIR(seen.st_mode), id, static_cast<u64>(seen.st_size),
        static_cast<i64>(static_cast<u64>(modified.tv_sec) * 1'000'000'000U) + modified.tv_nsec};
}

inline result<u64> posix_files::link_count(const std::string& path) noexcept {
    if (struct stat seen{}; ::lstat(path.c_str(), &seen) == 0)
        return static_cast<u64>(seen.st_nlink);
    return detail::path_error(detail::io_errors.status, errno, path);
}

inline result<void> posix_files::remove(const std::string& path) noexcept {
    if (::unlink(path.c_str()) == 0) return {};
    const bool directory =
        errno == EISDIR || errno == EPERM;  // Linux and POSIX name it differently
    if (directory && ::rmdir(path.c_str()) == 0) return {};
    return detail::path_error(detail::io_errors.remove, errno, path);
}

inline result<std::vector<std::string>> posix_files::list(const std::string& directory) noexcept {
    const int fd = detail::open_file(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return detail::path_error(detail::io_errors.list, errno, directory);
    DIR* opened = ::fdopendir(fd);
    if (opened == nullptr) {
        const posix_file unread(fd);
        return detail::path_error(detail::io_errors.list, errno, directory);
    }
    std::vector<std::string> names;
    errno = 0;
    while (const dirent* each = ::readdir(opened)) {
        std::string name(each->d_name);
        if (name != "." && name != "..") names.push_back(std::move(name));
        errno = 0;
    }
    const int failed = errno;
    ::closedir(opened);
    detail::descriptors_for_files.refill();
    if (failed != 0) return detail::path_error(detail::io_errors.list, failed, directory);
    detail::heap_sort(names.data(), names.size(),
                      [](const std::string& a, const std::string& b) { return a < b; });
    return names;
}

inline result<void> posix_files::make_directory(const std::string& path) noexcept {
    if (::mkdir(path.c_str(), 0750) == 0) return {};
    const int failed = errno;
    struct stat seen {};
    if (failed == EEXIST && ::stat(path.c_str(), &seen) == 0 && S_ISDIR(seen.st_mode)) return {};
    return detail::path_error(detail::io_errors.make_directory, failed, path);
}

inline result<void> posix_files::sync_directory(const std::string& path) noexcept {
    const posix_file directory(detail::open_file(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory.is_open())
        return detail::path_error(detail::io_errors.sync_directory, errno, path);
    if (detail::full_sync(directory.fd()) != 0)
        return detail::path_error(detail::io_errors.sync_directory, errno, path);
    return {};
}

inline result<posix_file> posix_files::lock_read_only(const std::string& path) noexcept {
    posix_file file(detail::open_file(path.c_str(), O_RDONLY | O_CLOEXEC, 0));
    if (file.is_open() ? ::flock(file.fd(), LOCK_SH | LOCK_NB) == 0 : errno == ENOENT) return file;
    if (errno == EWOULDBLOCK)
        return detail::about({errc::busy, errno, detail::io_errors.lock}, path);
    return detail::path_error(detail::io_errors.lock, errno, path);
}

inline result<posix_file> posix_files::lock(const std::string& path) noexcept {
    posix_file file(detail::open_file(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0640));
    if (!file.is_open()) return detail::path_error(detail::io_errors.lock, errno, path);
    if (::flock(file.fd(), LOCK_EX | LOCK_NB) == 0) {
        file.locked_by_ = ::getpid();
        return file;
    }
    if (errno == EWOULDBLOCK)
        return detail::about({errc::busy, errno, detail::io_errors.lock}, path);
    return detail::path_error(detail::io_errors.lock, errno, path);
}

namespace detail {

constexpr u64 available_bytes(u64 blocks, u64 available, u64 unit_bytes) noexcept {
    // ramfs and some FUSE file systems accept writes, but report no size.
    if (blocks == 0 && available == 0) return ~u64{0};
    // FreeBSD reports a negative number once the superuser's reserve is in use.
    if (static_cast<i64>(available) < 0 && available > blocks) return 0;
    u64 bytes = 0;
    return __builtin_mul_overflow(available, unit_bytes, &bytes) ? ~u64{0} : bytes;
}

}  // namespace detail

inline result<u64> posix_files::free_bytes(const std::string& directory) noexcept {
    const auto limited = [&](u64 free) {
        const auto clamp = detail::clamp_free_bytes.load();
        return clamp != nullptr ? clamp(directory, free) : free;
    };
#if defined(__APPLE__)
    // statvfs counts blocks in 32 bits on macOS, which overflows at 16 TiB.
    if (struct statfs seen{}; ::statfs(directory.c_str(), &seen) == 0)
        return limited(detail::available_bytes(seen.f_blocks, seen.f_bavail, seen.f_bsize));
#else
    if (struct statvfs seen{}; ::statvfs(directory.c_str(), &seen) == 0)
        return limited(detail::available_bytes(seen.f_blocks, seen.f_bavail, seen.f_frsize));
#endif
    return detail::path_error(detail::io_errors.free_bytes, errno, directory);
}

RAFTKIT_NAMESPACE_END
