#pragma once
// The directory layout of a file store. Snapshots are ordered by their parsed ids, never by the
// text of their names (known bug 51 in tests/scenarios.md).
//
//   snap/store.lock
//        staging-<id>/                      a snapshot being written; resumable if it contains the
//                                           manifest of an install
//        snap-<index:020>-<term:010>-<nonce:016x>/
//            section-000.snap ...           a section's frames (../frames.hpp); only their tails
//                                           if it references an external file (reference.hpp)
//            shared/1.data, 1.tails ...     an immutable file and its tails (shared_files.hpp)
//            manifest.snap                  the snapshot is listed only if this file is valid
//            installing.snap                an empty marker that settle() removes
//        trash-<id>[-n]/                    a removed snapshot whose space is freed gradually
//        snap-<id>.corrupt[-n]/             a quarantined snapshot, kept only for inspection

#include <array>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/snapshot/store/frames.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

inline constexpr std::string_view staging_prefix = "staging-", trash_prefix = "trash-";
inline constexpr const char* manifest_name = "manifest.snap";
inline constexpr const char* installing_name = "installing.snap";
inline constexpr const char* store_lock_name = "store.lock";

/// Returns the name of the file that holds `section` within a snapshot's directory.
inline std::string section_file_name(u32 section) {
    std::array<char, 32> text;
    const int size = std::snprintf(text.data(), text.size(), "section-%03u.snap", section);
    return std::string(text.data(), static_cast<std::size_t>(size));
}

/// Returns the id in the directory name of a published snapshot, or nullopt for any other name.
inline std::optional<snapshot_id> published_id(std::string_view name) {
    return id_in(name, published_prefix);
}

/// Returns the id in the directory name of a quarantined snapshot, or nullopt for any other name.
inline std::optional<snapshot_id> quarantined_id(std::string_view name) {
    const std::size_t suffix = name.find(".corrupt");
    return suffix != std::string_view::npos ? published_id(name.substr(0, suffix)) : std::nullopt;
}

// Shared files have their own subdirectory, because every release truncates the files that lie
// directly in a removed snapshot's directory.
inline std::string shared_directory(const std::string& snapshot) { return snapshot + "/shared"; }
inline std::string shared_data_path(const std::string& snapshot, u32 section) {
    return shared_directory(snapshot) + "/" + std::to_string(section) + ".data";
}
inline std::string shared_tails_path(const std::string& snapshot, u32 section) {
    return shared_directory(snapshot) + "/" + std::to_string(section) + ".tails";
}
/// Returns the file of a section within the directory of its snapshot.
inline std::string section_path(const std::string& directory, const snapshot_manifest& snapshot,
                                u32 section) {
    if (section < snapshot.sections.size() && detail::is_shared_file(snapshot.sections[section]))
        return shared_data_path(directory, section);
    return directory + "/" + section_file_name(section);
}

/// Returns the offset of frame number `frame` within its section file. A frame is one chunk
/// followed by its digest and checksum.
inline u64 place_of_frame(u64 frame, u32 chunk_bytes) noexcept {
    return frame * (u64{chunk_bytes} + frame_tail_bytes);
}
/// Reads and verifies one frame: a chunk followed by its digest and checksum. The size of `into`
/// must be the chunk's length plus frame_tail_bytes. Fails with `corrupt` unless the bytes are
/// exactly those that were written.
template <class Files>
result<void> read_frame(Files& files, typename Files::handle& file, snapshot_id id, u32 section,
                        u64 frame, u32 chunk_bytes, mutable_byte_span into) noexcept {
    const u64 at = place_of_frame(frame, chunk_bytes);
    const result<u64> got = files.read_at(file, at, into);
    if (!got) return got.why();
    if (*got != into.size() || !is_frame(id, section, frame, into))
        return error{errc::corrupt, 0, detail::store_errors.file_chunk_corrupt, at};
    return {};
}

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
