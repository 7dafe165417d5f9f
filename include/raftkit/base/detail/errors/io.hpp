#pragma once
// The errors of files, sockets, threads and child processes.

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// clang-format off
inline constexpr struct io_error_group : error_group {
    message asio_watch{"asio_drive: the io_context cannot watch the node",
        "can't register the node's file descriptor with the Asio io_context"};
    message child_fork{"io/child.fork", "can't start the child process that writes a snapshot"};
    message child_pipe{"io/child.pipe", child_fork.text};
    message child_read{"io/child.read", "can't read from the child process that writes a snapshot"};
    message child_exited{"io/child: it ended early",
        "the child process that was writing a snapshot exited before it had finished"};
    message log_deleted{"io/files.is_deleted",
        "[the log file @|a log file] was deleted while the node was running, so its entries would "
        "not survive a restart",
        "Find out what deleted the file, such as a cleaner of temporary files. Then replace this "
        "member, or restore a backup if the cluster has no other member"};
    message free_bytes{"io/files.free_bytes", "can't determine the free space[ in @]"};
    message hard_link{"io/files.hard_link", "can't create [the hard link @|a hard link]"};
    message list{"io/files.list", "can't list [the directory @|a directory]"};
    message lock{"io/files.lock", "can't lock [@|a file]"};
    message make_directory{"io/files.make_directory", "can't create [the directory @|a directory]"};
    message open{"io/files.open", "can't open [@|a file]"};
    message read{"io/files.read_at", "can't read [@|a file] at offset #"};
    message remove{"io/files.remove", "can't remove [@|a file]"};
    message rename{"io/files.rename", "can't rename [@|a file]"};
    message size{"io/files.size", "can't get the size of [@|a file]"};
    message status{"io/files.status_of", "can't get the attributes of [@|a file]"};
    message sync{"io/files.sync_data", "can't flush [@|a file] to disk"};
    message earlier_write_lost{"io/files.sync_data: bytes were lost before",
        "an earlier write to [@|a file] was lost, so another fsync cannot make the file durable"};
    message sync_directory{"io/files.sync_directory",
        "can't flush [the directory @|a directory] to disk"};
    message truncate{"io/files.truncate", "can't change the size of [@|a file]"};
    message write{"io/files.write_at", "can't write [@|a file] at offset #"};
    message write_behind{"io/files.write_behind", sync.text};
    message poller_add{"io/poller.add", "can't wait for network events"};
    message poller_change{"io/poller.change", poller_add.text};
    message poller_open{"io/poller.open", poller_add.text};
    message poller_without_descriptor{"io/poller.fd",
        "the node can't provide a file descriptor for another event loop, because that needs epoll",
        "Use drive::loop or open() on this system"};
    message poller_wait{"io/poller.wait", poller_add.text};
    message is_directory{"io/private_file: a directory", "[@|the path] is a directory",
        "Give the path of a file"};
    message file_not_private{"io/private_file: its mode",
        "[@|a file with secrets] is accessible to other users",
        "Run chmod 600 on the file, or chmod 640 if root owns it"};
    message resolve{"io/resolver.ask", "can't look up a host name"};
    message resolver_busy{"io/resolver.ask: earlier names are still looked up",
        "can't look up a host name, because too many earlier lookups are still running",
        "Check the DNS server"};
    message accept{"io/socket.accept", "can't accept a connection"};
    message bad_address{"io/socket.address: expected host:port",
        "[\"@\"|the address] is not a valid address",
        "Use the form host:port, such as 10.0.0.1:7001"};
    message address_not_numeric{"io/socket.address: not a numeric address",
        "[\"@\"|the address] contains a host name, but an IP address is required",
        "Use a numeric address, such as 10.0.0.1:7001"};
    message unknown_host{"io/socket.address: the name does not resolve",
        "can't resolve the host name[ in \"@\"]", "Check the spelling and the DNS server"};
    message lookup_unanswered{"io/socket.address: the lookup failed temporarily",
        "can't look up the host name[ in \"@\"], because no DNS server gave a usable answer",
        "Check that the DNS server is running and reachable"};
    message lookup_rejected{"io/socket.address: the lookup failed permanently",
        "can't look up the host name[ in \"@\"], because the resolver reported a permanent failure",
        "Check the configuration of the resolver and the DNS server"};
    message lookup_failed{"io/socket.address: the lookup could not run",
        "can't look up the host name[ in \"@\"]"};
    message host_without_address{"io/socket.address: the name has no address",
        "the host name[ in \"@\"] exists, but has no IP address",
        "Add an A or AAAA record for the name"};
    message bind{"io/socket.bind", "can't listen[ on @]"};
    message connect{"io/socket.connect", "can't connect[ to @]"};
    message listen{"io/socket.listen", bind.text};
    message local_address{"io/socket.local_address", "can't set up a connection"};
    message nodelay{"io/socket.nodelay", local_address.text};
    message socket_open{"io/socket.open", "can't create a socket"};
    message receive{"io/socket.receive", "can't read from a connection"};
    message closed_by_peer{"io/socket.receive: closed by the peer",
        "the other side closed the connection"};
    message remote_address{"io/socket.remote_address", local_address.text};
    message send{"io/socket.send", "can't write to a connection"};
    message silence_limit{"io/socket.silence_limit", local_address.text};
    message thread_start{"io/thread.start", "can't start a thread"};
    message thread_scheduling{"io/thread.use_batch_scheduling",
        "can't set the scheduling policy of a thread"};
    message timer_open{"io/timer.open", "can't create a timer"};
    message waker_open{"io/waker.open",
        "can't create the file descriptor that wakes the event loop"};
    message executor_run{"policy/thread_executor.run", "can't start a background thread"};
    message executor_start{"policy/thread_executor.start", executor_run.text};
} io_errors;
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
