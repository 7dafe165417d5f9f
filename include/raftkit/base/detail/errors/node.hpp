#pragma once
// The errors of a node: commands and reads, membership changes and feature levels, and its
// startup, repair and shutdown.

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Callers recognize this error by comparing the address in `error::where`. The string is a named
// array because equal string literals may have different addresses.
inline constexpr char covered_by_snapshot_where[] = "propose: applied by way of a snapshot";

// clang-format off
inline constexpr struct request_error_group : error_group {
    message apply_failed{"apply",
        "the state machine failed in apply, so the outcome of this command is unknown",
        "The command may fail on every member. Fix the state machine before you restart the nodes"};
    cause no_answer{"caller: lost", "the member did not reply"};
    cause unknown_header{"once: a command in an unknown frame",
        "a log entry has an unknown header for idempotent requests"};
    cause table_version{"once: a table of another version",
        "the deduplication table was written by another version of raftkit"};
    message table_too_large{"once: a table of wider bounds",
        "the snapshot's deduplication table exceeds this node's limit of # bytes",
        "Start the node with the same once::bounds as the other members"};
    cause table_without_state{"once: a table without a state",
        "the snapshot contains a deduplication table or a clock, but no state"};
    message forgotten{"once: forgotten",
        "the outcome of the request is unknown, because it is too old or its client has moved past "
        "it", "Read the state to find out whether the command was executed"};
    message until_too_far{"once: its `until` is too far ahead",
        "the request's `until` is further in the future than the cluster allows",
        "Take `until` from latest_until() on a member of this cluster"};
    message reply_not_kept{"once: its reply was not kept",
        "the request was already executed, but its reply was too large to keep, or was dropped "
        "from the deduplication table to save space", "Read the state to see the command's effect"};
    message never_executed{"once: never",
        "the request was not executed and never will be, because it was settled or has expired",
        "To run the command, send it with a new request id"};
    message no_clock{"once: no clock", "exactly_once requires a wall clock, and this node has none",
        "Call use_clocks() before open(). A simulation supplies its own clock"};
    cause no_memory_for_reply{"once: no memory for it", "the node ran out of memory for the reply"};
    message bad_id{"once: no such key", "the request id is invalid",
        "Use a session of 1 to 64 bytes, a number of at least 1, and an `until` from "
        "latest_until()"};
    message not_enabled{"once: the cluster has not agreed",
        "idempotent requests are not enabled in this cluster yet",
        "When every member runs this version of the application, raise the feature level"};
    message reply_has_pointer{"once: the reply contains a pointer",
        "the request was executed, but its reply contains a pointer or a view, so it cannot be "
        "forwarded to another member or stored for a retry",
        "Make apply return a std::string, or a struct that holds its data by value"};
    message previous_pending{"once: the request before it is open",
        "the previous request of this session has no outcome yet",
        "Retry or settle the previous request, then send this request again"};
    cause table_missing{"once: the snapshot lacks its table of requests",
        "the snapshot has no deduplication table"};
    message table_full{"once: the table is full",
        "the deduplication table is full, and none of its sessions has expired yet",
        "Try again later. Let each client use one session for many requests"};
    cause table_corrupt{"once: the table of requests is damaged",
        "the deduplication table cannot be decoded"};
    message too_large_to_forward{"once: too large to pass on",
        "the request exceeds 64 KiB, and the leader's version or transport does not let a follower "
        "forward it",
        "Send the request to the leader, node #"};
    cause propose{"propose"};
    message reply_type_differs{"propose: a reply of another type",
        "the command was executed, but its reply does not have the size of this application's "
        "reply type",
        "Do not send the command again. Check that all members use the same reply type"};
    cause index_in_snapshot{"propose: a snapshot covers its index",
        "this node installed a snapshot that covers the command's log index"};
    cause overwritten{"propose: another entry is committed there",
        "a different entry was committed at the command's log index"};
    cause covered_by_snapshot{covered_by_snapshot_where, index_in_snapshot.text};
    message covered_by_snapshot_message{covered_by_snapshot,
        "the command was executed, but its reply is lost, because this node installed a snapshot "
        "instead of applying the entry",
        "Do not send the command again. Read the state to see its effect",
        has_code<errc::reply_lost>};
    message cancelled{"propose: cancelled",
        "the request was cancelled before it entered the log, and nothing was executed"};
    message no_space{"propose: no space for the log",
        "the node's disk has no space left for the log, and nothing was executed",
        "Free some disk space, enough for the next snapshot too. If the state has outgrown the "
        "disk, delete data, and run raftctl admit if deletes fail too. No acknowledged write is "
        "lost"};
    message postponed{"propose: the state machine waits for space",
        "the command is in the log, but the state machine lacks the disk space or the file "
        "descriptors to store it", "Free some. The node then resumes, and applies the command"};
    message unapplied{"propose: committed, but not yet applied",
        "the command is committed and will be executed, but it still waits for the state machine",
        "Do not repeat the command unless it is idempotent. Send less, or use a longer timeout"};
    message overloaded{"propose: overloaded",
        "too many commands are queued to apply this one before its deadline, and nothing was "
        "executed",
        "Try again after a pause, and send less. `raftctl status` names the bottleneck"};
    message timed_out{"propose: too late",
        "the request timed out before it entered the log, and nothing was executed",
        "Try again, or use a longer timeout"};
    message read_after_failure{"read: apply failed",
        "the node cannot serve reads, because its state machine failed to apply a command"};
    message read_not_member{"read: not among the leader's members",
        "this node cannot serve reads, because it is not in the leader's configuration",
        "Send the read to a member, or add this node to the cluster"};
    message read_needs_protocol_2{"read: the leader speaks wire 1",
        "this node cannot serve the read, because the leader, node #, supports only protocol "
        "version 1", "Send the read to the leader, or upgrade the leader"};
    cause request{"request"};
} request_errors;

/// The error of a command that is predicted to miss its deadline.
inline constexpr error overload_error{errc::busy, 0, request_errors.overloaded,
                                      u64(errc::timed_out)};

/// Returns whether a leader has rejected a command for lack of disk space.
constexpr bool is_rejected_for_space(const error& why) noexcept {
    return why.code == errc::busy && why.detail == u64(errc::no_space);
}

inline constexpr struct membership_error_group : error_group {
    message add_as_learner{"change_members: add a new node as a learner first, then promote it",
        "a new node cannot be added directly as a voter",
        "Add it as a learner, and promote it when it has caught up"};
    message unfinished{"change_members: committed, not yet left",
        "the wait ended before the membership change had finished, so the change may still "
        "complete", "Read the current configuration before you try again"};
    message unchanged{"change_members: nothing changes",
        "the cluster already has this configuration"};
    message level_not_connected{"level: a member is not connected",
        "the feature level cannot be raised, because node # is not connected and its software "
        "version is unknown", "Start or remove that node, then try again"};
    message level_needs_extensions{"level: the transport lacks extension messages",
        "the feature level cannot be raised, because this node's Transport lacks "
        "announce_program() or send_note()",
        "Add both to the Transport of every member, or use byte_stream::adapter()"};
    message must_upgrade{"level: a member must be upgraded",
        "node # runs a software version that cannot store the cluster's newest configuration, so "
        "it receives no entries, and writes may be blocked", "Start the new version on that node"};
    message level_unsupported{"level: a member's program knows less",
        "the feature level cannot be raised, because node # runs a software version that does not "
        "support the next level", "Upgrade or remove that node, then try again"};
    message pending_needs_level_2{"level: a voter to come needs level 2",
        "the cluster is at feature level 1, which does not support pending voters",
        "Raise the feature level, or add the node as a learner and promote it manually"};
    message cluster_command_version{"level: the cluster has newer commands",
        "the cluster uses command version #, which this application's state machine does not "
        "support", "Start this node with the same application version as the other members"};
    message cluster_idempotent{"level: the cluster has requests with keys",
        "the cluster has enabled idempotent requests, which this application's state machine does "
        "not support", "Start this node with the same application version as the other members"};
    message log_command_version{"level: the log has newer commands",
        "the log may contain commands of command version #, which this application's state machine "
        "does not support", "Use the application version of the cluster that wrote the log"};
    message log_idempotent{"level: the log has requests with keys",
        "the log may contain idempotent requests, which this application's state machine does not "
        "support", "Wrap the state machine in exactly_once, as in the cluster that wrote the log"};
    cause raise_level{"raise_level"};
    message bad_address{"add_learner: not an address",
        "the new member's address[ @] is not of the form host:port"};
    message id_in_use{"add_learner: the id is in use",
        "a member with this id already exists at [@|a different address]",
        "Give the new node another id, or remove that member first"};
    message no_such_learner{"promote_learner: not a member", "node # is not a member",
        "Add it as a learner first"};
    message already_voter{"replace_member: a voter already", "node # is already a voter",
        "Choose a learner or a new id as the replacement, or simply remove the old member"};
    message replacement_begun{"replace_member: begun",
        "the replacement has started, but it is not known whether it has finished",
        "Check that the new member is running, then repeat the request on the leader. The "
        "replacement continues where it stopped"};
    message other_address{"replace_member: elsewhere",
        "the new member is already a learner at [@|a different address]",
        "Use that address, or remove the learner and try again"};
    message not_member{"replace_member: no member", "node # is not a member",
        "Give the id of the member that you want to replace"};
    message same_id{"replace_member: the same id", "node # cannot replace itself",
        "Give the new member a different id. To keep the id, remove the member, add it again and "
        "promote it"};
    message moved_non_member{"set_address: not a member",
        "the address of node # cannot be changed, because it is not a member",
        "Check the id with raftctl members"};
    message superseded{"replace_member: superseded",
        "node # has replaced no member, because a later request has cancelled or corrected this "
        "one", "List the members, and remove any learner that is no longer needed"};
    message replacement_timed_out{"replace_member: too late",
        "node # did not catch up before the timeout, so no member was replaced",
        "Check that the node is running and was started to join this cluster, then try again"};
    message transfer_running{"transfer: one is running",
        "a leadership transfer is already in progress"};
} membership_errors;

inline constexpr struct node_error_group : error_group {
    message slow_peer{"a peer takes entries more slowly than they come",
        "a member keeps falling behind, because it receives entries more slowly than the leader "
        "appends them"};
    message transfer_outdated{"a transfer has lost its entries",
        "the snapshot transfer to node # starts over, because this leader had no space to keep the "
        "entries after the snapshot",
        "If this repeats, enlarge this node's disk or send fewer commands"};
    cause no_snapshot_to_repair{"beyond repair: no other voter has a snapshot",
        "no other voter can supply a snapshot to repair this node"};
    message no_snapshot_to_repair_message{no_snapshot_to_repair,
        "this node's data is corrupt[ in @], and no other voter has a copy",
        "Keep the directory, and restore a backup into a new directory. The backup may lack the "
        "latest writes"};
    cause no_copy_to_repair{"beyond repair: no other voter has what is damaged",
        "the intact data names no other voter that could repair this node"};
    message no_copy_to_repair_message{no_copy_to_repair,
        "this node's data is corrupt[ in @], and its intact part names no other voter",
        "Keep the directory. If the cluster has other voters, remove this member on their leader, "
        "then add it again with a new directory and the cluster id. Otherwise restore a backup or "
        "run raftctl inspect recover --discard-corrupt-tail. Either may lack the latest writes"};
    cause beyond_repair{
        "beyond repair: remove this member, add it as a learner on an empty directory, promote it",
        "this node cannot repair its data automatically"};
    message beyond_repair_message{beyond_repair,
        "this node's data is corrupt[ in @], and the node cannot repair it automatically",
        "Keep the directory, and remove this member on the leader. After the removal has "
        "succeeded, add the node as a learner with a new directory and the cluster id, then "
        "promote it"};
    message late_bootstrap{"bootstrap_from: once, before open()",
        "bootstrap_from() was called too late", "Call it only once, before open()"};
    cause no_snapshot_store{"no_snapshots: this node was built without a snapshot store",
        "this node was built without a snapshot store"};
    message corrupt_entries{"node: a peer's entries are damaged",
        "a peer sent corrupt log entries, which were dropped",
        "If this happens again, check the network and the memory of both hosts"};
    message rolled_back{"node: a peer has lost acknowledged entries",
        "node # has lost log entries that it had acknowledged, and the leader sends them again",
        "Check whether its disk ignores fsync or was restored from an older copy. Either can lose "
        "committed writes"};
    message diverged{"node: diverged",
        "this node's state differs from that of a majority of the voters, so it serves nothing",
        "Start all other members and use those. See 'Repair a diverged member' in the runbook"};
    message diverged_target{"transfer: diverged target",
        "node # cannot lead, because its state differs from that of a majority of the voters",
        "Choose another voter"};
    message has_rival{"node: has a rival",
        "this node serves no requests, because another cluster claims its place or its group was "
        "recovered elsewhere",
        "Use another member. The node's log and raftctl status say what to do"};
    message witness{"node: a witness", "this node is a witness and stores no data",
        "Send the request to another member"};
    message cancelled{"node: cancelled before it was begun",
        "the request was cancelled before the node started it, and nothing was executed"};
    cause closed{"node: closed", "the node was closed"};
    cause leadership_lost{"node: leadership lost", "the node lost leadership"};
    message no_space{"node: no space for the log", "the disk has no space left for the log",
        "Free some disk space. No acknowledged write is lost"};
    message state_no_space{"node: no space for the state machine",
        "the state machine lacks disk space or file descriptors, so the node accepts no commands",
        "Free some, and the node resumes by itself. No acknowledged write is lost"};
    message quorum_no_space{"node: no space on a quorum",
        "too many followers have full disks, so the leader accepts only commands that free space",
        "Delete data from the state, or enlarge the disks of the members that report no_space"};
    message too_many_operations{"node: operations_max",
        "too many requests are pending on this node (operations_max), and nothing was executed",
        "Try again in a moment"};
    cause recovering{"node: recovering", "it is recovering its data directory"};
    cause removed{"node: removed from the cluster", "the node was removed"};
    cause failed{"node: stopped by a failure", "the node stopped because of a failure"};
    message slow_log{"node: the others store faster than this node's log",
        "this node's log is slower than the logs of the other members", "Check this host's disk"};
    message slow_apply{"node: apply makes no progress",
        "this node's state machine has applied no committed entry for three election timeouts",
        "Look for a slow command, and check the files and locks that the state machine uses"};
    message apply_backlog{"node: apply has a backlog",
        "this node's state machine is several seconds behind the committed entries",
        "That is normal after a downtime. Otherwise, check this host's CPU and disk"};
    message slow_replay{"node: the replay is slow",
        "this node is still replaying its log, and cannot accept writes yet",
        "If restarts take too long, save snapshots more often and check this host's disk"};
    message slow_network{"node: replies arrive late",
        "the followers' replies take more than two election timeouts to reach this node",
        "Check this host's network"};
    message timed_out{"node: too late before it was begun",
        "the request timed out before the node started it, and nothing was executed",
        "Try again, or use a longer timeout"};
    message recover_snapshot_gap{
        "none that reaches its log. If the state machine cuts the log at its durable_index(), "
        "recover with state_in_machine and copy its files; otherwise the snapshots are lost, so "
        "recover another member", "no snapshot contains the state up to the start of the log",
        "If the state machine compacts the log at its durable_index(), recover with "
        "state_in_machine and copy the state machine's files. Otherwise the snapshots are lost, so "
        "recover another member"};
    message forked{"open: a call in a forked child",
        "the node runs in the process that opened it, and not in this forked child",
        "Call fork() or daemon() before you open a node or a host"};
    message blocking_on_loop{"open: a call that waits, on the loop's own thread",
        "a blocking call was made on the node's event loop, where it would deadlock",
        "Make the call from another thread, or use the overload that takes a callback"};
    cause no_configuration{"open: no members yet", "it has not received a configuration yet"};
    cause recover_needs_into{"recover_offline: into which directory?",
        "recover_offline requires `into`, the path of the new data directory"};
    message recover_not_member{"recover_offline: the members lack this node",
        "the new configuration does not include node #, whose data is being recovered"};
    message recover_target_exists{"recover_offline: the new directory must not exist",
        "the new directory[ @] already exists", "Choose a path that does not exist yet"};
    message recover_no_state{"recover_offline: there is no state to recover",
        "there is no state to recover[ in @]", "Give the path of a node's data directory"};
    message recover_custom_log{"recover_offline: the log is in a custom Storage",
        "the node[ in @] keeps its log in a custom Storage, which this program cannot read",
        "Use the service's own recovery command, which must pass its components to "
        "recover_offline(), or to hosting::export_host() if it has many groups"};
    message recover_cannot_discard{"recover_offline: a Storage cannot discard its corrupt tail",
        "the log is corrupt, and discard_corrupt_tail does not apply, because a Storage serves no "
        "entries once it has reported corruption",
        "Recover from another member, or restore a backup. For a wal, use the overload of "
        "recover_offline() that takes no components"};
    message recover_needs_identity{"recover_offline: which node?",
        "the Storage lacks stored_identity(), so the recovery does not know the old node",
        "Set `who` to that node's id and cluster id"};
    message recover_target_not_empty{"recover_offline: the new components are not empty",
        "the new Storage or SnapshotStore already holds data, perhaps of an interrupted recovery",
        "Repeat the recovery with empty ones"};
    message recover_unfinished{"recover_offline: unfinished",
        "the recovery into [@|this data directory] did not finish, so the node's components may "
        "lack data", "Repeat the recovery with an empty Storage and SnapshotStore"};
    message recover_entries_corrupt{"recover_offline: corrupt entries",
        "the old log has corrupt or missing entries at or after index #",
        "Recover another member, or restore a backup"};
    message recover_wrong_role{
        "recover_offline: this node must be the only voter, others may learn",
        "node # has the wrong role in the new configuration",
        "Make the recovered node the only voter, and list any other nodes as learners"};
    message recover_disk_full{"recover_offline: the disk is full",
        "the disk[ of @] is full", "Free some space, and repeat the command"};
    message recover_backup_corrupt{"recover_offline: the backup is corrupt",
        "the backup is corrupt, so the replica of group # is unchanged", "Use another backup"};
    cause recover_needs_directory{"recover_offline: which directory?",
        "recover_offline requires `directory`, the data directory to recover"};
    cause log_before_applied{
        "the log ends before what the machine applied: acknowledged entries are lost",
        "the log ends before the state machine's last applied entry, so acknowledged entries are "
        "lost"};
    cause state_before_log{
        "the log was cut at durable_index(), and the state machine now lacks entries before it: "
        "put its newest files back, or start with corruption::repair to get the state from the "
        "leader",
        "the state machine lacks entries that were compacted at its durable_index(). Restore its "
        "newest files, or start with corruption::repair to fetch the state from the leader"};
    cause applied_term_differs{"the machine applied an entry of another term than the log's",
        "the state machine's last applied entry has a different term in the log"};
    cause state_ahead_of_vote{
        "the machine is of a newer term than the node remembers: its vote is lost",
        "the state machine has a newer term than the node's stored term, so the node's vote is "
        "lost"};
} node_errors;
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
