#pragma once
// Error messages about opening, checking and recovering a data directory.

#include <raftkit/base/impl/messages/rows.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr placed_phrase startup_phrases[] = {
    {"first start: ", {""}},
    {"node.lock",
     {"another process is using the data directory[ @]",
      "Stop that process, or give this node a different directory"}},
    {"node.identity: the directory belongs to another node",
     {"the data directory[ @] belongs to another node, whose id is #",
      "Keep that directory for node #, and give this node a different directory"}},
    {"node.identity: the directory belongs to another cluster",
     {"the data directory[ @] belongs to another cluster",
      "Start the node with the cluster name and the members that the directory was created with. "
      "To move the node to another cluster, keep this directory and use a new one"}},
    {"node.identity: the directory belongs to another group",
     {"the data directory[ @] belongs to group #", "Start the node with that group"}},
    {"node.identity: superseded",
     {"two separate clusters have the same id, because a node bootstrapped again on an empty "
      "directory. Node # is in the other cluster, and knows this node by a different data "
      "directory",
      "Keep every directory, and check which cluster has your data. If the cluster of node # has "
      "it, remove this member on that cluster's leader, then add it again with a new directory and "
      "the cluster id. If this directory has writes that you need, run inspect recover to make a "
      "new cluster from it"}},
    {"node.identity: of another version",
     {"the data directory[ @] was written by another version of raftkit, in disk format #",
      "Start the node with that version"}},
    {"node.identity: the directory is new",
     {"the data directory does not contain a node's data yet"}},
    {"node.identity is damaged",
     {"the file node.identity[ in @] is corrupt",
      "Keep the directory, and check this host's disk. If the cluster has a leader, remove this "
      "member there. After the removal has succeeded, add the node again with a new directory"}},
    {"wal-*.log: of another",
     {"a log segment and the file node.identity belong to different nodes or clusters",
      "If files were copied into the data directory, move them elsewhere. Keep all other files"}},
    {"wal-*.log: ",
     {"a log segment was written by a newer version of raftkit",
      "Start the node with that version"}},
    {"node: no space for the log",
     {"the disk has no space left for the log",
      "Free some disk space. No acknowledged write is lost"}},
    {"wal/prepare: ",
     {"the disk has no space left for the log",
      "Free some disk space. No acknowledged write is lost"}},
    {"wal: the next segment",
     {"the disk has no space left for the log",
      "Free some disk space. No acknowledged write is lost"}},
    {"wal: a frame was in memory alone",
     {"the last entries of the log never reached the disk", "Restart the node"}},
    {"beyond repair: remove this member",
     {"this node's data is corrupt[ in @], and the node cannot repair it automatically",
      "Keep the directory, and remove this member on the leader. After the removal has succeeded, "
      "add the node as a learner with a new directory, then promote it"}},
    {"beyond repair: no other",
     {"this node's data is corrupt[ in @], and no other voter has a copy",
      "Keep the directory. Recover the remaining data with inspect recover, or restore a backup "
      "into a new directory. Either may lack the latest writes"}},
    {"who.self", {"the node has no id", "Set who.self to a number above 0"}},
    {"who.cluster",
     {"the options contain neither a list of members nor a cluster id",
      "To create a cluster, list its members. To join an existing cluster, set who.cluster"}},
    {"bootstrap: does not name",
     {"the list of members does not include this node",
      "Add this node's id, with the address at which the other members reach it"}},
    {"directory: ", {"no data directory is set", "Set the option `directory`"}},
    {"first_start: `returns` needs",
     {"first_start = returns requires a Storage with stores_incarnation and a Transport with "
      "begin_again()",
      "Use the built-in log and TCP transport, or add those members to your custom components"}},
    {"open: a call that waits",
     {"a blocking call was made on the node's event loop, where it would deadlock",
      "Make the call from another thread, or use the overload that takes a callback"}},
    {"bootstrap_from: ",
     {"bootstrap_from() was called too late", "Call it only once, before open()"}},
    {"snapshot store: recover() comes",
     {"the snapshot store has not been opened", "Call its recover() first"}},
    {"snapshot store: recover() runs", {"recover() was called twice on the same snapshot store"}},
    {"transport/tcp.open: attach",
     {"the transport is not attached to an event loop", "Call its attach() before open()"}},
    {"transport/inproc.open: ",
     {"node # is already attached to this in-process network", "Give each node a different id"}},
    {"recover_offline: the new directory",
     {"the new directory[ @] already exists", "Choose a path that does not exist yet"}},
    {"recover_offline: there is no",
     {"there is no state to recover[ in @]", "Give the path of a node's data directory"}},
    {"recover_offline: the members lack",
     {"the new configuration does not include node #, whose data is being recovered"}},
    {"recover_offline: this node must",
     {"node # has the wrong role in the new configuration",
      "Make the recovered node the only voter, and list any other nodes as learners"}},
    {"none that reaches its log",
     {"no snapshot contains the state up to the start of the log",
      "If the state machine compacts the log at its durable_index(), recover with state_in_machine "
      "and copy the state machine's files. Otherwise the snapshots are lost, so recover another "
      "member"}},
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
