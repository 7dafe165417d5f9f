#pragma once
// The immutable files of directory snapshots, which snapshots and the state machine share through
// hard links. Such a file is a referenced section (reference.hpp) inside the snapshot's directory.
// Its checksums do not depend on the snapshot, so they are shared in the same way.
//
// A file is recognized by its inode, never by its name. A stored snapshot links the inode, so no
// other file can have the same number, even after a restart.
//
// Invariant: the store never writes to or truncates a file that has another link.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/io/detail/file_status.hpp>
#include <raftkit/snapshot/store/file/impl/published_snapshot.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

inline bool has_shared_files(const snapshot_manifest& snapshot) noexcept {
    return detail::some_of(snapshot.sections, detail::is_shared_file);
}

template <class Files>
result<void> remove_shared_file(Files& files, const std::string& directory, u32 section) noexcept {
    const result<void> removed = remove_if_present(files, shared_data_path(directory, section));
    return removed ? remove_if_present(files, shared_tails_path(directory, section)) : removed;
}

// Links a file and its checksums from one snapshot's directory into another. Returns false, and
// leaves neither link, if the file system rejects that.
template <class Files>
result<bool> link_shared_file(Files& files, const std::string& from, u32 from_section,
                              const std::string& to, u32 section) noexcept {
    if (files.hard_link(shared_data_path(from, from_section), shared_data_path(to, section)) &&
        files.hard_link(shared_tails_path(from, from_section), shared_tails_path(to, section)))
        return true;
    if (const error why = remove_shared_file(files, to, section).why()) return why;
    return false;
}

// Removes the links from an interrupted install, because resuming it may write to its files.
template <class Files>
result<void> remove_linked_files(Files& files, const std::string& directory,
                                 const snapshot_manifest& snapshot) noexcept {
    for (u32 section = 0; section < snapshot.sections.size(); ++section) {
        if (!detail::is_shared_file(snapshot.sections[section])) continue;
        for (const auto path_of : {shared_data_path, shared_tails_path}) {
            const result<u64> links = files.link_count(path_of(directory, section));
            if (links ? *links == 1 : links.why().code == errc::not_found) continue;
            if (const error why = remove_shared_file(files, directory, section).why()) return why;
        }
    }
    return {};
}

// Returns whether the snapshot in `directory` links `file`.
template <class Files>
bool links_file(Files& files, const std::string& directory, const snapshot_manifest& snapshot,
                detail::file_id file) noexcept {
    for (u32 section = 0; section < snapshot.sections.size(); ++section) {
        if (!detail::is_shared_file(snapshot.sections[section])) continue;
        const auto status = files.status_of(shared_data_path(directory, section));
        if (status && status->id == file) return true;
    }
    return false;
}

// The files whose checksums the store knows. Quarantined snapshots count too. Otherwise a corrupt
// file that the state machine still uses would get a new, valid checksum in the next snapshot.
class known_files {
public:
    struct source {
        std::string directory;
        bool has_usable_checksums = false;
    };
    struct file {
        detail::file_id id;
        u32 source = 0, section = 0;
        u64 bytes = 0;
        digest128 digest{};
    };

    // `chunk_bytes` is the chunk size of the snapshot that is being saved.
    template <class Files>
    error load(file_catalog<Files>& catalog, u32 chunk_bytes) noexcept {
        for (const auto& each : catalog.published()) {
            const source from{each.place->directory(), each.manifest.chunk_bytes == chunk_bytes};
            if (const error why = add(catalog.files, from, each.manifest)) return why;
        }
        const result<std::vector<std::string>> names = catalog.files.list(catalog.root);
        if (!names) return names.why();
        for (const std::string& name : *names) {
            if (!quarantined_id(name)) continue;
            const source from{catalog.root + "/" + name, false};
            const auto bytes = load_manifest_bytes(catalog.files, from.directory, false);
            if (detail::lacks_descriptor(bytes.why())) return bytes.why();
            if (!bytes) continue;
            const result<snapshot_manifest> manifest = decode_manifest(*bytes);
            if (!manifest) continue;
            if (const error why = add(catalog.files, from, *manifest)) return why;
        }
        detail::heap_sort(files_.data(), files_.size(), [](const file& a, const file& b) {
            return a.id != b.id ? a.id < b.id : a.source < b.source;
        });
        return {};
    }
    // Prefers the newest published snapshot. Returns null if no snapshot links the file.
    const file* find(detail::file_id id) const noexcept {
        const file* at = std::partition_point(files_.begin(), files_.end(),
                                              [id](const file& each) { return each.id < id; });
        return at != files_.end() && at->id == id ? at : nullptr;
    }
    const source& source_of(const file& known) const noexcept { return sources_[known.source]; }

private:
    template <class Files>
    error add(Files& files, const source& from, const snapshot_manifest& snapshot) noexcept {
        for (u32 section = 0; section < snapshot.sections.size(); ++section) {
            const section_meta& meta = snapshot.sections[section];
            if (!detail::is_shared_file(meta)) continue;
            const auto status = files.status_of(shared_data_path(from.directory, section));
            if (names_no_file(status.why())) continue;
            if (!status) return status.why();
            files_.push_back(
                {status->id, static_cast<u32>(sources_.size()), section, meta.bytes, meta.digest});
        }
        sources_.push_back(from);
        return {};
    }

    detail::lean_vector<source> sources_;
    detail::lean_vector<file> files_;
};

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
