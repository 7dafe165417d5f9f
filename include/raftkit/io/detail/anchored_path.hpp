#pragma once
// Makes the path of a data directory or key file independent of later calls to chdir().

#include <unistd.h>

#include <array>
#include <string>
#include <type_traits>

#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Prefixes a relative `path` with the working directory. The path stays relative if the working
/// directory is not accessible by its own name, or if `Files` is not the real file system.
template <class Files>
std::string anchored_path(std::string path) {
    if constexpr (std::is_same_v<Files, posix_files>) {
        if (path.empty() || path.starts_with('/')) return path;
        std::array<char, 4096> name{};  // PATH_MAX on Linux. Other systems have a lower limit.
        if (::getcwd(name.data(), name.size()) == nullptr || ::access(name.data(), X_OK) != 0)
            return path;
        path.insert(0, name.data() + std::string(name[1] == '\0' ? "" : "/"));
    }
    return path;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
