#pragma once
// Recognizes the sections that hold the files of a directory snapshot (checkpoints.hpp).
//
// The snapshot's first section lists the files' paths. The name of a file's section contains only
// the end of its path, so that the largest manifest fits into one message of the default size.

#include <string>
#include <string_view>

#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr u32 directory_entries_max = 65'535;
inline constexpr std::string_view immutable_file_prefix = "raftkit:imm:",
                                  mutable_file_prefix = "raftkit:mut:";

inline std::string file_section_name(std::string_view path, bool is_immutable) {
    constexpr std::size_t suffix_bytes_max = 12;
    path.remove_prefix(path.rfind('/') + 1);
    if (path.size() > suffix_bytes_max) path.remove_prefix(path.size() - suffix_bytes_max);
    return std::string(is_immutable ? immutable_file_prefix : mutable_file_prefix).append(path);
}
inline bool is_immutable_file(const section_meta& section) noexcept {
    return section.name.starts_with(immutable_file_prefix);
}
inline bool is_file_section(const section_meta& section) noexcept {
    return is_immutable_file(section) || section.name.starts_with(mutable_file_prefix);
}
/// Returns whether a file store keeps the section as a plain file in the snapshot's own directory.
/// Other snapshots and the state machine may have hard links to that file.
inline bool is_shared_file(const section_meta& section) noexcept {
    return section.origin == section_origin::referenced && section.external_id.empty() &&
           is_immutable_file(section);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
