#pragma once
// Error messages about commands, reads and idempotent requests.

#include <raftkit/base/impl/messages/rows.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr placed_phrase request_phrases[] = {
    {"core.propose: command_bytes_max",
     {"the command has # bytes, which exceeds command_bytes_max",
      "Send a smaller command, or raise that option on every member"}},
    {"core.propose: handing over",
     {"the node is transferring leadership, and nothing was executed", "Try again in a moment"}},
    {"core.propose: tail_bytes_max",
     {"too many log entries are waiting to be committed or applied (tail_bytes_max), and nothing "
      "was executed",
      "Try again in a moment. If this persists, look for a slow member"}},
    {"core.propose: uncommitted_bytes_max",
     {"too many log entries are waiting for a quorum (uncommitted_bytes_max), and nothing was "
      "executed",
      "Try again in a moment. If this persists, look for a slow member"}},
    {"node: operations_max",
     {"too many requests are pending on this node (operations_max), and nothing was executed",
      "Try again in a moment"}},
    {"propose: no space for the log",
     {"the node's disk has no space left for the log, and nothing was executed",
      "Free some disk space. No acknowledged write is lost"}},
    {"replace_state: no space for the log",
     {"the node's disk has no space left for the log, and nothing was executed",
      "Free some disk space. No acknowledged write is lost"}},
    {"propose: cancelled",
     {"the request was cancelled before it entered the log, and nothing was executed"}},
    {"node: cancelled before",
     {"the request was cancelled before the node started it, and nothing was executed"}},
    {"propose: too late",
     {"the request timed out before it entered the log, and nothing was executed",
      "Try again, or use a longer timeout"}},
    {"node: too late before",
     {"the request timed out before the node started it, and nothing was executed",
      "Try again, or use a longer timeout"}},
    {"propose: applied by way",
     {"the command was executed, but its reply is lost, because this node installed a snapshot "
      "instead of applying the entry",
      "Do not send the command again. Read the state to see its effect"},
     is_reply_lost},
    {"propose: a reply of another",
     {"the command was executed, but its reply does not have the size of this application's reply "
      "type",
      "Do not send the command again. Check that all members use the same reply type"}},
    {"node: a witness",
     {"this node is a witness and stores no data", "Send the request to another member"}},
    {"node: the others store faster",
     {"this node writes its log more slowly than the other members", "Check this host's disk"}},
    {"apply",
     {"the state machine failed in apply, so the outcome of this command is unknown",
      "The command may fail on every member. Fix the state machine before you restart the nodes"}},
    {"read: apply failed",
     {"the node cannot serve reads, because its state machine failed to apply a command"}},
    {"read: the leader speaks wire 1",
     {"this node cannot serve the read, because the leader, node #, supports only protocol version "
      "1",
      "Send the read to the leader, or upgrade the leader"}},
    {"read: not among the leader's members",
     {"this node cannot serve reads, because it is not in the leader's configuration",
      "Send the read to a member, or add this node to the cluster"}},
    {"once: the cluster has not agreed",
     {"idempotent requests are not enabled in this cluster yet",
      "When every member runs this version of the application, raise the feature level"}},
    {"once: no clock",
     {"exactly_once requires a wall clock, and this node has none",
      "Call use_clocks() before open(). A simulation supplies its own clock"}},
    {"once: no such key",
     {"the request id is invalid",
      "Use a session of 1 to 64 bytes, a number of at least 1, and an `until` from "
      "latest_until()"}},
    {"once: never",
     {"the request was not executed and never will be, because it was settled or has expired",
      "To run the command, send it with a new request id"}},
    {"once: forgotten",
     {"the outcome of the request is unknown, because it is too old or its client has moved past "
      "it",
      "Read the state to find out whether the command was executed"}},
    {"once: its reply was not kept",
     {"the request was already executed, but its reply was too large to keep, or was dropped from "
      "the deduplication table to save space",
      "Read the state to see the command's effect"}},
    {"once: the reply contains a pointer",
     {"the request was executed, but its reply contains a pointer or a view, so it cannot be "
      "forwarded to another member or stored for a retry",
      "Make apply return a std::string, or a struct that holds its data by value"}},
    {"once: its `until`",
     {"the request's `until` is further in the future than the cluster allows",
      "Take `until` from latest_until() on a member of this cluster"}},
    {"once: the request before",
     {"the previous request of this session has no outcome yet",
      "Retry or settle the previous request, then send this request again"}},
    {"once: the table is full",
     {"the deduplication table is full, and none of its sessions has expired yet",
      "Try again later. Let each client use one session for many requests"}},
    {"once: too large to pass on",
     {"the request exceeds 64 KiB, so a follower cannot forward it",
      "Send the request to the leader, node #"}},
    {"once: a table of wider bounds",
     {"the snapshot's deduplication table exceeds this node's limit of # bytes",
      "Start the node with the same once::bounds as the other members"}},
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
