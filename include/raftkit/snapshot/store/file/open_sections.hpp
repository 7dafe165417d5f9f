#pragma once
// The files of a snapshot's sections while they are written. Linux tells an error of write-back to
// those who have the file open, and may forget it with the file's pages (fsync(2)): who closes
// first and opens again to sync may never hear that the disk refused something. So what was written
// is synced before it is closed. The pieces of an install come for several sections in turn, copied
// here and sent by a peer, and a sync a piece would be slow: a few files stay open.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/snapshot/store/file/layout.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

enum class section_use : u8 { reads, writes };

template <class Files>
class open_sections {
public:
    using handle = typename Files::handle;
    static constexpr std::size_t files_max = 3;  // copied, and sent: the end of one, the next one

    // The file of a section, which is created when it is missing. It is open until the next call.
    result<handle*> get(Files& files, const std::string& directory, u32 section,
                        section_use use) noexcept {
        auto found =
            detail::first_where(open_, [&](const auto& each) { return each.section == section; });
        if (found != open_.end()) {
            for (; found + 1 != open_.end(); ++found) std::swap(found[0], found[1]);
        } else {
            if (open_.size() == files_max) {
                if (const auto closed = close_first(files); !closed) return closed.why();
            }
            result<handle> opened = files.open(directory + "/" + section_file_name(section),
                                               {.write = true, .create = true});
            if (!opened) return opened.why();
            open_.push_back({section, std::move(*opened), false});
        }
        open_.back().written |= use == section_use::writes;
        return &open_.back().file;
    }
    // All that was written is on the disk, and nothing is open; also after an error.
    result<void> close(Files& files) noexcept {
        result<void> all;
        while (!open_.empty()) {
            const result<void> closed = close_first(files);
            if (all) all = closed;
        }
        return all;
    }
    // Of what is removed next.
    void drop() noexcept { open_.clear(); }

private:
    struct one {
        u32 section;
        handle file;
        bool written;
    };

    result<void> close_first(Files& files) noexcept {
        one first = std::move(open_.front());
        open_.erase(open_.begin());
        return first.written ? files.sync_data(first.file) : result<void>();
    }

    std::vector<one> open_;  // the one that was used last is the last
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
