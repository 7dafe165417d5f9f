#pragma once
// Recovers from the permanent loss of a quorum with any Storage and SnapshotStore. It copies the
// data of one stopped node into empty components, by the rules of node/recover_offline.hpp.

#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/node/recover_offline.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Storage, class Store>
class component_salvage : public offline_plan {
public:
    component_salvage(Storage& log, Store& store, const offline_recovery& asked)
        : storage_(&log), log_(log), store_(&store), asked_(&asked) {}

    // Reads all that would be taken over.
    error look() {
        const auto invalid = [](const char* why) { return error{errc::invalid_option, 0, why}; };
        if (asked_->directory.empty()) return invalid(node_errors.recover_needs_directory);
        if (asked_->into.empty()) return invalid(node_errors.recover_needs_into);
        const result<identity> owner = stored_owner();
        if (!owner) return owner.why();
        auto locks = recovery::lock_stopped_member(asked_->directory, *owner);
        if (!locks) return locks.why();
        locks_ = std::move(*locks);
        // The new directory may exist, because it may hold the new database.
        const auto has = [this](const char* name) {
            return recovery::has_file(files_, asked_->into, name);
        };
        if (!has(recovery::unfinished_marker) && (has(recovery::custom_log_lock) || has("node.")))
            return about(invalid(node_errors.recover_target_exists), asked_->into);

        const result<recovered_log> opened = log_.open(*owner);
        if (asked_->discard_corrupt_tail &&
            (opened ? bool(opened->found) : is_corrupt(opened.why())))
            return {errc::corrupt, 0, node_errors.recover_cannot_discard};
        if (!opened) return opened.why();
        if (opened->found) return {errc::corrupt, 0, opened->found->where, opened->found->offset};
        if (!opened->last.index && !opened->hard.term) return no_state();
        found.was = opened->self;
        const result<recovery::snapshot_listing> listing = read_snapshots();
        return listing ? make(*opened, *listing, *asked_) : listing.why();
    }

    error build(auto& empty_log, auto& empty_store, auto& on_progress) {
        const error why = recovery::copy_under_marker(
            asked_->into, [&] { return copy(empty_log, empty_store, on_progress); });
        found.done = !why;
        return why;
    }

private:
    error no_state() const {
        return about({errc::not_found, 0, node_errors.recover_no_state}, asked_->directory);
    }
    result<identity> stored_owner() {
        if constexpr (need::storage_stored_identity<Storage>) {
            const result<identity> stored = storage_->stored_identity();
            return stored.why().code == errc::not_found ? no_state() : stored;
        } else {
            if (asked_->who.self && asked_->who.cluster != 0) return asked_->who;
            return error{errc::invalid_option, 0, node_errors.recover_needs_identity};
        }
    }

    result<recovery::snapshot_listing> read_snapshots() {
        if (const error why = store_->recover(found.was).why()) return why;
        result<std::vector<snapshot_manifest>> stored = store_->list();
        if (!stored) return stored.why();
        recovery::snapshot_listing listing;
        for (snapshot_manifest& each : *stored) {
            u32 section = 0;
            const error why = read_through(*store_, each.meta.id, read_bytes, section);
            if (why && why.code != errc::corrupt) return why;
            listing.is_witness |= each.codec == stateless_codec;
            if (why || each.codec == stateless_codec) {
                listing.oldest_unusable = each.meta.id;
            } else {
                listing.intact.push_back(std::move(each));
            }
        }
        return listing;
    }

    error copy(auto& empty_log, auto& empty_store, auto& on_progress) {
        recovery::blocking_log target(empty_log);
        const result<recovered_log> opened = target.open_empty(found.becomes);
        if (!opened) return opened.why();
        found.becomes = opened->self;
        if (const error why = empty_store.recover(found.becomes).why())
            return why.code == errc::foreign ? recovery::target_not_empty() : why;
        const result<std::vector<snapshot_manifest>> stored = empty_store.list();
        if (!stored || !stored->empty())
            return stored ? recovery::target_not_empty() : stored.why();

        u64 copied = 0;
        const auto report = [&](u64 bytes, u64) {
            return on_progress(
                recovery_progress{copied + bytes, found.snapshot_bytes, 0, entries()});
        };
        for (const snapshot_id id : snapshots()) {
            auto from = store_->open(id);
            if (!from) return from.why();
            auto into = empty_store.create(to_import(without_references(from->manifest())));
            if (!into) return into.why();
            if (const error why = copy_snapshot(*from, std::move(*into), report).why()) return why;
            copied += from->manifest().meta.bytes;
        }
        const auto load = [this](const load_request& request) { return log_.load(request); };
        return copy_entries(load, target, on_progress);
    }

    posix_files files_;
    std::vector<posix_file> locks_;
    Storage* storage_;
    recovery::blocking_log<Storage> log_;
    Store* store_;
    const offline_recovery* asked_;
};

}  // namespace detail

/// Copies the log and the newest usable snapshot of a stopped node into empty components, as the
/// only voter of a new cluster. No component may be open. The old ones are opened as at a restart,
/// and are otherwise unchanged. `options.directory` and `options.into` are the data directories of
/// the old and the new node. `on_progress(const recovery_progress&)` returns false to cancel.
///
/// May be called on any thread, and blocks. Fails as the other overloads do, and with
/// `invalid_option` if a new component is not empty. After a failure or a crash, open() rejects
/// `options.into` until a recovery into empty components has succeeded.
template <storage OldLog, snapshot_store OldStore, storage NewLog, snapshot_store NewStore,
          class GoesOn>
result<offline_findings> recover_offline(OldLog old_log, OldStore old_store, NewLog empty_log,
                                         NewStore empty_store, const offline_recovery& options,
                                         GoesOn&& on_progress) {
    detail::component_salvage<OldLog, OldStore> work(old_log, old_store, options);
    error why = work.look();
    if (!why && !options.dry_run) why = work.build(empty_log, empty_store, on_progress);
    if (why) return why;
    return std::move(work.found);
}
/// Recovers without reporting any progress.
template <storage OldLog, snapshot_store OldStore, storage NewLog, snapshot_store NewStore>
result<offline_findings> recover_offline(OldLog old_log, OldStore old_store, NewLog empty_log,
                                         NewStore empty_store, const offline_recovery& options) {
    return raftkit::recover_offline(std::move(old_log), std::move(old_store), std::move(empty_log),
                                    std::move(empty_store), options,
                                    [](const recovery_progress&) noexcept { return true; });
}

RAFTKIT_NAMESPACE_END
