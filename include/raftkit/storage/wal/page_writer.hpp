#pragma once
// Writes to a segment file, either through the page cache or with direct I/O. In both modes the
// disk receives whole pages, and the start of the first page keeps its existing bytes. A file uses
// one mode at a time, and has no unsynced data in the page cache when its mode changes.
//
//   buffered   the caller's buffers in place, plus zeros up to the end of an uncached page
//   direct     | start of the page, saved from the last frame | the buffers, copied | zeros |

#include <errno.h>

#include <algorithm>
#include <array>
#include <cstring>

#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/io/detail/direct_io.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/storage/wal/options.hpp>
#include <raftkit/storage/wal/segment.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace marks {
RAFTKIT_DECLARE_MARK(wal_direct_write);
RAFTKIT_DECLARE_MARK(wal_direct_refused);
}  // namespace marks

namespace wal_disk {

inline constexpr u64 fill_piece_bytes = 64u << 10;
// This array is never modified. It is page-aligned so that direct writes can use it.
alignas(page_bytes) inline std::array<std::byte, fill_piece_bytes> zero_bytes{};

// A segment that is open for writing.
template <files Files>
struct segment_file {
    typename Files::handle handle;
    file_name name;
    bool direct = false;
    u64 cached = 0;  // for a buffered file: the pages below this offset are in the page cache
    bool allocated = false;  // The file was given all its blocks without being zero-filled.
};

template <files Files>
class page_writer {
public:
    using file = segment_file<Files>;

    page_writer(Files files, const wal_options& options) : files_(files), options_(&options) {}

    // Chooses direct or buffered writes. Call it once, after the directory has been created.
    void choose_mode() noexcept;
    // Opens a segment in the chosen mode. The file must have no holes, because a direct write into
    // a hole waits for the file system's journal.
    result<file> open_filled(file_name name) noexcept;
    // Prepares to append at offset `end` of a synced file that is open in buffered mode. `filled`
    // means that the file has no holes. Such a file is reopened for direct writes if they are
    // enabled.
    result<void> resume(file& of, u64 end, bool filled) noexcept;

    // Writes a frame (the data of one group commit) of `bytes` bytes. The next frame must start at
    // the following sector boundary. The last element of `pieces` is reserved for the padding, and
    // is overwritten.
    result<void> append(file& to, u64 offset, std::span<byte_span> pieces, u64 bytes) noexcept;
    // Writes a frame header without records at the position of the next frame. The header is either
    // a mark, which proves the previous frame durable, or a seal, which states that the next
    // segment exists.
    result<void> note(file& to, u64 offset, byte_span header) noexcept {
        std::array<byte_span, 2> pieces{header, {}};
        return write(to, offset, pieces, header.size());
    }
    // Writes one whole page at any page-aligned offset.
    result<void> put_page(file& to, u64 offset, byte_span page) noexcept;

private:
    static constexpr std::size_t direct_bytes_max = 1u << 20;  // larger frames take several writes
    // Only writes of at least this size use huge_buffer_, which is backed by a huge page. A log
    // that makes only smaller writes never touches that memory, so it costs nothing.
    static constexpr u64 huge_from_bytes = 32u << 10;

    result<void> write(file& to, u64 offset, std::span<byte_span> pieces, u64 bytes) noexcept;
    result<void> write_direct(file& to, u64 offset, std::span<const byte_span> pieces) noexcept;
    result<void> fall_back_to_buffered(file& of, const error& why) noexcept;
    result<typename Files::handle> open(file_name name, bool direct) noexcept {
        name_file(path_, options_->directory, name);
        return files_.open(path_, {true, false, false, direct, options_->file_mode});
    }

    Files files_;
    const wal_options* options_;
    bool direct_ = false;  // the mode for files that are opened from now on
    detail::direct_buffer buffer_, huge_buffer_;
    const std::byte* last_page_ = nullptr;              // the last page of the latest direct write
    std::array<std::byte, page_bytes> partial_page_{};  // the page in which the last frame ends
    std::string path_;
};

template <files Files>
void page_writer<Files>::choose_mode() noexcept {
    using mode = wal_options::write_mode;
    bool wanted = options_->writes == mode::direct;
    if constexpr (requires { files_.suits_direct_writes(options_->directory); }) {
        // A direct write waits for the disk, and wal_sync::none_unsafe promises not to wait. The
        // automatic mode therefore considers direct writes only with wal_sync::data.
        if (options_->writes == mode::automatic && options_->sync == wal_sync::data)
            wanted = files_.suits_direct_writes(options_->directory);
    }
    direct_ = wanted && buffer_.allocate(direct_bytes_max);
    if (direct_ && options_->segment_bytes >= direct_bytes_max) maybe(huge_buffer_.allocate_huge());
}

template <files Files>
auto page_writer<Files>::open_filled(file_name name) noexcept -> result<file> {
    auto opened = open(name, direct_);
    if (!opened) return opened.why();
    return file{std::move(*opened), name, direct_};
}

template <files Files>
result<void> page_writer<Files>::resume(file& of, u64 end, bool filled) noexcept {
    of.cached = round_up(end, page_bytes);
    if (!direct_ || !filled) return {};
    const auto front =
        mutable_byte_span(partial_page_).first(static_cast<std::size_t>(end % page_bytes));
    const auto read = files_.read_at(of.handle, end - front.size(), front);
    if (!read) return read.why();
    if (*read != front.size()) return error{errc::io, 0, detail::storage_errors.newest_shrank, end};
    auto reopened = open_filled(of.name);
    if (!reopened) return reopened.why();
    of = std::move(*reopened);
    return {};
}

template <files Files>
result<void> page_writer<Files>::append(file& to, u64 offset, std::span<byte_span> pieces,
                                        u64 bytes) noexcept {
    if (auto done = write(to, offset, pieces, bytes); !done) return done;
    if (!to.direct) return {};
    const u64 front = round_up(offset + bytes, sector_bytes) % page_bytes;
    std::memcpy(partial_page_.data(), last_page_, static_cast<std::size_t>(front));
    return {};
}

template <files Files>
result<void> page_writer<Files>::put_page(file& to, u64 offset, byte_span page) noexcept {
    RAFTKIT_ASSERT(offset % page_bytes == 0);
    RAFTKIT_ASSERT(page.size() == page_bytes);
    if (to.direct) {
        const auto done = write_direct(to, offset, std::span(&page, 1));
        if (done) return done;
        if (auto buffered = fall_back_to_buffered(to, done.why()); !buffered) return buffered;
    }
    return files_.write_at(to.handle, offset, std::span(&page, 1));
}

template <files Files>
result<void> page_writer<Files>::write(file& to, u64 offset, std::span<byte_span> pieces,
                                       u64 bytes) noexcept {
    pieces.back() = {};
    if (to.direct) {
        const auto done = write_direct(to, offset, pieces);
        if (done) return done;
        if (auto buffered = fall_back_to_buffered(to, done.why()); !buffered) return buffered;
    }
    // Pad to the end of the page, or the kernel would first read the uncached page from disk.
    if (const u64 end = offset + bytes; end > to.cached) {
        to.cached = round_up(end, page_bytes);
        pieces.back() = byte_span(zero_bytes).first(static_cast<std::size_t>(to.cached - end));
    }
    return files_.write_at(to.handle, offset, pieces);
}

template <files Files>
result<void> page_writer<Files>::write_direct(file& to, u64 offset,
                                              std::span<const byte_span> pieces) noexcept {
    RAFTKIT_MARK(wal_direct_write);
    u64 bytes = 0;
    for (const byte_span piece : pieces) bytes += piece.size();
    const bool huge = bytes >= huge_from_bytes && !huge_buffer_.bytes().empty();
    const mutable_byte_span buffer = (huge ? huge_buffer_ : buffer_).bytes();
    auto used = static_cast<std::size_t>(offset % page_bytes);
    offset -= used;
    std::memcpy(buffer.data(), partial_page_.data(), used);
    for (byte_span piece : pieces) {
        while (!piece.empty()) {
            if (used == buffer.size()) {
                const byte_span full = buffer;
                if (auto done = files_.write_at(to.handle, offset, std::span(&full, 1)); !done)
                    return done;
                offset += std::exchange(used, 0);
            }
            const std::size_t taken = std::min(piece.size(), buffer.size() - used);
            detail::copy_for_device(buffer.data() + used, piece.first(taken));
            used += taken;
            piece = piece.subspan(taken);
        }
    }
    const byte_span pages = buffer.first(static_cast<std::size_t>(round_up(used, page_bytes)));
    std::memset(buffer.data() + used, 0, pages.size() - used);
    last_page_ = pages.last(page_bytes).data();
    return files_.write_at(to.handle, offset, std::span(&pages, 1));
}

// Switches to buffered writes after EINVAL. A file system may accept O_DIRECT but reject the
// writes, for example if its blocks are larger than a page. Earlier writes are safe, because a sync
// on the new descriptor covers the whole file.
template <files Files>
result<void> page_writer<Files>::fall_back_to_buffered(file& of, const error& why) noexcept {
    if (why.os != EINVAL) return why;
    RAFTKIT_MARK(wal_direct_refused);
    direct_ = false;
    auto reopened = open(of.name, false);
    if (!reopened) return reopened.why();
    of = file{.handle = std::move(*reopened), .name = of.name, .allocated = of.allocated};
    return {};
}

}  // namespace wal_disk

RAFTKIT_NAMESPACE_END
