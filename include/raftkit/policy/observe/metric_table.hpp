#pragma once
// Every metric of a node, in the order in which it is written: its name behind `raftkit_`, what it
// says, type, unit, where its samples and labels come from, and the names that other systems have
// for the same. All have the labels `group` and `node`.

#include <raftkit/core/status.hpp>
#include <raftkit/policy/observe/counters.hpp>
#include <raftkit/policy/observe/prometheus_text.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace exposition {

struct reading {
    const counters& counted;
    const core::status& now;
};

struct metric {
    std::string_view name, help, type;
    unit in;
    void (*write)(const reading& of, samples& out) noexcept;
    std::string_view aliases = "";  // separated by spaces
};

inline constexpr std::string_view gauge = "gauge", counter = "counter", buckets = "histogram";

template <class Value>
inline void each_peer(const reading& of, samples& out, Value&& value) noexcept {
    for (u32 i = 0; i < of.now.peer_count; ++i) {
        const core::peer_status& peer = of.now.peers[i];
        out.add(value(peer), {{"peer", digits(peer.id.value)}});
    }
}

inline void write_saves(const reading& of, samples& out) noexcept {
    for (const counters::save_counts& each : of.counted.saves) {
        const char* cause = each.cause.value();
        if (cause == nullptr) continue;
        out.add(each.done, {{"result", "ok"}, {"cause", cause}});
        out.add(each.failed, {{"result", "error"}, {"cause", cause}});
        out.add(each.cancelled, {{"result", "cancelled"}, {"cause", cause}});
    }
}

// Each kind of an enumeration that begins at 0, under its name.
template <class Kind, std::size_t Count>
inline void write_kinds(const std::array<tally, Count>& counts, std::string_view label,
                        samples& out) noexcept {
    for (std::size_t i = 0; i < Count; ++i)
        out.add(counts[i], {{label, name_of(static_cast<Kind>(i))}});
}

#define RAFTKIT_SAMPLES(...) [](const reading& of, samples& out) noexcept { __VA_ARGS__; }

inline constexpr metric metrics[] = {
    // What the node is, by its status.
    {"level", "Level of the formats that the cluster has agreed on.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.level))},
    {"level_waits_for_members", "Of a leader: members that are away or run an older program.",
     gauge, unit::number, RAFTKIT_SAMPLES(out.add(of.now.level_waits_for_count))},
    {"spare_voters", "Of a leader: how many more voters may fail.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.spare_voters))},
    {"voters_away", "Voters to come: emptied or new members that do not vote yet.", gauge,
     unit::number, RAFTKIT_SAMPLES(out.add(of.now.voters_away))},
    {"care_waits_for",
     "What the care of members waits for: 0 nothing, 1 a majority, 2 its option, 3 level 2, 4 "
     "silence, 5 a removal, 6 a learner, 7 one that stands by, 8 to be taken back.",
     gauge, unit::number, RAFTKIT_SAMPLES(out.add(static_cast<u64>(of.now.care.waits_for)))},
    {"keyed_requests", "1: the cluster has agreed on requests that are executed once.", gauge,
     unit::number, RAFTKIT_SAMPLES(out.add(u64{of.now.keyed}))},
    {"term", "Current term.", gauge, unit::number, RAFTKIT_SAMPLES(out.add(of.now.term.value))},
    {"role", "0 follower, 1 pre-candidate, 2 candidate, 3 leader.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(static_cast<u64>(of.now.role)))},
    {"leader_id", "Known leader; 0: none.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.leader.value))},
    {"phase",
     "0 recovering, 1 restoring, 2 replaying, 3 serving, 4 needs_install, 5 failed, 6 stopped.",
     gauge, unit::number, RAFTKIT_SAMPLES(out.add(of.counted.phase))},
    {"first_index", "First index in the log.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.first.value))},
    {"last_index", "Last index in the log.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.last.value))},
    {"commit_index", "Highest committed index.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.commit.value))},
    {"applied_index", "Highest applied index.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.applied.value))},
    {"snapshot_index", "Index of the newest durable snapshot; 0: none.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.snapshot.value))},
    {"elections_total", "Elections that this node began.", counter, unit::number,
     RAFTKIT_SAMPLES(out.add(of.now.elections))},
    {"role_changes_total", "Changes of role, term or leader.", counter, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.role_changes))},

    // A leader's view of the others.
    {"peer_reachable", "Whether the leader can talk to a peer.", gauge, unit::number,
     RAFTKIT_SAMPLES(each_peer(of, out, [](auto& peer) { return u64{peer.reachable}; }))},
    {"peer_match_index", "Highest index that a peer is known to hold.", gauge, unit::number,
     RAFTKIT_SAMPLES(each_peer(of, out, [](auto& peer) { return peer.match.value; }))},
    {"peer_lag_entries", "Entries that a peer lacks.", gauge, unit::number,
     RAFTKIT_SAMPLES(each_peer(of, out, [](auto& peer) { return peer.lag; }))},
    {"peers_lost_total", "Times a peer became unreachable.", counter, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.peers_lost))},
    {"rejected_messages_total", "Messages dropped as invalid.", counter, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.rejections))},

    // The log and the machine.
    {"wal_bytes", "Size of the log's files.", gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.wal_bytes))},
    {"wal_writes_total", "Writes of the log.", counter, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.wal_writes)), "raft_log_write_total"},
    {"wal_errors_total", "Failed writes or syncs of the log. The first one stops the node.",
     counter, unit::number, RAFTKIT_SAMPLES(out.add(of.counted.wal_errors))},
    {"wal_write_duration_seconds", "Time of a write of the log.", buckets, unit::seconds,
     RAFTKIT_SAMPLES(out.add(of.counted.wal_write)), "raft_log_write_time"},
    {"wal_fsync_duration_seconds", "Time of a sync of the log.", buckets, unit::seconds,
     RAFTKIT_SAMPLES(out.add(of.counted.wal_fsync)), "raft_log_sync_time"},
    {"storage_prepare_retries_total", "Attempts to make a file of the log ahead that failed.",
     counter, unit::number, RAFTKIT_SAMPLES(out.add(of.counted.prepare_retries))},
    {"log_compactions_total", "Times the beginning of the log was given up.", counter, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.compactions))},
    {"log_compact_duration_seconds", "Time to give up files of the log.", buckets, unit::seconds,
     RAFTKIT_SAMPLES(out.add(of.counted.compact)), "compact_logs_time"},
    {"applied_entries_total", "Entries applied.", counter, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.applied_entries))},
    {"apply_duration_seconds", "Time of a batch in the state machine.", buckets, unit::seconds,
     RAFTKIT_SAMPLES(out.add(of.counted.apply))},

    // Snapshots that are made here.
    {"snapshot_saves_total", "Saves, by result (ok, error, cancelled) and cause.", counter,
     unit::number, write_saves, "raft_snapshot_save_total"},
    {"snapshot_save_duration_seconds", "Time of a save, from the wish to the durable snapshot.",
     buckets, unit::seconds, RAFTKIT_SAMPLES(out.add(of.counted.save)),
     "raft_snapshot_save_time raft_snapshot_save_duration_seconds snapshot_take_time"},
    {"snapshot_capture_duration_seconds", "Time for which a save held up the state machine.",
     buckets, unit::seconds, RAFTKIT_SAMPLES(out.add(of.counted.capture)),
     "snapshot_create_time fsm_snapshot_time"},
    {"snapshot_write_duration_seconds", "Time of a save beside the state machine.", buckets,
     unit::seconds, RAFTKIT_SAMPLES(out.add(of.counted.save_write)), "snapshot_persist_time"},
    {"snapshot_last_success_timestamp_seconds", "When a save last succeeded in this process.",
     gauge, unit::seconds,
     RAFTKIT_SAMPLES(const u64 at = of.counted.last_success_ms.value();
                     if (at != 0) out.add(at * 1'000'000))},
    {"snapshot_bytes", "Size of the newest snapshot: its content, and what it takes on the disk.",
     gauge, unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.snapshot_bytes, {{"form", "raw"}});
                     if (of.counted.snapshot_bytes_stored.value() != 0)
                         out.add(of.counted.snapshot_bytes_stored, {{"form", "stored"}}))},
    {"snapshot_size_bytes", "Sizes of the snapshots that were saved or received.", buckets,
     unit::number, RAFTKIT_SAMPLES(out.add(of.counted.snapshot_sizes)), "raft_snapshot_size_bytes"},
    {"snapshot_remove_errors_total", "Old snapshots that could not be removed.", counter,
     unit::number, RAFTKIT_SAMPLES(out.add(of.counted.remove_errors)),
     "snapshot_reap_errors_total"},

    {"archived_index", "Last entry that the archive has.", gauge, unit::number,
     RAFTKIT_SAMPLES(if (of.counted.archived.value() != unmeasured)
                         out.add(of.counted.archived.value()))},
    {"archive_errors_total", "Failures to hand over log or snapshots to the archive.", counter,
     unit::number,
     RAFTKIT_SAMPLES(if (of.counted.archived.value() != unmeasured)
                         out.add(of.counted.archive_errors))},

    // Snapshots that travel.
    {"snapshot_restores_total", "Snapshots restored into the state machine, by result.", counter,
     unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.restores, {{"result", "ok"}});
                     out.add(of.counted.restores_failed, {{"result", "error"}})),
     "raft_snapshot_load_total"},
    {"snapshot_restore_duration_seconds", "Time of a restore.", buckets, unit::seconds,
     RAFTKIT_SAMPLES(out.add(of.counted.restore)),
     "raft_snapshot_load_time raft_snapshot_load_duration_seconds fsm_restore_time"},
    {"snapshot_receipts_total", "Snapshots received from a leader, by result.", counter,
     unit::number,
     RAFTKIT_SAMPLES(out.add(of.counted.receipts, {{"result", "ok"}});
                     out.add(of.counted.receipts_failed, {{"result", "error"}}))},
    {"snapshot_installs_total", "Snapshots offered to peers, by what became of them there.",
     counter, unit::number,
     RAFTKIT_SAMPLES(write_kinds<install_status>(of.counted.answers, "result", out);
                     out.add(of.counted.sends_failed, {{"result", "unanswered"}}))},
    {"snapshot_bytes_per_second", "Rate of the job that told its progress last, by use.", gauge,
     unit::number, RAFTKIT_SAMPLES(write_kinds<bulk_use>(of.counted.bytes_per_second, "use", out)),
     "raft_snapshot_io_throughput"},

    // Starts and damage.
    {"recovery_duration_seconds", "Time of the last start, by phase.", gauge, unit::seconds,
     RAFTKIT_SAMPLES(write_kinds<node_phase>(of.counted.recovery_ns, "phase", out))},
    {"disk_free_bytes", "Free space on the disk of the snapshots, as of the last minute.", gauge,
     unit::number,
     RAFTKIT_SAMPLES(if (of.counted.free_bytes.value() != unmeasured)
                         out.add(of.counted.free_bytes.value()))},
    {"damage_found_total", "Damage found on the disk, by part.", counter, unit::number,
     RAFTKIT_SAMPLES(write_kinds<damaged_part>(of.counted.damages, "part", out))},
    {"divergences_total", "Times the state here was not that of a leader at the same index.",
     counter, unit::number, RAFTKIT_SAMPLES(out.add(of.counted.divergences))},
};

#undef RAFTKIT_SAMPLES

}  // namespace exposition

RAFTKIT_NAMESPACE_END
