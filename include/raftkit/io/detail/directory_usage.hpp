#pragma once
// Measures what uses the space in the data directory of a node or of a host. It counts allocated
// blocks, counts a file with several hard links once, and follows no symbolic link.

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>
#include <numeric>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class directory_usage {
public:
    /// A file with several links counts towards the first of its uses, in this order.
    enum use : u8 { state, log, spares, snapshots, unfinished, quarantined, other };
    static constexpr std::array names{"state",      "log",         "spares", "snapshots",
                                      "unfinished", "quarantined", "other"};

    /// Reads the whole directory, and blocks meanwhile.
    explicit directory_usage(const std::string& directory) {
        add_directory(directory, other);
        for (const auto& [id, file] : files_) bytes[file.first] += file.second;
    }
    u64 total() const noexcept { return std::accumulate(bytes.begin(), bytes.end(), u64{0}); }

    std::array<u64, names.size()> bytes{};
    u64 largest_segment = 0;  ///< The size of the largest file of the log.
    error failure;            ///< Set if a directory was skipped for lack of file descriptors.

private:
    // `parent` is `other` for the entries of the data directory itself.
    static use use_of(std::string_view name, bool is_directory, use parent) noexcept {
        const auto has = [&](const char* part) { return name.find(part) != name.npos; };
        if (parent == quarantined || has(".corrupt") || has(".damaged-")) return quarantined;
        if (parent == snapshots) return name.starts_with("staging-") ? unfinished : snapshots;
        if (parent != log && parent != other) return parent;
        if (name.starts_with("spare-")) return spares;
        if (parent == log || name == "log" || name.starts_with("wal-")) return log;
        if (name == "snap") return snapshots;
        if (name == "replaced") return quarantined;
        return is_directory || name.ends_with(".reserve") ? state : other;
    }
    // Returns false if an entry has vanished. It may have been renamed, so the directory above it
    // is read a second time.
    bool add_directory(const std::string& path, use kind, bool is_repeated = false) {
        const auto entries = posix_files{}.list(path);
        if (lacks_descriptor(entries.why())) failure = entries.why();
        if (!entries) return entries.why().os != ENOENT;
        bool is_complete = true;
        for (const std::string& name : *entries) is_complete &= add_entry(path, name, kind);
        return is_complete || (!is_repeated && add_directory(path, kind, true));
    }
    bool add_entry(const std::string& directory, const std::string& name, use parent) {
        const std::string path = directory + "/" + name;
        struct stat seen {};
        if (::lstat(path.c_str(), &seen) != 0) return errno != ENOENT;
        const use kind = use_of(name, S_ISDIR(seen.st_mode), parent);
        if (kind == log)
            largest_segment = std::max(largest_segment, static_cast<u64>(seen.st_size));
        const file_id id{static_cast<u64>(seen.st_dev), static_cast<u64>(seen.st_ino)};
        std::pair<use, u64>& file = files_.try_emplace(id, kind, 0).first->second;
        file = {std::min(file.first, kind), static_cast<u64>(seen.st_blocks) * 512};
        return !S_ISDIR(seen.st_mode) || add_directory(path, kind);
    }

    std::map<file_id, std::pair<use, u64>> files_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
