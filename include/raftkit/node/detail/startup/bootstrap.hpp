#pragma once
// Prepares the initial state of the consensus core. On a first start, that state comes from the
// bootstrap configuration or from a snapshot of another cluster. It is empty for a node that waits
// to be added to a cluster.
//
//   import_snapshot()  read the disk ─▶ if it is empty, publish the snapshot, marked `installing`
//   open()             read_disk() ─▶ recover() ─▶ initial_writes() ─▶ take_state()
//
// Invariants: the disk is read once. A failed import also fails open(), so that the node cannot
// start without the requested state. After a crash, the next open() completes an import whose
// snapshot is still marked `installing`. A rejected snapshot leaves nothing on the disk.

#include <array>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/core/detail/rivals.hpp>
#include <raftkit/node/detail/startup/startup.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/detail/load.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Parts>
class bootstrap {
public:
    bootstrap(Parts& parts, corruption_handler<typename Parts::policies_type>& corruption) noexcept
        : parts_(parts), startup_(parts, corruption) {}

    /// Holds the snapshots that recover() found. The driver passes them to the snapshot code in the
    /// first poll(), when it knows the current time, and then clears this member.
    std::optional<std::vector<snapshot_manifest>> listing;

    /// Implements node::bootstrap_from(). Returns true if the snapshot was imported, and false if
    /// the import was skipped, as it is for a node that already has a state.
    result<bool> import_snapshot(auto& snapshot) {
        const error no_configuration{errc::invalid_option, 0, option_errors.bootstrap_missing};
        if (parts_.storage_open) return error{errc::busy, 0, node_errors.late_bootstrap};
        if (!parts_.options.bootstrap) return import_error_ = no_configuration;
        // read_disk() stores a cluster id that depends on the snapshot, so the check comes first.
        const bool is_new =
            need::storage_stored_identity<typename Parts::storage_type> &&
            storage_adapter::stored_identity(parts_.storage).why().code == errc::not_found;
        if (const error why = is_new ? check_import(snapshot) : error{}) return import_error_ = why;
        parts_.imported_state = snapshot.manifest().meta.digest;
        import_error_ = read_disk();
        return import_error_ ? import_error_ : import_if_empty(snapshot, is_new);
    }

    /// Implements node::bootstrap_if_new(), and returns whether a snapshot was imported.
    ///
    /// A data directory without a stored identity is new. It cannot be opened before the snapshot,
    /// because its cluster id is derived from the snapshot's digest. A directory with an identity
    /// must still be read, because an interrupted first start may have left it without a state.
    result<bool> import_snapshot_if_new(auto& open_snapshot) {
        if (!parts_.storage_open && parts_.options.bootstrap &&
            storage_adapter::stored_identity(parts_.storage).why().code != errc::not_found) {
            import_error_ = read_disk();
            if (import_error_) return import_error_;
            if (disk_->has_state()) return false;
        }
        auto snapshot = detail::open_import(open_snapshot, parts_.snapshots);
        if (snapshot) return disk_ ? import_if_empty(*snapshot, false) : import_snapshot(*snapshot);
        return import_error_ = snapshot.why();
    }
    error import_error() const noexcept { return import_error_; }

    /// Opens the log and the snapshot store, unless an import has already done so.
    error read_disk() {
        if (disk_) return {};
        result<disk_contents> found = startup_.read_disk();
        if (found) disk_ = make_owned<disk_contents>(std::move(*found));
        return found.why();
    }
    const recovered_log& log() const noexcept { return disk_->log; }

    /// Repairs corruption as far as the corruption policy allows, computes state(), and returns the
    /// stored snapshots. read_disk() must have succeeded before this call.
    result<std::vector<snapshot_manifest>> recover() {
        RAFTKIT_ASSERT(disk_.get() != nullptr);
        disk_contents found = std::move(*disk_);
        disk_.reset();
        start_log_after_import(found);
        result<core::recovered> planned = startup_.plan(found);
        if (!planned) return planned.why();
        recovered_ = make_owned<core::recovered>(std::move(*planned));
        return std::move(found.listing);
    }
    const core::recovered& state() const noexcept { return *recovered_; }
    /// Returns the term that an earlier start has stored, or 0 if state() is not available.
    term_t stored_term() const noexcept {
        return recovered_ && !after_import_ ? recovered_->hard.term : term_t{};
    }
    core::recovered take_state() noexcept { return std::move(*std::exchange(recovered_, {})); }

    /// Returns the two writes that must be durable before a node that starts for the first time
    /// sends any message. The first records whether the node lacks a bootstrap configuration, and
    /// the second stores that configuration as the log's base. A write that is not needed has the
    /// id 0. Both writes point into state().
    std::array<persist_batch, 2> initial_writes() {
        core::recovered& start = *recovered_;
        persist_batch peers_write, base_write;
        peers_write.peers = &start.peers;
        parts_.was_resumed =
            parts_.options.resume_superseded && start.peers.find(successor_key) != 0;
        if (parts_.options.resume_superseded && resume_in(start.peers, parts_.self.self))
            peers_write.id = {1};
        parts_.founded_here = is_still_founding(start);
        if (!is_blank(start) && !after_import_) return {peers_write, base_write};
        // A repair may leave the log empty. A node that has joined a running cluster must not
        // then act as one of its founders (node/README.md, rule M2).
        const bool repaired = start.fence.has_value();
        const bool has_configuration =
            after_import_ || (parts_.options.bootstrap.has_value() &&
                              !core::asks_to_return(parts_.self.incarnation));
        const bool has_joined =
            start.peers.find(history_key) != 0 || start.peers.find(first_cluster_key) != 0;
        const bool newcomer =
            !has_configuration || (start.peers.newcomer && (repaired || has_joined));
        const bool stores_configuration = after_import_ || !newcomer;
        parts_.founded_here = stores_configuration && !repaired;
        base_write.reset = &start.base;
        if (after_import_) base_write.hard = &start.hard;
        if (std::exchange(start.peers.newcomer, newcomer) != newcomer) peers_write.id = {1};
        if (stores_configuration) base_write.id = {peers_write.id.value + 1};
        if (stores_configuration && !after_import_) start.base = {{}, *parts_.options.bootstrap};
        return {peers_write, base_write};
    }

private:
    // Returns whether a founder restarts before its cluster has logged anything but the first entry
    // of each term. A cluster that an older release has led stores no history id, and is not new.
    static bool is_still_founding(const core::recovered& start) noexcept {
        const log_id base = start.base.at;
        const bool imported = start.snapshot && start.snapshot->id.at == base &&
                              start.snapshot->origin == snapshot_origin::imported;
        if (start.peers.newcomer || start.fence || (base.index && !imported)) return false;
        const u64 entries = start.last.index.value - base.index.value;
        return entries == 0 ||
               (entries == start.term_runs.size() && start.peers.find(history_key) != 0);
    }

    [[gnu::cold]] snapshot_manifest imported_manifest(const snapshot_manifest& original) const {
        snapshot_manifest imported = to_import(original);
        if (has_table_section(original)) mark_as_table(imported.sections.front());
        imported.made_from = {};
        imported.meta.members = *parts_.options.bootstrap;
        imported.meta.installing = true;
        return imported;
    }

    // A state machine that can hold a second state also decodes the snapshot as a trial.
    [[gnu::cold]] error check_import(auto& snapshot) {
        auto& machine = parts_.machine;
        const snapshot_manifest& manifest = snapshot.manifest();
        if (const error why = check_manifest(manifest)) return why;
        const machine_capabilities& declared = detail::capabilities_of(machine);
        if (declared.keeps_no_state || declared.restores_in_place || declared.is_durable)
            return declared.check_snapshot(manifest);
        return detail::load_snapshot(machine, snapshot,
                                     imported_manifest(manifest).meta_for_restore())
            .why();
    }

    [[gnu::cold]] result<bool> import_if_empty(auto& snapshot, bool is_checked) {
        if (disk_->has_state() || core::asks_to_return(parts_.self.incarnation)) return false;
        if (const error why = is_checked ? error{} : check_import(snapshot))
            return import_error_ = why;
        auto writer = parts_.snapshots.create(imported_manifest(snapshot.manifest()));
        if (!writer) return import_error_ = writer.why();
        if (auto copied = copy_snapshot(snapshot, std::move(*writer)); !copied)
            return import_error_ = copied.why();
        auto stored = parts_.snapshots.list();
        if (!stored) return import_error_ = stored.why();
        disk_->listing = std::move(*stored);
        return true;
    }

    // The log of a cluster that starts from an imported snapshot begins after that snapshot.
    void start_log_after_import(disk_contents& found) {
        if (!never_used(found.log) || found.listing.empty()) return;
        const snapshot_meta& newest = found.listing.front().meta;
        if (!newest.installing || newest.origin != snapshot_origin::imported) return;
        found.log.hard.term = std::max(found.log.hard.term, newest.id.at.term);
        found.log.base = {newest.id.at, newest.members};
        found.log.last = newest.id.at;
        after_import_ = true;
    }

    Parts& parts_;
    startup<Parts> startup_;
    // Only open() needs these large objects, so a running node does not keep space for them.
    owned<disk_contents> disk_;
    owned<core::recovered> recovered_;
    error import_error_;
    bool after_import_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
