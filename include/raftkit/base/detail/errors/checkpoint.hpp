#pragma once
// The errors of directory snapshots (checkpoints.hpp).

#include <string_view>

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// clang-format off
inline constexpr struct checkpoint_error_group : error_group {
    message contains_node{"checkpoint: the state directory contains a node",
        "the state directory[ @] contains the data directory of a node, which adopting a snapshot "
        "would delete", "Keep the state in a directory of its own"};
    message file_changed{"checkpoint: a file changed",
        "[the file @|a file] of a checkpoint changed during or after a snapshot",
        "Copy such files into the checkpoint instead of linking them"};
    message file_corrupt{"checkpoint: an immutable file is corrupt",
        "the state machine's immutable file[ @] is unreadable or no longer matches its checksum",
        "Check the disk, and that is_immutable() accepts only files that never change. The node "
        "fetches the state from another voter, or needs a backup if there is none"};
    message index_corrupt{"checkpoint: an invalid list of files",
        "a directory snapshot has an invalid list of files, or names a file outside its directory",
        "Use another snapshot or backup"};
    message not_directory_snapshot{"checkpoint: another kind of snapshot",
        "the snapshot was not written by a state machine with directory snapshots",
        "Restore it with the version of the application that wrote it"};
    message not_replaceable{"checkpoint: the state directory cannot be replaced",
        "the state directory[ @] cannot be replaced by renaming it",
        "Return the path of an ordinary directory from state_directory(), not of a symbolic link"};
    message offer_too_large{"checkpoint: the manifest exceeds a message",
        "the manifest of a directory snapshot has # bytes, which do not fit into a message",
        "Raise command_bytes_max to at least that size on every member"};
    message state_corrupt{"checkpoint: the state is corrupt",
        "the state machine has found corrupt data in its files[ (@)]",
        "Check the disk. With corruption::repair, the node fetches the state from the leader. "
        "Otherwise follow \"Wipe or restore a state on disk\" in docs/operations/runbook.md"};
    message too_many_files{"checkpoint: too many files",
        "a checkpoint has more than # files and directories",
        "Configure the storage engine to write larger files"};
    message unsupported_entry{"checkpoint: an unsupported entry",
        "[@|an entry] of a checkpoint is neither a regular file nor a directory, or its relative "
        "path is longer than 1024 bytes", "Leave it out of the checkpoint"};
    message unverified_files{"checkpoint: the shared files are unverified",
        "a corrupt snapshot shares files with the state machine, so the node verifies them"};
} checkpoint_errors;
// clang-format on

inline bool is_corrupt_state_file(const error& why) noexcept {
    return why.where != nullptr &&
           std::string_view(why.where) == checkpoint_errors.file_corrupt.where;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
