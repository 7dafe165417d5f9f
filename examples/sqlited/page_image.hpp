#pragma once
// A database as it is at one moment, page by page, while others write to it: nothing is locked, and
// neither a copy on the disk nor the whole in memory is needed.
//
//   connection, in a read transaction ── SQLite's backup ──▶ a database in a file that is none:
//     sees the moment of its begin                            what is written to it is the image
//
// Section "pages" is the file without its first page; section "first" is that page, which SQLite
// writes when it has seen all others.

#include <functional>

#include <raftkit/concepts/state_machine.hpp>

#include "held_log.hpp"

namespace sqlited {

struct arrived_pages;

class page_image {
public:
    /// Runs on the source after its last page has been copied. An error fails the image.
    using source_check = std::function<raftkit::result<void>(const connection&)>;

    // Requires: `from` is in a read transaction; its state is that of `at`.
    static raftkit::result<page_image> of(connection from, held_log log, raftkit::log_id at,
                                          source_check check);

    // SnapshotImage
    raftkit::result<raftkit::image_step> next(std::span<std::byte> chunk);
    raftkit::section_meta section() const;
    raftkit::log_id at() const noexcept { return at_; }

private:
    struct finish {
        void operator()(sqlite3_backup* copy) const noexcept { sqlite3_backup_finish(copy); }
    };
    static constexpr int pages_a_step = 16;

    raftkit::result<void> copy_more();

    raftkit::log_id at_;
    source_check check_;
    held_log log_;  // ends after from_
    connection from_, into_;
    std::unique_ptr<sqlite3_backup, finish> copy_;  // ends before its two connections
    bool copied_ = false, first_ = false;           // all pages are here; the first one is next
    arrived_pages* arrived_ = nullptr;              // what into_'s file got
    std::size_t taken_ = 0;                         // of that
};

}  // namespace sqlited
