#pragma once
// The member functions of file_snapshot_reader, which forward to its published_snapshot.

#include <memory>
#include <utility>

#include <raftkit/concepts/detail/verified_manifest.hpp>
#include <raftkit/snapshot/store/file/impl/published_snapshot.hpp>
#include <raftkit/snapshot/store/file/reader.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

template <class Files>
file_snapshot_reader<Files>::file_snapshot_reader(
    detail::owned<published_snapshot<Files>> of) noexcept
    : snapshot_(std::move(of)) {}
template <class Files>
file_snapshot_reader<Files>::file_snapshot_reader(file_snapshot_reader&&) noexcept = default;
template <class Files>
file_snapshot_reader<Files>& file_snapshot_reader<Files>::operator=(
    file_snapshot_reader&& other) noexcept {
    std::swap(snapshot_, other.snapshot_);
    return *this;
}
template <class Files>
file_snapshot_reader<Files>::~file_snapshot_reader() = default;

template <class Files>
const snapshot_manifest& file_snapshot_reader<Files>::manifest() const noexcept {
    return detail::as_verified(snapshot_->manifest());
}
template <class Files>
result<chunk> file_snapshot_reader<Files>::read(u32 section, u64 offset, u32 bytes_max) noexcept {
    detail::as_verified(snapshot_->manifest());
    return snapshot_->read(section, offset, bytes_max);
}
template <class Files>
result<bool> file_snapshot_reader<Files>::read_into(u32 section, u64 offset,
                                                    mutable_byte_span into) noexcept {
    const auto range = read_range_of(manifest(), section, offset, static_cast<u32>(into.size()));
    if (!range || range->size != into.size()) return false;
    if (const error why = snapshot_->read_into(section, offset, into, range->size).why())
        return why;
    return true;
}
template <class Files>
result<void> file_snapshot_reader<Files>::read_from_disk() noexcept {
    return snapshot_->read_from_disk();
}
template <class Files>
result<void> file_snapshot_reader<Files>::digests(u32 section, u64 first,
                                                  std::span<digest128> into) noexcept {
    return snapshot_->digests(section, first, into);
}
template <class Files>
std::string file_snapshot_reader<Files>::shared_file(u32 section) const {
    return snapshot_->shared_file(section);
}

template <class Files>
file_snapshot_reader<Files> reader_of(Files files, std::shared_ptr<stored_place> place,
                                      snapshot_manifest manifest) noexcept {
    return file_snapshot_reader<Files>(detail::owned(
        new published_snapshot<Files>(std::move(files), std::move(place), std::move(manifest))));
}

#if defined(RAFTKIT_IMPL)
template class file_snapshot_reader<posix_files>;
#elif defined(RAFTKIT_COMPILED)
extern template class file_snapshot_reader<posix_files>;
#endif

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
