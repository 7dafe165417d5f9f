#pragma once
// Writes one snapshot into a file store. Nothing is visible before publish() returns, and then it
// is durable: sections, manifest and their names are synced before the rename, the rename before
// the answer (known bugs 43, 44). After an error, or when it is dropped, its staging directory
// goes; suspend(), or the death of the process, leaves that of an install for a later writer of the
// same snapshot. That one reads back what is there: frames say themselves which they are, so there
// is no other list of them, and what a power cut took is fetched again.

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

template <class Files>
class staged_snapshot;

template <class Files>
class file_snapshot_writer {
public:
    explicit file_snapshot_writer(detail::owned<staged_snapshot<Files>> of) noexcept;
    file_snapshot_writer(file_snapshot_writer&&) noexcept;
    file_snapshot_writer& operator=(file_snapshot_writer&&) noexcept;
    ~file_snapshot_writer();

    result<void> begin_section(const section_meta& of) noexcept;
    result<void> write(const chunk& piece) noexcept;
    result<snapshot_manifest> publish() noexcept;
    void took(duration time) noexcept;
    result<void> read_back(u32 number, u64 offset, mutable_byte_span into) noexcept;
    // resumable_writer
    result<u64> recheck() noexcept;
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept;
    result<void> suspend() noexcept;

private:
    detail::owned<staged_snapshot<Files>> of_;  // null: it was moved from
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/snapshot/store/file/impl/writer.hpp>
#endif
