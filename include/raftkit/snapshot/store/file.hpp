#pragma once
// Snapshots as directories of files (the layout is in file/layout.hpp). A template over `Files`, so
// that the simulator runs this very store on a disk that tears, loses and crashes.
//
//   create ─▶ staging-<id> ─▶ publish: sync, manifest, sync, rename, sync ─▶ snap-<id> ─▶ open,
//               │       │                                                    │     │      list
//   error, drop │       │ suspend, crash                               remove│     │quarantine
//               ▼       ▼                                                    ▼     ▼
//            removed  an install waits to be gone on with             trash-<id>  snap-<id>.corrupt
//
// Every change of what is visible is one rename, or one unlink of a marker, and is synced before
// the call returns.

#include <optional>
#include <string>
#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/store/file/reader.hpp>
#include <raftkit/snapshot/store/file/writer.hpp>

RAFTKIT_NAMESPACE_BEGIN

class posix_files;  // io/files.hpp
namespace snapshot_disk {
template <class Files>
struct file_catalog;
}

template <class Files>
class basic_file_snapshots {
public:
    using writer = snapshot_disk::file_snapshot_writer<Files>;
    using reader = snapshot_disk::file_snapshot_reader<Files>;

    // `directory`: its own, e.g. "data/snap"; it is created below an existing one.
    explicit basic_file_snapshots(std::string directory) noexcept;
    explicit basic_file_snapshots(std::string directory, Files files) noexcept;
    /// Returns the store of one Raft group of a host. Its directory is named after the identity
    /// that recover() receives (hosting::snapshot_directory_name), and is created in `parent` with
    /// the first snapshot. `parent` must exist. The store has no lock file and keeps no descriptor
    /// open, so the host must ensure that a group has only one store at a time.
    static basic_file_snapshots for_group(const std::string& parent) noexcept;
    static basic_file_snapshots for_group(const std::string& parent, Files files) noexcept;
    // Copies are the same store.
    basic_file_snapshots(const basic_file_snapshots&) noexcept;
    basic_file_snapshots(basic_file_snapshots&&) noexcept;
    basic_file_snapshots& operator=(const basic_file_snapshots&) noexcept;
    basic_file_snapshots& operator=(basic_file_snapshots&&) noexcept;
    ~basic_file_snapshots();

    // Once, first. `incompatible`, and nothing is touched, if a newer version wrote one of the
    // snapshots.
    result<store_report> recover(const identity& who) noexcept;
    result<writer> create(const snapshot_manifest& wanted) noexcept;
    result<reader> open(snapshot_id id) noexcept;
    result<std::vector<snapshot_manifest>> list() noexcept;
    result<void> remove(snapshot_id id) noexcept;
    result<void> settle(snapshot_id id) noexcept;
    result<void> quarantine(snapshot_id id) noexcept;
    /// Implements detail::prune_quarantine().
    result<void> prune_quarantine(snapshot_id verified, u32 kept) noexcept;
    result<reader> leftover(const snapshot_manifest& wanted) noexcept;  // leftover_store
    result<void> forget_staged() noexcept;  // of an install that nobody went on with
    void forget_staged_below(snapshot_id id) noexcept;
    result<u64> free_bytes() noexcept;
    u64 stored_bytes(const snapshot_manifest& of) const noexcept;
    std::string file_of(snapshot_id id, u32 section) const;

private:
    struct shared;     // what copies of a store have in common
    struct inspected;  // a published snapshot, as recover() found it

    snapshot_disk::file_catalog<Files>& catalog() const noexcept;
    Files& files() noexcept;
    [[gnu::cold]] result<detail::lean_vector<inspected>> inspect(
        const std::vector<std::string>& names) noexcept;
    result<snapshot_manifest> load(const std::string& directory, snapshot_id id) noexcept;
    [[gnu::cold]] std::optional<snapshot_manifest> find_resumable(
        const std::vector<std::string>& names) noexcept;
    [[gnu::cold]] detail::lean_vector<snapshot_id> corrupt_together_with(snapshot_id id) noexcept;
    [[gnu::cold]] result<std::string> name_aside(const std::string& of) noexcept;
    [[gnu::cold]] void report_unverified_files(const std::string& name,
                                               store_report& report) noexcept;
    [[gnu::cold]] result<store_report> clean(const std::vector<std::string>& names,
                                             detail::lean_vector<inspected> seen) noexcept;

    detail::owned<shared> shared_;
};

using file_snapshots = basic_file_snapshots<posix_files>;

namespace hosting {

/// Returns the name of the directory that holds the snapshots of the replica `who`, in the form
/// `<group>-<incarnation in hex>`. The name omits the low 16 bits of the incarnation, which change
/// when the replica is repaired or returns after a wipe.
inline std::string snapshot_directory_name(const identity& who) {
    std::string name = std::to_string(who.group) + "-";
    for (int shift = 60; shift >= 16; shift -= 4)
        name += "0123456789abcdef"[(who.incarnation >> shift) & 15U];
    return name;
}

}  // namespace hosting

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/snapshot/store/impl/file.hpp>
#endif
