#pragma once
// The disk writes of the quorum probe (quorum_probe.hpp), a minimal replication loop that serves as
// a baseline. The probe cycles through as many zero-filled files as raftkit's log uses in this
// benchmark, and none of them starts in the page cache. A single rewritten file would stay cached,
// which a real log cannot rely on.

#include <span>

#include "cluster.hpp"

namespace bench::probe {

inline constexpr std::size_t sector_bytes = 512, page_bytes = 4096;

constexpr std::size_t round_up(std::size_t bytes, std::size_t unit) {
    return (bytes + unit - 1) / unit * unit;
}

[[noreturn]] inline void fail(const char* what, const std::string& where) {
    std::fprintf(stderr, "probe: cannot %s %s: %s; give another --directory\n", what, where.c_str(),
                 std::strerror(errno));
    _exit(1);
}

/// A page-aligned buffer, so that an O_DIRECT write needs no copy. It uses huge pages if the system
/// grants them, as the corresponding buffer of raftkit's log does.
class page_buffer {
public:
    std::byte* data() { return bytes_.get(); }
    std::size_t size() const { return size_; }
    void grow_to(std::size_t bytes) {
        if (bytes <= size_) return;
        constexpr std::size_t huge_page_bytes = std::size_t{2} << 20;
        const std::size_t size = round_up(bytes, huge_page_bytes);
        memory larger(static_cast<std::byte*>(std::aligned_alloc(huge_page_bytes, size)));
        if (larger == nullptr) fail("allocate", "a buffer");
        (void)madvise(larger.get(), size, MADV_HUGEPAGE);
        std::fill(std::copy_n(data(), size_, larger.get()), larger.get() + size, std::byte{});
        bytes_ = std::move(larger);
        size_ = size;
    }

private:
    struct deleter {
        void operator()(std::byte* bytes) const { std::free(bytes); }
    };
    using memory = std::unique_ptr<std::byte, deleter>;

    memory bytes_;
    std::size_t size_ = 0;
};

inline bool allows_direct_writes(const std::string& directory) {
    const std::string path = directory + "/direct";
    page_buffer page;
    page.grow_to(page_bytes);
    const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_DIRECT | O_CLOEXEC, 0640);
    const bool written = file >= 0 && pwrite(file, page.data(), page_bytes, 0) > 0;
    if (file >= 0) close(file);
    unlink(path.c_str());
    return written;
}

class log_files {
public:
    explicit log_files(const seat& node)
        : directory_(node.directory),
          file_bytes_(node.layout.segment_bytes),
          direct_(node.layout.writes == write_mode::direct) {
        for (unsigned k = 0; k < live_segments + spare_segments; ++k)
            files_.push_back(create_zero_filled(directory_ + "/log-" + std::to_string(k)));
    }
    /// Writes and syncs a batch. A direct write is padded to whole pages.
    void append(page_buffer& from, std::size_t bytes) {
        const std::size_t padded_bytes = round_up(bytes, direct_ ? page_bytes : sector_bytes);
        if (offset_ + padded_bytes > file_bytes_) {
            current_ = (current_ + 1) % files_.size();
            offset_ = 0;
        }
        const std::size_t written = direct_ ? padded_bytes : bytes;
        if (pwrite(files_[current_], from.data(), written, static_cast<off_t>(offset_)) !=
                static_cast<ssize_t>(written) ||
            fdatasync(files_[current_]) != 0)
            fail("write the log in", directory_);
        offset_ += padded_bytes;
    }

private:
    int create_zero_filled(const std::string& path) const {
        // Bypass the page cache if possible, as raftkit's log does when it preallocates segment
        // files.
        constexpr int flags = O_RDWR | O_CREAT | O_CLOEXEC;
        int file = open(path.c_str(), flags | O_DIRECT, 0640);
        if (file < 0) file = open(path.c_str(), flags, 0640);
        if (file < 0) fail("create", path);
        page_buffer zeros;
        zeros.grow_to(std::size_t{1} << 20);
        for (std::uint64_t at = 0; at < file_bytes_; at += zeros.size()) {
            const std::size_t bytes = std::min<std::uint64_t>(zeros.size(), file_bytes_ - at);
            if (pwrite(file, zeros.data(), bytes, static_cast<off_t>(at)) < 0) fail("fill", path);
        }
        if (fsync(file) != 0) fail("sync", path);
        (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
        close(file);
        file = open(path.c_str(), direct_ ? flags | O_DIRECT : flags, 0640);
        if (file < 0) fail("open", path);
        return file;
    }

    std::string directory_;
    std::uint64_t file_bytes_;
    bool direct_;
    std::vector<int> files_;
    std::size_t current_ = 0;
    std::uint64_t offset_ = 0;
};

}  // namespace bench::probe
