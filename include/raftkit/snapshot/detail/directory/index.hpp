#pragma once
// The index of a directory snapshot, which is its first section. One section per file follows, in
// the order of the index. A directory precedes its contents.
//
//   index   "raftkit directory 1\n" | entry ...
//   entry   'd' (directory), 'i' (immutable file) or 'm' (mutable file) | relative path | '\0'

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/io/detail/file_status.hpp>
#include <raftkit/port/detail/file_sections.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr std::string_view directory_index_name = "raftkit:index",
                                  directory_index_magic = "raftkit directory 1\n";
inline constexpr std::size_t relative_path_bytes_max = 1024;
inline constexpr std::size_t directory_index_bytes_max =
    directory_index_magic.size() + directory_entries_max * (relative_path_bytes_max + 2);

using immutable_test = bool (*)(const std::string& path);
/// Checks a file against the storage engine's own checksums. Empty if the engine cannot do that.
struct file_check {
    explicit operator bool() const noexcept { return call != nullptr; }
    result<void> operator()(const std::string& path) const { return call(verifier.get(), path); }

    std::shared_ptr<void> verifier;
    result<void> (*call)(void* verifier, const std::string& path) = nullptr;
    /// Null unless the verifier has check_directory().
    result<void> (*check_directory)(void* verifier, const std::string& path) = nullptr;
};

struct directory_index {
    struct file {
        std::string path;
        bool is_immutable = false;
        // The encoding omits the remaining members. image.hpp explains the last two.
        u64 bytes = 0;
        std::optional<digest128> linked_digest{};
        i64 linked_modified_ns = 0;
    };
    std::vector<std::string> directories;
    std::vector<file> files;

    bool is_full() const noexcept {
        return directories.size() + files.size() == directory_entries_max;
    }
};

inline bool stays_inside_directory(std::string_view path) {
    const std::string enclosed = std::string("/").append(path).append("/");
    for (const char* forbidden : {"//", "/./", "/../"}) {
        if (enclosed.find(forbidden) != std::string::npos) return false;
    }
    return true;
}

template <class Files>
result<directory_index> index_directory(Files& files, const std::string& root,
                                        immutable_test is_immutable) {
    directory_index index;
    for (std::size_t listed = 0; listed <= index.directories.size(); ++listed) {
        const std::string prefix = listed == 0 ? "" : index.directories[listed - 1] + "/";
        const result<std::vector<std::string>> names = files.list(root + "/" + prefix);
        if (!names) return names.why();
        for (const std::string& name : *names) {
            if (index.is_full()) {
                return error{errc::too_large, 0, checkpoint_errors.too_many_files,
                             directory_entries_max};
            }
            const std::string path = prefix + name;
            const result<file_status> status = files.status_of(root + "/" + path);
            if (!status) return status.why();
            if (path.size() > relative_path_bytes_max || !(status->is_file || status->is_directory))
                return about({errc::invalid_option, 0, checkpoint_errors.unsupported_entry}, path);
            if (status->is_directory) index.directories.push_back(path);
            if (status->is_file) index.files.push_back({path, is_immutable(path), status->bytes});
        }
    }
    return index;
}

inline std::string encode_directory_index(const directory_index& index) {
    std::string bytes(directory_index_magic);
    for (const std::string& each : index.directories) bytes.append("d").append(each) += '\0';
    for (const directory_index::file& each : index.files)
        bytes.append(each.is_immutable ? "i" : "m").append(each.path) += '\0';
    return bytes;
}

inline result<directory_index> decode_directory_index(std::string_view bytes) {
    if (!bytes.starts_with(directory_index_magic))
        return error{errc::incompatible, 0, checkpoint_errors.not_directory_snapshot};
    bytes.remove_prefix(directory_index_magic.size());
    const error invalid{errc::corrupt, 0, checkpoint_errors.index_corrupt};
    directory_index index;
    while (!bytes.empty()) {
        const char kind = bytes.front();
        const std::size_t end = bytes.find('\0');
        if (kind != 'd' && kind != 'i' && kind != 'm') return invalid;
        if (end > relative_path_bytes_max + 1 || index.is_full()) return invalid;
        std::string path(bytes.substr(1, end - 1));
        if (!stays_inside_directory(path)) return invalid;
        if (kind == 'd') {
            index.directories.push_back(std::move(path));
        } else {
            index.files.push_back({std::move(path), kind == 'i'});
        }
        bytes.remove_prefix(end + 1);
    }
    return index;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
