#pragma once
// The members of staged_snapshot that add a section by linking a file (../shared_files.hpp).

#include <string>
#include <utility>

#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/snapshot/store/file/impl/staged_snapshot.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

template <class Files>
result<void> staged_snapshot<Files>::create_shared_directory() noexcept {
    if (std::exchange(has_shared_directory_, true)) return {};
    return files().make_directory(shared_directory(directory_));
}

template <class Files>
result<bool> staged_snapshot<Files>::link_file([[maybe_unused]] const std::string& path) noexcept {
    if (catalog_ == nullptr) return ended_writer();
    result<bool> is_complete = false;
    if constexpr (detail::links_files<Files>) is_complete = link_checkpoint_file(path);
    if (!is_complete) discard();
    return is_complete;
}

template <class Files>
result<bool> staged_snapshot<Files>::link_checkpoint_file(const std::string& path) noexcept {
    RAFTKIT_ASSERT(!builder_.described() && !builder_.manifest().sections.empty());
    const auto number = static_cast<u32>(builder_.manifest().sections.size() - 1);
    RAFTKIT_ASSERT(is_shared(number));
    const result<detail::file_status> status = files().status_of(path);
    // A simulated disk does not have the state machine's files.
    if (status.why().code == errc::not_found) return false;
    if (!status) return status.why();
    if (!known_) {
        known_.emplace();
        if (const error why = known_->load(*catalog_, builder_.chunk_bytes())) return why;
    }
    if (const known_files::file* known = known_->find(status->id)) {
        // Growth points to a wrong is_immutable(), which another member's state would not fix.
        if (status->bytes > known->bytes)
            return detail::about({errc::io, 0, detail::checkpoint_errors.file_changed}, path);
        const known_files::source& from = known_->source_of(*known);
        if (from.has_usable_checksums && known->bytes == status->bytes) {
            const result<bool> linked =
                link_shared_file(files(), from.directory, known->section, directory_, number);
            if (linked && *linked) builder_.adopt_section(number, known->bytes, known->digest);
            if (!linked || *linked) return linked;
        }
        expected_ = {known, path};
    }
    const std::string link = shared_data_path(directory_, number);
    const result<void> ready = files().hard_link(path, link)
                                   ? section(number, section_use::writes_checksums).why()
                                   : remove_if_present(files(), link).why();
    if (!ready) return ready.why();
    return false;
}

// Compares a file that had to be read again with the digest that an earlier snapshot recorded.
template <class Files>
result<void> staged_snapshot<Files>::check_expected_digest(u32 number) noexcept {
    const known_files::file* const known = std::exchange(expected_.file, nullptr);
    if (known == nullptr || known->digest == builder_.manifest().sections[number].digest) return {};
    return detail::about({errc::corrupt, 0, detail::checkpoint_errors.file_corrupt},
                         expected_.path);
}

template <class Files>
result<bool> staged_snapshot<Files>::link_section(u32 number, snapshot_id base,
                                                  u32 base_section) noexcept {
    if (catalog_ == nullptr) return ended_writer();
    RAFTKIT_ASSERT(builder_.described());
    const auto* const from = catalog_->find(base);
    if (from == nullptr || from->manifest.chunk_bytes != builder_.chunk_bytes()) return false;
    const section_meta& stored = from->manifest.sections[base_section];
    const section_meta& wanted = builder_.manifest().sections[number];
    if (!is_shared(number) || !detail::is_shared_file(stored) || builder_.has_bytes_of(number) ||
        stored.bytes != wanted.bytes || stored.digest != wanted.digest)
        return false;
    result<bool> linked = false;
    if constexpr (detail::links_files<Files>) {
        // A resumed install may have created empty files.
        result<void> cleared = sections_.close(files());
        if (cleared) cleared = remove_shared_file(files(), directory_, number);
        linked = cleared ? link_shared_file(files(), from->place->directory(), base_section,
                                            directory_, number)
                         : result<bool>(cleared.why());
    }
    if (linked && *linked) builder_.adopt_section(number, stored.bytes, stored.digest);
    if (!linked) discard();
    return linked;
}

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
