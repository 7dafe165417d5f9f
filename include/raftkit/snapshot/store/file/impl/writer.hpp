#pragma once
// The member functions of file_snapshot_writer, which forward to its staged_snapshot.

#include <utility>

#include <raftkit/snapshot/store/file/impl/staged_snapshot.hpp>
#include <raftkit/snapshot/store/file/writer.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

template <class Files>
file_snapshot_writer<Files>::file_snapshot_writer(detail::owned<staged_snapshot<Files>> of) noexcept
    : snapshot_(std::move(of)) {}
template <class Files>
file_snapshot_writer<Files>::file_snapshot_writer(file_snapshot_writer&&) noexcept = default;
template <class Files>
file_snapshot_writer<Files>& file_snapshot_writer<Files>::operator=(
    file_snapshot_writer&& other) noexcept {
    std::swap(snapshot_, other.snapshot_);
    return *this;
}
template <class Files>
file_snapshot_writer<Files>::~file_snapshot_writer() = default;

template <class Files>
result<void> file_snapshot_writer<Files>::begin_section(const section_meta& of) noexcept {
    return snapshot_ ? snapshot_->begin_section(of) : result<void>(ended_writer());
}
template <class Files>
result<void> file_snapshot_writer<Files>::write(const chunk& piece) noexcept {
    return snapshot_ ? snapshot_->write(piece) : result<void>(ended_writer());
}
template <class Files>
result<snapshot_manifest> file_snapshot_writer<Files>::publish() noexcept {
    return snapshot_ ? snapshot_->publish() : result<snapshot_manifest>(ended_writer());
}
template <class Files>
void file_snapshot_writer<Files>::took(duration time) noexcept {
    if (snapshot_) snapshot_->took(time);
}
template <class Files>
result<void> file_snapshot_writer<Files>::read_back(u32 number, u64 offset,
                                                    mutable_byte_span into) noexcept {
    return snapshot_ ? snapshot_->read_back(number, offset, into) : result<void>(ended_writer());
}
template <class Files>
result<u64> file_snapshot_writer<Files>::recheck() noexcept {
    return snapshot_ ? snapshot_->recheck() : result<u64>(ended_writer());
}
template <class Files>
bool file_snapshot_writer<Files>::holds(u32 section, u64 offset, u64 bytes) const noexcept {
    return snapshot_ && snapshot_->holds(section, offset, bytes);
}
template <class Files>
result<void> file_snapshot_writer<Files>::suspend() noexcept {
    return snapshot_ ? snapshot_->suspend() : result<void>(ended_writer());
}
template <class Files>
result<bool> file_snapshot_writer<Files>::link_file(const std::string& path) noexcept {
    return snapshot_ ? snapshot_->link_file(path) : result<bool>(ended_writer());
}
template <class Files>
result<bool> file_snapshot_writer<Files>::link_section(u32 number, snapshot_id base,
                                                       u32 base_section) noexcept {
    if (!snapshot_) return ended_writer();
    return snapshot_->link_section(number, base, base_section);
}

#if defined(RAFTKIT_IMPL)
template class file_snapshot_writer<posix_files>;
#elif defined(RAFTKIT_COMPILED)
extern template class file_snapshot_writer<posix_files>;
#endif

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
