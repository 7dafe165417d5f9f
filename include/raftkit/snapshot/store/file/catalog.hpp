#pragma once
// What a file store, its writers and its readers share: the listed snapshots, the names being
// staged, and what waits to be reclaimed. One work thread uses it; only a stored_place is shared
// with readers, which may read and end elsewhere, and after the store.

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/snapshot/detail/store/catalog.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>
#include <raftkit/snapshot/store/file/layout.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

// Where a snapshot stands now, and who reads it. It may move while a reader opens its files on
// another thread: a name counts only as long as the lock is held.
class stored_place {
public:
    explicit stored_place(std::string directory) noexcept : directory_(std::move(directory)) {}

    // For the store's own thread, which alone moves it.
    const std::string& directory() const noexcept { return directory_; }
    template <class Files>
    result<void> move(Files& files, std::string to) noexcept {
        const std::lock_guard held(moving_);
        const result<void> renamed = move_directory(files, directory_, to);
        if (renamed) directory_ = std::move(to);
        return renamed;
    }
    // Any thread: open(directory), while it stays there.
    template <class Open>
    auto stays_for(Open&& open) noexcept {
        const std::lock_guard held(moving_);
        return open(std::as_const(directory_));
    }

    std::atomic<u32> readers{0};

private:
    std::mutex moving_;
    std::string directory_;
};

template <class Files>
struct file_catalog : detail::snapshot_catalog<stored_place> {
    Files files;
    std::string root;
    std::optional<typename Files::handle> lock;  // held from recover() on
    // An install that ended early, of this process or the last: its staging waits for a writer.
    std::optional<snapshot_manifest> suspended;
    bool suspended_unproven = false;  // the last process may have seen a sync of it fail
    detail::lean_vector<std::shared_ptr<stored_place>> trash;
    bool renames_synced = true;  // into trash
    u64 serial = 0;

    file_catalog(Files with, std::string directory) noexcept
        : files(std::move(with)), root(std::move(directory)) {}

    bool ready() const noexcept { return lock.has_value(); }
    std::string path(std::string_view prefix, snapshot_id id) const {
        return root + "/" + std::string(prefix) + name_of(id);
    }

    // Requires: no writer stages its id.
    [[gnu::cold]] void drop_suspended() noexcept {
        if (!suspended) return;
        std::string gone = path(staging_prefix, suspended->meta.id);
        suspended.reset();
        if (!reclaim(gone)) trash.push_back(std::make_shared<stored_place>(std::move(gone)));
    }

    // Takes a directory out of sight. Its files are touched only after the new name is durable: a
    // power cut must not bring back the old name with half of its bytes.
    [[gnu::cold]] result<void> move_to_trash(std::shared_ptr<stored_place> gone,
                                             snapshot_id id) noexcept {
        const result<void> renamed =
            gone->move(files, path(trash_prefix, id) + "-" + std::to_string(++serial));
        if (!renamed) return renamed;
        trash.push_back(std::move(gone));
        renames_synced = false;
        return sync_trash();
    }
    result<void> sync_trash() noexcept {
        if (renames_synced) return {};
        const result<void> synced = files.sync_directory(root);
        renames_synced = bool(synced);
        return synced;
    }

    // Gives back the space of what nobody reads any more. Failures are retried by the next call, at
    // last by the next recover(): they cost space, nothing else.
    [[gnu::noinline]] void sweep() noexcept {
        if (trash.empty() || !sync_trash()) return;
        trash.erase_if([&](const std::shared_ptr<stored_place>& each) {
            return each->readers.load(std::memory_order_acquire) == 0 && reclaim(each->directory());
        });
    }

    bool reclaim(const std::string& directory) noexcept {
        const result<std::vector<std::string>> names = files.list(directory);
        if (names) {
            for (const std::string& each : *names) shrink_file(files, directory + "/" + each);
        }
        return bool(remove_tree(files, directory));
    }
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
