#pragma once
// The members of sim_files that deal with hard links.

#include <cstdint>
#include <mutex>
#include <string>

#include <raftkit/testing/sim/disk.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace testing {

inline result<void> sim_files::hard_link(const std::string& from, const std::string& to) noexcept {
    return disk_->change_names(disk_call::rename, to, [&]() -> result<void> {
        const disk_tree::node file = disk_->tree_.find(from);
        const auto [parent, name] = disk_->tree_.parent_of(to);
        const int os = file == nullptr || parent == nullptr ? ENOENT
                       : file->directory                    ? EPERM
                       : parent->entries.contains(name)     ? EEXIST
                                                            : 0;
        if (os != 0) return raftkit::detail::file_error("testing/sim/disk.hard_link", os);
        disk_->tree_.add_name(parent, name, file);
        return {};
    });
}

inline result<raftkit::detail::file_status> sim_files::status_of(const std::string& path) noexcept {
    const std::lock_guard<std::mutex> hold(disk_->guard_);
    if (const error why = disk_->begin(disk_call::size, path).why) return why;
    const disk_tree::node found = disk_->tree_.find(path);
    if (found == nullptr) return raftkit::detail::file_error("testing/sim/disk.status_of", ENOENT);
    // An address is reused after a deletion, just as an inode number is.
    const raftkit::detail::file_id id{0, reinterpret_cast<std::uintptr_t>(found.get())};
    return raftkit::detail::file_status{!found->directory, found->directory, id,
                                        found->image.size()};
}

inline result<u64> sim_files::link_count(const std::string& path) noexcept {
    if (const error why = status_of(path).why()) return why;
    const std::lock_guard<std::mutex> hold(disk_->guard_);
    const disk_tree::node file = disk_->tree_.find(path);
    u64 count = 0;
    for (const std::string& each : disk_->tree_.paths())
        count += disk_->tree_.find(each) == file ? 1U : 0U;
    return count;
}

}  // namespace testing
RAFTKIT_NAMESPACE_END
