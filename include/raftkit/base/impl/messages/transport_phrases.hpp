#pragma once
// Error messages about connections between nodes.

#include <raftkit/base/impl/messages/rows.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr placed_phrase transport_phrases[] = {
    {"transport: of another cluster name",
     {"[@|a node] was rejected, because it has a different cluster name",
      "Give all members the same cluster name"}},
    {"transport: of another cluster",
     {"[@|a node] was rejected, because its cluster was bootstrapped with different members or a "
      "different initial state",
      "Keep the data of both nodes. Extending the list of members does not add a member. Start a "
      "new node with who.cluster (--join for a server), then add it on the leader"}},
    {"transport: refused, of another cluster",
     {"[@|a member] rejected this node, because the two differ in cluster name, initial members or "
      "initial state",
      "Keep the data of both nodes, and compare their options. Extending the list of members does "
      "not add a member. Start a new node with who.cluster (--join for a server), then add it on "
      "the leader"}},
    {"transport: of another group",
     {"[@|a node] was rejected, because it belongs to a different group",
      "Give all members the same who.group"}},
    {"transport: refused, of another group",
     {"[@|a member] rejected this node, because this node belongs to a different group",
      "Give all members the same who.group"}},
    {"transport: another node answers",
     {"a different node answered instead of [@|the expected member]",
      "Correct that member's address in this node's list of members"}},
    {"transport: called by another id",
     {"[@|a node] was rejected, because it expected a different node at this address",
      "Correct the addresses in that node's list of members"}},
    {"transport: with another directory",
     {"[@|a member] was rejected, because it has a different data directory than before. Either it "
      "has lost its data, including its vote, or it uses a directory that has since been replaced",
      "If its newest directory still exists, start that node with it. Otherwise, unless that node "
      "logs \"asks to be taken back\", remove the member on the leader. After the removal has "
      "succeeded, add the node again with a new directory"}},
    {"transport: refused, with another directory",
     {"[@|a member] rejected this node, because it knows this node by a different data directory. "
      "This node has lost its data or uses a replaced directory, or that member has missed the "
      "replacement",
      "If a newer directory of this node exists, start this node with it. Otherwise, unless this "
      "node logs \"asks to be taken back\", remove this member on the leader. After the removal "
      "has succeeded, add this node again with a new directory"}},
    {"transport: the peer is another",
     {"a peer was rejected, because its id, cluster or data directory is not the expected one"}},
    {"transport: the peer refuses",
     {"a peer rejected this node", "Read the reason in that peer's log output"}},
    {"transport: has this node's id",
     {"[@|another node] was rejected, because it has the same id as this node",
      "Give each node a unique id and a separate data directory. Never start a node on a copy of "
      "another node's directory"}},
    {"transport: runs twice",
     {"[@|a member] is running twice: two processes with the same id are connecting to this node",
      "Stop the duplicate, which may have been started on a copy of the data directory"}},
    {"transport: refused, runs twice",
     {"[@|a member] rejected this node, because another process is running with the same id",
      "Stop the duplicate, which may have been started on a copy of the data directory"}},
    {"transport: of another version",
     {"[@|a node] was rejected, because it has no protocol version in common with this node",
      "Upgrade raftkit one release at a time, and finish each step on every member"}},
    {"transport: refused, of another version",
     {"[@|a member] rejected this node, because the two have no protocol version in common",
      "Upgrade raftkit one release at a time, and finish each step on every member"}},
    {"transport: not proven",
     {"[@|an unidentified peer] was rejected, because it could not be authenticated as a member",
      "Check its certificate or shared secret"}},
    {"transport: refused, not proven",
     {"[@|a member] rejected this node's certificate or shared secret",
      "Give this node a certificate for its id, and give all members the same peer name pattern. "
      "That member's log output shows the name that it expects"}},
    {"transport: refused, for an unknown reason",
     {"[@|a member] rejected this node with a reason code that this version does not know",
      "Read the reason in that member's log output"}},
    {"transport: damaged",
     {"[@|a member] sent corrupt data, so its connection was closed",
      "If this happens again, check the network and the memory of both hosts"}},
    {"node: a peer's entries",
     {"a peer sent corrupt log entries, which were dropped",
      "If this happens again, check the network and the memory of both hosts"}},
    {"transport: hangs up on large entries",
     {"[@|a member] cannot catch up, because it closes the connection whenever it receives a large "
      "entry. It runs an older version with a lower size limit",
      "Upgrade that node, or give it the same command_bytes_max as this node"}},
    {"transport: no hello",
     {"no answer from [@|a member]: the address accepts connections, but does not respond as a "
      "raftkit node",
      "Check the address. It may be the client port, or that node may require TLS"}},
    {"transport/tcp.input",
     {"an incoming message does not fit into the connection's receive buffer"}},
    {"transport/wire.length",
     {"a peer sent a message that exceeds this node's size limit",
      "Give all members the same message_bytes_max and command_bytes_max"}},
    {"transport/wire.version", {"a peer sent a message in an unsupported protocol version"}},
    {"transport/wire.head_checksum",
     {"a message from a peer failed its checksum",
      "If this happens again, check the network and the memory of both hosts"}},
    {"transport/wire.tail_checksum",
     {"a message from a peer failed its checksum",
      "If this happens again, check the network and the memory of both hosts"}},
    {"transport/wire.", {"a peer sent a malformed message"}, is_corrupt},
    {"core: messages dropped",
     {"some messages were dropped, because they were out of date or came from a node that is not a "
      "member"}},
    {"tls: a part of a record", {"the rest of a TLS record has not arrived yet"}},
    {"tls: no room", {"the buffer for reading from a TLS connection is full"}},
    {"tls: not spoken", {"the other side of the connection does not use TLS"}},
    {"tls: not trusted",
     {"the peer's certificate or shared secret is not trusted by the current TLS files"}},
    {"tls: the connection", {"the TLS connection failed"}},
    {"tls: the handshake goes on", {"the TLS handshake has not finished yet"}},
    {"tls: the handshake", {"the peer sent too much data during the TLS handshake"}},
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
