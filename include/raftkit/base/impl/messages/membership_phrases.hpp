#pragma once
// Error messages about membership changes, leadership transfers and feature levels.

#include <raftkit/base/impl/messages/rows.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr placed_phrase membership_phrases[] = {
    {"core.change_members: barrier",
     {"the leader was just elected and cannot change the membership yet", "Try again in a moment"}},
    {"core.change_members: this leader is new",
     {"the leader was just elected and cannot change the membership yet", "Try again in a moment"}},
    {"core.change_members: the learner is too far",
     {"node # cannot be promoted yet, because its log is too far behind",
      "Try again when it has caught up"}},
    {"core.change_members: the learner is silent",
     {"node # cannot be promoted yet, because it is not responding",
      "Start that node, and check its address"}},
    {"core.change_members: the learner has not",
     {"node # cannot be promoted yet, because it has not received the cluster's state",
      "Try again later. That node's log output shows its progress or the problem"}},
    {"core.change_members: the members changed",
     {"the membership has changed since this configuration was read",
      "Read the current configuration, and apply your change to it"}},
    {"core.change_members: remove the member",
     {"node # has a different data directory than before",
      "Remove the member, then add it again as a learner"}},
    {"core.change_members: the members that answer",
     {"this change would leave the cluster without a quorum, because too few voters are responding "
      "(# more needed)",
      "Start the missing voters first, or remove an unresponsive member instead. If you force the "
      "change, all writes stop until a quorum of the new voters responds"}},
    {"change_members: add a new node",
     {"a new node cannot be added directly as a voter",
      "Add it as a learner, and promote it when it has caught up"}},
    {"change_members: nothing", {"the cluster already has this configuration"}},
    {"change_members: committed",
     {"the wait ended before the membership change had finished, so the change may still complete",
      "Read the current configuration before you try again"}},
    {"replace_member: the same id",
     {"node # cannot replace itself",
      "Give the new member a different id. To keep the id, remove the member, add it again and "
      "promote it"}},
    {"replace_member: no member",
     {"node # is not a member", "Give the id of the member that you want to replace"}},
    {"replace_member: a voter already",
     {"node # is already a voter",
      "Choose a learner or a new id as the replacement, or simply remove the old member"}},
    {"replace_member: elsewhere",
     {"the new member is already a learner at [@|a different address]",
      "Use that address, or remove the learner and try again"}},
    {"replace_member: too late",
     {"node # did not catch up before the timeout, so no member was replaced",
      "Check that the node is running and was started to join this cluster, then try again"}},
    {"replace_member: begun",
     {"the replacement has started, but it is not known whether it has finished",
      "Check that the new member is running, then repeat the request on the leader. The "
      "replacement continues where it stopped"}},
    {"core.transfer_to: no such voter", {"node # is already the leader"}, is_invalid_change},
    {"core.transfer_to: no such voter",
     {"leadership cannot be transferred, because no other voter is responding",
      "Start or add another voter"},
     names_no_node},
    {"core.transfer_to: no such voter",
     {"node # cannot become the leader, because it is not a voter", "Choose one of the voters"}},
    {"core.transfer_to: one is", {"a leadership transfer is already in progress"}},
    {"transfer: one is", {"a leadership transfer is already in progress"}},
    {"core.transfer",
     {"the leadership transfer failed, because its target is not a member",
      "Choose one of the voters"},
     is_not_member},
    {"level: a member's program knows less",
     {"the feature level cannot be raised, because node # runs a software version that does not "
      "support the next level",
      "Upgrade or remove that node, then try again"}},
    {"level: a member must be upgraded",
     {"node # runs a software version that cannot store the cluster's newest configuration, so it "
      "receives no entries, and writes may be blocked",
      "Start the new version on that node"}},
    {"level: a member is not connected",
     {"the feature level cannot be raised, because node # is not connected and its software "
      "version is unknown",
      "Start or remove that node, then try again"}},
    {"level: a voter to come",
     {"the cluster is at feature level 1, which does not support pending voters",
      "Raise the feature level, or add the node as a learner and promote it manually"}},
    {"level: the log has requests with keys",
     {"the log may contain idempotent requests, which this application's state machine does not "
      "support",
      "Wrap the state machine in exactly_once, as in the cluster that wrote the log"}},
    {"level: the cluster has requests with keys",
     {"the cluster has enabled idempotent requests, which this application's state machine does "
      "not support",
      "Start this node with the same application version as the other members"}},
    {"level: the log has newer commands",
     {"the log may contain commands of command version #, which this application's state machine "
      "does not support",
      "Use the application version of the cluster that wrote the log"}},
    {"level: the cluster has newer commands",
     {"the cluster uses command version #, which this application's state machine does not support",
      "Start this node with the same application version as the other members"}},
    {"core/configuration.decode: level",
     {"the cluster is at feature level #, which this version of raftkit does not support",
      "Start this node with the same application version as the other members"}},
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
