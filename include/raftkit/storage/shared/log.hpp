#pragma once
// One log for all groups of a host. Each batch of a group becomes one entry of an inner storage, so
// one fsync serves all groups. storage/shared/README.md describes the format and the algorithms.
//
//   group_log × N ──persist──▶ shared_log ──advance(): one commit──▶ inner storage
//                 ◀─persisted─            ◀──────── on_event() ─────

#include <optional>
#include <string>
#include <vector>

#include <raftkit/storage/shared/detail/inner_storage.hpp>
#include <raftkit/storage/shared/detail/wal_directory.hpp>
#include <raftkit/storage/shared/group_log.hpp>
#include <raftkit/storage/shared/options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace hosting {

/// The log of a host. Only the host's event loop may call its members, unless a member says
/// otherwise. The log posts to a group's mailbox while it holds its own mutex, so the mailbox's
/// wake callback must not call the log.
///
/// Size: if `B` is the larger of the live bytes and `live_bytes_max`, all groups reject entries
/// while `log_bytes` exceeds `max(reclaim_bytes_min, 3 * B) + live_bytes_max`. Once reclaim is
/// idle, `log_bytes` is at most `max(reclaim_bytes_min, 3 * live_bytes)`, unless the log consists
/// of reclaim's own records. The files also hold up to `reclaim_bytes_min / 8` of reclaimed
/// records, and the unused parts of the oldest and the newest segment.
class shared_log {
public:
    /// Uses a `wal` in the subdirectory `log` of `disk.directory`, which is the host's directory.
    /// This log can salvage and scrub. Set `disk.sync_inline_max` to 0 to keep I/O off the loop.
    explicit shared_log(wal_options disk, shared_log_options options = {});
    /// Uses a `basic_wal<Files, Runner>` in the subdirectory `log` of `disk.directory`, for example
    /// on a simulated disk. This log can salvage and scrub.
    template <class Files, class Runner>
    shared_log(wal_options disk, Files files, Runner runner, shared_log_options options)
        : shared_log(
              detail::shared_disk::inner_storage(detail::shared_disk::wal_directory<Files, Runner>(
                  std::move(disk), std::move(files), std::move(runner))),
              options) {}
    /// Uses any Storage that is not open yet. This log can neither salvage nor scrub.
    template <storage Storage>
    explicit shared_log(Storage inner, shared_log_options options = {})
        : shared_log(detail::shared_disk::inner_storage(
                         detail::shared_disk::custom_storage<Storage>(std::move(inner))),
                     options) {}
    /// Moving the log keeps its group_log handles valid.
    shared_log(shared_log&&) noexcept;
    ~shared_log();

    /// Returns whether the directory contains a log, or once did. Blocks, changes nothing, and must
    /// be called before open(). Returns true if a custom storage lacks stored_identity().
    result<bool> exists() noexcept;
    /// Opens or creates the log, salvages it if it is corrupt, and indexes all groups. Blocks. Any
    /// thread may call it, once, before the event loop runs. `host.group` is ignored. The inner
    /// storage posts its events to `port`, and the caller must pass them to on_event(). The log
    /// also wakes `port` when another thread has given it work.
    ///
    /// Fails with `foreign` for the directory of another host or of a single node, with `busy` if
    /// the directory is in use, and with `corrupt` if a term or a vote may be lost.
    result<void> open(const identity& host, completion_port port) noexcept;
    /// Returns the corruption that open() has found, or null. If open() has succeeded nevertheless,
    /// it has salvaged the log.
    const damage* found() const noexcept;
    /// Returns the directory in which open() has kept a salvaged log's original, or "".
    const std::string& set_aside_in() const noexcept;

    /// Returns a handle that can open `group`. Thread-safe. Ids range from 1 to 2^64 - 2.
    group_log log_of(u64 group) noexcept;
    /// Queues the writes and loads that the open handle of `group` has held back. These include the
    /// identity of a new group and the result of a repair, so the group's node must not send
    /// messages before is_durable(group). Does nothing if no handle has the group open.
    void adopt(u64 group) noexcept;
    /// Returns whether all writes of `group` are durable, so that it can be opened again once it is
    /// closed. If the result is false and the group is adopted, its mailbox gets a `persisted`
    /// event when that changes. After a failure, writes never become durable. Thread-safe.
    bool is_durable(u64 group) const noexcept;
    /// Replaces a closed group by a tombstone. A later advance() finishes `done` when the tombstone
    /// is durable, or with the log's failure. close() finishes it with `outcome_unknown`.
    ///
    /// Fails without finishing `done` if the group is open (`busy`), was never stored
    /// (`not_found`), or if the log has failed. Removing a removed group succeeds.
    result<void> remove(u64 group, operation& done) noexcept;
    /// Replaces the replica of the group `self.group`, if any, by one with the identity `self`. The
    /// new log has the stored entries between `base` and `last`, followed by the single entry
    /// `last`, whose term must exceed the stored term. If `last` is empty, so is the new replica.
    ///
    /// A crash before is_durable() leaves the old or the new replica, or possibly none if `last` is
    /// empty. Fails with `busy` if the group is open, or with the log's failure.
    result<void> replace(const identity& self, const log_base& base, const run_view& last) noexcept;
    /// Calls replace(), and gives the new replica the peer book `peers` in the same record.
    result<void> replace_with_peers(const identity& self, const log_base& base,
                                    const run_view& last, const peer_book& peers) noexcept;

    /// For the scheduler: changes the cluster id of an adopted group whose replica is empty.
    void set_cluster(u64 group, u64 cluster) noexcept;

    /// Handles a `persisted` or `loaded` event of the inner storage, and ignores other events. The
    /// caller must call advance() afterwards.
    void on_event(event& arrived) noexcept;
    /// Commits the queued writes of all groups, and continues loads and reclaim. Call it at the end
    /// of each event-loop iteration. Returns the time at which it must be called again.
    instant advance(instant now) noexcept;
    /// Verifies about 1 MiB of the log's files, and sets `ended` at the end of a pass. Blocks. Any
    /// one thread may call it between open() and close(). If it finds corruption, the event loop
    /// moves the intact data out of that file, and notifies the groups that lost entries.
    result<log_scrubbed> scrub_step() noexcept;

    /// Returns the stored groups in the order of their ids, without removed groups. Thread-safe.
    std::vector<stored_group> groups() const;
    /// Returns one stored group, or nothing if it is removed or unknown. Thread-safe.
    std::optional<stored_group> find(u64 group) const;
    /// Returns whether a replica of `group` was ever removed from this host, even if the id has
    /// been opened again since. Thread-safe.
    bool was_removed(u64 group) const noexcept;
    /// Returns the failure that has stopped the log and all groups, if any. Thread-safe.
    error failure() const noexcept;
    /// Returns the log's sizes and totals. Thread-safe.
    shared_log_counters counters() const noexcept;

    /// Commits the queued writes and closes the inner storage. Blocks.
    void close() noexcept;

private:
    shared_log(detail::shared_disk::inner_storage inner, const shared_log_options& options);

    detail::owned<detail::shared_disk::engine> engine_;
};

}  // namespace hosting
RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/storage/shared/impl/log.hpp>
#endif
