#pragma once
// The directory of one published snapshot, by itself: a backup, or that of a store which somebody
// else has open. It is read, and nothing is changed or locked: a running node may remove it
// meanwhile, and then it is `corrupt` or `not_found` for whoever was reading.

#include <errno.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/snapshot/store/file/impl/reader.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

// Its manifest, if every section is there, whole; their contents are checked chunk by chunk when
// they are read.
template <class Files>
result<snapshot_manifest> load_published(Files& files, const std::string& directory) noexcept {
    const auto damaged = [](const char* why, u64 detail = 0) {
        return error{errc::corrupt, 0, why, detail};
    };
    const result<std::vector<std::string>> names = files.list(directory);
    if (!names) {  // a file under a snapshot's name is not a snapshot
        return names.why().os != ENOTDIR ? names.why()
                                         : damaged(detail::store_errors.not_directory);
    }
    const auto has = [&](const char* name) { return detail::is_among(name, *names); };
    if (!has(manifest_name)) return damaged(detail::store_errors.no_manifest);
    const result<std::vector<std::byte>> bytes = load_manifest_bytes(files, directory, false);
    if (bytes.why().os == EISDIR) return damaged(detail::store_errors.no_manifest);
    if (!bytes) return bytes.why();
    result<snapshot_manifest> manifest = decode_manifest(*bytes);
    if (!manifest) return manifest;
    for (u32 section = 0; section < manifest->sections.size(); ++section) {
        const section_meta& of = manifest->sections[section];
        result<section_file<Files>> file = open_section(files, directory, of, section);
        if (!file) return file.why();
        const result<u64> size = files.size(file->own);
        if (!size) return size.why();
        if (*size != stored_bytes(of, manifest->chunk_bytes))
            return damaged(detail::store_errors.section_length, *size);
        const result<u64> referenced = file->referenced ? files.size(*file->referenced) : of.bytes;
        if (!referenced) return referenced.why();
        if (*referenced != of.bytes)
            return damaged(detail::store_errors.reference_length, *referenced);
    }
    manifest->meta.installing = manifest->meta.installing && has(installing_name);
    return manifest;
}

// Tells a wrong path from damage. No error: `path` has the name or some files of a snapshot.
template <class Files>
error why_no_snapshot(Files& files, const std::string& path) noexcept {
    const auto wrong = [](const char* why, std::string_view subject) {
        return detail::about({errc::not_found, 0, why}, subject);
    };
    if (published_id(path.substr(path.rfind('/') + 1))) return {};
    const result<std::vector<std::string>> names = files.list(path);
    if (!names)
        return names.why().os == ENOTDIR ? wrong(detail::store_errors.path_is_file, path) : error{};
    for (const std::string& each : *names) {
        if (each == manifest_name || each == section_file_name(0)) return {};
    }
    for (const std::string& store : {path + "/snap", path}) {
        const result<std::vector<std::string>> inside = files.list(store);
        if (!inside) continue;
        const std::string* newest = nullptr;
        snapshot_id newest_id;
        for (const std::string& each : *inside) {
            const auto id = published_id(each);
            if (!id || older(*id, newest_id)) continue;
            newest = &each;
            newest_id = *id;
        }
        if (newest != nullptr)
            return wrong(detail::store_errors.path_contains_snapshots, store + "/" + *newest);
    }
    return wrong(detail::store_errors.path_not_snapshot, path);
}

}  // namespace snapshot_disk

// A reader of the snapshot in `directory`, as a store's open() gives it. `not_found` if something
// else is there.
template <files Files>
result<snapshot_disk::file_snapshot_reader<Files>> open_published(Files files,
                                                                  std::string directory) noexcept {
    while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();  // shells add it
    result<snapshot_manifest> manifest = snapshot_disk::load_published(files, directory);
    if (manifest.why().code == errc::corrupt) {
        if (const error wrong = snapshot_disk::why_no_snapshot(files, directory)) return wrong;
    }
    if (!manifest) return manifest.why();
    return snapshot_disk::reader_of(
        std::move(files), std::make_shared<snapshot_disk::stored_place>(std::move(directory)),
        std::move(*manifest));
}

// The directories of the snapshots that a store has published in `root`, newest first; by their
// names alone.
template <files Files>
result<std::vector<std::string>> published_in(Files files, const std::string& root) noexcept {
    const result<std::vector<std::string>> names = files.list(root);
    if (!names) return names.why();
    std::vector<snapshot_id> ids;
    for (const std::string& each : *names) {
        if (const auto id = snapshot_disk::published_id(each)) ids.push_back(*id);
    }
    std::sort(ids.begin(), ids.end(), [](snapshot_id a, snapshot_id b) { return older(b, a); });
    std::vector<std::string> places;
    for (const snapshot_id id : ids) {
        places.push_back(root + "/" + std::string(snapshot_disk::published_prefix) +
                         snapshot_disk::name_of(id));
    }
    return places;
}

// The files that snapshots in `root` refer to, as their images named them: also of those that were
// removed, for as long as somebody reads them. An error: nobody knows, and nothing may be removed.
template <files Files>
result<std::vector<std::string>> referenced_files(Files files, const std::string& root) noexcept {
    for (u32 tries = 0; tries < 100; ++tries) {  // names may change while they are looked at
        const result<std::vector<std::string>> names = files.list(root);
        if (!names) return names.why();
        std::vector<std::string> found;
        bool moved = false;
        for (const std::string& each : *names) {
            const bool removed = each.starts_with(snapshot_disk::trash_prefix);
            if (!removed && !snapshot_disk::published_id(each)) continue;
            const auto bytes = snapshot_disk::load_manifest_bytes(files, root + "/" + each, false);
            const bool gone = !bytes && bytes.why().code == errc::not_found;
            moved |= gone && !removed;
            if (gone) continue;  // of a removed one: its last reader has closed
            const result<snapshot_manifest> of =
                bytes ? decode_manifest(*bytes) : result<snapshot_manifest>(bytes.why());
            if (!of) return of.why();
            for (const section_meta& one : of->sections) {
                if (one.origin == section_origin::referenced && !detail::is_shared_file(one))
                    found.push_back(one.external_id);
            }
        }
        if (!moved) return found;
    }
    return error{errc::busy, 0, detail::store_errors.keeps_changing};
}

RAFTKIT_NAMESPACE_END
