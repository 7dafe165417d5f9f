#pragma once
// Error messages about files, sockets and threads.

#include <raftkit/base/impl/messages/rows.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr placed_phrase system_phrases[] = {
    {"io/files.open", {"can't open [@|a file]"}},
    {"io/files.read_at", {"can't read [@|a file] at offset #"}},
    {"io/files.write_at", {"can't write [@|a file] at offset #"}},
    {"io/files.sync_data: ",
     {"an earlier write to [@|a file] was lost, so another fsync cannot make the file durable"}},
    {"io/files.sync_data", {"can't flush [@|a file] to disk"}},
    {"io/files.write_behind", {"can't flush [@|a file] to disk"}},
    {"io/files.size", {"can't get the size of [@|a file]"}},
    {"io/files.truncate", {"can't change the size of [@|a file]"}},
    {"io/files.rename", {"can't rename [@|a file]"}},
    {"io/files.remove", {"can't remove [@|a file]"}},
    {"io/files.list", {"can't list [the directory @|a directory]"}},
    {"io/files.make_directory", {"can't create [the directory @|a directory]"}},
    {"io/files.sync_directory", {"can't flush [the directory @|a directory] to disk"}},
    {"io/files.lock", {"can't lock [@|a file]"}},
    {"io/files.free_bytes", {"can't determine the free space[ in @]"}},
    {"io/private_file: its mode",
     {"[@|a file with secrets] is accessible to other users",
      "Run chmod 600 on the file, or chmod 640 if root owns it"}},
    {"io/private_file: a directory", {"[@|the path] is a directory", "Give the path of a file"}},
    {"io/socket.open", {"can't create a socket"}},
    {"io/socket.bind", {"can't listen[ on @]"}},
    {"io/socket.listen", {"can't listen[ on @]"}},
    {"io/socket.connect", {"can't connect[ to @]"}},
    {"io/socket.accept", {"can't accept a connection"}},
    {"io/socket.send", {"can't write to a connection"}},
    {"io/socket.receive: closed", {"the other side closed the connection"}},
    {"io/socket.receive", {"can't read from a connection"}},
    {"io/socket.address: expected",
     {"[\"@\"|the address] is not a valid address",
      "Use the form host:port, such as 10.0.0.1:7001"}},
    {"io/socket.address: not a numeric",
     {"[\"@\"|the address] contains a host name, but an IP address is required",
      "Use a numeric address, such as 10.0.0.1:7001"}},
    {"io/socket.address: the name",
     {"can't resolve the host name[ in \"@\"]", "Check the spelling and the DNS server"}},
    {"io/socket", {"can't set up a connection"}},
    {"io/resolver.ask: ",
     {"can't look up a host name, because too many earlier lookups are still running",
      "Check the DNS server"}},
    {"io/resolver", {"can't look up a host name"}},
    {"io/poller", {"can't wait for network events"}},
    {"io/waker", {"can't create the file descriptor that wakes the event loop"}},
    {"io/timer", {"can't create a timer"}},
    {"io/thread.use_batch", {"can't set the scheduling policy of a thread"}},
    {"io/thread", {"can't start a thread"}},
    {"policy/thread_executor.", {"can't start a background thread"}},
    {"io/child: it ended",
     {"the child process that was writing a snapshot exited before it had finished"}},
    {"io/child.read", {"can't read from the child process that writes a snapshot"}},
    {"io/child", {"can't start the child process that writes a snapshot"}},
    {"asio_drive: ", {"can't register the node's file descriptor with the Asio io_context"}},
    {"libsodium ", {"can't initialize libsodium", "Reinstall the library"}},
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
