#pragma once
// The errors of a host that runs many Raft groups.

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// clang-format off
inline constexpr struct host_error_group : error_group {
    // ---- the options of a host ----
    message no_id{"host: self",
        "the host has no id", "Call host_options::self() with a number other than 0"};
    message no_directory{"host: directory",
        "the host has no data directory", "Call host_options::data_in()"};
    message peer_id{"host: peer id",
        "the id of a peer must not be 0", "Pass the id that the other host gives to self()"};
    message peer_address{"host: peer address",
        "the address [@ ]of a peer is not valid", "Write it as host:port"};
    message peer_twice{"host: peer listed twice",
        "host # is listed twice", "Call host_options::peer() once for each host"};
    message group_identity_in_node{"host: bootstrap or cluster in node",
        "the options of a host or a hosted group must not set node.bootstrap or node.who.cluster",
        "Call group_options::members() or group_options::join() instead"};
    message needs_quorum_checks{"host: check_quorum and prevote",
        "a host needs the options check_quorum and prevote, which protect idle groups",
        "Leave both options on"};
    message command_bytes{"host: command_bytes_max",
        "command_bytes_max% exceeds the 32 MiB that the log of a host accepts",
        "Lower the option, and split larger commands"};
    message built_in_log{"host: the directory has a built-in log",
        "the data directory[ @] has a built-in log, but the host was given a custom Storage",
        "Move that log into an empty Storage with hosting::import_host(), start the host without "
        "the Storage, or use another directory"};
    message log_budget{"host: live_log_bytes_max",
        "live_log_bytes_max% must not be 0", "Leave the default of 1 GiB, or set another size"};

    // ---- the options of a group ----
    message group_id{"group: id",
        "the id of a group must be between 1 and 2^64 - 2", "Choose another id"};
    message members_and_join{"group: members and join",
        "the options of group # call both members() and join()",
        "Call members() to create a group, or join() to add a replica to an existing one"};
    message join_cluster{"group: join without a cluster id",
        "the cluster id for joining group # is 0",
        "Pass the value of status().cluster on a member of that group"};
    message members_lack_self{"group: members lack this host",
        "the members of group # do not include this host",
        "Add this host's id to members(), or call join() to become a member later"};
    message member_twice{"group: member listed twice",
        "members() lists host # twice", "List each member once"};
    message member_without_address{"group: member without an address",
        "members() lists host #, whose address is not known",
        "Call host_options::peer() or group_host::add_peer() for that host first"};
    message begin_with_needs_members{"group: begin_with without members",
        "begin_with needs members(), because it provides the initial state of the new group #",
        "Call members(). A replica that joins receives the state from its leader"};
    message fixed_option{"group: option is fixed for the host",
        "[the option @|an option] differs from the host's, but must be the same in all its groups",
        "Start from a copy of host_options::node, and change this option only there"};

    // ---- the life of a group ----
    message not_stored{"group: not stored",
        "this host does not store group #",
        "Call groups() to list the stored groups. To create one, open it with members() or join()"};
    message was_removed{"group: was removed",
        "group # was removed from this host, and members() could create a second group with its id",
        "Open the group with join() and add this host as a member again, or choose a new id"};
    message is_open{"group: is open",
        "group # is open on this host", "Stop the group, or destroy its handle, and try again"};
    message removal_pending{"group: removal pending",
        "the removal of group # has not finished in time, but continues",
        "Check the host's disk, and repeat the call to learn the outcome"};
    message exceeds_capacity{"group: too large for the disk",
        "the command or state is too large for the host's disk, even if every group compacts its "
        "log",
        "Split the command, or give the host more disk space. A write that exceeds a log segment "
        "needs about four times its size"};
    message over_budget{"group: over the log's budget",
        "the group has used up its share of the host's log, and accepts no entries until the host "
        "has compacted that log",
        "Try again. If this lasts, look for groups that are closed or whose snapshots fail or "
        "hang. The budget is live_log_bytes_max, or less on a nearly full disk"};
    message stopped{"host: stopped",
        "the host has stopped", "Destroy it, and call open_host() again"};
    message snapshots_without_log{"host: snapshots without a log",
        "[@|the data directory] holds snapshots of groups, but the host's log is missing",
        "Restore the log or mount its disk. If the log is lost, keep this directory, remove this "
        "host from its groups, and then add it again with a new directory"};
} host_errors;
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
