#pragma once
// How a file store finds itself after a crash; the bodies of basic_file_snapshots::recover
// (file.hpp).
//
//   snap-<id> with a manifest that verifies,    listed
//      and sections of its lengths
//   snap-<id> without                           set aside as *.corrupt, reported
//   snap-<id> of a newer format                 incompatible: refuse, change nothing
//   staging-<id> of an install, the newest,     kept for a writer of the same snapshot
//      and newer than what is listed
//   other staging-*, trash-*                    removed
//   anything else                               not ours: left alone
//
// A rename may have happened without being durable when the process died; the log must not be
// compacted because of it. So the directory is synced before anything is listed, and before the
// files of trash are touched.

#include <raftkit/base/detail/errors/checkpoint.hpp>
#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/snapshot/store/impl/file.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Files>
struct basic_file_snapshots<Files>::inspected {
    std::string name;
    snapshot_id id;
    result<snapshot_manifest> manifest;
};

template <class Files>
result<store_report> basic_file_snapshots<Files>::recover(const identity& who) noexcept {
    if (catalog().ready()) return error{errc::busy, 0, detail::store_errors.recovered_twice};
    std::optional<typename Files::handle> lock;
    if (catalog().is_hosted()) {
        catalog().root = catalog().shared_parent + "/" + hosting::snapshot_directory_name(who);
    } else {
        if (const result<void> made = catalog().create_root(); !made) return made.why();
        auto locked = files().lock(catalog().root + "/" + snapshot_disk::store_lock_name);
        if (!locked) return locked.why();
        lock.emplace(std::move(*locked));
    }
    const result<std::vector<std::string>> names = files().list(catalog().root);
    if (catalog().is_hosted() && names.why().code == errc::not_found) {
        catalog().recovered = true;
        return store_report{};
    }
    if (!names) return names.why();
    result<detail::lean_vector<inspected>> seen = inspect(*names);
    if (!seen) return seen.why();
    result<store_report> report = clean(*names, std::move(*seen));
    if (!report) {
        catalog().clear_published();
        return report;
    }
    if (lock) catalog().lock.emplace(std::move(*lock));
    catalog().recovered = true;
    return report;
}

// Looks at every published directory and changes nothing. Damage is a result; a disk that can't be
// read is an error.
template <class Files>
result<detail::lean_vector<typename basic_file_snapshots<Files>::inspected>>
basic_file_snapshots<Files>::inspect(const std::vector<std::string>& names) noexcept {
    detail::lean_vector<inspected> seen;
    for (const std::string& name : names) {
        const std::optional<snapshot_id> id = snapshot_disk::published_id(name);
        if (!id) continue;
        result<snapshot_manifest> manifest = load(catalog().root + "/" + name, *id);
        if (!manifest && !detail::is_corrupt(manifest.why())) {
            error why = manifest.why();
            if (why.detail == 0) why.detail = id->at.index.value;
            return why;
        }
        seen.push_back({name, *id, std::move(manifest)});
    }
    // A read error may pass, so it must not cost the node its only snapshot.
    const char* const unreadable = detail::store_errors.sector_unreadable;
    if (seen.size() == 1 && detail::is_caused_by(seen[0].manifest.why(), unreadable))
        return detail::about({errc::io, 0, detail::store_errors.only_unreadable},
                             catalog().root + "/" + seen[0].name);
    return seen;
}

template <class Files>
result<snapshot_manifest> basic_file_snapshots<Files>::load(const std::string& directory,
                                                            snapshot_id id) noexcept {
    result<snapshot_manifest> found = snapshot_disk::load_published(files(), directory);
    if (!found) return found;
    if (found->meta.id != id) return error{errc::corrupt, 0, detail::store_errors.wrong_manifest};
    if (found->meta.origin != snapshot_origin::captured && !found->meta.installing) {
        // Settled, perhaps a moment before the process died: it must not come back marked.
        const result<void> synced = files().sync_directory(directory);
        if (!synced) return synced.why();
    }
    return found;
}

// The first free name for a damaged one.
template <class Files>
result<std::string> basic_file_snapshots<Files>::name_aside(const std::string& of) noexcept {
    const result<std::vector<std::string>> names = files().list(catalog().root);
    if (!names) return names.why();
    const std::string plain = of + ".corrupt";
    std::string target = plain;
    const auto taken = [&] {
        const std::string name = target.substr(catalog().root.size() + 1);
        return detail::is_among(name, *names);
    };
    for (u64 serial = 2; taken(); ++serial) target = plain + "-" + std::to_string(serial);
    return target;
}

// The newest install that the last process was in the middle of. Whatever is wrong with one, it is
// only worth its space.
template <class Files>
std::optional<snapshot_manifest> basic_file_snapshots<Files>::find_resumable(
    const std::vector<std::string>& names) noexcept {
    std::optional<snapshot_manifest> found;
    for (const std::string& name : names) {
        const auto id = snapshot_disk::id_in(name, snapshot_disk::staging_prefix);
        if (!id || (found && older(*id, found->meta.id))) continue;
        if (catalog().supersedes(*id)) continue;
        const result<std::vector<std::byte>> bytes =
            snapshot_disk::load_manifest_bytes(files(), catalog().root + "/" + name, false);
        if (!bytes) continue;
        result<snapshot_manifest> staged = decode_manifest(*bytes);
        if (!staged || staged->meta.id != *id) continue;
        if (staged->meta.origin == snapshot_origin::installed) found = std::move(*staged);
    }
    return found;
}

// The state machine may still use the file for which a snapshot was quarantined. Every start
// reports this until a newer snapshot has verified or replaced the state.
template <class Files>
void basic_file_snapshots<Files>::report_unverified_files(const std::string& name,
                                                          store_report& report) noexcept {
    const std::optional<snapshot_id> id = snapshot_disk::quarantined_id(name);
    if (!id || catalog().supersedes({id->at, 0})) return;
    const std::string shared_files = snapshot_disk::shared_directory(catalog().root + "/" + name);
    if (!files().list(shared_files)) return;
    const error why{errc::corrupt, 0, detail::checkpoint_errors.unverified_files};
    report.found.push_back(damage_in(*id, why, shared_files));
}

template <class Files>
result<store_report> basic_file_snapshots<Files>::clean(
    const std::vector<std::string>& names, detail::lean_vector<inspected> seen) noexcept {
    store_report report;
    catalog().serial = names.size();
    for (inspected& each : seen) {
        const std::string directory = catalog().root + "/" + each.name;
        if (each.manifest) {
            catalog().insert(std::move(*each.manifest),
                             std::make_shared<snapshot_disk::stored_place>(directory));
            ++report.published;
            continue;
        }
        const error why = each.manifest.why();
        const result<std::string> aside = name_aside(directory);
        if (!aside) return aside.why();
        const result<void> moved = snapshot_disk::move_directory(files(), directory, *aside);
        if (!moved) return moved.why();
        ++report.quarantined;
        report.found.push_back(damage_in(each.id, why, *aside));
        report_unverified_files(aside->substr(catalog().root.size() + 1), report);
    }
    const result<void> synced = files().sync_directory(catalog().root);
    if (!synced) return synced.why();
    std::string resumable;
    catalog().suspended = find_resumable(names);
    catalog().suspended_unproven = true;
    if (catalog().suspended) {
        resumable = std::string(snapshot_disk::staging_prefix) +
                    snapshot_disk::name_of(catalog().suspended->meta.id);
        ++report.resumable;
    }
    for (const std::string& name : names) {
        report_unverified_files(name, report);
        if (name == resumable) continue;
        const bool staging = name.starts_with(snapshot_disk::staging_prefix),
                   trash = name.starts_with(snapshot_disk::trash_prefix);
        if (!staging && !trash) continue;
        ++report.removed;
        std::string directory = catalog().root + "/" + name;
        if (catalog().reclaim(directory)) continue;
        // Later calls try again: it only costs space.
        catalog().trash.push_back(
            std::make_shared<snapshot_disk::stored_place>(std::move(directory)));
    }
    return report;
}

RAFTKIT_NAMESPACE_END
