#pragma once
// An observer that counts and measures what happens to a node, and allocates nothing. The raft
// context is the only writer; any thread may read, or copy the whole. What a node is, its term and
// its indexes, stands in its status(); prometheus.hpp writes both as text.

#include <string_view>

#include <raftkit/concepts/observer.hpp>
#include <raftkit/policy/observe/tally.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct counters {
    // Saves by what caused them. The last one is for all causes that have no place of their own.
    struct save_counts {
        shown<const char*> cause{};  // null: free
        tally done{}, failed{}, cancelled{};
    };
    std::array<save_counts, 8> saves{};

    tally phase{}, role_changes{};
    tally wal_bytes{}, wal_writes{}, wal_errors{}, prepare_retries{};
    tally compactions{}, applied_entries{};
    histogram wal_write{disk_times}, wal_fsync{disk_times}, compact{disk_times};
    histogram apply{disk_times};

    tally snapshot_bytes{}, snapshot_bytes_stored{};  // of the newest; stored 0: not known
    tally last_success_ms{};                          // when a save last did well
    histogram save{job_times}, save_write{job_times}, capture{disk_times}, restore{job_times};
    histogram snapshot_sizes{sizes};
    tally restores{}, restores_failed{}, receipts{}, receipts_failed{};
    std::array<tally, 8> answers{};  // of peers that were offered a snapshot, by install_status
    tally sends_failed{};            // without an answer
    tally remove_errors{};
    std::array<tally, 4> bytes_per_second{};  // by bulk_use: save, send, receive, restore

    std::array<tally, 3> recovery_ns{};  // by node_phase: recovering, restoring, replaying
    std::array<tally, 5> damages{};      // by damaged_part
    tally rejections{}, peers_lost{}, divergences{};
    shown<u64> free_bytes{unmeasured};  // on the snapshots' disk
    shown<u64> archived{unmeasured};    // the last entry that the archive has
    tally archive_errors{};
    tally rejected_commands{}, expired_commands{}, session_table_rejections{};

    void on(const role_changed&) noexcept { role_changes.add(); }
    void on(const phase_changed& now) noexcept {
        phase.set(static_cast<u64>(now.to));
        const auto from = static_cast<std::size_t>(now.from);
        if (from >= recovery_ns.size()) return;
        recovery_ns[from].set(static_cast<u64>(std::max<i64>(now.took.ns, 0)));
    }
    /// Keeps the phase `failed` after a failed node has closed, so that an alert can fire.
    void on(const stopped& stop) noexcept {
        if (stop.why) phase.set(static_cast<u64>(node_phase::failed));
    }
    void on(const log_persisted& done) noexcept {
        wal_writes.add();
        if (done.log_bytes != 0) wal_bytes.set(done.log_bytes);
        if (done.write.ns != 0) wal_write.add(done.write);
        if (done.sync.ns != 0) wal_fsync.add(done.sync);
        if (done.compact.ns != 0) compact.add(done.compact);
        if (done.status) wal_errors.add();
    }
    void on(const apply_batch& done) noexcept {
        applied_entries.add(done.last.value + 1 - done.first.value);
        apply.add(done.took);
    }
    void on(const prepare_failed& seen) noexcept { prepare_retries.add(seen.count); }
    void on(const compacted&) noexcept { compactions.add(); }

    // Its cause has a place from now on: a series that is there when something fails shows a rise.
    void on(const snapshot_begun& now) noexcept {
        (void)saves_of(now.cause);
        capture.add(now.pause);
    }
    void on(const snapshot_progress& now) noexcept {
        if (now.waits) return;
        const auto use = static_cast<std::size_t>(now.use);
        if (use >= bytes_per_second.size() || now.took.ns <= 0) return;
        const double rate = static_cast<double>(now.bytes) * 1e9 / static_cast<double>(now.took.ns);
        bytes_per_second[use].set(static_cast<u64>(rate));
    }
    void on(const snapshot_published& done) noexcept {
        snapshot_bytes.set(done.bytes);
        snapshot_bytes_stored.set(done.bytes_stored);
        snapshot_sizes.add(done.bytes);
        if (done.origin != snapshot_origin::captured) return receipts.add();
        saves_of(done.cause).done.add();
        save.add(done.took);
        save_write.add(done.write);
        if (done.unix_ms > 0) last_success_ms.set(static_cast<u64>(done.unix_ms));
    }
    void on(const snapshot_failed& seen) noexcept {
        switch (seen.use) {
            case bulk_use::save: {
                save_counts& of = saves_of(seen.cause);
                return seen.why.code == errc::cancelled ? of.cancelled.add() : of.failed.add();
            }
            case bulk_use::send: return sends_failed.add();
            case bulk_use::receive: return receipts_failed.add();
            case bulk_use::restore: return restores_failed.add();
            case bulk_use::scrub: return;  // damage_found tells
        }
    }
    void on(const snapshot_shipped& told) noexcept {
        const auto status = static_cast<std::size_t>(told.status);
        if (status < answers.size()) answers[status].add();
    }
    void on(const snapshot_restored& done) noexcept {
        restores.add();
        restore.add(done.took);
        snapshot_bytes.set(done.bytes);
    }
    void on(const snapshot_removed& done) noexcept {
        if (done.status) remove_errors.add();
    }

    void on(const rejected& seen) noexcept { rejections.add(seen.count); }
    void on(const peer_changed& now) noexcept {
        if (!now.reachable && !now.why) peers_lost.add();
    }
    void on(const disk_measured& now) noexcept { free_bytes.set(now.free_bytes); }
    void on(const log_archived& told) noexcept {
        archived.set(told.upto.value);
        if (told.status) archive_errors.add();
    }
    void on(const damage_found& seen) noexcept {
        const auto part = static_cast<std::size_t>(seen.what.part);
        if (part < damages.size()) damages[part].add();
    }
    void on(const divergence_found&) noexcept { divergences.add(); }
    void on(const node_load::commands_failed& seen) noexcept {
        rejected_commands.add(seen.rejected);
        expired_commands.add(seen.expired);
        session_table_rejections.add(seen.table_full);
    }

private:
    save_counts& saves_of(const char* cause) noexcept {
        for (save_counts& each : saves) {
            if (&each == &saves.back()) break;
            if (each.cause.value() == nullptr) each.cause.set(cause);
            if (std::string_view(each.cause.value()) == cause) return each;
        }
        saves.back().cause.set("other");
        return saves.back();
    }
};

RAFTKIT_NAMESPACE_END
