#pragma once
// A private directory next to a backup, which receives the backup's name only when it is complete.
// It holds a locked file while it is in use, so that a later run can recognize and remove the
// directory of a process that was killed.

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string>
#include <utility>

#include "arguments.hpp"

namespace raftctl {

class staging_directory {
public:
    /// Removes the abandoned directories beside `target`, and creates a new one. Throws `failure`.
    explicit staging_directory(const std::filesystem::path& target)
        : path_(target.string() + infix + "XXXXXX") {
        remove_abandoned(target.parent_path());
        if (::mkdtemp(path_.data()) == nullptr)
            throw failure{exit_status::failed,
                          "cannot create " + target.string() + ": " + std::strerror(errno)};
        // The file gets its name only when it is locked. Without locks, nothing is ever removed.
        const std::string draft = path_ + "/lock";
        lock_ = ::open(draft.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (::flock(lock_, LOCK_EX) != 0 || ::rename(draft.c_str(), (path_ + in_use).c_str()) != 0)
            ::unlink(draft.c_str());
    }
    staging_directory(staging_directory&&) = delete;
    ~staging_directory() {
        std::error_code ignored;
        std::filesystem::remove_all(path_, ignored);
        if (lock_ >= 0) ::close(lock_);
    }

    const std::string& path() const noexcept { return path_; }
    /// Deletes the locked file, which does not belong in the backup.
    void release() {
        ::unlink((path_ + in_use).c_str());
        if (lock_ >= 0) ::close(std::exchange(lock_, -1));
    }

private:
    static constexpr const char* infix = ".unfinished-";
    static constexpr const char* in_use = "/raftctl.lock";

    static void remove_abandoned(const std::filesystem::path& parent) {
        std::error_code ignored;
        for (const auto& each : std::filesystem::directory_iterator(parent, ignored)) {
            if (!each.path().extension().string().starts_with(infix)) continue;
            const std::string name = each.path().string() + in_use;
            const int lock = ::open(name.c_str(), O_RDWR | O_CLOEXEC);
            if (lock < 0) continue;
            // A run that has just completed has deleted the file before it released the lock.
            if (::flock(lock, LOCK_EX | LOCK_NB) == 0 && ::access(name.c_str(), F_OK) == 0)
                std::filesystem::remove_all(each.path(), ignored);
            ::close(lock);
        }
    }

    std::string path_;
    int lock_ = -1;
};

}  // namespace raftctl
