#pragma once
// Keeps section files open while a snapshot is written, and syncs each one before closing it.
//
// Linux reports a write-back error to descriptors that are open at the time, and may forget the
// error when it evicts the file's pages (fsync(2)). Closing a file and reopening it to sync could
// therefore miss the error. An install alternates between sections, because it copies some chunks
// locally and receives others from a peer. Syncing at every switch would be slow, so a few files
// stay open.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/snapshot/store/file/reference.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

// With `writes_checksums`, the section's data is a link to a file of the state machine.
enum class section_use : u8 { reads, writes, writes_checksums };

template <class Files>
class open_sections {
public:
    struct open_file : section_file<Files> {
        u32 section = 0;
        bool written = false, is_link = false;
    };
    // An install needs one open file for the chunks that it copies locally, and two for received
    // chunks around the boundary between two sections.
    static constexpr std::size_t files_max = 3;

    // Returns the file of a section, and creates it if it is missing. The pointer is valid until
    // the next call.
    result<open_file*> get(Files& files, const std::string& directory, u32 section, section_use use,
                           bool is_shared = false) noexcept {
        auto found =
            detail::first_where(open_, [&](const auto& each) { return each.section == section; });
        if (found != open_.end()) {
            for (; found + 1 != open_.end(); ++found) std::swap(found[0], found[1]);
        } else {
            if (open_.size() == files_max) {
                if (const auto closed = close_least_recent(files); !closed) return closed.why();
            }
            auto opened = files.open(is_shared ? shared_tails_path(directory, section)
                                               : directory + "/" + section_file_name(section),
                                     {.write = true, .create = true});
            if (!opened) return opened.why();
            const bool is_link = use == section_use::writes_checksums;
            open_file added{{std::move(*opened), {}, is_shared}, section, false, is_link};
            if (is_shared) {
                auto data = files.open(shared_data_path(directory, section),
                                       {.write = !is_link, .create = !is_link});
                if (!data) return data.why();
                added.referenced.emplace(std::move(*data));
            }
            open_.push_back(std::move(added));
        }
        open_.back().written |= use != section_use::reads;
        return &open_.back();
    }
    // Syncs the files that were written, and closes all files even if a sync fails. Returns the
    // first error.
    result<void> close(Files& files) noexcept {
        result<void> all;
        while (!open_.empty()) {
            const result<void> closed = close_least_recent(files);
            if (all) all = closed;
        }
        return all;
    }
    // Closes all files without syncing them, for a caller that is about to delete them.
    void drop() noexcept { open_.clear(); }

private:
    result<void> close_least_recent(Files& files) noexcept {
        open_file first = std::move(open_.front());
        open_.erase(open_.begin());
        if (!first.written) return {};
        const result<void> synced = files.sync_data(first.own);
        return synced && first.referenced ? files.sync_data(*first.referenced) : synced;
    }

    std::vector<open_file> open_;  // ordered from least to most recently used
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
