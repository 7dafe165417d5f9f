#pragma once
// Sections whose bytes stay in a file that is not the snapshot's: one that never changes, such as a
// table of an LSM tree. Its image names it (section_origin::referenced, external_id) and gives its
// bytes as ever; the store compares them and keeps the tails of their frames alone.
//
//   section-001.snap         tail 0 | tail 1 | ...      digests and checksums (layout.hpp)
//   external_id: 000007.sst  frame 0     | frame 1     | ...
//
// So a reader checks every byte as it does those of the store, and whoever gets the snapshot, a
// peer or another store, has all of it. external_id is a path: absolute, or from the directory of
// the store, so that both can be moved together.
//
// Removing a snapshot removes no such file: its owner does, when referenced_files()
// (published.hpp) does not name it any more. It asks in this order: which files do images
// hold that are alive, then referenced_files(), then it removes what is in neither. An image lives
// until its snapshot is published.

#include <errno.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/snapshot.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>
#include <raftkit/snapshot/store/file/layout.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

// `root`: the store's directory.
inline std::string place_of_reference(const std::string& root, const std::string& external_id) {
    return external_id.starts_with('/') ? external_id : root + "/" + external_id;
}

// A stored section, open for reading.
template <class Files>
struct section_file {
    typename Files::handle own;
    std::optional<typename Files::handle> referenced;  // has the bytes; `own` their tails
    bool is_shared = false;  // The checksums cover neither the snapshot's id nor the section.

    u64 place_of_frame(u64 frame, u32 chunk_bytes) const noexcept {  // where its bytes are
        return frame * (u64{chunk_bytes} + (referenced ? 0 : frame_tail_bytes));
    }
    u64 place_of_tail(u64 frame, u32 chunk_bytes, u64 frame_bytes) const noexcept {  // in `own`
        return referenced ? frame * frame_tail_bytes
                          : place_of_frame(frame, chunk_bytes) + frame_bytes;
    }
    typename Files::handle& bytes() noexcept { return referenced ? *referenced : own; }
};

// No file is there, and asking again would find none: the disk itself is sound.
inline bool names_no_file(const error& why) noexcept {
    return why.code == errc::not_found || why.os == EISDIR || why.os == ENOTDIR ||
           why.os == ENAMETOOLONG || why.os == ELOOP;
}

// Section `number` of the snapshot in `directory`. What is missing is `corrupt`.
template <class Files>
result<section_file<Files>> open_section(Files& files, const std::string& directory,
                                         const section_meta& of, u32 number) noexcept {
    const auto failed = [number](error why, const char* missing) {
        return names_no_file(why) ? error{errc::corrupt, why.os, missing, number} : why;
    };
    const bool is_shared = detail::is_shared_file(of);
    auto own = files.open(is_shared ? shared_tails_path(directory, number)
                                    : directory + "/" + section_file_name(number),
                          {});
    if (!own) return failed(own.why(), detail::store_errors.file_section_missing);
    section_file<Files> made{std::move(*own), {}, is_shared};
    if (of.origin != section_origin::referenced) return made;
    auto other =
        files.open(is_shared ? shared_data_path(directory, number)
                             : place_of_reference(directory_above(directory), of.external_id),
                   file_mode{});
    if (!other) return failed(other.why(), detail::store_errors.file_reference_missing);
    made.referenced.emplace(std::move(*other));
    return made;
}

// Reads and verifies one chunk of `size` bytes. If `into` has space after the chunk, the frame's
// tail may be read there, which saves a system call.
template <class Files>
result<void> read_frame(Files& files, section_file<Files>& from, snapshot_id id, u32 section,
                        u64 frame, u32 chunk_bytes, mutable_byte_span into, u64 size) noexcept {
    if (const u64 stored = size + frame_tail_bytes; !from.referenced && stored <= into.size())
        return read_frame(files, from.own, id, section, frame, chunk_bytes, into.first(stored));
    const mutable_byte_span bytes = into.first(size);
    std::array<std::byte, frame_tail_bytes> tail;
    const u64 at = from.place_of_frame(frame, chunk_bytes);
    const result<u64> got = files.read_at(from.bytes(), at, bytes);
    if (!got) return got.why();
    const result<u64> rest =
        files.read_at(from.own, from.place_of_tail(frame, chunk_bytes, bytes.size()), tail);
    if (!rest) return rest.why();
    if (*got != bytes.size() || *rest != tail.size() ||
        tail != frame_tail(from.is_shared ? snapshot_id{} : id, from.is_shared ? 0 : section, frame,
                           bytes, load_digest(tail.data())))
        return error{errc::corrupt, 0, detail::store_errors.file_chunk_corrupt, at};
    return {};
}

// What a section that is being saved refers to. The log before the snapshot is given up next: the
// file must hold what the image says of it, and outlive a power cut.
template <class Files>
class referenced_file {
public:
    static result<referenced_file> open(Files& files, const std::string& root,
                                        const std::string& external_id) noexcept {
        if (external_id.empty())
            return error{errc::invalid_option, 0, detail::snapshot_errors.empty_reference};
        std::string path = place_of_reference(root, external_id);
        auto file = files.open(path, file_mode{});
        if (!file) return file.why();
        return referenced_file(std::move(path), std::move(*file));
    }
    result<void> compare(Files& files, u64 offset, byte_span expected) noexcept {
        seen_.resize(expected.size());
        const result<u64> got = files.read_at(file_, offset, seen_);
        if (!got) return got.why();
        return *got == expected.size() &&
                       std::equal(expected.begin(), expected.end(), seen_.begin())
                   ? result<void>()
                   : other(offset);
    }
    // The image gave all of it.
    result<void> finish(Files& files, u64 bytes) noexcept {
        const result<u64> size = files.size(file_);
        if (!size) return size.why();
        if (*size != bytes) return other(bytes);
        const result<void> synced = files.sync_data(file_);
        return synced ? files.sync_directory(directory_above(path_)) : synced;
    }

private:
    referenced_file(std::string path, typename Files::handle file) noexcept
        : path_(std::move(path)), file_(std::move(file)) {}
    static error other(u64 at) noexcept {
        return {errc::corrupt, 0, detail::snapshot_errors.reference_differs, at};
    }

    std::string path_;
    typename Files::handle file_;
    std::vector<std::byte> seen_;
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
